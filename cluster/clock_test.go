package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

func TestRegionTime(t *testing.T) {
	for _, tt := range []struct {
		name     string
		readings []int64
		voters   int
		want     int64
		ok       bool
	}{
		{"nobody", nil, 0, 0, false},
		{"one voter: its own", []int64{7}, 1, 7, true},
		{"one voter, silent", nil, 1, 0, false},
		{"two voters: the slower", []int64{9, 7}, 2, 7, true},
		{"two voters, one silent", []int64{9}, 2, 0, false},
		{"three voters: the median", []int64{1, 9, 7}, 3, 7, true},
		{"three voters, one far ahead", []int64{7, 8, 1 << 40}, 3, 8, true},
		{"three voters, one far behind", []int64{7, 8, 0}, 3, 7, true},
		{"three voters, one silent: the slower of two", []int64{9, 7}, 3, 7, true},
		{"four voters: three must have passed", []int64{4, 3, 2, 1}, 4, 2, true},
		{"five voters, two silent: the slowest of three", []int64{9, 7, 8}, 5, 7, true},
		{"five voters, three silent", []int64{9, 7}, 5, 0, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got, ok := regionTime(tt.readings, tt.voters); got != tt.want || ok != tt.ok {
				t.Fatalf("%d, %v; want %d, %v", got, ok, tt.want, tt.ok)
			}
		})
	}
}

func TestClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		c := newClocks(func() time.Time { return time.Now().Add(ahead) })
		cfg := groupOf("a", "b", "c")
		now := func() int64 { return time.Now().UnixMilli() }
		region := func() int64 { return c.now(cfg, "a", stamp{}) }

		if got := region(); got != 0 {
			t.Fatalf("with two silent voters: %d", got)
		}
		if _, ok := c.off(cfg, "a", stamp{}); ok {
			t.Fatal("judged its own clock without a majority")
		}
		c.hear("b", now()-1000)
		if got := region(); got != now()-1000 {
			t.Fatalf("slower of two: %d, want %d", got, now()-1000)
		}
		c.hear("c", now()-500)
		if got := region(); got != now()-500 {
			t.Fatalf("median: %d, want %d", got, now()-500)
		}
		time.Sleep(2 * time.Second) // readings go on
		if got := region(); got != now()-500 {
			t.Fatalf("two seconds later: %d, want %d", got, now()-500)
		}
		at := region()
		time.Sleep(2 * clockFresh) // both have been silent for long
		if got := region(); got != at {
			t.Fatalf("without a majority it went on from %d to %d", at, got)
		}
		if got := c.now(cfg, "a", stamp{ms: at + 5000}); got != at+5000 {
			t.Fatalf("behind the state's time: %d, want %d", got, at+5000)
		}
		c.hear("b", now()-60_000)
		c.hear("c", now()-60_000)
		if got := region(); got != at+5000 {
			t.Fatalf("went back to %d from %d", got, at+5000)
		}
		ahead = time.Hour
		c.hear("b", now())
		c.hear("c", now())
		if d, ok := c.off(cfg, "a", stamp{}); !ok || d != time.Hour {
			t.Fatalf("own clock an hour ahead of two others: %v, %v", d, ok)
		}
		c.keep(raftVoters(groupOf("a", "b")))
		if _, ok := c.seen["c"]; ok || len(c.seen) != 1 {
			t.Fatal("remembers a node that is no voter")
		}
	})
}

func TestSoleVoter(t *testing.T) {
	with := func(s raft.ServerSuffrage) raft.Configuration {
		c := groupOf("a", "b")
		c.Servers[1].Suffrage = s
		return c
	}
	for _, tt := range []struct {
		cfg  raft.Configuration
		self raft.ServerID
		want bool
	}{
		{raft.Configuration{}, "a", false},
		{groupOf("a"), "a", true},
		{groupOf("a"), "b", false},
		{groupOf("a", "b"), "a", false},
		{with(raft.Nonvoter), "a", true},
		{with(raft.Nonvoter), "b", false},
	} {
		if got := soleVoter(tt.cfg, tt.self); got != tt.want {
			t.Errorf("%v for %s: %v", tt.cfg.Servers, tt.self, got)
		}
	}
}

// A node that was alone when its latest snapshot was taken, and starts again with a wrong clock, does not take its own time for that of the region.
func TestFirstNodeReturnsWithWrongClock(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := newSim(t, 5, 3, func(cfg *Config) {
			if cfg.Peers.(simPeers).id == "n0" {
				cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			}
		})
		c.boot(1)
		first := c.awaitLeader("").up()
		mustPropose(t, first, fsm.Command{Attempt: 1, Body: initBody()})
		announce(t, first, "n0")
		if err := first.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"n1", "n2"} {
			if err := first.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, time.Second).Error(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // n1 gives no vote to n2 before it knows that n2 is a voter
		c.kill("n0")
		c.awaitLeader("n0")
		ahead.Store(int64(time.Hour))
		c.net.isolate("n0")
		again := c.start("n0")
		if d := time.Until(again.Now()); d > time.Second {
			t.Errorf("before it hears of the others, region time is %v ahead", d)
		}
		c.net.heal()
		time.Sleep(10 * time.Second)
		if d := time.Until(again.Now()); d.Abs() > time.Second {
			t.Errorf("region time is %v ahead", d)
		}
		if errs := c.end(); len(errs) > 0 {
			t.Error(errs)
		}
	})
}

// A voter's clock counts for five seconds after it was heard. Once region time was set back, nothing from before counts.
func TestWhatClocksRemember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := newClocks(time.Now), groupOf("a", "b", "c")
		c.hear("b", time.Now().UnixMilli())
		time.Sleep(clockFresh)
		if _, ok := c.estimate(cfg, "a"); !ok {
			t.Error("after five seconds a clock does not count")
		}
		time.Sleep(time.Nanosecond)
		if _, ok := c.estimate(cfg, "a"); ok {
			t.Error("after more than five seconds a clock counts")
		}
		c = newClocks(time.Now)
		for i, step := range []struct {
			state stamp
			want  int64
		}{{stamp{9000, 0}, 9000}, {stamp{8000, 0}, 9000}, {stamp{5000, 1}, 5000}, {stamp{9000, 0}, 5000}, {stamp{6000, 1}, 6000}} {
			if got := c.now(cfg, "a", step.state); got != step.want {
				t.Errorf("step %d: region time is %d, want %d", i, got, step.want)
			}
		}
	})
}
