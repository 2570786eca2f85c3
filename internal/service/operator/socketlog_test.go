package operator

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/api/audit"
)

// fullLog is an audit log that has only its admin reserve left while it is full.
type fullLog struct {
	mu      sync.Mutex
	full    bool
	reserve int64
	events  []string
}

func (l *fullLog) AppendAdmin(_ context.Context, rec []byte, leave int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.full {
		if l.reserve-int64(len(rec)) < leave {
			return audit.ErrNoSpace
		}
		l.reserve -= int64(len(rec))
	}
	var r struct {
		EventName           string
		ServiceEventDetails *callCount
	}
	if err := json.Unmarshal(rec, &r); err != nil {
		return err
	}
	if c := r.ServiceEventDetails; c != nil {
		r.EventName = fmt.Sprint(c.Reason, " ", c.Action, " ", c.Count)
	}
	l.events = append(l.events, r.EventName)
	return nil
}

// take returns the events so far, and says whether the log is full from now on.
func (l *fullLog) take(full bool) (events []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	events, l.events = l.events, nil
	l.full = full
	return events
}

func TestSocketLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &fullLog{reserve: SocketReserve}
		l := NewSocketLog(to, slog.New(slog.DiscardHandler))
		call := func(action string, n int, required bool) error {
			return l.write(&audit.Record{
				EventName: action, EventTime: time.Now(), ReadOnly: strings.HasPrefix(action, "Get"),
				RequestParameters: fmt.Appendf(nil, `{"n":%d}`, n),
			}, required)
		}
		served := func(action string, n int) {
			t.Helper()
			if err := call(action, n, false); err != nil {
				t.Fatalf("%s = %v, want it served", action, err)
			}
		}
		poll := func(d time.Duration) {
			for range d / (10 * time.Second) {
				served("GetStatus", 0)
				time.Sleep(10 * time.Second)
				synctest.Wait()
			}
		}
		poll(countFor)
		if got, want := to.take(true), []string{"GetStatus", "Repeated GetStatus 59"}; !slices.Equal(got, want) {
			t.Errorf("a poller writes %q, want %q", got, want)
		}
		poll(24 * time.Hour)
		if got := to.take(true); len(got) != 1 {
			t.Errorf("a day of polling takes %d records of the reserve, want 1", len(got))
		}

		for n := range 5000 {
			served("GetAudit", n)
		}
		if len(l.counts) > maxCounts+1 {
			t.Errorf("%d counts, want at most %d and one for the rest", len(l.counts), maxCounts)
		}
		tokens := 0
		for call("CreateJoinToken", 0, true) == nil {
			tokens++
		}
		if tokens < 500 {
			t.Errorf("reads have left room for %d changes, want half the reserve", tokens)
		}
		served("StepDown", 0)

		to.take(false)
		time.Sleep(countFor)
		synctest.Wait()
		got := to.take(false)
		for _, want := range []string{"Repeated GetStatus 8639", "NotWritten CreateJoinToken 1", "NotWritten StepDown 1"} {
			if !slices.Contains(got, want) {
				t.Errorf("once there is space the log gets %q, want %q too", got, want)
			}
		}
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}
