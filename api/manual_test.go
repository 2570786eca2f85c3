package api_test

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

var writeManual = flag.Bool("write-manual", false, "write what is made of the operations' rows instead of comparing it")

// TestManual checks that everything that is generated from the operations' rows is up to date: the permissions that the policy engine
// knows, and pages of the manual.
func TestManual(t *testing.T) {
	holdPage(t, "../region/policy/permissiontable.go", func(string) string { return permissionTable(t) })
	l := newReferenceLab(t)
	holdPage(t, "../docs/reference/operations-reference.md", func(string) string { return l.manual() })
	holdPage(t, "../docs/reference/differences.md", func(page string) string {
		for _, table := range []struct{ name, text string }{{"operations", compatibility()}, {"differences", differingOperations()}} {
			begins := "<!-- " + table.name + ": go test ./api -run TestManual -write-manual -->\n"
			before, rest, _ := strings.Cut(page, begins)
			_, after, found := strings.Cut(rest, tableEnds)
			if !found {
				t.Fatalf("docs/reference/differences.md has no %q and %q", begins, tableEnds)
			}
			page = before + begins + table.text + tableEnds + after
		}
		return page
	})
}

const tableEnds = "<!-- end -->\n"

// differingOperations is the table of single operations that differ from AWS; operations with the same difference share a line.
func differingOperations() string {
	var b strings.Builder
	b.WriteString("\n| operation | here |\n|---|---|\n")
	names, texts := make(map[string][]string), []string{}
	for _, op := range api.Operations() {
		if op.Differs == "" {
			continue
		}
		if names[op.Differs] == nil {
			texts = append(texts, op.Differs)
		}
		names[op.Differs] = append(names[op.Differs], op.Name)
	}
	slices.SortFunc(texts, func(a, b string) int { return strings.Compare(names[a][0], names[b][0]) })
	for _, text := range texts {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names[text], ", "), text)
	}
	b.WriteString("\n")
	return b.String()
}

// holdPage compares a page with what it should be, or writes it.
func holdPage(t *testing.T, path string, made func(page string) string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil && !*writeManual {
		t.Fatal(err)
	}
	want := made(string(page))
	switch {
	case string(page) == want:
	case *writeManual:
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is not what the operations' rows say: run 'go test ./api -run TestManual -write-manual'", path)
	}
}

// compatibility is the table of the KMS operations.
func compatibility() string {
	var b strings.Builder
	b.WriteString("\n| area | operations |\n|---|---|\n")
	for _, area := range api.Areas() {
		var names []string
		for _, op := range area.Operations {
			names = append(names, op.Name)
		}
		fmt.Fprintf(&b, "| %s | %s |\n", area.Name, strings.Join(names, ", "))
	}
	if missing := api.Unsupported(); len(missing) > 0 {
		fmt.Fprintf(&b, "| not yet there | %s |\n", strings.Join(missing, ", "))
	}
	b.WriteString("\n")
	return b.String()
}

const manualHead = `# Operations

Every operation of the KMS API, as this version performs it. The page is made of the operations' declarations and held to them by a test.

- **Permission** is the action that policies allow or deny, and on what. An operation may need several.
- **Conditions** are the condition keys that policies can use for it, beside the global ones (aws:). Those of every key are kms:CallerAccount,
  kms:KeyOrigin, kms:KeySpec, kms:KeyUsage, kms:MultiRegion, kms:MultiRegionKeyType, kms:ResourceAliases and kms:ViaService.
- **Key states** are those in which the operation works; in others it answers the exception of the state.
- **Quota** is the request quota that a call counts against, with AWS's rate in requests a second. Quotas are off unless they are configured.
- **Limits** are those of the request's members: characters of texts, bytes of blobs, items of lists.
- **Errors** are those that the operation can answer beside AccessDeniedException, ValidationException, ThrottlingException and the errors of
  signatures, which all can.
- **Record** is what the audit log shows of request and answer.

`

