package restore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/region"
)

func keyEvent(name, key, more string) string {
	return fmt.Sprintf(`"eventName":%q,"resources":[{"ARN":"arn:aws:kms:us-east-1:111122223333:key/%s"}]%s`, name, key, more)
}

func TestHistory(t *testing.T) {
	material := strings.Repeat("ab", 32)
	records := map[uint64]string{
		5:  keyEvent("DeleteKey", "before", ""),
		11: keyEvent("DeleteKey", "gone", ""),
		12: keyEvent("DeleteImportedKeyMaterial", "imported", `,"responseElements":{"keyMaterialId":"`+material+`"}`),
		13: keyEvent("DeleteExpiredKeyMaterial", "again", `,"serviceEventDetails":{"keyMaterialId":"`+material+`"}`),
		14: keyEvent("ImportKeyMaterial", "again", `,"responseElements":{"keyMaterialId":"`+material+`"}`),
		15: keyEvent("RevokeGrant", "k", `,"requestParameters":{"grantId":"g"}`),
		16: `"eventSource":"iam.amazonaws.com","eventName":"DeleteAccessKey","requestParameters":{"accessKeyId":"AKIA1"}`,
		17: keyEvent("PutKeyPolicy", "k", ""),
		18: keyEvent("CreateKey", "new", ""),
		19: keyEvent("DisableKey", "k", `,"errorCode":"AccessDenied"`),
		20: `"eventName":"RotateDomainKey","userAgent":"trent operator","eventType":"AwsServiceEvent"`,
		21: `"eventSource":"iam.amazonaws.com","eventName":"DetachUserPolicy"`,
		22: `"eventSource":"iam.amazonaws.com","eventName":"CreatePolicy"`,
		23: `"eventName":"ShareIdentities","userAgent":"trent operator","eventType":"AwsServiceEvent","serviceEventDetails":{"region":"eu-west-1","allow":"true"}`,
		24: `"eventName":"ShareIdentities","userAgent":"trent operator","eventType":"AwsServiceEvent","serviceEventDetails":{"region":"eu-west-1","allow":"false"}`,
		25: `"eventName":"DeleteRootAccessKey","userAgent":"trent operator","eventType":"AwsServiceEvent","serviceEventDetails":{"accessKeyId":"AKIA2"}`,
		26: `"eventName":"DeleteService","userAgent":"trent operator","eventType":"AwsServiceEvent","serviceEventDetails":{"service":"ssm","accessKeyId":"AKIA3"}`,
		// A client cannot hide a change by the name that it uses.
		27: `"eventSource":"iam.amazonaws.com","eventName":"DetachRolePolicy","userAgent":"trent operator","eventType":"AwsApiCall"`,
		28: `"eventName":"RemoveOperator","userAgent":"trent operator","eventType":"AwsServiceEvent","serviceEventDetails":{"operator":"ann","accessKeyId":"AKIA4"}`,
	}
	one, two := clitest.AuditLog(t, "n1", records), clitest.AuditLog(t, "n2", records)
	got, err := readHistory(t.Context(), []string{one, two}, 10)
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Gaps) != 0 {
		t.Errorf("gaps %v", got.Gaps)
	}
	if len(got.Keys) != 1 || got.Keys[0] != (fsm.KeyRef{Account: "111122223333", ID: "gone"}) {
		t.Errorf("deleted keys %v", got.Keys)
	}
	if len(got.Materials) != 1 || got.Materials[0].Key.ID != "imported" || fmt.Sprintf("%x", got.Materials[0].ID) != material {
		t.Errorf("deleted materials %v", got.Materials)
	}
	names := func(all []Change) (s string) {
		for _, c := range all {
			s += c.Event + " "
		}
		return s
	}
	if s := names(got.Revoked); s != "RevokeGrant DeleteAccessKey PutKeyPolicy RotateDomainKey DetachUserPolicy ShareIdentities DeleteRootAccessKey DeleteService DetachRolePolicy RemoveOperator " {
		t.Errorf("revoked: %s", s)
	}
	if s := names(got.Lost); s != "ImportKeyMaterial CreateKey CreatePolicy ShareIdentities " {
		t.Errorf("lost: %s", s)
	}
	if s := names(got.LostMaterial); s != "ImportKeyMaterial CreateKey " {
		t.Errorf("lost material: %s", s)
	}
	if s := string(got.Revoked[5].Request); s != `{"region":"eu-west-1","allow":"false"}` {
		t.Errorf("what an operator did: %s", s)
	}
	if string(got.Revoked[0].Request) != `{"grantId":"g"}` || got.Revoked[0].Time != time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) {
		t.Errorf("%+v", got.Revoked[0])
	}
	// The log of a node that joined after the snapshot proves nothing about earlier changes.
	if got, err := readHistory(t.Context(), []string{one}, 3); err != nil || len(got.Gaps) != 1 || !strings.Contains(got.Gaps[0], "reaches back") {
		t.Errorf("%+v, %v", got, err)
	}
	// Nor does one complete log replace a missing one: records that only the other node has may be missing.
	if got, err := readHistory(t.Context(), []string{one, t.TempDir()}, 10); err != nil || len(got.Gaps) != 1 || !strings.Contains(got.Gaps[0], "holds no audit log") {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := readHistory(t.Context(), []string{filepath.Join(t.TempDir(), "none")}, 3); err == nil {
		t.Error("a trail that is not there")
	}
}

