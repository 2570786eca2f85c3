package api

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// notingLeader grants single tokens, as long as it has some, and notes for which account or store they are asked.
type notingLeader struct {
	tokens int
	asked  []string
}

func (*notingLeader) Nodes() int { return 1 }
func (l *notingLeader) Lease(_ context.Context, a throttle.Ask) (throttle.Grant, error) {
	l.asked = append(l.asked, a.Scope[max(0, strings.IndexByte(a.Scope, '/')):])
	return throttle.Grant{Tokens: min(1, l.tokens-len(l.asked)+1), Left: time.Hour}, nil
}

// TestCharges: a call counts once against each quota of its keys and their stores, and ends at the first that is used up.
func TestCharges(t *testing.T) {
	machine, err := fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	limit := throttle.Limit{Count: 9, Interval: time.Hour}
	quotas := &Quotas{Default: QuotaProfile{quotaStore: limit, quotaSymmetric: limit, quotaRSA: limit, pairQuota(""): limit}}
	in := func(store string) *fsm.Key { return &fsm.Key{Spec: "SYMMETRIC_DEFAULT", Store: store} }
	for i, c := range []struct {
		operation string
		keys      []*fsm.Key
		want      string
	}{
		{"ReEncrypt", []*fsm.Key{in(""), in("")}, "me"}, {"ReEncrypt", []*fsm.Key{in(""), {Spec: "RSA_2048"}, in("a")}, "me me"},
		{"ReEncrypt", []*fsm.Key{in("a"), in("a")}, "/a me"}, {"ReEncrypt", []*fsm.Key{in("a"), in("b")}, "/a me /b"},
		{"ReEncrypt", []*fsm.Key{nil, in("b")}, "/b me"}, {"GenerateDataKeyPair", []*fsm.Key{in("")}, "me"}, {"GenerateRandom", nil, "/"},
	} {
		want := strings.Fields(c.want)
		for tokens := range len(want) + 1 {
			leader := &notingLeader{tokens: tokens}
			s := NewServer(Config{Service: new(region.Service), Quotas: quotas, Lessor: leader})
			r := new(pipeline.Request)
			x := &kmsCall{srv: s, op: s.ops[c.operation], in: &region.GenerateRandomInput{CustomKeyStoreID: shape.Some("invented")}}
			r.Call.State, r.Call.Caller = machine.State(), &region.Caller{Account: "me"}
			for _, k := range c.keys {
				r.Call.Targets = append(r.Call.Targets, region.Target{Key: k})
			}
			err, refused := x.charge(t.Context(), r), tokens < len(want)
			stores := make(chan prometheus.Metric, 9)
			s.metrics.stores.Collect(stores)
			if errors.Is(err, fault.ThrottlingException) != refused || strings.Join(leader.asked, " ") != strings.Join(want[:min(tokens+1, len(want))], " ") ||
				(len(stores) == 1) != (refused && (want[tokens] == "/a" || want[tokens] == "/b")) {
				t.Errorf("call %d with %d tokens: asked %v, %d stores throttled, %v", i, tokens, leader.asked, len(stores), err)
			}
			gone, cancel := context.WithCancel(t.Context())
			cancel()
			if err := x.count(gone, r, throttle.Key{Quota: quotaRSA}); !errors.Is(err, context.Canceled) {
				t.Errorf("a caller who has left: %v", err)
			}
		}
	}
}
