package trent_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/trentkms/trent/"

// layers is the architecture, from the top: a package imports its own layer and those below it.
// A folder stands for the packages in it, and the longest match counts.
var layers = []struct {
	name    string
	folders []string
}{
	{"main", []string{"cmd/trent"}},
	{"cli", []string{"internal/cli"}},
	{"dev", []string{"internal/dev", "cmd/trent/devtls"}},
	{"server", []string{"internal/server", "cmd/trent/config", "cmd/trent/podsecrets"}},
	{"client", []string{"internal/client", "cmd/trent/kmsplugin"}},
	{"protocol", []string{"internal/protocol", "api/cloudtrail", "api/xksproxy"}},
	{"api", []string{"api"}},
	{"service", []string{"internal/service", "api/acts", "api/iam", "api/sts"}},
	{"request", []string{
		"internal/request", "api/audit", "api/awsjson", "api/facts", "api/jsonapi", "api/query", "api/sigv4",
		"api/throttle",
	}},
	{"region", []string{"region"}},
	{"cluster", []string{"cluster"}},
	{"fsm", []string{"fsm"}},
	{"hsm", []string{"hsm"}},
	{"base", []string{"internal/base", "cmd/trent/exit", "cmd/trent/textfile"}},
	{"testing", []string{"internal/testing"}},
}

// bans are imports that the order would allow, and that would cost a guarantee.
var bans = []struct {
	folder string
	of     []string // folders of this module; "" is all of them
	except []string
	why    string
}{
	{"fsm", []string{""}, nil, "the same log must give the same state in every version"},
	{"cluster", []string{"hsm"}, nil, "what Raft stores and sends is wrapped, and Raft cannot unwrap it"},
	{"region/policy", []string{""}, []string{"region/work"}, "a decision depends on nothing but its input"},
	{"region/iam", []string{"hsm", "cluster"}, nil, "IAM reaches the log and the HSM only through an authorized call"},
	{"region/multiregion", []string{"hsm"}, nil, "the messages of other regions never drive the HSM"},
	{"region/mesh", []string{"hsm", "fsm"}, nil, "a connection to another region reaches no key"},
	{"internal/protocol", []string{"hsm"}, nil, "a protocol uses keys only through an authorized call"},
	{"api/audit", []string{"region", "cluster", "fsm", "hsm"}, nil, "the audit log works when the region does not"},
	{"api/console", []string{""}, nil, "the console has only the rights of who signed in"},
}

// TestImportOrder holds the order for the code itself; tests may reach further.
func TestImportOrder(t *testing.T) {
	for _, p := range packages(t) {
		own := layerOf(p.name)
		if own < 0 {
			t.Errorf("%s is in no layer; move it into one of the folders under internal", p.name)
			continue
		}
		for _, imported := range p.ours() {
			if other := layerOf(imported); other >= 0 && other < own {
				t.Errorf("%s (%s) imports %s (%s), which is above it", p.name, layers[own].name, imported, layers[other].name)
			}
			if within(imported, "internal/testing") && !strings.HasSuffix(p.name, "test") {
				t.Errorf("%s imports %s, which is for tests and their fixtures", p.name, imported)
			}
		}
	}
}

func TestImportBans(t *testing.T) {
	all := packages(t)
	for _, ban := range bans {
		if !slices.ContainsFunc(all, func(p goPackage) bool { return within(p.name, ban.folder) }) {
			t.Errorf("a ban names %s, which has no packages", ban.folder)
		}
		for _, p := range all {
			if !within(p.name, ban.folder) {
				continue
			}
			for _, imported := range p.ours() {
				if within(imported, ban.of...) && !within(imported, ban.folder) && !within(imported, ban.except...) {
					t.Errorf("%s imports %s: %s", p.name, imported, ban.why)
				}
			}
		}
	}
}

// TestPackageComments holds that every package says what it guarantees.
func TestPackageComments(t *testing.T) {
	for _, p := range listPackages(t) {
		if p.Doc == "" {
			t.Errorf("%s has no package comment", p.ImportPath)
		}
	}
}

// TestArchitecturePage compares the picture in docs/architecture.md with the layers and the tree.
func TestArchitecturePage(t *testing.T) {
	names, shown := readPicture(t)
	var want []string
	for _, l := range layers {
		want = append(want, l.name)
	}
	if !slices.Equal(names, want) {
		t.Errorf("docs/architecture.md has the layers %v, want %v", names, want)
	}
	for _, p := range packages(t) {
		own := layerOf(p.name)
		if own >= 0 && shown[p.name] != layers[own].name {
			t.Errorf("docs/architecture.md does not show %s in the layer %s", p.name, layers[own].name)
		}
		delete(shown, p.name)
	}
	for name := range shown {
		t.Errorf("docs/architecture.md shows %s, which is no package", name)
	}
}

// readPicture returns the picture's layers in their order, and the layer of each package in it.
// A layer begins at the margin. Its lines have paths, then two spaces and a description. A path
// that begins with "./" is relative to the last full path. A slash at the end marks a folder.
func readPicture(t *testing.T) (names []string, shown map[string]string) {
	t.Helper()
	page, err := os.ReadFile("docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	picture := strings.Trim(fenced.FindString(string(page)), "`\n")
	shown = map[string]string{}
	var folder string
	for line := range strings.Lines(picture) {
		if !strings.HasPrefix(line, " ") {
			name, rest, _ := strings.Cut(line, " ")
			names = append(names, name)
			line = rest
		}
		paths, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
		for name := range strings.FieldsSeq(paths) {
			if strings.HasPrefix(name, "./") {
				name = path.Join(folder, name)
			} else {
				folder = name
			}
			if !strings.HasSuffix(name, "/") {
				shown[name] = names[len(names)-1]
			}
		}
	}
	return names, shown
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(name string) int {
	found, longest := -1, 0
	for i, l := range layers {
		for _, folder := range l.folders {
			if within(name, folder) && len(folder) > longest {
				found, longest = i, len(folder)
			}
		}
	}
	return found
}

// within reports whether a package is in one of the folders. The empty folder is the module.
func within(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return folder == "" || name == folder || strings.HasPrefix(name, folder+"/")
	})
}

type goPackage struct {
	ImportPath, Doc            string
	Imports, GoFiles, CgoFiles []string
	name                       string // the import path without the module
}

// ours returns what the package imports of this module.
func (p goPackage) ours() []string {
	var names []string
	for _, imported := range p.Imports {
		if name, ok := strings.CutPrefix(imported, module); ok {
			names = append(names, name)
		}
	}
	return names
}

// packages returns the packages of the product: all but the test harness.
func packages(t *testing.T) []goPackage {
	t.Helper()
	return slices.DeleteFunc(listPackages(t), func(p goPackage) bool { return within(p.name, "integration") })
}

// listPackages returns the packages that have more than tests.
func listPackages(t *testing.T) []goPackage {
	t.Helper()
	list := exec.Command("go", "list", "-json=ImportPath,Doc,Imports,GoFiles,CgoFiles", "./...")
	list.Env = append(os.Environ(), "CGO_ENABLED=1")
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p goPackage
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		p.name = strings.TrimPrefix(p.ImportPath, module)
		if len(p.GoFiles)+len(p.CgoFiles) > 0 {
			all = append(all, p)
		}
	}
	return all
}
