// Package authn finds the caller behind a credential: an access key, a session, a named operator's key, a
// provider's token, or the word of a service or another region. It guarantees that each is checked against
// the state of the request, whatever is cached: a deleted access key signs nothing.
package authn

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/oidc"
)

// keyCacheSize bounds the derived signing keys that are kept.
const keyCacheSize = 16_384

// secretTimeout bounds how long the HSM may take to open a secret.
const secretTimeout = 10 * time.Second

// Authenticator finds callers. It is safe for concurrent use.
type Authenticator struct {
	service *region.Service
	keys    *sigv4.KeyCache[*fsm.AccessKey]
	// callers holds one Caller for each access key row in use.
	callers *cache.Cache[string, known]
	// standings are those of users and roles by their IDs, for all their sessions without policies of their own.
	standings *cache.Cache[string, *region.Standing]
	// sessions are those of temporary credentials in use.
	sessions sessionCache
	bearers
}

// known is a caller with the row it was made of.
type known struct {
	row    *fsm.AccessKey
	caller *region.Caller
}

// New makes the authenticator of a node.
func New(s *region.Service, log *slog.Logger) *Authenticator {
	source := oidc.NewSource(nil)
	source.Elsewhere = s.Reach
	return &Authenticator{
		service: s, keys: sigv4.NewKeyCache[*fsm.AccessKey](keyCacheSize),
		callers: cache.New[string, known](cache.Shared, "callers"), sessions: newSessionCache(),
		standings: cache.New[string, *region.Standing](cache.Shared, "callers"),
		bearers:   bearers{service: s, log: log, source: source},
	}
}

// Signer is who has signed a request for a service in a region.
func (a *Authenticator) Signer(ctx context.Context, c *region.Call, sig *sigv4.Request, bodyHash [sha256.Size]byte, regionName, service string) (*region.Caller, error) {
	if err := sig.Check(c.Now, regionName, service); err != nil {
		return nil, Fault(err)
	}
	caller, err := a.authenticate(ctx, c.State, sig, bodyHash, c.Now)
	if err != nil {
		return nil, err
	}
	a.service.NoteCaller(caller, service, c.Now)
	return caller, nil
}

// Account returns the account that has signed a request for another region, "" if this region cannot
// tell. It allows nothing, and does not count as a use of the credentials.
func (a *Authenticator) Account(ctx context.Context, sig *sigv4.Request, bodyHash [sha256.Size]byte) string {
	now, scope := a.service.Now(), sig.Scope()
	if sig.Check(now, scope.Region, scope.Service) != nil {
		return ""
	}
	caller, err := a.authenticate(ctx, a.service.State(), sig, bodyHash, now)
	if err != nil {
		return ""
	}
	return caller.Account
}

// Operator is Signer for a service that named operators may call too. They belong to the region, so the age
// of the region's identities does not matter.
func (a *Authenticator) Operator(ctx context.Context, c *region.Call, sig *sigv4.Request, bodyHash [sha256.Size]byte, service string) (*region.Caller, error) {
	s := a.service
	k := c.State.OperatorKey(sig.AccessKeyID)
	if k == nil || sig.SessionToken != "" {
		return a.Signer(ctx, c, sig, bodyHash, s.Region(), service)
	}
	if err := sig.Check(c.Now, s.Region(), service); err != nil {
		return nil, Fault(err)
	}
	if err := a.verify(ctx, c.State, sig, bodyHash, &k.AccessKey); err != nil {
		return nil, err
	}
	account, name := s.OperatorAccount(c.State), region.OperatorOf(k)
	return &region.Caller{
		Kind: region.PrincipalOperator, Account: account, ARN: s.NamedOperatorARN(account, name),
		PrincipalID: k.AccessKey.Principal, UserName: name, AccessKeyID: k.AccessKey.ID,
	}, nil
}

// authenticate verifies a request's signature against one state: an access key that is deleted or inactive there signs nothing, nor does a
// session that began with it. Unknown key and wrong signature cost the same.
func (a *Authenticator) authenticate(ctx context.Context, st *fsm.State, sig *sigv4.Request, bodyHash [sha256.Size]byte, now time.Time) (*region.Caller, error) {
	if err := a.service.FreshIdentities(st); err != nil {
		return nil, err
	}
	if sig.SessionToken != "" {
		return a.session(ctx, st, sig, bodyHash, now)
	}
	row := st.AccessKey(sig.AccessKeyID)
	if row == nil || !row.Active {
		return nil, Fault(sig.VerifyUnknown(bodyHash))
	}
	if err := a.verify(ctx, st, sig, bodyHash, row); err != nil {
		return nil, err
	}
	return a.caller(st, row)
}

