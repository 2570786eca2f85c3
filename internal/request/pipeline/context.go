package pipeline

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/internal/base/fair"
)

// requestContext is the context of a request, and has its seat. Whatever waits for Raft, an HSM or
// another node first asks its context for Done, directly or by deriving another context. So Done
// gives up the seat, and no place of waiting has to remember that.
//
// Goroutines may keep it after the request has ended, so it is never reused.
type requestContext struct {
	lazyDeadline
	seats *fair.Seats
	seat  fair.Seat
	keeps atomic.Bool // see Request.KeepSeat
}

type requestKey struct{}

// Done implements context.Context.
func (c *requestContext) Done() <-chan struct{} {
	if !c.keeps.Load() {
		c.unseat()
	}
	return c.lazyDeadline.Done()
}

// Value implements context.Context.
func (c *requestContext) Value(key any) any {
	if key == (requestKey{}) {
		return c
	}
	return c.lazyDeadline.Value(key)
}

// unseat gives up the seat, if there is one. c may be nil.
func (c *requestContext) unseat() {
	if c != nil {
		c.seats.Release(&c.seat)
	}
}

// unseatWhole gives up the seat of the request that ctx belongs to, if there is one, before a part
// of that request waits for a seat of its own.
func unseatWhole(ctx context.Context) {
	if whole, ok := ctx.Value(requestKey{}).(*requestContext); ok {
		whole.unseat()
	}
}

// lazyDeadline is context.WithDeadline that makes its timer only when somebody waits. Most requests
// never do.
type lazyDeadline struct {
	parent   context.Context
	deadline time.Time

	once  sync.Once
	timed atomic.Pointer[timedContext]
	ended atomic.Bool
}

type timedContext struct {
	context.Context
	cancel context.CancelFunc
}

func (c *lazyDeadline) start() context.Context {
	c.once.Do(func() {
		ctx, cancel := context.WithDeadline(c.parent, c.deadline)
		c.timed.Store(&timedContext{ctx, cancel})
		if c.ended.Load() {
			cancel()
		}
	})
	return c.timed.Load().Context
}

// end cancels the context.
func (c *lazyDeadline) end() {
	c.ended.Store(true)
	if t := c.timed.Load(); t != nil {
		t.cancel()
	}
}

// Deadline implements context.Context.
func (c *lazyDeadline) Deadline() (time.Time, bool) {
	if earlier, ok := c.parent.Deadline(); ok && earlier.Before(c.deadline) {
		return earlier, true
	}
	return c.deadline, true
}

// Done implements context.Context.
func (c *lazyDeadline) Done() <-chan struct{} { return c.start().Done() }

// Err implements context.Context.
func (c *lazyDeadline) Err() error {
	if c.timed.Load() == nil && !c.ended.Load() && c.parent.Err() == nil && time.Until(c.deadline) > 0 {
		return nil
	}
	return c.start().Err()
}

// Value implements context.Context. Through it, derived contexts find the timed one, and need no
// goroutine to follow it.
func (c *lazyDeadline) Value(key any) any {
	if t := c.timed.Load(); t != nil {
		return t.Value(key)
	}
	return c.parent.Value(key)
}
