package audit

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
)

// Each reserve of a full volume is there whatever has become of the other.
func TestAdminReserve(t *testing.T) {
	for _, adminFirst := range []bool{true, false} {
		r, ffs := faultRig(t, func(c *Config) {
			c.SegmentSize, c.Reserve = 16<<10, 16<<10
			c.AdminReserve = 16 << 10
		})
		ctx, l := t.Context(), r.log
		written := 0
		var full atomic.Bool
		full.Store(true)
		ffs.set(func(op, _ string, after bool) error {
			if op == "reserve" && !after && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		})
		fill := func(what string, write func(rec []byte) error) {
			t.Helper()
			for n := 0; ; n++ {
				if err := write(numbered(written)); err != nil {
					if !errors.Is(err, ErrNoSpace) || n < 3 {
						t.Fatalf("%s: record %d = %v, want some records and then ErrNoSpace", what, n, err)
					}
					return
				}
				written++
			}
		}
		committed := func(rec []byte) error { return l.AppendCommitted(uint64(written), rec) }
		fill("calls", func(rec []byte) error { return l.Append(ctx, rec) })
		if !adminFirst {
			fill("changes", committed)
		}
		left := l.Status().CommittedLeft
		fill("half the admin reserve", func(rec []byte) error { return l.AppendAdmin(ctx, rec, 8<<10) })
		if err := l.AppendAdmin(ctx, nil, 8<<10); err != nil {
			t.Errorf("asking for the other half = %v", err)
		}
		fill("the other half", func(rec []byte) error { return l.AppendAdmin(ctx, rec, 0) })
		if err := l.AppendAdmin(ctx, nil, 8<<10); !errors.Is(err, ErrNoSpace) {
			t.Errorf("asking for room in the used reserve = %v, want ErrNoSpace", err)
		}
		if got := l.Status().CommittedLeft; got != left {
			t.Errorf("CommittedLeft = %d, want %d as before", got, left)
		}
		if adminFirst {
			fill("changes", committed)
		}
		if size := l.flushed.off; size > l.cfg.allocated() {
			t.Errorf("the segment has %d bytes, of which %d are allocated", size, l.cfg.allocated())
		}
		full.Store(false)
		eventually(t, "space again", func() bool { return l.AppendAdmin(ctx, numbered(written), 0) == nil })
		r.close()
		r.sound(written + 1)
	}
}

func TestAdminOnStalledDisk(t *testing.T) {
	r, ffs := faultRig(t, func(*Config) {})
	ctx, cancel := context.WithCancel(t.Context())
	resume := make(chan struct{})
	ffs.set(func(op, _ string, _ bool) error {
		if op == "write" {
			cancel()
			<-resume
		}
		return nil
	})
	if err := r.log.AppendAdmin(ctx, numbered(0), 0); !errors.Is(err, context.Canceled) {
		t.Errorf("AppendAdmin = %v, want the context's error", err)
	}
	close(resume)
	r.close()
	r.sound(1)
}
