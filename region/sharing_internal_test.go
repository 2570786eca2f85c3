package region

import (
	"context"
	"slices"
	"testing"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/work"
)

// namingCluster grants every hold.
type namingCluster struct{ Cluster }

func (namingCluster) Hold(_ context.Context, keys ...string) (cluster.Gate, func(), error) {
	return cluster.Gate{Keys: keys}, func() {}, nil
}

func TestHoldsStayWithTheirAccount(t *testing.T) {
	const own, other, key = "111122223333", "444455556666", "arn:aws:kms:us-east-1:111122223333:key/k"
	s := &Service{cfg: Config{Cluster: namingCluster{}}}
	for _, c := range []struct {
		caller string
		target Target
		want   []string // in the order in which the leader takes them
	}{
		{own, Target{Account: own, ARN: key}, []string{key}},
		{other, Target{Account: own, ARN: key}, []string{other + " " + key, key}},
		{own, Target{ARN: "*"}, []string{own + " *"}},
	} {
		gate, _, err := s.HoldFor(t.Context(), &Call{Caller: &Caller{Account: c.caller}, Targets: []Target{c.target}})
		if slices.Sort(gate.Keys); err != nil || !slices.Equal(gate.Keys, c.want) {
			t.Errorf("%s holds %q for %s, %v; want %q", c.caller, gate.Keys, c.target.ARN, err, c.want)
		}
	}
}

// countedTurns counts the turns that are held.
type countedTurns int

func (n *countedTurns) Wait(context.Context, bool) (work.Turn, error) { *n++; return n, nil }
func (n *countedTurns) Done()                                         { *n-- }

// CreateKey may wait for a slow HSM cluster next.
func TestCheckOfKeyPolicyEndsItsTurn(t *testing.T) {
	var held countedTurns
	l, s, _ := newStillLab(t)
	c := &Call{State: l.State(), Work: new(work.NewQueued(t.Context(), &held))}
	if err := c.Work.Expensive(); err != nil || held != 1 {
		t.Fatalf("Expensive = %v with %d turns, want one", err, held)
	}
	if err := s.CheckKeyPolicy(c, &fsm.Key{Policy: "{"}, true); err == nil || held != 0 {
		t.Errorf("CheckKeyPolicy = %v with %d turns left, want a refusal and none", err, held)
	}
}
