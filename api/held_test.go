package api_test

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// newServer makes a server whose requests must hold nothing when the test ends.
func newServer(t testing.TB, cfg api.Config) *api.Server {
	s := api.NewServer(cfg)
	t.Cleanup(func() { testutil.NothingHeld(t, s.Held) })
	return s
}

// failingRegions answer forwarded requests as a test says.
type failingRegions struct {
	region.OtherRegions
	answer func() ([]byte, error)
}

func (*failingRegions) Changed() {}

func (f *failingRegions) PassOn(context.Context, string, []byte) ([]byte, error) { return f.answer() }

func TestFailedForwardingHoldsNothing(t *testing.T) {
	t.Parallel()
	l, others := newGrantLabIn(t, "eu-west-1"), new(failingRegions)
	l.service.Federate(others)
	l.federate("us-east-1")
	s := newServer(t, api.Config{Service: l.service, Audit: l, PassOn: true})
	for name, fail := range map[string]func() ([]byte, error){
		"fails":             func() ([]byte, error) { return nil, errors.New("no answer") },
		"is cancelled":      func() ([]byte, error) { return nil, context.Canceled },
		"panics":            func() ([]byte, error) { panic("a bug") },
		"gets a bad answer": func() ([]byte, error) { return []byte("{"), nil },
	} {
		var during int64
		others.answer = func() ([]byte, error) {
			during = s.Held()["forwarding slots for us-east-1"]
			return fail()
		}
		w := l.handleIn("us-east-1", s.Handler(), l.root(owner), "kms", "POST /", "{}",
			"Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "TrentService.ListKeys")
		if held := s.Held(); w.Code < http.StatusInternalServerError || during != 1 || len(held) > 0 {
			t.Errorf("forwarding that %s = %d, holds %d slots and leaves %v, want a failure, 1 and nothing",
				name, w.Code, during, held)
		}
	}
}
