package operator

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
)

// The audit logs of all nodes.
var (
	LookupEvents = row("GET /v1/audit", "LookupEvents", Policy, effect.ReadsMetadata, "audit lookup",
		func(ctx context.Context, b *Backend, in AuditQuery) (FoundRecords, error) {
			f, err := in.resolve(ctx, b, false)
			if err != nil {
				return FoundRecords{}, err
			}
			f.Cursor = in.Cursor
			return b.Node.LookupEvents(ctx, f)
		})
	ListKeyUses = row("GET /v1/audit/uses", "ListKeyUses", Policy, effect.ReadsMetadata, "audit uses",
		func(ctx context.Context, b *Backend, in AuditQuery) (KeyUses, error) {
			if in.Key == "" {
				return KeyUses{}, errkind.Invalid.New("key: give the alias, id or ARN of a key")
			}
			f, err := in.resolve(ctx, b, false)
			if err != nil {
				return KeyUses{}, err
			}
			return b.Node.KeyUses(ctx, f), nil
		})
	TailEvents = row("GET /v1/audit/tail", "TailEvents", Policy, effect.ReadsMetadata, "audit tail",
		func(ctx context.Context, b *Backend, in AuditQuery) (Stream, error) {
			f, err := in.resolve(ctx, b, true)
			if err != nil {
				return nil, err
			}
			return b.Node.TailEvents(f, in.Begin == "oldest", in.WithGaps), nil
		})
)

type auditNode interface {
	LookupEvents(ctx context.Context, f audit.Filter) (FoundRecords, error)
	KeyUses(ctx context.Context, f audit.Filter) KeyUses
	TailEvents(f audit.Filter, fromOldest, withGaps bool) Stream
	ResolveNames(ctx context.Context, f audit.Filter, future bool) (audit.Filter, error)
}

// MaxRecords bounds the records in one response.
const MaxRecords = 1000

// AuditQuery selects audit records.
type AuditQuery struct {
	Key         string `json:"-" query:"key"`
	EventName   string `json:"-" query:"event"`
	EventSource string `json:"-" query:"source"`
	EventID     string `json:"-" query:"event-id"`
	Principal   string `json:"-" query:"principal"`
	UserName    string `json:"-" query:"user"`
	AccessKeyID string `json:"-" query:"access-key-id"`
	AccountID   string `json:"-" query:"account"`
	ErrorCode   string `json:"-" query:"error"`
	From        string `json:"-" query:"from"`
	To          string `json:"-" query:"to"`
	Limit       string `json:"-" query:"limit"`
	Cursor      string `json:"-" query:"cursor"` // LookupEvents: Next of the previous response
	Begin       string `json:"-" query:"begin"`  // TailEvents: "oldest", or else the next new record
	// WithGaps makes TailEvents send a line {"gap":…} when something is missing.
	WithGaps bool `json:"-" query:"gaps"`
}

// resolve returns the filter with the values that records have. future is for a tail.
func (q *AuditQuery) resolve(ctx context.Context, b *Backend, future bool) (audit.Filter, error) {
	f, err := q.filter()
	if err != nil {
		return f, err
	}
	return b.Node.ResolveNames(ctx, f, future)
}

func (q *AuditQuery) filter() (f audit.Filter, err error) {
	f = audit.Filter{
		Key: q.Key, EventName: q.EventName, EventSource: q.EventSource, EventID: q.EventID, Principal: q.Principal,
		UserName: q.UserName, AccessKeyID: q.AccessKeyID, AccountID: q.AccountID, ErrorCode: q.ErrorCode,
		Limit: 50,
	}
	if f.From, err = parseTime("from", q.From); err != nil {
		return f, err
	}
	if q.Limit != "" {
		if f.Limit, err = strconv.Atoi(q.Limit); err != nil || f.Limit < 1 || f.Limit > MaxRecords {
			return f, errkind.Invalid.New("limit: %q is not a number from 1 to %d", q.Limit, MaxRecords)
		}
	}
	f.To, err = parseTime("to", q.To)
	return f, err
}

func parseTime(name, text string) (time.Time, error) {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil && text != "" {
		return t, errkind.Invalid.New("%s: %q is not a time such as 2026-01-31T12:00:00Z", name, text)
	}
	return t, nil
}

// FoundRecords is the answer of GET /v1/audit.
type FoundRecords struct {
	Records []json.RawMessage `json:"records"`
	// Next is the cursor to continue with, "" if nothing is left.
	Next string `json:"next,omitempty"`
	// Silent are the nodes that did not answer, with the reason. Records that only they have are missing.
	Silent map[string]string `json:"silent,omitempty"`
	// Gaps are all that the answer leaves out, silent nodes included.
	Gaps []audit.Gap `json:"gaps,omitempty"`
	// Key and Principal are what the query's names were resolved to.
	Key       string `json:"key,omitempty"`
	Principal string `json:"principal,omitempty"`
}

// KeyUses is the answer of GET /v1/audit/uses.
type KeyUses struct {
	Uses []audit.Use `json:"uses"`
	// Silent are the nodes that did not answer, with the reason. Uses that only they have recorded are missing.
	Silent map[string]string `json:"silent,omitempty"`
	// Gaps are all that the answer leaves out, silent nodes included.
	Gaps []audit.Gap `json:"gaps,omitempty"`
	// Key is what the query's name was resolved to.
	Key string `json:"key,omitempty"`
	// LogBegins is the time since which every node that answered has all its records.
	LogBegins time.Time `json:"logBegins,omitzero"`
	// Truncated says that a node has more than MaxRecords rows, of which it sent the latest.
	Truncated bool `json:"truncated,omitempty"`
}
