package pkcs11

import (
	"context"
	"crypto/fips140"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/internal/sized"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	testPIN   = "1234-user"
	testSOPIN = "5678-officer"
)

// softHSM returns the path of SoftHSM2. Without it the tests fail: they would prove nothing.
func softHSM(t testing.TB) string {
	t.Helper()
	testutil.NotQuick(t)
	path, err := softhsm.Module()
	if err != nil && testing.Short() {
		t.Skip(err)
	}
	if err != nil {
		t.Fatalf("%v; -short skips these tests", err)
	}
	return path
}

// rig is a SoftHSM2 for one test: a directory of tokens and the library initialized on it. Tests with a rig run one after another, since
// the process has only one library.
type rig struct {
	t    testing.TB
	dir  string
	lib  *Library
	ctx  *pkcs11.Ctx
	hook *hook
	// ownProfile makes the module test every token: for tokens that are not plain SoftHSM2.
	ownProfile bool

	mu     sync.Mutex
	tokens int
}

func newRig(t testing.TB) *rig {
	t.Helper()
	if fips140.Enforced() {
		t.Skip("the tests exchange keys with SoftHSM2 by RSAES-OAEP with SHA-1, which fips140=only forbids them")
	}
	return newRigOn(t, func(ck cryptoki) cryptoki { return quickRSA(t, ck) })
}

// newRigOn puts something between the library and SoftHSM2, below the hook.
func newRigOn(t testing.TB, between func(cryptoki) cryptoki) *rig {
	t.Helper()
	return newRigOf(t, softHSM(t), between)
}

// newRigOf is newRigOn for a module that stands before SoftHSM2.
func newRigOf(t testing.TB, path string, between func(cryptoki) cryptoki) *rig {
	t.Helper()
	r := &rig{t: t}
	r.configure()
	r.ctx = pkcs11.New(path)
	if r.ctx == nil {
		t.Fatalf("cannot load %s", path)
	}
	r.hook = &hook{cryptoki: between(&binding{Ctx: r.ctx, sized: sized.Find(path)})}
	lib, err := newLibrary(path, r.hook, r.logger())
	if err != nil {
		t.Fatal(err)
	}
	r.lib = lib
	t.Cleanup(func() {
		r.hook.set(nil)
		if err := lib.Close(); err != nil {
			t.Errorf("Library.Close: %v", err)
		}
	})
	return r
}

// configure points SoftHSM2, which reads the variable at C_Initialize, at an empty directory.
func (r *rig) configure() {
	r.t.Helper()
	softHSM(r.t)
	r.dir = r.t.TempDir()
	tokens := filepath.Join(r.dir, "tokens")
	if err := os.Mkdir(tokens, 0o700); err != nil {
		r.t.Fatal(err)
	}
	conf := filepath.Join(r.dir, "softhsm2.conf")
	if err := softhsm.Configure(conf, tokens); err != nil {
		r.t.Fatal(err)
	}
	r.t.Setenv("SOFTHSM2_CONF", conf)
}

