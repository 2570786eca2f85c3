package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// A record of more than briefRecord bytes keeps texts of briefText bytes, and briefPart bytes of each part.
const briefRecord, briefText, briefPart = 4 << 10, 512, 768

// AppendBrief is AppendJSON for a call that was refused, which anybody with credentials can make. A record of
// more than 4 KiB is cut to about that: long texts end early, and of each part the short members stay.
func (r *Record) AppendBrief(b []byte) []byte {
	if len(r.RequestParameters) <= briefRecord {
		if whole := r.AppendJSON(b); len(whole)-len(b) <= briefRecord {
			return whole
		}
	}
	short := *r
	for _, part := range []*[]byte{&short.RequestParameters, &short.ResponseElements, &short.AdditionalEventData} {
		if len(*part) > briefPart {
			*part = shortMembers(*part)
		}
	}
	short.Resources = short.Resources[:min(len(short.Resources), 2)]
	e := encoder{b: b, limit: briefText}
	e.record(&short)
	return e.b
}

// shortMembers keeps the members of a JSON object that fit, and says how large it was.
func shortMembers(object []byte) []byte {
	var members map[string]json.RawMessage
	_ = json.Unmarshal(object, &members) // of anything else nothing stays
	names := slices.SortedFunc(maps.Keys(members), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(members[a]), len(members[b])), cmp.Compare(a, b))
	})
	b := []byte{'{'}
	for _, name := range names {
		if len(b)+len(name)+len(members[name]) <= briefPart {
			b = append(append(append(AppendString(b, name), ':'), members[name]...), ',')
		}
	}
	return fmt.Appendf(b, `"omitted":true,"originalSize":%d,"reason":"the call was refused"}`, len(object))
}

// Recipient is the recipientAccountId of a record that AppendJSON has made.
func Recipient(record []byte) string {
	const lead = `,"managementEvent":true,"recipientAccountId":"`
	at := bytes.LastIndex(record, []byte(lead))
	if at < 0 {
		return ""
	}
	account, _, _ := bytes.Cut(record[at+len(lead):], []byte{'"'})
	return string(account)
}
