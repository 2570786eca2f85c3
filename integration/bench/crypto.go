package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// hotOperations are the operations that make up nearly all traffic of a KMS.
var hotOperations = []string{"Encrypt", "Decrypt", "GenerateDataKey"}

// crypto measures the hot operations on Trent and on the ceiling, in turns.
func (b *bench) crypto(ctx context.Context) error {
	conns, err := b.connections(1, 8, 32, 64)
	if err != nil {
		return err
	}
	trent, err := b.freshTrent(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = trent.stop() }()
	ceiling, err := b.startCeiling(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = ceiling.stop() }()
	servers := []*server{trent, ceiling}
	for _, program := range b.earlier() {
		older := *b.options
		older.trent = program
		before, err := (&bench{options: &older, dir: b.dir}).freshTrent(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = before.stop() }()
		before.name = program
		servers = append(servers, before)
	}
	cost, speed := cryptoTables()
	for _, op := range hotOperations {
		if !b.chosen(op) {
			continue
		}
		for _, n := range conns {
			d, err := b.newDuel(ctx, op, n, servers...)
			if err != nil {
				return fmt.Errorf("%s: %w", op, err)
			}
			err = d.fight(ctx, b)
			d.close()
			if err != nil {
				return fmt.Errorf("%s with %d connections: %w", op, n, err)
			}
			d.report(cost, speed)
		}
	}
	b.report.print(cost)
	b.report.print(speed)
	return nil
}

func cryptoTables() (cost, speed *table) {
	cost = &table{
		title: "Server processor time and allocations of a request, median (range) of the rounds",
		head:  []string{"operation, connections", "Trent µs", "ceiling µs", "ratio", "Trent allocations", "ceiling allocations", "Trent bytes", "ceiling bytes"},
	}
	cost.note("The ratio is that of the two servers in the same round.")
	speed = &table{
		title: "Throughput and latency, load generator and server on the same processors",
		head:  []string{"operation, connections", "server", "requests/s", "p50 µs", "p99 µs", "p99.9 µs"},
	}
	return cost, speed
}

// side is one of two servers that are compared, with its load and its results, one value for each round.
type side struct {
	server  *server
	others  []*process // the other nodes of its region
	load    *load
	traffic traffic
	// turnsOnly says that what the servers do between its turns does not count.
	turnsOnly bool
	// profile is the file for a CPU profile of the server, pprof where to get it; "" for none.
	profile, pprof string

	rested   time.Duration // the processor time at the end of its last turn; 0 before the first
	spent    time.Duration // in all rounds
	requests int           // of all rounds
	took     time.Duration // all its turns

	cpu, mallocs, bytes, rate, p50, p99, p999 samples
}

// mean is the processor time of a request over all rounds, in microseconds.
func (s *side) mean() float64 { return microseconds(s.spent) / float64(s.requests) }

// meanRate is the requests a second over all rounds.
func (s *side) meanRate() float64 { return float64(s.requests) / s.took.Seconds() }

// times is the side's processor time of a request over that of another side, with the range of
// the rounds.
func (s *side) times(other *side) string {
	return ratios(s.cpu, other.cpu).around(s.mean()/other.mean(), 2)
}

