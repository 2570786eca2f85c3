package audit

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"
)

// Filter selects records. Empty fields select all; set ones all have to match.
type Filter struct {
	EventID     string
	EventName   string
	EventSource string
	AccountID   string // recipientAccountId: whose log the record belongs to
	// Key is a key ARN or key id among resources, or in responseElements' or serviceEventDetails' keyId.
	Key string
	// ResourceName is an ARN, or what follows the last slash or colon of one, among resources; ResourceType its type.
	ResourceName string
	ResourceType string
	// Principal is the caller's ARN or principalId, or the ARN of the role behind a session.
	Principal string
	// UserName is the user, the session of an assumed role, or "root".
	UserName    string
	AccessKeyID string
	ErrorCode   string
	ReadOnly    *bool
	From, To    time.Time // of eventTime: From <= eventTime < To
	// AnyCase compares EventName, ErrorCode and UserName without regard to case.
	AnyCase bool

	Limit  int    // records in a page; default 50
	Cursor string // Page.Next or Entry.Cursor of an earlier call with the same filter; "" starts with the newest record
	// Budget ends a page after reading this many bytes of segments, so that a rare value cannot make a call read the
	// whole log; the page's Next goes on there. Lines that have to be decoded count decodeCost times more. 0: no limit.
	Budget int64
}

// Entry is one record found.
type Entry struct {
	Line      []byte // as in the segment, without the line break
	EventID   string
	EventName string
	EventTime time.Time
	Node      string
	Segment   uint64
	Seq       uint64
	Index     uint64 // Raft index of a committed record, else 0

	// Cursor continues a search after this entry.
	Cursor string
	// Next is the position after the entry, from which Tail continues.
	Next Position

	record int // bytes of Line before the trailer
}

// Record returns the record without what the log added to it.
func (e *Entry) Record() []byte {
	b := make([]byte, 0, e.record+1)
	return append(append(b, e.Line[:e.record]...), '}')
}

// view is what the filter and Entry need of a record.
type view struct {
	EventID      string    `json:"eventID"`
	EventName    string    `json:"eventName"`
	EventSource  string    `json:"eventSource"`
	EventTime    time.Time `json:"eventTime"`
	ErrorCode    string    `json:"errorCode"`
	ReadOnly     bool      `json:"readOnly"`
	AccountID    string    `json:"recipientAccountId"`
	UserIdentity struct {
		Type        string `json:"type"`
		PrincipalID string `json:"principalId"`
		ARN         string `json:"arn"`
		AccessKeyID string `json:"accessKeyId"`
		UserName    string `json:"userName"`
		Session     struct {
			Issuer struct {
				ARN string `json:"arn"`
			} `json:"sessionIssuer"`
		} `json:"sessionContext"`
	} `json:"userIdentity"`
	Resources []struct {
		Type string `json:"type"`
		ARN  string `json:"ARN"`
	} `json:"resources"`
	Response json.RawMessage `json:"responseElements"`
	Details  json.RawMessage `json:"serviceEventDetails"`
}

// matcher is a filter ready for use.
type matcher struct {
	f Filter
	// hints are byte strings that every matching line contains, so that most lines need not be decoded. Only plain texts make a hint, since
	// others may be escaped in more than one way.
	hints [][]byte
	// lowerHints are the same for the line in lower case, which lower has room for.
	lowerHints [][]byte
	lower      []byte
	// decoded are the bytes of the lines that had to be decoded.
	decoded int64
}

// decodeCost is how much longer it takes to decode a line than to read it and to look for a hint in it.
const decodeCost = 16

// cost returns the work of matching lines with so many bytes in all.
func (m *matcher) cost(read int64) int64 { return read + decodeCost*m.decoded }

func newMatcher(f Filter) *matcher {
	m := &matcher{f: f}
	if f.AnyCase {
		for _, value := range []string{f.EventName, f.ErrorCode, f.UserName} {
			if value != "" && isPlain(value) {
				m.lowerHints = append(m.lowerHints, []byte(strings.ToLower(value)+`"`))
			}
		}
		f.EventName, f.ErrorCode = "", ""
	}
	for _, value := range []string{f.EventID, f.EventName, f.EventSource, f.AccountID, f.ErrorCode, f.AccessKeyID} {
		if value != "" && isPlain(value) {
			m.hints = append(m.hints, []byte(`"`+value+`"`))
		}
	}
	for _, value := range []string{f.Key, f.ResourceName, f.Principal} {
		if value != "" && isPlain(value) {
			m.hints = append(m.hints, []byte(value))
		}
	}
	return m
}

func isPlain(s string) bool {
	for i := range len(s) {
		if c := s[i]; !plain(c) || c == '<' || c == '>' || c == '&' || c == 0x7f {
			return false
		}
	}
	return true
}

