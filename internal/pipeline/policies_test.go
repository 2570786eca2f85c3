package pipeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/fieldtest"
	"github.com/trentkms/trent/region/policy"
)

// TestPolicyCaches: a document is compiled once, until its cache is full and starts over.
func TestPolicyCaches(t *testing.T) {
	plain, bound := new(policyCache), new(boundCache)
	for _, get := range []func(string) (*policy.Policy, error){plain.get, func(document string) (*policy.Policy, error) {
		return bound.get(owned{id: document}, 1, document, nil, policy.KeyPolicy)
	}} {
		of := func(digit string) *policy.Policy {
			p, _ := get(policy.DefaultKeyPolicy("aws", strings.Repeat(digit, 12)))
			return p
		}
		first := of("1")
		if of("2") == first || of("1") != first {
			t.Error("a document is not found again")
		}
		plain.size.Store(maxPolicyBytes)
		bound.size.Store(maxPolicyBytes)
		if third := of("3"); of("1") == first || of("3") != third {
			t.Error("the cache has not started over once")
		}
		if _, err := get("{"); err == nil {
			t.Error("a broken document compiles")
		}
	}
}

func TestPolicyCacheKeysCoverEveryField(t *testing.T) {
	t.Parallel()
	type stored struct {
		Of      owned
		Version uint64
		Sid     string
	}
	// Compiled policies are told apart by the order in which they were first seen.
	seen := map[*policy.Policy]int{}
	number := func(p *policy.Policy, err error) int {
		if err != nil {
			t.Fatal(err)
		}
		if seen[p] == 0 {
			seen[p] = len(seen) + 1
		}
		return seen[p]
	}
	text := func(s *stored) string {
		return fmt.Sprintf(`{"Statement":[{"Sid":%q,"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*"}]}`, s.Sid)
	}
	var plain policyCache
	fieldtest.Covers(t, func(s *stored) int { return number(plain.get(text(s))) }, "Of", "Version")

	// This cache keeps one policy for each owner, so every change starts from a cache that has the unchanged one.
	var first *stored
	fieldtest.Covers(t, func(s *stored) (hit bool) {
		if first == nil {
			first = s
		}
		var bound boundCache
		get := func(s *stored) int { return number(bound.get(s.Of, s.Version, text(s), nil, policy.KeyPolicy)) }
		return get(first) == get(s)
	})
}