// manual is the page of all operations.
func (l *referenceLab) manual() string {
	var b strings.Builder
	b.WriteString(manualHead)
	for _, area := range api.Areas() {
		var names []string
		for _, op := range area.Operations {
			names = append(names, fmt.Sprintf("[%s](#%s)", op.Name, strings.ToLower(op.Name)))
		}
		fmt.Fprintf(&b, "%s: %s\n\n", area.Name, strings.Join(names, ", "))
	}
	for _, area := range api.Areas() {
		fmt.Fprintf(&b, "## %s\n\n", area.Name)
		for _, op := range area.Operations {
			fmt.Fprintf(&b, "### %s\n\n| | |\n|---|---|\n", op.Name)
			for _, row := range l.describe(op) {
				if row[1] != "" {
					fmt.Fprintf(&b, "| %s | %s |\n", row[0], strings.ReplaceAll(row[1], "|", `\|`))
				}
			}
			b.WriteString("\n")
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func (l *referenceLab) describe(op *api.Operation) [][2]string {
	permissions, conditions := l.permissions(op.Name)
	return [][2]string{
		{"Permission", permissions}, {"Conditions", conditions}, {"Key", keyOf(op)}, {"Key states", statesOf(op)}, {"Quota", quotaOf(op)},
		{"Limits", limitsOf(api.MembersIn(op))}, {"Errors", errorsOf(op.Errors)}, {"Record", recordOf(op)}, {"Not as in AWS", op.Differs},
	}
}

// ofEveryKey are the condition keys that every operation on a key has.
var ofEveryKey = []string{
	"kms:CallerAccount", "kms:KeyOrigin", "kms:KeySpec", "kms:KeyUsage", "kms:MultiRegion", "kms:MultiRegionKeyType", "kms:ResourceAliases", "kms:ViaService",
}

// permissions are the actions that the operation asks for, and the condition keys that exist for them.
func (l *referenceLab) permissions(operation string) (actions, conditions string) {
	l.t.Helper()
	var asked, exist []string
	err := l.ask("kms", operation, func(q api.Question) {
		on := ""
		if of := resourceOf(q.ARN); of != "" {
			on = " on the " + of
		}
		if text := "`" + q.Action + "`" + on; !slices.Contains(asked, text) {
			asked = append(asked, text)
		}
		for _, key := range l.keys {
			if strings.HasPrefix(key, "kms:") && !slices.Contains(exist, key) && present(l.t, q.Request, key) {
				exist = append(exist, key)
			}
		}
	})
	if err != nil {
		l.t.Errorf("%s: %v", operation, err)
	}
	slices.Sort(exist)
	var parts []string
	if !slices.ContainsFunc(ofEveryKey, func(key string) bool { return !slices.Contains(exist, key) }) {
		parts = append(parts, "those of every key")
		exist = slices.DeleteFunc(exist, func(key string) bool { return slices.Contains(ofEveryKey, key) })
	}
	if len(exist) > 0 {
		parts = append(parts, "`"+strings.Join(exist, "` `")+"`")
	}
	return strings.Join(asked, ", "), strings.Join(parts, ", ")
}

func keyOf(op *api.Operation) string {
	if len(op.States.States()) == 0 {
		return ""
	}
	text := "by id or ARN"
	if op.Aliases {
		text = "by id, ARN or alias"
	}
	if op.CrossAccount {
		text += "; also of other accounts"
	}
	if op.Usage != "" {
		text += "; usage `" + string(op.Usage) + "`"
	}
	return text
}

func statesOf(op *api.Operation) string {
	works := op.States.States()
	if len(works) == len(shape.KeyState("").Enum()) {
		return "all"
	}
	var names []string
	for _, state := range works {
		names = append(names, string(state))
	}
	return strings.Join(names, ", ")
}

func quotaOf(op *api.Operation) string {
	var parts []string
	if op.Rate > 0 {
		parts = append(parts, fmt.Sprintf("%s request rate, %v", op.Name, op.Rate))
	}
	if also := map[api.Quota]string{
		api.QuotaOfKeys: "the shared one of the key's type", api.QuotaOfPair: "that of the key pair's spec",
		api.QuotaOfSymmetric: "the shared one of symmetric keys", api.QuotaOfChanges: "changes of one key",
	}[op.Quota]; also != "" {
		parts = append(parts, also)
	}
	return strings.Join(parts, "; ")
}

// limitsOf are the members of a request with their bounds; required ones are marked.
func limitsOf(members []awsjson.Member) string {
	var parts []string
	for _, m := range members {
		if m.Hidden {
			continue
		}
		text := "`" + m.Name + "`"
		if m.Required {
			text += "*"
		}
		c := m.Constraint
		switch low, high := c.Min != shape.Unbounded && c.Min > 0, c.Max != shape.Unbounded; {
		case m.Kind == "Boolean" || m.Kind == "Structure" || m.Kind == "Timestamp" || len(c.Enum) > 0:
		case low && high && c.Min == c.Max:
			text += fmt.Sprintf(" %d", c.Max)
		case low && high:
			text += fmt.Sprintf(" %d–%d", c.Min, c.Max)
		case high:
			text += fmt.Sprintf(" ≤ %d", c.Max)
		case low:
			text += fmt.Sprintf(" ≥ %d", c.Min)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

func errorsOf(codes []fault.Code) string {
	var names []string
	for _, code := range codes {
		names = append(names, code.Name())
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func recordOf(op *api.Operation) string {
	request := "no parameters"
	if len(op.Request) > 0 {
		request = "`" + strings.Join(namesOf(op.Request), "` `") + "`"
	}
	switch op.Response {
	case api.RespondKeyARN:
		return request + "; answer: the key's ARN"
	case api.RespondOutput, api.RespondOutputAndKey:
		return request + "; answer: `" + strings.Join(op.Output, "` `") + "`"
	}
	return request
}

// namesOf are members as the request calls them, without what the record does.
func namesOf(members []string) (names []string) {
	for _, m := range members {
		name, _, _ := strings.Cut(m, "=")
		names = append(names, name)
	}
	return names
}
