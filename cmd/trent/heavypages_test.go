package main

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/cli/iamcmd"
	"github.com/trentkms/trent/region/work"
)

// TestPagesEndEarly: what is more than one request may answer comes in pages that leave nothing out, and what cannot be divided is refused
// with IAM's own error.
func TestPagesEndEarly(t *testing.T) {
	l := newHeavyLab(t)
	t.Run("account", func(t *testing.T) {
		seen, pages, marker := make(map[string]int), 0, ""
		for more := true; more; pages++ {
			values := []string{"MaxItems", all, "Filter.member.1", "Role"}
			if marker != "" {
				values = append(values, "Marker", marker)
			}
			answer := l.iam("GetAccountAuthorizationDetails", values...)
			if len(answer) > work.Bytes+work.Bytes/4 {
				t.Errorf("page %d has %d bytes", pages, len(answer))
			}
			for _, rest := range strings.Split(answer, "<RoleName>")[1:] {
				name, _, _ := strings.Cut(rest, "<")
				seen[name]++
			}
			marker = fromXML(answer, "Marker")
			if more = fromXML(answer, "IsTruncated") == "true"; more != (marker != "") {
				t.Fatalf("truncated %v with marker %q", more, marker)
			}
		}
		for i := range 20 {
			if name := fmt.Sprintf("r%02d", i); seen[name] != 1 {
				t.Errorf("%s comes %d times", name, seen[name])
			}
		}
		if pages < 2 {
			t.Error("all roles are in one answer")
		}
	})
	t.Run("simulation", func(t *testing.T) {
		args := []string{"iam", "simulate", "--principal", "arn:aws:iam::111122223333:user/heavy"}
		actions, err := iamcmd.ActionsOf([]string{"kms:*Key*"})
		if err != nil {
			t.Fatal(err)
		}
		const n = 60
		for i := range n {
			args = append(args, "--resource", fmt.Sprintf("arn:aws:kms:us-east-1:111122223333:key/%d", i))
		}
		args = append(args, "--action", strings.Join(actions, ","))
		out, err := l.Trent(l.ID, l.Secret, args...)
		if !errors.Is(err, iamcmd.ErrNotAllowed) { // the keys do not exist
			t.Fatalf("%v: %.400s", err, out)
		}
		seen := make(map[string]bool)
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, "kms:") {
				seen[line] = true
			}
		}
		if len(seen) != n*len(actions) {
			t.Errorf("%d results", len(seen))
		}
	})
	t.Run("too large", func(t *testing.T) {
		document := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[` + strings.Repeat(`"*",`, 33_500) + `"*"],"Resource":"*"}}`
		status, answer := l.call(l.root, "iam", "SimulateCustomPolicy", simulationOf("kms:Encrypt", document, document))
		if status != http.StatusInternalServerError || fromXML(answer, "Code") != "PolicyEvaluation" {
			t.Errorf("%d %.400s", status, answer)
		}
	})
}

// TestHeaviestPolicies simulates documents of one kind of value each, from the largest that a request holds down to the first that is accepted:
// compiling them is within the bounds as well, and what is beyond is refused with IAM's own error.
func TestHeaviestPolicies(t *testing.T) {
	if testing.Short() {
		t.Skip("one process measures its memory, which the race detector multiplies")
	}
	l := newHeavyLab(t)
	const largest = 240_000
	start, end := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Resource":"*","Action":`, `}}`
	values := start + `"*","Condition":{"StringLike":{"aws:UserAgent":[`
	for _, c := range []struct{ name, before, unit, after string }{
		{"actions", start + `[`, `"*",`, `"*"]}}`},
		{"values", values, `"a",`, `"a"]}}` + end},
		{"values with wildcards", values, `"*?*",`, `"a"]}}` + end},
		{"one value of wildcards", values + `"`, `*?`, `"]}}` + end},
		{"one value of automata", values + `"`, `*a?`, `"]}}` + end},
		{"one long automaton", values + `"*`, `a?`, `*"]}}` + end},
		{"one value of variables", values + `"`, `${a}`, `"]}}` + end},
		{"statements", `{"Version":"2012-10-17","Statement":[`, allowAll + `,`, allowAll + `]}`},
	} {
		for size, accepted := largest, false; !accepted; size = size * 4 / 5 {
			document := c.before + strings.Repeat(c.unit, size/len(c.unit)) + c.after
			body := simulationOf("kms:Encrypt", document, document)
			in := heavy{body: func(*heavyLab) string { return body }}
			status, answer := l.call(l.user, "iam", "SimulateCustomPolicy", body)
			if accepted = status == http.StatusOK; !accepted {
				if in.refused = "PolicyEvaluation"; !strings.Contains(answer, in.refused) {
					t.Fatalf("%s: %d %.400s", c.name, status, answer)
				}
			}
			t.Logf("%s, %d bytes", c.name, size)
			l.measure("iam", "SimulateCustomPolicy", &in)
		}
	}
}

// simulationOf is a SimulateCustomPolicy of one action whose documents are written without escapes, so that as much as possible fits.
func simulationOf(action string, documents ...string) string {
	body := form("2010-05-08", "SimulateCustomPolicy", "ActionNames.member.1", action)
	for i, d := range documents {
		body += fmt.Sprintf("&PolicyInputList.member.%d=%s", i+1, d)
	}
	return body
}
