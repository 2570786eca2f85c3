package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
)

//go:embed testdata/distant.c
var distantSource string

// trafficFunc makes a function a traffic.
type trafficFunc func(*request) *request

func (f trafficFunc) next(q *request) *request { return f(q) }

// distantHSM measures keys that are loaded and keys that are not, on an HSM that is 2 ms away.
func (b *bench) distantHSM(ctx context.Context) error {
	module, err := softhsm.Module()
	if err != nil {
		b.report.line("%v", err)
		return nil
	}
	library := filepath.Join(b.dir, "distant.so")
	cc := exec.CommandContext(ctx, "cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-", "-ldl")
	cc.Stdin = strings.NewReader(distantSource)
	if out, err := cc.CombinedOutput(); err != nil {
		return fmt.Errorf("cc: %w: %s", err, out)
	}
	const hot, sessions = 16, fleetAccounts
	size := fleetSize{keys: smallFleet.keys, sessions: sessions}
	r, err := b.startFleet(ctx, size, settings{module: module}) // filled without the delay
	if err != nil {
		return err
	}
	r.close()
	r, err = b.startFleet(ctx, size, settings{module: library, env: []string{"DISTANT_MODULE=" + module}, loadedKeys: 200})
	if err != nil {
		return err
	}
	defer r.close()
	var turn, coldTurn atomic.Int64
	loaded := trafficFunc(func(q *request) *request {
		return r.onKey(q, int(turn.Add(1)%hot))
	})
	cold := trafficFunc(func(q *request) *request {
		return r.onKey(q, hot+int(coldTurn.Add(1))%(size.keys-hot))
	})
	t := &table{
		title: "Fleet traffic on an HSM whose every call takes 2 ms, with 16 sessions",
		head:  []string{"keys, connections", "requests/s", "p50 ms", "p99 ms"},
	}
	run := func(what traffic, conns int, d time.Duration) (*result, error) {
		l, err := newLoad(ctx, r.members[0].endpoint, conns)
		if err != nil {
			return nil, err
		}
		defer l.close()
		return l.run(ctx, what, d, 0)
	}
	row := func(name string, what traffic, conns int) error {
		got, err := run(what, conns, b.duration/5)
		if err == nil {
			t.add(name, number(got.rate()), got.milliseconds(0.5), got.milliseconds(0.99))
		}
		return err
	}
	if _, err := run(loaded, 32, time.Second); err != nil { // opens the sessions
		return err
	}
	err = errors.Join(row("loaded, 1", loaded, 1), row("loaded, 32", loaded, 32), row("cold, 1", cold, 1), row("cold, 64", cold, 64))
	if err == nil {
		_, err = run(loaded, 4, 300*time.Millisecond)
	}
	if err != nil {
		return err
	}
	flood := make(chan error)
	go func() {
		_, err := run(cold, 64, b.duration/5)
		flood <- err
	}()
	err = errors.Join(row("loaded, 4, beside cold, 64", loaded, 4), <-flood)
	b.report.print(t)
	return err
}
