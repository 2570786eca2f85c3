package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
)

// million measures what a large region costs: memory, a snapshot and writes during it, the start of a node, pages of lists, and a new node.
func (b *bench) million(ctx context.Context) error {
	g, err := b.startGroup(ctx, 1)
	if err != nil {
		return err
	}
	defer g.close()
	m := g.members[0]
	key, err := m.createKey(ctx, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
	if err = errors.Join(err, m.stop()); err != nil {
		return err
	}
	t := &table{
		title: fmt.Sprintf("A region with %d keys, %d aliases, %[2]d grants and %d users", b.manyKeys, b.manyKeys/10, b.manyKeys/100),
		head:  []string{"what", "value"},
	}
	t.note("Filling and the snapshots run in this process, on the log of a stopped node, without HSM and HTTP. From the start on, the figures are " +
		"those of trent server. Writes meanwhile: one after the other. The new node shares the machine and its disk.")
	c, err := openCrowd(ctx, m, key)
	if err != nil {
		return err
	}
	if err = b.fillCrowd(ctx, c, t); err == nil {
		err = c.snapshots(ctx, b.runs, t)
	}
	if err = errors.Join(err, c.Close()); err != nil {
		return err
	}
	debug.FreeOSMemory() // now, and not while a start is measured
	b.progress("the snapshots are taken")
	for _, measure := range []func(context.Context, *member, string, *table) error{b.starts, b.pages, b.newcomer} {
		if err := measure(ctx, m, key, t); err != nil {
			return err
		}
	}
	b.report.print(t)
	return nil
}

func (b *bench) fillCrowd(ctx context.Context, c *crowd, t *table) error {
	empty, begin := liveHeap(), time.Now()
	if err := c.add(ctx, b.manyKeys, c.key); err != nil {
		return err
	}
	t.add(fmt.Sprintf("keys/s while filling, %d proposers", proposers), number(float64(b.manyKeys)/time.Since(begin).Seconds()))
	perKey := (liveHeap() - empty) / float64(b.manyKeys)
	t.add("heap bytes a key", number(perKey))
	b.progress("%d keys of %.0f bytes", b.manyKeys, perKey)
	users := b.manyKeys / 100
	err := errors.Join(c.add(ctx, users/usersPerAccount+1, crowdAccount), c.add(ctx, users, crowdUser),
		c.add(ctx, b.manyKeys/10, crowdAlias), c.add(ctx, b.manyKeys/10, crowdGrant))
	t.add("heap MiB with aliases, grants and users", number((liveHeap()-empty)/(1<<20)))
	return err
}

// snapshots takes snapshots while the log is written to. After each it writes for as long again, since a disk has pauses of its own. It leaves
// the log as long as a node lets it grow without another snapshot.
func (c *crowd) snapshots(ctx context.Context, runs int, t *table) error {
	change := func(i int) fsm.Body {
		return &fsm.SetDescription{Key: fsm.KeyRef{Account: benchAccount, ID: c.like.ID}, Description: fmt.Sprint(i)}
	}
	write := func(i int) error { return c.propose(ctx, change(i)) }
	var info cluster.SnapshotInfo
	snapshot := func() (err error) { info, err = c.Snapshot(ctx); return err }
	begin := time.Now()
	first, err := writesDuring(write, snapshot)
	if err != nil {
		return err
	}
	t.add("the first snapshot, which deletes the log of all rows: s, longest write ms", number(time.Since(begin).Seconds())+", "+number(slices.Max(first)))
	t.add("snapshot MiB", number(float64(info.Bytes)/(1<<20)))
	var took, own, longest, longestQuiet samples
	for range runs {
		peak, begin := watchMemory(), time.Now()
		during, err := writesDuring(write, snapshot)
		lasted, top := time.Since(begin), peak()
		quiet, err2 := writesDuring(write, func() error { time.Sleep(lasted); return nil })
		if err = errors.Join(err, err2); err != nil {
			return err
		}
		took, own = append(took, lasted.Seconds()), append(own, top.anonymous)
		longest, longestQuiet = append(longest, slices.Max(during)), append(longestQuiet, slices.Max(quiet))
	}
	t.add("a later snapshot s", took.String())
	t.add("the process's own memory MiB at its peak", own.String())
	t.add("longest write during it ms", longest.String())
	t.add("longest write in as much time without one ms", longestQuiet.String())
	if err := snapshot(); err != nil {
		return err
	}
	const tail = 8000 // just below cluster.Config.SnapshotThreshold
	return c.add(ctx, tail, change)
}

// starts measures the time from the start of the process to its first answer. It leaves the node running.
func (b *bench) starts(ctx context.Context, m *member, key string, t *table) error {
	var took samples
	for range b.runs {
		if err := m.stop(); err != nil {
			return err
		}
		begin := time.Now()
		if err := m.start(ctx); err != nil {
			return err
		}
		if err := m.call(ctx, "Encrypt", fields{"KeyId": key, "Plaintext": make([]byte, 32)}, nil); err != nil {
			return err
		}
		took = append(took, time.Since(begin).Seconds())
	}
	used, err := m.memory()
	size, err2 := diskUsage(m.dir)
	t.add("start to the first Encrypt s", took.String())
	t.add("the process's own memory MiB after it", number(used.anonymous))
	t.add("disk MiB: log, two snapshots, audit log", number(float64(size)/(1<<20)))
	return errors.Join(err, err2)
}

// pages measures a page of each list.
func (b *bench) pages(ctx context.Context, m *member, _ string, t *table) error {
	l, err := newLoad(ctx, m.endpoint, 1)
	if err != nil {
		return err
	}
	defer l.close()
	for _, list := range []struct {
		operation, of string
		in            fields
	}{
		{"ListKeys", "100 keys", fields{"Limit": 100}},
		{"ListAliases", "100 aliases", fields{"Limit": 100}},
		{"ListGrants", "a key with one grant", fields{"KeyId": crowdKeyID(0)}},
	} {
		q, err := newCall(list.operation, list.in)
		if err != nil {
			return err
		}
		r, err := l.run(ctx, q, time.Second, 0)
		if err != nil {
			return fmt.Errorf("%s: %w", list.operation, err)
		}
		t.add(list.operation+", "+list.of+": median ms", number(milliseconds(percentile(r.sorted, 0.5))))
	}
	return nil
}

// newcomer measures how long a new node takes until it serves, while the first one is written to.
func (b *bench) newcomer(ctx context.Context, first *member, key string, t *table) error {
	g := first.group
	m, err := g.add(1)
	if err != nil {
		return err
	}
	c, err := dial(ctx, first.endpoint)
	if err != nil {
		return err
	}
	defer c.close()
	write := func(i int) error {
		q, err := newCall("UpdateKeyDescription", fields{"KeyId": key, "Description": fmt.Sprint(i)})
		if err == nil {
			_, err = c.do(q)
		}
		return err
	}
	begin := time.Now()
	writes, err := writesDuring(write, func() error {
		if err := g.join(ctx, m); err != nil {
			return err
		}
		return m.start(ctx)
	})
	if err != nil {
		return err
	}
	t.add("a new node: from joining until it serves s", number(time.Since(begin).Seconds()))
	t.add("writes meanwhile: median ms, longest ms", number(writes.median())+", "+number(slices.Max(writes)))
	return nil
}

// watchMemory watches this process's memory until the returned function is called, which returns the maximum of each kind.
func watchMemory() func() memory {
	end, done := make(chan struct{}), make(chan memory)
	go func() {
		var top memory
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for {
			if m, err := memoryOf(os.Getpid()); err == nil {
				top = memory{max(top.resident, m.resident), max(top.anonymous, m.anonymous), max(top.file, m.file)}
			}
			select {
			case <-tick.C:
			case <-end:
				done <- top
				return
			}
		}
	}()
	return func() memory { close(end); return <-done }
}

// liveHeap is in bytes.
func liveHeap() float64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// writesDuring makes one write after the other while f runs, at least one, and returns how long each took in milliseconds.
func writesDuring(write func(i int) error, f func() error) (took samples, err error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	for i := 0; ; i++ {
		begin := time.Now()
		if err := write(i); err != nil {
			return nil, errors.Join(err, <-done)
		}
		took = append(took, milliseconds(time.Since(begin)))
		select {
		case err := <-done:
			return took, err
		default:
		}
	}
}
