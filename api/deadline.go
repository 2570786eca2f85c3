package api

import (
	"context"
	"sync"
	"time"
)

// deadline is a context.WithTimeout that makes its timer and its channel only at the first call of Done: most requests end before that. It
// is not pooled, since goroutines that outlive the request may keep it.
type deadline struct {
	context.Context // the request's
	at              time.Time

	mu     sync.Mutex
	full   context.Context // nil until Done is called
	cancel context.CancelFunc
	ended  bool
}

func withDeadline(parent context.Context, timeout time.Duration) *deadline {
	return &deadline{Context: parent, at: time.Now().Add(timeout)}
}

// end cancels the context and releases its timer.
func (d *deadline) end() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = true
	if d.cancel != nil {
		d.cancel()
	}
}

// Deadline implements context.Context.
func (d *deadline) Deadline() (time.Time, bool) {
	if at, ok := d.Context.Deadline(); ok && at.Before(d.at) {
		return at, true
	}
	return d.at, true
}

// Done implements context.Context.
func (d *deadline) Done() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.full == nil {
		d.full, d.cancel = context.WithDeadline(d.Context, d.at)
		if d.ended {
			d.cancel()
		}
	}
	return d.full.Done()
}

// Err implements context.Context.
func (d *deadline) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.full != nil:
		return d.full.Err()
	case d.Context.Err() != nil:
		return d.Context.Err()
	case d.ended:
		return context.Canceled
	case time.Until(d.at) <= 0:
		return context.DeadlineExceeded
	}
	return nil
}

// Value implements context.Context. Package context finds the full context by it, and so needs no goroutine to cancel derived ones.
func (d *deadline) Value(key any) any {
	d.mu.Lock()
	from := d.full
	d.mu.Unlock()
	if from == nil {
		from = d.Context
	}
	return from.Value(key)
}
