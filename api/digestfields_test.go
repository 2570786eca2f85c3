package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/fieldtest"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// A change with the id of an earlier one is answered from memory, so the id covers all that makes it another change.
func TestCommandIDCoversEveryField(t *testing.T) {
	t.Parallel()
	type change struct {
		ARN, PrincipalID, Target, Invocation string
		Body                                 [32]byte
	}
	fieldtest.Covers(t, func(c *change) [16]byte {
		x := &exchange{r: &http.Request{Header: http.Header{}}, sig: &sigv4.Request{}, target: c.Target, bodyHash: c.Body}
		x.r.Header.Set(invocationHeader, c.Invocation)
		x.call.Caller = &region.Caller{ARN: c.ARN, PrincipalID: c.PrincipalID}
		x.identify()
		return x.call.CommandID
	})
}

// Readers of several nodes' audit logs keep one record of each event id.
func TestEventIDsCoverEveryField(t *testing.T) {
	t.Parallel()
	id := func(record []byte) string {
		var r struct{ EventID string }
		if err := json.Unmarshal(record, &r); err != nil {
			t.Fatal(err)
		}
		return r.EventID
	}
	// What is left out follows from the name or from an ARN.
	fieldtest.Covers(t, func(ev *region.OperatorEvent) string { return id(OperatorRecord("r", *ev)) },
		"Account", "Internal", "Details.Name", "Resources.Account")
	type internal struct {
		Name, KeyARN string
		At           int64
		Details      []region.Note
	}
	fieldtest.Covers(t, func(ev *internal) string {
		return id(InternalRecord("r", region.InternalEvent{
			Name: ev.Name, Key: &fsm.Key{}, KeyARN: ev.KeyARN, At: region.Millis(ev.At), Details: ev.Details,
		}))
	}, "Details.Name")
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
