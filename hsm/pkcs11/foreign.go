package pkcs11

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
)

// ckrAEADDecryptFailed is PKCS #11 v3.0's answer to a wrong tag.
const ckrAEADDecryptFailed = 0x35

// aesTypes are the types whose objects are CKK_AES.
var aesTypes = []hsm.KeyType{hsm.AES128, hsm.AES256}

func isAES(t hsm.KeyType) bool { return forms[t] == aesForm }

// Open implements hsm.Opener with AES-GCM in the token.
func (k *key) Open(ctx context.Context, _, ciphertext, associatedData []byte) ([]byte, error) {
	ciphertext, associatedData = bytes.Clone(ciphertext), bytes.Clone(associatedData)
	return use(ctx, k, hsm.UseOpen, func(l *lease, h pkcs11.ObjectHandle) ([]byte, error) {
		if len(ciphertext) < hsm.OpenNonceSize+hsm.OpenTagSize {
			return nil, errDecrypt
		}
		plaintext, begun, err := l.openGCM(h, ciphertext, associatedData)
		if err != nil && begun && l.wrongTag(k.mat.Type, err) {
			return nil, errDecrypt
		}
		return plaintext, err
	})
}

// openGCM decrypts nonce || data || tag. begun says that the token has accepted key and parameters.
func (l *lease) openGCM(key pkcs11.ObjectHandle, ciphertext, associatedData []byte) (plaintext []byte, begun bool, err error) {
	params := pkcs11.NewGCMParams(ciphertext[:hsm.OpenNonceSize], associatedData, 8*hsm.OpenTagSize)
	defer params.Free()
	if err := l.ck.DecryptInit(l.session, mech(pkcs11.CKM_AES_GCM, params), key); err != nil {
		return nil, false, l.spoil("C_DecryptInit", err)
	}
	plaintext, err = l.ck.Decrypt(l.session, ciphertext[hsm.OpenNonceSize:])
	return plaintext, true, l.spoil("C_Decrypt", err)
}

// wrongTag reports whether C_Decrypt has refused the ciphertext. Many tokens answer a wrong tag
// with an error that may mean anything: that counts if the token decrypts a good ciphertext now.
func (l *lease) wrongTag(t hsm.KeyType, cause error) bool {
	if isCode(cause, pkcs11.CKR_ENCRYPTED_DATA_INVALID, pkcs11.CKR_SIGNATURE_INVALID, ckrAEADDecryptFailed) {
		return true
	}
	general := isCode(cause, pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_FUNCTION_FAILED, pkcs11.CKR_DEVICE_ERROR)
	return general && l.conn.answers(l.ck) == nil && l.refresh() == nil && l.tryGCMWith(t) == nil
}

// gcmProbe is the plaintext and the associated data of a trial.
const gcmProbe = "is this token well?"

// tryGCMWith decrypts under a new key of type t.
func (l *lease) tryGCMWith(t hsm.KeyType) error {
	s := l.scratch()
	defer s.drop()
	key, ciphertext, err := s.sealInToken(t)
	if isCode(err, pkcs11.CKR_BUFFER_TOO_SMALL) && l.refresh() == nil { // softoken forgets the tag when it tells the length
		key, ciphertext, err = s.sealHere(t)
	}
	if err != nil {
		return err
	}
	got, _, err := l.openGCM(key, ciphertext, []byte(gcmProbe))
	if err == nil && string(got) != gcmProbe {
		err = errors.New("what is decrypted is not what was encrypted")
	}
	return err
}

// sealInToken returns a key that the token has generated, and the probe as it encrypts it.
func (s *scratch) sealInToken(t hsm.KeyType) (pkcs11.ObjectHandle, []byte, error) {
	l, template := s.l, aesForm.keyAttrs(false, false, pkcs11.CKA_ENCRYPT, pkcs11.CKA_DECRYPT)
	key, err := l.generate(l.session, mech(aesForm.generate, nil), template.with(pkcs11.CKA_VALUE_LEN, t.SecretSize()))
	if err != nil {
		return 0, nil, err
	}
	s.keep(key)
	// Tokens in FIPS mode demand a nonce of zeros, and overwrite it with their own.
	params := pkcs11.NewGCMParams(make([]byte, hsm.OpenNonceSize), []byte(gcmProbe), 8*hsm.OpenTagSize)
	defer params.Free()
	sealed, err := l.encrypt(mech(pkcs11.CKM_AES_GCM, params), key, []byte(gcmProbe))
	nonce := params.IV()
	if err == nil && (len(nonce) != hsm.OpenNonceSize || len(sealed) != len(gcmProbe)+hsm.OpenTagSize) {
		err = errors.New("the token's ciphertext has another form")
	}
	return key, append(nonce, sealed...), err
}

// sealHere is sealInToken with a key that this process makes, and gives to the token.
func (s *scratch) sealHere(t hsm.KeyType) (pkcs11.ObjectHandle, []byte, error) {
	known := randomBytes(t.SecretSize())
	block, err := aes.NewCipher(known)
	if err != nil {
		return 0, nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return 0, nil, err
	}
	key, err := s.l.create(s.l.session, aesForm.keyAttrs(false, false, pkcs11.CKA_DECRYPT).with(pkcs11.CKA_VALUE, known))
	if err != nil {
		return 0, nil, err
	}
	s.keep(key)
	return key, aead.Seal(nil, nil, []byte(gcmProbe), []byte(gcmProbe)), nil //nolint:gosec // the cipher draws the nonce
}

// tryGCM tries the keys that open the ciphertexts of Vault.
func (t *trial) tryGCM() error {
	for _, kt := range aesTypes {
		err := t.need(pkcs11.CKM_AES_GCM)
		if err == nil {
			err = t.tryGCMWith(kt)
		}
		if err == nil {
			t.can(kt, hsm.UseOpen, hsm.AESGCM)
		} else if err := t.miss(kt.String()+" keys that were moved from Vault", err); err != nil {
			return err
		}
	}
	t.p.caps.Missing = append(t.p.caps.Missing, "derived and ChaCha20 keys that were moved from Vault: only the embedded HSM has them")
	return nil
}

// VerifyPSS implements hsm.PSSVerifier.
func (k *key) VerifyPSS(ctx context.Context, alg hsm.Algorithm, digest, sig []byte, saltLength int) (bool, error) {
	h, ok := pssHashes[alg]
	if !ok || saltLength < 0 {
		return false, unsupported("%v with a salt of %d bytes", alg, saltLength)
	}
	return k.verify(ctx, alg, pss(h.hash, h.mgf, uint(saltLength)), digest, sig)
}

var pssHashes = map[hsm.Algorithm]struct{ hash, mgf uint }{
	hsm.RSAPSSSHA256: {pkcs11.CKM_SHA256, pkcs11.CKG_MGF1_SHA256},
	hsm.RSAPSSSHA384: {pkcs11.CKM_SHA384, pkcs11.CKG_MGF1_SHA384},
	hsm.RSAPSSSHA512: {pkcs11.CKM_SHA512, pkcs11.CKG_MGF1_SHA512},
}
