package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/hsm"
)

// hsmWatch watches whether the HSM answers. A node without an HSM cannot propose changes that need it, so it should not lead.
type hsmWatch struct {
	module  hsm.Module
	failure atomic.Pointer[error] // a fault that has lasted longer than hsmGrace

	mu     sync.Mutex // held while health asks the HSM
	last   error      // what it answered; guarded by mu
	looked time.Time  // guarded by mu
}

const (
	// hsmInterval is the time between two checks, and the limit of one check.
	hsmInterval = time.Second
	// hsmGrace is how long the HSM may fail before the node gives up leadership: opening a new session takes less.
	hsmGrace = 5 * time.Second
)

// run checks the HSM until ctx ends.
func (w *hsmWatch) run(ctx context.Context) {
	var since time.Time // of the failure under way
	tick := time.NewTicker(hsmInterval)
	defer tick.Stop()
	for {
		limit, cancel := context.WithTimeout(ctx, hsmInterval)
		err := w.module.Health(limit)
		cancel()
		switch {
		case err == nil:
			since = time.Time{}
			w.failure.Store(nil)
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= hsmGrace:
			err = fmt.Errorf("the HSM has not answered for %v: %w", time.Since(since).Round(time.Second), err)
			w.failure.Store(&err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// health reports whether the HSM answers now. It asks at most once a second, because anybody who reaches the node can ask for its health.
// If a client leaves, the check continues for the next ones.
func (w *hsmWatch) health(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.looked.IsZero() && time.Since(w.looked) < hsmInterval {
		return w.last
	}
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), healthTimeout)
	defer cancel()
	w.last = w.module.Health(limit)
	w.looked = time.Now()
	return w.last
}

// err returns why the node should not lead, nil while the HSM answers.
func (w *hsmWatch) err() error {
	if p := w.failure.Load(); p != nil {
		return *p
	}
	return nil
}
