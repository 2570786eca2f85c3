package region

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
)

// The last use of access keys, roles, tokens and certificates, which shows which of them can be
// removed. Nodes report it as they do that of KMS keys.

// credentialUse is a request that a credential, or a session of a role, has authenticated.
type credentialUse struct {
	id      string // as in fsm.CredentialUse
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
	if c.firstIn(now) {
		s.credentials.Observe(credentialUse{id, service, now})
	}
}

// NoteHolder is NoteCaller for a user who has presented a token or certificate, or a login that
// began with one.
func (s *Service) NoteHolder(c *Caller, credential, service string, now time.Time) {
	if c.firstIn(now) {
		s.held.Observe(credentialUse{fsm.HeldID(c.PrincipalID, credential), service, now})
	}
}

// firstIn reports true once for each second.
func (c *Caller) firstIn(now time.Time) bool {
	second, last := now.Unix(), c.notedAt.Load()
	return second > last && c.notedAt.CompareAndSwap(last, second)
}

// beginTracking makes the state track credentials and owners as soon as every node knows how.
func (s *Service) beginTracking(ctx context.Context, st *fsm.State) error {
	if st.Region().TrackedSince != 0 || st.FeatureLevel() < fsm.LevelTracking {
		return nil
	}
	_, err := s.ProposeOwn(ctx, &fsm.BeginTracking{}) // a refusal means that another node was faster
	return err
}

// reportCredentials reports uses to the region. Each kind waits until the state takes it.
func (s *Service) reportCredentials(ctx context.Context) error {
	st := s.State()
	if st.FeatureLevel() < fsm.LevelAccountLimits {
		return nil
	}
	if err := s.reportUses(ctx, &s.credentials); err != nil {
		return err
	}
	if r := st.Region(); r == nil || r.TrackedSince == 0 {
		return nil
	}
	return s.reportUses(ctx, &s.held)
}

func (s *Service) reportUses(ctx context.Context, uses *lastUses[string, credentialUse]) error {
	now := s.Now()
	due := uses.due(now)
	if len(due) == 0 {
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
	uses.sent(due, now)
	return nil
}

// LastCredentialUse merges what the nodes have reported of an access key, a role or an
// [fsm.HeldID] with what this node knows, nil if no use in this region is known. It may miss uses
// on other nodes of the last ten minutes.
func (s *Service) LastCredentialUse(st *fsm.State, id string) *fsm.CredentialUse {
	last := st.CredentialUse(id)
	uses := &s.credentials
	if strings.Contains(id, "/") {
		uses = &s.held
	}
	if own, ok := uses.last(id); ok && (last == nil || own.at.UnixMilli() >= last.At) {
		return &fsm.CredentialUse{ID: id, At: own.at.UnixMilli(), Service: own.service}
	}
	return last
}
