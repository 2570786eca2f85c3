package pkcs11

import (
	"bytes"
	"crypto"
	"crypto/fips140"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"slices"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
)

// Survey is what can be said of a token that Open refuses. The trials of Open stand on key wrap and
// session objects, so this goes by the token's list of mechanisms instead.
type Survey struct {
	Info hsm.Info
	// Required is what the token lacks for any node, Optional what it lacks for some keys.
	Required, Optional []string
	// CanSeal says that the token has decrypted with RSA-OAEP. Seal says how, or why not.
	CanSeal bool
	Seal    string
}

// needs are the mechanisms that Trent uses, with their purposes; none for those of every node. Any of
// a row's numbers will do.
var needs = []struct {
	name, purpose string
	numbers       []uint
}{
	{"CKM_AES_KEY_GEN", "", []uint{pkcs11.CKM_AES_KEY_GEN}},
	{"AES key wrap with padding (RFC 5649)", "", keyWraps},
	{"CKM_GENERIC_SECRET_KEY_GEN", "", []uint{pkcs11.CKM_GENERIC_SECRET_KEY_GEN}},
	{"CKM_SHA256_HMAC", "", []uint{pkcs11.CKM_SHA256_HMAC}},
	{"CKM_SHA224_HMAC", "HMAC_224 keys", []uint{pkcs11.CKM_SHA224_HMAC}},
	{"CKM_SHA384_HMAC", "HMAC_384 keys", []uint{pkcs11.CKM_SHA384_HMAC}},
	{"CKM_SHA512_HMAC", "HMAC_512 keys", []uint{pkcs11.CKM_SHA512_HMAC}},
	{"CKM_RSA_PKCS_KEY_PAIR_GEN", "RSA keys, transport keys and import", []uint{pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN}},
	{"CKM_RSA_PKCS_OAEP", "RSA encryption, transport keys, recovery keys and import", []uint{pkcs11.CKM_RSA_PKCS_OAEP}},
	{"CKM_RSA_PKCS", "RSASSA_PKCS1_V1_5", []uint{pkcs11.CKM_RSA_PKCS}},
	{"CKM_RSA_PKCS_PSS", "RSASSA_PSS", []uint{pkcs11.CKM_RSA_PKCS_PSS}},
	{"CKM_EC_KEY_PAIR_GEN", "curve keys", []uint{pkcs11.CKM_EC_KEY_PAIR_GEN}},
	{"CKM_ECDSA", "ECDSA", []uint{pkcs11.CKM_ECDSA}},
	{"CKM_ECDH1_DERIVE", "key agreement", []uint{pkcs11.CKM_ECDH1_DERIVE}},
	{"CKM_EC_EDWARDS_KEY_PAIR_GEN", "Ed25519 keys", []uint{ckmECEdwardsKeyPairGen}},
	{"CKM_EDDSA", "Ed25519 keys", []uint{ckmEDDSA}},
	{"CKM_ML_DSA_KEY_PAIR_GEN", "ML-DSA keys", []uint{ckmMLDSAKeyPairGen}},
	{"CKM_ML_DSA", "ML-DSA keys", []uint{ckmMLDSA}},
}

// surveyLabel is the label of the key pair that Survey makes and destroys.
const surveyLabel = "trent/trial"

// Survey lists what the token lacks, and tries it as a seal with an RSA key that it destroys again.
func (s *Session) Survey() (_ *Survey, err error) {
	ck, found := s.lib.ck, &Survey{Info: infoOf(s.token), Required: []string{}, Optional: []string{}}
	mechanisms, err := ck.GetMechanismList(s.slot)
	if err != nil {
		return nil, failed("C_GetMechanismList", err)
	}
	listed := func(numbers ...uint) bool {
		return slices.ContainsFunc(mechanisms, func(m *pkcs11.Mechanism) bool { return slices.Contains(numbers, m.Mechanism) })
	}
	for _, n := range needs {
		switch {
		case listed(n.numbers...):
		case n.purpose == "":
			found.Required = append(found.Required, n.name)
		default:
			found.Optional = append(found.Optional, n.name+", for "+n.purpose)
		}
	}
	writing, err := ck.OpenSession(s.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return nil, failed("C_OpenSession", err)
	}
	defer func() { _ = ck.CloseSession(writing) }()
	public, private, err := s.generateRSA(writing, surveyLabel, false, 2048)
	if err != nil {
		if public, private, err = s.generateRSA(writing, surveyLabel, true, 2048); err == nil {
			found.Required = append(found.Required, "session objects")
		}
	}
	switch {
	case !listed(pkcs11.CKM_RSA_PKCS_OAEP):
		found.Seal = "no, it lacks CKM_RSA_PKCS_OAEP"
	case err != nil:
		found.Seal = fmt.Sprintf("not tested: it lists RSA-OAEP, but made no key (%v). Make one with the vendor's tool, "+
			"name it in a seal block and run 'trent operator check'", err)
	default:
		found.CanSeal, found.Seal = (&sessionKey{s, private, s.public(public)}).try()
	}
	if err == nil {
		if err := errors.Join(ck.DestroyObject(writing, private), ck.DestroyObject(writing, public)); err != nil {
			found.Seal += fmt.Sprintf(". The trial's key %q may be left on the token (%v)", surveyLabel, err)
		}
	}
	return found, nil
}

// try decrypts with the hashes that a seal may use.
func (k *sessionKey) try() (ok bool, verdict string) {
	if k.public == nil {
		return false, "no, it does not show the public half of an RSA key"
	}
	verdict = "no, it does not decrypt with RSA-OAEP"
	for _, h := range []crypto.Hash{crypto.SHA256, crypto.SHA1} {
		if h == crypto.SHA1 && fips140.Enforced() {
			break
		}
		message := randomBytes(32)
		out, err := rsa.EncryptOAEP(h.New(), rand.Reader, k.public, message, nil)
		if err == nil {
			out, err = k.Decrypt(nil, out, &rsa.OAEPOptions{Hash: h})
		}
		if err == nil && bytes.Equal(out, message) {
			return true, fmt.Sprintf("yes, it decrypts with RSA-OAEP and %v", h)
		}
		if err == nil {
			err = errors.New("wrong result")
		}
		verdict += fmt.Sprintf("; with %v: %v", h, err)
	}
	return false, verdict
}
