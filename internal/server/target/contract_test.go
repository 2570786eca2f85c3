package target_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/server/target/targettest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func put(t *testing.T, to target.Target, name, content string) {
	t.Helper()
	if err := to.Put(t.Context(), name, strings.NewReader(content)); err != nil {
		t.Fatalf("Put(%q) = %v", name, err)
	}
}

func get(ctx context.Context, from target.Target, name string) (string, error) {
	file, err := from.Get(ctx, name)
	if err != nil {
		return "", err
	}
	content, err := io.ReadAll(file)
	return string(content), errors.Join(err, file.Close())
}

// unreadable is a file on a bad disk.
type unreadable struct{ io.ReadSeeker }

func (unreadable) Read([]byte) (int, error) { return 0, errors.New("bad sector") }

// TestContract holds what the interface promises, for each kind of target.
func TestContract(t *testing.T) {
	t.Parallel()
	for _, location := range []string{t.TempDir(), targettest.Location, "s3://backup", "s3://backup/a b+%41"} {
		to := testutil.Must(target.Open(location, targettest.Serve(t).Options))(t)
		ctx := t.Context()
		files := map[string]string{"b": "new", "a +%41&ü": strings.Repeat("long", 1<<16), "empty": ""}
		put(t, to, "b", "replaced")
		put(t, to, "deleted", "x")
		for name, content := range files {
			put(t, to, name, content)
		}
		for range 2 {
			if err := to.Delete(ctx, "deleted"); err != nil {
				t.Errorf("Delete(%s) = %v, also for a missing file", to.Locate("deleted"), err)
			}
		}
		if _, err := get(ctx, to, "deleted"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Get(%s) = %v, want fs.ErrNotExist", to.Locate("deleted"), err)
		}
		canceled, cancel := context.WithCancel(ctx)
		cancel()
		if err := to.Put(canceled, "b", strings.NewReader("late")); !errors.Is(err, context.Canceled) {
			t.Errorf("Put(%s) with a canceled context = %v", to.Locate("b"), err)
		}
		if to.Put(ctx, "b", unreadable{strings.NewReader("torn")}) == nil || to.Put(ctx, "../b", strings.NewReader("")) == nil {
			t.Errorf("%s takes an unreadable file, or a name outside of it", location)
		}
		for name, want := range files {
			if got, err := get(ctx, to, name); got != want || err != nil {
				t.Errorf("Get(%s) = %.20q, %v; want %.20q", to.Locate(name), got, err, want)
			}
		}
		if err := testutil.Must(to.Get(ctx, "a +%41&ü"))(t).Close(); err != nil {
			t.Errorf("%s: Close before the end = %v", location, err)
		}
		if _, err := target.Probe(ctx, to); err != nil {
			t.Errorf("Probe(%s) = %v", location, err)
		}
		want := []target.Object{{Name: "a +%41&ü", Size: 4 << 16}, {Name: "b", Size: 3}, {Name: "empty"}}
		if got, err := to.List(ctx); !slices.Equal(got, want) || err != nil {
			t.Errorf("List(%s) = %v, %v; want %v", location, got, err, want)
		}
		if on, err := to.Versioning(ctx); on || err != nil {
			t.Errorf("Versioning(%s) = %v, %v; want false", location, on, err)
		}
	}
}

// TestFIPSOnly repeats tests in the mode that refuses MD5.
func TestFIPSOnly(t *testing.T) {
	testutil.NotQuick(t)
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^Test(Contract|WebIdentity|CredentialsFile)$") //nolint:gosec // itself
	cmd.Env = append(os.Environ(), "GODEBUG=fips140=only")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("with fips140=only: %v\n%s", err, out)
	}
}
