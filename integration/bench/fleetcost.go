package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
)

// fleetConnections is the number of connections of fleet traffic.
const fleetConnections = 8

var (
	smallFleet  = fleetSize{keys: 2000, sessions: 500}
	mediumFleet = fleetSize{keys: 20_000, sessions: 5000}
	fleetSizes  = []fleetSize{{keys: 1, sessions: 1}, smallFleet, mediumFleet, {200_000, 5000, true}}
)

// fleetCost measures fleet traffic on Trent with each HSM, on the ceiling and on Vault, in turns.
func (b *bench) fleetCost(ctx context.Context) error {
	ceiling, err := b.startCeiling(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = ceiling.stop() }()
	t := &table{
		title: "Fleet traffic: server processor time over requests, 8 connections, with the range of the rounds",
		head: []string{
			"traffic", "server", "µs", "times the ceiling's", "Trent's is this times that", "requests/s", "p50 µs", "own memory MiB",
		},
	}
	hsms := []settings{{loadedKeys: b.loadedKeys}}
	t.note("Trent has loaded_keys = %d.", b.loadedKeys)
	if module, err := softhsm.Module(); err != nil {
		t.note("%v.", err)
	} else if b.chosen("SoftHSM2") {
		hsms = append(hsms, settings{module: module, loadedKeys: b.loadedKeys})
	}
	for _, program := range b.earlier() {
		hsms = append(hsms, settings{earlier: program, loadedKeys: b.loadedKeys})
	}
	for _, size := range fleetSizes {
		if size.keys < b.fleetFrom || size.keys > b.fleetTo {
			continue
		}
		if err := b.fleetRow(ctx, t, size, ceiling, hsms); err != nil {
			return err
		}
	}
	b.report.print(t)
	return nil
}

func (b *bench) fleetRow(ctx context.Context, t *table, size fleetSize, ceiling *server, hsms []settings) error {
	d := &duel{operation: size.String(), n: fleetConnections}
	defer d.close()
	// All are filled before any is warmed up: a node closes connections that are idle for two minutes.
	var regions []*fleetRegion
	for _, s := range hsms {
		r, err := b.startFleet(ctx, size, s)
		if err != nil {
			return err
		}
		defer r.close()
		regions = append(regions, r)
	}
	if b.vault != "" && size.keys <= mediumFleet.keys && b.chosen("Vault") { // filling it takes long
		v, err := b.startVault(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = v.stop() }()
		side, err := v.fleetSide(ctx, size)
		if err != nil {
			return err
		}
		d.sides = append(d.sides, side)
	}
	own := len(d.sides)
	for _, r := range regions {
		side, err := r.side(ctx, d.n, r.members...)
		if err != nil {
			return err
		}
		side.server.name = r.kind()
		if b.profile != "" && r.earlier == "" {
			side.profile, side.pprof = fmt.Sprintf("%s-%s", filepath.Base(r.dir), b.profile), r.members[0].pprof
		}
		d.sides = append(d.sides, side)
	}
	floor, err := ceilingSide(ctx, ceiling, regions[0].fleet, d.n)
	if err != nil {
		return err
	}
	d.sides = append(d.sides, floor)
	if err := d.fight(ctx, b); err != nil {
		return err
	}
	for _, s := range d.sides {
		m, err := s.server.memory()
		if err != nil {
			return err
		}
		t.add(d.operation, s.server.name, number(s.mean()), s.times(floor), d.sides[own].times(s),
			number(s.meanRate()), number(s.p50.median()), number(m.anonymous))
	}
	return nil
}

// auditSize measures what zstd makes of a fleet's audit records, and what that costs.
func (b *bench) auditSize(ctx context.Context) error {
	ceiling, err := b.startCeiling(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = ceiling.stop() }()
	t := &table{
		title: `Fleet traffic with compress = "zstd": bytes of a call in a full segment, and processor time`,
		head:  []string{"traffic", "as written", "segment", "index and head", "together", "times the ceiling's, all rounds together"},
	}
	for _, size := range []fleetSize{smallFleet, mediumFleet} {
		if size.keys < b.fleetFrom || size.keys > b.fleetTo {
			continue
		}
		if err := b.auditRow(ctx, t, size, ceiling); err != nil {
			return err
		}
	}
	b.report.print(t)
	return nil
}

func (b *bench) auditRow(ctx context.Context, t *table, size fleetSize, ceiling *server) error {
	r, err := b.startFleet(ctx, size, settings{zstd: true, loadedKeys: b.loadedKeys})
	if err != nil {
		return err
	}
	defer r.close()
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
	find := r.members[0].auditFiles
	// The second segment that closes from now on has nothing but the fleet's traffic.
	wanted := len(find(".head")) + 1
	d := &duel{operation: size.String(), n: fleetConnections, sides: []*side{own, floor}}
	for len(find(".head")) <= wanted {
		if err := d.fight(ctx, b); err != nil {
			return err
		}
	}
	name := strings.TrimSuffix(find(".head")[wanted], ".head")
	if err := r.awaitCompression(ctx); err != nil {
		return err
	}
	now, err := own.processorTime()
	if err != nil {
		return err
	}
	own.spent += now - own.rested
	text, segment, beside, err := segmentSizes(name)
	calls := float64(bytes.Count(text, []byte{'\n'}))
	t.add(size.String(), number(float64(len(text))/calls), number(segment/calls), number(beside/calls),
		number((segment+beside)/calls), number(own.mean()/floor.mean()))
	return err
}

// auditFiles lists the files of a node's audit log that have a suffix.
func (m *member) auditFiles(suffix string) []string {
	names, _ := filepath.Glob(filepath.Join(m.dir, "data", "audit", "audit-*"+suffix)) // a valid pattern
	return names
}

// awaitCompression waits until every closed segment of the audit logs is compressed.
func (g *group) awaitCompression(ctx context.Context) error {
	return await(ctx, "the audit log is not compressed", func() (bool, error) {
		return !slices.ContainsFunc(g.members, func(m *member) bool {
			return len(m.auditFiles(".jsonl")) > 1 || len(m.auditFiles(".tmp")) > 0
		}), nil
	})
}

// segmentSizes returns the text of a compressed segment, its size, and that of the files beside it.
func segmentSizes(name string) (text []byte, segment, beside float64, err error) {
	files, _ := filepath.Glob(name + ".*") // a valid pattern
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return nil, 0, 0, err
		}
		if filepath.Ext(file) != ".zst" {
			beside += float64(len(content))
			continue
		}
		segment = float64(len(content))
		if text, err = zstd.DecodeTo(nil, content); err != nil {
			return nil, 0, 0, err
		}
	}
	return text, segment, beside, nil
}
