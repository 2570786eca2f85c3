package inputtest

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	said string
}

func (r *recorder) Errorf(format string, args ...any) { r.said += fmt.Sprintf(format, args...) + "\n" }

func TestMatters(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "inputs.txt")
	dropX := func(trial Trial) string { return strings.ReplaceAll(trial.Text, "x", "") }
	for text, want := range map[string]string{
		"$v = y\n{a,b}\n\t<<$v~z>>\n\t=> y\n\telse: z":       "",
		"a\nb\n\t1<<x>>\n\t=> ^1$\n\tignored: it is dropped": "",
		"a\n\tignored: why":                      `no case for "b"`,
		"{a,b,c}\n\tignored: why":                `no input "c"`,
		"{a,b}\n\t<<x>>\n\t=> x":                 "want a match of x",
		"{a,b}\n\ty<<x>>\n\t=> y":                "want no match of y",
		"{a,b}\n\t<<y>>\n\t=> y\n\telse: z":      "want a match of z",
		"{a,b}\n\t<<y>>\n\t=> y\n\tignored: why": "want a match of y",
		"{a,b}\n\ty\n\t=> y":                     "a case needs",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := &recorder{TB: t}
		Matters(r, file, []string{"a", "b"}, dropX)
		if !strings.Contains(r.said, want) || want == "" && r.said != "" {
			t.Errorf("Matters(%q) reports %q, want %q", text, r.said, want)
		}
	}
}

func TestLists(t *testing.T) {
	t.Parallel()
	type named struct {
		Name string `wire:"Id,required"`
	}
	type request struct {
		Named named    `wire:",inline"`
		List  []*named `wire:"List"`
		Other int
	}
	p := Load(t, "testdata/reader")
	for want, got := range map[string][]string{
		"Id, List.Id":                  Members(reflect.TypeFor[request](), "wire"),
		"Named.Name, List.Name, Other": Members(reflect.TypeFor[request](), ""),
		"name, steps.size, head":       p.Members("plan", "json"),
		"a, b":                         p.Elements("known"),
		"change a, change b, create colour, create tags, create tags.key, header Token, header which": p.Reads(
			Reader{Type: "params", Methods: []string{"Get"}, Handler: "plan, error"}),
	} {
		if strings.Join(got, ", ") != want {
			t.Errorf("the inputs are %q, want %s", got, want)
		}
	}
}
