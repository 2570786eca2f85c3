package api

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// signedService is KMS in the scope of signatures.
const signedService = "kms"

// kmsExchange is the protocol of KMS.
type kmsExchange struct {
	exchange
	call kmsCall
}

var kmsExchanges = sync.Pool{New: func() any { return new(kmsExchange) }}

func (s *Server) serveKMS(w http.ResponseWriter, r *http.Request, via *Endpoint) {
	x := kmsExchanges.Get().(*kmsExchange)
	x.srv, x.via, x.w, x.r = s, via, w, r
	x.serve(x)
	*x = kmsExchange{}
	kmsExchanges.Put(x)
}

// Decode implements pipeline.Protocol.
func (x *kmsExchange) Decode(ctx context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	if err := x.decode(r); err != nil {
		return &x.call, err
	}
	if err := x.readSignature(r.Body); err != nil {
		return &x.call, err
	}
	return &x.call, x.passOn(ctx, r)
}

// decode finds the operation and its input. A body that is no JSON object is refused before an unknown
// operation is.
func (x *kmsExchange) decode(r *pipeline.Request) (err error) {
	name, k := "", &x.call
	if t := x.r.Header["X-Amz-Target"]; len(t) == 1 && strings.HasPrefix(t[0], targetPrefix) {
		name = t[0][len(targetPrefix):]
	}
	k.srv, k.op, k.signed, k.receivedIn = x.srv, x.srv.ops[name], &x.exchange, x.via.from
	if k.op != nil {
		r.Name, r.Label, k.in = name, name, k.op.newInput()
		k.invalid, err = decodeJSON(k.op.input, r.Body, k.in)
		return err
	}
	if x.srv.unsupported[name] {
		r.Name, r.Label = name, name
	}
	if err := awsjson.CheckSyntax(r.Body); err != nil {
		return serializationFault(err)
	}
	if r.Name == "" {
		return fault.New(fault.UnknownOperationException, "")
	}
	return nil
}

// serializationFault is the answer to a body that is no JSON object of the right form.
func serializationFault(err error) error {
	if s, ok := errors.AsType[*awsjson.SerializationError](err); ok {
		return fault.Wrap(fault.SerializationException, err, "%s", s.Message)
	}
	return fault.Wrap(fault.SerializationException, err, "")
}

// Authenticate implements pipeline.Protocol.
func (x *kmsExchange) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	return x.signer(ctx, &r.Call, x.srv.service.Region())
}

// signer is who signed the request for a region, or the client for whom that service calls.
func (x *kmsExchange) signer(ctx context.Context, c *region.Call, regionName string) (*region.Caller, error) {
	caller, err := x.authenticate(ctx, c, regionName, signedService)
	if err != nil || caller.Kind != region.PrincipalService {
		return caller, err
	}
	return x.srv.authn.ServiceCall(ctx, c, caller, &x.sig)
}

// Translate implements pipeline.Protocol.
func (x *kmsExchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	f := fault.From(err)
	if x.call.op != nil { // operations that are not performed declare no exception for that
		f = x.call.op.Answer(f)
	}
	return pipeline.OutcomeOf(f)
}

// Encode implements pipeline.Protocol.
func (x *kmsExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	switch {
	case r.Outcome.Err != nil:
		return x.encodeJSONError(r, buf)
	case x.passed != nil:
		return x.encodePassed(r, buf)
	case x.call.op.void || r.Output == nil:
		return buf
	}
	return x.call.op.output.Append(buf, r.Output)
}

// kmsCall is an operation of KMS with its input. It implements pipeline.Operation.
type kmsCall struct {
	srv        *Server
	op         *Operation // nil for operations that this service does not perform
	in         region.Input
	invalid    error     // the constraints that the input violates
	signed     *exchange // by which a retry is recognized, nil if none is
	receivedIn string    // the region that has forwarded the request, "" for none

	// Space that nearly every call needs.
	resolver  region.Resolver
	resources [1]audit.Resource
	text      [448]byte // requestParameters and additionalEventData
}