// verify checks a signature with the secret of an access key.
func (a *Authenticator) verify(ctx context.Context, st *fsm.State, sig *sigv4.Request, bodyHash [sha256.Size]byte, row *fsm.AccessKey) error {
	key, err := a.keys.Get(sig.Scope(), row, func() ([]byte, error) {
		ctx, cancel := forOthers(ctx)
		defer cancel()
		secret, err := a.service.AccessSecret(ctx, st, row)
		return secret.Bytes(), err
	})
	if err != nil {
		return fault.From(err)
	}
	if err := sig.Verify(key, bodyHash); err != nil {
		return Fault(err)
	}
	return nil
}

// forOthers is the context in which a secret is opened for all requests that wait for its key: the first client may disconnect.
func forOthers(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), secretTimeout)
}

// caller returns the principal of an access key: the account's root user, or a user as it stands in the state.
func (a *Authenticator) caller(st *fsm.State, row *fsm.AccessKey) (*region.Caller, error) {
	if k, ok := a.callers.Get(row.ID); ok && k.row == row && (k.caller.Standing == nil || k.caller.Standing.Current(st)) {
		return k.caller, nil
	}
	reads := []fsm.Read{{Doc: fsm.DocAccessKey, Name: row.ID, Version: row.Version}}
	if name := region.ServiceOf(row); name != "" {
		c := a.servicePrincipal(row, name, reads)
		c.AccessKeyID = row.ID
		a.callers.Put(row.Account, row.ID, known{row, c})
		return c, nil
	}
	c, err := a.principal(st, row.Account, row.Principal, nil, reads)
	if err != nil {
		return nil, err
	}
	c.AccessKeyID = row.ID
	a.callers.Put(row.Account, row.ID, known{row, c})
	return c, nil
}

// principal makes the caller of credentials of the root user or a user. session is nil for long-term ones.
func (a *Authenticator) principal(st *fsm.State, account, id string, session *region.Session, reads []fsm.Read) (*region.Caller, error) {
	if id == region.RootPrincipal {
		return &region.Caller{
			Kind: region.PrincipalRoot, Account: account, ARN: arn.Root(a.service.Partition(), account), PrincipalID: account,
			Session: session, Reads: reads,
		}, nil
	}
	user := st.Identity(id)
	if user == nil {
		return nil, Fault(sigv4.UnrecognizedClient())
	}
	standing := a.standing(st, user, session)
	return &region.Caller{
		Kind: region.PrincipalUser, Account: account, ARN: a.service.IdentityARN(user), PrincipalID: user.ID, UserName: user.Name,
		Standing: standing, Session: session, Reads: append(reads, standing.Reads()...),
	}, nil
}

func (a *Authenticator) standing(st *fsm.State, of *fsm.Identity, session *region.Session) *region.Standing {
	if session == nil || len(session.Policies) > 0 || len(session.PolicyARNs) > 0 {
		return a.service.Standing(st, of, session)
	}
	standing, ok := a.standings.Get(of.ID)
	if !ok || !standing.Current(st) {
		standing = a.service.Standing(st, of, nil)
		a.standings.Put(of.Account, of.ID, standing)
	}
	return standing
}

// Forget drops what was derived from an access key that was replaced or removed.
func (a *Authenticator) Forget(id string) {
	a.callers.Delete(id)
	a.keys.Forget(id)
}

// Fault is the client's error for a bad signature.
func Fault(err error) error {
	var e *sigv4.Error
	if !errors.As(err, &e) {
		return fault.From(err)
	}
	code, ok := fault.ByName(e.Name)
	if !ok {
		return fault.Internal(fmt.Errorf("signature error of an unknown name: %w", err))
	}
	return fault.New(code, "%s", e.Message)
}

// Claimed is the principal that another region has authenticated, as it stands in this region's state.
func (a *Authenticator) Claimed(st *fsm.State, c *region.Claim, now time.Time) (*region.Caller, error) {
	denied := fault.New(fault.AccessDeniedException, "The caller is not known in Region %s.", a.service.Region())
	if err := a.service.FreshIdentities(st); err != nil {
		return nil, err
	}
	if st.Account(c.Account) == nil {
		return nil, denied
	}
	if s := c.Session; s != nil {
		if s.Account != c.Account || s.Principal != c.Principal || !now.Before(s.Expires) {
			return nil, denied
		}
		if row := st.Identity(s.Principal); s.Principal != region.RootPrincipal && (row == nil || row.Account != c.Account) {
			return nil, denied
		}
		return a.newSessionCaller(st, s, c.AccessKeyID)
	}
	if row := st.Identity(c.Principal); c.Principal != region.RootPrincipal && (row == nil || row.Account != c.Account) {
		return nil, denied
	}
	caller, err := a.principal(st, c.Account, c.Principal, nil, nil)
	if err == nil {
		caller.AccessKeyID = c.AccessKeyID
	}
	return caller, err
}
