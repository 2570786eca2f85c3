package operator

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

var writeManual = flag.Bool("write-manual", false, "write the reference page instead of comparing it")

const referenceHead = `# Operator API reference

<!-- Generated: go test ./internal/service/operator -run TestReference -write-manual -->

[Operate remotely](../operations/operator-api.md) says who may call what. Paths are those of the admin socket. On a
listener they begin with ~/trent~, and requests are signed with Signature Version 4 for the service
~trent~. Bodies are JSON of at most 1 MiB. A query parameter that is a switch is on with any value.
*Irreversible* marks actions with requests under the [two-person rule](../operations/confirmations.md),
and *admits* those that are under it unless they come over the admin socket.

A success has status 200. A failure has the body ~{"error": "…"}~ and one of these:

| status | meaning |
|---|---|
| 400 | the request is wrong: malformed JSON, or an invalid value |
| 403 | the caller is unknown or may not do this |
| 404 | the path, or what the request names, does not exist |
| 409 | something has to be done first, such as a confirmation; commands exit with code 3 |
| 503 | any other failure; a change may still take effect |
`

// TestReference holds the reference page to the table.
func TestReference(t *testing.T) {
	const path = "../../../docs/reference/operator-reference.md"
	var b strings.Builder
	b.WriteString(referenceHead)
	sorted := slices.SortedFunc(slices.Values(All()), func(a, b *Operation) int {
		return cmp.Or(strings.Compare(a.Command, b.Command), strings.Compare(a.Action, b.Action))
	})
	for i, title := range []string{"Policies can allow", "Named operators only", "Admin socket only"} {
		fmt.Fprintf(&b, "\n## %s\n\n| action | command | request | body | response |\n|---|---|---|---|---|\n", title)
		for _, o := range sorted {
			if o.Level == Policy+Level(i) {
				b.WriteString(referenceLine(o))
			}
		}
	}
	want := strings.ReplaceAll(b.String(), "~", "`")
	if *writeManual {
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if diff := gocmp.Diff(want, string(got)); err != nil || diff != "" {
		t.Errorf("%s is out of date; run this test with -write-manual: %v (-want +got):\n%s", path, err, diff)
	}
}

func referenceLine(o *Operation) string {
	action, request, body := "~"+ActionPrefix+o.Action+"~", "~"+o.Pattern+"~", ""
	if o.Level == Socket {
		action = "~" + o.Action + "~" // no policy names it
	}
	if o.Irreversible != nil {
		action += ", irreversible"
	}
	if o.Admits {
		action += ", admits"
	}
	if o.Escalates != nil {
		action += ", [some requests](../operations/operator-api.md#what-no-policy-allows) by named operators only"
	}
	params, hasBody := o.params()
	separator := " with "
	for _, p := range params {
		if name := p.Tag.Get("query"); name != "" {
			request, separator = request+separator+"~"+name+"~", ", "
		}
	}
	if hasBody {
		body = describe(o.request)
	}
	return fmt.Sprintf("| %s | ~%s~ | %s | %s | %s |\n", action, o.Command, request, body, describe(o.response))
}

// describe names the members of a type's JSON, one level deep.
func describe(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[Stream]():
		return "a stream"
	case reflect.TypeFor[json.RawMessage]():
		return "that of the confirmed request"
	case reflect.TypeFor[[]byte]():
		return "a string, base64"
	}
	switch t.Kind() {
	case reflect.Pointer:
		return describe(t.Elem())
	case reflect.Slice:
		return "a list of " + describe(t.Elem())
	case reflect.Struct:
		var names []string
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && !f.Anonymous && name != "-" {
				names = append(names, cmp.Or(name, f.Name))
			}
		}
		return "~{" + strings.Join(names, ", ") + "}~"
	}
	return t.Kind().String()
}
