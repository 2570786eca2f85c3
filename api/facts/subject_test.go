package facts_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/fieldtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// TestManyLargePolicies: a caller whose policies take more than one request may cost has them compiled by several, in the same order as at once.
func TestManyLargePolicies(t *testing.T) {
	wild := strings.Repeat("*x?", 1500)
	standing := &region.Standing{Identity: &fsm.Identity{ID: "AIDA1"}, IdentityARN: "arn:aws:iam::111122223333:user/u"}
	for i := range 60 {
		standing.Policies = append(standing.Policies, region.StandingPolicy{Name: fmt.Sprint("p", i),
			Document: fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Sid":"p%d","Effect":"Allow","Action":"kms:*","Resource":"*","Condition":{"StringLike":{"aws:username":%q}}}}`, i, wild)})
	}
	caller := &region.Caller{Kind: region.PrincipalUser, Account: "111122223333", ARN: standing.IdentityARN, Standing: standing}
	for requests := 1; ; requests++ {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		s, err := facts.SubjectOf(caller)
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; mib > 40 {
			t.Errorf("request %d took %d MiB", requests, mib)
		}
		if err == nil {
			if requests < 2 || len(s.Identity) != len(standing.Policies) {
				t.Errorf("%d policies after %d requests", len(s.Identity), requests)
			}
			if again, err := facts.SubjectOf(caller); err != nil || !slices.Equal(again.Identity, s.Identity) {
				t.Errorf("compiled again: %v", err)
			}
			return
		}
		if f := fault.From(err); f.Code != fault.ServiceUnavailable || requests > 60 {
			t.Fatalf("request %d: %v", requests, err)
		}
	}
}

// A compiled policy is found again by all that makes it what it is, and by nothing else.
func TestCompiledOncePerDocument(t *testing.T) {
	type stored struct {
		Boundary   bool
		Account    string
		Sid        string
		Principals []fsm.PolicyPrincipal
	}
	seen := map[*policy.Policy]int{}
	fieldtest.Covers(t, func(s *stored) int {
		kind := policy.IdentityPolicy
		if s.Boundary {
			kind = policy.Boundary
		}
		text := fmt.Sprintf(`{"Statement":[{"Sid":"%x","Effect":"Allow","Action":"kms:*","Resource":"*"}]}`, s.Sid)
		p := testutil.Must(facts.Compile(nil, s.Account, kind, text, s.Principals))(t)
		if seen[p] == 0 {
			seen[p] = len(seen) + 1
		}
		return seen[p]
	}, "Account")
	if _, err := facts.Compile(nil, "", policy.KeyPolicy, "{", nil); err == nil {
		t.Error("Compile({) succeeds, want an error")
	}
}
