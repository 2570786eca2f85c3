package pkcs11

import (
	"crypto/fips140"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// vendorModule builds a module in front of SoftHSM2 that adds and refuses what other modules do (testdata/vendor.c).
func vendorModule(t *testing.T, defines ...string) string {
	t.Helper()
	headers, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/miekg/pkcs11").Output()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "vendor.so")
	args := []string{"-shared", "-fPIC", "-I", strings.TrimSpace(string(headers)), fmt.Sprintf("-DREAL=%q", softHSM(t)), "-o", path, "testdata/vendor.c", "-ldl"}
	for _, d := range defines {
		args = append(args, "-D"+d)
	}
	if out, err := exec.Command("cc", args...).CombinedOutput(); err != nil {
		t.Fatalf("cc: %v: %s", err, out)
	}
	return path
}

// TestVendors runs the suite with the behaviour that vendors document for their modules: other numbers for AES key wrap with padding, and
// refused templates and parameters. It shows that the code handles these refusals, not that the real modules have no others.
func TestVendors(t *testing.T) {
	if fips140.Enforced() {
		t.Skip("the suite needs SHA-1 for SoftHSM2's transport keys")
	}
	for _, v := range []struct {
		name    string
		defines []string
		tests   []string
	}{
		{"AWS CloudHSM", []string{"PICKY", "KWP=0x8000216fUL"}, []string{
			"Describe", "Capabilities", "Unclaimed", "Domains", "DomainsDurable", "ExportImport", "Transport", "Marks", "Generate", "Integrity", "Rewrap", "DeriveKey",
			"MAC", "Sign", "VerifyForeign", "Encrypt", "Import", "ImportOpenSSL", "ImportRefusals", "WrongUsage"}},
		{"Thales Luna", []string{"KWP=0x80000171UL"}, []string{"Describe", "ExportImport", "Generate", "Rewrap", "Import"}},
	} {
		t.Run(v.name, func(t *testing.T) {
			r := newRigOf(t, vendorModule(t, v.defines...), func(ck cryptoki) cryptoki { return quickRSA(t, ck) })
			r.ownProfile = true
			conform(t, r, Config{AllowOAEPSHA1Transport: true}, v.tests)
		})
	}
}

// TestAgreementBehindKDF: a token that returns only hashes of shared secrets has no keys for key agreement, and reports why. It still
// imports curve keys.
func TestAgreementBehindKDF(t *testing.T) {
	r := newRigOf(t, vendorModule(t, "PICKY"), func(ck cryptoki) cryptoki { return quickRSA(t, ck) })
	r.ownProfile = true
	caps := r.open(r.newToken()).Capabilities()
	if caps.Can(hsm.P256, hsm.UseAgree) || !strings.Contains(strings.Join(caps.Missing, "\n"), "P-256 keys for key agreement: the token agrees on secrets only through a key derivation function") {
		t.Errorf("missing: %q", caps.Missing)
	}
	if !slices.Contains(caps.Import[hsm.WrapRSAAESKWSHA1], hsm.P256) {
		t.Errorf("import: %v", caps.Import)
	}
}

// TestNoSessionObjects: a token like YubiHSM 2, which has none, is refused with the reason and left as it was.
func TestNoSessionObjects(t *testing.T) {
	r := newRigOf(t, vendorModule(t, "TOKEN_ONLY"), func(ck cryptoki) cryptoki { return ck })
	cfg := r.newToken()
	_, err := r.lib.Open(cfg)
	if !errors.Is(err, hsm.ErrUnsupported) || !strings.Contains(err.Error(), "the token has no session objects") {
		t.Errorf("opened with %v", err)
	}
	if found := surveyed(t, r.lib, cfg); !slices.Equal(found.Required, []string{"session objects"}) || !found.CanSeal {
		t.Errorf("Survey() = %+v, want a seal that lacks session objects only", found)
	}
}

// surveyed closes the library, and surveys the token, which must be left without the trial's key.
func surveyed(t *testing.T, lib *Library, cfg Config) *Survey {
	t.Helper()
	if err := lib.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.Module = lib.path
	s := testutil.Must(Login(cfg))(t)
	defer func() { _ = s.Close() }()
	found := testutil.Must(s.Survey())(t)
	t.Logf("%+v", found)
	if left, err := s.find(attrs{}.with(pkcs11.CKA_LABEL, surveyLabel)); len(left) > 0 || err != nil {
		t.Errorf("Survey left %d objects on the token (%v), want none", len(left), err)
	}
	return found
}
