package node

import (
	"cmp"
	"flag"
	"fmt"
	"go/format"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/api/xksproxy"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/service/secrets"
)

var writeManual = flag.Bool("write-manual", false, "write what is made of the rows' effects instead of comparing it")

const writeEffects = "go test ./internal/server/node -run TestEffects -write-manual"

// TestEffects goes through the rows of all tables. Each must be classified, and the files that are
// made of their effects must be up to date.
func TestEffects(t *testing.T) {
	t.Parallel()
	d := declaredEffects(t)
	holdFile(t, "internal/base/effect/table.go", d.goTable())
	holdFile(t, "api/console/web/effects.js", d.consoleTable())
	holdFile(t, "docs/reference/effects.md", d.manual())
}

// declared is what the rows of all tables declare.
type declared struct {
	t       *testing.T
	events  map[effect.Event]effect.Set
	actions map[string]effect.Set
	leads   map[string]effect.Lead
}

func declaredEffects(t *testing.T) *declared {
	d := &declared{t, map[effect.Event]effect.Set{}, map[string]effect.Set{}, map[string]effect.Lead{}}
	for _, op := range slices.Concat(api.Operations(), api.Additions()) {
		d.event(audit.EventSourceKMS, op.Name, op.Effects)
		d.writes(op.Name, op.Effects, op.Class == api.Write)
	}
	// Each server makes this row for its own audit log. See TestServedRowsAreKnown in package api.
	d.event(audit.EventSourceKMS, "ExplainRefusal", effect.ReadsMetadata)
	for _, op := range api.Operations() {
		d.kmsActions(op)
	}
	for _, op := range api.Additions() {
		if op.Permissions != nil { // the others need only permissions of other rows
			d.kmsActions(op)
		}
	}
	for _, action := range secrets.Actions() {
		d.action(string(action), action.Effects())
		d.leads[string(action)] = action.Lead()
	}
	for _, service := range []*query.API{iam.API(), sts.API()} {
		for name, op := range service.Operations {
			d.event(service.Source, name, op.Effects)
			d.action(op.Permission(), op.Effects)
			d.leads[op.Permission()] = op.Lead
			d.writes(name, op.Effects, op.Write)
		}
	}
	for _, service := range new(Node).services() {
		for name, op := range service.Operations {
			d.event(service.Source, name, op.Effects)
			if !op.Unrestricted {
				action := cmp.Or(op.Permission, service.Service+":"+name)
				d.action(action, op.Effects)
				d.leads[action] = cmp.Or(d.leads[action], op.Lead)
			}
		}
	}
	for _, op := range operator.All() {
		d.event("trent.amazonaws.com", op.Action, op.Effects)
		d.action(operator.ActionPrefix+op.Action, op.Effects)
		if get := strings.HasPrefix(op.Pattern, "GET "); get != op.ReadOnly() {
			t.Errorf("%s declares %v, want ReadsMetadata for GET and for no other method", op.Pattern, op.Effects)
		}
	}
	for _, protocol := range []map[effect.Event]effect.Set{kmip.Events(), vault.Events(), xksproxy.Events()} {
		for e, effects := range protocol {
			d.event(e.Source, e.Name, effects)
		}
	}
	return d
}

func (d *declared) kmsActions(op *api.Operation) {
	if op.Permissions == nil {
		d.action("kms:"+op.Name, op.Effects)
		d.leads["kms:"+op.Name] = op.Lead
	} else {
		d.leads["kms:"+op.Permissions[0]] = op.Lead
	}
	for _, name := range op.Permissions {
		d.action("kms:"+name, op.Effects)
	}
	for _, p := range op.Further {
		if p.Name != "" { // the region needs it for an event of its own
			d.action("kms:"+p.Name, effect.OfEvent(audit.EventSourceKMS, p.Name))
		}
	}
}

func (d *declared) check(row string, effects effect.Set) {
	if effects == 0 || effects.Has(effect.ReadsMetadata) && effects != effect.ReadsMetadata {
		d.t.Errorf("%s declares the effects %v, want ReadsMetadata alone, or others: see package effect", row, effects)
	}
}

func (d *declared) writes(row string, effects effect.Set, write bool) {
	if effects.ReadOnly() == write {
		d.t.Errorf("%s declares the effects %v, but its row says of a change: %t", row, effects, write)
	}
}

