package trent_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

const takesAway = `delete|move|remove|expire|destroy|wipe|erase|empty|discard|prune|purge|shred|dispose of|get rid of`

var (
	// imperative is such a verb at the start of a clause, with its object.
	imperative = regexp.MustCompile(`(?i)(?:^|[.:;,!?|(] *|\b(?:and|or|then|first|must|should|also|now|you can|you may|safe to) )` +
		`((?:` + takesAway + `) [^.:;,|]+|let [^.:;,|]* expire\b)`)
	// keeps is advice against it, a list of verbs, or HTTP's method.
	keeps = regexp.MustCompile(`^\w+ (nothing|none|or|and)\b|^DELETE `)
	// command is such a step in a block of code.
	command = regexp.MustCompile(`(?i)(?:\s|--|"|^)((?:rm|mv|shred|wipefs|\w*expiration|` + takesAway + `)\b.*)`)
	// unit is the end of a paragraph, a list's item or a table's row.
	unit = regexp.MustCompile(`\n\s*\n|\n\s*(?:- |\d+\. |\||#+ )`)
)

// adviceIn returns the first words of each instruction in a text that takes something away.
func adviceIn(text string) (found []string) {
	text = strings.NewReplacer("*", "", "`", "", "[", "", "]", "").Replace(link.ReplaceAllString(text, ""))
	text = strings.Join(strings.Fields(text), " ")
	for {
		at := imperative.FindStringSubmatchIndex(text)
		if at == nil {
			return found
		}
		if advice := text[at[2]:at[3]]; !keeps.MatchString(advice) {
			found = append(found, firstWords(advice))
		}
		text = "x" + text[at[2]+1:] // the object may hold the next instruction
	}
}

func firstWords(text string) string {
	words := strings.Fields(text)
	return strings.Join(words[:min(len(words), 5)], " ")
}

func adviceInPage(text string) (found []string) {
	for _, block := range fenced.FindAllString(text, -1) {
		for line := range strings.Lines(block) {
			if m := command.FindStringSubmatch(line); m != nil {
				found = append(found, firstWords(m[1]))
			}
		}
	}
	for _, part := range unit.Split(fenced.ReplaceAllString(text, ""), -1) {
		found = append(found, adviceIn(part)...)
	}
	return found
}

// adviceInSource reads a program's strings, but for those that say what a command or a flag does.
func adviceInSource(t *testing.T, name string, text []byte) (found []string) {
	file := testutil.Must(parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution))(t)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			key, ok := n.Key.(*ast.Ident)
			return !ok || key.Name != "Use" && key.Name != "Short"
		case *ast.CallExpr:
			called, ok := n.Fun.(*ast.SelectorExpr)
			return !ok || !strings.HasSuffix(called.Sel.Name, "Var")
		case *ast.BasicLit, *ast.BinaryExpr:
			message, whole := textOf(n.(ast.Expr))
			if whole && len(strings.Fields(message)) > 2 { // shorter ones are routes and names
				found = append(found, adviceIn(message)...)
			}
			return !whole
		}
		return true
	})
	return found
}

// textOf returns a string, or a sum with strings among its terms.
func textOf(e ast.Expr) (text string, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(e.Value)
		return text, err == nil
	case *ast.Ident, *ast.SelectorExpr:
		return "%s", true
	case *ast.BinaryExpr:
		left, leftOK := textOf(e.X)
		right, rightOK := textOf(e.Y)
		return left + right, e.Op == token.ADD && leftOK && rightOK
	}
	return "", false
}

// scriptText is a string of the console that is a sentence, and no label of a button.
var scriptText = regexp.MustCompile("'[A-Z][^'\n]* [^'\n]*\\.'|`[A-Z$][^`\n]* [^`\n]*\\.`")

// allAdvice returns "FILE: FIRST WORDS" of each instruction in the product and its manual.
func allAdvice(t *testing.T) (all []string) {
	out, err := exec.Command("git", "ls-files", "--cached", "--others", "--exclude-standard", "--",
		"*.go", "api/console/web/*.js", "README.md", "docs/*.md", "deploy/*.md", "deploy/*NOTES.txt", "deploy/prometheus/alerts.yml",
		":!*_test.go", ":!*/testdata/*", ":!integration", ":!internal/testing").Output()
	if err != nil {
		t.Skipf("git lists the files, and this is no checkout: %v", err)
	}
	for name := range strings.FieldsSeq(string(out)) {
		text, err := os.ReadFile(name)
		if os.IsNotExist(err) { // deleted, and not committed yet
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		var found []string
		switch {
		case strings.HasSuffix(name, ".go"):
			found = adviceInSource(t, name, text)
		case strings.HasSuffix(name, ".js"):
			for _, sentence := range scriptText.FindAllString(string(text), -1) {
				found = append(found, adviceIn(sentence[1:])...)
			}
		default:
			found = adviceInPage(string(text))
		}
		seen := map[string]int{}
		for _, advice := range found {
			seen[advice]++
			if n := seen[advice]; n > 1 { // the same words may be about something else
				advice += " #" + strconv.Itoa(n)
			}
			all = append(all, name+": "+advice)
		}
	}
	slices.Sort(all)
	return all
}

// TestAdviceIsFollowed finds each message and each step of the manual that tells somebody to
// delete, move, remove, expire or destroy something. The table adviceVerdicts must name a test that
// follows it and then reads every key, or say why it cannot touch a key.
func TestAdviceIsFollowed(t *testing.T) {
	testutil.OnlyComputes(t)
	t.Parallel()
	found := allAdvice(t)
	var judged []string
	for _, v := range adviceVerdicts {
		if (v.test == "") == (v.harmless == "") {
			t.Errorf("%q needs either a test or a reason", v.advice)
		}
		if file, test, ok := strings.Cut(v.test, " "); v.test != "" {
			if source, err := os.ReadFile(file); !ok || err != nil || !strings.Contains(string(source), "func "+test+"(") {
				t.Errorf("there is no test %s", v.test)
			}
		}
		judged = append(judged, v.advice...)
	}
	for _, advice := range found {
		if !slices.Contains(judged, advice) {
			t.Errorf("add to adviceVerdicts, with a test or a reason: %q,", advice)
		}
	}
	for _, advice := range judged {
		if !slices.Contains(found, advice) {
			t.Errorf("nothing says this any more, so take it out of adviceVerdicts: %q", advice)
		}
	}
}

// The advice of release 0.3.0 that lost keys.
func TestAdviceIsFound(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"One of the two may be a rehearsal: move its snapshots and segments out": "move its snapshots and segments",
		"Fetch it again, or move it out of the directory":                        "move it out of the",
		"| foreign | move it out. It belongs to another region |":                "move it out",
		"- Trent deletes nothing. Let snapshots and segments expire\n  in a day": "Let snapshots and segments expire",
		"4. Save a snapshot. Only then **dispose of** the old directory.":        "dispose of the old directory",
		"```console\n$ aws s3 rm s3://bucket\n```":                               "rm s3://bucket",
		"Delete nothing: the node removes its own files.":                        "",
	} {
		if got := strings.Join(adviceInPage(text), "; "); got != want {
			t.Errorf("adviceInPage(%q) = %q, want %q", text, got, want)
		}
	}
}
