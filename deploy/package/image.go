package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// image writes a container image as a tar file: an OCI image layout that also has the manifest.json of 'docker save', so that every version of docker
// and podman can load it. The static image contains the program and root certificates; the one with cgo also contains the C and C++ libraries that
// PKCS#11 modules are linked with.
func (r *release) image(t target, binary string) error {
	kind, packages := "static", []string{"ca-certificates"}
	if t.cgo {
		kind, packages = "pkcs11", []string{"base-files", "ca-certificates", "libc6", "libgcc-s1", "libssl3", "libstdc++6", "zlib1g"}
	}
	base, err := r.layer(func(p packer) error { return r.debian(p, t.arch, packages) })
	if err != nil {
		return err
	}
	program, err := r.layer(func(p packer) error { return p.program(binary) })
	if err != nil {
		return err
	}
	config := v1.Image{Created: &r.made, Platform: v1.Platform{Architecture: t.arch, OS: t.os}, RootFS: v1.RootFS{Type: "layers", DiffIDs: []digest.Digest{base.plain, program.plain}}}
	config.Config = v1.ImageConfig{
		User: "65532:65532", Entrypoint: []string{"/usr/local/bin/trent"}, Cmd: []string{"server", "--config", "/etc/trent/node.hcl"},
		Env:          []string{"PATH=/usr/local/bin:/usr/bin:/bin"},
		ExposedPorts: map[string]struct{}{"7600/tcp": {}, "7601/tcp": {}, "7602/tcp": {}},
		Labels:       map[string]string{v1.AnnotationVersion: r.version, v1.AnnotationRevision: r.commit, v1.AnnotationTitle: "trent", v1.AnnotationLicenses: "Apache-2.0"},
	}
	tag := r.version
	if t.cgo {
		tag += "-pkcs11"
	}
	f, err := os.Create(filepath.Join(r.out, fmt.Sprintf("trent-%s-%s-image-%s.tar", r.version, kind, t.arch)))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	out := tar.NewWriter(f)
	if err := writeImage(packer{out, r.made}, config, []blob{base, program}, "localhost/trent:"+tag); err != nil {
		return err
	}
	return errors.Join(out.Close(), f.Close())
}

// program adds the program and the directories that it writes to: those of trent dev and of a node. A volume
// that is mounted there takes their owner.
func (p packer) program(binary string) error {
	const user = 65532
	for _, h := range []tar.Header{
		{Name: "tmp/", Mode: 0o1777}, {Name: "trent-data/", Mode: 0o700, Uid: user, Gid: user},
		{Name: "var/lib/trent/", Mode: 0o700, Uid: user, Gid: user},
	} {
		h.Typeflag, h.ModTime, h.Format = tar.TypeDir, p.made, tar.FormatPAX
		if err := p.WriteHeader(&h); err != nil {
			return err
		}
	}
	return p.file("usr/local/bin/trent", 0o755, binary)
}

// blob is a part of an image; plain is the digest of a layer before it was compressed.
type blob struct {
	content []byte
	plain   digest.Digest
}

func (b blob) described(kind string) v1.Descriptor {
	return v1.Descriptor{MediaType: kind, Digest: digest.FromBytes(b.content), Size: int64(len(b.content))}
}

// path returns the blob's place in the layout.
func (b blob) path() string { return "blobs/sha256/" + digest.FromBytes(b.content).Encoded() }

// layer makes a layer with the files that fill adds.
func (r *release) layer(fill func(packer) error) (blob, error) {
	var content, plain bytes.Buffer
	t := tar.NewWriter(&plain)
	if err := errors.Join(fill(packer{t, r.made}), t.Close()); err != nil {
		return blob{}, err
	}
	err := compress(&content, plain.Bytes())
	return blob{content.Bytes(), digest.NewDigestFromBytes(digest.SHA256, sum(plain.Bytes()))}, err
}

func sum(b []byte) []byte {
	s := sha256.Sum256(b)
	return s[:]
}

func writeImage(out packer, config v1.Image, layers []blob, name string) error {
	encoded, err := json.Marshal(config)
	if err != nil {
		return err
	}
	c := blob{content: encoded}
	manifest := v1.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageManifest, Config: c.described(v1.MediaTypeImageConfig)}
	var paths []string
	for _, l := range layers {
		manifest.Layers = append(manifest.Layers, l.described(v1.MediaTypeImageLayerGzip))
		paths = append(paths, l.path())
	}
	if encoded, err = json.Marshal(manifest); err != nil {
		return err
	}
	m := blob{content: encoded}
	described := m.described(v1.MediaTypeImageManifest)
	_, tag, _ := strings.Cut(name, ":")
	described.Annotations = map[string]string{"io.containerd.image.name": name, v1.AnnotationRefName: tag}
	index, err := json.Marshal(v1.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{described}})
	if err != nil {
		return err
	}
	docker, err := json.Marshal([]any{map[string]any{"Config": c.path(), "RepoTags": []string{name}, "Layers": paths}})
	if err != nil {
		return err
	}
	for _, b := range append(slices.Clone(layers), c, m) {
		if err := out.bytes(b.path(), 0o644, b.content); err != nil {
			return err
		}
	}
	return errors.Join(out.bytes("index.json", 0o644, index), out.bytes("manifest.json", 0o644, docker),
		out.bytes(v1.ImageLayoutFile, 0o644, []byte(`{"imageLayoutVersion":"`+v1.ImageLayoutVersion+`"}`)))
}

