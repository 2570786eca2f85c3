package operator

import (
	"context"
	"slices"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/membership"
)

// The members of the region's Raft group.
var (
	ListMembers = row("GET /v1/members", "ListMembers", Policy, effect.ReadsMetadata, "operator members",
		func(ctx context.Context, b *Backend, _ None) ([]membership.MemberInfo, error) {
			return b.Members.List(ctx)
		})
	RemoveMember = row("DELETE /v1/members/{id}", "RemoveMember", Policy, effect.RevokesRights, "operator remove",
		func(ctx context.Context, b *Backend, in RemoveMemberRequest) (None, error) {
			if in.DryRun {
				return None{}, b.Members.MayRemove(ctx, in.ID)
			}
			return None{}, b.Members.Remove(ctx, in.ID)
		})
	StepDown = row("POST /v1/step-down", "StepDown", Policy, effect.Changes, "operator step-down",
		func(ctx context.Context, b *Backend, _ None) (None, error) { return None{}, b.Members.StepDown(ctx) })
	Switchover = row("POST /v1/switchover", "Switchover", Policy, effect.Changes, "operator switchover",
		func(ctx context.Context, b *Backend, in SwitchoverRequest) (membership.Switchover, error) {
			if err := in.check(); err != nil {
				return membership.Switchover{}, err
			}
			return b.Members.Switchover(ctx, membership.SwitchoverRequest(in))
		})
	// A caller who signs this request has a clock that the region does not believe.
	SetBackTime = row("POST /v1/region-time", "SetBackTime", Socket, effect.Changes, "operator set-back-time",
		func(ctx context.Context, b *Backend, in SetBackTimeRequest) (membership.TimeChange, error) {
			return b.Members.SetBackTime(ctx, in.DryRun)
		})
	// A node that joins gets the domain key.
	CreateJoinToken = row("POST /v1/join-tokens", "CreateJoinToken", Named,
		effect.ReturnsCredential|effect.Exports|effect.Changes, "operator join-token create",
		func(ctx context.Context, b *Backend, in JoinTokenRequest) (Token, error) {
			ttl, err := parseTTL(in.TTL)
			if err != nil {
				return Token{}, err
			}
			token, expires, err := b.Members.NewToken(ctx, ttl)
			if err == nil {
				token, err = b.Node.AddSettings(token)
			}
			return Token{token, expires}, err
		}).withOptionalBody().admitting()
)

type membersNode interface {
	// AddSettings appends what a new node shares with this one to a join token.
	AddSettings(token string) (string, error)
}

// RemoveMemberRequest is the request of RemoveMember.
type RemoveMemberRequest struct {
	ID     string `json:"-" path:"id"`
	DryRun bool   `json:"-" query:"dry-run"`
}

// SwitchoverRequest is the request of Switchover.
type SwitchoverRequest membership.SwitchoverRequest

// Bounds of a SwitchoverRequest.
const maxSites, maxSiteName = 64, 63

func (in *SwitchoverRequest) check() error {
	badName := func(site string) bool { return site == "" || len(site) > maxSiteName }
	if len(in.Sites) == 0 || len(in.Sites) > maxSites || slices.ContainsFunc(in.Sites, badName) {
		return errkind.Invalid.New("name 1 to %d sites, each of 1 to %d characters", maxSites, maxSiteName)
	}
	return nil
}

// SetBackTimeRequest is the request of SetBackTime.
type SetBackTimeRequest struct {
	DryRun bool `json:"dryRun,omitempty"`
}

// JoinTokenRequest is the request of CreateJoinToken.
type JoinTokenRequest struct {
	TTL string `json:"life,omitempty"` // a duration such as 30m
}

func (in *JoinTokenRequest) check() error {
	_, err := parseTTL(in.TTL)
	return err
}

// Token is a join token or a federation token. It is shown once.
type Token struct {
	Token     string    `json:"token"`
	ExpiresAt time.Time `json:"expiresAt"`
}

// parseTTL returns 0, which means the default, for an empty text.
func parseTTL(text string) (time.Duration, error) {
	ttl, err := time.ParseDuration(text)
	if text != "" && (err != nil || ttl <= 0) {
		return 0, errkind.Invalid.New("%q is not a duration such as 30m", text)
	}
	return ttl, nil
}
