package region

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
)

// The last use of access keys and roles, which shows which of them can be removed. Nodes report it as they do that of KMS keys.

// credentialUse is a request that an access key, or a session of a role, has signed.
type credentialUse struct {
	id      string // of the access key, or the unique id of the role
	service string
	at      time.Time
}

func (u credentialUse) of() string      { return u.id }
func (u credentialUse) when() time.Time { return u.at }

// NoteCaller remembers that somebody has signed a request for a service, at most once a second.
func (s *Service) NoteCaller(c *Caller, service string, now time.Time) {
	id := c.AccessKeyID
	switch {
	case c.Kind == PrincipalRoleSession:
		id = c.Standing.Identity.ID
	case c.Session != nil, c.Kind != PrincipalRoot && c.Kind != PrincipalUser:
		return
	}
	second := now.Unix()
	if last := c.notedAt.Load(); second > last && c.notedAt.CompareAndSwap(last, second) {
		s.credentials.Observe(credentialUse{id, service, now})
	}
}

// reportCredentials reports uses to the region, once all nodes can read such reports.
func (s *Service) reportCredentials(ctx context.Context) error {
	now := s.Now()
	due := s.credentials.due(now)
	if len(due) == 0 || s.State().FeatureLevel() < fsm.LevelAccountLimits {
		return nil
	}
	body := &fsm.LastCredentialUses{Uses: make([]fsm.CredentialUse, len(due))}
	for i, d := range due {
		body.Uses[i] = fsm.CredentialUse{ID: d.last.id, At: d.last.at.UnixMilli(), Service: d.last.service}
	}
	slices.SortFunc(body.Uses, func(a, b fsm.CredentialUse) int { return strings.Compare(a.ID, b.ID) })
	if err := s.ProposeSetup(ctx, body); err != nil {
		return err
	}
	s.credentials.sent(due, now)
	return nil
}

// LastCredentialUse merges what the nodes have reported of an access key or role with what this node knows, nil if it was never used in this
// region. It may miss uses on other nodes of the last ten minutes.
func (s *Service) LastCredentialUse(st *fsm.State, id string) *fsm.CredentialUse {
	last := st.CredentialUse(id)
	if own, ok := s.credentials.last(id); ok && (last == nil || own.at.UnixMilli() >= last.At) {
		return &fsm.CredentialUse{ID: id, At: own.at.UnixMilli(), Service: own.service}
	}
	return last
}