// debian adds the files of Debian packages, which apt has verified, and lists the packages where image scanners look for them.
func (r *release) debian(p packer, arch string, packages []string) error {
	dir, err := r.download(arch, packages)
	if err != nil {
		return err
	}
	debs, err := filepath.Glob(filepath.Join(dir, "*.deb")) // in order
	if err != nil {
		return err
	}
	var roots []byte
	seen := map[string]bool{}
	for _, deb := range debs {
		control, err := exec.Command("dpkg-deb", "--field", deb).Output()
		if err != nil {
			return err
		}
		name, _, _ := strings.Cut(filepath.Base(deb), "_")
		if err := p.bytes("var/lib/dpkg/status.d/"+name, 0o644, control); err != nil {
			return err
		}
		files, err := exec.Command("dpkg-deb", "--fsys-tarfile", deb).Output()
		if err != nil {
			return err
		}
		if err := p.take(files, len(packages) > 1, seen, &roots); err != nil {
			return fmt.Errorf("%s: %w", deb, err)
		}
	}
	return p.bytes("etc/ssl/certs/ca-certificates.crt", 0o644, roots)
}

// take copies the files that a program needs at run time from an archive, and gathers the root certificates.
func (p packer) take(files []byte, libraries bool, seen map[string]bool, roots *[]byte) error {
	for t := tar.NewReader(bytes.NewReader(files)); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		h.Name = strings.TrimPrefix(h.Name, "./")
		if strings.HasPrefix(h.Name, "usr/share/ca-certificates/") && h.Typeflag == tar.TypeReg {
			pem, err := io.ReadAll(t)
			if err != nil {
				return err
			}
			*roots = append(append(*roots, bytes.TrimSpace(pem)...), '\n')
			continue
		}
		wanted := strings.HasPrefix(h.Name, "usr/share/doc/") && strings.HasSuffix(h.Name, "/copyright") ||
			libraries && !strings.HasPrefix(h.Name, "usr/share/") && !strings.HasPrefix(h.Name, "usr/sbin/")
		if h.Name == "" || !wanted || seen[h.Name] {
			continue
		}
		seen[h.Name] = true
		h.Uname, h.Gname, h.Format = "", "", tar.FormatPAX
		if err := p.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(p, t); err != nil {
			return err
		}
	}
}

// download gets Debian packages of an architecture through apt, with separate package lists, so that the machine's own lists do not change.
func (r *release) download(arch string, packages []string) (string, error) {
	state, to := filepath.Join(r.work, "apt-"+arch), filepath.Join(r.work, fmt.Sprintf("debs-%s-%d", arch, len(packages)))
	if err := errors.Join(os.MkdirAll(filepath.Join(state, "lists/partial"), 0o755), os.MkdirAll(filepath.Join(state, "cache/archives/partial"), 0o755),
		os.MkdirAll(to, 0o755), os.WriteFile(filepath.Join(state, "status"), nil, 0o644)); err != nil {
		return "", err
	}
	options := []string{"-qq", "-o", "APT::Architecture=" + arch, "-o", "APT::Architectures::=" + arch, "-o", "Dir::State=" + state, "-o", "Dir::State::status=" + filepath.Join(state, "status"),
		"-o", "Dir::Cache=" + filepath.Join(state, "cache"), "-o", "APT::Sandbox::User=root"}
	calls := [][]string{append(slices.Clone(options), "update"), append(append(slices.Clone(options), "download"), packages...)}
	if _, err := os.Stat(filepath.Join(state, "updated")); err == nil {
		calls = calls[1:]
	}
	for _, args := range calls {
		cmd := exec.Command("apt-get", args...)
		cmd.Dir, cmd.Stderr = to, os.Stderr
		if err := cmd.Run(); err != nil {
			return "", fmt.Errorf("apt-get %s: %w", strings.Join(args[len(options):], " "), err)
		}
	}
	return to, os.WriteFile(filepath.Join(state, "updated"), nil, 0o644)
}
