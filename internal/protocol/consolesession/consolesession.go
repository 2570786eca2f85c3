// Package consolesession issues and revokes the sessions that the console keeps in a browser. Unlike those of
// GetSessionToken they are accepted by IAM, hold in one region only, and can be revoked one by one.
package consolesession

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
)

// ttl is the longest that a session lasts. It cannot be renewed.
const ttl = time.Hour

type sessions struct{ *region.Service }

// API returns the table of operations. They need no permission: a session has its caller's.
func API(service *region.Service) *jsonapi.API {
	s := sessions{service}
	create := jsonapi.Define(s.create).With(effect.ReturnsCredential | effect.Changes | effect.Transient)
	revoke := jsonapi.Define(s.revoke).With(effect.RevokesRights | effect.Transient)
	create.Unrestricted, revoke.Unrestricted = true, true
	create.Response = create.Output.MustSelect("AccessKeyId", "Expiration")
	create.Wipe = func(out any) { out.(*region.SessionCredentials).SecretAccessKey.Wipe() }
	return &jsonapi.API{
		Target: "TrentConsole.", Service: "sts", Source: "trent.amazonaws.com", Rate: 50,
		Operations: map[string]*jsonapi.Operation{"CreateConsoleSession": create, "RevokeConsoleSession": revoke},
	}
}

// sessionFor returns the session that a caller may have, nil if none.
func sessionFor(c *region.Call) *region.Session {
	me := c.Caller
	s := &region.Session{Kind: me.Kind, Account: me.Account, Parent: me.AccessKeyID, Issued: c.Now, Expires: c.Now.Add(ttl)}
	switch {
	case me.Kind == region.PrincipalRoleSession && me.Session.Console == "":
		// Policies, tags and the time of issue stay, so whatever limits or ends the role's session applies to this one.
		limit := s.Expires
		if *s = *me.Session; s.Expires.After(limit) {
			s.Expires = limit
		}
	case me.Session != nil: // would be renewed, or gain IAM
		return nil
	case me.Kind == region.PrincipalRoot:
		s.Principal = region.RootPrincipal
	case me.Kind == region.PrincipalUser:
		s.Principal = me.Standing.Identity.ID
	default:
		return nil
	}
	s.Console = s.Principal + ":" + rand.Text()
	return s
}

func (s sessions) create(ctx context.Context, c *region.Call, _ *struct{}) (*region.SessionCredentials, error) {
	session := sessionFor(c)
	switch {
	case session == nil:
		return nil, &jsonapi.Error{Name: "ValidationException", Message: "A console session begins with an access key or a session of a role."}
	case c.State.FeatureLevel() < fsm.LevelConsoleSessions:
		return nil, &jsonapi.Error{Name: "UnsupportedOperationException", Message: "Console sessions need all nodes to run 0.3.0 or later."}
	}
	credentials, _, err := s.SealSession(ctx, c.State, session)
	if err != nil {
		return nil, err
	}
	row := fsm.ConsoleSession{Account: session.Account, ID: session.Console, Expires: session.Expires.UnixMilli()}
	res, err := s.ProposeOwn(ctx, &fsm.PutConsoleSession{Session: row})
	if err == nil && res.Code != fsm.OK {
		err = &jsonapi.Error{Name: "LimitExceededException", Message: "No console session can begin: " + res.Detail + "."}
	}
	if err != nil {
		credentials.SecretAccessKey.Wipe()
		return nil, err
	}
	return credentials, nil
}

// revoke ends the session that signed the request.
func (s sessions) revoke(ctx context.Context, c *region.Call, _ *struct{}) (*struct{}, error) {
	session := c.Caller.Session
	if session == nil || session.Console == "" {
		return nil, &jsonapi.Error{Name: "ValidationException", Message: "The request is not signed with a console session."}
	}
	return &struct{}{}, s.ProposeSetup(ctx, &fsm.DeleteConsoleSession{Account: session.Account, ID: session.Console})
}
