package api

import (
	"context"
	"errors"

	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Authorization for the operator API.

// authenticate finds out who asks: a named operator, or a principal of an account. A named operator belongs to the region, so the age of
// the region's identities does not matter.
func (x *operatorExchange) authenticate(ctx context.Context) error {
	s, st := x.srv.service, x.call.State
	want := scope{s.Region(), operatorService}
	k := st.OperatorKey(x.sig.AccessKeyID)
	if k == nil || x.sig.SessionToken != "" {
		return x.exchange.authenticate(ctx, want)
	}
	if err := x.sig.Check(x.call.Now, want.region, want.service); err != nil {
		return signatureFault(err)
	}
	if err := x.srv.authn.verify(ctx, st, x.sig, x.bodyHash, &k.AccessKey); err != nil {
		return err
	}
	account, name := s.OperatorAccount(st), region.OperatorOf(k)
	named := s.NamedOperatorARN(account, name)
	x.call.Caller = &region.Caller{
		Kind: region.PrincipalOperator, Account: account, ARN: named, PrincipalID: k.AccessKey.Principal, UserName: name, AccessKeyID: k.AccessKey.ID,
	}
	return nil
}

// authorize decides on the act. Policies decide first, so that a refusal reveals nothing to callers without permission. Acts that no
// policy can allow need a named operator, who needs no policies.
func (x *operatorExchange) authorize() error {
	s, caller, permission := x.srv.service, x.call.Caller, operator.ActionPrefix+x.target
	beyond := x.op.NeedsNamed(x.path, x.body, x.call.State)
	if caller.Kind == region.PrincipalOperator {
		if beyond && x.sig.Presigned { // anyone who has seen such a request could repeat it for days
			return fault.Denied("%s is not allowed to a presigned request: sign it in the header Authorization.", permission)
		}
		return x.srv.authz.throughEndpoint(&x.exchange, permission)
	}
	account := s.OperatorAccount(x.call.State)
	if account == "" { // an action on nobody's resource would be allowed to administrators of every account
		return fault.Unavailable(errors.New("the region has no operator's account"))
	}
	t := region.Target{Permission: permission, Account: account, ARN: s.OperatorARN(account)}
	x.call.Targets = append(x.call.Targets, t)
	if err := x.exchange.authorize(); err != nil {
		return err
	}
	if !beyond || x.api.TrustRoot && caller.Kind == region.PrincipalRoot && caller.Session == nil {
		return nil
	}
	return fault.Denied("User: %s is not authorized to perform: %s on resource: %s because no policy can allow what leads to key material or to other accounts. "+
		"Do it on a node, over its admin socket, or as a named operator: 'trent operator operators add NAME' on a node makes the credentials.",
		caller.ARN, permission, t.ARN)
}
