package node

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/internal/base/memory"
)

// patientListener accepts connections whose deadlines cost next to nothing. net/http sets deadlines eight times for each request, nearly
// always to a later time than before, and the runtime would move a timer each time.
type patientListener struct{ net.Listener }

// Accept implements net.Listener.
func (l patientListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	memory.LimitUnsent(c)
	p := &patientConn{Conn: c, read: patientDeadline{set: c.SetReadDeadline}, write: patientDeadline{set: c.SetWriteDeadline}}
	p.resumed.L = &p.read.mu
	return p, nil
}

// patientOf finds the patientConn beneath a connection that has a place; nil if there is none.
func patientOf(c net.Conn) *patientConn {
	place := places.Of(c)
	if place == nil {
		return nil
	}
	p, _ := place.Conn.(*patientConn)
	return p
}

// patientConn sets a deadline of the connection beneath it only if the new one is earlier. A read or write that ends at an outdated deadline
// sets the current one and goes on. A deadline in the past reaches the connection beneath only if a read or write waits there.
//
// During each request net/http reads in a new goroutine, to learn that the client has left, and at the end of the request stops that read by
// a deadline in the past. Nearly all requests end before it matters, so this read begins only when the request has taken a while.
type patientConn struct {
	net.Conn
	read, write patientDeadline
	// stalled, if not nil, is called when the client has not read a response for stallAfter.
	stalled func()

	// These are guarded by read.mu.
	paused   bool      // no read may begin
	resumed  sync.Cond // paused is false, or the read deadline lies in the past
	underWay bool      // a request is
	requests int       // so far
	timed    bool      // a timer runs that looks whether a request is a long one
}

// watchAfter is when a request is taken for a long one: after this time to twice as much.
const watchAfter = 100 * time.Millisecond

// Busy says that a request has arrived and is under way. On a nil connection it does nothing, like Idle.
func (c *patientConn) Busy() {
	if c == nil {
		return
	}
	c.read.mu.Lock()
	defer c.read.mu.Unlock()
	c.paused, c.underWay = true, true
	c.requests++
	if !c.timed {
		c.watchLater()
	}
}

// Idle says that the request is answered, and that net/http has ended its read.
func (c *patientConn) Idle() {
	if c == nil {
		return
	}
	c.read.mu.Lock()
	c.paused, c.underWay = false, false
	c.read.mu.Unlock()
}

// watchLater looks after a while whether the same request is still under way. The caller holds read.mu.
func (c *patientConn) watchLater() {
	c.timed = true
	request := c.requests
	time.AfterFunc(watchAfter, func() {
		c.read.mu.Lock()
		defer c.read.mu.Unlock()
		c.timed = false
		switch {
		case !c.paused:
		case c.requests != request:
			c.watchLater()
		default:
			c.paused = false
			c.resumed.Broadcast()
			c.watchWrites(request, 0)
		}
	})
}

const stallAfter = time.Second

// watchWrites looks, while a long request lasts, whether it still is in the write that it was in before.
func (c *patientConn) watchWrites(request, before int) {
	time.AfterFunc(stallAfter, func() {
		c.read.mu.Lock()
		over := !c.underWay || c.requests != request
		c.read.mu.Unlock()
		c.write.mu.Lock()
		write := c.write.begun * min(c.write.waits, 1)
		c.write.mu.Unlock()
		switch {
		case over || c.stalled == nil:
		case write != 0 && write == before:
			c.stalled()
		default:
			c.watchWrites(request, write)
		}
	})
}

// Close implements net.Conn.
func (c *patientConn) Close() error {
	err := c.Conn.Close()
	c.Idle()
	c.resumed.Broadcast()
	return err
}

// awaitResume waits while reads are paused, and reports false if the deadline has ended the pause.
// net/http reads in a new goroutine during each request. Beneath TLS the wait would outgrow that
// goroutine's first stack, so linesConn calls this above TLS.
func (c *patientConn) awaitResume() bool {
	if c == nil {
		return true
	}
	c.read.mu.Lock()
	for c.paused && !c.read.over {
		c.resumed.Wait()
	}
	resumed := !c.paused
	c.read.mu.Unlock()
	return resumed
}

// Read implements net.Conn.
func (c *patientConn) Read(p []byte) (int, error) {
	if !c.awaitResume() {
		return 0, os.ErrDeadlineExceeded
	}
	for c.read.begin() {
		n, err := c.Conn.Read(p)
		if early := c.read.end(err); !early || n > 0 {
			return n, err
		}
	}
	return 0, os.ErrDeadlineExceeded
}

// Write implements net.Conn.
func (c *patientConn) Write(p []byte) (written int, err error) {
	for c.write.begin() {
		n, err := c.Conn.Write(p[written:])
		written += n
		if early := c.write.end(err); !early {
			return written, err
		}
	}
	return written, os.ErrDeadlineExceeded
}

// SetDeadline implements net.Conn.
func (c *patientConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *patientConn) SetReadDeadline(t time.Time) error {
	err := c.read.move(t)
	c.resumed.Broadcast()
	return err
}

// SetWriteDeadline implements net.Conn.
func (c *patientConn) SetWriteDeadline(t time.Time) error { return c.write.move(t) }

// patience is how far ahead a deadline is set at most: no longer than the shortest time limit, so that the next request's is later.
const patience = headerTimeout

// patientDeadline is the read or the write deadline of a connection.
type patientDeadline struct {
	set func(time.Time) error

	mu     sync.Mutex
	wanted time.Time // as set by the caller; zero for none, here and below
	armed  time.Time // as the connection beneath has it: never later than wanted, unless over
	passed bool      // armed lies in the past
	over   bool      // wanted was set to a time in the past
	waits  int       // reads or writes under way in the connection beneath
	begun  int       // so far
}

// move sets a new deadline.
func (d *patientDeadline) move(t time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted, d.over = t, false
	if t.IsZero() || !d.passed && !d.armed.IsZero() && !t.Before(d.armed) {
		return nil
	}
	return d.arm()
}

// arm passes the wanted deadline on, or a nearer one. The caller holds mu.
func (d *patientDeadline) arm() error {
	now := time.Now()
	d.over = !d.wanted.IsZero() && !now.Before(d.wanted)
	if d.over && d.waits == 0 {
		return nil
	}
	d.armed, d.passed = d.wanted, d.over
	if most := now.Add(patience); d.armed.After(most) {
		d.armed = most
	}
	return d.set(d.armed)
}

// begin reports whether a read or write may begin.
func (d *patientDeadline) begin() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.over {
		return false
	}
	d.waits++
	d.begun++
	return true
}

// end takes the error of a read or write. It reports whether that comes from an outdated deadline, and then sets the current one.
func (d *patientDeadline) end(err error) (early bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waits--
	if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	d.passed = true
	if !d.wanted.IsZero() && !time.Now().Before(d.wanted) {
		return false
	}
	return d.arm() == nil
}
