package policy

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/work"
)

// TestExplain: every statement of every policy is accounted for, element by element.
func TestExplain(t *testing.T) {
	req := onKey(user(accountK, "alice"), "kms:Encrypt").keyPolicy(keyPolicyOf(t, toAccountK+`,
		{"Sid": "inert", "Effect": "Deny", "Principal": "*", "Action": "kms:*"},
		{"Sid": "net", "Effect": "Deny", "Principal": "*", "Action": "kms:*", "Resource": "*", "Condition": {"NotIpAddress": {"aws:SourceIp": ["192.0.2.0/24"]}, "Null": {"aws:SourceVpce": true}}}`))
	req.identity(identityOf(t, allowOther), identityOf(t, allowUse)).with("aws:SourceIp=192.0.2.7")
	x := Explain(req)
	if !x.Decision.Allowed() || x.Decision.PolicyType != IdentityBasedPolicy || x.Decision.Policy != 1 {
		t.Errorf("%+v", x.Decision)
	}
	want := []StatementResult{
		{PolicyType: IdentityBasedPolicy, Policy: 0, Effect: Allow, Principal: true, Resource: true, Condition: true},
		{PolicyType: IdentityBasedPolicy, Policy: 1, Effect: Allow, Principal: true, Action: true, Resource: true, Condition: true, Matches: true},
		{PolicyType: ResourceBasedPolicy, Statement: 0, Effect: Allow, Principal: true, Action: true, Resource: true, Condition: true, Matches: true, Delegates: true},
		{PolicyType: ResourceBasedPolicy, Statement: 1, Sid: "inert", Effect: Deny, Inert: true, Principal: true, Condition: true},
		{PolicyType: ResourceBasedPolicy, Statement: 2, Sid: "net", Effect: Deny, Principal: true, Action: true, Resource: true},
	}
	if len(x.Statements) != len(want) {
		t.Fatalf("%d statements", len(x.Statements))
	}
	for i, s := range x.Statements {
		conditions := s.Conditions
		s.Conditions = nil
		if got, wanted := s, want[i]; !equalResults(got, wanted) {
			t.Errorf("statement %d: %+v\nwant %+v", i, got, wanted)
		}
		if s.Sid != "net" {
			continue
		}
		if len(conditions) != 2 || conditions[0].Operator != "NotIpAddress" || conditions[0].Key != "aws:SourceIp" || conditions[0].Holds ||
			strings.Join(conditions[0].Policy(), "") != "192.0.2.0/24" || strings.Join(conditions[0].Request(), "") != "192.0.2.7" ||
			!conditions[1].Holds || !conditions[1].Absent {
			t.Errorf("conditions: %+v", conditions)
		}
	}
	var asked []string
	for _, s := range x.Steps {
		asked = append(asked, s.Question)
	}
	if len(asked) != 3 || !strings.Contains(asked[2], "account") || !x.Steps[2].Holds || x.Steps[1].Holds {
		t.Errorf("steps: %+v", x.Steps)
	}
}

func equalResults(a, b StatementResult) bool {
	a.Conditions, b.Conditions = nil, nil
	return a.PolicyType == b.PolicyType && a.Policy == b.Policy && a.Statement == b.Statement && a.Sid == b.Sid && a.Effect == b.Effect &&
		a.Inert == b.Inert && a.Principal == b.Principal && a.Action == b.Action && a.Resource == b.Resource && a.Condition == b.Condition &&
		a.Delegates == b.Delegates && a.Matches == b.Matches
}

