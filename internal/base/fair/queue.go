// Package fair shares a node's processors, buffers, sessions and logs among tenants.
//
// It guarantees for each that a tenant who is alone can use nearly all of it, and that one who takes
// too much is the one who waits or is refused.
package fair

import (
	"cmp"
	"container/list"
	"context"
	"sync"
	"time"
)

// Queue shares turns that an account can make last, such as entries under way in a log. The account
// that has had the least time goes first, and by the rule of Factor none gets all turns. It is safe
// for concurrent use.
type Queue struct {
	places int

	mu      sync.Mutex
	flows   map[string]*flow // with work that waits or runs
	running int
	clock   time.Duration // used by the flow that started last
}

type flow struct {
	account string
	waiting list.List // of *Turn
	running int
	used    time.Duration
}

// Turn is the right to work. Its holder must call Done.
type Turn struct {
	queue   *Queue
	flow    *flow
	ready   chan struct{}
	started time.Time // zero while it waits
}

// NewPlaces makes a queue for n turns at a time.
func NewPlaces(n int) *Queue { return &Queue{places: n, flows: map[string]*flow{}} }

// Wait returns a turn, or the error of ctx.
func (q *Queue) Wait(ctx context.Context, account string) (*Turn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	q.mu.Lock()
	f := q.flows[account]
	if f == nil {
		f = &flow{account: account, used: q.clock}
		q.flows[account] = f
	}
	t := &Turn{queue: q, flow: f, ready: make(chan struct{})}
	at := f.waiting.PushBack(t)
	q.dispatch()
	q.mu.Unlock()
	select {
	case <-t.ready:
		return t, nil
	case <-ctx.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	f.waiting.Remove(at)
	q.end(t)
	return nil, ctx.Err()
}

// Done ends the turn.
func (t *Turn) Done() {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.queue.end(t)
}

// Waiting is how many wait for a turn.
func (q *Queue) Waiting() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, f := range q.flows {
		n += f.waiting.Len()
	}
	return n
}

func (q *Queue) end(t *Turn) {
	f := t.flow
	if !t.started.IsZero() {
		f.used += time.Since(t.started)
		f.running--
		q.running--
	}
	if f.running == 0 && f.waiting.Len() == 0 {
		delete(q.flows, f.account)
	}
	q.dispatch()
}

// dispatch starts all that may start.
func (q *Queue) dispatch() {
	for q.running < q.places {
		var next *flow
		for _, f := range q.flows {
			if f.waiting.Len() == 0 || f.running >= Factor*(q.places-q.running) {
				continue
			}
			if next == nil || cmp.Or(cmp.Compare(f.running, next.running), cmp.Compare(f.used, next.used)) < 0 {
				next = f
			}
		}
		if next == nil {
			return
		}
		t := next.waiting.Remove(next.waiting.Front()).(*Turn)
		t.started, q.clock = time.Now(), max(q.clock, next.used)
		next.running++
		q.running++
		close(t.ready)
	}
}
