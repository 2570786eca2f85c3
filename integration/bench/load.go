package main

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// result is what one run of the load saw.
type result struct {
	requests int
	took     time.Duration
	sorted   []time.Duration // latencies
}

func newResult(start time.Time, latencies []time.Duration) *result {
	r := &result{requests: len(latencies), took: time.Since(start), sorted: latencies}
	slices.Sort(r.sorted)
	return r
}

// milliseconds returns the latency below which the share p of the requests lies, as text.
func (r *result) milliseconds(p float64) string { return number(milliseconds(percentile(r.sorted, p))) }

func (r *result) rate() float64 { return float64(r.requests) / r.took.Seconds() }

// add takes in the requests of another run.
func (r *result) add(other *result) {
	r.requests += other.requests
	r.took += other.took
	r.sorted = append(r.sorted, other.sorted...)
	slices.Sort(r.sorted)
}

// times divides a percentile of the latency by that of another run.
func (r *result) times(other *result, p float64) float64 {
	return float64(percentile(r.sorted, p)) / float64(percentile(other.sorted, p))
}

// load keeps a number of connections open and busy.
type load struct{ conns []*conn }

// newLoad opens n connections.
func newLoad(ctx context.Context, e *endpoint, n int) (*load, error) {
	l := &load{}
	for range n {
		c, err := dial(ctx, e)
		if err != nil {
			l.close()
			return nil, err
		}
		l.conns = append(l.conns, c)
	}
	return l, nil
}

// close closes the connections; a load that was not opened has none.
func (l *load) close() {
	if l == nil {
		return
	}
	for _, c := range l.conns {
		c.close()
	}
}

// run sends requests on every connection, each as soon as the previous one is answered, until the time is up or atMost
// requests were sent (0: no limit). The first failure ends it.
func (l *load) run(ctx context.Context, what traffic, d time.Duration, atMost int) (*result, error) {
	var (
		wg        sync.WaitGroup
		stop      atomic.Bool
		sent      atomic.Int64
		latencies = make([][]time.Duration, len(l.conns))
		errs      = make([]error, len(l.conns))
	)
	start := time.Now()
	end := start.Add(d)
	for i, c := range l.conns {
		wg.Go(func() {
			for now := start; !stop.Load() && ctx.Err() == nil && now.Before(end); {
				if n := sent.Add(1); atMost > 0 && n > int64(atMost) {
					return
				}
				if _, err := c.do(what.next(&c.drawn)); err != nil {
					errs[i] = err
					stop.Store(true)
					return
				}
				then := time.Now()
				latencies[i] = append(latencies[i], then.Sub(now))
				now = then
			}
		})
	}
	wg.Wait()
	r := newResult(start, slices.Concat(latencies...))
	err := errors.Join(append(errs, ctx.Err())...)
	if err == nil && r.requests == 0 {
		err = errors.New("not one request was answered in time; give a longer -duration")
	}
	return r, err
}

// call sends one request on a connection of its own.
func call(ctx context.Context, e *endpoint, q *request) ([]byte, error) {
	c, err := dial(ctx, e)
	if err != nil {
		return nil, err
	}
	defer c.close()
	return c.do(q)
}

// paced sends requests at a rate, on whichever connection is free, and measures each from the time when it was due, which shows if a server falls behind.
func (l *load) paced(ctx context.Context, what traffic, rate int, d time.Duration) (*result, error) {
	var (
		wg        sync.WaitGroup
		next      atomic.Int64
		latencies = make([][]time.Duration, len(l.conns))
		errs      = make([]error, len(l.conns))
		most      = int64(d.Seconds() * float64(rate))
		start     = time.Now()
	)
	for i, c := range l.conns {
		wg.Go(func() {
			for ctx.Err() == nil {
				n := next.Add(1) - 1
				if n >= most {
					return
				}
				due := start.Add(time.Duration(n) * time.Second / time.Duration(rate))
				time.Sleep(time.Until(due))
				if _, errs[i] = c.do(what.next(&c.drawn)); errs[i] != nil {
					next.Store(most)
					return
				}
				latencies[i] = append(latencies[i], time.Since(due))
			}
		})
	}
	wg.Wait()
	r := newResult(start, slices.Concat(latencies...))
	for _, err := range append(errs, ctx.Err()) {
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}
