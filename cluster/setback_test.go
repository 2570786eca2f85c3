package cluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
)

// The clocks of a region were a day ahead when it started, and are right ten seconds later. It says what is wrong until region time is set back,
// and then goes on, over a change of the leader and a restart.
func TestClocksAheadAtBoot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		ahead.Store(int64(24 * time.Hour))
		c := newSim(t, 7, 3, func(cfg *Config) {
			cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		c.boot(3)
		lead := c.awaitLeader("").up()
		mustPropose(t, lead, fsm.Command{Attempt: 1, Body: initBody()})
		announce(t, lead, c.ids...)
		time.Sleep(10 * time.Second)
		mustPropose(t, lead, account(1))
		ahead.Store(0)
		time.Sleep(6 * time.Second) // older readings no longer count

		lead = c.awaitLeader("").up()
		_, err := lead.Propose(seconds(t, 5), account(2))
		if !errors.Is(err, ErrTimeAhead) || !NotWritten(err) {
			t.Fatalf("a write while region time is a day ahead: %v", err)
		}
		if err := lead.Healthy(); err == nil || !strings.Contains(err.Error(), "set-back-time") {
			t.Errorf("health does not say what to do: %v", err)
		}
		to, ok := lead.Clocks()
		if off := time.Since(to).Abs(); !ok || off > time.Second || lead.TimeAhead() < 23*time.Hour {
			t.Fatalf("clocks say %v (%v), region time is %v ahead", to, ok, lead.TimeAhead())
		}
		mustPropose(t, lead, fsm.Command{Attempt: 1, Body: &fsm.SetBackTime{To: to.UnixMilli()}})
		right := func(what string) {
			t.Helper()
			n := c.awaitLeader("").up()
			mustPropose(t, n, account(3))
			if d := time.Since(time.UnixMilli(n.State().Now())); d.Abs() > time.Second {
				t.Errorf("%s: the time in the state is %v old", what, d)
			}
			for _, id := range c.ids {
				if p := c.net.nodes[id].up(); p != nil {
					eventually(t, what, func() bool { return time.Since(p.Now()).Abs() < time.Second && p.clockErr() == nil })
				}
			}
		}
		right("after region time was set back")
		old := c.leader().id
		c.kill(old)
		c.awaitLeader(old)
		right("under the next leader")
		c.start(old)
		time.Sleep(3 * time.Second)
		right("after a restart")
		if errs := c.end(); len(errs) > 0 {
			t.Error(errs)
		}
	})
}
