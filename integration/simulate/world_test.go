package simulate

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// world is one region, or two that share keys, with what they have in common: one internet, one clock for requests and answers, one trace.
type world struct {
	t       testing.TB
	seed    uint64
	dir     string
	network *network
	clock   clock
	quit    chan struct{}
	work    sync.WaitGroup
	lives   []*life
	gone    []*life         // those of regions that were lost for good
	without map[string]bool // steps and faults that are left out
	mild    bool            // few clients, and one fault at a time

	mu        sync.Mutex
	trace     []string
	anomalies []string

	judged, calls, lost                               atomic.Int64
	faults                                            tally // by kind
	jobs                                              tally // that the regions had scheduled and did, by kind
	restores, rests, losses, replicas, moves, secrets int64
}

// tally counts things by their names.
type tally struct {
	mu sync.Mutex
	of map[string]int64
}

func (t *tally) add(name string) { t.addAll(map[string]int64{name: 1}) }

func (t *tally) addAll(more map[string]int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil {
		t.of = map[string]int64{}
	}
	for name, n := range more {
		t.of[name] += n
	}
}

func (t *tally) sum() (all int64) {
	for _, n := range t.of {
		all += n
	}
	return all
}

func (t *tally) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(t.of)) {
		all = append(all, fmt.Sprintf("%s %d", name, t.of[name]))
	}
	return strings.Join(all, ", ")
}

func newWorld(t testing.TB, seed uint64, dir string, without map[string]bool) *world {
	return &world{t: t, seed: seed, dir: dir, network: newNetwork(seed), without: without}
}

func (w *world) note(format string, a ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace = append(w.trace, fmt.Sprintf("%s %d ", time.Now().Format("01-02T15:04:05.000000"), w.clock.Load())+fmt.Sprintf(format, a...))
}

func (w *world) anomaly(format string, a ...any) {
	text := fmt.Sprintf(format, a...)
	w.note("ANOMALY %s", text)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.anomalies = append(w.anomalies, text)
}

func (w *world) failed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.anomalies) > 0
}

func (w *world) over() bool {
	select {
	case <-w.quit:
		return true
	default:
		return false
	}
}

func (w *world) any(r *rand.Rand) *life { return w.lives[r.IntN(len(w.lives))] }

// soon requires f to succeed within two minutes without faults.
func (w *world) soon(what string, f func() error) bool {
	began := time.Now()
	for {
		err := f()
		if err == nil {
			return true
		}
		if time.Since(began) > 2*time.Minute {
			w.anomaly("not within two minutes after all was well again: %s: %v", what, err)
			return false
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// drawn is something that can be done or happen, and how often in relation to the others.
type drawn[T any] struct {
	name  string
	often int
	do    T
}

// draw draws one of them; ok is false if it is left out.
func draw[T any](w *world, r *rand.Rand, all []drawn[T]) (one drawn[T], ok bool) {
	sum := 0
	for _, d := range all {
		sum += d.often
	}
	n := r.IntN(sum)
	i := slices.IndexFunc(all, func(d drawn[T]) bool { n -= d.often; return n < 0 })
	return all[i], !w.without[all[i].name]
}

// clients work in each region. Most of their calls begin at one of the instants that are a beat apart: then many overlap, which is what finds
// faults, and nodes serve them together, which saves processor time.
const (
	clients = 240
	beat    = 100 * time.Millisecond
)

// pause waits for a client's next call.
func pause(r *rand.Rand) {
	if r.IntN(4) == 0 {
		time.Sleep(time.Duration(r.Int64N(int64(2 * beat))))
		return
	}
	now := time.Now()
	time.Sleep(now.Truncate(beat).Add(time.Duration(1+r.IntN(2)) * beat).Sub(now))
}

// useRegion is one client, until the round is over.
func (l *life) useRegion(r *rand.Rand) {
	for !l.over() {
		if s, ok := draw(l.world, r, steps); ok {
			s.do(l, r)
		}
		pause(r)
	}
}

// round lets clients work while faults strike, and then requires the regions to recover.
func (w *world) round(number uint64, long time.Duration) {
	w.quit = make(chan struct{})
	source := uint64(0)
	draws := func() *rand.Rand {
		source++
		return rand.New(rand.NewPCG(w.seed, 1000*(number+1)+source))
	}
	crowd, groups := clients, happenings
	if w.mild {
		crowd, groups = clients/12, [][]happening{slices.Concat(happenings...)}
	}
	for _, l := range w.lives {
		for range crowd {
			r := draws()
			w.work.Go(func() { l.useRegion(r) })
		}
		for i, group := range groups {
			r := draws()
			w.work.Go(func() { l.strike(r, group, gaps[i]) })
		}
		if l.hasSites() {
			r := draws()
			w.work.Go(func() { l.strike(r, siteHappenings, gaps[0]) })
		}
	}
	time.Sleep(long)
	close(w.quit)
	w.work.Wait()
	w.settle()
}

// settle requires all regions to serve soon, and what was under way between them to finish.
func (w *world) settle() {
	for _, l := range w.lives {
		l.settle()
		if l.hasSites() && !l.failed() {
			l.votingSite()
		}
	}
	for _, l := range w.lives {
		l.settleMoves()
	}
	for _, l := range w.lives {
		l.wantEverythingToWork()
	}
}

// end stops every node and lets sleeping goroutines of libraries finish: virtual time stops with the test's goroutine.
func (w *world) end() {
	for _, l := range w.lives {
		for _, m := range l.region.machines {
			m.stop()
		}
	}
	for _, l := range append(w.gone, w.lives...) {
		l.region.closing.Wait()
	}
	time.Sleep(time.Minute)
}
