package pkcs11

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/testutil"
)

// softokenPaths are where distributions put NSS's softoken.
var softokenPaths = []string{"/usr/lib/x86_64-linux-gnu/libsoftokn3.so", "/usr/lib/aarch64-linux-gnu/libsoftokn3.so", "/usr/lib64/libsoftokn3.so"}

func softoken(t *testing.T) string {
	t.Helper()
	testutil.NotQuick(t)
	for _, path := range softokenPaths {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	if testing.Short() {
		t.Skip("NSS's softoken is not installed")
	}
	t.Fatal("NSS's softoken is not installed: run make tools")
	return ""
}

// newSoftoken loads the module on an empty database and returns the configuration for it.
func newSoftoken(t *testing.T, module string) (*Library, Config) {
	t.Helper()
	ctx := pkcs11.New(module)
	if ctx == nil {
		t.Fatalf("cannot load %s", module)
	}
	lib, err := newLibrary(module, withParameters{ctx, []byte("configdir='sql:" + t.TempDir() + "'\x00")}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lib.Close(); err != nil {
			t.Error(err)
		}
	})
	slot := uint(2) // the one that stores keys
	initPIN(t, ctx, slot, "", testPIN)
	return lib, Config{Slot: &slot, PIN: fixedPIN(testPIN), PoolSize: 8, CallTimeout: 30 * time.Second}
}

// TestSoftokenIsRefused: softoken 3.87 reports too short a length for AES key wrap with padding, and then refuses that length itself.
func TestSoftokenIsRefused(t *testing.T) {
	lib, cfg := newSoftoken(t, softoken(t))
	m, err := lib.Open(cfg)
	if err == nil {
		m.Close()
		t.Skip("this softoken wraps keys: put it into the table of docs/hsm.md")
	}
	if !errors.Is(err, hsm.ErrUnsupported) || !strings.Contains(err.Error(), "CKR_BUFFER_TOO_SMALL") {
		t.Errorf("refused with %v", err)
	}
}

// TestSoftokenBehindShim runs the suite on softoken behind a module that reports lengths with room to spare.
func TestSoftokenBehindShim(t *testing.T) {
	lib, cfg := newSoftoken(t, vendorModuleOf(t, softoken(t), "ROOMY"))
	open := func(t *testing.T) hsm.Module {
		m, err := lib.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = m.Close() })
		return m
	}
	reopen := func(t *testing.T, m hsm.Module) hsm.Module {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		return open(t)
	}
	hsmtest.RunOnly(t, open, hsmtest.Options{Reopen: reopen, Shared: true, Slow: true, CoarseImport: true},
		"Capabilities", "Domains", "DomainsDurable", "Transport", "Marks", "BlobFormat", "Generate", "Rewrap", "Export", "DeriveKey", "Sign",
		"Encrypt", "Import", "ImportRefusals")
}
