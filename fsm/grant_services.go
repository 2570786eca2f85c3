package fsm

import (
	"errors"
	"strings"
)

// LevelServiceGrants is the feature level of grants to services and on behalf of a resource, of grants of key encapsulation, and of account
// policies.
const LevelServiceGrants = 9

// KindCreateServiceGrant is the kind of grants that versions before LevelServiceGrants cannot read.
const KindCreateServiceGrant Kind = 175

// CreateServiceGrant is CreateGrant for a grant that has what came with LevelServiceGrants.
type CreateServiceGrant struct {
	Grant Grant `cbor:"1,keyasint"`
}

// Kind implements Body.
func (CreateServiceGrant) Kind() Kind { return KindCreateServiceGrant }

// NewGrant is the command that adds a grant: the one that the oldest version can read.
func NewGrant(g Grant) Body {
	if g.Operations&GrantSecretOps != 0 || g.plain() {
		return &CreateSecretGrant{g}
	}
	if g.initial() {
		return &CreateGrant{g}
	}
	return &CreateServiceGrant{g}
}

// NewGrant is like the function, but also adds a named grant for a session beside one for a session
// of an earlier role of that name. The earlier commands take the two for the same.
func (s *State) NewGrant(g Grant) Body {
	if g.Name != "" && s.alikeGrant(&g) != nil {
		return &CreateSecretGrant{g}
	}
	return NewGrant(g)
}

// LevelPlainServices is the feature level of GrantPrincipal.Plain. Such grants share CreateSecretGrant, the
// command of that level.
const LevelPlainServices = LevelSecrets

var errPlainService = errors.New("a grant that names a service as a plain principal takes a later command")

func (g *Grant) plain() bool { return g.Grantee.Plain || g.Retiring != nil && g.Retiring.Plain }

// initial reports whether every version can read the grant.
func (g *Grant) initial() bool {
	return g.Operations&^initialGrantOps == 0 && g.SourceARN == "" && !g.Grantee.Service() && (g.Retiring == nil || !g.Retiring.Service())
}

// Service reports whether the principal is a service, whose ARN is its name, like s3.amazonaws.com.
func (p *GrantPrincipal) Service() bool { return !strings.HasPrefix(p.ARN, "arn:") }

func (c *CreateServiceGrant) check() error {
	if len(c.Grant.SourceARN) > maxARN {
		return errors.New("the source ARN of a grant is too long")
	}
	if c.Grant.plain() {
		return errPlainService
	}
	return c.Grant.check(keyGrantOps)
}

func applyCreateServiceGrant(t *tx, c *CreateServiceGrant) outcome {
	return applyCreateGrant(t, &CreateGrant{c.Grant})
}
