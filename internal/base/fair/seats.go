package fair

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Kind is what a request expects its work to cost. What the work does cost is measured.
type Kind uint8

const (
	// Light work takes microseconds, and may take any seat.
	Light Kind = iota
	// Heavy work takes milliseconds, or is one of very many. It leaves the last seat to the light
	// work of other tenants.
	Heavy
	// Long work takes seconds and cannot be interrupted. It never gets the last seat.
	Long
	// Refusal stands for the work on a request that was refused before it had a seat. It is like
	// Heavy, but can wait for long work.
	Refusal
	kinds
)

const (
	// companyFor is how long after a tenant's light work the last seat is kept for more of it. While
	// all processors compute, Go looks at the network only every 10 ms.
	companyFor = 100 * time.Millisecond
	// A seat that is held for longer than its lease goes to the next in line. The holder goes on, and
	// pays for the time. So one who waits for something with a seat cannot stop the queue.
	lightLease, heavyLease = 10 * time.Millisecond, 250 * time.Millisecond
	// floodPerSeat is how many requests of a tenant, for each seat, are a flood.
	floodPerSeat = 64
)

// ErrClosed ends the wait for a seat when the node stops.
var ErrClosed = errors.New("the node is stopping")

// Seats is the fair queue in front of the processors: one seat for each, and at least two. A free
// seat goes to the tenant that has had the least time. It is safe for concurrent use.
type Seats struct {
	// Worked, if set before the first use, is told the time of all work that is not light.
	Worked func(tenant string, took time.Duration)

	flooded atomic.Bool

	seats int
	began time.Time // times below count from here, which saves reading the wall clock

	mu      sync.Mutex
	tenants map[string]*tenant // never forgotten: only the region's accounts get here
	backlog []*tenant          // those who wait
	holders seatList
	running [kinds]int
	clock   time.Duration // used by the tenant that was seated last
	// The latest light work, and the latest of any tenant but that one.
	latest, other visit
	watching      bool // a timer runs
	closed        bool
}

type visit struct {
	tenant *tenant
	until  time.Duration
}

type tenant struct {
	name             string
	lanes            [kinds]lane
	running, waiting int
	used             time.Duration
	clock            time.Duration // used by the lane that was seated last
}

// lane has a tenant's work of one kind, so that short work does not wait behind all long work.
type lane struct {
	waiting seatList
	running int
	used    time.Duration
}

// Seat is one request's place in the queue. The zero value holds nothing, and must not be copied
// once it is used.
type Seat struct {
	taken atomic.Bool // from the grant until Release, also beyond the lease

	// These are guarded by Seats.mu.
	tenant     *tenant
	kind       Kind
	since      time.Duration
	begun      bool // it has been taken for heavy work
	ready      chan error
	in         *seatList // the holders, a lane, or nil
	prev, next *Seat
}

// Taken reports whether the seat was granted and has not been released.
func (s *Seat) Taken() bool { return s.taken.Load() }

// NewSeats makes the queue for some processors.
func NewSeats(processors int) *Seats {
	return &Seats{seats: max(2, processors), began: time.Now(), tenants: map[string]*tenant{}}
}

// Take waits until s has a seat for a kind of work, and returns for how long. A seat of that tenant
// and kind is kept. If there is no need to wait, Take neither allocates nor looks at ctx.
func (q *Seats) Take(ctx context.Context, s *Seat, name string, kind Kind) (waited time.Duration, err error) {
	if s.taken.Load() {
		if q.holds(s, name, kind) {
			return 0, nil
		}
		q.Release(s)
	}
	now := time.Since(q.began)
	ready := q.enter(s, name, kind, now)
	if ready == nil {
		return 0, nil
	}
	select {
	case err = <-ready:
	case <-ctx.Done():
		err = ctx.Err()
		q.abandon(s)
	}
	return time.Since(q.began) - now, err
}

