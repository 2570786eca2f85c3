package facts

import (
	"errors"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// TestAbsentKeys: a call has no values for what it is not about, and only its own issuer's claims.
func TestAbsentKeys(t *testing.T) {
	c := &Conditions{Target: &region.Target{}, Call: &region.Call{Caller: &region.Caller{Account: "1", Web: &region.WebIdentity{
		Provider: &fsm.OIDCProvider{URL: "ID.example"}, Claims: map[string][]string{"Sub": {"ann"}},
	}}}}
	for _, k := range []policy.Key{
		{ID: policy.KeyValidTo}, {ID: policy.KeyTrailingDaysWithoutKeyUsage}, {ID: policy.KeyResourceAliases}, {ID: policy.KeyPrincipalArn}, {ID: policy.KeyPrincipalAccount},
		{Name: "id.example"}, {Name: "id.example/sub"}, {Name: "my.example:sub"}, {Name: "iam:resourcetag/a"},
	} {
		if v := c.Lookup(&k); !v.IsAbsent() {
			t.Errorf("%+v: %q", k, v.Strings())
		}
	}
	if v := c.Lookup(&policy.Key{Name: "id.example:sub"}).Strings(); len(v) != 1 || v[0] != "ann" {
		t.Errorf("the subject is %q", v)
	}
}

// TestMissingPolicies: a boundary that is gone still limits, and a policy that cannot be read refuses the caller.
func TestMissingPolicies(t *testing.T) {
	standing := &region.Standing{Identity: &fsm.Identity{}, Boundary: &region.StandingPolicy{Name: "cap"}}
	if s, err := SubjectOf(&region.Caller{Standing: standing}); err != nil || s.Boundary == nil {
		t.Errorf("%+v, %v", s, err)
	}
	standing.Boundary.Document = "{"
	if _, err := SubjectOf(&region.Caller{Standing: standing}); !errors.Is(err, fault.KMSInternalException) || !strings.Contains(errors.Unwrap(err).Error(), "policy cap") {
		t.Error(err)
	}
}

// TestGrantCache: a grant is compiled once.
func TestGrantCache(t *testing.T) {
	var c Grants
	var rows [3]fsm.Grant
	get := func(i int) *policy.Grant {
		rows[i] = fsm.Grant{Grantee: fsm.GrantPrincipal{ARN: "arn:aws:iam::444455556666:root"}, Operations: fsm.GrantDescribeKey}
		return c.Get(&rows[i], "key")
	}
	first := get(0)
	if c.Get(&fsm.Grant{}, "key") != nil || get(1) == first || get(0) != first {
		t.Error("a grant is not found again")
	}
}
