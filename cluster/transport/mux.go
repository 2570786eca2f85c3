package transport

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Asker is an open connection on which requests run side by side. It is safe for concurrent use.
type Asker struct {
	conn net.Conn
	most int // bytes of a frame
	// farewell reads the reason that the other end gives when it closes the connection; nil if it gives none.
	farewell func(frame) error
	heard    atomic.Int64 // when the latest frame came, Unix nanoseconds

	writing sync.Mutex
	// unanswered counts requests that were written and have no answer, abandoned ones too.
	unanswered atomic.Int64

	mu   sync.Mutex
	next uint64
	wait map[uint64]arrival
	err  error // set when the connection is over
}

// arrival takes a request's answer, or the reason why none will come. It must not block.
type arrival func(frame, error)

// NewAsker asks on a connection that the other end serves with ServeRequests. No message is longer than most bytes.
func NewAsker(conn net.Conn, most int) *Asker {
	a := newAsker(conn, most)
	go a.read()
	return a
}

func newAsker(conn net.Conn, most int) *Asker {
	a := &Asker{conn: conn, most: most, wait: map[uint64]arrival{}}
	a.heard.Store(time.Now().UnixNano())
	return a
}

// Close ends the connection; those who wait get an error.
func (a *Asker) Close() { a.fail(net.ErrClosed) }

// Failed returns why the connection is over, nil if it is open.
func (a *Asker) Failed() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}

// read hands answers to those who wait, until the connection ends.
func (a *Asker) read() {
	r := bufio.NewReader(a.conn)
	for {
		f, err := readFrame(r, a.most)
		if err != nil {
			a.fail(err)
			return
		}
		if f.id == frameFarewell && a.farewell != nil {
			a.fail(a.farewell(f))
			return
		}
		a.heard.Store(time.Now().UnixNano())
		a.unanswered.Add(-1)
		a.mu.Lock()
		w := a.wait[f.id]
		delete(a.wait, f.id)
		a.mu.Unlock()
		if w != nil {
			w(f, nil)
		} else { // too late
			clear(f.payload)
		}
	}
}

// fail ends the connection and everybody's wait.
func (a *Asker) fail(err error) {
	a.mu.Lock()
	if a.err == nil {
		a.err = err
		for id, w := range a.wait {
			w(frame{}, fmt.Errorf("transport: the connection ended: %w", err))
			delete(a.wait, id)
		}
	}
	a.mu.Unlock()
	a.conn.Close()
}

// enter registers a request.
func (a *Asker) enter(w arrival) (uint64, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return 0, fmt.Errorf("%w (%w)", errNotSent, a.err)
	}
	a.next++
	a.wait[a.next] = w
	return a.next, nil
}

func (a *Asker) leave(id uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.wait, id)
}

// silence is how long a connection may stay silent while a request waits, before it is given up: a node answers
// questions even while its disk is stuck, so complete silence means that the network path is cut.
const silence = time.Second

// defaultMillis is how long the other end works on a request that has no deadline.
const defaultMillis = 10_000

// Ask sends a request and waits for its answer, with the status that the other end chose. It keeps no copy of either.
func (a *Asker) Ask(ctx context.Context, code byte, payload []byte) (status byte, answer []byte, err error) {
	millis := uint32(defaultMillis)
	if d, ok := ctx.Deadline(); ok {
		millis = uint32(max(time.Until(d).Milliseconds(), 1))
	}
	type outcome struct {
		frame
		err error
	}
	arrives := make(chan outcome, 1)
	id, err := a.enter(func(f frame, err error) { arrives <- outcome{f, err} })
	if err != nil {
		return 0, nil, err
	}
	start := time.Now()
	f := frame{id: id, code: code, millis: millis, payload: payload}
	b, err := f.encode(a.most)
	if err != nil {
		a.leave(id)
		return 0, nil, fmt.Errorf("%w (%w)", errNotSent, err)
	}
	a.writing.Lock()
	err = a.write(b)
	a.writing.Unlock()
	clear(b)
	if err != nil {
		a.fail(err)
		return 0, nil, err
	}
	select {
	case o := <-arrives:
		return o.code, o.payload, o.err
	case <-ctx.Done():
		a.leave(id)
		if time.Since(start) >= silence && a.heard.Load() < start.UnixNano() {
			a.fail(fmt.Errorf("transport: no answer for %v", time.Since(start).Round(time.Millisecond)))
		}
		return 0, nil, context.Cause(ctx)
	}
}

// send sends a short request if that cannot block, and reports whether it did. A write blocks only
// behind bytes that the other end has not read, and there are none if every request has its answer.
// So at most one request of this kind is open, however long the other end is silent.
func (a *Asker) send(code byte, payload []byte, then arrival) bool {
	if !a.writing.TryLock() {
		return false
	}
	defer a.writing.Unlock()
	if a.unanswered.Load() != 0 {
		return false
	}
	id, err := a.enter(then)
	if err != nil {
		return false
	}
	b, err := (&frame{id: id, code: code, millis: defaultMillis, payload: payload}).encode(a.most)
	if err == nil {
		err = a.write(b)
	}
	if err != nil {
		a.fail(err)
	}
	return true
}

// write writes a request. The caller holds a.writing.
func (a *Asker) write(b []byte) error {
	a.unanswered.Add(1)
	if err := a.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	_, err := a.conn.Write(b)
	return err
}

// Serving says how the requests of an Asker are answered.
type Serving struct {
	Most int // bytes of a message
	Room int // requests under way; the connection is not read meanwhile
	// Serve answers one. It must be safe for concurrent use.
	Serve func(ctx context.Context, code byte, payload []byte) (status byte, answer []byte)
	// Wipe overwrites each request once it was served, and its answer once that was sent. Serve must not share memory with either.
	Wipe bool
	// atOnce says which requests are answered before the next one is read, because they take no time; nil: none.
	atOnce func(code byte) bool
}

// ServeRequests answers the requests of an Asker until the connection ends or ctx does. It closes the connection, and returns when all calls
// of Serve have.
func ServeRequests(ctx context.Context, conn net.Conn, s Serving) error {
	ctx, cancel := context.WithCancel(ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	var writing sync.Mutex
	answer := func(ctx context.Context, f frame) {
		status, payload := s.Serve(ctx, f.code, f.payload)
		b, err := (&frame{id: f.id, code: status, payload: payload}).encode(s.Most)
		if s.Wipe {
			clear(f.payload)
			clear(payload)
			defer clear(b)
		}
		if err != nil {
			_ = conn.Close()
			return
		}
		writing.Lock()
		defer writing.Unlock()
		// A peer that does not read for writeTimeout loses the connection.
		if conn.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil {
			return
		}
		if _, err := conn.Write(b); err != nil {
			_ = conn.Close()
		}
	}
	places := make(chan struct{}, s.Room)
	r := bufio.NewReader(conn)
	for {
		f, err := readFrame(r, s.Most)
		if err != nil {
			return err
		}
		if s.atOnce != nil && s.atOnce(f.code) {
			answer(ctx, f)
			continue
		}
		places <- struct{}{}
		work.Go(func() {
			defer func() { <-places }()
			limit, cancel := context.WithTimeout(ctx, time.Duration(f.millis)*time.Millisecond)
			defer cancel()
			answer(limit, f)
		})
	}
}
