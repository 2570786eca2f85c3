package sealtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func library(t *testing.T, name string) string {
	t.Helper()
	for _, pattern := range []string{"/usr/lib/*/", "/usr/lib/*/pkcs11/", "/usr/lib64/", "/usr/lib64/pkcs11/"} {
		if found, _ := filepath.Glob(pattern + name); len(found) > 0 {
			return found[0]
		}
	}
	t.Fatalf("%s is not installed: run make tools", name)
	return ""
}

// NSSLabel is the label of the token of an NSS database.
const NSSLabel = "NSS Certificate DB"

// NSSToken makes an empty database of NSS's softoken.
func NSSToken(t *testing.T, pin string) (module, parameters string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "pin"), []byte(pin), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "certutil", "-N", "-d", "sql:"+dir, "-f", filepath.Join(dir, "pin")) //nolint:gosec // the test's own
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("certutil: %v\n%s", err, out)
	}
	return library(t, "libsoftokn3.so"), "configdir='sql:" + dir + "'"
}

// TPMToken makes the token "seal" of tpm2-pkcs11 on a new TPM, with the RSA key "made". It sets
// environment variables.
func TPMToken(t *testing.T, pin string) (module string) {
	t.Helper()
	machine := StartTPM(t)
	t.Setenv("TPM2_PKCS11_STORE", t.TempDir())
	t.Setenv("TPM2_PKCS11_TCTI", machine.TCTI())
	t.Setenv("TPM2_PKCS11_BACKEND", "esysdb")
	// tpm2-tools rely on a resource manager to free what they load, and swtpm has none.
	tools := t.TempDir()
	wrapper := "#!/bin/sh\n/usr/bin/$(basename $0) \"$@\"; status=$?; /usr/bin/tpm2_flushcontext -t; exit $status\n"
	for _, tool := range []string{"createprimary", "create", "load", "evictcontrol", "unseal", "readpublic", "encodeobject"} {
		if err := os.WriteFile(filepath.Join(tools, "tpm2_"+tool), []byte(wrapper), 0o700); err != nil { //nolint:gosec // a script
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", tools+":"+os.Getenv("PATH"))
	machine.Run("tpm2_ptool", "init")
	machine.Run("tpm2_ptool", "addtoken", "--pid=1", "--label=seal", "--sopin=officer", "--userpin="+pin)
	machine.Run("tpm2_ptool", "addkey", "--label=seal", "--userpin="+pin, "--algorithm=rsa2048", "--key-label=made")
	return library(t, "libtpm2_pkcs11.so*")
}
