package diskmark

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/hsm"
)

// token is a module that keeps marks and does nothing else.
type token struct {
	hsm.Module
	mu     sync.Mutex
	marks  map[string][]byte
	writes int
	fails  error
}

func (t *token) Marks(_ context.Context, name string) ([][]byte, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m, ok := t.marks[name]; ok && t.fails == nil {
		return [][]byte{m}, nil
	}
	return nil, t.fails
}

func (t *token) SetMark(_ context.Context, name string, value []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writes++
	if t.fails == nil {
		t.marks[name] = value
	}
	return t.fails
}

func TestMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		module := &token{marks: map[string][]byte{}}
		last := func(node, cluster string) uint64 {
			t.Helper()
			n, err := New(module, node, cluster, slog.New(slog.DiscardHandler)).Last(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return n
		}
		ctx, stop := context.WithCancel(t.Context())
		var applied atomic.Uint64
		applied.Store(5)
		var running sync.WaitGroup
		running.Go(func() { New(module, "n1", "c1", slog.New(slog.DiscardHandler)).Run(ctx, applied.Load) })
		time.Sleep(11 * time.Second)
		if got := last("n1", "c1"); got != 5 {
			t.Errorf("after 11 s the mark is %d", got)
		}
		for range 3600 { // an hour of changes
			time.Sleep(time.Second)
			applied.Add(1)
		}
		synctest.Wait()
		if module.writes > 8 {
			t.Errorf("%d writes in an hour", module.writes)
		}
		time.Sleep(time.Second)
		applied.Add(1)
		stop()
		running.Wait()
		if got := last("n1", "c1"); got != applied.Load() {
			t.Errorf("after the end the mark is %d, want %d", got, applied.Load())
		}
		if last("n1", "c2") != 0 || last("n2", "c1") != 0 {
			t.Error("a mark counts for another cluster or node")
		}
	})
}

// TestTokenThatFails: a token that stores no marks is not written to more often than another one, and the node that starts is told.
func TestTokenThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged bytes.Buffer
		module := &token{marks: map[string][]byte{"n1": make([]byte, hsm.MaxMark-1)}, fails: hsm.ErrUnavailable}
		k := New(module, "n1", "c1", slog.New(slog.NewTextHandler(&logged, nil)))
		if _, err := k.Last(t.Context()); !errors.Is(err, hsm.ErrUnavailable) {
			t.Errorf("the mark is read: %v", err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var applied atomic.Uint64
		applied.Store(5)
		var running sync.WaitGroup
		running.Go(func() { k.Run(ctx, applied.Load) })
		time.Sleep(time.Hour)
		synctest.Wait()
		if module.writes > 7 || strings.Count(logged.String(), "level=WARN") != module.writes {
			t.Errorf("%d writes in an hour, and the log says %s", module.writes, &logged)
		}
		stop()
		running.Wait()
		for err, want := range map[error]error{hsm.ErrUnsupported: nil, nil: nil} { // and what no keeper has written says nothing
			module.fails = err
			if n, err := k.Last(t.Context()); n != 0 || !errors.Is(err, want) {
				t.Errorf("%d, %v", n, err)
			}
		}
	})
}

// TestMarksOnlyGrow: a state that is not newer than the mark is not written.
func TestMarksOnlyGrow(t *testing.T) {
	module := &token{marks: map[string][]byte{}}
	k := New(module, "n1", "c1", slog.New(slog.DiscardHandler))
	for _, step := range []struct {
		index  uint64
		writes int
	}{{0, 0}, {5, 1}, {5, 1}, {4, 1}, {6, 2}} {
		if k.mark(t.Context(), step.index); module.writes != step.writes {
			t.Errorf("after index %d there were %d writes", step.index, module.writes)
		}
	}
	again := New(module, "n1", "c1", slog.New(slog.DiscardHandler))
	if n, err := again.Last(t.Context()); n != 6 || err != nil {
		t.Errorf("the mark is %d, %v", n, err)
	}
	if again.mark(t.Context(), 6) {
		t.Error("what the token has is written again after a start")
	}
}

func TestModuleWithoutMarks(t *testing.T) {
	k := New(struct{ hsm.Module }{}, "n1", "c1", nil)
	if n, err := k.Last(t.Context()); n != 0 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	k.Run(t.Context(), nil)
}
