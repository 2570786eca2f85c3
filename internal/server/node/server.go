package node

import (
	"context"
	"errors"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
)

// StartTimeout bounds the time until a node can read its state and use its HSM.
const StartTimeout = 60 * time.Second

// Listen opens the listeners: those for health and metrics at once, since they report what the node waits for, the others when it is ready.
// It returns them in the order of the configuration.
func (n *Node) Listen(ctx context.Context) ([]*Listener, error) {
	all := make([]*Listener, len(n.cfg.Listeners))
	err := n.openThose(all, true)
	if err == nil {
		err = n.awaitReady(ctx)
	}
	if err == nil {
		err = n.openThose(all, false)
	}
	if err != nil {
		for _, l := range all {
			if l != nil {
				_ = l.server.Close()
				_ = l.Close()
			}
		}
		return nil, err
	}
	n.starting.Store(nil)
	return all, nil
}

// openThose opens either the listeners for health and metrics or the others.
func (n *Node) openThose(all []*Listener, ops bool) (err error) {
	for i := range n.cfg.Listeners {
		l := &n.cfg.Listeners[i]
		if (l.Serves == config.ServesOps) != ops {
			continue
		}
		if all[i], err = n.OpenListener(l); err != nil {
			all[i] = nil
			return err
		}
		if ops {
			all[i].Start()
		}
	}
	return nil
}

// OpenListener opens one listener with what it serves.
func (n *Node) OpenListener(l *config.Listener) (*Listener, error) {
	if l.Serves == config.ServesOps {
		return n.OpenAddress(*l, n.OpsHandler())
	}
	if l.Serves == config.ServesKMIP {
		return n.openKMIP(l)
	}
	if l.Serves == config.ServesXKS {
		return n.OpenAddress(*l, n.inject.Handler(n.parting(n.proxy)))
	}
	file, err := openEndpoint(n.life, l, n.log)
	if err != nil {
		return nil, err
	}
	n.policyFiles.Store(l.Name, file)
	via := file.endpoint
	if l.Serves == config.ServesVault {
		return n.OpenAddress(*l, n.inject.Handler(n.parting(n.vault(via))))
	}
	if l.Console {
		via.Console = n.console(nil, l)
	}
	return n.OpenAddress(*l, n.inject.Handler(n.parting(n.server.HandlerVia(via))))
}

// awaitReady waits until the node is ready. A node of several waits as long as it takes: the others may be down, and it is needed when they
// come back.
func (n *Node) awaitReady(ctx context.Context) error {
	n.waitsFor(errors.New("the node has just started"))
	if n.wire == nil {
		ctx, cancel := context.WithTimeout(ctx, StartTimeout)
		defer cancel()
		return n.Ready(ctx)
	}
	for {
		limit, cancel := context.WithTimeout(ctx, StartTimeout)
		err := n.Ready(limit)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
		if removed := n.membership(); removed != nil {
			return removed
		}
		n.waitsFor(err)
		n.log.Warn("the node is not ready yet", "error", err)
		select {
		case err := <-n.failed:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// waitsFor makes health report what the node waits for before it serves.
func (n *Node) waitsFor(err error) { n.starting.Store(&err) }
