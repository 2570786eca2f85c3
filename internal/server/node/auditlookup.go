package node

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/cloudtrail"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/fault"
)

// Calls by which nodes read each other's audit logs.
const (
	methodAuditSearch = "audit-search"
	methodAuditAfter  = "audit-after"
)

const (
	// auditAnswer bounds the records in one answer of a node, in bytes. In base64 they fit into a message between nodes.
	auditAnswer = 512 << 10
	// auditBudget bounds how many bytes a node reads for one question (audit.Filter).
	auditBudget = 64 << 20
	// accountBudget is the same limit for an account that asks for its own records.
	accountBudget = 16 << 20
	// auditTimeout bounds one question to a node.
	auditTimeout = 20 * time.Second
)

// auditAsk is a question to one node.
type auditAsk struct {
	Filter audit.Filter
	// After is where audit-after begins: a position, "" for the oldest record, "end".
	After string
	// For is the account in whose turn a search is done, "" for an operator's.
	For string
}

// auditPage is the answer to it.
type auditPage struct {
	Records []auditRecord
	From    string // cursor that the page began with
	Next    string // cursor or position after the page, "" if nothing is left
	More    bool   // the node stopped before the end of its log
	Gaps    []audit.Gap
}

// auditRecord is a record without the fields that one node's log has added.
type auditRecord struct {
	Record  []byte
	EventID string
	Time    time.Time
	Cursor  string
}

// serveAudit lets other nodes read this node's log.
func (n *Node) serveAudit() {
	n.serveUses()
	n.serveUsage()
	n.members.ServeAtNode(methodAuditSearch, func(ctx context.Context, _ string, payload []byte) (answer []byte, err error) {
		var ask auditAsk
		if err := json.Unmarshal(payload, &ask); err != nil {
			return nil, err
		}
		err = n.limits.InTurn(ctx, ask.For, true, func() (err error) {
			answer, err = n.searchOwnLog(ctx, ask.Filter)
			return err
		})
		return answer, err
	})
	n.members.ServeAtNode(methodAuditAfter, func(ctx context.Context, _ string, payload []byte) ([]byte, error) {
		var ask auditAsk
		if err := json.Unmarshal(payload, &ask); err != nil {
			return nil, err
		}
		var from audit.Position
		var err error
		switch ask.After {
		case "":
		case audit.CursorEnd:
			from, err = audit.End(n.cfg.Audit.Dir)
		default:
			from, err = audit.ParsePosition(ask.After)
		}
		if err != nil {
			return nil, err
		}
		entries, next, more, err := audit.After(ctx, n.cfg.Audit.Dir, from, ask.Filter, auditAnswer/2)
		if err != nil {
			return nil, err
		}
		var gaps []audit.Gap
		if ask.After == "" {
			if gaps, err = n.ownGaps(); err != nil {
				return nil, err
			}
		}
		return json.Marshal(auditPage{recordsOf(entries), ask.After, next.String(), more, gaps})
	})
}

// searchOwnLog returns an encoded auditPage.
func (n *Node) searchOwnLog(ctx context.Context, f audit.Filter) ([]byte, error) {
	f.Limit = min(max(f.Limit, 1), operator.MaxRecords)
	if f.Budget <= 0 || f.Budget > auditBudget { // nodes of earlier releases send none
		f.Budget = auditBudget
	}
	page, err := audit.Search(ctx, n.cfg.Audit.Dir, f)
	if err != nil {
		return nil, err
	}
	page.Trim(auditAnswer)
	gaps, err := n.ownGaps()
	if err != nil {
		return nil, err
	}
	return json.Marshal(auditPage{recordsOf(page.Entries), page.From, page.Next, page.Next != "", gaps})
}

func recordsOf(entries []audit.Entry) []auditRecord {
	records := make([]auditRecord, len(entries))
	for i := range entries {
		e := &entries[i]
		records[i] = auditRecord{e.Record(), e.EventID, e.EventTime, e.Cursor}
	}
	return records
}

// LookupEvents finds records for operators.
func (n backend) LookupEvents(ctx context.Context, f audit.Filter) (operator.FoundRecords, error) {
	f.Budget = auditBudget
	return n.findRecords(ctx, f)
}

// findOwn finds the records of an account for CloudTrail's LookupEvents. Its answer cannot name a gap, so it fails
// while a node is silent.
func (n *Node) findOwn(ctx context.Context, f audit.Filter) ([]json.RawMessage, string, error) {
	f.Budget = accountBudget
	found, err := n.findRecords(ctx, f)
	if errors.Is(err, errCursor) {
		return nil, "", cloudtrail.ErrCursor
	}
	if len(found.Silent) > 0 {
		return nil, "", fault.Wrap(fault.ServiceUnavailable, fmt.Errorf("nodes did not answer: %v", found.Silent),
			"A node did not answer, so events would be missing. Try again later, or use 'trent audit events', which shows the rest.")
	}
	return found.Records, found.Next, err
}

var errCursor = errkind.Invalid.New("the cursor is invalid: use one from an earlier response")

