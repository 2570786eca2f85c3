package simulate

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region"
)

// between draws a duration, evenly over its orders of magnitude.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	d := least
	for d < most && r.IntN(3) > 0 {
		d *= 2
	}
	return min(d, most) + time.Duration(r.Int64N(int64(d)))
}

// happening is what can happen to a machine, or to all of its region, for a while.
type happening = drawn[func(l *life, r *rand.Rand, m *machine, long time.Duration)]

// happenings come in groups: processes; network and clocks; disks and HSMs. One fault of each group can strike a region at a time.
var happenings = [][]happening{{
	{"kill", 12, func(_ *life, _ *rand.Rand, m *machine, long time.Duration) {
		m.kill()
		time.Sleep(long)
		m.boot()
	}},
	{"power-cut", 3, func(l *life, _ *rand.Rand, _ *machine, long time.Duration) {
		for _, m := range l.region.machines {
			m.kill()
		}
		time.Sleep(long)
		l.boot()
	}},
	{"failing-disk", 4, func(_ *life, _ *rand.Rand, m *machine, long time.Duration) {
		m.broken.Store(true)
		time.Sleep(long)
		m.broken.Store(false)
		m.kill() // the service manager starts it again
		m.boot()
	}},
	{"hand-over", 12, func(_ *life, _ *rand.Rand, m *machine, _ time.Duration) {
		if n := m.up(); n != nil {
			n.Cluster().HandOver()
		}
	}},
	{"upgrade", 2, func(l *life, _ *rand.Rand, _ *machine, long time.Duration) {
		for _, m := range l.region.machines {
			if m.level == 0 {
				continue
			}
			m.level = 0
			m.stop()
			time.Sleep(long / 8)
			m.boot()
			time.Sleep(long)
		}
	}},
}, {
	{"cut-off", 20, func(l *life, r *rand.Rand, m *machine, long time.Duration) {
		out := r.IntN(3) > 0
		in := !out || r.IntN(2) > 0
		l.cut(m, out, in, false)
		time.Sleep(long)
		l.cut(m, out, in, true)
	}},
	{"wrong-clock", 9, func(l *life, r *rand.Rand, m *machine, long time.Duration) {
		off := between(r, time.Second, 48*time.Hour)
		if r.IntN(2) == 0 {
			off = -off
		}
		l.note("by %v", off)
		m.offset.Store(int64(off))
		time.Sleep(long)
		m.offset.Store(0)
	}},
	{"regions-apart", 8, func(l *life, _ *rand.Rand, _ *machine, long time.Duration) {
		l.part(false)
		time.Sleep(long)
		l.part(true)
	}},
}, {
	{"slow-disk", 8, func(_ *life, _ *rand.Rand, m *machine, long time.Duration) {
		m.slow.Store(int64(long / 4))
		time.Sleep(long)
		m.slow.Store(0)
	}},
	{"slow-hsm", 5, func(_ *life, _ *rand.Rand, m *machine, long time.Duration) {
		m.slowHSM.Store(int64(long / 8))
		time.Sleep(long)
		m.slowHSM.Store(0)
	}},
	{"failing-hsm", 5, func(_ *life, r *rand.Rand, m *machine, long time.Duration) {
		m.hsm.Inject(hsmtest.Fault{Hang: r.IntN(2) == 0, After: r.IntN(2) == 0})
		time.Sleep(long)
		m.hsm.Heal()
	}},
}}

// gaps are the longest pauses between two faults of a group.
var gaps = []time.Duration{8 * time.Second, 80 * time.Millisecond, 80 * time.Millisecond}

// hasty reports whether a life has many short faults instead of fewer long ones: three of four do.
func (w *world) hasty() bool { return w.seed%4 != 0 }

// possible says whether a fault can happen to a region.
func (l *life) possible(name string) bool {
	switch name {
	case "wrong-clock":
		return len(l.region.machines) > 2 // otherwise its clock alone would decide region time
	case "cut-off", "hand-over":
		return len(l.region.machines) > 1
	case "regions-apart":
		return len(l.lives) > 1
	case "upgrade":
		return slices.ContainsFunc(l.region.machines, func(m *machine) bool { return m.level != 0 })
	}
	return true
}

// strike makes things of one group happen to a region's machines, one after the other, until the clients stop.
func (l *life) strike(r *rand.Rand, group []happening, gap time.Duration) {
	longest := 4 * time.Second
	if l.hasty() {
		longest, gap = 400*time.Millisecond, gap/4
	}
	for {
		time.Sleep(between(r, gap/100, gap))
		if l.over() {
			return
		}
		m := l.region.machines[r.IntN(len(l.region.machines))]
		long := between(r, 50*time.Millisecond, longest)
		if h, ok := draw(l.world, r, group); ok && l.possible(h.name) {
			l.faults.add(h.name)
			l.note("%s: %s for %v", m.name, h.name, long)
			h.do(l, r, m, long)
			l.note("%s: the end of %s", m.name, h.name)
		}
	}
}

// part cuts a region off from the others, or mends that.
func (w *world) part(whole bool) {
	for _, a := range w.lives {
		for _, b := range w.lives {
			if a == b {
				continue
			}
			for _, m := range a.region.machines {
				for _, o := range b.region.machines {
					w.network.link(m.host.ip, o.host.ip, whole)
				}
			}
		}
	}
}

