//go:build cgo

package seal

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/internal/seal/sealtest"
)

const tokenPIN = "user PIN"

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

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
}

func tokenSeal(cfg pkcs11.Config, pin, key string) Token {
	cfg.PIN = func() ([]byte, error) { return []byte(pin), nil }
	return Token{Key: key, Timeout: time.Minute, Login: func() (Session, error) { return pkcs11.Login(cfg) }}
}

// tokens make an empty token. key is the label of a key that the vendor's tool has made on it, if any.
var tokens = map[string]func(t *testing.T) (cfg pkcs11.Config, key string){
	"SoftHSM2": func(t *testing.T) (pkcs11.Config, string) {
		conf := filepath.Join(t.TempDir(), "softhsm2.conf")
		t.Setenv("SOFTHSM2_CONF", conf)
		module, err := softhsm.Module()
		if err := errors.Join(err, softhsm.Configure(conf, t.TempDir()), softhsm.Init(t.Context(), conf, "seal", tokenPIN, "officer")); err != nil {
			t.Fatal(err)
		}
		return pkcs11.Config{Module: module, TokenLabel: "seal"}, ""
	},
	"NSS": func(t *testing.T) (pkcs11.Config, string) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "pin"), []byte(tokenPIN), 0o600); err != nil {
			t.Fatal(err)
		}
		run(t, "certutil", "-N", "-d", "sql:"+dir, "-f", filepath.Join(dir, "pin"))
		return pkcs11.Config{Module: library(t, "libsoftokn3.so"), Parameters: "configdir='sql:" + dir + "'", TokenLabel: "NSS Certificate DB"}, ""
	},
	"tpm2-pkcs11": func(t *testing.T) (pkcs11.Config, string) {
		machine := sealtest.StartTPM(t)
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
		machine.Run("tpm2_ptool", "addtoken", "--pid=1", "--label=seal", "--sopin=officer", "--userpin="+tokenPIN)
		machine.Run("tpm2_ptool", "addkey", "--label=seal", "--userpin="+tokenPIN, "--algorithm=rsa2048", "--key-label=made")
		return pkcs11.Config{Module: library(t, "libtpm2_pkcs11.so*"), TokenLabel: "seal"}, "made"
	},
}

func TestTokens(t *testing.T) {
	for name, newToken := range tokens {
		t.Run(name, func(t *testing.T) {
			cfg, key := newToken(t)
			s := tokenSeal(cfg, tokenPIN, key)
			_, open := sealed(t, s)
			opens(t, "in a later session", open(s))
			wantErr(t, "open(another label)", open(tokenSeal(cfg, tokenPIN, "none")), ErrLost, `no key "none"`)
			_, _, err := newPIN(t.Context(), tokenSeal(cfg, tokenPIN, "none"))
			wantErr(t, "newPIN(a named key that is missing)", err, nil, `label "none"`)
			wantErr(t, "open(wrong PIN)", open(tokenSeal(cfg, "wrong PIN", key)), pkcs11.ErrPIN, "")
			cfg.TokenLabel = "absent"
			wantErr(t, "open(missing token)", open(tokenSeal(cfg, tokenPIN, key)), nil, "0 tokens match")
		})
	}
}

func TestAnotherToken(t *testing.T) {
	cfg, _ := tokens["SoftHSM2"](t)
	s := tokenSeal(cfg, tokenPIN, "")
	_, open := sealed(t, s)
	tokens["SoftHSM2"](t) // with the same label and PIN

	checking := s
	checking.ReadOnly = true
	opens(t, "a token that is still to be made", Check(t.Context(), checking, filepath.Join(t.TempDir(), "token")))
	wantErr(t, "open(after a check, which makes no key)", open(s), ErrLost, "no key")
	sealed(t, s)
	wantErr(t, "open(another key with the label)", open(s), ErrLost, "not the one")

	cfg.Cautious = true
	wantErr(t, "open(wrong PIN)", open(tokenSeal(cfg, "wrong PIN", "")), pkcs11.ErrPIN, "")
	wantErr(t, "open(wrong PIN again, cautious)", open(tokenSeal(cfg, "wrong PIN", "")), pkcs11.ErrNotTried, "counted")
}
