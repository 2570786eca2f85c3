package region

import (
	"context"
	"errors"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/shape"
)

// Usage remembers the last successful cryptographic operation on each key on this node and reports it to the region now and
// then. What a node knows and has not reported is lost with it. It is safe for concurrent use.
type Usage struct{ lastUses[fsm.KeyRef, Use] }

// NewUsage returns an empty memory.
func NewUsage() *Usage { return &Usage{newLastUses[fsm.KeyRef, Use]()} }

func (u Use) of() fsm.KeyRef  { return fsm.KeyRef{Account: u.Account, ID: u.KeyID} }
func (u Use) when() time.Time { return u.At }

// ReportUsage reports this node's uses until ctx ends.
func (s *Service) ReportUsage(ctx context.Context) {
	tick := time.NewTicker(usageEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if err := errors.Join(s.reportUsage(ctx), s.reportCredentials(ctx)); err != nil && ctx.Err() == nil {
			s.log.Debug("the last uses of keys and credentials could not be reported yet", "error", err)
		}
	}
}

func (s *Service) reportUsage(ctx context.Context) error {
	now := s.Now()
	due := s.cfg.Usage.due(now)
	if len(due) == 0 {
		return nil
	}
	body := &fsm.LastUsage{Uses: make([]fsm.KeyUse, len(due))}
	for i, d := range due {
		u := d.last
		body.Uses[i] = fsm.KeyUse{
			Account: u.Account, KeyID: u.KeyID, At: u.At.UnixMilli(), Operation: u.Operation, EventID: u.EventID, RequestID: u.RequestID,
		}
	}
	if err := s.ProposeSetup(ctx, body); err != nil {
		return err
	}
	s.cfg.Usage.sent(due, now)
	return nil
}

// KeyLastUsageData is the last use of a key.
type KeyLastUsageData struct {
	Operation         shape.Opt[string]    `wire:"Operation"`
	Timestamp         shape.Opt[time.Time] `wire:"Timestamp"`
	CloudTrailEventID shape.Opt[string]    `wire:"CloudTrailEventId"`
	KmsRequestID      shape.Opt[string]    `wire:"KmsRequestId"`
}

// GetKeyLastUsageOutput tells when a key was last used; KeyLastUsage is empty if it was not since TrackingStartDate.
type GetKeyLastUsageOutput struct {
	KeyID             string            `wire:"KeyId"`
	KeyLastUsage      *KeyLastUsageData `wire:"KeyLastUsage"`
	TrackingStartDate time.Time         `wire:"TrackingStartDate"`
	KeyCreationDate   time.Time         `wire:"KeyCreationDate"`
	SecretCount       shape.Opt[int64]  `wire:"SecretCount"`    // Trent's own
	KeyringGuarded    shape.Opt[bool]   `wire:"KeyringGuarded"` // likewise; absent for a key that is no keyring
}

// GetKeyLastUsage merges what the region's nodes reported with what this node knows. It may miss uses on other nodes of the last ten
// minutes.
func (s *Service) GetKeyLastUsage(_ context.Context, c *Call, _ *KeyInput) (*GetKeyLastUsageOutput, error) {
	k := c.Key()
	out := &GetKeyLastUsageOutput{
		KeyID: k.ID, KeyLastUsage: &KeyLastUsageData{}, KeyCreationDate: Millis(k.CreatedAt),
		TrackingStartDate: Millis(trackedSince(c.State, k)), SecretCount: SecretCount(c.State, k),
	}
	if ring := c.State.Keyring(keyRef(k)); ring != nil {
		out.KeyringGuarded = shape.Some(ring.Guarded)
	}
	if last := s.lastUse(c.State, k); last != nil {
		out.KeyLastUsage = &KeyLastUsageData{
			Operation: shape.Some(last.Operation), Timestamp: shape.Some(Millis(last.At)),
			CloudTrailEventID: shape.Some(last.EventID), KmsRequestID: shape.Some(last.RequestID),
		}
	}
	return out, nil
}

// trackedSince is since when the uses of a key are recorded.
func trackedSince(st *fsm.State, k *fsm.Key) int64 { return max(k.CreatedAt, st.Region().CreatedAt) }

// lastUse merges what the nodes have reported of a key with what this node knows, nil if it was never used.
func (s *Service) lastUse(st *fsm.State, k *fsm.Key) *fsm.KeyUse {
	last := st.KeyLastUse(k.Account, k.ID)
	if own, ok := s.cfg.Usage.last(keyRef(k)); ok && (last == nil || own.At.UnixMilli() >= last.At) {
		return &fsm.KeyUse{At: own.At.UnixMilli(), Operation: own.Operation, EventID: own.EventID, RequestID: own.RequestID}
	}
	return last
}

// TrailingDays is the number of whole days for which a key was not used.
func (s *Service) TrailingDays(st *fsm.State, k *fsm.Key, now time.Time) int64 {
	return max(0, int64(now.Sub(Millis(s.UnusedSince(st, k)))/(24*time.Hour)))
}

// UnusedSince is when a key was last used, or since when its uses are recorded if it was not used since then.
func (s *Service) UnusedSince(st *fsm.State, k *fsm.Key) int64 {
	since := trackedSince(st, k)
	if last := s.lastUse(st, k); last != nil {
		since = max(since, last.At)
	}
	return since
}
