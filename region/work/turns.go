package work

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"
)

// Queue is where the expensive work of a request waits for a processor.
type Queue interface {
	// Wait returns a turn. Long work takes seconds, other work milliseconds.
	Wait(ctx context.Context, long bool) (Turn, error)
}

// Memory is a Queue that also shares the memory of answers.
type Memory interface {
	// Reserve reports whether the answer may grow to size bytes. If not, the request is refused.
	Reserve(size int) bool
}

// Turn is the right to use a processor until Done is called.
type Turn interface{ Done() }

// seat is a Queue that keeps track of the request's turn by itself, since the request has one from
// the start and loses it whenever it waits. Wait keeps a turn that the request has.
type seat interface{ Unseat() }

// NewQueued is New for a request that goes on only in turns of a queue once it has done many steps.
func NewQueued(ctx context.Context, q Queue) Budget {
	b := New(ctx)
	b.queue = q
	b.seat, _ = q.(seat)
	return b
}

// Expensive waits for a turn, unless the request has one. It lasts until Yield.
func (b *Budget) Expensive() error {
	if b == nil || b.queue == nil || b.turn != nil && b.seat == nil {
		return nil
	}
	turn, err := b.queue.Wait(b.ctx, false)
	if err == nil {
		b.turn = turn
	}
	return err
}

// Prepare announces steps whose result is kept for later requests. They are not charged, but many of them
// are expensive.
func (b *Budget) Prepare(steps int) error {
	if b == nil {
		return nil
	}
	if b.prepared += steps; b.prepared < pace {
		return nil
	}
	return b.Expensive()
}

// Yield ends the request's turn, if it has one. Waiting under the request's context does that too.
func (b *Budget) Yield() {
	switch {
	case b == nil:
	case b.seat != nil:
		b.seat.Unseat()
	case b.turn != nil:
		b.turn.Done()
		b.turn = nil
	}
}

// longTimeout bounds long work that nobody waits for any more.
const longTimeout = 2 * time.Minute

// Long runs work that takes seconds and cannot be interrupted. It returns as soon as ctx ends, but the turn
// lasts until do has returned, so that clients who leave cannot pile such work up. do must therefore use
// nothing that belongs to the request. A result that comes too late goes to discard.
func Long[T any](ctx context.Context, b *Budget, do func(context.Context) (T, error), discard func(T)) (none T, err error) {
	if b == nil || b.queue == nil {
		return do(ctx)
	}
	b.Yield()
	turn, err := b.queue.Wait(ctx, true)
	if err != nil {
		return none, err
	}
	type result struct {
		value T
		err   error
	}
	done := make(chan result)
	go func() {
		var r result
		defer func() {
			if p := recover(); p != nil { // as in the request's own goroutine, it must not end the node
				r.err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
			}
			turn.Done()
			select {
			case done <- r:
			case <-ctx.Done():
				if r.err == nil {
					discard(r.value)
				}
			}
		}()
		own, cancel := context.WithTimeout(context.WithoutCancel(ctx), longTimeout)
		defer cancel()
		r.value, r.err = do(own)
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
