//go:debug tlsmlkem=0

// Post-quantum key exchange is left out: nodes that are killed again and again spend much of their time in handshakes.

package simulate

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/fsm"
)

var (
	duration = flag.Duration("simulate.duration", 0, "how long to simulate new seeds")
	oneSeed  = flag.Uint64("simulate.seed", 0, "simulate only this seed")
	short    = flag.Bool("simulate.shorten", false, "repeat a life that goes wrong, and leave out all that the failure does not need")
	rounds   = flag.Int("simulate.rounds", 10, "rounds of traffic and faults in each life")
)

// TestMain lets memory grow further before it is collected.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

// counts sums up lives.
type counts struct {
	seeds, calls, judged, lost, restores, rests, losses, replicas, moves, secrets int64
	faults, jobs                                                                  tally
	virtual, processor                                                            time.Duration
}

func (c *counts) add(w *world, virtual, processor time.Duration) {
	c.seeds, c.calls, c.judged, c.lost = c.seeds+1, c.calls+w.calls.Load(), c.judged+w.judged.Load(), c.lost+w.lost.Load()
	c.restores, c.rests, c.losses, c.replicas, c.moves = c.restores+w.restores, c.rests+w.rests, c.losses+w.losses, c.replicas+w.replicas, c.moves+w.moves
	c.secrets += w.secrets
	c.faults.addAll(w.faults.of)
	c.jobs.addAll(w.jobs.of)
	c.virtual, c.processor = c.virtual+virtual, c.processor+processor
}

// String is one line.
func (c *counts) String() string {
	return fmt.Sprintf("%d seeds, %.1f years: %d calls, %d judged (%.0f a minute of two processors), %d without an answer; %d faults, %d restores, %d rests, %d regions replaced, %d keys replicated, %d primaries moved, %d values of secrets kept; due: %v",
		c.seeds, c.virtual.Hours()/24/365, c.calls, c.judged, float64(c.judged)/(c.processor.Minutes()/2), c.lost, c.faults.sum(), c.restores, c.rests, c.losses, c.replicas, c.moves, c.secrets, &c.jobs)
}

// processorTime returns the processor time that this process has used: the machine may be busy with other work.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// watch ends a test in which virtual time stands still, with the stacks of all goroutines. This happens when a goroutine waits for a mutex
// whose holder waits for time to pass.
func watch(over <-chan struct{}) {
	const long = 2 * time.Minute
	for used := processorTime(); ; used = processorTime() {
		select {
		case <-over:
			return
		case <-time.After(long):
		}
		if processorTime()-used < 50*time.Millisecond {
			debug.SetTraceback("all")
			panic("virtual time stands still")
		}
	}
}

// plan says how much of a seed is simulated.
type plan struct {
	seed    uint64
	rounds  int
	long    time.Duration   // length of a round; 0: drawn
	without map[string]bool // steps and faults that are left out
	sites   bool            // the first region has a standby site, unless it begins with an earlier version
	mild    bool            // see world
	begun   func()          // called when the regions run
	trace   string          // the suffix of the file that gets the trace if something is wrong; "" for none
}

// bubble runs f in virtual time. Goroutines that f leaves behind are a failure, unless stuck says that the Raft library has left some: it drops
// calls when it ends.
func bubble(t *testing.T, stuck func() bool, f func(*testing.T)) {
	defer func() {
		if r := recover(); r != nil && !(stuck() && strings.Contains(fmt.Sprint(r), "blocked goroutines remain")) {
			panic(r)
		}
	}()
	synctest.Test(t, f)
}

