package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
)

// errNotSent proves that a request did not leave this node whole.
var errNotSent = errors.New("transport: the request was not sent")

// peer has this node's connection for questions to another node. It is made when it is needed.
type peer struct {
	server *Server
	id     string

	mu   sync.Mutex
	conn *Asker
	dial *dialing // under way; nil if none is
}

// dialing is one attempt that all who need the connection wait for.
type dialing struct {
	done chan struct{}
	conn *Asker
	err  error
}

func (s *Server) peer(id string) *peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[id]
	if p == nil {
		p = &peer{server: s, id: id}
		s.peers[id] = p
	}
	return p
}

// connect returns the open connection, or waits for the attempt to open one.
func (p *peer) connect(ctx context.Context, address string) (*Asker, error) {
	p.mu.Lock()
	if p.conn != nil && p.conn.Failed() == nil {
		defer p.mu.Unlock()
		return p.conn, nil
	}
	d := p.dial
	if d == nil {
		d = &dialing{done: make(chan struct{})}
		if !p.server.run(func() { p.open(d, address) }) {
			p.mu.Unlock()
			return nil, net.ErrClosed
		}
		p.dial = d
	}
	p.mu.Unlock()
	select {
	case <-d.done:
		return d.conn, d.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (p *peer) open(d *dialing, address string) {
	conn, err := p.server.dial(p.server.life, p.id, address, protoRPC)
	p.mu.Lock()
	defer p.mu.Unlock()
	if d.err = err; err == nil {
		d.conn = newAsker(conn, maxFrame)
		d.conn.farewell = p.farewell
		p.conn = d.conn
		p.server.work.Go(d.conn.read)
	}
	p.dial = nil
	close(d.done)
}

// farewell handles the reason that the node gives for closing the connection. If this node was removed, more than the waiting
// callers must know.
func (p *peer) farewell(f frame) error {
	why := decodeFault(f.code, f.payload, p.id)
	if errors.Is(why, cluster.ErrRemoved) {
		p.server.cfg.Dismissed(why)
	}
	return why
}

// request asks a node. The error is errNotSent if the request provably did not reach it.
func (s *Server) request(ctx context.Context, to raft.Server, method byte, payload []byte) ([]byte, error) {
	conn, err := s.peer(string(to.ID)).connect(ctx, string(to.Address))
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", errNotSent, err)
	}
	status, answer, err := conn.Ask(ctx, method, payload)
	if err == nil && status != statusOK {
		return nil, decodeFault(status, answer, string(to.ID))
	}
	return answer, err
}

// LastIndex implements cluster.Peers.
func (s *Server) LastIndex(ctx context.Context, voter raft.Server, clusterID string) (cluster.Answer, error) {
	b, err := s.request(ctx, voter, methodLastIndex, encodeTwo(string(voter.ID), clusterID))
	if err != nil {
		return cluster.Answer{}, err
	}
	return decodeAnswer(b, string(voter.ID), clusterID)
}

// SendLastIndex is LastIndex for read rounds that never blocks. It asks only on an open connection
// that has nothing else under way, and reports whether it did. The outcome goes to heard, on any
// goroutine, and heard must not block.
func (s *Server) SendLastIndex(voter raft.Server, clusterID string, heard func(cluster.Answer, error)) bool {
	node := string(voter.ID)
	p := s.peer(node)
	p.mu.Lock()
	conn := p.conn
	p.mu.Unlock()
	return conn != nil && conn.send(methodLastIndex, encodeTwo(node, clusterID), func(f frame, err error) {
		switch {
		case err != nil:
			heard(cluster.Answer{}, err)
		case f.code != statusOK:
			heard(cluster.Answer{}, decodeFault(f.code, f.payload, node))
		default:
			heard(decodeAnswer(f.payload, node, clusterID))
		}
	})
}

// Forward implements cluster.Forwarder.
func (s *Server) Forward(ctx context.Context, leader raft.Server, gate cluster.Gate, cmd fsm.Command) (fsm.Result, error) {
	data, err := fsm.Encode(cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	method := methodPropose
	if len(gate.Keys) > 0 {
		method = methodProposeOn
		if data, err = cbor.Marshal(wireProposal{wireHold{gate.Hold, gate.Keys}, data}); err != nil {
			return fsm.Result{}, fmt.Errorf("%w (%w)", cluster.ErrCanceled, err)
		}
	}
	b, err := s.request(ctx, leader, method, data)
	if err != nil {
		return fsm.Result{}, forwardError(err)
	}
	res, err := decodeResult(b)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("%w (%v)", cluster.ErrUnknown, err)
	}
	return res, nil
}

// Hold implements cluster.Forwarder.
func (s *Server) Hold(ctx context.Context, leader raft.Server, id cluster.HoldID, keys []string) error {
	data, err := cbor.Marshal(wireHold{id, keys})
	if err != nil {
		return err
	}
	_, err = s.request(ctx, leader, methodHold, data)
	return err
}

// forwardError gives an error of a forwarded proposal its meaning.
func forwardError(err error) error {
	switch {
	case errors.Is(err, errNotSent):
		return fmt.Errorf("%w (%v)", cluster.ErrNoLeader, err)
	case errors.Is(err, cluster.ErrUnknown), cluster.NotWritten(err):
		return err
	}
	return fmt.Errorf("%w (%v)", cluster.ErrUnknown, err)
}

// Unfit asks a node why it should not lead, "" if it can or does not know the question. It is what cluster.Config.UnfitThere needs.
func (s *Server) Unfit(ctx context.Context, to raft.Server) (why string, err error) {
	b, err := s.request(ctx, to, methodUnfit, nil)
	var old *RemoteError
	if errors.As(err, &old) {
		return "", nil
	}
	return string(b), err
}

// Recall asks a node what this one has promised it. It is what cluster.Config.Recall needs.
func (s *Server) Recall(ctx context.Context, to raft.Server) (m cluster.Mark, err error) {
	b, err := s.request(ctx, to, methodRecall, nil)
	var old *RemoteError
	if errors.As(err, &old) {
		return m, nil // a node of an earlier version, which remembers nothing
	}
	if err != nil {
		return m, err
	}
	return m, cbor.Unmarshal(b, &m)
}

// Call asks a node for something that Handlers.Call serves. A failure that the node reports is one of the errors of package
// cluster or a *RemoteError. The context should have a deadline.
func (s *Server) Call(ctx context.Context, to raft.Server, method string, payload []byte) ([]byte, error) {
	b, err := s.request(ctx, to, methodCall, append(encodeTwo(method, ""), payload...))
	if errors.Is(err, errNotSent) {
		err = fmt.Errorf("%w (%v)", cluster.ErrNoLeader, err)
	}
	return b, err
}

var (
	_ cluster.Peers     = (*Server)(nil)
	_ cluster.Forwarder = (*Server)(nil)
)
