package kmip

import (
	"bytes"
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/subtle"
	"slices"

	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
)

// Block Cipher Modes and Padding Methods.
const (
	modeCBC, modeGCM          = 1, 9
	paddingNone, paddingPKCS5 = 1, 3

	gcmNonceSize, gcmTagSize = 12, 16
)

// crypter is a request's key with its parameters.
type crypter struct {
	block         cipher.Block
	mode, padding int64
	tagSize       int
	iv, aad, data []byte
}

// crypter opens the key. The parameters are the request's, or else the key's own.
func (c *call) crypter(ctx context.Context, usage int64) (*crypter, error) {
	o, parameters := c.object, c.in.Get(tagParameters)
	if err := c.permits(o, usage); err != nil {
		return nil, err
	}
	if !parameters.Present() {
		parameters = o.get(attrParameters)
	}
	x := &crypter{
		mode: parameters.Get(tagBlockCipherMode).Int(), padding: cmp.Or(parameters.Get(tagPaddingMethod).Int(), paddingNone),
		tagSize: int(cmp.Or(parameters.Get(tagTagLength).Int(), int64(len(c.in.Get(tagAuthenticationTag).Value)), gcmTagSize)),
		iv:      c.in.Get(tagIV).Value, aad: c.in.Get(tagAdditionalData).Value, data: c.in.Get(tagData).Value,
	}
	switch {
	case c.in.Get(tagInitIndicator).Present() || c.in.Get(tagCorrelationValue).Present():
		return nil, fail(featureNotSupported, "Data must come in one part.")
	case !o.suitsAES(parameters):
		return nil, fail(featureNotSupported, "%s is for AES keys only.", c.op.name)
	case x.mode != modeGCM && (x.mode != modeCBC || len(x.aad) > 0 || x.padding != paddingNone && x.padding != paddingPKCS5):
		return nil, fail(featureNotSupported, "The modes are GCM, and CBC with PKCS5 or no padding and without additional data.")
	}
	block, err := c.openAES(ctx, o)
	x.block = block
	return x, err
}

// suitsAES reports whether an object is a key for AES, and parameters name no other algorithm.
func (o *object) suitsAES(parameters ttlv.Item) bool {
	asked := cmp.Or(parameters.Get(tagAlgorithm).Int(), algorithmAES)
	return o.kind == symmetricKey && o.get(attrAlgorithm).Int() == algorithmAES && asked == algorithmAES
}

func (c *call) openAES(ctx context.Context, o *object) (cipher.Block, error) {
	key, _, err := c.keyring.Value(ctx, o.found, 0)
	if err != nil {
		return nil, err
	}
	defer key.Wipe()
	block, err := aes.NewCipher(key.Bytes())
	if err != nil {
		return nil, fail(cryptographicFailure, "The key does not have 128, 192 or 256 bits.")
	}
	return block, nil
}

// gcm returns the mode for the client's IV. Go refuses that under fips140=only.
func (x *crypter) gcm() (aead cipher.AEAD, err error) {
	switch {
	case len(x.iv) == gcmNonceSize:
		aead, err = cipher.NewGCMWithTagSize(x.block, x.tagSize)
	case len(x.iv) > 0 && x.tagSize == gcmTagSize:
		aead, err = cipher.NewGCMWithNonceSize(x.block, len(x.iv))
	default:
		return nil, fail(invalidField, "GCM needs an IV, which has 12 bytes unless the tag has 16.")
	}
	if err != nil {
		return nil, fail(featureNotSupported, "GCM: %v.", err)
	}
	return aead, nil
}

func (x *crypter) checkCBC(data []byte) error {
	if len(x.iv) != aes.BlockSize || len(data)%aes.BlockSize != 0 {
		return fail(invalidField, "CBC needs an IV of 16 bytes, and data in whole blocks unless it is padded.")
	}
	return nil
}

// seal encrypts. The tag follows the data.
func (x *crypter) seal() ([]byte, error) {
	chosen := len(x.iv) > 0
	if !chosen {
		x.iv = make([]byte, map[int64]int{modeCBC: aes.BlockSize, modeGCM: gcmNonceSize}[x.mode])
		_, _ = rand.Read(x.iv) // never fails
	}
	if x.mode == modeCBC {
		var padding []byte
		if n := aes.BlockSize - len(x.data)%aes.BlockSize; x.padding == paddingPKCS5 {
			padding = bytes.Repeat([]byte{byte(n)}, n) //nolint:gosec // 1 to 16
		}
		sealed := slices.Concat(x.data, padding)
		if err := x.checkCBC(sealed); err != nil {
			clear(sealed)
			return nil, err
		}
		cipher.NewCBCEncrypter(x.block, x.iv).CryptBlocks(sealed, sealed)
		return sealed, nil
	}
	aead, err := x.gcm()
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, x.iv, x.data, x.aad), nil
}

// open decrypts. The caller wipes the plaintext.
func (x *crypter) open(tag []byte) ([]byte, error) {
	failed := fail(cryptographicFailure, "The data cannot be decrypted with this key and these parameters.")
	if x.mode == modeGCM {
		aead, err := x.gcm()
		if err != nil {
			return nil, err
		}
		plain, err := aead.Open(nil, x.iv, slices.Concat(x.data, tag), x.aad)
		if err != nil {
			return nil, failed
		}
		return plain, nil
	}
	if err := x.checkCBC(x.data); err != nil {
		return nil, err
	}
	plain := make([]byte, len(x.data))
	if cipher.NewCBCDecrypter(x.block, x.iv).CryptBlocks(plain, x.data); x.padding == paddingNone {
		return plain, nil
	}
	if len(plain) > 0 {
		last := plain[len(plain)-1:]
		if n := int(last[0]); n >= 1 && n <= aes.BlockSize && subtle.ConstantTimeCompare(plain[len(plain)-n:], bytes.Repeat(last, n)) == 1 {
			return plain[:len(plain)-n], nil
		}
	}
	clear(plain)
	return nil, failed
}

func (c *call) encrypt(ctx context.Context) error {
	x, err := c.crypter(ctx, usageEncrypt)
	if err != nil {
		return err
	}
	sealed, err := x.seal()
	if err != nil {
		return err
	}
	var iv, tag []byte
	if len(c.in.Get(tagIV).Value) == 0 {
		iv = x.iv
	}
	if x.mode == modeGCM && c.minor >= 4 { // earlier versions have no field for the tag
		sealed, tag = sealed[:len(x.data)], sealed[len(x.data):]
	}
	c.out.Add(ttlv.String(tagID, c.id), ttlv.Item{Tag: tagData, Type: ttlv.Bytes, Value: sealed}, bytesItem(tagIV, iv), bytesItem(tagAuthenticationTag, tag))
	return nil
}

func (c *call) decrypt(ctx context.Context) error {
	x, err := c.crypter(ctx, usageDecrypt)
	if err != nil {
		return err
	}
	plain, err := x.open(c.in.Get(tagAuthenticationTag).Value)
	defer clear(plain)
	c.out.Add(ttlv.String(tagID, c.id), ttlv.Item{Tag: tagData, Type: ttlv.Bytes, Value: plain})
	return err
}
