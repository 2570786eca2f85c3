package envelope

import (
	"context"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"slices"
)

// The value of a secret in a keyring is stored in the layout of a blob. Its magic and its label
// differ, so that neither opens as the other.
const (
	keyringMagic = "TRK\x01"
	keyringLabel = "trent/keyring/1"
	// MaxValue is the longest value of a secret in a keyring, in bytes.
	MaxValue = 64 << 10
)

// SealValue encrypts a version of a secret, 1 to [MaxValue] bytes, under its keyring. h says whose
// material kdf is. An error is the KDF's own, or names a mistake of the caller.
func SealValue(ctx context.Context, kdf KDF, h Header, id string, version int64, value []byte) ([]byte, error) {
	if !h.Valid() || len(value) == 0 || len(value) > MaxValue {
		return nil, fmt.Errorf("envelope: no header, or a value of %d bytes where 1 to %d are allowed", len(value), MaxValue)
	}
	header := make([]byte, headerSize, Overhead+len(value))
	copy(header, h.raw[:])
	copy(header, keyringMagic)
	_, _ = rand.Read(header[identitySize:]) // never fails: the program ends instead
	aead, err := valueAEAD(ctx, kdf, header)
	if err != nil {
		return nil, err
	}
	return aead.Seal(header, nil, value, valueAAD(header, id, version)), nil
}

// ValueMaterial returns the id of the key material that a sealed value names, nil if it is none.
func ValueMaterial(sealed []byte) []byte {
	if len(sealed) <= Overhead || string(sealed[:len(keyringMagic)]) != keyringMagic {
		return nil
	}
	return sealed[offMaterial:identitySize]
}

// OpenValue decrypts what SealValue made for the same key, id and version. Whatever is wrong with it
// is ErrInvalid; any other error is the KDF's own. The caller wipes the value.
func OpenValue(ctx context.Context, kdf KDF, h Header, id string, version int64, sealed []byte) ([]byte, error) {
	if ValueMaterial(sealed) == nil || string(sealed[offFlags:identitySize]) != string(h.raw[offFlags:]) {
		return nil, ErrInvalid
	}
	header := sealed[:headerSize]
	aead, err := valueAEAD(ctx, kdf, header)
	if err != nil {
		return nil, err
	}
	value, err := aead.Open(nil, nil, sealed[headerSize:], valueAAD(header, id, version))
	if err != nil {
		return nil, ErrInvalid
	}
	return value, nil
}

func valueAEAD(ctx context.Context, kdf KDF, header []byte) (cipher.AEAD, error) {
	w := works.Get().(*work)
	defer works.Put(w)
	return w.derive(ctx, kdf, keyringLabel, header)
}

func valueAAD(header []byte, id string, version int64) []byte {
	aad := binary.BigEndian.AppendUint64(slices.Clip(header), uint64(version)) //nolint:gosec // never negative
	return append(aad, id...)
}