// TestEveryOperatorEventIsDecided finds the region's own events in the product's source. Each must
// have its effects in package effect, which decide where the report lists it.
func TestEveryOperatorEventIsDecided(t *testing.T) {
	t.Parallel()
	for name, where := range operatorEventsInSource(t) {
		if effect.OfEvent(audit.EventSourceKMS, name) == 0 {
			t.Errorf("%s: declare the effects of %s in internal/base/effect/events.go", where, name)
		}
	}
	for name, want := range map[string]string{
		"PutGuardrail": "1 revoked, 0 lost", "CreateAccount": "0 revoked, 1 lost", "SaveSnapshot": "0 revoked, 0 lost",
		"OfALaterVersion": "1 revoked, 0 lost",
	} {
		var r record
		if err := json.Unmarshal(api.OperatorRecord("r", region.OperatorEvent{Name: name}), &r); err != nil {
			t.Fatal(err)
		}
		var h history
		h.add(&r)
		if got := fmt.Sprintf("%d revoked, %d lost", len(h.Revoked), len(h.Lost)); got != want {
			t.Errorf("the report of %s has %s, want %s", name, got, want)
		}
	}
}

// operatorEventsInSource returns where each name is given to an OperatorEvent or InternalEvent. It
// follows a name back through local variables and parameters to string literals, and fails if it
// finds none.
func operatorEventsInSource(t *testing.T) map[string]string {
	top, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		t.Fatal(err)
	}
	set := token.NewFileSet()
	var funcs []*ast.FuncDecl
	if err := filepath.WalkDir(string(bytes.TrimSpace(top)), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/testdata/") {
			return err
		}
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				funcs = append(funcs, f)
				continue
			}
			for n := range ast.Preorder(d) { // functions in tables, such as that of the operator API
				if f, ok := n.(*ast.FuncLit); ok {
					funcs = append(funcs, &ast.FuncDecl{Name: ast.NewIdent("_"), Type: f.Type, Body: f.Body})
				}
			}
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	last := func(e ast.Expr) string { s := types.ExprString(e); return s[strings.LastIndex(s, ".")+1:] }
	dir := func(n ast.Node) string { return filepath.Dir(set.Position(n.Pos()).Filename) }
	found := map[string]string{}
	var follow func(e ast.Expr, in *ast.FuncDecl) int
	// arguments follows what the callers of a function pass for one of its parameters.
	arguments := func(function string, of *ast.FuncType, param string, callers []*ast.FuncDecl) (names int) {
		var params []string
		for _, field := range of.Params.List {
			for _, name := range field.Names {
				params = append(params, name.Name)
			}
		}
		at := slices.Index(params, param)
		for _, caller := range callers {
			if at < 0 || !token.IsExported(function) && dir(caller) != dir(of) {
				continue
			}
			for n := range ast.Preorder(caller) {
				if call, ok := n.(*ast.CallExpr); ok && last(call.Fun) == function && at < len(call.Args) {
					names += follow(call.Args[at], caller)
				}
			}
		}
		return names
	}
	follow = func(e ast.Expr, in *ast.FuncDecl) (names int) {
		id, variable := e.(*ast.Ident)
		if !variable {
			for n := range ast.Preorder(e) {
				if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING {
					found[strings.Trim(text.Value, `"`)] = set.Position(text.Pos()).String()
					names++
				}
			}
		} else {
			names = arguments(in.Name.Name, in.Type, id.Name, funcs)
			for n := range ast.Preorder(in) {
				if a, ok := n.(*ast.AssignStmt); ok && len(a.Lhs) == 1 {
					if closure, ok := a.Rhs[0].(*ast.FuncLit); ok {
						names += arguments(last(a.Lhs[0]), closure.Type, id.Name, []*ast.FuncDecl{in})
					} else if types.ExprString(a.Lhs[0]) == id.Name {
						names += follow(a.Rhs[0], in)
					}
				}
			}
		}
		if names == 0 {
			t.Errorf("%s: name the event by a string literal, so that this test finds it", set.Position(e.Pos()))
		}
		return names
	}
	for _, f := range funcs {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.CompositeLit:
				if n.Type == nil || last(n.Type) != "OperatorEvent" && last(n.Type) != "InternalEvent" ||
					types.ExprString(n.Type) == "fsm.OperatorEvent" {
					continue
				}
				for _, field := range n.Elts {
					if kv, ok := field.(*ast.KeyValueExpr); ok && last(kv.Key) == "Name" {
						follow(kv.Value, f)
					}
				}
			case *ast.AssignStmt:
				if types.ExprString(n.Lhs[0]) == "ev.Name" {
					follow(n.Rhs[0], f)
				}
			}
		}
	}
	return found
}

