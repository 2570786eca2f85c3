package fsm

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestDigestsCoverEveryField(t *testing.T) {
	t.Parallel()
	type said struct {
		Key       KeyRef
		Statement Statement
	}
	message := func(s *Statement, key KeyRef) []byte {
		b, err := s.Message(key)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	fieldtest.Covers(t, func(s *said) []byte { return message(&s.Statement, s.Key) }, "Statement.Signature")

	unsigned := []string{
		"Said", "Chain", // the signatures themselves
		"Since", "Gone", "Refused", "Creating", "Holding", // of the sender's own key, proven by the connection
		"Members.Acked", "Members.AckedIn", "Members.Holding", "Members.Gone", // each region keeps its own
		"Materials.Domain", "Materials.Blob", "Materials.Expires", "Materials.ExpiresAt", "Materials.Description", // the same
	}
	stated := func(d *KeyDoc) *Statement {
		s, err := d.Stated("region")
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var signed *Statement
	fieldtest.Covers(t, func(d *KeyDoc) []byte { return message(stated(d), KeyRef{d.Account, d.ID}) }, unsigned...)
	// The receiver compares all that was signed. Account and ID are in the message only.
	fieldtest.Covers(t, func(d *KeyDoc) bool {
		if signed == nil {
			signed = stated(d)
		}
		return signed.tells(d)
	}, append(unsigned, "Account", "ID")...)

	// A principal is its unique id if it has one, and else its ARN.
	notAsked := []string{"ID", "IssuingAccount", "CreatedAt", "Parent", "Version", "Grantee.Plain", "Retiring.Plain"}
	fieldtest.Covers(t, (*Grant).bySame, append(notAsked, "Grantee.ARN", "Retiring.ARN")...)
	fieldtest.Covers(t, func(p *GrantPrincipal) []byte {
		return (&Grant{Name: "n", Grantee: GrantPrincipal{ARN: p.ARN}}).bySame()
	}, "UniqueID", "RoleID", "Plain")

	// Each region wraps a session key under its own domain key.
	fieldtest.Covers(t, func(s *struct{ Keys []SessionKey }) uint64 { return SessionKeysDigest(s.Keys) }, "Keys.Domain", "Keys.Blob")
	fieldtest.Covers(t, func(s *struct{ Region, Secret string }) []byte { return DigestRegionToken(s.Region, []byte(s.Secret)) })
}