// live simulates one seed, adds it to the sum, and returns what was wrong.
func live(t *testing.T, p plan, sum *counts) (anomalies []string) {
	t.Helper()
	base := "/dev/shm" // nothing needs to survive a reboot
	if _, err := os.Stat(base); err != nil {
		base = ""
	}
	dir, err := os.MkdirTemp(base, "trent-simulate-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	used := processorTime()
	over := make(chan struct{})
	defer close(over)
	go watch(over)
	var w *world
	var virtual time.Duration
	bubble(t, func() bool {
		return slices.ContainsFunc(append(w.gone, w.lives...), func(l *life) bool { return l.region.stuck.Load() })
	}, func(t *testing.T) {
		born := time.Now()
		r := rand.New(rand.NewPCG(p.seed, 1))
		w = newWorld(t, p.seed, dir, p.without)
		w.mild = p.mild
		if l := w.newLife(r, 1, 3, "us-east-1"); p.sites && l.region.level() >= fsm.LevelSites {
			l.addStandbys(3)
		}
		if rand.New(rand.NewPCG(p.seed, 2)).IntN(3) == 0 && !p.without["second-region"] {
			w.federate(w.lives[0], w.newLife(r, 2, 1, "eu-west-2"))
		}
		if p.begun != nil {
			p.begun()
		}
		rounds, least, more := p.rounds, 5, 21
		if rand.New(rand.NewPCG(p.seed, 3)).IntN(3) == 0 { // a life in which upheavals follow each other quickly
			rounds, least, more = 5*p.rounds, 1, 3
		}
		for i := range rounds {
			w.replicate(r)
			w.round(uint64(i), cmp.Or(p.long, time.Duration(least+r.IntN(more))*time.Second))
			if w.failed() || i == rounds-1 {
				break
			}
			if h, ok := draw(w, r, upheavals); ok {
				h.do(w, r)
			}
		}
		for _, l := range w.lives {
			l.openEverything()
			l.readEverySecret(r)
		}
		w.end()
		virtual = time.Since(born)
	})
	for _, l := range append(w.gone, w.lives...) {
		records := l.readRecords(t)
		l.compareRecords(records)
		l.replay(records)
	}
	sum.add(w, virtual, processorTime()-used)
	if w.failed() && p.trace != "" {
		path := filepath.Join(os.TempDir(), fmt.Sprintf("trent-simulate-%d.%s", p.seed, p.trace))
		if err := os.WriteFile(path, []byte(strings.Join(w.trace, "\n")+"\n"), 0o600); err != nil {
			t.Error(err)
		}
		t.Logf("the trace of seed %d is in %s", p.seed, path)
	}
	return w.anomalies
}

// upheavals happen between two rounds.
var upheavals = []drawn[func(*world, *rand.Rand)]{
	{"nothing", 5, func(*world, *rand.Rand) {}},
	{"rest", 25, (*world).rest},
	{"restore", 60, func(w *world, r *rand.Rand) { w.any(r).restore() }},
	{"replace", 10, func(w *world, r *rand.Rand) {
		if len(w.lives) > 1 {
			w.replace(r)
		}
	}},
}

// settle requires every node to serve soon, and all to have the same state.
func (l *life) settle() {
	began := time.Now()
	for _, m := range l.region.machines {
		for {
			err := errors.New("it is starting")
			if why := m.trouble.Load(); why != nil {
				err = fmt.Errorf("%w: %w", err, *why)
			}
			if n := m.door.Load(); n != nil {
				ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				_, err = n.Service().View(ctx)
				cancel()
			}
			if err == nil {
				break
			}
			if time.Since(began) > 2*time.Minute {
				l.anomaly("%s does not serve two minutes after all was well again: %v", m.name, err)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
	for _, m := range l.region.machines {
		if c := m.up().Port().Credentials(); c != nil {
			if was := m.issued; !was.IsZero() && !was.Equal(c.Leaf().NotBefore) {
				l.jobs.add("certificate")
			}
			m.issued = c.Leaf().NotBefore
		}
	}
	if st := l.region.machines[0].up().Cluster().State(); !slices.ContainsFunc(l.region.machines, func(m *machine) bool { return m.level != 0 }) {
		l.soon("the region is on this version's feature level", func() error {
			if st = l.region.machines[0].up().Cluster().State(); st.FeatureLevel() != fsm.MaxLevel() {
				return fmt.Errorf("it is %d", st.FeatureLevel())
			}
			return nil
		})
		l.region.features.Store(int64(st.FeatureLevel()))
	}
	for try := 0; ; try++ {
		digests := map[uint64]string{}
		same := true
		for _, m := range l.region.machines {
			st := m.up().Cluster().State()
			d := fmt.Sprintf("%x", fsm.Hash(st))
			if have, ok := digests[st.Index()]; ok && have != d {
				l.anomaly("%s has another state at index %d", m.name, st.Index())
				return
			}
			digests[st.Index()] = d
			same = same && len(digests) == 1
		}
		if same || try == 100 {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// wantEverythingToWork uses each usable key as the root user: a missing answer is an anomaly too.
func (l *life) wantEverythingToWork() {
	for i, k := range l.keys {
		if l.failed() || k.state.now() != enabled || !k.ready() {
			continue
		}
		in := k.kind.request(k.id, k.kind.operations[0], "dGV4dA==", sealed{}, l.about())
		l.judged.Add(1)
		l.soon("a key can be used", func() error {
			a := call(l.region.machines[i%len(l.region.machines)].up(), l.region.root, k.kind.operations[0], in)
			if a.status == 200 {
				return nil
			}
			return fmt.Errorf("%s of %s in %s: %d %s %s", k.kind.operations[0], k.id, l.region.name, a.status, a.code, a.text)
		})
	}
}

// openEverything opens on every node what the usable keys have sealed.
func (l *life) openEverything() {
	if l.failed() {
		return
	}
	for i, k := range l.keys {
		if !k.kind.symmetric() || k.state.now() != enabled || !k.ready() {
			continue
		}
		for j, s := range k.vault.sealed {
			n := l.region.machines[(i+j)%len(l.region.machines)].up()
			a := call(n, l.region.root, "Decrypt", k.kind.request(k.id, "Decrypt", "", s, l.about()))
			l.judged.Add(1)
			if a.code != "" || a.members["Plaintext"] != s.plaintext {
				l.anomaly("at the end a ciphertext of key %s does not open in %s: %d %s %s", k.id, l.region.name, a.status, a.code, a.text)
				return
			}
		}
	}
}

// shorten repeats a life that went wrong. If most repeats go wrong too, it leaves out everything that the failure does not need.
func shorten(t *testing.T, p plan) {
	p.trace = ""
	wrong := func(p plan, tries int) (times int) {
		for range tries {
			if len(live(t, p, new(counts))) > 0 {
				times++
			}
		}
		return times
	}
	if n := wrong(p, 3); n < 2 {
		t.Logf("seed %d goes wrong in %d of 3 repeats: see its first trace", p.seed, n)
		return
	}
	for p.rounds > 1 && wrong(plan{seed: p.seed, rounds: p.rounds - 1, without: p.without, sites: p.sites}, 1) > 0 {
		p.rounds--
	}
	names := []string{"second-region", interruptedGrowth}
	for _, h := range append(slices.Concat(happenings...), siteHappenings...) {
		names = append(names, h.name)
	}
	for _, u := range upheavals {
		names = append(names, u.name)
	}
	for _, s := range steps[1:] {
		names = append(names, s.name)
	}
	var needed []string
	for _, name := range names {
		less := plan{seed: p.seed, rounds: p.rounds, without: maps.Clone(p.without), sites: p.sites}
		if less.without == nil {
			less.without = map[string]bool{}
		}
		if less.without[name] = true; wrong(less, 2) > 0 {
			p = less
		} else {
			needed = append(needed, name)
		}
	}
	t.Logf("seed %d goes wrong within %d rounds with nothing but the use of keys and %v", p.seed, p.rounds, needed)
	p.trace = "short.trace"
	for tries := 3; tries > 0 && wrong(p, 1) == 0; tries-- {
	}
}

// TestLives simulates new seeds for as long as -simulate.duration says, or the one seed of -simulate.seed. Without either it simulates two
// short rounds of a seed that has two regions.
func TestLives(t *testing.T) {
	var sum counts
	one := func(p plan) bool {
		p.trace, p.sites = "trace", p.seed%5 == 4
		anomalies := live(t, p, &sum)
		for _, a := range anomalies {
			t.Errorf("seed %d: %s", p.seed, a)
		}
		if len(anomalies) > 0 && *short {
			shorten(t, p)
		}
		return len(anomalies) == 0
	}
	switch {
	case *oneSeed != 0:
		one(plan{seed: *oneSeed, rounds: *rounds})
	case *duration > 0:
		until, told := time.Now().Add(*duration), time.Now()
		for time.Now().Before(until) && one(plan{seed: rand.Uint64(), rounds: *rounds}) {
			if time.Since(told) > 5*time.Minute {
				told = time.Now()
				t.Log(&sum)
			}
		}
	default:
		one(plan{seed: 18, rounds: 2, long: 2 * time.Second})
	}
	t.Log(&sum)
	t.Log("faults: ", &sum.faults)
}
