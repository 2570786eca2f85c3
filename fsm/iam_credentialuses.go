package fsm

import (
	"errors"
	"strings"
)

// KindLastCredentialUses is the kind of LastCredentialUses.
const KindLastCredentialUses Kind = 191

// CredentialUse is the last use of an access key, role, token or certificate in this region.
type CredentialUse struct {
	// ID is the access key's, the unique id of the role, or a [HeldID].
	ID string `cbor:"1,keyasint"`
	At int64  `cbor:"2,keyasint"`
	// Service is that of the request: kms, iam, sts, vault, kmip.
	Service string `cbor:"3,keyasint"`
}

// LastCredentialUses merges the last uses of access keys and roles that a node reports. The latest time wins. Deleted ones are skipped.
type LastCredentialUses struct {
	// Uses are sorted by id, one for each.
	Uses []CredentialUse `cbor:"1,keyasint"`
}

// Kind implements Body.
func (LastCredentialUses) Kind() Kind { return KindLastCredentialUses }

const tableCredentialUses = "credential-uses"

// HeldID names a user's token or certificate among last uses, which have those from BeginTracking
// on. No other ID has a slash.
func HeldID(user, credential string) string { return user + "/" + credential }

func (u *CredentialUse) primary() []byte { return name1(nil, u.ID) }

func (v *view) credentialUse(id string) *CredentialUse {
	return first[CredentialUse](v, tableCredentialUses, id)
}

// CredentialUse returns the last use of an access key or a role that nodes have reported, nil if none did.
func (s *State) CredentialUse(id string) *CredentialUse { return s.credentialUse(id) }

func (c *LastCredentialUses) check() error {
	if err := checkLength("number of credentials", len(c.Uses), maxUses); err != nil {
		return err
	}
	for i := range c.Uses {
		u := &c.Uses[i]
		if u.At <= 0 || i > 0 && c.Uses[i-1].ID >= u.ID {
			return errors.New("uses out of order, or one without time")
		}
		if err := errors.Join(checkName("credential", u.ID, maxPrincipal), checkName("service", u.Service, maxEnum)); err != nil {
			return err
		}
	}
	return nil
}

// applyLastCredentialUses keeps the latest use of each.
func applyLastCredentialUses(t *tx, c *LastCredentialUses) outcome {
	for _, u := range c.Uses {
		user, credential, _ := strings.Cut(u.ID, "/")
		held := t.d.tracks() && t.identity(user).holds(credential)
		if !held && t.accessKey(u.ID) == nil && t.identity(u.ID) == nil {
			continue
		}
		if old := t.credentialUse(u.ID); old != nil && old.At >= u.At {
			continue
		}
		u.ID, u.Service = strings.Clone(u.ID), t.d.interner.string(u.Service)
		t.put(tableCredentialUses, &u)
	}
	return done()
}

// forgetUse drops the last use of a credential that is removed.
func (t *tx) forgetUse(id string) {
	if u := t.credentialUse(id); u != nil {
		t.remove(tableCredentialUses, u)
	}
}
