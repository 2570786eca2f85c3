package operator

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/pipeline"
)

// SocketReserve is the space in the audit log that only records of the admin socket can use, in
// bytes: more than a thousand of them. Reads and failed calls leave half of it to changes.
const SocketReserve = 1 << 20

const (
	// countFor is how long calls are counted before the count is recorded.
	countFor = 10 * time.Minute
	// maxCounts bounds the different reads whose repeats are counted.
	maxCounts = 256
	// maxRecord is more than a brief record takes, in bytes.
	maxRecord = 16 << 10
	// A stalled audit volume holds up a call for shortWait, and one that needs its record for
	// longWait.
	shortWait, longWait = 2 * time.Second, 30 * time.Second
)

// SocketLog writes the records of the admin socket. It counts two kinds of calls instead: repeats
// of a read, so that a poller does not drown the log, and calls whose record could not be written.
// It is safe for concurrent use.
type SocketLog struct {
	audit  adminAppender
	logger *slog.Logger

	mu     sync.Mutex
	counts map[callKind]*callCount
	timer  *time.Timer // nil while there are no counts
	closed bool
}

type adminAppender interface {
	AppendAdmin(ctx context.Context, rec []byte, leave int64) error
}

// callKind is what the calls of one count have in common.
type callKind struct {
	principal, action, parameters, errorCode string
	unrecorded                               bool
}

// callCount is the serviceEventDetails of the event CountSocketCalls.
type callCount struct {
	envelope   audit.Record
	Reason     string          `json:"reason"`
	Action     string          `json:"action"`
	Parameters json.RawMessage `json:"requestParameters,omitempty"`
	ErrorCode  string          `json:"errorCode,omitempty"`
	From       time.Time       `json:"from"`
	To         time.Time       `json:"to"`
	Count      int             `json:"count"`
}

// NewSocketLog makes the log of a node's socket. to must have SocketReserve as its AdminReserve.
func NewSocketLog(to adminAppender, logger *slog.Logger) *SocketLog {
	return &SocketLog{audit: to, logger: logger, counts: map[callKind]*callCount{}}
}

func (l *SocketLog) append(line []byte, leave int64, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	return l.audit.AppendAdmin(ctx, line, leave)
}

// room returns why a record could not be written now.
func (l *SocketLog) room() error { return l.append(nil, maxRecord, longWait) }

// write records or counts a call. It fails only if the record is required.
func (l *SocketLog) write(record *audit.Record, required bool) error {
	kind := callKind{
		principal: record.UserIdentity.PrincipalID, action: record.EventName,
		parameters: string(record.RequestParameters), errorCode: record.ErrorCode,
	}
	if record.ReadOnly && !required && l.repeats(kind, record) {
		return nil
	}
	leave, wait := int64(0), shortWait
	if record.ReadOnly || record.ErrorCode != "" {
		leave = SocketReserve / 2
	}
	if required {
		wait = longWait
	}
	err := l.append(record.AppendBrief(nil), leave, wait)
	if err == nil {
		return nil
	}
	l.logger.Error("a call on the admin socket has no audit record", "action", record.EventName,
		"parameters", kind.parameters, "caller", kind.principal, "requestID", record.RequestID, "error", err)
	l.mu.Lock()
	defer l.mu.Unlock()
	kind.unrecorded = true
	if l.counts[kind] == nil && !l.hasRoom(kind) {
		kind.parameters = "" // users, actions and errors are few
	}
	l.count(kind, record).add(record.EventTime)
	if required {
		return err
	}
	return nil
}

// repeats counts a read if the same one has come before.
func (l *SocketLog) repeats(kind callKind, record *audit.Record) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.counts[kind]; c != nil {
		c.add(record.EventTime)
		return true
	}
	if l.hasRoom(kind) {
		l.count(kind, record)
	}
	return false
}

func (l *SocketLog) hasRoom(kind callKind) bool {
	const maxParameters = 2 << 10
	return len(l.counts) < maxCounts && len(kind.parameters) <= maxParameters
}

// count returns the count of a kind, which it begins if need be. l.mu is held.
func (l *SocketLog) count(kind callKind, record *audit.Record) *callCount {
	if c := l.counts[kind]; c != nil {
		return c
	}
	c := &callCount{Reason: "Repeated", Action: kind.action, Parameters: []byte(kind.parameters), ErrorCode: kind.errorCode}
	if kind.unrecorded {
		c.Reason = "NotWritten"
	}
	c.envelope = audit.Record{
		UserIdentity: record.UserIdentity, EventSource: EventSource, EventName: "CountSocketCalls",
		AWSRegion: record.AWSRegion, SourceIPAddress: record.SourceIPAddress, UserAgent: audit.InternalCaller,
		ReadOnly: record.ReadOnly, EventType: audit.TypeServiceEvent, RecipientAccountID: record.RecipientAccountID,
	}
	l.counts[kind] = c
	l.schedule()
	return c
}

func (c *callCount) add(at time.Time) {
	c.To = at.UTC().Truncate(time.Second)
	if c.Count == 0 {
		c.From = c.To
	}
	c.Count++
}

// schedule sees to the next flush. l.mu is held.
func (l *SocketLog) schedule() {
	if l.timer == nil && !l.closed {
		l.timer = time.AfterFunc(countFor, func() { _ = l.flush(SocketReserve) }) // it tries again by itself
	}
}

// flush records the counts. Those that find no room go on counting, so that a poller takes one
// record of the reserve however long the log stays full.
func (l *SocketLog) flush(leave int64) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	maps.DeleteFunc(l.counts, func(_ callKind, c *callCount) bool {
		if c.Count == 0 {
			return true
		}
		if err == nil {
			err = l.append(c.line(), leave, shortWait)
		}
		return err == nil
	})
	if err != nil {
		l.schedule()
	}
	return err
}

func (c *callCount) line() []byte {
	record := c.envelope
	record.EventTime, record.EventID = c.To, pipeline.NewID()
	record.ServiceEventDetails, _ = json.Marshal(c) // the parameters are JSON, the rest is plain
	return record.AppendJSON(nil)
}

// Close records the counts now. A node calls it before it closes its audit log.
func (l *SocketLog) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	return l.flush(0)
}
