package pkcs11

import (
	"bytes"
	"crypto/aes"
	"crypto/fips140"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/kwp"
	"github.com/trentkms/trent/internal/testing/testutil"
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

// TestSoftokenConformance runs the whole suite on NSS, with a database for each token.
func TestSoftokenConformance(t *testing.T) {
	if fips140.Enforced() {
		t.Skip("the suite uses SHA-1")
	}
	slots := []uint{4, 5, 6, 7} // NSS keeps the lower numbers for itself
	var tokens []string
	for _, slot := range slots {
		tokens = append(tokens, fmt.Sprintf("0x%x=[configdir='sql:%s' tokenDescription='token%d']", slot, t.TempDir(), slot))
	}
	lib, err := loadWith(softoken(t), "tokens=<"+strings.Join(tokens, " ")+">", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := lib.Close(); err != nil {
			t.Error(err)
		}
	})
	for _, slot := range slots {
		initPIN(t, lib.ck.(*binding).Ctx, slot, "", testPIN)
	}
	openAs := func(t *testing.T, cfg Config) *Module {
		m := testutil.Must(lib.openModule(cfg))(t)
		t.Cleanup(func() { _ = m.Close() })
		return m
	}
	open := func(t *testing.T) hsm.Module {
		if len(slots) == 0 {
			t.Fatal("the suite opens more tokens at once than this test has made")
		}
		slot := slots[0]
		slots = slots[1:]
		cfg := Config{Slot: &slot, PIN: fixedPIN(testPIN), CallTimeout: time.Minute}
		t.Cleanup(func() { // runs once the module is closed
			destroySecrets(t, testutil.Must(lib.openModule(cfg))(t))
			slots = append([]uint{slot}, slots...)
		})
		return openAs(t, cfg)
	}
	reopen := func(t *testing.T, m hsm.Module) hsm.Module {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		return openAs(t, m.(*Module).cfg)
	}
	t.Run("Keys", func(t *testing.T) {
		caps := open(t).Capabilities()
		for _, what := range caps.Missing {
			if strings.HasPrefix(what, "derived and ChaCha20") { // no token has them
				continue
			}
			if !strings.HasPrefix(what, "secp256k1") && !strings.HasPrefix(what, "Ed25519") && !strings.HasPrefix(what, "ML-DSA") {
				t.Errorf("missing: %s; want only secp256k1, Ed25519 and ML-DSA", what)
			}
		}
		for _, use := range []hsm.KeyUse{
			{Type: hsm.Symmetric, Usage: hsm.UseDerive}, {Type: hsm.HMAC256, Usage: hsm.UseMAC}, {Type: hsm.RSA2048, Usage: hsm.UseSign},
			{Type: hsm.P256, Usage: hsm.UseSign}, {Type: hsm.P521, Usage: hsm.UseSign}, {Type: hsm.P384, Usage: hsm.UseAgree},
		} {
			if !caps.Can(use.Type, use.Usage) {
				t.Errorf("Can(%v, %v) = false, want true: the suite tests only what is claimed", use.Type, use.Usage)
			}
		}
	})
	t.Run("PublicPoint", func(t *testing.T) { keepsPublicPoint(t, open(t)) })
	hsmtest.RunOnly(t, open, hsmtest.Options{Reopen: reopen, Slow: !thorough, CoarseImport: true}, unlessShort(nil)...)
}

// keepsPublicPoint looks into a curve key after each operation that wraps it anew. NSS computes with
// a key whose public point is wrong, but other modules refuse it.
func keepsPublicPoint(t *testing.T, module hsm.Module) {
	m, ctx, known := module.(*Module), t.Context(), randomBytes(32)
	if err := m.CreateDomain(ctx, "domain"); err != nil {
		t.Fatal(err)
	}
	material := func(kt hsm.KeyType, u hsm.Usage, w hsm.Wrapped) hsm.Material {
		return hsm.Material{Domain: "domain", Type: kt, Usage: u, Wrapped: w}
	}
	key := material(hsm.P256, hsm.UseSign, testutil.Must(m.Generate(ctx, "domain", hsm.P256, hsm.UseSign, nil))(t))
	point := testutil.Must(parseSPKI(hsm.P256, key.Public))(t).point
	var domain domainKeys
	// For this connection, the domain key "known" has a wrapping half that the test knows.
	exported := testutil.Must(do(ctx, m, func(l *lease) ([]byte, error) {
		s := l.scratch()
		defer s.drop()
		o := testutil.Must(l.exportable(key, s))(t)
		domain = testutil.Must(l.domain("domain"))(t)
		domain.wrap = testutil.Must(l.create(l.conn.anchor, aesForm.keyAttrs(false, false, pkcs11.CKA_WRAP, pkcs11.CKA_UNWRAP).with(pkcs11.CKA_VALUE, known)))(t)
		l.conn.domains["known"] = domain
		return l.wrap(m.keyWrap(), domain.wrap, o)
	}))(t)
	check := func(after string, wrapped []byte) {
		inside := testutil.Must(kwp.Unwrap(testutil.Must(aes.NewCipher(known))(t), wrapped))(t)
		if !bytes.Contains(inside, point) {
			t.Errorf("after %s the private key lacks its public point", after)
		}
	}
	stored := func(w hsm.Wrapped) []byte {
		mat := material(hsm.P256, hsm.UseSign, w)
		mat.Domain = "known"
		return testutil.Must(do(ctx, m, func(l *lease) ([]byte, error) { return hsm.OpenWrapped(mat, l.prf(domain.auth)) }))(t)
	}
	check("an export", exported)
	check("Rewrap", stored(testutil.Must(m.Rewrap(ctx, key, "known"))(t)))
	wrapping := material(hsm.RSA3072, hsm.UseUnwrap, testutil.Must(m.Generate(ctx, "domain", hsm.RSA3072, hsm.UseUnwrap, nil))(t))
	sent := testutil.Must(m.Export(ctx, key, hsm.TransportKey{SPKI: wrapping.Public, Mechanism: hsm.WrapRSAAESKWSHA256}))(t)
	check("Import", stored(testutil.Must(m.Import(ctx, testutil.Must(m.Load(ctx, wrapping))(t), hsm.WrapRSAAESKWSHA256, sent, "known", hsm.P256, hsm.UseSign, nil))(t)))
}