func (q *Seats) holds(s *Seat, name string, kind Kind) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return s.in == &q.holders && s.tenant.name == name && s.kind == kind
}

// enter seats s at once and returns nil, or returns where s learns the end of its wait.
func (q *Seats) enter(s *Seat, name string, kind Kind, now time.Duration) <-chan error {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.tenants[name]
	if t == nil {
		t = &tenant{name: name}
		q.tenants[name] = t
	}
	s.tenant, s.kind = t, kind
	if kind == Light {
		if q.latest.tenant != t {
			q.other = q.latest
		}
		q.latest = visit{t, now + companyFor}
	}
	l := &t.lanes[kind]
	// Nobody saves up time while idle.
	if t.waiting == 0 {
		t.used = max(t.used, q.clock)
	}
	if l.waiting.first == nil {
		l.used = max(l.used, t.clock)
	}
	if len(q.backlog) == 0 && q.mayStart(t, kind, now) {
		q.seat(s, now)
		return nil
	}
	// Work that has begun holds memory and perhaps the lock of a key, so it is finished first.
	l.waiting.add(s, s.begun)
	t.waiting++
	if t.waiting == 1 {
		q.backlog = append(q.backlog, t)
	}
	s.ready = nil
	q.dispatch(now)
	if s.in == &q.holders {
		return nil
	}
	s.ready = make(chan error, 1)
	if q.closed && kind != Light {
		q.dequeue(s)
		s.ready <- ErrClosed
	}
	q.watch()
	return s.ready
}

// abandon ends a wait. The seat may have been granted meanwhile.
func (q *Seats) abandon(s *Seat) {
	q.mu.Lock()
	if s.in != nil && s.in != &q.holders {
		q.dequeue(s)
	}
	q.mu.Unlock()
	q.Release(s)
}

// Release gives up the seat of s, if it has one, and charges its tenant. Any goroutine may call it.
func (q *Seats) Release(s *Seat) {
	if !s.taken.Load() {
		return
	}
	now := time.Since(q.began)
	q.mu.Lock()
	if !s.taken.Swap(false) {
		q.mu.Unlock()
		return
	}
	t, kind := s.tenant, s.kind
	took := max(now-s.since, 0)
	t.used += took
	t.lanes[kind].used += took
	if s.in != nil {
		q.unseat(s)
		q.dispatch(now)
	}
	q.mu.Unlock()
	if kind != Light && q.Worked != nil {
		q.Worked(t.name, took)
	}
}

// InCompany reports whether the last seat is kept for other tenants than the named one.
func (q *Seats) InCompany(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.inCompany(q.tenants[name], time.Since(q.began))
}

// Flood is the number of requests beyond which a tenant floods the node.
func (q *Seats) Flood() int { return floodPerSeat * q.seats }

// Flooded reports whether a flood waits in the queue while other tenants have light work.
func (q *Seats) Flooded() bool { return q.flooded.Load() }

// Close ends all waiting, now and later, with ErrClosed. Only light work still waits its moment.
func (q *Seats) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, t := range slices.Clone(q.backlog) {
		for kind := Heavy; kind < kinds; kind++ {
			for l := &t.lanes[kind]; l.waiting.first != nil; {
				s := l.waiting.first
				q.dequeue(s)
				s.ready <- ErrClosed
			}
		}
	}
}

// Load returns how many seats are taken, and how many wait for one.
func (q *Seats) Load() (taken, waiting int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, t := range q.backlog {
		waiting += t.waiting
	}
	return q.running[Light] + q.notLight(), waiting
}

func (q *Seats) notLight() int { return q.running[Heavy] + q.running[Long] + q.running[Refusal] }

func (q *Seats) inCompany(t *tenant, now time.Duration) bool {
	if q.latest.tenant == t {
		return now < q.other.until
	}
	return now < q.latest.until
}

