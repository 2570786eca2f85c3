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
	"github.com/trentkms/trent/internal/cache"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// sessionID is the SHA-256 of a session's access key id and token.
type sessionID [sha256.Size]byte

// sessionCache keeps opened session tokens, so that the HSM opens each once. A cached session may have ended:
// each request checks that on its own state.
type sessionCache struct {
	opened  *cache.Cache[sessionID, *region.Session]
	callers *cache.Cache[sessionID, *region.Caller]
	keys    *sigv4.KeyCache[sessionID]
	swept   atomic.Int64 // in minutes since 1970
}

// opened is an opened token, without its secret.
type opened struct {
	id      sessionID
	session *region.Session
}

func newSessionCache() sessionCache {
	return sessionCache{
		opened:  cache.New[sessionID, *region.Session](cache.Shared, "sessions"),
		callers: cache.New[sessionID, *region.Caller](cache.Shared, "callers"),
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
			c.callers.Delete(id)
		}
	}
}

// session verifies a request that is signed with temporary credentials.
func (a *Authenticator) session(ctx context.Context, st *fsm.State, sig *sigv4.Request, bodyHash [sha256.Size]byte, now time.Time) (*region.Caller, error) {
	o, err := a.open(ctx, st, sig.AccessKeyID, sig.SessionToken)
	if errors.Is(err, region.ErrSessionToken) {
		return nil, Fault(sig.VerifyUnknown(bodyHash))
	}
	if err != nil {
		return nil, fault.From(err)
	}
	key, err := a.sessions.keys.Get(sig.Scope(), o.id, func() ([]byte, error) {
		ctx, cancel := forOthers(ctx)
		defer cancel()
		_, secret, err := a.service.OpenSession(ctx, st, sig.AccessKeyID, sig.SessionToken)
		return secret.Bytes(), err
	})
	if err != nil {
		return nil, fault.From(err)
	}
	switch err := sig.Verify(key, bodyHash); {
	case err != nil:
		return nil, Fault(err)
	case !now.Before(o.session.Expires):
		return nil, Fault(sigv4.ExpiredToken())
	case o.session.Ended(st):
		return nil, Fault(sigv4.UnrecognizedClient())
	}
	return a.sessionCaller(st, o, sig.AccessKeyID)
}

// open returns the session of a token.
func (a *Authenticator) open(ctx context.Context, st *fsm.State, accessKeyID, token string) (opened, error) {
	id := sessionID(sha256.Sum256([]byte(accessKeyID + "\x00" + token)))
	if session, ok := a.sessions.opened.Get(id); ok {
		return opened{id, session}, nil
	}
	session, secret, err := a.service.OpenSession(ctx, st, accessKeyID, token)
	if err != nil {
		return opened{}, err
	}
	secret.Wipe()
	a.sessions.sweep(a.service.Now())
	a.sessions.opened.Put(session.Account, id, session)
	return opened{id, session}, nil
}

// sessionCaller is the principal of a session as it stands in the state.
func (a *Authenticator) sessionCaller(st *fsm.State, o opened, accessKeyID string) (*region.Caller, error) {
	c, ok := a.sessions.callers.Get(o.id)
	if ok && c.Reads[0] == o.session.Origin(st) && (c.Standing == nil || c.Standing.Current(st)) {
		return c, nil
	}
	c, err := a.newSessionCaller(st, o.session, strings.Clone(accessKeyID)) // it is a part of a header
	if err != nil {
		return nil, err
	}
	a.sessions.callers.Put(c.Account, o.id, c)
	return c, nil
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
