package hsm

import (
	"context"
	"crypto/subtle"
	"encoding/asn1"
)

// Unpad returns key material without the zeros that some tokens (SoftHSM2 2.6) append, up to a
// multiple of eight bytes, before they wrap it. Anything else is returned as it is, for the parser
// to judge. The result aliases material.
func Unpad(t KeyType, material []byte) []byte {
	size := t.SecretSize()
	if t.Asymmetric() {
		var info asn1.RawValue
		if _, err := asn1.Unmarshal(material, &info); err != nil {
			return material
		}
		size = len(info.FullBytes)
	}
	var zeros [7]byte
	if len(material) != (size+7)/8*8 || subtle.ConstantTimeCompare(material[size:], zeros[:len(material)-size]) != 1 {
		return material
	}
	return material[:size]
}

type fromModule struct{}

// FromModule marks the context of an Import whose material another module has exported, so that
// it may be padded (see Unpad). A client's material must be exact.
func FromModule(ctx context.Context) context.Context {
	return context.WithValue(ctx, fromModule{}, true)
}

// IsFromModule reports whether FromModule has marked ctx.
func IsFromModule(ctx context.Context) bool { return ctx.Value(fromModule{}) != nil }
