package api_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The corpus (testdata/decisions) has decisions with who asks for what under which policies, the answer that AWS's documentation gives, and the
// page that says so. Its README has the form of a line.

// decision is one line of the corpus.
type decision struct {
	where  string // file and line
	source string // the page of the documentation
	want   string // allowed, implicitDeny or explicitDeny
	action string
	caller string
	// context are condition keys of the request.
	context map[string][]string
	parts   []part
}

// part is one policy statement or property of a decision: its kind, and the rest of the text.
type part struct{ kind, text string }

func (d *decision) all(kind string) []string {
	var list []string
	for _, p := range d.parts {
		if p.kind == kind {
			list = append(list, p.text)
		}
	}
	return list
}

func (d *decision) has(kinds ...string) bool {
	return slices.ContainsFunc(d.parts, func(p part) bool { return slices.Contains(kinds, p.kind) })
}

// readCorpus reads all files of the corpus.
func readCorpus(t *testing.T) []*decision {
	t.Helper()
	files, err := filepath.Glob("testdata/decisions/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	var all []*decision
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source, n := "", 0
		for line := range strings.Lines(string(text)) {
			n++
			line = strings.TrimSpace(line)
			if title, ok := strings.CutPrefix(line, "== "); ok {
				source = title
			} else if line != "" && line[0] != '#' {
				d := readDecision(line)
				d.where, d.source = fmt.Sprintf("%s:%d: %s", filepath.Base(file), n, line), source
				if source == "" {
					t.Fatal("no source: ", d.where)
				}
				all = append(all, d)
			}
		}
	}
	return all
}

func readDecision(line string) *decision {
	fields := strings.Split(line, ";")
	head := strings.Fields(fields[0])
	d := &decision{want: head[0], action: head[1], caller: head[2], context: make(map[string][]string)}
	for _, pair := range head[3:] {
		key, value, _ := strings.Cut(pair, "=")
		d.context[key] = strings.Split(value, "|")
	}
	for _, f := range fields[1:] {
		kind, text, _ := strings.Cut(strings.TrimSpace(f), " ")
		d.parts = append(d.parts, part{kind, text})
	}
	return d
}

// cast are the names of a decision's principals and resources, as policies have them.
type cast struct {
	account  string // the caller's
	name     string
	caller   string // ARN of the user, role or root user
	session  string // ARN of the role session, or the same as caller
	id       string // unique id of the user or role
	key      string // ARN of the key
	target   string // ARN of the user, role or policy that an action of IAM is about
	somebody string // ARN of another user of the key's account
}

// expand puts the names into a text.
func (c *cast) expand(text string) string {
	return strings.NewReplacer("{caller}", c.caller, "{session}", c.session, "{name}", c.name, "{key}", c.key, "{target}", c.target, "{owner}", owner,
		"{partner}", partner, "{account}", c.account).Replace(text)
}

func (c *cast) expandAll(texts []string) []string {
	list := make([]string, len(texts))
	for i, text := range texts {
		list[i] = c.expand(text)
	}
	return list
}

// principal is a principal of the corpus as a policy names it.
func (c *cast) principal(word string) string {
	if arn, ok := map[string]string{
		"caller": c.caller, "session": c.session, "somebody": c.somebody, "account": rootOf(owner), "partner": rootOf(partner), "everyone": "*",
	}[word]; ok {
		return arn
	}
	return c.expand(word)
}

// document makes a policy of statements, "" of none. Of a resource policy every statement has principals, the account if it names none.
func (c *cast) document(kind string, statements []string) string {
	if len(statements) == 0 {
		return ""
	}
	list := make([]any, len(statements))
	for i, text := range statements {
		list[i] = c.statement(kind, text)
	}
	b, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": list})
	if err != nil {
		panic(err)
	}
	return string(b)
}

