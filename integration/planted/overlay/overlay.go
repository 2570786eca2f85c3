// Package overlay adds the planted faults to a build without changing the source tree. It writes
// edited copies of the files, and the list of them that `go build -overlay` reads.
package overlay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/integration/planted"
)

const (
	module   = "github.com/trentkms/trent/"
	switches = "integration/planted"
)

// An edit is one substitution in a package. It names no file, so it survives when code moves
// within the package.
type edit struct {
	bug string // "" if every overlay needs it
	pkg string // directory, from the module's root
	// find must occur exactly once in the package, tests aside. White space matches any white space.
	find string
	// with replaces it. $0 stands for what was found. It may use package planted.
	with string
	// file, if set, is added to the package from testdata.
	file string
}

// Write writes an overlay with the given faults into dir, and returns the argument for -overlay.
func Write(dir string, bugs []string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	chosen, err := choose(bugs)
	if err != nil {
		return "", err
	}
	files, err := apply(root, chosen)
	if err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range files {
		// Not *.go: dir may lie in the module, where the copies would count as a package.
		to := filepath.Join(dir, strings.ReplaceAll(name, "/", "-")+".txt")
		if err := os.WriteFile(to, []byte(text), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(root, name)] = to
	}
	list, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o600)
}

func moduleRoot() (string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", path.Clean(module)).Output()
	if err != nil {
		return "", fmt.Errorf("planting faults needs Trent's source; run this in a checkout: go list: %w", err)
	}
	return strings.TrimSpace(string(out)), nil
}

// choose returns the edits that plant the faults.
func choose(bugs []string) ([]edit, error) {
	for _, bug := range bugs {
		if !slices.ContainsFunc(edits, func(e edit) bool { return e.bug == bug }) {
			return nil, fmt.Errorf("there is no fault %q; names look like %q", bug, planted.StaleAlias)
		}
	}
	return slices.DeleteFunc(slices.Clone(edits), func(e edit) bool {
		return e.bug != "" && !slices.Contains(bugs, e.bug)
	}), nil
}

// apply returns the files that the edits change or add, by their paths from root. Its error names
// every edit that does not apply.
func apply(root string, edits []edit) (map[string]string, error) {
	tree := os.DirFS(root)
	changed := map[string]string{}
	var errs []error
	for _, e := range edits {
		if err := e.apply(tree, changed); err != nil {
			errs = append(errs, fmt.Errorf("%s no longer applies to %s; adapt it in %s/overlay/edits.go: %w",
				cmp.Or(e.bug, "the overlay"), e.pkg, switches, err))
		}
	}
	for name, text := range changed {
		if path.Dir(name) == switches || !usesSwitches.MatchString(text) {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, text, parser.PackageClauseOnly)
		if err != nil {
			return nil, err
		}
		end := f.Name.End() - f.FileStart
		changed[name] = fmt.Sprintf("%s; import %q%s", text[:end], module+switches, text[end:])
	}
	return changed, errors.Join(errs...)
}

var (
	usesSwitches = regexp.MustCompile(`\bplanted\.[A-Z]`)
	space        = regexp.MustCompile(`\s+`)
)

func (e edit) apply(tree fs.FS, changed map[string]string) error {
	names, err := fs.Glob(tree, e.pkg+"/*.go")
	if err != nil {
		return err
	}
	find := regexp.MustCompile(space.ReplaceAllLiteralString(regexp.QuoteMeta(e.find), `\s+`))
	found := 0
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, ok := changed[name]
		if !ok {
			b, err := fs.ReadFile(tree, name)
			if err != nil {
				return err
			}
			text = string(b)
		}
		if n := len(find.FindAllStringIndex(text, -1)); n > 0 {
			found += n
			changed[name] = find.ReplaceAllStringFunc(text, func(old string) string {
				return strings.ReplaceAll(e.with, "$0", old)
			})
		}
	}
	if found != 1 {
		return fmt.Errorf("%q occurs %d times, want once", e.find, found)
	}
	if e.file == "" {
		return nil
	}
	b, err := fs.ReadFile(tree, path.Join(switches, "overlay/testdata", e.file))
	changed[path.Join(e.pkg, "planted_"+path.Base(e.file))] = string(b)
	return err
}
