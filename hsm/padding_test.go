package hsm

import (
	"bytes"
	"slices"
	"testing"
)

func TestUnpad(t *testing.T) {
	der, secret := []byte{0x30, 3, 2, 1, 0}, bytes.Repeat([]byte{7}, 28)
	for _, c := range []struct {
		name      string
		t         KeyType
		key, tail []byte
		cut       bool
	}{
		{"padded PKCS #8 that ends in a zero", P256, der, make([]byte, 3), true},
		{"exact PKCS #8", P256, der, nil, true},
		{"not up to a multiple of eight", P256, der, make([]byte, 2), false},
		{"a whole block more", P256, der, make([]byte, 11), false},
		{"other bytes than zeros", P256, der, []byte{0, 0, 1}, false},
		{"padded HMAC-224", HMAC224, secret, make([]byte, 4), true},
		{"32 bytes for HMAC-224", HMAC224, secret, []byte{0, 1, 0, 0}, false},
		{"HMAC-256 that ends in zeros", HMAC256, secret, make([]byte, 4), false},
		{"nothing", RSA2048, nil, nil, true},
	} {
		in := slices.Concat(c.key, c.tail)
		want := in
		if c.cut {
			want = c.key
		}
		if got := Unpad(c.t, in); !bytes.Equal(got, want) {
			t.Errorf("Unpad(%s) = %x, want %x", c.name, got, want)
		}
	}
}
