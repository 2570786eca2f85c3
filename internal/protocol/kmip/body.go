package kmip

import (
	"cmp"
	"encoding/asn1"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
)

// The objects without a Key Block: certificates, opaque objects and templates.

const (
	certificateX509, certificatePGP = 1, 2
	// opaqueUnspecified is the first of the Opaque Data Types, all of which are extensions.
	opaqueUnspecified = 0x80000000
)

// readBody returns the value that is stored of an object, and keeps the rest as attributes.
func (o *object) readBody(body ttlv.Item) (value []byte, err error) {
	switch o.kind {
	case certificateObject:
		value = body.Get(tagCertificateValue).Value
		err = o.describeCertificate(body.Get(tagCertificateType).Int(), value)
	case opaqueObject:
		value = body.Get(tagOpaqueDataValue).Value
		o.set(numeric(attrOpaqueDataType, ttlv.Enumeration, body.Get(tagOpaqueDataType).Int()))
	default:
		value = body.Value
	}
	if len(value) == 0 {
		return nil, fail(invalidField, "There is no object of the Object Type, or it is empty.")
	}
	return value, err
}

// describeCertificate sets the attributes that are read off a certificate. It does not use
// crypto/x509, which refuses some that appliances have, such as with a negative serial number.
func (o *object) describeCertificate(certificateType int64, der []byte) error {
	o.set(numeric(attrCertificateType, ttlv.Enumeration, certificateType))
	o.set(numeric(attrCertificateLength, ttlv.Integer, int64(len(der))))
	if certificateType == certificatePGP {
		return nil
	}
	var certificate struct {
		Signed struct {
			Version                                      int `asn1:"optional,explicit,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject asn1.RawValue
		}
	}
	if _, err := asn1.Unmarshal(der, &certificate); err != nil || certificateType != certificateX509 {
		return fail(invalidField, "A certificate is of the type X.509 and in DER, or of the type PGP.")
	}
	signed := &certificate.Signed
	issuer := bytesItem(tagIssuerName, signed.Issuer.FullBytes)
	o.set(structure(attrX509Identifier, issuer, bytesItem(tagSerialNumber, signed.Serial.FullBytes)))
	o.set(structure(attrX509Subject, bytesItem(tagSubjectName, signed.Subject.FullBytes)))
	o.set(structure(attrX509Issuer, issuer))
	return nil
}

// writeBody is the reverse of readBody. What an administrator has stored need not say its type.
func (o *object) writeBody(w *ttlv.Writer, value []byte) error {
	switch o.kind {
	case certificateObject:
		of := cmp.Or(o.get(attrCertificateType).Int(), certificateX509)
		w.Struct(o.kind.tag, func() { w.Add(number(tagCertificateType, of), bytesItem(tagCertificateValue, value)) })
	case opaqueObject:
		of := int64(opaqueUnspecified)
		if given := o.get(attrOpaqueDataType); given.Present() {
			of = given.Int()
		}
		w.Struct(o.kind.tag, func() { w.Add(number(tagOpaqueDataType, of), bytesItem(tagOpaqueDataValue, value)) })
	default:
		template, err := templateOf(value)
		w.Add(template)
		return err
	}
	return nil
}
