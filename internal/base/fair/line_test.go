package fair

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// clients runs n loops for a time, and counts their rounds.
func clients(all *sync.WaitGroup, n int, lasts time.Duration, round func()) *atomic.Int64 {
	rounds, end := new(atomic.Int64), time.Now().Add(lasts)
	for range n {
		all.Go(func() {
			for round(); time.Now().Before(end); round() {
				rounds.Add(1)
			}
		})
	}
	return rounds
}

func TestLog(t *testing.T) {
	const commit = 10 * time.Millisecond
	for _, c := range []struct {
		name          string
		flood, other  int // bytes of an entry
		least, most   int64
		longestOfWait time.Duration
	}{
		{"small entries", 1 << 10, 1 << 10, 12_000, 12_800, 2 * commit},
		{"large entries", 264 << 10, 1 << 10, 140, 146, commit},
		{"large entries of both", 264 << 10, 40 << 10, 135, 146, 130 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLog()
			write := func(account string, bytes int) (waited time.Duration) {
				start := time.Now()
				turn, err := l.Enter(t.Context(), account, bytes)
				if err != nil {
					t.Error(err)
					return 0
				}
				defer turn.Done()
				defer time.Sleep(commit)
				return time.Since(start)
			}
			var all sync.WaitGroup
			written := clients(&all, 800, time.Second, func() { write("a", c.flood) })
			time.Sleep(time.Second / 2)
			if got := write("b", c.other); got > c.longestOfWait || l.Waiting() == 0 {
				t.Errorf("%s: another account waits %v beside %d entries, want up to %v", c.name, got, l.Waiting(), c.longestOfWait)
			}
			if all.Wait(); written.Load() < c.least || written.Load() > c.most {
				t.Errorf("%s: a flood writes %d in a second, want %d to %d", c.name, written.Load(), c.least, c.most)
			}
		})
	}
}

// Entries that do not end, as when they wait for a held key, leave room for further accounts.
func TestLogKeepsPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLog()
		for i, want := range []int{128, 26, 5, 1} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			got := -1
			for err := error(nil); err == nil; got++ {
				_, err = l.Enter(ctx, strconv.Itoa(i), 1)
			}
			if cancel(); got != want {
				t.Errorf("account %d gets %d places, want %d", i, got, want)
			}
		}
	})
}

func TestLineDropsWhoHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, places := NewLine(), make(chan struct{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if err := l.Take(ctx, "a", places); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("Take without a place = %v, want the deadline", err)
				}
			})
		}
		if all.Wait(); len(l.head.flows) != 0 {
			t.Errorf("the empty line has %d flows, want none", len(l.head.flows))
		}
	})
}
