//go:build cgo

package region

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// Moving keys between kinds of HSM. Replication is tested here; joining and restoring need package
// membership, and use the exported helpers from outside.

// Tokens returns SoftHSM2 tokens that allow SHA-1 transport, one for each value of allow_host_unwrap.
func Tokens(t *testing.T, hostUnwrap ...bool) (all []hsm.Module) {
	t.Helper()
	ok := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	path, err := softhsm.Module()
	ok(err)
	conf := filepath.Join(t.TempDir(), "softhsm2.conf")
	ok(softhsm.Configure(conf, t.TempDir()))
	t.Setenv("SOFTHSM2_CONF", conf)
	for i := range hostUnwrap {
		ok(softhsm.Init(t.Context(), conf, fmt.Sprint("token", i), "1234", "5678"))
	}
	library, err := pkcs11.Load(path, nil)
	ok(err)
	t.Cleanup(func() { ok(library.Close()) })
	for i, host := range hostUnwrap {
		m, err := library.Open(pkcs11.Config{
			TokenLabel: fmt.Sprint("token", i), PIN: func() ([]byte, error) { return []byte("1234"), nil },
			AllowOAEPSHA1Transport: true, AllowHostUnwrap: host,
		})
		ok(err)
		t.Cleanup(func() { _ = m.Close() })
		all = append(all, m)
	}
	return all
}

// Embedded returns an embedded HSM.
func Embedded(t *testing.T, allowSHA1 bool) hsm.Module {
	t.Helper()
	m, err := soft.Open(soft.Options{GenerateRSA: publishedrsa.Generate, InMemory: true, AllowSHA1Transport: allowSHA1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = m.Close() })
	return m
}

// EveryKey creates a multi-Region key of each spec and usage that the service's HSM has. Large RSA
// keys take seconds in a token, and get one usage.
func EveryKey(t *testing.T, s *Service) (all []*fsm.Key) {
	t.Helper()
	l := &clockLab{t: t, service: s}
	for _, spec := range keyspec.Specs() {
		row, _ := keyspec.Lookup(spec)
		for i, usage := range row.Usages() {
			if !s.HSM().Capabilities().Can(row.HSM, keyspec.HSMUsage(spec, usage)) || i > 0 && row.ModulusBytes > 256 {
				continue
			}
			md := l.createKey(multi, func(in *CreateKeyInput) { in.KeySpec, in.KeyUsage = shape.Some(spec), shape.Some(usage) })
			all = append(all, s.State().Key(labAccount, md.KeyID))
		}
	}
	return all
}

// BeyondSoftHSM reports whether SoftHSM2 2.6 has no such keys.
func BeyondSoftHSM(k *fsm.Key) bool {
	return strings.HasPrefix(k.Spec, "ML_") || strings.Contains(k.Spec, "EDWARDS")
}

// SameKey checks that two HSMs, each with its state, compute with the same key.
func SameKey(t *testing.T, id string, from hsm.Module, fromState *fsm.State, to hsm.Module, toState *fsm.State) {
	t.Helper()
	ctx := t.Context()
	var m hsm.Material
	var keys [2]hsm.Key
	for i, st := range []*fsm.State{fromState, toState} {
		k := st.Key(labAccount, id)
		var err error
		if m, err = wrappedMaterial(st, k, &k.Materials[0]); err == nil {
			keys[i], err = []hsm.Module{from, to}[i].Load(ctx, m)
		}
		if err != nil {
			t.Errorf("Load(%s for %s) in HSM %d: %v", k.Spec, k.Usage, i, err)
			return
		}
		defer keys[i].Destroy()
	}
	alg, input := to.Capabilities().Keys[hsm.KeyUse{Type: m.Type, Usage: m.Usage}][0], bytes.Repeat([]byte{7}, 64)
	var a, b []byte
	var errA, errB error
	switch m.Usage {
	case hsm.UseDerive:
		var x, y [32]byte
		a, b, errA, errB = x[:], y[:], keys[0].DeriveKey(ctx, input, &x), keys[1].DeriveKey(ctx, input, &y)
	case hsm.UseMAC:
		a, errA = keys[0].MAC(ctx, input)
		b, errB = keys[1].MAC(ctx, input)
	case hsm.UseAgree:
		a, errA = keys[0].Agree(ctx, m.Public)
		b, errB = keys[1].Agree(ctx, m.Public)
	case hsm.UseDecrypt:
		b, errA = keys[0].Encrypt(ctx, alg, input)
		a = input
		b, errB = keys[1].Decrypt(ctx, alg, b)
	case hsm.UseEncapsulate:
		a, b, errA = hsm.Encapsulate(ctx, keys[0])
		b, errB = hsm.Decapsulate(ctx, keys[1], b)
	case hsm.UseSign:
		input = input[:max(alg.DigestSize(), 32)]
		var valid bool
		b, errB = keys[1].Sign(ctx, alg, input)
		if valid, errA = keys[0].Verify(ctx, alg, input, b); valid {
			a = b
		}
	}
	if err := errors.Join(errA, errB); err != nil || len(a) == 0 || !bytes.Equal(a, b) {
		t.Errorf("%v with a %v key that has moved: error %v, same result %v; want the same result", alg, m.Type, err, bytes.Equal(a, b))
	}
}

func TestReplicateBetweenKindsOfHSM(t *testing.T) {
	const embedded, strict, token, hostToken = "us-east-1", "us-west-2", "eu-west-1", "eu-north-1"
	tokens := Tokens(t, false, true)
	modules := map[string]hsm.Module{embedded: Embedded(t, true), strict: Embedded(t, false), token: tokens[0], hostToken: tokens[1]}
	names := []string{embedded, strict, token, hostToken}
	f := prepareRegionsLab(t, true, func(f *regionsLab) {
		for name, module := range modules {
			f.labs[name] = newClockLabOn(t, name, module)
		}
	}, names...)
	refused := func(from, to string, k *fsm.Key) bool {
		return from == token && to == strict || // SHA-1 is all that one has, and the other does not allow it
			(to == token || to == hostToken) && BeyondSoftHSM(k) || to == token && k.Spec == "HMAC_224"
	}
	for _, from := range []string{embedded, token} {
		keys := EveryKey(t, f.labs[from].service)
		for _, to := range slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == from }) {
			for _, k := range keys {
				_, err := f.replicate(from, k.ID, to)
				switch {
				case refused(from, to, k):
					if err == nil || fault.From(err).Code != fault.UnsupportedOperationException || f.labs[to].node.State().Key(k.Account, k.ID) != nil {
						t.Errorf("ReplicateKey(%s, %s to %s) = %v, want UnsupportedOperationException and no replica", k.Spec, from, to, err)
					}
				case err != nil:
					t.Errorf("ReplicateKey(%s, %s to %s) = %v, want a replica", k.Spec, from, to, err)
				default:
					f.awaitEnabled(to, k.ID)
					SameKey(t, k.ID, modules[from], f.labs[from].node.State(), modules[to], f.labs[to].node.State())
				}
			}
		}
	}
	// Session keys travel the same way.
	f.await(embedded, "", "has the token region's session key", func(*fsm.Key) bool {
		return len(f.labs[embedded].node.State().OtherRegion(token).Sessions) > 0
	})
}
