package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// nodes compares fleet traffic in regions of one, three and five nodes, in turns.
func (b *bench) nodes(ctx context.Context) error {
	d := &duel{operation: "nodes", n: fleetConnections}
	defer d.close()
	var names []string
	for _, n := range []int{1, 3, 5} {
		r, err := b.startFleet(ctx, smallFleet, settings{nodes: n})
		if err != nil {
			return err
		}
		defer r.close()
		ways := [][]*member{r.members[n-1:], r.members}
		for _, to := range ways[:min(n, len(ways))] {
			s, err := r.side(ctx, d.n, to...)
			if err != nil {
				return err
			}
			s.shared = true
			d.sides, names = append(d.sides, s), append(names, fmt.Sprintf("%d, to %d of them", n, len(to)))
		}
	}
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	t := &table{
		title: fmt.Sprintf("Fleet traffic (%v) in a region, 8 connections", smallFleet),
		head:  []string{"nodes", "µs of all nodes", "times one node's", "requests/s", "p50 µs", "p99 µs"},
	}
	t.note("All nodes and the load generator share the processors.")
	for i, s := range d.sides {
		t.add(names[i], s.cpu.String(), ratios(s.cpu, d.sides[0].cpu).text(2),
			number(s.rate.median()), number(s.p50.median()), number(s.p99.median()))
	}
	b.report.print(t)
	return nil
}

// schedule measures latency at half the peak rate, and what new connections cost.
func (b *bench) schedule(ctx context.Context) error {
	t := &table{
		title: fmt.Sprintf("Fleet traffic (%v) on schedule at half the peak rate, while audit segments are compressed", smallFleet),
		head:  []string{"nodes", "requests/s", "snapshots", "p50 ms", "p99 ms", "p99.9 ms"},
	}
	t.note("Latency counts from when a request was due. 64 connections over all nodes.")
	storm := &table{
		title: fmt.Sprintf("%d clients connect, 256 at a time, each with a full TLS handshake and a new session", stormClients),
		head:  []string{"nodes", "connections/s", "µs of all nodes for each", "p50 ms", "p99 ms", "longest ms of a client that stays"},
	}
	for _, n := range []int{1, 3} {
		r, err := b.startFleet(ctx, smallFleet, settings{nodes: n, zstd: true})
		if err != nil {
			return err
		}
		s, err := r.side(ctx, 64, r.members...)
		if err == nil {
			err = errors.Join(r.onSchedule(ctx, s, b.duration, t), r.storm(ctx, s, storm))
			s.load.close()
		}
		r.close()
		if err != nil {
			return err
		}
	}
	b.report.print(t)
	b.report.print(storm)
	return nil
}

func (r *fleetRegion) onSchedule(ctx context.Context, s *side, d time.Duration, t *table) error {
	peak, err := s.load.run(ctx, r.fleet, d/4, 0)
	if err != nil {
		return err
	}
	const snapshots = 3
	taken := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < snapshots && err == nil; i++ {
			time.Sleep(d / (snapshots + 1))
			err = r.snapshot(ctx, r.members[i%len(r.members)])
		}
		taken <- err
	}()
	got, err := s.load.paced(ctx, r.fleet, max(int(peak.rate()/2), 1), d)
	if err = errors.Join(err, <-taken); err != nil {
		return err
	}
	t.add(fmt.Sprint(len(r.members)), number(got.rate()), fmt.Sprint(snapshots),
		got.milliseconds(0.5), got.milliseconds(0.99), got.milliseconds(0.999))
	return nil
}

const stormClients = 2000

// storm is a fleet that restarts. The connections stay open until all are there.
func (r *fleetRegion) storm(ctx context.Context, s *side, t *table) (err error) {
	newcomers := &fleet{fleetSize: r.fleetSize, key: r.key}
	for i := range stormClients {
		signer, err := assumeRole(ctx, r.launcher, r.sessions+i, time.Hour)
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
				_, err = c.do(newcomers.request(&c.drawn, "Decrypt", r.drawKey(), i))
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
