package authn

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
)

// Headers by which a registered service says for whom it calls. They count only on requests that a service signed, and only if the
// signature covers them.
const (
	// headerOnBehalf has the access key id of the credentials with which a client called the service, and headerOnBehalfToken their session
	// token if they are temporary. The service has both from that client's request. The call is then decided as the client's.
	headerOnBehalf      = "X-Trent-On-Behalf-Of"
	headerOnBehalfToken = "X-Trent-On-Behalf-Of-Token"
	// headerSourceARN and headerSourceAccount name the resource for which a service calls for itself.
	headerSourceARN     = "X-Trent-Source-Arn"
	headerSourceAccount = "X-Trent-Source-Account"
)

// servicePrincipal makes the caller of an access key that is a service's.
func (a *Authenticator) servicePrincipal(row *fsm.AccessKey, name string, reads []fsm.Read) *region.Caller {
	return &region.Caller{
		Kind: region.PrincipalService, Account: row.Account, ARN: region.ServicePrincipal(name), PrincipalID: region.ServicePrincipal(name),
		UserName: name, ServiceNames: []string{region.ServicePrincipal(name), a.service.ServiceName(name)}, Reads: reads,
	}
}

// ServiceCall finds out for whom a service calls: for itself, or on behalf of a client, who then is the
// caller. After an error the caller is the service.
func (a *Authenticator) ServiceCall(ctx context.Context, c *region.Call, service *region.Caller, sig *sigv4.Request) (*region.Caller, error) {
	var said [4]string
	for i, name := range [...]string{headerOnBehalf, headerOnBehalfToken, headerSourceARN, headerSourceAccount} {
		var ok bool
		if said[i], ok = sig.SignedHeader(name); !ok {
			return service, fault.New(fault.IncompleteSignatureException, "The header %s must be signed, once.", name)
		}
	}
	id, token, source, account := said[0], said[1], said[2], said[3]
	c.Service = &region.ServiceFacts{Name: service.UserName, Reads: service.Reads}
	if id == "" {
		if token != "" {
			return service, fault.New(fault.ValidationException, "%s needs %s.", headerOnBehalfToken, headerOnBehalf)
		}
		if _, ok := arn.Parse(source); source != "" && !ok || account != "" && !arn.ValidAccount(account) {
			return service, fault.New(fault.ValidationException, "%s is an ARN and %s an account.", headerSourceARN, headerSourceAccount)
		}
		c.Service.SourceARN, c.Service.SourceAccount = source, account
		return service, nil
	}
	caller, err := a.onBehalf(ctx, c.State, id, token, c.Now)
	if err != nil {
		return service, err
	}
	c.Service.Via = a.service.ServiceName(service.UserName)
	return caller, nil
}

// onBehalf returns the principal of credentials that a service was shown. They must be good, but the service need not know their
// secret.
func (a *Authenticator) onBehalf(ctx context.Context, st *fsm.State, id, token string, now time.Time) (*region.Caller, error) {
	unknown := Fault(sigv4.UnrecognizedClient())
	if token == "" {
		row := st.AccessKey(id)
		if row == nil || !row.Active || region.ServiceOf(row) != "" {
			return nil, unknown
		}
		return a.caller(st, row)
	}
	digest := idOf(id, token)
	session, err := a.open(ctx, st, digest, id, token)
	switch {
	case errors.Is(err, region.ErrSessionToken):
		return nil, unknown
	case err != nil:
		return nil, fault.From(err)
	case !now.Before(session.Expires):
		return nil, Fault(sigv4.ExpiredToken())
	case session.Ended(st):
		return nil, unknown
	}
	if last, _ := a.sessions.callers.Get(digest); last.current(st) {
		return last.caller, nil
	}
	c, err := a.newSessionCaller(st, session, strings.Clone(id)) // it is a part of a header
	if err == nil {
		a.sessions.callers.Put(c.Account, digest, sessionCaller{caller: c})
	}
	return c, err
}
