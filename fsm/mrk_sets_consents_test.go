package fsm

import (
	"fmt"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// addReplica has a region ask another one for a replica, and add it to the key's set. Where consents are required the other region gives
// one first, unless it cannot be reached; then the asking region goes on without.
func (w *world) addReplica(r, to *modelRegion) {
	fresh := NewReplica{Policy: policy1}
	if k := w.keyOf(r); k != nil && to != r && to.lab.state().Region().Consents != nil {
		fresh.Record = fmt.Append(nil, "call-", w.time)
		if w.r.Intn(8) > 0 {
			w.do(to, &PutConsent{Consent: Consent{
				Account: w.key.Account, ID: w.key.ID, Region: r.name, Call: string(fresh.Record), New: &fresh, Spec: k.Spec, Usage: k.Usage, Origin: k.Origin,
			}})
		}
	}
	w.do(r, &AddReplica{w.key, to.name, fresh})
}

// TestModelWithConsents: regions that make a replica only with a consent of their own also come to agree on one version.
func TestModelWithConsents(t *testing.T) {
	testutil.OnlyComputes(t)
	refused, made := 0, 0
	for seed := range modelSeeds(t, 400) {
		w := newWorld(t, seed, "a-1", "b-1", "c-1", "d-1")
		w.trace = append(w.trace, fmt.Sprint("seed ", seed))
		for _, r := range w.regions {
			w.do(r, &RequireConsents{})
		}
		w.time += promiseCalls
		w.settle()
		for _, r := range w.regions {
			if rule := r.lab.state().Region().Consents; rule == nil || len(rule.Promised) > 0 {
				t.Fatalf("region %s wants %+v", r.name, rule)
			}
		}
		for range 40 + w.r.Intn(160) {
			w.step(seed%3 > 0)
		}
		w.settle()
		for _, r := range w.regions[1:] {
			if w.keyOf(r) != nil {
				made++
			} else if end := r.lab.state().ReplicaEnd(w.key.Account, w.key.ID); end != nil && end.Refused == RefusedConsent {
				refused++
			}
		}
	}
	if made == 0 || refused == 0 {
		t.Errorf("%d replicas, %d refused", made, refused)
	}
}
