package overlay

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/planted"
)

// TestEditsApply: every fault has code, which still fits the source and type-checks there.
func TestEditsApply(t *testing.T) {
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := choose(planted.All()); err != nil {
		t.Error(err)
	}
	changed, err := apply(root, edits)
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	packages := parse(t, fset, root, changed)
	conf := types.Config{Importer: importsOf(t, fset, packages), Error: func(err error) { t.Error(err) }}
	for dir, files := range packages {
		_, _ = conf.Check(module+dir, fset, files, nil) // conf.Error has reported them
	}
}

// parse returns the files of each changed package, as a build with the tag chaos sees them.
func parse(t *testing.T, fset *token.FileSet, root string, changed map[string]string) map[string][]*ast.File {
	t.Helper()
	context := build.Default
	context.BuildTags = []string{"chaos"}
	sources := map[string]any{}
	for name, text := range changed {
		sources[name] = text
	}
	packages := map[string][]*ast.File{}
	for name := range changed {
		packages[path.Dir(name)] = nil
	}
	for dir := range packages {
		p, err := context.ImportDir(filepath.Join(root, dir), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range p.GoFiles {
			if name := path.Join(dir, file); sources[name] == nil {
				sources[name] = nil // the parser reads it
			}
		}
	}
	for name, source := range sources {
		f, err := parser.ParseFile(fset, filepath.Join(root, name), source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		packages[path.Dir(name)] = append(packages[path.Dir(name)], f)
	}
	return packages
}

// importsOf imports from the ordinary build, which the build cache has: no edit changes what a
// package exports, so nothing needs to be compiled a second time.
func importsOf(t *testing.T, fset *token.FileSet, packages map[string][]*ast.File) types.Importer {
	t.Helper()
	exports := map[string]string{}
	for _, files := range packages {
		for _, f := range files {
			for _, spec := range f.Imports {
				exports[strings.Trim(spec.Path.Value, `"`)] = ""
			}
		}
	}
	list := exec.Command("go", "list", "-export", "-f", "{{.ImportPath}} {{.Export}}")
	list.Args = slices.AppendSeq(list.Args, maps.Keys(exports))
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list -export: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[name] = file
	}
	return importer.ForCompiler(fset, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })
}

func TestEditAppliesExactlyOnce(t *testing.T) {
	root := t.TempDir()
	if err := os.Mkdir(filepath.Join(root, "p"), 0o750); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"a.go":      "package p\n\nfunc a() {\n\tonce()\n\ttwice()\n}\n",
		"b.go":      "package p\n\nfunc b() { twice() }\n",
		"a_test.go": "package p\n\nfunc c() { once(); never() }\n",
	} {
		if err := os.WriteFile(filepath.Join(root, "p", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for find, want := range map[string]string{"twice()": "occurs 2 times", "never()": "occurs 0 times"} {
		if _, err := apply(root, []edit{{pkg: "p", find: find}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("an edit of %s: got %v, want an error with %q", find, err, want)
		}
	}
	got, err := apply(root, []edit{{pkg: "p", find: "{ once()", with: "$0; planted.Salt()"}})
	want := map[string]string{
		"p/a.go": "package p; import \"" + module + switches + "\"\n\nfunc a() {\n\tonce(); planted.Salt()\n\ttwice()\n}\n",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("an edit of once(): got %q, %v, want %q", got, err, want)
	}
}
