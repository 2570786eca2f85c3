package authn

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// sessionID is the SHA-256 of a session's access key id and token.
type sessionID [sha256.Size]byte

func idOf(accessKeyID, token string) sessionID {
	return sha256.Sum256([]byte(accessKeyID + "\x00" + token))
}

// sessionCache keeps opened session tokens, so that the HSM opens each once. A cached session may have ended:
// each request checks that on its own state.
type sessionCache struct {
	opened  *cache.Cache[sessionID, *region.Session]
	callers *cache.Cache[sessionID, sessionCaller]
	keys    *sigv4.KeyCache[sessionID]
	swept   atomic.Int64 // in minutes since 1970
}

// sessionCaller is all that the next request of a session is likely to need, so that it takes one lookup.
type sessionCaller struct {
	caller *region.Caller
	scope  sigv4.Scope
	key    *sigv4.SigningKey // for scope; nil if the session has signed nothing
	// good is the index of the last state on which the session had not ended and the caller was
	// current. It is nil where key is.
	good *atomic.Uint64
}

// holds reports whether the session and its caller are good on a state. Most requests of a session
// meet the same state as the one before.
func (s *sessionCaller) holds(st *fsm.State) bool {
	if s.good == nil {
		return false
	}
	if s.good.Load() == st.Index() {
		return true
	}
	if s.caller.Session.Ended(st) || !s.current(st) {
		return false
	}
	s.good.Store(st.Index())
	return true
}

// givesWayTo reports whether the key of another scope is worth more: most calls are those of KMS.
func (s *sessionCaller) givesWayTo(scope sigv4.Scope, regionName string) bool {
	return scope != s.scope && scope.Service == "kms" && scope.Region == regionName && scope.Date >= s.scope.Date
}

// current reports whether there is a caller, and the state still has what it was made of.
func (s *sessionCaller) current(st *fsm.State) bool {
	c := s.caller
	return c != nil && c.Reads[0] == c.Session.Origin(st) && (c.Standing == nil || c.Standing.Current(st))
}

func newSessionCache() sessionCache {
	return sessionCache{
		opened:  cache.New[sessionID, *region.Session](cache.Shared, "sessions"),
		callers: cache.New[sessionID, sessionCaller](cache.Shared, "callers"),
		keys:    sigv4.NewKeyCache[sessionID](keyCacheSize),
	}
}

// sweep forgets expired sessions, once a minute. They would fill the caches, since a fleet begins new
// ones all the time.
func (c *sessionCache) sweep(now time.Time) {
	if minute := now.Unix() / 60; c.swept.Swap(minute) == minute {
		return
	}
	for id, s := range c.opened.All {
		if !now.Before(s.Expires) {
			c.opened.Delete(id)
		}
	}
	for id, last := range c.callers.All {
		if s := last.caller.Session; s != nil && !now.Before(s.Expires) { // a user's login has none
			c.callers.Delete(id)
		}
	}
}

// session verifies a request that is signed with temporary credentials.
func (a *Authenticator) session(ctx context.Context, st *fsm.State, sig *sigv4.Request, bodyHash [sha256.Size]byte, now time.Time) (*region.Caller, error) {
	id, scope := idOf(sig.AccessKeyID, sig.SessionToken), sig.Scope()
	last, _ := a.sessions.callers.Get(id)
	session, key, err := a.signedWith(ctx, st, sig, id, last)
	if errors.Is(err, region.ErrSessionToken) {
		return nil, Fault(sig.VerifyUnknown(bodyHash))
	}
	if err != nil {
		return nil, fault.From(err)
	}
	switch err := sig.Verify(key, bodyHash); {
	case err != nil:
		return nil, Fault(err)
	case !now.Before(session.Expires):
		return nil, Fault(sigv4.ExpiredToken())
	case last.holds(st) && !last.givesWayTo(scope, a.service.Region()):
		return last.caller, nil
	case session.Ended(st):
		return nil, Fault(sigv4.UnrecognizedClient())
	}
	// The strings are parts of the request's headers, which must not live as long as the cache.
	scope = sigv4.Scope{
		AccessKeyID: strings.Clone(scope.AccessKeyID), Date: strings.Clone(scope.Date),
		Region: strings.Clone(scope.Region), Service: strings.Clone(scope.Service),
	}
	c, err := a.newSessionCaller(st, session, scope.AccessKeyID)
	if err != nil {
		return nil, err
	}
	a.sessions.callers.Put(c.Account, id, sessionCaller{c, scope, key, new(atomic.Uint64)})
	return c, nil
}

// signedWith returns the session of a request's token, and the signing key for its scope.
func (a *Authenticator) signedWith(ctx context.Context, st *fsm.State, sig *sigv4.Request, id sessionID, last sessionCaller) (*region.Session, *sigv4.SigningKey, error) {
	if last.key != nil && last.scope == sig.Scope() {
		return last.caller.Session, last.key, nil
	}
	session, err := a.open(ctx, st, id, sig.AccessKeyID, sig.SessionToken)
	if err != nil {
		return nil, nil, err
	}
	key, err := a.sessions.keys.Get(sig.Scope(), id, func() ([]byte, error) {
		ctx, cancel := forOthers(ctx)
		defer cancel()
		_, secret, err := a.service.OpenSession(ctx, st, sig.AccessKeyID, sig.SessionToken)
		return secret.Bytes(), err
	})
	return session, key, err
}

// open returns the session of a token.
func (a *Authenticator) open(ctx context.Context, st *fsm.State, id sessionID, accessKeyID, token string) (*region.Session, error) {
	if session, ok := a.sessions.opened.Get(id); ok {
		return session, nil
	}
	session, secret, err := a.service.OpenSession(ctx, st, accessKeyID, token)
	if err != nil {
		return nil, err
	}
	secret.Wipe()
	a.sessions.sweep(a.service.Now())
	a.sessions.opened.Put(session.Account, id, session)
	return session, nil
}

func (a *Authenticator) newSessionCaller(st *fsm.State, s *region.Session, accessKeyID string) (*region.Caller, error) {
	reads := []fsm.Read{s.Origin(st)}
	c, err := a.principal(st, s.Account, s.Principal, s, reads)
	if err != nil {
		return nil, err
	}
	if s.Kind == region.PrincipalRoleSession {
		role := c.Standing.Identity
		c = &region.Caller{
			Kind: s.Kind, Account: s.Account, ARN: a.service.SessionARN(role, s.Name), PrincipalID: role.ID + ":" + s.Name,
			Standing: c.Standing, Session: s, Reads: c.Reads,
		}
	}
	if s.Kind == region.PrincipalFederatedUser {
		c = &region.Caller{
			Kind: s.Kind, Account: s.Account, ARN: a.service.FederatedUserARN(s.Account, s.Name), PrincipalID: s.Account + ":" + s.Name,
			Standing: c.Standing, Session: s, Reads: c.Reads,
		}
	}
	c.AccessKeyID = accessKeyID
	return c, nil
}
