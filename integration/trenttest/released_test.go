package trenttest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestBuild builds the earlier releases and the next feature level. make system runs it before all
// other tests, which then find these programs built.
func TestBuild(t *testing.T) {
	if err := BuildTo(filepath.Join(t.TempDir(), "trent"), "trent_upcoming"); err != nil {
		t.Fatal(err)
	}
	for _, commit := range []string{ReleasedCommit, SecondRelease, ThirdRelease} {
		path, err := Release(commit)
		if errors.Is(err, ErrNoHistory) {
			t.Skip(err)
		}
		if err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(path, "version").CombinedOutput(); err != nil {
			t.Errorf("trent version of %s: %v\n%s", commit, err, out)
		}
	}
}
