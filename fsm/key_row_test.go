package fsm

import (
	"bytes"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// usualKey has every field that is read without the library, each with a value of its own.
func usualKey() *Key {
	return &Key{
		Account: "a", ID: "b", Spec: "c", Usage: "d", Origin: "e", Manager: "f", MultiRegion: true, Description: "g", CreatedAt: 1 << 40, Enabled: true,
		Policy: "a policy of more than 23 bytes", Tags: []Tag{{"h", "i"}, {"j", ""}}, Current: 0, Rotation: &Rotation{true, 365, 1 << 41},
		OnDemandRotations: 23, PolicyVersion: 24, TagsVersion: 256, AliasVersion: 1 << 16, Version: 1 << 63, AliasCount: 1 << 30, GrantCount: 3,
		PolicyPrincipals: []PolicyPrincipal{{"k", "l"}},
		Materials: []Material{
			{ID: []byte{1}, Domain: 1 << 31, Blob: []byte{2}, Public: "m", State: 200, AddedAt: 5, RotatedAt: 6, RotationType: "n"},
		},
	}
}

func encodedRow(t testing.TB, row any) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := marshalTo(&b, row); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// readsLikeTheLibrary checks that decodeKey refuses what the library refuses, returns what it returns, and keeps nothing of the data.
func readsLikeTheLibrary(t *testing.T, data []byte) {
	t.Helper()
	var want Key
	wantErr := unmarshal(data, &want)
	own := bytes.Clone(data)
	got, err := decodeKey(own, usualKey())
	clear(own)
	if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, &want) {
		t.Fatalf("%x: got %+v, %v; the library: %+v, %v", data, got, err, want, wantErr)
	}
}

func TestUsualKeysNeedNoLibrary(t *testing.T) {
	before := usualKey()
	k, err := decodeKey(encodedRow(t, before), before)
	if err != nil || !reflect.DeepEqual(k, before) {
		t.Fatalf("got %+v, %v", k, err)
	}
	if unsafe.StringData(k.(*Key).Policy) != unsafe.StringData(before.Policy) {
		t.Error("the policy of the row before was copied")
	}
}

// TestKeyRowsWithAnyByteChanged also cuts a row at every place, and goes beyond its end and the limits.
func TestKeyRowsWithAnyByteChanged(t *testing.T) {
	testutil.OnlyComputes(t)
	data := encodedRow(t, usualKey())
	for i := range data {
		readsLikeTheLibrary(t, data[:i])
		changed := bytes.Clone(data)
		for c := range 256 {
			changed[i] = byte(c)
			readsLikeTheLibrary(t, changed)
		}
	}
	readsLikeTheLibrary(t, append(slices.Clip(data), 0))
	readsLikeTheLibrary(t, encodedRow(t, &Key{Tags: make([]Tag, maxArray+1)}))
	for _, row := range []string{ // a field without a value, at each level; a field twice; a count that no row can hold
		"\xa1\x18\x63", "\xa1\x0e\x81\xa1\x03", "\xa1\x0f\x81\xa1\x0c", "\xa1\x11\xa1\x04", "\xa2\x09\x01\x09\x02", "\xbb\xff\xff\xff\xff\xff\xff\xff\xff",
	} {
		readsLikeTheLibrary(t, []byte(row))
	}
}

func FuzzDecodeKey(f *testing.F) {
	f.Add(encodedRow(f, usualKey()))
	for k := range full(f).state().Keys(account1, "") {
		f.Add(encodedRow(f, k))
	}
	f.Fuzz(readsLikeTheLibrary)
}
