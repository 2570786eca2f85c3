package attest_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

var image = bytes.Repeat([]byte{0xab}, 48)

// TestDocuments: a document of the authority is believed, and nothing that differs in any way.
func TestDocuments(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	stranger := testutil.Must(attesttest.NewAuthority())(t)
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(t)
	registers := map[int][]byte{0: image, 8: bytes.Repeat([]byte{1}, 48)}
	document := func(by *attesttest.Authority, change func(attesttest.Payload)) []byte {
		return testutil.Must(by.Document(&key.PublicKey, registers, change))(t)
	}

	good := document(a, nil)
	for name, b := range map[string][]byte{"as the Nitro Secure Module makes it": good, "with a tag": append([]byte{0xd2}, good...)} {
		d, err := roots.Verify(b, time.Now())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if d.ModuleID != "i-0123-enc0123" || d.TPM || d.Register(0) != strings.Repeat("ab", 48) || d.Register(1) != "" {
			t.Errorf("%s: %+v", name, d)
		}
	}
	set := func(member string, value any) func(attesttest.Payload) {
		return func(p attesttest.Payload) { p[member] = value }
	}
	short := testutil.Must(x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).Rsh(key.N, 1024), E: key.E}))(t)
	flipped := bytes.Clone(good)
	flipped[len(flipped)-1] ^= 1
	for _, c := range []struct {
		name string
		b    []byte
		now  time.Duration
		want string
	}{
		{"empty", nil, 0, "no COSE_Sign1"},
		{"text", []byte("not a document"), 0, "no COSE_Sign1"},
		{"cut off", good[:len(good)-1], 0, "no COSE_Sign1"},
		{"more behind it", append(bytes.Clone(good), 0), 0, "no COSE_Sign1"},
		{"another signature", flipped, 0, "signature is not"},
		{"another authority", document(stranger, nil), 0, "no attestation root"},
		{"old", good, 6 * time.Minute, "not made within"},
		{"of the future", good, -6 * time.Minute, "not made within"},
		{"expired certificate", document(a, set("timestamp", time.Now().Add(4*time.Hour).UnixMilli())), 4 * time.Hour, "no attestation root"},
		{"no module", document(a, set("module_id", "")), 0, "module_id"},
		{"SHA256", document(a, set("digest", "SHA256")), 0, "SHA384"},
		{"no registers", document(a, set("pcrs", map[int][]byte{})), 0, "registers"},
		{"a register too many", document(a, set("pcrs", map[int][]byte{32: image})), 0, "impossible"},
		{"a register of 3 bytes", document(a, set("pcrs", map[int][]byte{0: {1, 2, 3}})), 0, "impossible"},
		{"both kinds of registers", document(a, set("nitrotpm_pcrs", registers)), 0, "registers"},
		{"no chain", document(a, set("cabundle", [][]byte{})), 0, "chain"},
		{"a strange chain", document(a, set("cabundle", [][]byte{{1}})), 0, "chain cannot be read"},
		{"a long chain", document(a, set("cabundle", make([][]byte, 17))), 0, "chain"},
		{"a strange certificate", document(a, set("certificate", []byte{1})), 0, "certificate cannot be read"},
		{"no public key", document(a, set("public_key", nil)), 0, "public_key"},
		{"another key", document(a, set("public_key", []byte{1, 2})), 0, "no RSA key"},
		{"a short key", document(a, set("public_key", short)), 0, "no RSA key"},
		{"a number as user data", document(a, set("user_data", 1)), 0, "payload"},
	} {
		if d, err := roots.Verify(c.b, time.Now().Add(c.now)); err == nil || !strings.Contains(err.Error(), c.want) || d != nil {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}

	d, err := roots.Verify(document(a, func(p attesttest.Payload) {
		delete(p, "pcrs")
		p["nitrotpm_pcrs"] = map[int][]byte{7: image}
	}), time.Now())
	if err != nil || !d.TPM || d.Register(7) == "" {
		t.Errorf("of a TPM: %+v, %v", d, err)
	}
	// A key that the document brings along proves nothing, nor does an algorithm of its own choice.
	own := testutil.Must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))(t)
	var parts []cbor.RawMessage
	if err := cbor.Unmarshal(good, &parts); err != nil {
		t.Fatal(err)
	}
	var payload []byte
	if err := cbor.Unmarshal(parts[2], &payload); err != nil {
		t.Fatal(err)
	}
	for header, want := range map[int]string{-35: "signature is not", -7: "ES384"} {
		if _, err := roots.Verify(testutil.Must(attesttest.Sign(own, map[int]int{1: header}, payload))(t), time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("signed by a stranger with %d: %v", header, err)
		}
	}
}

func TestRoots(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	for name, text := range map[string]string{
		"nothing": "", "text": "hello", "a key": "-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n", "damaged": "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n",
	} {
		if _, err := attest.ParseRoots([]byte(text)); err == nil {
			t.Errorf("%s is taken", name)
		}
	}
	if _, err := attest.ParseRoots([]byte("-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----\n")); err == nil || !strings.Contains(err.Error(), "PRIVATE KEY") {
		t.Errorf("the operator does not learn that there is a private key: %v", err)
	}
	if _, err := attest.ParseRoots(append([]byte("AWS_NitroEnclaves_Root-G1\r\n"), bytes.ReplaceAll(a.PEM, []byte("\n"), []byte("\r\n"))...)); err != nil {
		t.Errorf("with Windows' line ends and a comment: %v", err)
	}
}

// TestSeal: the enclave reads what is encrypted for it, whatever its length.
func TestSeal(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(t)
	d := testutil.Must(roots.Verify(testutil.Must(a.Document(&key.PublicKey, map[int][]byte{0: image}, nil))(t), time.Now()))(t)
	for _, n := range []int{0, 1, 15, 16, 32, 200, 4096} {
		text := bytes.Repeat([]byte{7}, n)
		sealed := testutil.Must(d.Seal(text))(t)
		if got, err := attesttest.Open(key, sealed); err != nil || !bytes.Equal(got, text) {
			t.Errorf("%d bytes: %v", n, err)
		}
		if len(sealed) > 6144 {
			t.Errorf("%d bytes become %d", n, len(sealed))
		}
	}
}

func FuzzVerify(f *testing.F) {
	a := testutil.Must(attesttest.NewAuthority())(f)
	key := testutil.Must(publishedrsa.Generate(2048))(f)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(f)
	good := testutil.Must(a.Document(&key.PublicKey, map[int][]byte{0: image}, nil))(f)
	f.Add(good)
	f.Add(append([]byte{0xd2}, good...))
	f.Add([]byte{0x84, 0x40, 0xa0, 0x40, 0x40})
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := roots.Verify(b, time.Now())
		if err != nil {
			return
		}
		if d.Register(0) != strings.Repeat("ab", 48) {
			t.Error("a changed document is believed")
		}
	})
}
