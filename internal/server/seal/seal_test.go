package seal

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

func fixed(pin string) PIN { return func() ([]byte, error) { return []byte(pin), nil } }

func shell(script string) Command { return Command{[]string{"sh", "-c", script}, time.Minute} }

// wantErr checks that err is want, if that is not nil, and says text.
func wantErr(t *testing.T, call string, err, want error, text string) {
	t.Helper()
	if err == nil || want != nil && !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Errorf("%s = %v, want an error (%v) that says %q", call, err, want, text)
	}
}

// sealed makes a PIN with a seal, and returns a function that gets it back with another.
func sealed(t *testing.T, s Seal) (pin []byte, open func(Seal) error) {
	t.Helper()
	pin, encoded, err := newPIN(t.Context(), s)
	if err != nil {
		t.Fatalf("newPIN: %v", err)
	}
	return pin, func(s Seal) error {
		got, err := pinOf(t.Context(), s, &soft.Locked{Record: encoded})
		if err == nil && !bytes.Equal(got, pin) {
			t.Error("pinOf returned another PIN than the sealed one")
		}
		return err
	}
}

func opens(t *testing.T, when string, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("opening %s: %v, want the PIN", when, err)
	}
}

func TestChange(t *testing.T) {
	t.Parallel()
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "token")
	tpm, pin := TPM{Device: sealtest.StartTPM(t).Socket, Timeout: time.Minute}, fixed("the first PIN")
	opens(t, "a token that is still to be made", Check(ctx, tpm, path))
	_, err := Open(ctx, tpm, soft.Options{Path: path})
	wantErr(t, "Open(no token)", err, soft.ErrNoToken, path)
	m, err := Open(ctx, pin, soft.Options{Path: path, Create: true})
	if err == nil {
		err = m.CreateDomain(ctx, "kept")
	}
	if err != nil {
		t.Fatal(err)
	}
	wantErr(t, "Check(wrong PIN)", Check(ctx, fixed("another PIN"), path), soft.ErrPIN, "")
	wantErr(t, "Check(TPM, before the change)", Check(ctx, tpm, path), ErrOtherSeal, "it has a PIN")

	before, _ := os.ReadFile(path)
	wantErr(t, "Change(to a missing TPM)", Change(ctx, m, TPM{Device: path + ".none", Timeout: time.Minute}), nil, "unchanged")
	wantErr(t, "Change(to a random secret)", Change(ctx, m, shell("od -An -N16 -tx1 /dev/urandom")), nil, "two different secrets")
	wantErr(t, "Change(to a short PIN)", Change(ctx, m, fixed("1234")), nil, "8 to 1024")
	if err := os.Mkdir(path+".tmp", 0o700); err != nil {
		t.Fatal(err)
	}
	wantErr(t, "Change(the new file cannot be written)", Change(ctx, m, tpm), nil, "writing the token file")
	if after, _ := os.ReadFile(path); !bytes.Equal(before, after) {
		t.Error("a change that failed has changed the token file")
	}

	if err := Change(ctx, m, tpm); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.CreateDomain(ctx, "later"), m.Close()); err != nil { // later writes keep the record
		t.Fatal(err)
	}
	wantErr(t, "Check(old PIN)", Check(ctx, pin, path), ErrOtherSeal, "tpm seal")
	if err := os.WriteFile(path+".tmp", before[:40], 0o600); err != nil { // a crash within the next change
		t.Fatal(err)
	}
	if m, err = Open(ctx, tpm, soft.Options{Path: path}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	if has, err := m.HasDomain(ctx, "kept"); !has {
		t.Errorf("HasDomain(after the change) = false, %v; want true", err)
	}
	if err := Change(ctx, m, shell("echo ' the second PIN'")); err != nil {
		t.Fatal(err)
	}
	opens(t, "with a PIN file that has what the command prints", Check(ctx, fixed("the second PIN"), path))
}

func TestCommand(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		Command
		want string
	}{
		{shell("echo vault is sealed >&2; exit 2"), `exit status 2: "vault is sealed"`},
		{shell("set -x; echo top-secret-value; exit 1"), "exit status 1"},
		{shell("true"), "8 to 1024 bytes"},
		{shell("yes top-secret-value | head -c 100000"), "8 to 1024 bytes"},
		{Command{[]string{"sh", "-c", "sleep 600 & wait"}, 50 * time.Millisecond}, "no answer within 50ms"},
		{Command{[]string{"/no/such/program"}, time.Minute}, "no such file"},
	} {
		_, err := c.open(t.Context(), record{})
		if wantErr(t, strings.Join(c.Args, " "), err, nil, c.want); err != nil && strings.Contains(err.Error(), "top-secret") {
			t.Errorf("the error of %v shows the secret", c.Args[0])
		}
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"tpm":{"parent":"AA==","pcrs":{"7":"AA=="}}}`))
	f.Add([]byte(`{"pkcs11":{"key":"AA==","sha1":true}}`))
	f.Add([]byte(`{"later":{}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := parseRecord(b); err == nil && b != nil && r.kind() == "" {
			t.Errorf("parseRecord(%q) takes a sealed token for one with a PIN", b)
		}
	})
}
