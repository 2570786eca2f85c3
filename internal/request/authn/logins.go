package authn

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Login is the caller who has the token of a login: a user, or a session of a role. A login that has
// expired gives an error with its caller, so that the attempt is recorded.
func (a *Authenticator) Login(c *region.Call, digest [sha256.Size]byte) (*region.Caller, *fsm.Login, error) {
	st := c.State
	if err := a.service.FreshIdentities(st); err != nil {
		return nil, nil, err
	}
	l := st.Login(hex.EncodeToString(digest[:]))
	if l == nil || !originHolds(st, l) {
		return nil, nil, fault.New(fault.UnrecognizedClientException, "The token has ended, or is of another region. Log in again.")
	}
	last, ok := a.sessions.callers.Get(digest)
	caller := last.caller
	if !ok || !caller.Standing.Current(st) || l.Provider != "" && caller.Reads[0] != caller.Session.Origin(st) {
		var err error
		if caller, err = a.loginCaller(st, l); err != nil {
			return nil, nil, err
		}
		a.sessions.callers.Put(l.Account, digest, sessionCaller{caller: caller})
	}
	if c.Millis() >= l.Expires {
		return caller, l, fault.New(fault.UnrecognizedClientException, "The token expired at %s. Log in again.",
			time.UnixMilli(l.Expires).UTC().Format(time.RFC3339))
	}
	if service := serviceOf(fsm.CredentialToken); l.Provider == "" {
		a.service.NoteHolder(caller, l.Origin, service, c.Now) // deleting the token would end the login
	} else {
		a.service.NoteCaller(caller, service, c.Now)
	}
	return caller, l, nil
}

// originHolds reports whether a login's user or role exists, and the credential or provider that it began with.
func originHolds(st *fsm.State, l *fsm.Login) bool {
	who := st.Identity(l.Principal)
	if who == nil {
		return false
	}
	if l.Provider == "" {
		return slices.ContainsFunc(who.Credentials, func(c fsm.Credential) bool { return c.ID == l.Origin && c.Active })
	}
	p := st.OIDCProvider(l.Account, l.Provider)
	return p != nil && p.ID == l.Origin
}

func (a *Authenticator) loginCaller(st *fsm.State, l *fsm.Login) (c *region.Caller, err error) {
	if l.Provider == "" {
		c, err = a.principal(st, l.Account, l.Principal, nil, nil)
	} else {
		c, err = a.newSessionCaller(st, &region.Session{
			Kind: region.PrincipalRoleSession, Account: l.Account, Principal: l.Principal, Name: l.Name,
			Issued: time.UnixMilli(l.Issued), Expires: time.UnixMilli(l.Limit), Tags: l.Tags, SourceIdentity: l.SourceIdentity,
			Federation: &region.Federation{Account: l.Account, URL: l.Provider, ID: l.Origin, Subject: l.Subject, Audience: l.Audience},
		}, l.ID)
	}
	if err != nil {
		return nil, err
	}
	c.AccessKeyID, c.Reads = l.ID, append(c.Reads, fsm.Read{Doc: fsm.DocLogin, Name: l.Hash, Version: l.Version})
	return c, nil
}
