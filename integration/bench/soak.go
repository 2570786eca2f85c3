package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	soakRows = 12
	// Each second of the soak has this many requests, new sessions, and one change of a key.
	soakRequests, soakSessions = 300, 2
	// soakSessionLasts is the least that STS allows, so that sessions expire during the soak.
	soakSessionLasts = 15 * time.Minute
)

// soak runs fleet traffic at a modest rate while keys are rotated and replaced and sessions come and
// go. The ceiling gets the same after each turn, which makes the cost comparable on a busy machine.
func (b *bench) soak(ctx context.Context) error {
	r, err := b.startFleet(ctx, smallFleet, settings{zstd: true, changed: true})
	if err != nil {
		return err
	}
	defer r.close()
	ceiling, err := b.startCeiling(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = ceiling.stop() }()
	own, err := r.side(ctx, fleetConnections, r.members...)
	if err != nil {
		return err
	}
	defer own.load.close()
	floor, err := ceilingSide(ctx, ceiling, r.fleet, fleetConnections)
	if err != nil {
		return err
	}
	defer floor.load.close()
	t := &table{
		title: fmt.Sprintf("A soak of %v with fleet traffic (%v) and zstd", b.soakFor, smallFleet),
		head: []string{
			"until", "requests", "µs a request", "times the ceiling's", "own memory MiB", "heap goal MiB", "caches MiB",
			"file descriptors", "goroutines",
		},
	}
	t.note("Each second: %d requests, %d new sessions, and a rotation or a deletion. The cost includes all of it.",
		soakRequests, soakSessions)
	tick, start := time.NewTicker(time.Second), time.Now()
	defer tick.Stop()
	for row, second := 1, 0; row <= soakRows; second++ {
		if err := r.change(ctx, own.load.conns[0], second); err != nil {
			return err
		}
		for _, s := range []*side{own, floor} {
			if err := s.turn(ctx); err != nil {
				return err
			}
		}
		if since := time.Since(start); since >= b.soakFor*time.Duration(row)/soakRows {
			if err := soakRow(t, since, own, floor); err != nil {
				return err
			}
			b.progress("%v", t.rows[row-1])
			row++
		}
		<-tick.C
	}
	b.report.print(t)
	return nil
}

// change replaces sessions, and rotates a key or replaces it by a new one.
func (r *fleetRegion) change(ctx context.Context, c *conn, second int) (err error) {
	for i := second * soakSessions; i < (second+1)*soakSessions; i++ {
		r.session[i%r.sessions], err = r.assumeRole(ctx, r.sessions+i, soakSessionLasts)
		if err != nil {
			return err
		}
	}
	key := r.drawKey()
	root := r.owner(key)
	old := fields{"KeyId": r.key[key].ARN}
	if second%2 == 0 {
		return c.call(root, "RotateKeyOnDemand", old, nil)
	}
	err = errors.Join(c.call(root, "DeleteAlias", fields{"AliasName": fleetAlias(key)}, nil), c.call(root, "ScheduleKeyDeletion", old, nil))
	if err == nil {
		r.key[key], err = r.createKey(c, key)
	}
	return err
}

// turn sends a second's requests, and counts all that the server has done since its last turn.
func (s *side) turn(ctx context.Context) error {
	got, err := s.load.run(ctx, s.traffic, answerTimeout, soakRequests)
	if err != nil {
		return err
	}
	now, err := s.processorTime()
	if s.rested > 0 {
		s.spent, s.requests = s.spent+now-s.rested, s.requests+got.requests
	}
	s.rested = now
	return err
}

// soakRow reports the time since the last row.
func soakRow(t *table, since time.Duration, own, floor *side) error {
	m, err := own.server.memory()
	if err != nil {
		return err
	}
	v, err := own.server.metrics()
	if err != nil {
		return err
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", own.server.cmd.Process.Pid))
	t.add(since.Round(time.Second).String(), fmt.Sprint(own.requests), number(own.mean()), number(own.mean()/floor.mean()),
		number(m.anonymous), number(v["go_memstats_next_gc_bytes"]/(1<<20)), number(v["trent_cache_bytes"]/(1<<20)),
		fmt.Sprint(len(files)), fmt.Sprint(v["go_goroutines"]))
	own.spent, own.requests, floor.spent, floor.requests = 0, 0, 0, 0
	return err
}
