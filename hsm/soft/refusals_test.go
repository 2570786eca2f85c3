package soft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/pkcs8"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestRefusals: material with a right tag that is no key, keys of other modules, and a full token.
func TestRefusals(t *testing.T) {
	m, err := Open(Options{InMemory: true, Label: strings.Repeat("l", maxLabel)})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	ctx := t.Context()
	is := func(err, want error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("%v, want %v", err, want)
		}
	}
	is(m.CreateDomain(ctx, "d"), nil)
	d := m.state.domains["d"]
	for u := range m.caps.Keys {
		var public []byte
		if u.Type.Asymmetric() {
			public = []byte{1}
		}
		w, err := d.wrap(u.Type, u.Usage, nil, make([]byte, 20), public)
		is(err, nil)
		is(testutil.ErrOf(m.Load(ctx, hsm.Material{Domain: "d", Type: u.Type, Usage: u.Usage, Wrapped: w})), hsm.ErrIntegrity)
	}
	mat := hsm.Material{Domain: "d", Type: hsm.HMAC256, Usage: hsm.UseMAC}
	mat.Blob, err = hsm.SealWrapped(mat.Type, mat.Usage, nil, nil, make([]byte, 40), d.prf)
	is(err, nil)
	is(testutil.ErrOf(m.Rewrap(ctx, mat, "d")), hsm.ErrIntegrity)
	is(testutil.ErrOf(d.wrap(mat.Type, mat.Usage, make([]byte, hsm.MaxBinding+1), make([]byte, 32), nil)), hsm.ErrInvalidInput)
	is(testutil.ErrOf(m.Export(ctx, mat, hsm.TransportKey{Mechanism: hsm.WrapRSAAESKWSHA1})), hsm.ErrUnsupported)
	is(testutil.ErrOf(m.ExportUnder(ctx, &key{use: hsm.UseWrap}, mat)), hsm.ErrUnsupported)
	is(testutil.ErrOf(m.Import(ctx, nil, hsm.WrapAESKWP, nil, "d", mat.Type, mat.Usage, nil)), hsm.ErrUnsupported)
	left, leave := context.WithCancel(ctx)
	defer leave()
	is(m.change(left, func(*state) error { leave(); return nil }), hsm.ErrUnavailable)
	for i := range maxDomains - 1 {
		is(m.state.add(hsm.DomainID(fmt.Sprint(i)), d), nil)
	}
	is(m.CreateDomain(ctx, "e"), hsm.ErrUnavailable)
	if testutil.ErrOf(newDomain(d.wrapKey(), nil)) == nil || testutil.ErrOf(newDomain(nil, d.authKey())) == nil {
		t.Error("half a domain key is taken")
	}
	if got := fmt.Sprintf("%#v", &key{typ: mat.Type, use: mat.Usage}); got != "HMAC-256 key for "+mat.Usage.String() {
		t.Errorf("a key is printed as %q", got)
	}
}

// TestRecordsOfTokenFile: each comes whole and once.
func TestRecordsOfTokenFile(t *testing.T) {
	pair, err := publishedrsa.Generate(transportType.ModulusBits())
	if err != nil {
		t.Fatal(err)
	}
	serial := appendRecord(nil, recordSerial, "", []byte("s"))
	reads := func(records ...[]byte) bool { return testutil.ErrOf(decodeState(slices.Concat(records...))) == nil }
	for _, r := range [][]byte{
		appendRecord(nil, recordLabel, "", make([]byte, maxLabel)), appendRecord(nil, recordDomain, "d", make([]byte, 2*hsm.DomainKeySize)),
		appendRecord(nil, recordTransport, "", (&pkcs8.Key{Type: transportType, RSA: pair}).DER()),
	} {
		if !reads(serial, r) || reads(r) || reads(serial, r, r) || reads(serial, r[:1]) || reads(serial, r[:3]) || reads(serial, r[:len(r)-1]) {
			t.Errorf("a record of kind %d", r[0])
		}
	}
	for i, r := range [][]byte{
		serial, appendRecord(nil, recordLabel, "n", nil), appendRecord(nil, recordLabel, "", make([]byte, maxLabel+1)), appendRecord(nil, recordTransport, "", nil),
		appendRecord(nil, recordDomain, "", make([]byte, 2*hsm.DomainKeySize)), appendRecord(nil, recordDomain, "d", nil), appendRecord(nil, recordSerial, "", nil),
	} {
		if reads(r, serial) {
			t.Errorf("wrong record %d is read", i)
		}
	}
}
