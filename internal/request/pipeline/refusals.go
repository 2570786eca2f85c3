package pipeline

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// principal tells the callers of an account apart. The sessions of a role do so by their names.
func (r *Request) principal() string {
	return cmp.Or(r.Call.Caller.PrincipalID, r.Call.Caller.AccessKeyID)
}

// account is whose share of the audit log an allowed call takes.
func (r *Request) account() string { return cmp.Or(r.Call.Caller.Account, r.Tenant) }

// admitToAuditLog slows a tenant that would soon cost others their records. Operators must always get in.
func (r *Request) admitToAuditLog() error {
	l := r.p.limits
	if r.Call.Caller.Kind == region.PrincipalOperator || l.audit.Admits(r.account(), r.principal()) {
		return nil
	}
	l.refused.WithLabelValues("audit", r.Tenant).Inc()
	return fault.New(fault.ThrottlingException,
		"The calls of this account write more than its share of the audit log. Reduce their frequency or size.")
}

// recordRefusal renders the record of a call that was not allowed. It returns none if the call is only
// counted; a principal that floods the log is then throttled.
func (r *Request) recordRefusal(buf []byte) [][]byte {
	l, record := r.p.limits, r.record(nil)
	recorded, floods := l.audit.Refusal(r.Tenant, r.principal())
	if recorded {
		r.hideAliased(record)
		line := record.AppendBrief(buf)
		l.audit.Refused(r.Tenant, r.principal(), len(line))
		return append(r.room.lines[:0], line)
	}
	l.refused.WithLabelValues("refusals", r.Tenant).Inc()
	l.counts.add(r.p, record)
	if floods && r.Outcome.Status < http.StatusInternalServerError {
		r.fail(fault.New(fault.ThrottlingException, "Too many calls of this principal were refused. The last error was %s.", r.Outcome.Code))
	}
	return nil
}

// hideAliased removes the keys that a refused call has named by an alias of another account. The
// caller's account reads the record, and must not learn which aliases exist and what they stand for.
func (r *Request) hideAliased(record *audit.Record) {
	reader := record.RecipientAccountID
	for i := range r.Call.Targets {
		if t := &r.Call.Targets[i]; t.RequestAlias != "" && reader != "" && t.Account != reader {
			record.Resources = slices.DeleteFunc(record.Resources, func(res audit.Resource) bool { return res.ARN == t.ARN })
		}
	}
}

const (
	// countFor is how long refused calls are counted before the count is recorded.
	countFor = time.Minute
	// maxCounted bounds the principals of an account that have a count of their own, and maxKinds the
	// operations and errors that a count tells apart.
	maxCounted, maxKinds = 4, 16
)

// refusalCounts are the refused calls that have no record yet. It is safe for concurrent use.
type refusalCounts struct {
	mu       sync.Mutex
	accounts map[string][]*refusalCount
	timer    *time.Timer
	writer   *Pipeline // any of the node's
}

// refusalCount is the serviceEventDetails of the event CountRefusedCalls.
type refusalCount struct {
	identity audit.UserIdentity
	From     time.Time      `json:"from"`
	To       time.Time      `json:"to"`
	Count    int            `json:"count"`
	Calls    map[string]int `json:"calls"` // by operation and error
}

func (c *refusalCounts) add(p *Pipeline, record *audit.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.accounts == nil {
		c.accounts, c.writer, c.timer = map[string][]*refusalCount{}, p, time.AfterFunc(countFor, c.flush)
	}
	account, identity := record.RecipientAccountID, record.UserIdentity
	counts := c.accounts[account]
	at := slices.IndexFunc(counts, func(n *refusalCount) bool {
		return n.identity.PrincipalID == identity.PrincipalID && n.identity.InvokedBy == identity.InvokedBy
	})
	if at < 0 {
		if at = min(len(counts), maxCounted); at == maxCounted { // all further principals together
			identity = audit.InternalIdentity(account)
		}
	}
	now := record.EventTime.UTC().Truncate(time.Second)
	if at == len(counts) {
		c.accounts[account] = append(counts, &refusalCount{identity: identity, From: now, Calls: map[string]int{}})
	}
	n, kind := c.accounts[account][at], record.EventName+" "+record.ErrorCode
	if n.Calls[kind] == 0 && len(n.Calls) >= maxKinds {
		kind = "other"
	}
	n.To = now
	n.Count++
	n.Calls[kind]++
}

// Flush records the counts of refused calls now. A node calls it before it closes its audit log.
func (l *Limits) Flush() { l.counts.flush() }

func (c *refusalCounts) flush() {
	c.mu.Lock()
	accounts, p := c.accounts, c.writer
	if c.accounts = nil; accounts != nil {
		c.timer.Stop()
	}
	c.mu.Unlock()
	for account, counts := range accounts {
		for _, n := range counts {
			record := audit.Record{
				UserIdentity: n.identity, EventTime: p.cfg.Service.Now(), EventSource: "trent.amazonaws.com", EventName: "CountRefusedCalls",
				AWSRegion: p.cfg.Service.Region(), SourceIPAddress: audit.InternalCaller, UserAgent: audit.InternalCaller,
				EventID: NewID(), ReadOnly: true, EventType: audit.TypeServiceEvent, RecipientAccountID: account,
			}
			record.ServiceEventDetails, _ = json.Marshal(n) // times and numbers always can be
			if err := p.cfg.Audit.Append(context.Background(), record.AppendJSON(nil)); err != nil {
				p.cfg.Logger.Error("refused calls could not be recorded", "account", account, "count", n.Count, "error", err)
			}
		}
	}
}