// processorTime is what the side's servers have used so far.
func (s *side) processorTime() (sum time.Duration, err error) {
	for _, p := range append([]*process{s.server.process}, s.others...) {
		used, err := p.cpu()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// duel compares servers at one operation and number of connections: Trent, the ceiling, and on request Trent before a change.
type duel struct {
	operation string
	n         int
	sides     []*side
}

func (b *bench) newDuel(ctx context.Context, op string, n int, servers ...*server) (*duel, error) {
	d := &duel{operation: op, n: n}
	for _, s := range servers {
		q, err := b.hotRequest(ctx, s, op)
		if err != nil {
			d.close()
			return nil, err
		}
		l, err := newLoad(ctx, s.endpoint, n)
		if err != nil {
			d.close()
			return nil, err
		}
		d.sides = append(d.sides, &side{server: s, load: l, traffic: q})
	}
	return d, nil
}

func (d *duel) close() {
	for _, s := range d.sides {
		s.load.close()
	}
}

// fight runs the rounds. The side that comes first changes from round to round.
func (d *duel) fight(ctx context.Context, b *bench) error {
	slice := b.slice(len(d.sides))
	for _, s := range d.sides { // connections, caches and pools warm up
		if _, err := s.load.run(ctx, s.traffic, slice/4, 0); err != nil {
			return err
		}
		if err := s.record(ctx, b.duration/2); err != nil {
			return err
		}
	}
	for round := range b.rounds {
		for i := range d.sides {
			if err := d.sides[(i+round)%len(d.sides)].measure(ctx, slice); err != nil {
				return err
			}
		}
	}
	var costs []string
	for _, s := range d.sides {
		costs = append(costs, s.server.name+" "+s.cpu.String())
	}
	b.progress("%s, %d connections, µs: %s", d.operation, d.n, strings.Join(costs, ", "))
	return nil
}

// record takes a profile of the server under its traffic, if one is wanted.
func (s *side) record(ctx context.Context, d time.Duration) error {
	if s.profile == "" {
		return nil
	}
	saved := make(chan error, 1)
	go func() { saved <- saveProfile(ctx, s.pprof, s.profile, d) }()
	_, err := s.load.run(ctx, s.traffic, d, 0)
	return errors.Join(err, <-saved)
}

// measure is one side's turn. What the server has done since its last turn counts too: Trent syncs and indexes its audit log in the background.
func (s *side) measure(ctx context.Context, slice time.Duration) error {
	idle, err := s.processorTime()
	if err != nil {
		return err
	}
	used, err := s.server.meter()
	if err != nil {
		return err
	}
	before, err := s.processorTime()
	if err != nil {
		return err
	}
	r, err := s.load.run(ctx, s.traffic, slice, 0)
	if err != nil {
		return err
	}
	after, err := s.processorTime()
	if err != nil {
		return err
	}
	u, err := used()
	if err != nil {
		return err
	}
	spent := after - before
	if s.rested > 0 && !s.turnsOnly {
		spent += idle - s.rested
	}
	if s.rested, err = s.processorTime(); err != nil {
		return err
	}
	n := float64(r.requests)
	s.spent, s.requests = s.spent+spent, s.requests+r.requests
	s.took += r.took
	s.cpu = append(s.cpu, microseconds(spent)/n)
	s.mallocs, s.bytes = append(s.mallocs, u.mallocs/n), append(s.bytes, u.bytes/n)
	s.rate = append(s.rate, r.rate())
	s.p50 = append(s.p50, microseconds(percentile(r.sorted, 0.5)))
	s.p99 = append(s.p99, microseconds(percentile(r.sorted, 0.99)))
	s.p999 = append(s.p999, microseconds(percentile(r.sorted, 0.999)))
	return nil
}

func (d *duel) report(cost, speed *table) {
	name := d.operation + ", " + strconv.Itoa(d.n)
	t, c := d.sides[0], d.sides[1]
	cost.add(name, t.cpu.String(), c.cpu.String(), ratios(t.cpu, c.cpu).String(), number(t.mallocs.median()), number(c.mallocs.median()),
		number(t.bytes.median()), number(c.bytes.median()))
	for _, o := range d.sides[2:] {
		cost.add(name+", "+o.server.name, o.cpu.String(), "", ratios(o.cpu, c.cpu).String(), number(o.mallocs.median()), "", number(o.bytes.median()), "")
	}
	for _, s := range d.sides {
		speed.add(name, s.server.name, s.rate.text(0), s.p50.String(), s.p99.String(), s.p999.String())
	}
}

// hotRequest makes the request of a hot operation for a server, with what it needs: a key, and a ciphertext to decrypt.
func (b *bench) hotRequest(ctx context.Context, s *server, op string) (*request, error) {
	in := fields{}
	if b.pairs > 0 {
		pairs := make(map[string]string, b.pairs)
		for i := range b.pairs {
			pairs[fmt.Sprintf("purpose-%d", i)] = fmt.Sprintf("measurement-%d", i)
		}
		in["EncryptionContext"] = pairs
	}
	in["KeyId"] = "00000000-0000-4000-8000-000000000000"
	if s.name != "ceiling" {
		id, err := s.createKey(ctx, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT")
		if err != nil {
			return nil, err
		}
		in["KeyId"] = id
	}
	switch op {
	case "Encrypt":
		in["Plaintext"] = make([]byte, 32)
	case "GenerateDataKey":
		in["NumberOfBytes"] = 32
	case "Decrypt":
		in["Plaintext"] = make([]byte, 32)
		var out struct{ CiphertextBlob []byte }
		if err := s.call(ctx, "Encrypt", in, &out); err != nil {
			return nil, err
		}
		delete(in, "Plaintext")
		in["CiphertextBlob"] = out.CiphertextBlob
	default:
		return nil, errors.New("not a hot operation")
	}
	return newCall(op, in)
}
