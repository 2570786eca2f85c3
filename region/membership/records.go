package membership

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// The audit records by which an auditor follows a token to its node, and the node to its removal.

// repeatedNote marks the record of a request that had taken effect before.
var repeatedNote = region.Note{Name: "repeated", Value: "true"}

// tokenNote names a join token by the beginning of its digest, which tells nothing about the
// secret.
func tokenNote(digest []byte) region.Note {
	return region.Note{Name: "tokenId", Value: hex.EncodeToString(digest[:8])}
}

func placeNotes(p Place) []region.Note {
	return []region.Note{{Name: "name", Value: p.Name}, {Name: "site", Value: p.Site}}
}

// nodeEvent is an event about a node of st.
func (m *Members) nodeEvent(name string, st *fsm.State, id string) region.OperatorEvent {
	details := []region.Note{{Name: "node", Value: id}}
	if row := st.Node(id); row != nil {
		details = append(details, region.Note{Name: "address", Value: row.Address})
	}
	if p := placeOf(st.Node(id)); p.Site != "" {
		details = append(details, placeNotes(p)...)
	}
	if j := st.JoinTokenOf(id); j != nil {
		details = append(details, tokenNote(j.Digest))
	}
	return region.OperatorEvent{Name: name, At: m.service.Now(), Details: details}
}

// recordChange records a change of the Raft configuration, whose own log entry cannot carry a
// record. The change has taken effect, so the record waits for a new leader if need be, but not for
// the caller.
func (m *Members) recordChange(ctx context.Context, ev region.OperatorEvent) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if err := m.service.RecordEvent(ctx, ev); err != nil {
		m.log.Error("a change of the members may be missing from the audit log",
			"event", ev.Name, "details", ev.Details, "error", err)
	}
}
