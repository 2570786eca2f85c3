// Package work bounds what one request may cost a node: steps of the processor, bytes of the answer, and the time until its deadline or
// until its client has left. A request that does many steps takes turns with the expensive work of others.
//
// It guarantees: whatever a request charges after its budget is used up is refused, so that a loop that asks before each round ends. A
// budget belongs to the request's goroutine and travels with the call.
package work

import (
	"context"
	"errors"
)

const (
	// Steps is what a request may do, in steps of a few nanoseconds: comparisons of values, characters that are searched for a pattern,
	// rows that are looked at, bytes that are joined. Requests that mean something need a few thousand.
	Steps = 16 << 20
	// Bytes is the size from which an answer is too large. Pages end before it.
	Bytes = 4 << 20

	// pace is how many steps are done between two looks at the deadline and the client.
	pace = 1 << 18
)

// ErrSpent says that a request would cost more than one may.
var ErrSpent = errors.New("work: the request needs more than one request may")

// Budget is what one request may still cost. A nil budget has no bounds: it is for work that the region does for itself.
type Budget struct {
	ctx   context.Context // nil for none
	steps int             // left
	look  int             // the steps left at which the context is looked at next
	bytes int             // left
	err   error

	queue    Queue // nil for none
	seat     seat  // the queue, if it is one
	turn     Turn  // that the request holds
	prepared int   // steps
}

// New is the budget of a request that is worked on under ctx.
func New(ctx context.Context) Budget {
	return Budget{ctx: ctx, steps: Steps, look: Steps - pace, bytes: Bytes}
}

// Spend charges steps that are about to be done and reports whether they may be.
func (b *Budget) Spend(steps int) bool {
	if b == nil {
		return true
	}
	b.steps -= steps
	return b.steps >= b.look || b.goOn()
}

// goOn is Spend once in a while.
func (b *Budget) goOn() bool {
	switch {
	case b.err != nil:
	case b.steps < 0:
		b.err = ErrSpent
	case b.ctx != nil:
		if b.err = b.ctx.Err(); b.err == nil {
			b.err = b.Expensive()
		}
	}
	if b.err != nil {
		b.look = Steps + 1 // whatever comes is refused here
		return false
	}
	b.look = max(b.steps-pace, 0)
	return true
}

// Fits charges bytes of the answer and reports whether there is room for them. If there is none they are not charged: the answer ends
// before them.
func (b *Budget) Fits(bytes int) bool {
	if b == nil {
		return true
	}
	if bytes > b.bytes {
		return false
	}
	if m, shared := b.queue.(Memory); shared && !m.Reserve(Bytes-b.bytes+bytes) {
		return false
	}
	b.bytes -= bytes
	return true
}

// Err returns why the request may do nothing more: [ErrSpent], or the error of its context; nil while it may.
func (b *Budget) Err() error {
	if b == nil {
		return nil
	}
	return b.err
}

// Spent returns what has been done so far: steps that were refused are not among it.
func (b *Budget) Spent() (steps, bytes int) { return Steps - max(b.steps, 0), Bytes - b.bytes }
