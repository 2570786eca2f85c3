package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers itself
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm" // registers itself
)

// depends are the packages that the program and the scripts need, by the format of the package.
var depends = map[string][]string{
	"deb": {"libc6 (>= 2.34)", "passwd"},
	"rpm": {"glibc >= 2.34", "shadow-utils"},
}

// recommends are the packages that give the TPM's device to the group tss.
var recommends = map[string][]string{"deb": {"tpm-udev"}, "rpm": {"tpm2-tss"}}

// packages writes the .deb and the .rpm.
func (r *release) packages(t target, binary string) error {
	for _, format := range []string{"deb", "rpm"} {
		if err := r.pack(t, binary, format); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return nil
}

func (r *release) pack(t target, binary, format string) error {
	here := filepath.Join(r.source, "deploy/package")
	at := func(from, to, kind string, mode os.FileMode) *files.Content {
		return &files.Content{Source: from, Destination: to, Type: kind, FileInfo: &files.ContentFileInfo{Mode: mode, MTime: r.made, Owner: "root", Group: "root"}}
	}
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "trent", Arch: t.arch, Platform: t.os, Version: r.version, Release: "1", Section: "admin", Priority: "optional", MTime: r.made,
		Maintainer: "The Trent authors <trent@localhost>", License: "Apache-2.0", Homepage: "https://github.com/trentkms/trent",
		Description: "Key management service that speaks the AWS KMS API\nA region of one or more nodes, each with its HSM. One program is server and tools.",
		Overridables: nfpm.Overridables{
			Depends: depends[format], Recommends: recommends[format],
			Contents: files.Contents{
				at(binary, "/usr/bin/trent", "", 0o755),
				at(filepath.Join(r.source, "deploy/systemd/trent.service"), "/usr/lib/systemd/system/trent.service", "", 0o644),
				at(filepath.Join(r.source, "deploy/systemd/trent-kubernetes-kms.service"), "/usr/lib/systemd/system/trent-kubernetes-kms.service", "", 0o644),
				at(filepath.Join(here, "node.hcl"), "/etc/trent/node.hcl", "config|noreplace", 0o644),
				at(filepath.Join(r.source, "LICENSE"), "/usr/share/doc/trent/copyright", "", 0o644),
				at(filepath.Join(r.source, "CHANGELOG.md"), "/usr/share/doc/trent/CHANGELOG.md", "", 0o644),
			},
			Scripts: nfpm.Scripts{
				PostInstall: filepath.Join(here, "scripts/installed"), PreRemove: filepath.Join(here, "scripts/removing"), PostRemove: filepath.Join(here, "scripts/removed"),
			},
			RPM: nfpm.RPM{BuildHost: "localhost", Group: "System Environment/Daemons"},
		},
	})
	p, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(r.out, p.ConventionalFileName(info)))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := p.Package(info, f); err != nil {
		return err
	}
	return f.Close()
}
