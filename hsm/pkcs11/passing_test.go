package pkcs11

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// failNth makes the n-th call with a name fail, once. The result reports whether it was made.
func (r *rig) failNth(name string, n int64, code pkcs11.Error) (met func() bool) {
	var calls atomic.Int64
	r.hook.set(func(call string, _ pkcs11.SessionHandle) error {
		if call == name && calls.Add(1) == n {
			return code
		}
		return nil
	})
	return func() bool { return calls.Load() >= n }
}

// TestCallOutwaitsAGeneration: a node generates its transport key at its first start, and SoftHSM2
// makes no other object meanwhile. On a busy machine that lasts longer than a call may.
func TestCallOutwaitsAGeneration(t *testing.T) {
	r := newRig(t)
	cfg := r.newToken()
	cfg.GenerateTimeout = time.Hour
	m := r.open(cfg)
	to := hsm.TransportKey{SPKI: newMaterial(t, m, hsm.RSA3072, hsm.UseUnwrap).Public, Mechanism: hsm.WrapOAEPSHA1}
	const limit = 10 * time.Millisecond
	m.cfg.CallTimeout = limit
	defer func() { m.cfg.CallTimeout = cfg.CallTimeout }()

	generating, finish := make(chan struct{}), make(chan struct{})
	r.hook.set(func(call string, _ pkcs11.SessionHandle) error {
		if call == "C_GenerateKeyPair" {
			close(generating)
			<-finish
		}
		return nil
	})
	var calls sync.WaitGroup
	defer calls.Wait()
	defer close(finish)
	calls.Go(func() {
		if _, err := m.Transport(context.Background()); err != nil {
			t.Errorf("Transport() = %v", err)
		}
	})
	<-generating

	inside := func() int {
		r.lib.gate.mu.Lock()
		defer r.lib.gate.mu.Unlock()
		return r.lib.gate.inside
	}
	// export returns once the call waits. A starved machine may use up the limit before it begins.
	export := func(ctx context.Context) <-chan error {
		for {
			done := make(chan error, 1)
			others := inside()
			go func() { done <- testutil.ErrOf(m.ExportDomain(ctx, testDomain, to)) }()
			eventually(t, "the call has begun", func() bool { return inside() > others || len(done) > 0 })
			select {
			case err := <-done:
				if inside() > others {
					t.Fatalf("ExportDomain(behind a generation) = %v, want it to wait", err)
				}
			case <-time.After(10 * limit):
				return done
			}
		}
	}
	patient := export(context.Background())
	calls.Go(func() {
		if err := <-patient; err != nil {
			t.Errorf("ExportDomain(after the generation) = %v, want success", err)
		}
	})
	ctx, leave := context.WithCancel(t.Context())
	impatient := export(ctx)
	leave()
	if err := <-impatient; !errors.Is(err, hsm.ErrUnavailable) {
		t.Errorf("ExportDomain(cancelled behind a generation) = %v, want ErrUnavailable", err)
	}
}

// TestPassingFailureIsNoLack: what a token can do does not depend on one call that failed.
func TestPassingFailureIsNoLack(t *testing.T) {
	r := newRig(t)
	m := r.open(r.newToken())
	want := m.profile
	defer func() { m.profile = want }()
	probe := func() (*profile, error) {
		clear(r.lib.profiles)
		return m.probe(t.Context())
	}
	for _, c := range []struct {
		call string
		n    int64
		code pkcs11.Error
	}{
		{"C_WrapKey", 1, pkcs11.CKR_DEVICE_ERROR}, // without key wrap the token would be refused
		{"C_UnwrapKey", 2, pkcs11.CKR_DEVICE_MEMORY},
		{"C_GenerateKeyPair", 2, pkcs11.CKR_FUNCTION_CANCELED},
		{"C_GetMechanismInfo", 1, pkcs11.CKR_GENERAL_ERROR},
		{"C_Decrypt", 1, pkcs11.CKR_SESSION_CLOSED},
		{"C_Verify", 1, pkcs11.CKR_VENDOR_DEFINED + 1},
	} {
		met := r.failNth(c.call, c.n, c.code)
		got, err := probe()
		if err != nil || !met() {
			t.Errorf("probe(%s fails once) = %v, call made: %v; want success", c.call, err, met())
		} else if !reflect.DeepEqual(got, want) {
			t.Errorf("probe(%s fails once) misses %q, want %q", c.call, got.caps.Missing, want.caps.Missing)
		}
	}

	r.hook.set(failOn("C_DeriveKey"))
	if got, err := probe(); err != nil || got.caps.Can(hsm.P256, hsm.UseAgree) {
		t.Errorf("probe(C_DeriveKey always fails) = %v, want a token without key agreement", err)
	}
	var failures atomic.Int64
	r.hook.set(func(call string, _ pkcs11.SessionHandle) error {
		if call != "C_WrapKey" {
			return nil
		}
		return pkcs11.CKR_VENDOR_DEFINED + pkcs11.Error(failures.Add(1))
	})
	if _, err := probe(); !errors.Is(err, hsm.ErrUnavailable) {
		t.Errorf("probe(other failures each time) = %v, want ErrUnavailable", err)
	}
}

