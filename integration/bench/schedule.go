package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	scheduleConnections = 64
	// scheduleRounds are few, so that a turn is long enough to fill a segment of the audit log.
	scheduleRounds = 3
)

// schedule measures latency at half the peak rate, and what new connections cost.
func (b *bench) schedule(ctx context.Context) error {
	ceiling, err := b.startCeiling(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = ceiling.stop() }()
	t := &table{
		title: fmt.Sprintf("Fleet traffic (%v) on schedule at half the peak rate, with snapshots and compression", smallFleet),
		head: []string{
			"nodes", "requests/s", "segments", "p50 ms", "p99 ms", "p99.9 ms", "the ceiling's p99 ms", "p99, times the ceiling's",
		},
	}
	t.note("Latency counts from when a request was due. %d connections over all nodes, %d snapshots.",
		scheduleConnections, scheduleRounds)
	storm := &table{
		title: fmt.Sprintf("%d clients connect, 256 at a time, each with a full TLS handshake and a new session", stormClients),
		head:  []string{"nodes", "connections/s", "µs of all nodes for each", "p50 ms", "p99 ms", "longest ms of a client that stays"},
	}
	for _, n := range []int{1, 3} {
		if err := b.scheduleRows(ctx, n, ceiling, t, storm); err != nil {
			return err
		}
	}
	b.report.print(t)
	b.report.print(storm)
	return nil
}

func (b *bench) scheduleRows(ctx context.Context, nodes int, ceiling *server, t, storm *table) error {
	r, err := b.startFleet(ctx, smallFleet, settings{nodes: nodes, zstd: true})
	if err != nil {
		return err
	}
	defer r.close()
	own, err := r.side(ctx, scheduleConnections, r.members...)
	if err != nil {
		return err
	}
	defer own.load.close()
	floor, err := ceilingSide(ctx, ceiling, r.fleet, scheduleConnections)
	if err != nil {
		return err
	}
	defer floor.load.close()
	if err := r.onSchedule(ctx, own, floor, b.duration/scheduleRounds, t); err != nil {
		return err
	}
	return r.storm(ctx, own, storm)
}

// onSchedule gives the region and the ceiling the same rate, in turns.
func (r *fleetRegion) onSchedule(ctx context.Context, own, floor *side, turn time.Duration, t *table) error {
	peak, err := own.load.run(ctx, own.traffic, turn/2, 0)
	if err != nil {
		return err
	}
	rate := max(int(peak.rate()/2), 1)
	segments := r.segments()
	var trent, ceiling result
	var p99 samples
	for round := range scheduleRounds {
		taken := make(chan error, 1)
		time.AfterFunc(turn/2, func() { taken <- r.snapshot(ctx, r.members[round%len(r.members)]) })
		got, err := own.load.paced(ctx, own.traffic, rate, turn)
		// What the region still has to do must not delay the ceiling.
		if err := errors.Join(err, <-taken, r.awaitCompression(ctx)); err != nil {
			return err
		}
		least, err := floor.load.paced(ctx, floor.traffic, rate, turn)
		if err != nil {
			return err
		}
		trent.add(got)
		ceiling.add(least)
		p99 = append(p99, got.times(least, 0.99))
	}
	t.add(fmt.Sprint(len(r.members)), number(trent.rate()), fmt.Sprint(r.segments()-segments),
		trent.milliseconds(0.5), trent.milliseconds(0.99), trent.milliseconds(0.999),
		ceiling.milliseconds(0.99), p99.around(trent.times(&ceiling, 0.99), 1))
	return nil
}

// segments counts the compressed segments of all audit logs.
func (g *group) segments() (n int) {
	for _, m := range g.members {
		n += len(m.auditFiles(".zst"))
	}
	return n
}

const stormClients = 2000

// storm is a fleet that restarts. The connections stay open until all are there.
func (r *fleetRegion) storm(ctx context.Context, s *side, t *table) (err error) {
	newcomers := &fleet{fleetSize: r.fleetSize, key: r.key}
	for i := range stormClients {
		signer, err := r.assumeRole(ctx, r.sessions+i, time.Hour)
		if err != nil {
			return err
		}
		newcomers.session = append(newcomers.session, signer)
	}
	before, err := s.processorTime()
	if err != nil {
		return err
	}
	opened, took := &load{conns: make([]*conn, stormClients)}, make([]time.Duration, stormClients)
	defer opened.close()
	start := time.Now()
	stay, err := writesDuring(func(int) error {
		time.Sleep(5 * time.Millisecond)
		c := s.load.conns[0]
		_, err := c.do(r.next(&c.drawn))
		return err
	}, func() error {
		return (&load{conns: make([]*conn, 256)}).each(ctx, stormClients, func(_ *conn, i int) error {
			began := time.Now()
			c, err := dial(ctx, r.members[i%len(r.members)].endpoint)
			if opened.conns[i] = c; err == nil {
				_, err = c.do(newcomers.request(&c.drawn, "Decrypt", r.drawKeyOf(i), i))
			}
			took[i] = time.Since(began)
			return err
		})
	})
	got := newResult(start, took)
	after, err2 := s.processorTime()
	if err = errors.Join(err, err2); err != nil {
		return err
	}
	t.add(fmt.Sprint(len(r.members)), number(got.rate()), number(microseconds(after-before)/stormClients),
		got.milliseconds(0.5), got.milliseconds(0.99), number(slices.Max(stay)-5))
	return nil
}
