package audit

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
)

// EventRemoveSegments is the event that records that retention removed segments. [Verify] does not report them as missing.
const EventRemoveSegments = "RemoveAuditSegments"

// eventSourceTrent is the source of events that are not operations of AWS.
const eventSourceTrent = "trent.amazonaws.com"

// removal are the serviceEventDetails of that event.
type removal struct {
	Node    string `json:"node"`
	Through uint64 `json:"removedThroughSegment"`
	Reason  string `json:"reason"`
}

// retire removes the oldest of the closed segments, as Config.KeepFor and KeepSize want it, and returns how many. The
// record that says so is on the disk before the first of them goes.
func (l *Log) retire(ctx context.Context, closed []slot) (int, error) {
	n, reason, err := l.outlived(closed)
	if n == 0 || err != nil {
		return 0, err
	}
	details, err := json.Marshal(removal{l.cfg.NodeID, closed[n-1].number, reason})
	if err != nil {
		return 0, err
	}
	rec := Record{
		UserIdentity: InternalIdentity(""), EventTime: l.cfg.Now(), EventSource: eventSourceTrent, EventName: EventRemoveSegments, SourceIPAddress: InternalCaller,
		UserAgent: InternalCaller, EventID: newEventID(), EventType: TypeServiceEvent, ServiceEventDetails: details,
	}
	if err := l.Append(ctx, rec.AppendJSON(nil)); err != nil {
		return 0, fmt.Errorf("recording what retention removes: %w", err)
	}
	if err := l.Sync(ctx); err != nil {
		return 0, err
	}
	for _, s := range closed[:n] {
		name := s.segment()
		// The head goes last: a segment without one would look tampered with.
		for _, file := range []string{name, name + packedSuffix, name + zstdSuffix, indexName(name), s.head()} {
			if err := l.fs.remove(file); err != nil {
				return 0, fmt.Errorf("removing %s: %w", file, err)
			}
		}
	}
	l.cfg.Logger.Info("removed old audit segments", "count", n, "through", closed[n-1].segment(), "reason", reason)
	return n, l.fs.syncDir()
}

func newEventID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// outlived returns how many of the closed segments, beginning with the oldest, are to be removed, and why.
func (l *Log) outlived(closed []slot) (n int, reason string, err error) {
	if l.cfg.KeepFor == 0 && l.cfg.KeepSize == 0 {
		return 0, "", nil
	}
	hold := l.cfg.Hold()
	closed = slices.DeleteFunc(slices.Clone(closed), func(s slot) bool { return s.number >= hold })
	total := int64(0)
	sizes := make([]int64, len(closed))
	for i, s := range closed {
		id, _, err := inAnyForm(s.segment(), l.fs.stat)
		if err != nil {
			return 0, "", err
		}
		sizes[i] = id.size
		total += id.size
	}
	now := l.cfg.Now
	if l.cfg.AgeAt != nil {
		now = l.cfg.AgeAt
	}
	oldest := now().Add(-l.cfg.KeepFor).UTC().Format(eventTimeLayout)
	for i, s := range closed {
		why := ""
		if l.cfg.KeepSize > 0 && total > l.cfg.KeepSize {
			why = "size"
		} else if l.cfg.KeepFor > 0 {
			data, err := l.fs.read(s.head(), maxHead+1)
			if err != nil {
				return 0, "", err
			}
			// An unusable head is evidence and ends the removal, as does a segment that holds a record of a later time.
			if h, err := ParseHead(data); err == nil && h.LastTime < oldest {
				why = "age"
			}
		}
		if why == "" {
			return i, reason, nil
		}
		reason = cmp.Or(reason, why)
		total -= sizes[i]
	}
	return len(closed), reason, nil
}

// removedThrough returns the last segment that retention has removed from dir, as the log itself says, 0 if none.
func removedThrough(ctx context.Context, dir string) (uint64, error) {
	page, err := Search(ctx, dir, Filter{EventSource: eventSourceTrent, EventName: EventRemoveSegments, Limit: 1})
	if err != nil || len(page.Entries) == 0 {
		return 0, err
	}
	var rec struct {
		Details removal `json:"serviceEventDetails"`
	}
	if err := json.Unmarshal(page.Entries[0].Record(), &rec); err != nil || rec.Details.Node != page.Entries[0].Node {
		return 0, nil // the check of the chain will show what is wrong with it
	}
	return rec.Details.Through, nil
}
