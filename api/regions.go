package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/shape"
)

// AnswerRegion answers another region's question (region.Question): whether its caller may make a replica, or a replica the primary,
// here. The caller is authenticated by the other region and authorized on this region's own state. Refusals are verdicts; an error
// means that the question could not be decided. A refusal is recorded here. If this region agrees, it stores a consent, whose record is
// written by the change that follows.
func (s *Server) AnswerRegion(ctx context.Context, from string, question []byte) ([]byte, error) {
	var q region.Question
	if err := json.Unmarshal(question, &q); err != nil || !validClaim(&q) {
		return nil, errors.New("unreadable question")
	}
	x := &regionExchange{kmsCall: kmsCall{srv: s}, from: from, q: &q}
	s.pipeline.Serve(ctx, pipeline.Client{Addr: q.Caller.SourceIP, UserAgent: q.Caller.UserAgent, RequestID: q.RequestID}, x)
	return x.reply, x.undecided
}

// maxAgent is the size of all headers that listeners accept, in bytes.
const maxAgent = 64 << 10

// maxSet is more than there are regions in a federation.
const maxSet = 256

// validClaim checks that what another region says about a call could come from a real one, since it becomes values of condition keys and
// parts of records.
func validClaim(q *region.Question) bool {
	c := &q.Caller
	_, err := netip.ParseAddr(c.SourceIP)
	if len(q.Regions) > maxSet || slices.ContainsFunc(q.Regions, func(name string) bool { return !arn.ValidRegion(name) }) {
		return false
	}
	return err == nil && region.ValidRequestID(q.RequestID) && len(c.UserAgent) <= maxAgent && len(c.AccessKeyID) <= 128 &&
		!strings.ContainsFunc(c.AccessKeyID, func(r rune) bool { return r <= ' ' || r > '~' })
}

// regionExchange is the protocol of such a question, and its operation.
type regionExchange struct {
	kmsCall
	from      string
	q         *region.Question
	proven    bool // this region has verified the client's signature
	byService bool // the record shows that the service acts for the caller
	reply     []byte
	undecided error
}

// Read implements pipeline.Protocol: the question has been read.
func (*regionExchange) Read(*pipeline.Request) error { return nil }

// Decode implements pipeline.Protocol.
func (x *regionExchange) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	if name := x.q.Operation; name == "CreateKey" || name == "UpdatePrimaryRegion" {
		r.Name, r.Label, x.op = name, "region:"+name, x.srv.ops[name]
	}
	return x, nil
}

// Authenticate implements pipeline.Protocol. The input is taken afterwards, since what the client has signed
// replaces what the question says.
func (x *regionExchange) Authenticate(ctx context.Context, r *pipeline.Request) (caller *region.Caller, err error) {
	q := x.q
	if q.Account != q.Caller.Account {
		return nil, fault.New(fault.UnsupportedOperationException, "Related multi-Region keys are of one account.")
	}
	if caller, x.proven, err = x.srv.askedBy(ctx, r.Call.State, x.from, q); err != nil {
		return nil, err
	}
	switch r.Name {
	case "CreateKey":
		x.in = region.ReplicaInput(q)
	case "UpdatePrimaryRegion":
		x.in = &region.UpdatePrimaryRegionInput{KeyID: q.KeyID, PrimaryRegion: q.PrimaryRegion}
	default:
		return nil, fault.New(fault.UnsupportedOperationException, "%s is not supported in this Region.", q.Operation)
	}
	if !x.proven {
		r.Call.Note("callerNamedByRegion", x.from) // the region on whose word the record names the caller
	}
	return caller, nil
}

// Throttle implements pipeline.Metered. A replica counts twice as CreateKey, as in AWS.
func (x *regionExchange) Throttle(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	if stage != pipeline.CallerQuotas {
		return nil
	}
	if err := x.kmsCall.Throttle(ctx, r, stage); err != nil || r.Name != "CreateKey" {
		return err
	}
	return x.kmsCall.Throttle(ctx, r, stage)
}

// Resolve implements pipeline.Operation.
func (x *regionExchange) Resolve(_ context.Context, r *pipeline.Request) error {
	x.resolver = x.srv.service.NewResolver(&r.Call, r.Name, false, false)
	if err := x.in.Resolve(&x.resolver); err != nil {
		return err
	}
	if in, ok := x.in.(*region.UpdatePrimaryRegionInput); ok {
		in.KeyID = r.Call.Targets[0].ARN // the record names the replica
	}
	return nil
}