// TestExplainAfterDenial: the explanation of a request that was denied early has the statements of all policies, each condition with what it
// compared, and the questions of the algorithm up to the answer.
func TestExplainAfterDenial(t *testing.T) {
	conditions := `"Condition": {"StringEquals": {"aws:userid": ["1", "2"], "aws:username": "a"}, "ForAnyValue:StringLike": {"kms:ResourceAliases": "*"}}`
	deny := `{"Sid": "d", "Effect": "Deny", "Action": "*", "Resource": "*"},{"Effect": "Deny", "Action": "*", "Resource": "*", ` + conditions + `}`
	req := scene{caller: session(accountK, "app", "s1"), key: toApp + "," + toAccountK, identity: deny, boundary: allowUse, session: allowOther, cap: allowUse, endpoint: toAll}.request(t)
	req.Context = answers(func(k *Key) Values {
		switch k.ID {
		case KeyResourceAliases:
			return Void()
		case KeyUserID:
			return One("2")
		}
		return Absent()
	})
	var got []string
	x := Explain(req)
	for _, s := range x.Statements {
		line := fmt.Sprint(s.PolicyType, " ", s.Policy, s.Statement, s.Sid, " ", s.Effect, s.Principal, s.Action, s.Resource, s.Condition, s.Delegates, s.Matches)
		for _, c := range s.Conditions {
			line += fmt.Sprint(" ", c.Operator, " ", c.Key, c.Policy(), c.Request(), c.Absent, c.Void, c.Holds)
		}
		got = append(got, line)
	}
	want := []string{
		"VPC endpoint policy 0 0 Allow true true true true false true",
		"service control policy 0 0 Allow true true true true false true",
		"identity-based policy 0 0d Deny true true true true false true",
		"identity-based policy 0 1 Deny true true true false false false StringEquals aws:userid[1 2] [2] false false true StringEquals aws:username[a] [] true false false " +
			"ForAnyValue:StringLike kms:ResourceAliases[*] [] false true true",
		"permissions boundary 0 0 Allow true true true true false true",
		"session policy 0 0 Allow true false true true false false",
		"resource-based policy 0 0 Allow true true true true false true",
		"resource-based policy 0 1 Allow true true true true true true",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s\nwant %s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if d := x.Decision; d.Outcome != ExplicitDeny || d.PolicyType != IdentityBasedPolicy || d.Sid != "d" || len(x.Steps) > 0 {
		t.Errorf("%+v, %v", d, x.Steps)
	}
	const (
		endpoint, guard = "endpoint policy allows", "guard rail allows"
		own             = "identity policies allow, boundary and session policies included"
		direct, account = "resource policy names the caller", "resource policy names the caller's account"
	)
	alice := user(accountK, "alice")
	for _, c := range []struct {
		s    scene
		want []Step
	}{
		{scene{caller: alice, key: toAlice}, []Step{{own, false}, {direct, true}, {account, false}}},
		{scene{caller: alice, key: toAccountK, identity: allowUse, endpoint: toAll, cap: allowAll}, []Step{{endpoint, true}, {guard, true}, {own, true}, {direct, false}, {account, true}}},
		{scene{caller: alice, key: toAlice, cap: allowOther}, []Step{{guard, false}}},
		{scene{caller: alice, key: toApp, endpoint: toApp}, []Step{{endpoint, false}, {own, false}, {direct, false}, {account, false}}},
	} {
		if x := Explain(c.s.request(t)); !slices.Equal(x.Steps, c.want) {
			t.Errorf("%v, want %v", x.Steps, c.want)
		}
	}
}

func TestExplainGrants(t *testing.T) {
	alice := user(accountK, "alice")
	g := func(id, to string, ops ...string) *Grant {
		return &Grant{ID: id, KeyARN: keyARN, Grantee: grantee(t, to), Operations: operations(t, ops...)}
	}
	req := onKey(alice, "kms:Encrypt").keyPolicy(keyPolicyOf(t, toXRole))
	req.Grants = grants(g("a", alice.ARN, "Decrypt"), g("b", accountX, "Encrypt"), g("c", alice.ARN, "Encrypt"))
	x := Explain(req)
	want := []GrantResult{{"a", false, false}, {"b", true, false}, {"c", true, true}}
	if len(x.Grants) != 3 || x.Grants[0] != want[0] || x.Grants[1] != want[1] || x.Grants[2] != want[2] || x.Decision.Grant.ID != "c" {
		t.Errorf("%+v", x)
	}
}

// TestNoAllocations: the common requests cost no garbage.
func TestNoAllocations(t *testing.T) {
	testutil.OnlyComputes(t)
	for name, req := range map[string]*Request{"root": encryptByRoot(t), "user": encryptByUser(t), "conditions": manyStatements(t)} {
		if !decide(t, req).Outcome.isAllowed() {
			t.Errorf("%s: refused", name)
		}
		req.Work = new(work.Budget)
		if n := testing.AllocsPerRun(100, func() { *req.Work = work.New(t.Context()); Decide(req) }); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func (o Outcome) isAllowed() bool { return o == Allowed }

// TestConcurrentUse shares one compiled policy and request between goroutines; the race detector watches.
func TestConcurrentUse(t *testing.T) {
	req := manyStatements(t)
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for range 20 {
				if d := Decide(req); !d.Allowed() {
					t.Error(d)
				}
				Explain(req)
			}
		})
	}
	group.Wait()
}
