package kmip

import (
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"slices"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
)

// Key Format Types. From formatTransparent on, the material is a structure.
const (
	formatRaw         = 1
	formatOpaque      = 2
	formatPKCS1       = 3
	formatPKCS8       = 4
	formatX509        = 5
	formatTransparent = 7 // of a symmetric key
)

// readObject reads the object in a payload of Register or Get. value points into the payload.
func readObject(id string, payload ttlv.Item) (o *object, block ttlv.Item, value []byte, err error) {
	at := slices.IndexFunc(kinds, func(k kind) bool { return k.code == payload.Get(tagObjectType).Int() })
	if at < 0 {
		return nil, block, nil, fail(featureNotSupported, "The Object Type %d is not supported.",
			payload.Get(tagObjectType).Int())
	}
	o = newObject(id, kinds[at])
	body := payload.Get(o.kind.tag)
	if !o.kind.hasKeyBlock() {
		value, err = o.readBody(body)
		return o, block, value, err
	}
	block = body.Get(tagKeyBlock)
	format, material := block.Get(tagKeyFormatType).Int(), block.Get(tagKeyValue).Get(tagKeyMaterial)
	pair := o.kind == publicKey || o.kind == privateKey
	if !pair && format == formatTransparent {
		format, material = formatRaw, material.Get(tagKey)
	}
	switch {
	case block.Get(tagKeyWrappingData).Present():
		return nil, block, nil, fail(featureNotSupported, "A wrapped key cannot be stored. Unwrap it first.")
	case len(material.Value) == 0:
		return nil, block, nil, fail(invalidField, "There is no object of the Object Type, or it has no Key Material.")
	case format < formatRaw || !pair && format > formatOpaque || material.Type != materialType(format):
		return nil, block, nil, fail(keyFormatTypeNotSupported, "The Key Format Type %d does not suit the object or its material.", format)
	case pair:
		o.set(numeric(attrFormat, ttlv.Enumeration, format))
	case o.kind == secretData:
		o.set(numeric(attrSecretDataType, ttlv.Enumeration, body.Get(tagSecretDataType).Int()))
	}
	if algorithm := block.Get(tagAlgorithm); algorithm.Int() != 0 {
		o.set(stored(attrAlgorithm, algorithm))
	}
	if length := block.Get(tagLength); length.Int() != 0 {
		o.set(stored(attrLength, length))
	}
	return o, block, material.Value, nil
}

func materialType(format int64) ttlv.Type {
	if format >= formatTransparent {
		return ttlv.Structure
	}
	return ttlv.Bytes
}

// get releases an object in any state and with any usage mask: clients need old keys to read old data.
func (c *call) get(ctx context.Context) error {
	o := c.object
	if c.wrapping != nil && !o.kind.hasKeyBlock() {
		return fail(illegalOperation, "Only keys and secret data can be wrapped.")
	}
	value, _, err := c.keyring.Value(ctx, o.found, 0)
	if err != nil {
		return err
	}
	defer value.Wipe()
	w := &c.out
	w.Add(number(tagObjectType, o.kind.code), ttlv.String(tagID, o.ID))
	if !o.kind.hasKeyBlock() {
		return o.writeBody(w, value.Bytes())
	}
	format, material, err := o.material(value.Bytes(), c.in.Get(tagKeyFormatType).Int())
	if err != nil {
		return err
	}
	defer clear(material.Value)
	var wrapped, wrappingData ttlv.Item
	if c.wrapping != nil {
		wrapped, wrappingData, err = c.wrap(ctx, material)
		if err != nil {
			return err
		}
	}
	w.Struct(o.kind.tag, func() {
		if o.kind == secretData {
			w.Add(number(tagSecretDataType, cmp.Or(o.get(attrSecretDataType).Int(), 1)))
		}
		w.Struct(tagKeyBlock, func() {
			w.Add(number(tagKeyFormatType, format))
			if c.wrapping != nil {
				w.Add(wrapped)
			} else {
				w.Struct(tagKeyValue, func() { w.Add(material) })
			}
			if algorithm := o.get(attrAlgorithm); o.kind != secretData && algorithm.Present() {
				w.Add(number(tagAlgorithm, algorithm.Int()), number(tagLength, o.get(attrLength).Int()))
			}
			w.Add(wrappingData)
		})
	})
	return nil
}

// usualFormat is the format of an object's stored value.
func (o *object) usualFormat() int64 {
	switch o.kind {
	case publicKey:
		return cmp.Or(o.get(attrFormat).Int(), formatPKCS1)
	case privateKey:
		return cmp.Or(o.get(attrFormat).Int(), formatPKCS8)
	case secretData:
		return formatOpaque
	}
	return formatRaw
}

// material returns a value as Key Material in the format that is wanted, with 0 in its usual one.
func (o *object) material(value []byte, wanted int64) (format int64, material ttlv.Item, err error) {
	usual, pair := o.usualFormat(), o.kind == publicKey || o.kind == privateKey
	switch format = cmp.Or(wanted, usual); {
	case format == usual, !pair && (format == formatRaw || format == formatOpaque):
	case o.kind == symmetricKey && format == formatTransparent:
		value = ttlv.Struct(tagKeyMaterial, bytesItem(tagKey, value)).Value
	default:
		value = convertRSA(o.kind, value, usual, format)
	}
	material = ttlv.Item{Tag: tagKeyMaterial, Type: materialType(format), Value: value}
	if value == nil || material.Check() != nil {
		return 0, ttlv.Item{}, fail(keyFormatTypeNotSupported, "The object cannot be given in the Key Format Type %d.", format)
	}
	return format, material, nil
}

// maxConverted is above the size of a key of 4096 bits. Parsing a much larger one takes long.
const maxConverted = 2500

// convertRSA returns a key in another encoding, nil if it cannot.
func convertRSA(of kind, der []byte, from, to int64) (converted []byte) {
	switch {
	case len(der) > maxConverted:
	case of == privateKey && from == formatPKCS8 && to == formatPKCS1:
		parsed, _ := x509.ParsePKCS8PrivateKey(der)
		if key, ok := parsed.(*rsa.PrivateKey); ok {
			converted = x509.MarshalPKCS1PrivateKey(key)
		}
	case of == publicKey && from == formatPKCS1 && to == formatX509:
		if key, err := x509.ParsePKCS1PublicKey(der); err == nil {
			converted, _ = x509.MarshalPKIXPublicKey(key)
		}
	}
	return converted
}