// cut cuts the links from and to a machine, or mends them.
func (l *life) cut(m *machine, out, in, whole bool) {
	for _, o := range l.region.machines {
		if o != m {
			if out {
				m.host.link(m.host.ip, o.host.ip, whole)
			}
			if in {
				m.host.link(o.host.ip, m.host.ip, whole)
			}
		}
	}
}

// boot switches all machines on.
func (l *life) boot() {
	var on sync.WaitGroup
	for _, m := range l.region.machines {
		on.Go(m.boot)
	}
	on.Wait()
}

// rest switches everything off for days or months, as when a machine room is closed. After a rest of more than a day nothing is destroyed for
// a day; two shorter rests let that day pass.
func (w *world) rest(r *rand.Rand) {
	long := between(r, 24*time.Hour, 16*24*time.Hour)
	if r.IntN(2) == 0 {
		long = time.Duration(1+r.IntN(130)) * 24 * time.Hour
	}
	w.note("all rests for %v", long)
	w.rests++
	for _, off := range []time.Duration{long, 13 * time.Hour, 13 * time.Hour} {
		for _, l := range w.lives {
			for _, m := range l.region.machines {
				m.stop()
			}
		}
		time.Sleep(off)
		for _, l := range w.lives {
			l.boot()
		}
		for _, l := range w.lives {
			l.settle()
		}
		time.Sleep(10 * time.Second) // a leader knows region time, and that it has jumped, once it has heard another voter's clock
	}
	for _, l := range w.lives {
		l.rested = time.Now()
	}
	time.Sleep(30 * time.Second) // for the regions to do what became due meanwhile
	for _, l := range w.lives {
		l.catchUp()
	}
}

// restore loses every machine with its disk, and starts the region again as the documented commands do: from the target of continuous backup,
// or every third time from a snapshot that was just saved.
func (l *life) restore() {
	l.note("%s is lost and restored", l.region.name)
	l.restores++
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	fail := func(err error) {
		if err != nil {
			l.region.t.Fatalf("restore: %v", err)
		}
	}
	var saved bytes.Buffer
	_, err := l.region.machines[0].up().Service().Backup(ctx, &saved, "simulator")
	fail(err)
	path := filepath.Join(l.region.dir, fmt.Sprint("snapshot-", l.restores))
	fail(os.WriteFile(path, saved.Bytes(), 0o600))
	segments := l.restores%3 != 2
	if segments {
		time.Sleep(time.Minute)
	}
	for _, m := range l.region.machines {
		m.kill()
	}
	l.region.closing.Wait()
	for _, m := range l.region.machines {
		m.replaceDisk()
	}
	first := l.region.machines[0]
	_, st, err := node.ReadSnapshot(path, func(f *backup.File) ([]byte, error) {
		in, err := node.SealedKeyOf(f)
		if err != nil {
			return nil, err
		}
		return region.OpenBackupKey(ctx, first.token, in.Domain, in.Binding, in.Sealed)
	})
	fail(err)
	if segments {
		st, err = l.region.replayed(ctx, st)
		fail(err)
	}
	fail(os.MkdirAll(first.cfg.DataDir, 0o700))
	b := &node.Birth{Config: first.cfg, Log: slog.New(slog.DiscardHandler), State: st, Event: region.OperatorEvent{Name: "RestoreSnapshot"}, Outside: first.outside(nil)}
	fail(b.Run(ctx))
	first.begin(ctx)
	for i, m := range l.region.machines[1:] {
		if i == 1 && l.restores%2 == 1 && !l.without[interruptedGrowth] {
			l.joinAndLoseLeader(ctx, m)
		} else {
			l.region.join(ctx, m)
		}
	}
	l.region.awaitVotes()
	l.rested = time.Now()
	for _, u := range l.users {
		if u != nil {
			u.until = time.Time{} // the restored region may not know the user's session
		}
	}
}

// interruptedGrowth is the name of the fault that joinAndLoseLeader makes.
const interruptedGrowth = "interrupted-growth"

// joinAndLoseLeader lets the third node join, and kills the leader when that node has heard of its
// vote and the second node has not. The two must go on without the leader.
func (l *life) joinAndLoseLeader(ctx context.Context, third *machine) {
	r := l.region
	leader, second := r.machines[0], r.machines[1]
	r.until("the second node has its vote", func() bool { return second.up().Cluster().Status().Voters == 2 })
	onPromotion := func(m *machine, f func()) {
		once := sync.OnceFunc(f)
		tell := func(c raft.Configuration) {
			if len(c.Servers) == 3 && !slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter }) {
				once()
			}
		}
		m.onChange.Store(&tell)
	}
	heard := make(chan struct{})
	onPromotion(leader, func() { l.network.link(leader.host.ip, second.host.ip, false) })
	onPromotion(third, func() { close(heard) })
	var fault sync.WaitGroup
	fault.Go(func() {
		select {
		case <-heard:
		case <-ctx.Done():
		}
		leader.kill()
		l.network.link(leader.host.ip, second.host.ip, true)
	})
	r.join(ctx, third)
	fault.Wait()
	l.faults.add(interruptedGrowth)
	l.note("%s: %s", leader.name, interruptedGrowth)
	l.soon("two of three nodes elect a leader", func() error {
		if _, ok := second.up().Cluster().Leader(); !ok || second.up().Cluster().Status().Voters < 3 {
			return fmt.Errorf("%s follows no leader of three voters", second.name)
		}
		return nil
	})
	leader.begin(ctx)
}
