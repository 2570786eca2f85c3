// Command package builds everything that a release of Trent consists of, without a container engine: archives, .deb and .rpm packages, images, bills
// of materials, checksums and their signature. It guarantees that two builds of one commit with the same tools are identical: every time in a file is
// that of the commit, and every list is sorted. It publishes nothing.
package main

import (
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// release is what all files of a build share.
type release struct {
	source  string // top of Trent's tree
	out     string // directory for the files
	work    string // directory for intermediate files
	version string // semantic, without v
	commit  string
	made    time.Time // the time of the commit
}

// target is a program to build.
type target struct {
	os, arch string
	cgo      bool // with it, the program can load PKCS#11 modules
}

// targets are the programs of a release. A program with cgo needs the C library of its system; one without cgo runs everywhere.
var targets = []target{
	{"linux", "amd64", false}, {"linux", "arm64", false}, {"darwin", "amd64", false}, {"darwin", "arm64", false},
	{"linux", "amd64", true}, {"linux", "arm64", true},
}

// among reports whether platforms include the target: os/arch stands for its programs with and without cgo, os/arch/cgo for the one with it.
func (t target) among(platforms []string) bool {
	name := t.os + "/" + t.arch
	return slices.Contains(platforms, name) || t.cgo && slices.Contains(platforms, name+"/cgo")
}

func main() {
	source := flag.String("source", "../..", "top of Trent's tree")
	out := flag.String("out", "../../dist", "directory for the files")
	key := flag.String("key", "", "OpenPGP key that signs the checksums, as for gpg --local-user; if empty, nothing is signed")
	only := flag.String("only", "", "build for these platforms only, such as linux/amd64,darwin/arm64; linux/amd64/cgo builds only the program that can load PKCS#11 modules")
	flag.Parse()
	if err := run(*source, *out, *key, *only); err != nil {
		fmt.Fprintln(os.Stderr, "package:", err)
		os.Exit(1)
	}
}

func run(source, out, key, only string) error {
	r, err := newRelease(source, out)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.work) }()
	built := 0
	for _, t := range targets {
		if only != "" && !t.among(strings.Split(only, ",")) {
			continue
		}
		if err := r.make(t); err != nil {
			return fmt.Errorf("%s/%s: %w", t.os, t.arch, err)
		}
		built++
	}
	if built == 0 {
		return fmt.Errorf("-only %s names no known platform", only)
	}
	return r.seal(key)
}

// make builds a program and all packages that contain it.
func (r *release) make(t target) error {
	binary, err := r.build(t)
	if err != nil {
		return err
	}
	if err := r.materials(t, binary); err != nil {
		return err
	}
	if !t.cgo {
		if err := r.archive(t, binary); err != nil {
			return err
		}
	} else if err := r.packages(t, binary); err != nil {
		return err
	}
	if t.os != "linux" {
		return nil
	}
	return r.image(t, binary)
}

func newRelease(source, out string) (*release, error) {
	source, err := filepath.Abs(source)
	if err != nil {
		return nil, err
	}
	if out, err = filepath.Abs(out); err != nil {
		return nil, err
	}
	described, err := output(source, "git", "describe", "--tags", "--always", "--dirty")
	if err != nil {
		return nil, err
	}
	commit, err := output(source, "git", "log", "-1", "--format=%H %ct")
	if err != nil {
		return nil, err
	}
	hash, seconds, _ := strings.Cut(commit, " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return nil, err
	}
	next, err := os.ReadFile(filepath.Join(source, "internal", "server", "node", "VERSION"))
	if err != nil {
		return nil, err
	}
	// Otherwise files of another build would get into the checksums.
	if err := errors.Join(os.RemoveAll(out), os.MkdirAll(out, 0o755)); err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "trent-package-")
	return &release{source, out, work, semantic(described, strings.TrimSpace(string(next))), hash, time.Unix(unix, 0).UTC()}, err
}