// logger writes what the package logs to the test's output, until the test ends.
func (r *rig) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(r.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// newToken initializes another token and returns a configuration for it.
func (r *rig) newToken() Config {
	r.t.Helper()
	r.mu.Lock()
	r.tokens++
	label := fmt.Sprintf("token-%d", r.tokens)
	r.mu.Unlock()
	if err := r.lib.exclusively(func() error { return initToken(r.ctx, label) }); err != nil {
		r.t.Fatalf("initializing a token: %v", err)
	}
	return Config{
		TokenLabel: label, PIN: fixedPIN(testPIN), PoolSize: 8, CallTimeout: 30 * time.Second,
		AllowOAEPSHA1Transport: true, Logger: r.logger(),
	}
}

func fixedPIN(pin string) PINFunc {
	return func() ([]byte, error) { return []byte(pin), nil }
}

func initToken(ctx *pkcs11.Ctx, label string) error {
	slots, err := ctx.GetSlotList(true)
	if err != nil {
		return err
	}
	if err := ctx.InitToken(slots[len(slots)-1], testSOPIN, label); err != nil {
		return err
	}
	if slots, err = ctx.GetSlotList(true); err != nil {
		return err
	}
	for _, slot := range slots {
		if info, err := ctx.GetTokenInfo(slot); err != nil || info.Label != label {
			continue
		}
		s, err := ctx.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
		if err != nil {
			return err
		}
		defer ctx.CloseSession(s)
		if err := ctx.Login(s, pkcs11.CKU_SO, testSOPIN); err != nil {
			return err
		}
		return ctx.InitPIN(s, testPIN)
	}
	return fmt.Errorf("token %s is not there", label)
}

// open opens a token and closes it with the test. SoftHSM2's capabilities are tested once for each rig.
func (r *rig) open(cfg Config) *Module {
	r.t.Helper()
	return r.openFor(r.t, cfg)
}

func (r *rig) openFor(t testing.TB, cfg Config) *Module {
	t.Helper()
	r.shareProfile(cfg)
	m, err := r.lib.Open(cfg)
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
	})
	if !r.ownProfile {
		profiles.LoadOrStore(cfg.AllowHostUnwrap, m.(*Module).profile)
	}
	return m.(*Module)
}

// profiles stores what SoftHSM2 can do. No test changes that, and finding it out takes an RSA generation.
var profiles sync.Map // of *profile by AllowHostUnwrap

// shareProfile gives a token the profile of another one.
func (r *rig) shareProfile(cfg Config) {
	r.t.Helper()
	known, ok := profiles.Load(cfg.AllowHostUnwrap)
	if !ok || r.ownProfile {
		return
	}
	slots, err := r.ctx.GetSlotList(true)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, slot := range slots {
		if info, err := r.ctx.GetTokenInfo(slot); err == nil && info.Flags&pkcs11.CKF_TOKEN_INITIALIZED != 0 {
			r.lib.keepProfile(profileKey{info.SerialNumber, info.Label, cfg.AllowHostUnwrap}, known.(*profile))
		}
	}
}

// objects counts the token's objects that a user sees, by label prefix; "" counts the session objects too.
func (r *rig) objects(m *Module, prefix string) int {
	r.t.Helper()
	n, err := do(context.Background(), m, func(l *lease) (int, error) {
		var found []pkcs11.ObjectHandle
		err := m.lib.exclusively(func() (err error) {
			found, err = l.search(nil, 10000)
			return err
		})
		if err != nil {
			return 0, err
		}
		n := 0
		for _, o := range found {
			label, err := l.attribute(o, pkcs11.CKA_LABEL)
			if err != nil {
				return 0, err
			}
			if strings.HasPrefix(string(label), prefix) {
				n++
			}
		}
		return n, nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return n
}

// newKey generates and loads a key under a domain key, which it creates if necessary.
func newKey(t testing.TB, m *Module, kt hsm.KeyType, u hsm.Usage) hsm.Key {
	t.Helper()
	k, err := m.Load(context.Background(), newMaterial(t, m, kt, u))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

const testDomain hsm.DomainID = "region-1"

func newMaterial(t testing.TB, m *Module, kt hsm.KeyType, u hsm.Usage) hsm.Material {
	t.Helper()
	ctx := context.Background()
	has, err := m.HasDomain(ctx, testDomain)
	if err == nil && !has {
		err = m.CreateDomain(ctx, testDomain)
	}
	if err != nil {
		t.Fatal(err)
	}
	binding := []byte("binding")
	w, err := m.Generate(ctx, testDomain, kt, u, binding)
	if err != nil {
		t.Fatal(err)
	}
	return hsm.Material{Domain: testDomain, Type: kt, Usage: u, Binding: binding, Wrapped: w}
}