// TestRevokes goes through all changes that clients can make. Those that take nothing away are listed here.
func TestRevokes(t *testing.T) {
	gives := []string{
		"CreateAccessKey", "CreateGroup", "CreateOpenIDConnectProvider", "CreatePolicy", "CreateRole", "CreateUser",
		"UpdateGroup", "UpdateRoleDescription", "CreateServiceSpecificCredential", "UploadSigningCertificate",
		"CreateInstanceProfile", "AddRoleToInstanceProfile",
		"CreateServiceLinkedRole", "ConnectCustomKeyStore", "CreateCustomKeyStore",
		"CreateAlias", "CreateGrant", "CreateKey", "EnableKey", "EnableKeyRotation", "ImportKeyMaterial", "ReplicateKey",
		"RotateKeyOnDemand", "UpdateKeyDescription", "UpdatePrimaryRegion",
		"DisableKeyRotation", "AddClientIDToOpenIDConnectProvider",
	}
	var writes []string
	for name, op := range iam.API().Operations {
		if op.Write {
			writes = append(writes, name)
		}
	}
	for _, op := range api.Operations() {
		if op.Class == api.Write {
			writes = append(writes, op.Name)
		}
	}
	for _, name := range writes {
		effects := effect.OfEvent(audit.EventSourceKMS, name)
		if iam.API().Operations[name] != nil {
			effects = effect.OfEvent(iam.API().Source, name)
		}
		if want := !slices.Contains(gives, name); revokes(effects) != want {
			t.Errorf("%s takes something away: %t, want %t", name, !want, want)
		}
	}
	for _, name := range gives {
		if !slices.Contains(writes, name) {
			t.Errorf("%s is no change that clients make", name)
		}
	}
}
