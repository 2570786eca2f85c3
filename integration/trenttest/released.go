package trenttest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
)

// ReleasedCommit is the first release. Every later version understands what it stored and sends.
const ReleasedCommit = "d5028fa"

// ErrNoHistory says that the checkout lacks the first release: it is a shallow clone, or not a clone at all.
var ErrNoHistory = errors.New("this checkout has no commit " + ReleasedCommit + "; run 'git fetch --unshallow' to get it")

// Released returns the path of the first release's binary.
var Released = sync.OnceValues(func() (string, error) { return Release(ReleasedCommit) })

// The commits of releases 0.2.0 and 0.3.0.
const (
	SecondRelease = "6738eda"
	ThirdRelease  = "211600be"
)

// Release returns the path of a release's binary. The first call builds it from the repository's history and keeps it in bin/test, since
// that commit never changes.
func Release(commit string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "test", "trent-"+commit)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return "", ErrNoHistory
	}
	dir, err := os.MkdirTemp("", "trent-released-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	archive := filepath.Join(dir, "source.tar")
	built := filepath.Join(dir, "trent")
	for _, command := range [][]string{
		{"git", "-C", root, "archive", "--output", archive, commit},
		{"tar", "-xf", archive, "-C", dir},
		{"go", "-C", dir, "build", "-trimpath", "-tags", publishedrsa.Tag, "-ldflags", "-s -w", "-o", built, "./cmd/trent"},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s: %s: %w\n%s", commit, command[0], err, out)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	// Packages are tested in parallel, so each moves a complete file into place.
	own := fmt.Sprintf("%s.%d", path, os.Getpid())
	if err := exec.Command("cp", built, own).Run(); err != nil {
		return "", fmt.Errorf("keep the release's binary: %w", err)
	}
	return path, os.Rename(own, path)
}

// ReleasedFile returns a file of the first release's source, such as its manual.
func ReleasedFile(name string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	if exec.Command("git", "-C", root, "cat-file", "-e", ReleasedCommit+"^{commit}").Run() != nil {
		return "", ErrNoHistory
	}
	text, err := exec.Command("git", "-C", root, "show", ReleasedCommit+":"+name).Output()
	if err != nil {
		return "", fmt.Errorf("%s of the first release: %w", name, err)
	}
	return string(text), nil
}
