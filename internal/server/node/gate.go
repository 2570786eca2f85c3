package node

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// refuseAfter is how long a node must be unable to serve before its gates shut.
	refuseAfter  = 2 * time.Second
	gateInterval = 500 * time.Millisecond
)

// gate is the socket of a KMIP listener. KMIP has no health check: a client with several addresses
// takes the first that connects. So the socket is closed while the node cannot serve, which also
// fails a load balancer's TCP check. Open connections stay.
type gate struct {
	addr   net.Addr
	reopen func() (net.Listener, error)
	log    *slog.Logger
	life   context.Context // ends with Close
	end    context.CancelFunc

	mu      sync.Mutex
	changed sync.Cond
	socket  net.Listener // nil while the gate is shut
	trouble string       // why the node cannot serve, "" if it can
	leaving bool         // the node has drained for its removal
	stuck   bool         // the last attempt to open the socket again has failed
}

// newGate takes over a socket that listen has opened at an address.
func newGate(socket net.Listener, address string, listen func(string) (net.Listener, error), log *slog.Logger) *gate {
	host, _, _ := net.SplitHostPort(address)                // listen has read it
	_, port, _ := net.SplitHostPort(socket.Addr().String()) // the address may have had 0
	g := &gate{addr: socket.Addr(), socket: socket, log: log}
	g.reopen = func() (net.Listener, error) { return listen(net.JoinHostPort(host, port)) }
	g.life, g.end = context.WithCancel(context.Background()) //nolint:gosec // Close calls it
	g.changed.L = &g.mu
	return g
}

// Addr implements net.Listener.
func (g *gate) Addr() net.Addr { return g.addr }

// Accept implements net.Listener. It waits while the gate is shut.
func (g *gate) Accept() (net.Conn, error) {
	for {
		g.mu.Lock()
		for g.socket == nil && g.life.Err() == nil {
			g.changed.Wait()
		}
		socket := g.socket
		g.mu.Unlock()
		if socket == nil {
			return nil, net.ErrClosed
		}
		c, err := socket.Accept()
		g.mu.Lock()
		replaced := socket != g.socket
		g.mu.Unlock()
		if err == nil || !replaced {
			return c, err
		}
	}
}

// Close implements net.Listener.
func (g *gate) Close() error {
	g.update(g.end)
	return nil
}

// update makes a change, and then closes or opens the socket accordingly.
func (g *gate) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.changed.Broadcast()
	change()
	switch shut := g.trouble != "" || g.leaving || g.life.Err() != nil; {
	case shut && g.socket != nil:
		_ = g.socket.Close() // it accepts nothing more in any case
		g.socket = nil
		if g.trouble != "" {
			g.log.Warn("KMIP: refusing connections, so that clients take another node", "reason", g.trouble)
		}
	case !shut && g.socket == nil:
		socket, err := g.reopen()
		if err == nil {
			g.socket = socket
			g.log.Info("KMIP: taking connections again")
		} else if !g.stuck {
			g.log.Error("KMIP: cannot listen again; the node keeps trying", "error", err)
		}
		g.stuck = err != nil
	}
}

func (g *gate) troubled() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.trouble != ""
}

func (g *gate) left() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leaving
}

// follow keeps the gate shut while there have been reasons for refuseAfter. It ends with ctx or the
// gate.
func (g *gate) follow(ctx context.Context, reasons func(context.Context) []string) {
	tick := time.NewTicker(gateInterval)
	defer tick.Stop()
	var since time.Time // of the present trouble
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		case <-g.life.Done():
			return
		}
		asked := time.Now() // without a majority, the answer itself takes healthTimeout
		trouble := strings.Join(reasons(ctx), "; ")
		if trouble == "" {
			since = time.Time{}
		} else if since.IsZero() {
			since = asked
		}
		if time.Since(since) < refuseAfter {
			trouble = ""
		}
		g.update(func() { g.trouble = trouble })
	}
}

// cannotServe returns why /readyz is red, apart from draining. Trouble that stops only changes,
// such as a full disk, counts only if another node is fitter: a client that is refused everywhere
// gets no key.
func (n *Node) cannotServe(ctx context.Context) []string {
	reasons := n.troubles(ctx)
	if len(reasons) == 0 || n.readsSecrets(ctx) && !n.others.fitterThan(n) {
		return nil
	}
	return reasons
}

func (n *Node) readsSecrets(ctx context.Context) bool {
	if n.membership() != nil || n.hsm.health(ctx) != nil || n.audit.Status().Refusing {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	_, err := n.service.View(ctx)
	return err == nil
}
