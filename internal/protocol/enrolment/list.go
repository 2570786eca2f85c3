package enrolment

import (
	"context"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// pageSize is how many users and roles one call looks at.
const pageSize = 500

var credentialKinds = map[string]fsm.CredentialKind{KMIP: fsm.CredentialCertificate, Vault: fsm.CredentialToken}

// ListInput asks for a page of the clients of a protocol.
type ListInput struct {
	Protocol string `wire:"Protocol,required" pattern:"kmip|vault"`
	Marker   string `wire:"Marker" pattern:"((user|role)/[\\w+=,.@-]{1,128})?" default:""`
}

// ListOutput has users before roles, each by name. A page can be empty although Marker leads to
// more.
type ListOutput struct {
	Clients []Client `wire:"Clients"`
	Marker  string   `wire:"Marker" default:""`
}

// Client is a client of KMIP or of Vault's API.
type Client struct {
	Name string `wire:"Name" default:""`
	ARN  string `wire:"Arn" default:""`
	Role bool   `wire:"Role" default:"false"`
	// Keyring is that of a KMIP client in this region.
	Keyring string `wire:"Keyring" default:""`
	// Working counts a user's certificates or tokens that are active and have not expired.
	Working int32 `wire:"Working" default:"0"`
	// Expires is when the last active one ends or has ended. It is absent if there is none, or no end.
	Expires shape.Opt[time.Time] `wire:"Expires"`
	// LastUsed is absent if this region has recorded no use of the role, or of the user's present
	// credentials.
	LastUsed shape.Opt[time.Time] `wire:"LastUsed"`
}

// isClient includes every user who has a token, since Vault's API lets that user in.
func isClient(i *fsm.Identity, protocol string) bool {
	switch {
	case i.Type == fsm.IdentityRole:
		return protocol == Vault && i.Path == rolePath
	case protocol == KMIP:
		return isKMIPClient(i)
	}
	return marked(i) || len(credentials(i, fsm.CredentialToken)) > 0 || hasVaultPolicy(i)
}

func (r *request) list(_ context.Context, in *ListInput) (*ListOutput, error) {
	if err := r.call.Work.Expensive(); err != nil {
		return nil, err
	}
	kinds := []fsm.IdentityType{fsm.IdentityUser, fsm.IdentityRole}
	from, after, _ := strings.Cut(in.Marker, "/")
	if from == "role" {
		kinds = kinds[1:]
	}
	out, seen := &ListOutput{Clients: []Client{}}, 0
	for _, of := range kinds {
		for i := range r.call.State.Identities(r.account, of, after) {
			if isClient(i, in.Protocol) {
				out.Clients = append(out.Clients, r.describe(i, in.Protocol))
			}
			seen++
			if seen == pageSize {
				out.Marker = region.IdentityKindOf(of).Resource + "/" + i.Name
				return out, nil
			}
		}
		after = ""
	}
	return out, nil
}

func (r *request) describe(i *fsm.Identity, protocol string) Client {
	c := Client{Name: i.Name, ARN: r.service.IdentityARN(i), Role: i.Type == fsm.IdentityRole}
	if protocol == KMIP {
		c.Keyring = kmip.KeyringIn(i.Tags, r.service.Region()).Value
	}
	var used, expires int64
	note := func(id string) {
		if use := r.service.LastCredentialUse(r.call.State, id); use != nil {
			used = max(used, use.At)
		}
	}
	if c.Role {
		note(i.ID)
	}
	endless := false
	for _, held := range credentials(i, credentialKinds[protocol]) {
		note(fsm.HeldID(i.ID, held.ID))
		if !held.Active {
			continue
		}
		expires, endless = max(expires, held.ExpiresAt), endless || held.ExpiresAt == 0
		if held.ExpiresAt == 0 || held.ExpiresAt > r.call.Millis() {
			c.Working++
		}
	}
	if used != 0 {
		c.LastUsed = shape.Some(time.UnixMilli(used))
	}
	if expires != 0 && !endless {
		c.Expires = shape.Some(time.UnixMilli(expires))
	}
	return c
}
