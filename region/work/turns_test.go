package work

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// counted is a queue that counts the turns that were taken and those that are held.
type counted struct{ taken, held atomic.Int64 }

func (c *counted) Wait(ctx context.Context, _ bool) (Turn, error) {
	c.taken.Add(1)
	c.held.Add(1)
	return c, ctx.Err()
}

func (c *counted) Done() { c.held.Add(-1) }

func TestManyStepsTakeATurn(t *testing.T) {
	for name, do := range map[string]func(*Budget, int){
		"Spend":   func(b *Budget, n int) { b.Spend(n) },
		"Prepare": func(b *Budget, n int) { _ = b.Prepare(n) },
	} {
		var q counted
		b := NewQueued(t.Context(), &q)
		if do(&b, pace-1); q.taken.Load() != 0 {
			t.Errorf("%s(%d) takes a turn, want none", name, pace-1)
		}
		do(&b, 2)
		do(&b, 2*pace)
		held := q.held.Load()
		b.Yield()
		if b.Yield(); held != 1 || q.held.Load() != 0 {
			t.Errorf("%s(many) holds %d turns and %d after Yield, want 1 and 0", name, held, q.held.Load())
		}
	}
}

func TestLongOutlivesItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q counted
		var discarded atomic.Int64
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		b, start := NewQueued(ctx, &q), time.Now()
		if _, err := Long(ctx, &b, func(context.Context) (int64, error) { panic("a bug") }, discarded.Store); err == nil {
			t.Error("Long(a panic) succeeds, want an error")
		}
		_, err := Long(ctx, &b, func(ctx context.Context) (int64, error) {
			time.Sleep(5 * time.Second)
			return 7, ctx.Err()
		}, discarded.Store)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second || q.held.Load() != 1 {
			t.Errorf("Long = %v after %v with %d turns held, want the deadline after 1s and 1", err, time.Since(start), q.held.Load())
		}
		if time.Sleep(5 * time.Second); q.held.Load() != 0 || discarded.Load() != 7 {
			t.Errorf("afterwards %d turns are held and %d is discarded, want 0 and 7", q.held.Load(), discarded.Load())
		}
	})
}
