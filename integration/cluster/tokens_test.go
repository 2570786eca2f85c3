package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

// nodePIN is what configure writes into a node's PIN file.
const nodePIN = "1234567890abcdef"

func tokenBlock(module, parameters, label string) string {
	return fmt.Sprintf("hsm \"pkcs11\" {\n  module = %q\n  parameters = %q\n  token = %q\n  pin_file = \"pin\"\n}\n", module, parameters, label)
}

// TestRegionOnNSS runs three nodes, each with its own database of NSS's softoken.
func TestRegionOnNSS(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	r.hsm = func(*process) string {
		module, parameters := sealtest.NSSToken(t, nodePIN)
		return tokenBlock(module, parameters, sealtest.NSSLabel)
	}
	first := r.configure()
	first.says(t, "operator check", 0, "valid")
	first.says(t, "operator hsm", 0, "P-256 sign")
	r.initialize(t, first)
	first.crashAndStart()
	inv := r.makeKeys(t, first, 3)
	second := r.join(first)
	third := r.join(first)
	r.awaitVoters(3)
	first.says(t, "operator rotate-domain-key --destroy-old --yes", 0, "old versions destroyed")
	second.crashAndStart()
	r.same(t, second, inv)
	r.same(t, third, inv)

	wrong := r.configure()
	wrong.write(t, "pin", "a wrong PIN")
	wrong.says(t, "operator check", 2, "PIN not accepted")
}

// TestTokenThatCannotRunANode asks about a TPM behind tpm2-pkcs11.
func TestTokenThatCannotRunANode(t *testing.T) {
	r := emptyRegion(t)
	r.hsm = func(*process) string { return tokenBlock(sealtest.TPMToken(t, nodePIN), "", "seal") }
	p := r.configure()
	cmd := r.command(r.binary, "operator", "hsm", "--config", p.config)
	out, err := cmd.Output()
	for _, want := range []string{"cannot run a node", "RFC 5649", "CKM_GENERIC_SECRET_KEY_GEN", "CKM_EDDSA, for Ed25519", "session objects", "As a seal for the embedded HSM: yes"} {
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("operator hsm ends with %v and says\n%s\nwant a failure and %q", err, out, want)
		}
	}
}