// findRecords finds records in the logs of all nodes, newest first, each once. Its cursor contains those of the nodes.
func (n *Node) findRecords(ctx context.Context, f audit.Filter) (operator.FoundRecords, error) {
	cursors := map[string]string{}
	if f.Cursor != "" {
		b, err := base64.RawURLEncoding.DecodeString(f.Cursor)
		if err == nil {
			err = json.Unmarshal(b, &cursors)
		}
		for _, c := range cursors { // a node that refuses its own would count as silent
			if err == nil && c != "" && c != audit.CursorEnd {
				_, err = audit.ParsePosition(c)
			}
		}
		if err == nil && cursors == nil {
			err = errors.New("it is null")
		}
		if err != nil {
			return operator.FoundRecords{}, fmt.Errorf("%w: %w", errCursor, err)
		}
	}
	ids := n.members.Nodes()
	slices.Sort(ids)
	asks, account := make(map[string]auditAsk), ""
	if f.Budget == accountBudget { // an operator who looks at an account must not wait behind its flood
		account = f.AccountID
	}
	for _, id := range ids {
		own := f
		if own.Cursor = cursors[id]; own.Cursor != audit.CursorEnd {
			asks[id] = auditAsk{Filter: own, For: account}
		}
	}
	answers, silent := askNodesFor[auditPage](ctx, n, account, auditTimeout, methodAuditSearch, asks)
	out := operator.FoundRecords{Records: []json.RawMessage{}, Silent: silent, Gaps: n.missingNodes(silent), Key: f.Key, Principal: f.Principal}
	var from []string
	var pages []audit.Page
	for _, id := range ids {
		a, ok := answers[id]
		if !ok {
			continue
		}
		out.Gaps = append(out.Gaps, a.Gaps...)
		p := audit.Page{From: a.From, Next: a.Next}
		for _, rec := range a.Records {
			p.Entries = append(p.Entries, audit.Entry{Line: rec.Record, EventID: rec.EventID, EventTime: rec.Time, Cursor: rec.Cursor})
		}
		from, pages = append(from, id), append(pages, p)
	}
	out.Gaps = audit.GapsWithin(out.Gaps, f.From, f.To)
	entries, next := audit.Merge(f.Limit, pages)
	for _, e := range entries {
		if json.Valid(e.Line) {
			out.Records = append(out.Records, e.Line)
		}
	}
	left := false
	for i, id := range from {
		cursors[id] = next[i]
	}
	for _, id := range from {
		left = left || cursors[id] != audit.CursorEnd
	}
	if left {
		b, err := json.Marshal(cursors)
		if err != nil {
			return operator.FoundRecords{}, err
		}
		out.Next = base64.RawURLEncoding.EncodeToString(b)
	}
	return out, nil
}

const (
	// tailPause is the time between two reads of the nodes' logs, tailWrite bounds one write to the reader.
	tailPause = 500 * time.Millisecond
	tailWrite = 30 * time.Second
	// tailMemory is how many event ids a tail remembers in order to omit the copies of other nodes.
	tailMemory = 65_536
)

// TailEvents sends the records of all nodes as they are written, one per line, each once, until the
// reader leaves or the node stops.
func (n backend) TailEvents(f audit.Filter, fromOldest, withGaps bool) operator.Stream {
	return func(w http.ResponseWriter, r *http.Request) { n.tail(w, r, f, fromOldest, withGaps) }
}

func (n *Node) tail(w http.ResponseWriter, r *http.Request, f audit.Filter, fromOldest, withGaps bool) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(n.serving, cancel)()
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := http.NewResponseController(w)
	_ = out.SetReadDeadline(time.Time{})
	_ = out.SetWriteDeadline(time.Now().Add(tailWrite))
	_ = out.Flush()
	t := &auditTail{node: n, filter: f, at: make(map[string]string), seen: make(map[string]bool)}
	if fromOldest {
		t.gaps = n.missingNodes(nil)
	} else {
		for _, id := range n.members.Nodes() {
			t.at[id] = audit.CursorEnd
		}
	}
	for ctx.Err() == nil {
		lines, more := t.next(ctx)
		for _, g := range audit.GapsWithin(t.gaps, f.From, f.To) {
			if line, err := json.Marshal(map[string]audit.Gap{"gap": g}); err == nil && withGaps && ctx.Err() == nil {
				lines = append(append(lines, line...), '\n')
			}
		}
		t.gaps = nil
		if len(lines) > 0 {
			_ = out.SetWriteDeadline(time.Now().Add(tailWrite))
			if _, err := w.Write(lines); err != nil || out.Flush() != nil {
				return
			}
		}
		if more {
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(tailPause):
		}
	}
}

// auditTail follows the logs of all nodes.
type auditTail struct {
	node   *Node
	filter audit.Filter
	at     map[string]string // positions by node; a node that joins later is read from its beginning
	seen   map[string]bool
	order  []string // event ids in seen, oldest first
	silent map[string]string
	gaps   []audit.Gap // that the reader has not been told of
}

// next returns new records, oldest first, and whether there may be more at once. It asks a node that does not answer again later. That
// node's records arrive late, without delaying the others.
func (t *auditTail) next(ctx context.Context) (lines []byte, more bool) {
	asks := make(map[string]auditAsk)
	for _, id := range t.node.members.Nodes() {
		asks[id] = auditAsk{Filter: t.filter, After: t.at[id]}
	}
	pages, silent := askNodes[auditPage](ctx, t.node, auditTimeout, methodAuditAfter, asks)
	for id := range silent {
		if _, known := t.silent[id]; !known {
			t.gaps = append(t.gaps, audit.Gap{Reason: audit.GapUnreachable, Node: id})
		}
	}
	t.silent = silent
	var all []auditRecord
	for id, p := range pages {
		t.at[id], t.gaps = p.Next, append(t.gaps, p.Gaps...)
		all = append(all, p.Records...)
		more = more || p.More || len(p.Records) > 0
	}
	slices.SortStableFunc(all, func(a, b auditRecord) int { return a.Time.Compare(b.Time) })
	for _, r := range all {
		if r.EventID != "" && t.seen[r.EventID] {
			continue
		}
		t.remember(r.EventID)
		lines = append(append(lines, r.Record...), '\n')
	}
	return lines, more
}

func (t *auditTail) remember(id string) {
	t.seen[id] = true
	if t.order = append(t.order, id); len(t.order) > tailMemory {
		delete(t.seen, t.order[0])
		t.order = t.order[1:]
	}
}