// statement reads: EFFECT [not] ACTION|… [on [not] RESOURCE|…] [to [not] PRINCIPAL|…] [if OPERATOR KEY VALUE|… [and OPERATOR KEY VALUE|…]]
func (c *cast) statement(kind, text string) map[string]any {
	w := strings.Fields(text)
	s := map[string]any{"Effect": w[0]}
	element := func(name string, at int) int {
		if w[at] == "not" {
			name, at = "Not"+name, at+1
		}
		values := strings.Split(w[at], "|")
		for i, v := range values {
			if strings.HasSuffix(name, "Principal") {
				values[i] = c.principal(v)
			} else {
				values[i] = c.expand(v)
			}
		}
		s[name] = values
		if strings.HasSuffix(name, "Principal") {
			s[name] = map[string]any{"AWS": values}
		}
		return at + 1
	}
	resource := kind == "key" || kind == "trust"
	for i := element("Action", 1); i < len(w); {
		switch w[i] {
		case "on":
			i = element("Resource", i+1)
		case "to":
			i = element("Principal", i+1)
		case "if", "and":
			conditions, _ := s["Condition"].(map[string]any)
			if conditions == nil {
				conditions = make(map[string]any)
				s["Condition"] = conditions
			}
			keys, _ := conditions[w[i+1]].(map[string]any)
			if keys == nil {
				keys = make(map[string]any)
				conditions[w[i+1]] = keys
			}
			keys[w[i+2]] = strings.Split(c.expand(w[i+3]), "|")
			i += 4
		default:
			panic("the corpus has a statement that cannot be read: " + text)
		}
	}
	if s["Resource"] == nil && s["NotResource"] == nil && kind != "trust" {
		s["Resource"] = "*"
	}
	if resource && s["Principal"] == nil && s["NotPrincipal"] == nil {
		s["Principal"] = map[string]any{"AWS": rootOf(owner)}
	}
	return s
}

// policies are the documents of a decision. A key without a policy of its own has the default one.
func (d *decision) policies(c *cast) map[string]string {
	docs := make(map[string]string)
	for _, kind := range []string{"identity", "group", "boundary", "session", "key", "trust", "guardrail", "onlyguardrail"} {
		docs[kind] = c.document(kind, d.all(kind))
	}
	if docs["key"] == "" {
		docs["key"] = c.document("key", []string{"Allow kms:* to account"})
	}
	return docs
}

// pairs are the values of a family of condition keys by what follows its name.
func (d *decision) pairs(c *cast, family string) map[string]string {
	pairs := make(map[string]string)
	for key, values := range d.context {
		if name, ok := strings.CutPrefix(key, family); ok {
			pairs[name] = c.expand(values[0])
		}
	}
	return pairs
}

// TestDecisions decides every line of the corpus in three ways: by the policy engine alone, by a real call, and by the simulator.
func TestDecisions(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long under the race detector and has no concurrency of its own; make test runs it")
	}
	corpus := readCorpus(t)
	if len(corpus) < 500 {
		t.Errorf("the corpus has %d decisions", len(corpus))
	}
	l := newCorpusLab(t)
	guarded := func(d *decision) bool { return d.has("guardrail", "onlyguardrail") }
	take := func(n int, d *decision) {
		c := l.stage(n, d)
		if c == nil {
			return
		}
		if got := d.byEngine(t, &c.cast); got != d.want {
			t.Errorf("%s\n\tthe engine: %s", d.where, got)
		}
		if guarded(d) {
			defer l.guard(d, c)()
		}
		if got := l.byCall(d, c); got != d.want && !(got == "denied" && d.want != "allowed") {
			t.Errorf("%s\n\ta real call: %s", d.where, got)
		}
		if why := d.notSimulated(); why != "" {
			return
		}
		l.simulated.Add(1)
		if got := l.bySimulation(d, c); got != d.want {
			t.Errorf("%s\n\tthe simulator: %s", d.where, got)
		}
	}
	l.each(corpus, func(n int, d *decision) {
		if !guarded(d) {
			take(n, d)
		}
	})
	for n, d := range corpus { // one after the other: a guard rail is over everybody
		if guarded(d) {
			take(n+1, d)
		}
	}
	t.Logf("%d decisions, %d of them simulated too", len(corpus), l.simulated.Load())
}
