package inventory

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func entry(id string, m *region.KeyMetadata) access.KeyEntry {
	return access.KeyEntry{FoundKey: region.FoundKey{KeyID: id, KeyArn: "arn:aws:kms:eu-west-1:111122223333:key/" + id, KeyMetadata: m}, OutsideAccess: "None"}
}

func TestCycloneDXIsValid(t *testing.T) {
	now := time.Now()
	r, allStates := New(now), shape.KeyState("").Enum()
	for i, spec := range shape.KeySpec("").Enum() {
		r.AddKeys([]access.KeyEntry{entry(spec, &region.KeyMetadata{
			KeySpec: shape.KeySpec(spec), KeyUsage: "SIGN_VERIFY", KeyState: shape.KeyState(allStates[i%len(allStates)]), Origin: "EXTERNAL",
			CreationDate: now, ValidTo: shape.Some(now),
		})})
		want := strings.HasPrefix(spec, "RSA") || strings.HasPrefix(spec, "ECC") || spec == "SM2"
		if got := r.Keys[i].QuantumVulnerable; got == nil || *got != want {
			t.Errorf("%s is quantum vulnerable: %v, want %v", spec, got, want)
		}
	}
	hidden := entry("hidden", nil)
	hidden.Hidden = []string{"kms:DescribeKey"}
	r.AddKeys([]access.KeyEntry{hidden})
	r.AddNodes(&operator.AllFacts{Nodes: []*operator.Facts{{ID: "a", CertificateUntil: now}}, Silent: map[string]string{"b": "down"}}, &operator.Status{})
	if got := r.Omissions(); len(got) != 2 {
		t.Errorf("the omissions are %q, want the hidden key and the silent node", got)
	}

	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	const base = "http://cyclonedx.org/schema/"
	for _, name := range []string{"bom-1.6.schema.json", "spdx.schema.json", "jsf-0.82.schema.json"} {
		packed, err := os.ReadFile("testdata/" + name + ".gz")
		check(t, err)
		text, err := gzip.NewReader(bytes.NewReader(packed))
		check(t, err)
		doc, err := jsonschema.UnmarshalJSON(text)
		check(t, err)
		check(t, compiler.AddResource(base+name, doc))
	}
	schema, err := compiler.Compile(base + "bom-1.6.schema.json")
	check(t, err)
	validate := func(text string) error {
		doc, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		check(t, err)
		return schema.Validate(doc)
	}
	var full, empty strings.Builder
	check(t, r.CycloneDX(&full))
	check(t, validate(full.String()))
	if !strings.Contains(full.String(), `"notValidAfter"`) {
		t.Error("the bill has no certificate")
	}
	check(t, New(now).CycloneDX(&empty))
	check(t, validate(empty.String()))
	if validate(strings.Replace(full.String(), `"private-key"`, `"privateKey"`, 1)) == nil {
		t.Error("the schema accepts a type that it does not have")
	}
}

func TestTextStaysTextInCSV(t *testing.T) {
	for description, want := range map[string]string{
		`orders, "EU"`: `orders, "EU"`, "=1+1": "'=1+1", " @SUM(A1)": "' @SUM(A1)", "007": "'007", "a;=1\n -2": "a;'=1\n '-2", "Übung": "Übung",
	} {
		r, e := New(time.Now()), entry("k", &region.KeyMetadata{Description: description})
		e.Tags = []region.Tag{{TagKey: "+a", TagValue: "b"}}
		r.AddKeys([]access.KeyEntry{e})
		var b bytes.Buffer
		check(t, r.CSV(&b))
		rows, err := csv.NewReader(&b).ReadAll()
		check(t, err)
		if got := rows[1][3:5]; got[0] != want || got[1] != "'+a=b" {
			t.Errorf("the cells of %q are %q, want %q and '+a=b", description, got, want)
		}
	}
}