// match returns the entry of a line, if the line is a record that the filter selects.
func (m *matcher) match(line []byte) (Entry, bool) {
	if !m.hinted(line) {
		return Entry{}, false
	}
	t, ok := parseLine(line)
	if !ok || !m.inTime(line[:t.record]) {
		return Entry{}, false
	}
	m.decoded += int64(len(line))
	var v view
	if json.Unmarshal(line, &v) != nil || !m.selects(&v) {
		return Entry{}, false
	}
	return newEntry(bytes.Clone(line), &t, &v), true
}

// hinted reports whether a line has all hints.
func (m *matcher) hinted(line []byte) bool {
	for _, hint := range m.hints {
		if !bytes.Contains(line, hint) {
			return false
		}
	}
	if len(m.lowerHints) > 0 {
		m.lower = append(m.lower[:0], line...)
		for i, c := range m.lower {
			m.lower[i] = lowerCase[c]
		}
	}
	for _, hint := range m.lowerHints {
		if !bytes.Contains(m.lower, hint) {
			return false
		}
	}
	return true
}

// lowerCase maps the letters of ASCII to lower case, and other bytes to themselves.
var lowerCase = func() (t [256]byte) {
	for c := range byte(255) {
		if t[c] = c; 'A' <= c && c <= 'Z' {
			t[c] += 'a' - 'A'
		}
	}
	t[255] = 255
	return t
}()

// isName is like is, for the fields that Filter.AnyCase is about.
func (m *matcher) isName(want, have string) bool {
	return is(want, have) || m.f.AnyCase && strings.EqualFold(want, have)
}

func newEntry(line []byte, t *trailer, v *view) Entry {
	return Entry{
		Line: line, EventID: v.EventID, EventName: v.EventName, EventTime: v.EventTime,
		Node: string(t.node), Seq: t.seq, Index: t.index, record: t.record,
	}
}

// inTime compares the eventTime's text, which sorts as the time does, with From and To.
func (m *matcher) inTime(rec []byte) bool {
	if m.f.From.IsZero() && m.f.To.IsZero() {
		return true
	}
	t, err := time.Parse(eventTimeLayout, string(eventTimeOf(rec)))
	if err != nil {
		return false
	}
	return !t.Before(m.f.From) && (m.f.To.IsZero() || t.Before(m.f.To))
}

func (m *matcher) selects(v *view) bool {
	f, u := &m.f, &v.UserIdentity
	return is(f.EventID, v.EventID) && m.isName(f.EventName, v.EventName) && is(f.EventSource, v.EventSource) &&
		is(f.AccountID, v.AccountID) && m.isName(f.ErrorCode, v.ErrorCode) && is(f.AccessKeyID, u.AccessKeyID) &&
		is(f.Principal, u.ARN, u.PrincipalID, u.Session.Issuer.ARN) &&
		m.isName(f.UserName, UserName(u.Type, u.UserName, u.ARN)) &&
		(f.ReadOnly == nil || *f.ReadOnly == v.ReadOnly) &&
		m.resource(v) && m.key(v)
}

// is reports whether want is empty or one of have.
func is(want string, have ...string) bool {
	if want == "" {
		return true
	}
	for _, h := range have {
		if h == want {
			return true
		}
	}
	return false
}

// UserName returns what CloudTrail calls the user name of an identity: the user, the session of a role, or root.
func UserName(kind, name, arn string) string {
	switch kind {
	case TypeRoot:
		return "root"
	case TypeAssumedRole, TypeFederatedUser:
		return arn[strings.LastIndexByte(arn, '/')+1:]
	}
	return name
}

func (m *matcher) resource(v *view) bool {
	if m.f.ResourceName == "" && m.f.ResourceType == "" {
		return true
	}
	for _, r := range v.Resources {
		if is(m.f.ResourceType, r.Type) && is(m.f.ResourceName, r.ARN, r.ARN[strings.LastIndexAny(r.ARN, "/:")+1:]) {
			return true
		}
	}
	return false
}

func (m *matcher) key(v *view) bool {
	want := m.f.Key
	if want == "" {
		return true
	}
	for _, r := range v.Resources {
		if is(want, r.ARN, keyID(r.ARN)) {
			return true
		}
	}
	var named struct {
		KeyID string `json:"keyId"`
	}
	for _, part := range []json.RawMessage{v.Response, v.Details} {
		if len(part) > 0 && json.Unmarshal(part, &named) == nil && is(want, named.KeyID, keyID(named.KeyID)) {
			return true
		}
	}
	return false
}

// keyID returns the key id in a key ARN, else the text itself.
func keyID(arn string) string {
	if _, id, ok := strings.Cut(arn, ":key/"); ok {
		return id
	}
	return arn
}
