package durable_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/cluster/durable"
)

func TestWriteFileReplacesOrLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "id")
	for _, text := range []string{"a longer first text", "second"} {
		if err := durable.WriteFile(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != text {
			t.Errorf("the file holds %q, %v", b, err)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info.Mode(), err)
	}
	taken := filepath.Join(dir, "taken")
	if err := os.Mkdir(taken, 0o700); err != nil {
		t.Fatal(err)
	}
	if durable.WriteFile(taken, nil) == nil || durable.WriteFile(filepath.Join(dir, "none", "id"), nil) == nil {
		t.Error("a directory was replaced by a file, or a file written where there is no directory")
	}
	if all, err := os.ReadDir(dir); err != nil || len(all) != 2 {
		t.Errorf("temporary files are left: %v, %v", all, err)
	}
}

func TestRename(t *testing.T) {
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	if err := durable.WriteFile(from, []byte("text")); err != nil {
		t.Fatal(err)
	}
	if err := durable.Rename(from, to); err != nil {
		t.Error(err)
	}
	if b, err := os.ReadFile(to); err != nil || string(b) != "text" {
		t.Errorf("%q, %v", b, err)
	}
	if durable.Rename(from, to) == nil || durable.SyncDir(from) == nil {
		t.Error("what is not there was renamed or synced")
	}
}

func TestCreateReplacesNothing(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "key")
	overtaken := func(*os.File) error { return durable.Create(path, durable.Bytes([]byte("first"))) }
	for _, fill := range []func(*os.File) error{overtaken, durable.Bytes([]byte("second"))} {
		if err := durable.Create(path, fill); !errors.Is(err, fs.ErrExist) {
			t.Errorf("Create of a name that is taken = %v, want ErrExist", err)
		}
	}
	if err := durable.Create(path+"2", func(*os.File) error { return fs.ErrClosed }); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Create with a failing content = %v, want its error", err)
	}
	all, _ := os.ReadDir(dir)
	if b, err := os.ReadFile(path); err != nil || string(b) != "first" || len(all) != 1 {
		t.Errorf("the directory has %v and the file %q (%v), want only the first", all, b, err)
	}
}
