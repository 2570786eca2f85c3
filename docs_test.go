package trent_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// page is a Markdown file as a reader sees it: where its headings can be linked to, and what it links to.
type page struct {
	anchors map[string]bool
	links   []string
	files   []string // of this repository, named in the text
}

var (
	fenced  = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	code    = regexp.MustCompile("`[^`\n]*`")
	heading = regexp.MustCompile(`(?m)^#{1,6} +(.+?) *#*$`)
	link    = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	// named is a file of this repository in a text, like `fsm/doc.go`: a path with a folder and the ending of a source.
	named = regexp.MustCompile("`([a-z][a-z0-9]*/[a-zA-Z0-9_./-]+\\.(?:go|py|json|md|tsv|txt))`")
	// unanchored is what GitHub leaves out of a heading's anchor.
	unanchored = regexp.MustCompile(`[^\p{L}\p{N}\p{M}_ -]`)
)

func readPage(text string) page {
	text = fenced.ReplaceAllString(text, "")
	p := page{anchors: map[string]bool{}}
	for _, h := range heading.FindAllStringSubmatch(text, -1) {
		base := link.ReplaceAllString(h[1], "]")
		base = strings.ReplaceAll(unanchored.ReplaceAllString(strings.ToLower(base), ""), " ", "-")
		anchor := base
		for n := 1; p.anchors[anchor]; n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		p.anchors[anchor] = true
	}
	for _, l := range link.FindAllStringSubmatch(code.ReplaceAllString(text, ""), -1) {
		p.links = append(p.links, l[1])
	}
	for _, f := range named.FindAllStringSubmatch(text, -1) {
		p.files = append(p.files, f[1])
	}
	return p
}