// event adds a row. Rows that record the same event differ at most in that one stores a login.
func (d *declared) event(source, name string, effects effect.Set) {
	e := effect.Event{Source: source, Name: name}
	d.check(source+" "+name, effects)
	if other, shared := d.events[e]; shared && other != effects && other^effects != effect.Changes|effect.Transient {
		d.t.Errorf("%v has the effects %v in one table and %v in another, want the same", e, other, effects)
	}
	d.events[e] |= effects
}

func (d *declared) action(name string, effects effect.Set) {
	d.check(name, effects)
	d.actions[name] |= effects
	if d.actions[name] != effect.ReadsMetadata {
		d.actions[name] &^= effect.ReadsMetadata
	}
}

// bySource calls f for each source that has events with any of some effects, in order.
func (d *declared) bySource(some effect.Set, f func(source string, names []string)) {
	found := map[string][]string{}
	for e, effects := range d.events {
		if effects.Has(some) {
			found[e.Source] = append(found[e.Source], e.Name)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(found)) {
		slices.Sort(found[source])
		f(source, found[source])
	}
}

func (d *declared) goTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "// Code generated by '%s'. DO NOT EDIT.\n\npackage effect\n\n", writeEffects)
	b.WriteString("var actions = index([]row[string]{\n")
	for _, action := range slices.Sorted(maps.Keys(d.actions)) {
		fmt.Fprintf(&b, "{%q, %v},\n", action, d.actions[action])
	}
	b.WriteString("})\n\nvar leads = []actionLead{\n")
	for _, action := range slices.Sorted(maps.Keys(d.leads)) {
		if lead := d.leads[action]; lead != "" {
			fmt.Fprintf(&b, "{%q, %s},\n", action, lead)
		}
	}
	b.WriteString("}\n\nvar calls = index([]row[Event]{\n")
	d.bySource(^effect.Set(0), func(source string, names []string) {
		for _, name := range names {
			fmt.Fprintf(&b, "{Event{%q, %q}, %v},\n", source, name, d.events[effect.Event{Source: source, Name: name}])
		}
	})
	text, err := format.Source([]byte(b.String() + "})\n"))
	if err != nil {
		d.t.Fatal(err)
	}
	return string(text)
}

func (d *declared) consoleTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "// Code generated by '%s'. DO NOT EDIT.\n\n", writeEffects)
	b.WriteString("/**\n * The events that only read metadata, by their source.\n * @type {Record<string, string[]>}\n */\n")
	b.WriteString("// prettier-ignore\nexport const readsMetadata = {\n")
	d.bySource(effect.ReadsMetadata, func(source string, names []string) {
		fmt.Fprintf(&b, "  '%s': [\n    '%s',\n  ],\n", source, strings.Join(names, "',\n    '"))
	})
	return b.String() + "};\n"
}

const effectsHead = `# What operations do

<!-- Generated: ` + writeEffects + ` -->

Every operation of every protocol declares its effects. This page lists those to watch in the
[audit log](audit.md), by the first part of ~eventSource~ and by ~eventName~. Calls of Vault's API are recorded
as ~kms~, its logins as ~sts~.
`

func (d *declared) manual() string {
	var b strings.Builder
	b.WriteString(effectsHead)
	for _, section := range []struct {
		effects effect.Set
		title   string
	}{
		{effect.ReleasesPlaintext, "Releases plaintext or a secret"},
		{effect.Exports, "Hands out wrapped key material"},
		{effect.IssuesCredential, "Issues a credential"},
		{effect.ChangesRights, "Changes rights"},
		{effect.Destroys, "Destroys"},
		{effect.AddsMaterial, "Adds key material or a secret's value"},
	} {
		fmt.Fprintf(&b, "\n## %s\n\n| source | operations |\n|---|---|\n", section.title)
		d.bySource(section.effects, func(source string, names []string) {
			service, _, _ := strings.Cut(source, ".")
			fmt.Fprintf(&b, "| ~%s~ | %s |\n", service, strings.Join(names, ", "))
		})
	}
	return strings.ReplaceAll(b.String(), "~", "`")
}

// holdFile compares a file of the repository with what it should be, or writes it.
func holdFile(t *testing.T, path, want string) {
	t.Helper()
	if *writeManual {
		if err := os.WriteFile("../../../"+path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile("../../../" + path); err != nil || string(got) != want {
		t.Errorf("%s is not what the rows declare (%v): run '%s'", path, err, writeEffects)
	}
}
