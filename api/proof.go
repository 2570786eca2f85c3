package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// A question from another region comes with the request that the client signed there. If both regions have the same identities, this one
// verifies the signature itself, so that the other one can neither invent a caller nor ask for more than the caller did.

// Proof implements pipeline.Prover.
func (x *kmsExchange) Proof(r *pipeline.Request) []byte {
	if r.Call.State.FeatureLevel() < fsm.LevelConsents {
		return nil // once a region has brought a proof it always has to: all its nodes must know how
	}
	b, err := json.Marshal(x.forwarded(r))
	if err != nil {
		return nil
	}
	return b
}

// askedBy is the caller behind a question from another region: the signer of the call, or, if this region cannot verify the signature, the
// caller that the other region names. What was signed takes the place of what the question says. proven says that there was a signature.
func (s *Server) askedBy(ctx context.Context, st *fsm.State, from string, q *region.Question) (caller *region.Caller, proven bool, err error) {
	now := s.service.Now()
	switch {
	case !st.SharesIdentities(from):
	case len(q.Caller.Signed) > 0:
		caller, err := s.prove(ctx, st, from, q, now)
		return caller, err == nil, err
	case st.Proves(from):
		return nil, false, fault.New(fault.AccessDeniedException, "Region %s has not shown who is calling.", from)
	}
	caller, err = s.authn.Claimed(st, &q.Caller, now)
	return caller, false, err
}

// prove verifies the client's signature.
func (s *Server) prove(ctx context.Context, st *fsm.State, from string, q *region.Question, now time.Time) (*region.Caller, error) {
	denied := fault.New(fault.AccessDeniedException, "What Region %s asks is not what the caller has signed.", from)
	var f forwardedRequest
	if err := json.Unmarshal(q.Caller.Signed, &f); err != nil || f.RequestID != q.RequestID {
		return nil, denied
	}
	r, via, err := f.request(maxForm)
	if err != nil {
		return nil, denied
	}
	x := &kmsExchange{exchange: exchange{srv: s, via: via, r: r}}
	err = x.decode(&pipeline.Request{Body: f.Body})
	if err != nil || x.call.op == nil || x.call.invalid != nil || !q.TakeSigned(s.service.Region(), x.call.in) {
		return nil, denied
	}
	if err := x.readSignature(f.Body); err != nil {
		return nil, err
	}
	caller, err := x.signer(ctx, &region.Call{State: st, Now: now}, from)
	if err != nil {
		return nil, err
	}
	if caller.Account != q.Account {
		return nil, denied
	}
	return caller, nil
}
