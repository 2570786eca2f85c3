package main

import (
	"archive/tar"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

func newTestRelease(t *testing.T) *release {
	t.Helper()
	source, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return &release{source: source, out: t.TempDir(), work: t.TempDir(), version: "1.2.3-rc.1", commit: "c0ffee", made: time.Unix(1_800_000_000, 0).UTC()}
}

// TestDeb: the package contains what a node needs, with the right owners and modes, and two builds are identical.
func TestDeb(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "trent")
	if err := os.WriteFile(binary, []byte("a program"), 0o700); err != nil {
		t.Fatal(err)
	}
	var before []byte
	for range 2 {
		r := newTestRelease(t)
		if err := r.pack(target{"linux", "arm64", true}, binary, "deb"); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(r.out, "trent_1.2.3~rc.1-1_arm64.deb")
		deb, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if before != nil && !bytes.Equal(before, deb) {
			t.Error("two builds differ")
		}
		before = deb
		out, err := exec.Command("dpkg-deb", "--contents", path).Output()
		if err != nil {
			t.Fatal(err)
		}
		var files []string
		for line := range strings.Lines(string(out)) {
			if f := strings.Fields(line); !strings.HasPrefix(f[0], "d") {
				files = append(files, f[0]+" "+f[1]+" "+f[5])
			}
		}
		want := `-rw-r--r-- root/root ./etc/trent/node.hcl
-rwxr-xr-x root/root ./usr/bin/trent
-rw-r--r-- root/root ./usr/lib/systemd/system/trent-kubernetes-kms.service
-rw-r--r-- root/root ./usr/lib/systemd/system/trent.service
-rw-r--r-- root/root ./usr/share/doc/trent/CHANGELOG.md
-rw-r--r-- root/root ./usr/share/doc/trent/copyright`
		if got := strings.Join(files, "\n"); got != want {
			t.Errorf("the package has\n%s\nwant\n%s", got, want)
		}
	}
}

func TestSemantic(t *testing.T) {
	for described, want := range map[string]string{
		"v1.2.3": "1.2.3", "v1.2.3-rc.1": "1.2.3-rc.1", "a832271": "1.2.3-dev.a832271", "a832271-dirty": "1.2.3-dev.a832271.dirty",
		"v1.2.3-4-ga832271": "1.2.4-dev.4.ga832271", "v1.2.3-dirty": "1.2.4-dev.0.dirty", "v1.1.0-4-ga832271": "1.2.3-dev.4.ga832271",
	} {
		if got := semantic(described, "1.2.3"); got != want {
			t.Errorf("%s is version %s, want %s", described, got, want)
		}
	}
}

// TestImage: the same layers make the same image, and its parts are where their digests say.
func TestImage(t *testing.T) {
	r := newTestRelease(t)
	l, err := r.layer(func(p packer) error { return p.bytes("usr/local/bin/trent", 0o755, []byte("a program")) })
	if err != nil {
		t.Fatal(err)
	}
	var files [2][]byte
	for i := range files {
		var out bytes.Buffer
		if err := writeImage(newPacker(&out, r.made), v1.Image{Created: &r.made}, []blob{l}, "localhost/trent:1.2.3"); err != nil {
			t.Fatal(err)
		}
		files[i] = out.Bytes()
	}
	if !bytes.Equal(files[0], files[1]) || !bytes.Contains(files[0], []byte(l.path())) || !bytes.Contains(files[0], []byte(`"RepoTags":["localhost/trent:1.2.3"]`)) {
		t.Error("two images of the same layer differ, or lack their parts")
	}
}

// TestSignature: the releaser's key signs the checksums, and the checksums match the files.
func TestSignature(t *testing.T) {
	home, err := os.MkdirTemp("", "gpg-") // short: gpg-agent has a socket there
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GNUPGHOME", home)
	t.Cleanup(func() {
		_ = exec.Command("gpgconf", "--kill", "all").Run()
		_ = os.RemoveAll(home)
	})
	gpg := func(args ...string) {
		t.Helper()
		if out, err := exec.Command("gpg", append([]string{"--batch", "--quiet", "--passphrase", "", "--pinentry-mode", "loopback"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("gpg %v: %v\n%s", args, err, out)
		}
	}
	const releaser = "releaser@trent.example"
	gpg("--quick-generate-key", releaser, "ed25519", "sign", "1d")

	r := newTestRelease(t)
	if err := os.WriteFile(filepath.Join(r.out, "trent.deb"), []byte("a package"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := r.seal(releaser); err != nil {
		t.Fatal(err)
	}
	sums := filepath.Join(r.out, "SHA256SUMS")
	gpg("--verify", sums+".asc", sums)
	check := exec.Command("sha256sum", "--check", "--strict", "SHA256SUMS")
	check.Dir = r.out
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	if err := r.seal("nobody@trent.example"); err == nil {
		t.Error("a key that does not exist has signed")
	}
}

// TestMaterials: every build has its bills, which name Go's library as scanners do.
func TestMaterials(t *testing.T) {
	r := newTestRelease(t)
	r.out = t.TempDir()
	for cgo, end := range map[bool]string{false: "amd64", true: "amd64-pkcs11"} {
		if err := r.materials(target{os: "linux", arch: "amd64", cgo: cgo}, os.Args[0]); err != nil {
			t.Fatal(err)
		}
		for _, format := range []string{".cdx.json", ".spdx.json"} {
			bill, err := os.ReadFile(filepath.Join(r.out, "trent-"+r.version+"-linux-"+end+format))
			if err != nil || !bytes.Contains(bill, []byte(`"pkg:golang/stdlib@1.`)) {
				t.Errorf("%s%s: %v, want a bill with pkg:golang/stdlib", end, format, err)
			}
		}
	}
}

// TestWritableInImage: the image's user has a place for the data of trent dev.
func TestWritableInImage(t *testing.T) {
	var layer bytes.Buffer
	if err := newPacker(&layer, newTestRelease(t).made).program("image.go"); err != nil {
		t.Fatal(err)
	}
	for files := tar.NewReader(&layer); ; {
		h, err := files.Next()
		if err != nil {
			t.Fatalf("%v, want a directory trent-data of user 65532", err)
		}
		if h.Name == "trent-data/" && h.Uid == 65532 && h.Mode == 0o700 {
			return
		}
	}
}
