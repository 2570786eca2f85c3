package api

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/fieldtest"
	"github.com/trentkms/trent/region"
)

// A change with the id of an earlier one is answered from memory, so the id covers all that makes it another change.
func TestCommandIDCoversEveryField(t *testing.T) {
	t.Parallel()
	type change struct {
		ARN, PrincipalID, Target, Invocation string
		Body                                 [32]byte
	}
	fieldtest.Covers(t, func(c *change) [16]byte {
		x := &exchange{r: &http.Request{Header: http.Header{}}, bodyHash: c.Body}
		x.r.Header.Set("Amz-Sdk-Invocation-Id", c.Invocation)
		call := &region.Call{Operation: c.Target, Caller: &region.Caller{ARN: c.ARN, PrincipalID: c.PrincipalID}}
		x.identify(call)
		return call.CommandID
	})
}

// Readers of several nodes' audit logs keep one record of each event id.
func TestEventIDsCoverEveryField(t *testing.T) {
	t.Parallel()
	id := func(record []byte) string {
		var r struct{ EventID string }
		if err := json.Unmarshal(record, &r); err != nil {
			t.Fatal(err)
		}
		return r.EventID
	}
	// What is left out follows from the name, the command or an ARN.
	fieldtest.Covers(t, func(ev *region.OperatorEvent) string { return id(OperatorRecord("r", *ev)) },
		"Account", "Internal", "Details.Name", "Resources.Account", "RequestID")
	type internal struct {
		Name, KeyARN string
		At           int64
		Details      []region.Note
	}
	fieldtest.Covers(t, func(ev *internal) string {
		return id(InternalRecord("r", region.InternalEvent{
			Name: ev.Name, Key: &fsm.Key{}, KeyARN: ev.KeyARN, At: region.Millis(ev.At), Details: ev.Details,
		}))
	}, "Details.Name")
}
