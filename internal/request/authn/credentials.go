package authn

import (
	"crypto/sha256"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Holder is the user who has the credential with a digest. The caller has seen the client present it:
// for a certificate, that takes a TLS handshake. A credential that is inactive or has expired gives
// an error with its caller, so that the attempt is recorded.
func (a *Authenticator) Holder(c *region.Call, kind fsm.CredentialKind, digest [sha256.Size]byte) (*region.Caller, error) {
	if err := a.service.FreshIdentities(c.State); err != nil {
		return nil, err
	}
	user, credential := c.State.CredentialHolder(kind, digest[:])
	if user == nil {
		return nil, fault.New(fault.UnrecognizedClientException, "No user has this credential, or it awaits an operator's approval.")
	}
	caller, err := a.holder(c.State, user, credential)
	switch {
	case err != nil:
		return nil, err
	case !credential.Active:
		return caller, fault.New(fault.UnrecognizedClientException, "The credential %s is inactive.", credential.ID)
	case credential.ExpiresAt != 0 && c.Millis() > credential.ExpiresAt:
		return caller, fault.New(fault.UnrecognizedClientException, "The credential %s expired at %s.",
			credential.ID, time.UnixMilli(credential.ExpiresAt).UTC().Format(time.RFC3339))
	}
	a.service.NoteHolder(caller, credential.ID, serviceOf(kind), c.Now)
	return caller, nil
}

// serviceOf names the protocol that takes a kind of credential, for its last use.
func serviceOf(kind fsm.CredentialKind) string {
	if kind == fsm.CredentialCertificate {
		return "kmip"
	}
	return "vault"
}

func (a *Authenticator) holder(st *fsm.State, user *fsm.Identity, credential *fsm.Credential) (*region.Caller, error) {
	name := fsm.HeldID(user.ID, credential.ID)
	if k, ok := a.callers.Get(name); ok && k.caller.Standing.Current(st) {
		return k.caller, nil
	}
	c, err := a.principal(st, user.Account, user.ID, nil, nil)
	if err != nil {
		return nil, err
	}
	c.AccessKeyID = credential.ID
	a.callers.Put(user.Account, name, known{caller: c})
	return c, nil
}
