package kmip

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// manualTable returns the cells of the table whose first column has a heading.
func manualTable(t *testing.T, heading string) (rows [][]string) {
	page := string(testutil.Must(os.ReadFile("../../../docs/reference/kmip.md"))(t))
	_, table, _ := strings.Cut(page, "\n| "+heading+" |")
	table, _, _ = strings.Cut(table, "\n\n")
	for i, line := range strings.Split(table, "\n") {
		cells := strings.Split(strings.Trim(line, "|"), "|")
		for j := range cells {
			cells[j] = strings.Trim(cells[j], " `")
		}
		if i >= 2 {
			rows = append(rows, cells)
		}
	}
	return rows
}

// TestManual holds the tables of the reference to those of the code.
func TestManual(t *testing.T) {
	t.Parallel()
	var code, manual []string
	plainName := func(name string) string {
		return strings.ToLower(strings.NewReplacer(" ", "", "-", "").Replace(name))
	}
	for _, op := range operations() {
		needs := string(op.needs)
		if op.makes > 0 {
			needs = strings.TrimPrefix(needs+", "+string(secrets.CreateSecret), ", ")
		}
		code = append(code, plainName(op.name)+" needs "+strings.ReplaceAll(needs, "secrets:", ""))
	}
	for _, row := range manualTable(t, "operation") {
		for name := range strings.SplitSeq(row[0], ", ") {
			manual = append(manual, plainName(name)+" needs "+row[1])
		}
	}

	for _, k := range kinds {
		code = append(code, "object "+k.name)
	}
	for _, row := range manualTable(t, "object") {
		manual = append(manual, "object "+row[1])
	}

	setters := []string{never: "the server", atCreation: "the client, for a new object", always: "the client, also later"}
	for name, r := range rules {
		if r.since > 0 {
			name += fmt.Sprintf(" (1.%d)", r.since)
		}
		code = append(code, name+" by "+setters[r.set])
	}
	for _, row := range manualTable(t, "set by") {
		for name := range strings.SplitSeq(row[1], ", ") {
			manual = append(manual, name+" by "+row[0])
		}
	}
	slices.Sort(code)
	slices.Sort(manual)
	if diff := cmp.Diff(code, manual); diff != "" {
		t.Errorf("docs/reference/kmip.md differs from the code (-code +manual):\n%s", diff)
	}
}

// TestImplied: Locate and Export know every attribute that an object has without storing it.
func TestImplied(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		for _, a := range newObject("id", k).implied() {
			if !slices.Contains(impliedNames, a.Name) || rules[a.Name].set == never && !slices.Contains(derived, a.Name) {
				t.Errorf("%s of a %s is missing in impliedNames or derived", a.Name, k.name)
			}
		}
	}
}