// Resolve implements pipeline.Operation.
func (k *kmsCall) Resolve(ctx context.Context, r *pipeline.Request) (err error) {
	c, op, service := &r.Call, k.op, k.srv.service
	switch {
	case op == nil:
		return fault.New(fault.UnsupportedOperationException, "%s is not supported in this Region.", r.Name)
	case k.invalid != nil:
		return k.invalid
	}
	c.DryRun = op.isDryRun(k.in)
	if op.Class == Write && !c.DryRun && k.signed != nil && k.signed.remembered(c, op.Effects) {
		return r.Answered(op.again(service, ctx, c, k.in))
	}
	if in, ok := k.in.(region.Checker); ok {
		if err := in.Check(); err != nil {
			return err
		}
	}
	if in, ok := k.in.(region.Tokened); ok {
		if c.TokenGrants, err = service.OpenGrantTokens(ctx, c.State, in.Tokens()); err != nil {
			return err
		}
	}
	k.resolver = service.NewResolver(c, op.Name, op.Aliases, op.CrossAccount)
	err = k.in.Resolve(&k.resolver)
	if missing, ok := errors.AsType[*region.ManagedKeyError](err); ok {
		return k.makeManagedKey(ctx, r, missing)
	}
	return err
}

// makeManagedKey makes an AWS managed key that is not there yet, and resolves the input again.
func (k *kmsCall) makeManagedKey(ctx context.Context, r *pipeline.Request, missing *region.ManagedKeyError) (err error) {
	c, service := &r.Call, k.srv.service
	if missing.Direct {
		planned := service.PlannedTarget(c.State, k.op.Name, missing)
		if _, err := r.Decide(&planned); err != nil {
			return err
		}
	}
	c.Work.Yield()
	if err := service.MakeManagedKey(ctx, missing); err != nil {
		return err
	}
	if c.State, err = service.View(ctx); err != nil {
		return err
	}
	c.Targets, c.Resources = c.Targets[:0], c.Resources[:0]
	err = k.in.Resolve(&k.resolver)
	if _, ok := errors.AsType[*region.ManagedKeyError](err); ok {
		return fault.Unavailable(err) // another change came in between, and a retry finds the key
	}
	return err
}

// Perform implements pipeline.Operation.
func (k *kmsCall) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	if err := k.checkKeys(&r.Call); err != nil {
		return nil, err
	}
	if k.computes(&r.Call) {
		if err := r.Call.Work.Expensive(); err != nil {
			return nil, err
		}
		r.KeepSeat(true) // or a key that must first be loaded would be used without a seat
		defer r.KeepSeat(false)
	}
	out, err := k.op.do(k.srv.service, ctx, &r.Call, k.in)
	if err == nil && r.Call.DryRun {
		return out, fault.DryRun()
	}
	return out, err
}

// computes reports whether the call uses a key whose operations take milliseconds of the node's own processors.
func (k *kmsCall) computes(c *region.Call) bool {
	if k.op.Class != Crypto || len(c.Targets) == 0 || c.Key() == nil {
		return false
	}
	spec := c.Key().Spec
	slow := strings.HasPrefix(spec, "RSA_") && k.op.Name != "Encrypt" && k.op.Name != "Verify" ||
		strings.HasPrefix(spec, "ML_DSA_") || spec == "ECC_NIST_P384" || spec == "ECC_NIST_P521" || spec == "ECC_SECG_P256K1"
	return slow && k.srv.service.HSM().Info().Kind == "embedded"
}

// checkKeys checks usage, then state, of the keys.
func (k *kmsCall) checkKeys(c *region.Call) error {
	op := k.op
	if op.Class == Crypto {
		c.NoteStores()
	}
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Key == nil {
			continue
		}
		if err := keyspec.CheckUsage(op.Name, op.Usage, t.ARN, shape.KeyUsageType(t.Key.Usage)); err != nil {
			return err
		}
	}
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Key == nil {
			continue
		}
		facts := region.FactsIn(c.State, t.Key, c.Now)
		if err := op.States.Check(facts, t.ARN); err != nil {
			return err
		}
		if op.StateOfFirst {
			break
		}
	}
	return nil
}

// Wipe implements pipeline.Operation.
func (k *kmsCall) Wipe(out any) {
	if k.op != nil && k.in != nil {
		k.op.input.Wipe(k.in)
	}
	if out != nil {
		k.op.output.Wipe(out)
	}
	k.in, k.resolver = nil, region.Resolver{}
}