func (q *Seats) mayStart(t *tenant, kind Kind, now time.Duration) bool {
	shared, onlyLong := q.seats-1, q.running[Long] == q.seats-1
	switch {
	case q.running[Light]+q.notLight() >= q.seats, kind == Long && onlyLong:
		return false
	case kind == Light, q.notLight() < shared, !q.inCompany(t, now):
		return true
	}
	return kind == Heavy && onlyLong && t.lanes[Long].running == 0 // or it would wait seconds for others
}

// dispatch seats all that may start.
func (q *Seats) dispatch(now time.Duration) {
	for {
		var next *Seat
		for _, t := range q.backlog {
			for kind := range kinds {
				s := t.lanes[kind].waiting.first
				if s != nil && q.mayStart(t, kind, now) && (next == nil || q.before(s, next)) {
					next = s
				}
			}
		}
		if next == nil {
			return
		}
		q.dequeue(next)
		q.seat(next, now)
		if next.ready != nil {
			next.ready <- nil
		}
	}
}

// before reports whether a gets the next seat rather than b.
func (q *Seats) before(a, b *Seat) bool {
	if last := q.notLight() >= q.seats-1; last && (a.kind == Light) != (b.kind == Light) {
		return a.kind == Light
	}
	x, y := a.tenant, b.tenant
	if x == y {
		return x.lanes[a.kind].used < x.lanes[b.kind].used
	}
	// Work is charged when it ends, so the seats that a tenant holds count first.
	return cmp.Or(cmp.Compare(x.running, y.running), cmp.Compare(x.used, y.used)) < 0
}

func (q *Seats) dequeue(s *Seat) {
	s.in.remove(s)
	t := s.tenant
	t.waiting--
	if t.waiting == 0 {
		at := slices.Index(q.backlog, t)
		q.backlog = slices.Delete(q.backlog, at, at+1)
	}
}

func (q *Seats) seat(s *Seat, now time.Duration) {
	t := s.tenant
	q.clock, t.clock = max(q.clock, t.used), max(t.clock, t.lanes[s.kind].used)
	s.since, s.begun = now, s.begun || s.kind == Heavy
	s.taken.Store(true)
	q.holders.add(s, false)
	q.count(s, 1)
}

func (q *Seats) unseat(s *Seat) {
	q.holders.remove(s)
	q.count(s, -1)
}

func (q *Seats) count(s *Seat, n int) {
	q.running[s.kind] += n
	s.tenant.running += n
	s.tenant.lanes[s.kind].running += n
}

// watch looks, for as long as anybody waits, whether a lease or a tenant's company has ended.
func (q *Seats) watch() {
	if q.watching || len(q.backlog) == 0 {
		return
	}
	q.watching = true
	time.AfterFunc(lightLease, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		now := time.Since(q.began)
		for s := q.holders.first; s != nil; {
			next, held := s.next, now-s.since
			if s.kind == Light && held >= lightLease || s.kind != Long && held >= heavyLease {
				q.unseat(s)
			}
			s = next
		}
		q.dispatch(now)
		q.flooded.Store(slices.ContainsFunc(q.backlog, func(t *tenant) bool {
			return t.waiting > q.Flood() && q.inCompany(t, now)
		}))
		q.watching = false
		q.watch()
	})
}

// seatList links seats without allocating.
type seatList struct{ first, last *Seat }

func (l *seatList) add(s *Seat, atFront bool) {
	s.in = l
	switch {
	case l.first == nil:
		l.first, l.last = s, s
	case atFront:
		s.next, l.first.prev = l.first, s
		l.first = s
	default:
		s.prev, l.last.next = l.last, s
		l.last = s
	}
}

func (l *seatList) remove(s *Seat) {
	if s.prev == nil {
		l.first = s.next
	} else {
		s.prev.next = s.next
	}
	if s.next == nil {
		l.last = s.prev
	} else {
		s.next.prev = s.prev
	}
	s.in = nil
	s.prev, s.next = nil, nil
}