// Perform implements pipeline.Operation.
func (x *regionExchange) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	decide := x.decidePrimary
	if r.Name == "CreateKey" {
		decide = x.decideReplica
	}
	v, err := decide(&r.Call)
	if err != nil {
		return nil, err
	}
	r.OmitRecord() // the change that follows writes v.Record
	if err := x.srv.service.Consent(ctx, &r.Call, x.from, x.proven, x.q, v); errors.Is(err, region.ErrStorageFull) {
		return nil, err
	} else if err != nil {
		return nil, fault.Unavailable(errors.New(err.Error())) // no retry here: the other region asks again
	}
	return v, nil
}

// decideReplica decides whether a replica may be made here: the key policy and the quotas.
func (x *regionExchange) decideReplica(c *region.Call) (*region.Verdict, error) {
	s, q := x.srv.service, x.q
	k, out, err := s.PlanReplica(c, q)
	if err != nil {
		return nil, err
	}
	if q.Policy != nil {
		if err := s.CheckKeyPolicy(c, k, q.Bypass); err != nil {
			return nil, err
		}
	}
	c.Resources = append(c.Resources, region.Resource{Account: k.Account, ARN: s.KeyARN(k)})
	return &region.Verdict{Policy: k.Policy, Principals: k.PolicyPrincipals, Record: c.Edge.Record(c, out)}, nil
}

// decidePrimary decides whether the replica here may be made the primary.
func (x *regionExchange) decidePrimary(c *region.Call) (*region.Verdict, error) {
	s, q := x.srv.service, x.q
	k := c.Key()
	if q.PrimaryRegion != s.Region() || !k.Replica() {
		return nil, fault.NotMultiRegionPrimary(c.Targets[0].ARN)
	}
	facts := region.Facts(k, c.Now)
	facts.Replica = false // the question is about the key's state, and the key may be a replica here
	if err := x.op.States.Check(facts, c.Targets[0].ARN); err != nil {
		return nil, err
	}
	if keystate.Compute(facts) != shape.KeyStateEnabled {
		return nil, fault.Updating(c.Targets[0].ARN)
	}
	x.byService = true
	return &region.Verdict{Record: c.Edge.Record(c, nil)}, nil
}

// Describe implements pipeline.Operation.
func (x *regionExchange) Describe(r *pipeline.Request, record *audit.Record, out any) {
	if x.kmsCall.Describe(r, record, out); x.byService {
		record.UserIdentity.InvokedBy = "kms.amazonaws.com"
	}
}

// Wipe implements pipeline.Operation: question and verdict have no secrets.
func (*regionExchange) Wipe(any) {}

// Translate implements pipeline.Protocol.
func (*regionExchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	return pipeline.OutcomeOf(fault.From(err))
}

// Encode implements pipeline.Protocol.
func (x *regionExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	v, o := r.Output, &r.Outcome
	x.reply = nil
	switch {
	case errors.Is(o.Err, pipeline.ErrNoState):
		x.undecided = errors.New("the region cannot read its state now")
	case o.Code == fault.InternalFailure.Name(), o.Code == fault.ServiceUnavailable.Name():
		x.srv.log.Error("a request from another region could not be authorized", "region", x.from, "error", o.Err)
		x.undecided, o.Err = errors.New("the question could not be decided"), nil // it is logged
	default:
		if o.Err != nil {
			v = &region.Verdict{Fault: o.Code, Message: o.Message}
		}
		x.reply, x.undecided = json.Marshal(v)
	}
	return append(buf, x.reply...)
}

// Send implements pipeline.Protocol: AnswerRegion returns the reply.
func (*regionExchange) Send(*pipeline.Request, []byte) {}

// SynchronizedRecord renders the record of one synchronization of a multi-Region key: it names the primary's key and region only.
func SynchronizedRecord(partition string, now func() time.Time) func(account, keyID, primary string) []byte {
	return func(account, keyID, primary string) []byte {
		key := fmt.Sprintf("arn:%s:kms:%s:%s:key/%s", partition, primary, account, keyID)
		return syncRecord(primary, account, key, now())
	}
}