// TestPassingFailureWeakensNoSeal: a seal keeps the key size and the hash that it began with.
func TestPassingFailureWeakensNoSeal(t *testing.T) {
	r := newRig(t)
	c := r.open(r.newToken()).conn.Load()
	s := &Session{lib: r.lib, slot: c.slot, handle: c.anchor}
	r.failNth("C_GenerateKeyPair", 1, pkcs11.CKR_DEVICE_ERROR)
	if err := s.GenerateRSAKey("seal"); err != nil {
		t.Fatal(err)
	}
	key := testutil.Must(s.RSAKey("seal"))(t)
	public := key.Public().(*rsa.PublicKey)
	if public.N.BitLen() != 3072 {
		t.Errorf("GenerateRSAKey(one call fails) made %d bits, want 3072", public.N.BitLen())
	}
	r.failNth("C_GetAttributeValue", 1, pkcs11.CKR_DEVICE_ERROR)
	if s.public(key.(*sessionKey).handle) == nil {
		t.Error("public(one call fails) = nil, want the key")
	}
	sealed := testutil.Must(rsa.EncryptOAEP(crypto.SHA1.New(), rand.Reader, public, []byte("pin"), nil))(t)
	r.failNth("C_DecryptInit", 1, pkcs11.CKR_DEVICE_ERROR)
	if _, err := key.Decrypt(nil, sealed, &rsa.OAEPOptions{Hash: crypto.SHA1}); err != nil {
		t.Errorf("Decrypt(one call fails) = %v, want success", err)
	}
}

// TestLostSessionBlamesNoInput: HSMs on a network close idle sessions. The call is made again.
func TestLostSessionBlamesNoInput(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	m := r.open(r.newToken())
	decrypter, unwrapper := newKey(t, m, hsm.RSA2048, hsm.UseDecrypt), newKey(t, m, hsm.RSA3072, hsm.UseUnwrap)
	defer decrypter.Destroy()
	defer unwrapper.Destroy()
	ciphertext := testutil.Must(decrypter.Encrypt(ctx, hsm.RSAOAEPSHA1, []byte("message")))(t)
	to := hsm.TransportKey{SPKI: unwrapper.(*key).mat.Public, Mechanism: hsm.WrapRSAAESKWSHA1}
	material := testutil.Must(m.Export(ctx, newMaterial(t, m, hsm.P256, hsm.UseSign), to))(t)
	domain := testutil.Must(m.ExportDomain(ctx, testDomain, testutil.Must(m.Transport(ctx))(t)))(t)
	importKey := func() error {
		return testutil.ErrOf(m.Import(ctx, unwrapper, to.Mechanism, material, testDomain, hsm.P256, hsm.UseSign, nil))
	}
	for _, c := range []struct {
		name, call string
		run        func() error
	}{
		{"Decrypt", "C_DecryptInit", func() error { return testutil.ErrOf(decrypter.Decrypt(ctx, hsm.RSAOAEPSHA1, ciphertext)) }},
		{"Import", "C_UnwrapKey", importKey},
		{"Import", "C_SignInit", importKey},
		{"ImportDomain", "C_UnwrapKey", func() error { return m.ImportDomain(ctx, testDomain, domain) }},
	} {
		met := r.failNth(c.call, 1, pkcs11.CKR_SESSION_HANDLE_INVALID)
		if err := c.run(); err != nil || !met() {
			t.Errorf("%s(session lost at %s) = %v, call made: %v; want success", c.name, c.call, err, met())
		}
	}
}
