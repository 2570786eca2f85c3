package main

import (
	"context"
	"fmt"
	"time"
)

// nodes compares regions of one, three and five nodes behind a load balancer.
func (b *bench) nodes(ctx context.Context) error {
	return b.compareRegions(ctx, "all nodes", func(all []*member) []*member { return all })
}

// follower compares the same regions when one node gets all requests.
func (b *bench) follower(ctx context.Context) error {
	return b.compareRegions(ctx, "one node", func(all []*member) []*member { return all[len(all)-1:] })
}

func (b *bench) compareRegions(ctx context.Context, where string, to func([]*member) []*member) error {
	conns, err := b.connections(fleetConnections)
	if err != nil {
		return err
	}
	var regions []*fleetRegion
	kinds := []settings{{nodes: 1}}
	for _, program := range append([]string{""}, b.earlier()...) {
		kinds = append(kinds, settings{nodes: 3, earlier: program}, settings{nodes: 5, earlier: program})
	}
	for _, s := range kinds {
		r, err := b.startFleet(ctx, smallFleet, s)
		if err != nil {
			return err
		}
		defer r.close()
		regions = append(regions, r)
	}
	t := &table{
		title: fmt.Sprintf("Fleet traffic (%v) to %s of a region", smallFleet, where),
		head: []string{
			"nodes, connections", "µs of all nodes", "times one node's", "requests/s", "p50 µs", "p99 µs",
			"requests a round", "reads and writes", "context switches", "idle ms/s",
		},
	}
	t.note("All nodes and the load generator share the processors. The counts are of all nodes, for a request.")
	for _, n := range conns {
		if err := b.regionRows(ctx, t, n, regions, to); err != nil {
			return err
		}
	}
	b.report.print(t)
	return nil
}

func (b *bench) regionRows(ctx context.Context, t *table, conns int, regions []*fleetRegion, to func([]*member) []*member) error {
	d := &duel{operation: "nodes", n: conns}
	defer d.close()
	for _, r := range regions {
		s, err := r.side(ctx, conns, to(r.members)...)
		if err != nil {
			return err
		}
		if b.profile != "" && r.earlier == "" {
			s.profile, s.pprof = fmt.Sprintf("nodes-%d-%s", len(r.members), b.profile), to(r.members)[0].pprof
		}
		s.turnsOnly = true // or each node's idling during the other regions' turns would count
		d.sides = append(d.sides, s)
	}
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	for i, s := range d.sides {
		r := regions[i]
		name := fmt.Sprintf("%d, %d", len(r.members), conns)
		if r.earlier != "" {
			name += ", " + r.kind()
		}
		before := r.counts()
		got, err := s.load.run(ctx, s.traffic, b.slice(len(d.sides)), 0)
		if err != nil {
			return err
		}
		after, n := r.counts(), float64(got.requests)
		shared := "–" // a sole voter needs no rounds
		if len(r.members) > 1 {
			shared = number(n / (after.rounds - before.rounds))
		}
		t.add(name, number(s.mean()), s.times(d.sides[0]), number(s.meanRate()), number(s.p50.median()), number(s.p99.median()),
			shared, number((after.calls-before.calls)/n), number((after.switches-before.switches)/n))
	}
	return idleCost(d.sides, t.rows[len(t.rows)-len(d.sides):])
}

// counts are read rounds, system calls that read or write, and context switches. Unlike processor
// time, they depend little on the machine.
type counts struct{ rounds, calls, switches float64 }

func (g *group) counts() (c counts) {
	for _, m := range g.members {
		v, _ := m.metrics() // a node that does not answer fails the load too
		c.rounds += v["trent_raft_read_rounds_total"]
		c.calls += m.calls()
		c.switches += m.switches()
	}
	return c
}

// idleCost adds to each side's row the processor time of a second without requests.
func idleCost(sides []*side, rows [][]string) error {
	const pause = 2 * time.Second
	used := make([]time.Duration, len(sides))
	for range 2 {
		time.Sleep(pause) // the first one lets the last requests' work end
		for i, s := range sides {
			now, err := s.processorTime()
			if err != nil {
				return err
			}
			used[i] = now - used[i]
		}
	}
	for i := range rows {
		rows[i] = append(rows[i], number(milliseconds(used[i])/pause.Seconds()))
	}
	return nil
}

// busyConnections keep a node on two processors busy.
const busyConnections = 32

// accounts compares two busy accounts with one, on the same node and with as many connections.
func (b *bench) accounts(ctx context.Context) error {
	r, err := b.startFleet(ctx, smallFleet, settings{})
	if err != nil {
		return err
	}
	defer r.close()
	d := &duel{operation: "accounts", n: busyConnections}
	defer d.close()
	for n := 1; n <= 2; n++ {
		s, err := r.side(ctx, d.n, r.members...)
		if err != nil {
			return err
		}
		s.traffic, s.turnsOnly = r.from(n), true
		d.sides = append(d.sides, s)
	}
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	t := &table{
		title: fmt.Sprintf("Fleet traffic of busy accounts on one node, %d connections in all", d.n),
		head:  []string{"accounts", "requests/s", "times one account's", "p50 µs", "p99 µs"},
	}
	one := d.sides[0]
	for i, s := range d.sides {
		t.add(fmt.Sprint(i+1), number(s.meanRate()), ratios(s.rate, one.rate).around(s.meanRate()/one.meanRate(), 2),
			number(s.p50.median()), number(s.p99.median()))
	}
	b.report.print(t)
	return nil
}