// pages are all Markdown files of the repository by their paths.
func pages(t *testing.T) map[string]page {
	t.Helper()
	out, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", "*.md").Output()
	if err != nil {
		t.Skipf("git lists the pages, and this is no checkout: %v", err)
	}
	all := map[string]page{}
	for name := range bytes.SplitSeq(bytes.TrimSuffix(out, []byte{0}), []byte{0}) {
		text, err := os.ReadFile(string(name))
		if os.IsNotExist(err) { // deleted, and not committed yet
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		all[string(name)] = readPage(string(text))
	}
	return all
}

// TestLinks: every link between files of the repository leads to a file, and to a heading of it if it names one.
func TestLinks(t *testing.T) {
	all := pages(t)
	checked := 0
	for name, p := range all {
		for _, l := range p.links {
			if strings.Contains(l, "://") || strings.HasPrefix(l, "mailto:") {
				continue
			}
			checked++
			file, anchor, _ := strings.Cut(l, "#")
			target := name
			if file != "" {
				target = filepath.Join(filepath.Dir(name), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s links to %s, which is not there", name, l)
			} else if anchor != "" && !all[target].anchors[anchor] {
				t.Errorf("%s links to %s, and there is no such heading", name, l)
			}
		}
	}
	if checked == 0 {
		t.Error("no page has a link: the test does not find them any more")
	}
}

// TestNamedFiles: a source that a page names is there, from the root or from the page's own folder.
func TestNamedFiles(t *testing.T) {
	for name, p := range pages(t) {
		for _, f := range p.files {
			_, atRoot := os.Stat(f)
			if _, beside := os.Stat(filepath.Join(filepath.Dir(name), f)); atRoot != nil && beside != nil {
				t.Errorf("%s names %s, which is not there", name, f)
			}
		}
	}
}

// TestIndex: every page of the manual is in its index.
func TestIndex(t *testing.T) {
	all := pages(t)
	listed := map[string]bool{}
	for _, l := range all["docs/README.md"].links {
		file, _, _ := strings.Cut(l, "#")
		listed[filepath.Join("docs", file)] = true
	}
	for name := range all {
		if strings.HasPrefix(name, "docs/") && name != "docs/README.md" && !listed[name] {
			t.Errorf("docs/README.md does not list %s", name)
		}
	}
}

// TestRunbooks: each alert leads to what to do about it.
func TestRunbooks(t *testing.T) {
	rules, err := os.ReadFile("deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	page := pages(t)["docs/operations/alerts.md"]
	names := regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1)
	if len(names) == 0 {
		t.Error("there are no alerts")
	}
	for _, name := range names {
		anchor := strings.ToLower(name[1])
		if !page.anchors[anchor] || !strings.Contains(string(rules), "docs/operations/alerts.md#"+anchor+"\n") {
			t.Errorf("%s has no runbook", name[1])
		}
	}
}

// TestFeatureLevels: the manual says what each feature level adds.
func TestFeatureLevels(t *testing.T) {
	text, err := os.ReadFile("docs/internals/feature-levels.md")
	if err != nil {
		t.Fatal(err)
	}
	for level := fsm.LevelInitial; level <= fsm.MaxLevel(); level++ {
		if !strings.Contains(string(text), fmt.Sprintf("\n| %d | ", level)) {
			t.Errorf("docs/internals/feature-levels.md has no row for feature level %d", level)
		}
	}
}

// TestClientVersions holds that the README names the versions of other programs that 'make clients' runs.
func TestClientVersions(t *testing.T) {
	var pinned []byte
	for _, name := range []string{"integration/clients/programs/go.mod", "integration/clients/programs/package.json", ".ci/tools"} {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pinned = append(pinned, b...)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(readme), "\n## Works with\n")
	table, _, _ = strings.Cut(table, "\n## ")
	versions := regexp.MustCompile(`\b\d+\.\d+\.\d+\b`).FindAllString(table, -1)
	if len(versions) == 0 {
		t.Error("the README names no versions")
	}
	for _, v := range versions {
		if !regexp.MustCompile(`[ "=]v?` + regexp.QuoteMeta(v) + `[ "\n]`).Match(pinned) {
			t.Errorf("the README says %s, which is pinned nowhere", v)
		}
	}
}

func TestReadPage(t *testing.T) {
	p := readPage("# What it is, and `why`\n\n## Same\n\n## Same\n\n```sh\n# no heading [a](no-link)\n```\n[b](other.md#same-1) `[c](code)` `fsm/doc.go`\n")
	for _, want := range []string{"what-it-is-and-why", "same", "same-1"} {
		if !p.anchors[want] {
			t.Errorf("no anchor %s in %v", want, p.anchors)
		}
	}
	if len(p.anchors) != 3 || len(p.links) != 1 || p.links[0] != "other.md#same-1" || len(p.files) != 1 || p.files[0] != "fsm/doc.go" {
		t.Errorf("anchors %v, links %v, files %v", p.anchors, p.links, p.files)
	}
}

// TestNoAdviceDestroysKeys reads the manual and the product's source. A data directory may hold the embedded HSM and the
// last copy of the keys, and nodes may share an HSM, so nothing may tell an operator to destroy either unconditionally.
func TestNoAdviceDestroysKeys(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	unsafe := regexp.MustCompile(`(?i)\b(empty|wipe|delete|erase|remove|clear) (%s and|(the|its|their|this|that) (node's )?(data )?(director(y|ies)|volumes?)\b)` +
		`|\b(use|with) (an )?empty data director|rebuild this node|\brm -rf? \S*(/var/lib/trent|data)` +
		`|\bdestroy (the (domain )?key (there|in its HSM)|the token|the files of the old ones)[.,:"]`)
	out, err := exec.Command("git", "ls-files", "--", "*.md", "*.go", "*.js", "*.yaml", "*.yml", ":!*_test.go", ":!integration").Output()
	if err != nil {
		t.Skipf("git lists the files, and this is no checkout: %v", err)
	}
	comment := regexp.MustCompile(`(?m)(^|\s)// .*$`)
	for name := range strings.FieldsSeq(string(out)) {
		text, err := os.ReadFile(name)
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		words := strings.Join(strings.Fields(comment.ReplaceAllString(string(text), "")), " ")
		for _, advice := range unsafe.FindAllString(words, -1) {
			t.Errorf("%s says %q; want it to move things aside, or to say when destroying is safe", name, advice)
		}
	}
}
