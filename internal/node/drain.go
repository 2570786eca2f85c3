package node

import (
	"context"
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
	n.log.Info("stopping: /readyz is red, requests are still served", "for", delay)
	began := time.Now()
	n.cluster.HandOver()
	select {
	case <-time.After(delay - time.Since(began)):
	case err := <-n.failed:
		return err
	}
	n.endStreams()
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

// parting makes every answer of a draining node end its connection, so that clients send their next request to another node.
func (n *Node) parting(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.draining.Load() {
			w.Header().Set("Connection", "close")
		}
		h.ServeHTTP(w, r)
	})
}
