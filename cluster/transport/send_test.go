package transport

import (
	"errors"
	"testing"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// A question is sent at once only where that cannot block, and has the outcome that LastIndex has.
func TestSendLastIndex(t *testing.T) {
	t.Parallel()
	a, b, _ := pair(t)
	type outcome struct {
		cluster.Answer
		err error
	}
	heard := make(chan outcome, 1)
	send := func(clusterID string) bool {
		return a.SendLastIndex(b.asServer("b"), clusterID, func(a cluster.Answer, err error) { heard <- outcome{a, err} })
	}
	same(t, "sent without a connection", send("cluster-1"), false)
	want := testutil.Must(a.LastIndex(seconds(t, 20), b.asServer("b"), "cluster-1"))(t)
	same(t, "sent on an idle connection", send("cluster-1"), true)
	same(t, "outcome", <-heard, outcome{Answer: want})
	same(t, "sent for another cluster", send("cluster-2"), true)
	if got := <-heard; !errors.Is(got.err, cluster.ErrIdentity) {
		t.Errorf("outcome for another cluster = %+v, want ErrIdentity", got)
	}

	// The other end stops reading. Even a request that was abandoned may still fill the connection.
	h, resume := handlers("b", "cluster-1"), make(chan struct{})
	h.Answer = func(string, string) (cluster.Answer, error) {
		select {
		case resume <- struct{}{}:
		case <-t.Context().Done():
		}
		return want, nil
	}
	b.Handle(h)
	if _, err := a.LastIndex(seconds(t, 0.001), b.asServer("b"), "cluster-1"); err == nil {
		t.Fatal("LastIndex of a node that does not answer succeeded")
	}
	same(t, "sent behind an abandoned request", send("cluster-1"), false)
	<-resume
	eventually(t, "a question is sent once the late answer has come", func() bool { return send("cluster-1") })
	same(t, "sent behind an open question", send("cluster-1"), false)
	same(t, "Close", a.Close(), nil)
	if got := <-heard; got.err == nil {
		t.Errorf("outcome on a connection that ended = %+v, want an error", got)
	}
	same(t, "sent on a connection that ended", send("cluster-1"), false)
}
