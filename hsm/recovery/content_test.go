package recovery

import (
	"bytes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"testing"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
)

// TestOtherContent: a file with another kind of key does not make the operator doubt the passphrase.
func TestOtherContent(t *testing.T) {
	passphrase := []byte("correct horse battery")
	p := &parts{kdf: kdfParams{Salt: make([]byte, saltSize), Iterations: minIterations}, iv: make([]byte, 16)}
	p.kdf.PRF.Algorithm, p.outer.Algorithm.Algorithm, p.scheme.KDF.Algorithm, p.scheme.Cipher.Algorithm = oidHMACSHA256, oidPBES2, oidPBKDF2, oidAES256CBC
	block, err := cipherOf(passphrase, p.kdf.Salt, minIterations)
	short, failed := publishedrsa.Generate(2048)
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	padded := func(key any) []byte {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		n := 16 - len(der)%16
		return append(der, bytes.Repeat([]byte{byte(n)}, n)...)
	}
	for i, c := range []struct {
		content []byte
		want    error
	}{
		{padded(short), errFile}, {padded(ed25519.NewKeyFromSeed(make([]byte, 32))), errFile},
		{bytes.Repeat([]byte{1}, 16), ErrPassphrase}, {bytes.Repeat([]byte{17}, 16), ErrPassphrase},
	} {
		p.outer.Data = c.content
		cipher.NewCBCEncrypter(block, p.iv).CryptBlocks(c.content, c.content)
		if _, err := Parse(p.file(t), passphrase); !errors.Is(err, c.want) {
			t.Errorf("case %d: %v, want %v", i, err, c.want)
		}
	}
}
