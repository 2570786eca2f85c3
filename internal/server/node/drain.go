package node

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// drain takes the node out of service without any client noticing. /readyz turns red and leadership moves to another node, while everything
// is still served for a time, one request per connection. Once the load balancer has seen the red, the listeners close, requests under way
// are finished, and health is served to the end. It returns an error if the storage fails meanwhile: then nothing may be answered.
func (n *Node) drain(listeners []*Listener) error {
	n.draining.Store(true)
	delay := time.Duration(0)
	if n.cfg.Cluster != nil {
		delay = n.cfg.Cluster.Drain
	}
	n.log.Info("stopping: /readyz fails, requests are still served", "for", delay)
	began := time.Now()
	n.cluster.HandOver()
	select {
	case <-time.After(delay - time.Since(began)):
	case err := <-n.failed:
		return err
	}
	n.endStreams()
	defer time.AfterFunc(queueGrace, n.limits.EndWaiting).Stop()
	limit, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	for _, ops := range []bool{false, true} {
		for _, l := range listeners {
			if l.ops == ops {
				if err := l.shutdown(limit); err != nil {
					n.log.Warn("requests were cut off", "error", err)
				}
			}
		}
	}
	return nil
}

// queueGrace is how long requests may still wait for a processor after the listeners have closed.
const queueGrace = 2 * time.Second

// parting makes every answer of a draining node end its connection, so that clients send their next request to another node.
func (n *Node) parting(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.draining.Load() || n.leaving.Load() > 0 {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}

const (
	// maxLeaveDelay keeps a removal within the time of one operation of the operator API.
	maxLeaveDelay = 40 * time.Second
	// leaveGrace is for the requests under way when the last idle connection is closed.
	leaveGrace = 500 * time.Millisecond
	// leaveLease is how long a drained node waits for its removal before it takes clients again.
	leaveLease = 15 * time.Second
)

// drainForRemoval serves membership.MethodDrain. Unlike drain it can be undone, and leaves the
// listeners open: the removal may fail, and its own request may have come through them.
func (n *Node) drainForRemoval(context.Context, string, []byte) ([]byte, error) {
	var delay time.Duration
	if n.cfg.Cluster != nil {
		delay = min(n.cfg.Cluster.Drain, maxLeaveDelay)
	}
	n.leaving.Add(1)
	n.log.Info("this node is about to be removed: /readyz fails, requests are still served", "for", delay)
	keepAlive := func(after time.Duration, on bool) {
		select {
		case <-time.After(after):
		case <-n.life.Done():
			return
		}
		if all := n.listeners.Load(); all != nil {
			for _, l := range *all {
				l.server.SetKeepAlivesEnabled(on) // which closes the idle connections when it is off
			}
		}
	}
	go func() {
		keepAlive(delay, false)
		keepAlive(leaveLease, true)
		n.leaving.Add(-1)
	}()
	return json.Marshal(delay + leaveGrace)
}
