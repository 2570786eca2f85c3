package pkcs11

import (
	"errors"
	"slices"

	"github.com/miekg/pkcs11"
)

// nss reports whether the library is NSS's softoken. binding.go has its other peculiarities.
func (l *Library) nss() bool { return l.info.ManufacturerID == "Mozilla Foundation" }

// ckaNSSDB is CKA_NSS_DB. NSS unwraps no curve key without it, and writes its value into the key as
// the public point when it wraps that again.
const ckaNSSDB = 0xd5a0db00

// withPoint completes the template of a private key that will be wrapped again. public may be nil.
func (m *Module) withPoint(template attrs, public *publicKey) attrs {
	if !m.needsPoint(public) {
		return template
	}
	return template.with(ckaNSSDB, public.point)
}

func (m *Module) needsPoint(public *publicKey) bool {
	return m.lib.nss() && public != nil && forms[public.t].kind == kindEC
}

// withAnyPoint completes the template of a key that is only used, for which any value will do.
func (m *Module) withAnyPoint(template attrs) attrs {
	if !m.lib.nss() || template.number(pkcs11.CKA_KEY_TYPE) != pkcs11.CKK_EC ||
		slices.ContainsFunc(template, func(a *pkcs11.Attribute) bool { return a.Type == ckaNSSDB }) {
		return template
	}
	return template.with(ckaNSSDB, []byte{0})
}

// wrongSignature reports whether an error of C_Verify means that. For a wrong RSA signature NSS sets no
// error, and so returns whatever the thread's last one was.
func (m *Module) wrongSignature(err error) bool {
	var code pkcs11.Error
	if m.lib.nss() && errors.As(err, &code) {
		return classify(code) != classSession && code != pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED
	}
	return isCode(err, pkcs11.CKR_SIGNATURE_INVALID, pkcs11.CKR_SIGNATURE_LEN_RANGE)
}
