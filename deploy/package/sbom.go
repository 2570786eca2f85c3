package main

import (
	"bytes"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/CycloneDX/cyclonedx-go"
	"github.com/google/uuid"
	"github.com/spdx/tools-golang/spdx/v2/common"
	spdx "github.com/spdx/tools-golang/spdx/v2/v2_3"
)

// part is a module that a program was built from.
type part struct{ name, version, purl string }

// materials writes a bill of materials in both common formats, from the build information in the program.
func (r *release) materials(t target, binary string) error {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return err
	}
	version, _, _ := strings.Cut(info.GoVersion, " ")                                              // experiments follow it
	parts := []part{{"stdlib", version, "pkg:golang/stdlib@" + strings.TrimPrefix(version, "go")}} // as scanners name it
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		parts = append(parts, part{m.Path, m.Version, "pkg:golang/" + m.Path + "@" + m.Version})
	}
	name := fmt.Sprintf("trent-%s-%s-%s", r.version, t.os, t.arch)
	if t.cgo {
		name += "-pkcs11"
	}
	bom, err := r.cycloneDX(name, parts)
	if err != nil {
		return err
	}
	document, err := json.MarshalIndent(r.spdx(name, parts), "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.out, name+".cdx.json"), bom, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.out, name+".spdx.json"), append(document, '\n'), 0o644)
}

// id returns an id that is the same in every build of the same file.
func (r *release) id(name string) string {
	return uuid.NewSHA1(uuid.NameSpaceURL, []byte("https://github.com/trentkms/trent/"+r.commit+"/"+name)).String()
}

func (r *release) cycloneDX(name string, parts []part) ([]byte, error) {
	bom := cyclonedx.NewBOM()
	bom.SerialNumber = "urn:uuid:" + r.id(name)
	self := "pkg:golang/github.com/trentkms/trent@" + r.version
	bom.Metadata = &cyclonedx.Metadata{
		Timestamp: r.made.Format(time.RFC3339),
		Component: &cyclonedx.Component{BOMRef: self, Type: cyclonedx.ComponentTypeApplication, Name: "trent", Version: r.version, PackageURL: self},
	}
	var components []cyclonedx.Component
	var refs []string
	for _, p := range parts {
		components = append(components, cyclonedx.Component{BOMRef: p.purl, Type: cyclonedx.ComponentTypeLibrary, Name: p.name, Version: p.version, PackageURL: p.purl})
		refs = append(refs, p.purl)
	}
	bom.Components, bom.Dependencies = &components, &[]cyclonedx.Dependency{{Ref: self, Dependencies: &refs}}
	var out bytes.Buffer
	// Scanners read version 1.6; the library's default is newer.
	err := cyclonedx.NewBOMEncoder(&out, cyclonedx.BOMFileFormatJSON).SetPretty(true).EncodeVersion(bom, cyclonedx.SpecVersion1_6)
	return out.Bytes(), err
}

// unfit are the characters that ids in SPDX may not have.
var unfit = regexp.MustCompile(`[^0-9A-Za-z.-]+`)

func (r *release) spdx(name string, parts []part) *spdx.Document {
	d := &spdx.Document{
		SPDXVersion: spdx.Version, DataLicense: spdx.DataLicense, SPDXIdentifier: "DOCUMENT", DocumentName: name,
		DocumentNamespace: "https://github.com/trentkms/trent/spdx/" + r.id(name),
		CreationInfo:      &spdx.CreationInfo{Created: r.made.Format(time.RFC3339), Creators: []common.Creator{{CreatorType: "Tool", Creator: "trent-package"}}},
	}
	add := func(p part, license string) common.ElementID {
		id := common.ElementID("Package-" + unfit.ReplaceAllString(p.name, "-"))
		d.Packages = append(d.Packages, &spdx.Package{
			PackageName: p.name, PackageSPDXIdentifier: id, PackageVersion: p.version, PackageDownloadLocation: "NOASSERTION",
			PackageLicenseConcluded: "NOASSERTION", PackageLicenseDeclared: license, PackageCopyrightText: "NOASSERTION",
			PackageExternalReferences: []*spdx.PackageExternalReference{{Category: common.CategoryPackageManager, RefType: common.TypePackageManagerPURL, Locator: p.purl}},
		})
		return id
	}
	relate := func(a common.ElementID, how string, b common.ElementID) {
		d.Relationships = append(d.Relationships, &spdx.Relationship{RefA: common.MakeDocElementID("", string(a)), RefB: common.MakeDocElementID("", string(b)), Relationship: how})
	}
	self := add(part{"trent", r.version, "pkg:golang/github.com/trentkms/trent@" + r.version}, "Apache-2.0")
	relate("DOCUMENT", common.TypeRelationshipDescribe, self)
	for _, p := range parts {
		relate(self, common.TypeRelationshipDependsOn, add(p, "NOASSERTION"))
	}
	return d
}