var (
	// tagged matches the tag of a release, later what git describe returns for commits after it.
	tagged = regexp.MustCompile(`^v(\d+\.\d+\.\d+(?:-[0-9A-Za-z.]+)?)$`)
	later  = regexp.MustCompile(`^v(\d+\.\d+\.)(\d+)(?:-[0-9A-Za-z.]+)??(?:-(\d+)-(g[0-9a-f]+))?(-dirty)?$`)
)

// semantic turns the output of git describe into a semantic version. The tag v1.2.3 becomes 1.2.3, and any
// other commit a development version of the next release. If that release has been tagged already, it is one
// of 1.2.4, so that package managers consider it newer.
func semantic(described, next string) string {
	if m := tagged.FindStringSubmatch(described); m != nil && !strings.HasSuffix(described, "-dirty") {
		return m[1]
	}
	m := later.FindStringSubmatch(described)
	if m == nil {
		return next + "-dev." + strings.ReplaceAll(described, "-", ".")
	}
	if m[1]+m[2] == next {
		patch, _ := strconv.Atoi(m[2]) // only digits
		next = m[1] + strconv.Itoa(patch+1)
	}
	version := next + "-dev." + cmp.Or(m[3], "0")
	if m[4] != "" {
		version += "." + m[4]
	}
	return version + strings.ReplaceAll(m[5], "-", ".")
}

// linked is the package whose Version and Commit the linker sets.
const linked = "github.com/trentkms/trent/internal/server/node"

// build compiles the program of a target.
func (r *release) build(t target) (string, error) {
	to := filepath.Join(r.work, fmt.Sprintf("trent-%s-%s-%t", t.os, t.arch, t.cgo))
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-pgo", "cmd/trent/release.pgo", "-ldflags", "-s -w -buildid= -X "+linked+".Version="+r.version+" -X "+linked+".Commit="+r.commit, "-o", to, "./cmd/trent")
	cmd.Dir, cmd.Stderr = r.source, os.Stderr
	cmd.Env = append(os.Environ(), "GOOS="+t.os, "GOARCH="+t.arch, "GOFLAGS=", "CGO_ENABLED=0")
	if os.Getenv("GOFIPS140") == "" {
		cmd.Env = append(cmd.Env, "GOFIPS140=v1.0.0")
	}
	if t.cgo {
		// Otherwise compiler flags from the environment would get into the program.
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1", "CC="+compilers[t.arch], "CGO_CFLAGS=-O2 -g0", "CGO_LDFLAGS=-Wl,--build-id=none")
	}
	fmt.Printf("build %s/%s, cgo %t\n", t.os, t.arch, t.cgo)
	if err := cmd.Run(); err != nil {
		return "", err
	}
	return to, t.check(to)
}

// machines are the architectures as programs for Linux name them.
var machines = map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}

// check verifies that a program for Linux is for its architecture, and needs the system's C library exactly if it can load PKCS#11 modules: if the C
// compiler were missing, the program would silently lack them.
func (t target) check(program string) error {
	if t.os != "linux" {
		return nil
	}
	f, err := elf.Open(program)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	libraries, err := f.ImportedLibraries()
	if err != nil {
		return err
	}
	if f.Machine != machines[t.arch] || slices.Contains(libraries, "libc.so.6") != t.cgo {
		return fmt.Errorf("the program is for %v and needs the libraries %v", f.Machine, libraries)
	}
	return nil
}

// compilers are Debian's C compilers by target architecture.
var compilers = map[string]string{"amd64": "x86_64-linux-gnu-gcc", "arm64": "aarch64-linux-gnu-gcc"}

// seal writes the checksums and lets gpg sign them.
func (r *release) seal(key string) error {
	files, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, f := range files {
		sum, err := checksum(filepath.Join(r.out, f.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sum, f.Name())
	}
	path := filepath.Join(r.out, "SHA256SUMS")
	if err := os.WriteFile(path, []byte(sums.String()), 0o644); err != nil || key == "" {
		return err
	}
	cmd := exec.Command("gpg", "--batch", "--yes", "--armor", "--local-user", key, "--output", path+".asc", "--detach-sign", path)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("sign the checksums with the key %s: %w", key, err)
	}
	return nil
}

func checksum(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}

// output returns what a command prints.
func output(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return strings.TrimSpace(string(out)), nil
}
