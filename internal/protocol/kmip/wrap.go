package kmip

import (
	"cmp"
	"context"
	"crypto/cipher"

	"github.com/trentkms/trent/internal/base/keywrap"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/service/secrets"
)

// Block Cipher Modes, the Wrapping Method and Encoding Options.
const (
	modeWrapPadded = 0x0C // RFC 5649
	modeWrap       = 0x0D // RFC 3394

	wrappingEncrypt = 1

	encodingNone, encodingTTLV = 1, 2
)

// wrapping is a Key Wrapping Specification.
type wrapping struct {
	spec       ttlv.Item
	keyID      string
	parameters ttlv.Item
	encoding   ttlv.Item
	attributes bool // some are to be wrapped with the key
}

// resolveWrapping reads the specification of a Get, if it has one, and adds the permissions for it.
func (c *call) resolveWrapping() error {
	spec := c.in.Get(tagKeyWrappingSpecification)
	if !spec.Present() {
		return nil
	}
	key := spec.Get(tagEncryptionKeyInformation)
	w := &wrapping{
		spec: spec, keyID: key.Get(tagID).Text(), parameters: key.Get(tagParameters),
		encoding: spec.Get(tagEncodingOption), attributes: spec.Get(tagAttributeName).Present(),
	}
	switch option := w.encoding.Int(); {
	case spec.Get(tagWrappingMethod).Int() != wrappingEncrypt || spec.Get(tagSignatureKeyInformation).Present():
		return fail(featureNotSupported, "The only Wrapping Method is Encrypt, without a MAC or a signature.")
	case w.keyID == "" || w.keyID == c.id:
		return fail(invalidField, "The Encryption Key Information must name another key.")
	case w.encoding.Present() && option != encodingTTLV && (option != encodingNone || w.attributes):
		return fail(encodingOptionError, "The Encoding Option is TTLV Encoding, or without attributes No Encoding.")
	}
	c.wrapping = w
	c.keyring.Need(secrets.UseSecret, w.keyID)
	if w.attributes {
		c.keyring.Need(secrets.DescribeSecret, c.id)
	}
	return nil
}

// wrappingKey opens the wrapping key. The mode is the request's, or else the key's own, or else
// that of RFC 3394, which VAST expects.
func (c *call) wrappingKey(ctx context.Context) (block cipher.Block, mode int64, err error) {
	secret, err := c.keyring.Find(c.wrapping.keyID)
	if err != nil {
		return nil, 0, err
	}
	key, parameters := c.objectOf(secret), c.wrapping.parameters
	if err := c.permits(key, usageWrap); err != nil {
		return nil, 0, err
	}
	mode = cmp.Or(parameters.Get(tagBlockCipherMode).Int(), key.get(attrParameters).Get(tagBlockCipherMode).Int(), modeWrap)
	if !key.suitsAES(parameters) || mode != modeWrap && mode != modeWrapPadded {
		return nil, 0, fail(featureNotSupported, "Keys are wrapped under an AES key, by NISTKeyWrap or AESKeyWrapPadding.")
	}
	block, err = c.openAES(ctx, key)
	return block, mode, err
}

// wrap returns the Key Value and the Key Wrapping Data of a Key Block.
func (c *call) wrap(ctx context.Context, material ttlv.Item) (value, data ttlv.Item, err error) {
	block, mode, err := c.wrappingKey(ctx)
	if err != nil {
		return value, data, err
	}
	bare, plaintext := c.wrapping.encoding.Int() == encodingNone, material.Value
	if bare && material.Type != ttlv.Bytes {
		return value, data, fail(encodingOptionError, "A transparent key needs TTLV Encoding.")
	}
	if !bare {
		var encoded ttlv.Writer
		defer encoded.Wipe()
		encoded.Struct(tagKeyValue, func() {
			encoded.Add(material)
			if c.wrapping.attributes {
				c.writeAttributes(ctx, &encoded, c.wrapping.spec)
			}
		})
		plaintext = encoded.B
	}
	wrapped, err := wrapBytes(block, mode, plaintext)
	if err != nil {
		return value, data, err
	}
	value = bytesItem(tagKeyValue, wrapped)
	if bare { // PyKMIP cannot read a byte string here. The case TC-WRAP-1-14 of OASIS has this form too.
		value = ttlv.Struct(tagKeyValue, bytesItem(tagKeyMaterial, wrapped))
	}
	c.request.Note("wrappingKeyId", c.wrapping.keyID)
	key := ttlv.Struct(tagEncryptionKeyInformation,
		ttlv.String(tagID, c.wrapping.keyID), ttlv.Struct(tagParameters, number(tagBlockCipherMode, mode)))
	return value, ttlv.Struct(tagKeyWrappingData, number(tagWrappingMethod, wrappingEncrypt), key, c.wrapping.encoding), nil
}

func wrapBytes(block cipher.Block, mode int64, plaintext []byte) ([]byte, error) {
	if mode == modeWrapPadded {
		return keywrap.WrapPadded(block, plaintext), nil
	}
	wrapped, ok := keywrap.Wrap(block, plaintext)
	if !ok {
		return nil, fail(cryptographicFailure,
			"NISTKeyWrap needs a multiple of 8 bytes, and at least 16. Use AESKeyWrapPadding or TTLV Encoding.")
	}
	return wrapped, nil
}
