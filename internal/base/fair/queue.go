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

// Queue lets expensive work take turns. The account that has had the least time goes first, and one
// processor stays free for cheap requests. It is safe for concurrent use.
//
// Short work may take that processor too: while the node has one tenant, and when it would otherwise
// wait behind other accounts' long work, which cannot be interrupted.
type Queue struct {
	workers int
	alone   func() bool
	shared  bool // see NewPlaces

	mu            sync.Mutex
	flows         map[flowKey]*flow // with work that waits or runs
	running, long int
	clock         time.Duration // used by the flow that started last
}

// flowKey keeps an account's short work from waiting behind all of its long work.
type flowKey struct {
	account string
	long    bool
}

type flow struct {
	flowKey
	waiting list.List // of *Turn
	running int
	resting int
	used    time.Duration
}

// Turn is the right to work. Its holder must call Done.
type Turn struct {
	queue   *Queue
	flow    *flow
	ready   chan struct{}
	started time.Time // zero while it waits
}

// NewQueue makes the queue for some processors. alone reports whether the node has a single tenant now.
func NewQueue(processors int, alone func() bool) *Queue {
	return &Queue{workers: max(1, processors-1), alone: alone, flows: map[flowKey]*flow{}}
}

// NewPlaces makes a queue for n turns at a time that no account gets all of, by the rule of Factor. It is for
// turns that an account can make last.
func NewPlaces(n int) *Queue {
	return &Queue{workers: n, alone: never, shared: true, flows: map[flowKey]*flow{}}
}

func never() bool { return false }

// Wait returns a turn, or the error of ctx. Long work takes seconds, short work milliseconds.
func (q *Queue) Wait(ctx context.Context, account string, long bool) (*Turn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	q.mu.Lock()
	key := flowKey{account, long}
	f := q.flows[key]
	if f == nil {
		f = &flow{flowKey: key, used: q.clock}
		q.flows[key] = f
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

// Done ends the turn, and returns how long it took.
func (t *Turn) Done() time.Duration {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.queue.end(t)
	return time.Since(t.started)
}

// Rest keeps further work of the turn's account and kind from starting for a while. It comes before Done.
func (t *Turn) Rest(d time.Duration) {
	if d <= 0 {
		return
	}
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	t.flow.resting++
	time.AfterFunc(d, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		t.flow.resting--
		q.tidy(t.flow)
	})
}

// Took is how long the turn has lasted so far.
func (t *Turn) Took() time.Duration { return time.Since(t.started) }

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
		q.count(f, -1)
	}
	q.tidy(f)
}

// tidy forgets a flow that has nothing left, and starts what may start.
func (q *Queue) tidy(f *flow) {
	if f.running == 0 && f.resting == 0 && f.waiting.Len() == 0 {
		delete(q.flows, f.flowKey)
	}
	q.dispatch()
}

func (q *Queue) count(f *flow, n int) {
	f.running += n
	q.running += n
	if f.long {
		q.long += n
	}
}

// dispatch starts all that may start.
func (q *Queue) dispatch() {
	for q.running <= q.workers {
		var next *flow
		for _, f := range q.flows {
			if q.mayStart(f) && (next == nil || cmp.Or(cmp.Compare(f.running, next.running), cmp.Compare(f.used, next.used)) < 0) {
				next = f
			}
		}
		if next == nil {
			return
		}
		t := next.waiting.Remove(next.waiting.Front()).(*Turn)
		t.started, q.clock = time.Now(), max(q.clock, next.used)
		q.count(next, 1)
		close(t.ready)
	}
}

func (q *Queue) mayStart(f *flow) bool {
	switch {
	case f.waiting.Len() == 0, f.resting > 0:
		return false
	case q.running < q.workers:
		return !q.shared || f.running < Factor*(q.workers-q.running)
	case f.long:
		return q.long < q.workers && q.alone() // or a tenant's short work would starve its long work
	}
	own := q.flows[flowKey{f.account, true}]
	return q.alone() || q.long == q.workers && (own == nil || own.running == 0)
}
