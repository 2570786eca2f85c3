// Command bench measures Trent: what a request costs compared with the least that a Go HTTPS server with signatures can cost, what a key costs in
// disk writes and memory, and what each cryptographic operation costs compared with its bare primitive.
//
// It guarantees:
//   - the servers are separate processes, built and started here, and their processor time is the kernel's count for them, without the load
//     generator's;
//   - things that are compared are measured in interleaved rounds, whose range shows if the machine
//     was busy;
//   - the ceiling has the settings of the compiler and of the collector that Trent has;
//   - every request has its own signature and goes over TLS, as with the AWS SDKs, and every answer is checked.
//
// `make bench` runs it; -quick gives a first impression, -parts chooses.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	duration time.Duration
	rounds   int
	parts    string
	quick    bool
	conns    string
	manyKeys int
	shared   int
	runs     int
	election time.Duration
	ops      string
	keys     int
	pairs    int
	trent    string
	before   string
	markdown string
	profile  string
	ceiling  bool

	fleetFrom, fleetTo, loadedKeys int
	keep, vault                    string
	soakFor                        time.Duration
}

// part is one group of measurements.
type part struct {
	name string
	what string
	run  func(*bench, context.Context) error
}

var parts = []part{
	{"fleet", "many keys and sessions, with each HSM, compared with the ceiling and with Vault", (*bench).fleetCost},
	{"vault", "an encrypt of Vault's API compared with a KMS Encrypt and with Vault", (*bench).vaultAPI},
	{"audit", "the bytes of a fleet's call in the compressed audit log", (*bench).auditSize},
	{"distant", "loaded and cold keys on an HSM that is 2 ms away", (*bench).distantHSM},
	{"nodes", "fleet traffic on one, three and five nodes", (*bench).nodes},
	{"follower", "the same with all requests to one node", (*bench).follower},
	{"accounts", "two busy accounts compared with one", (*bench).accounts},
	{"schedule", "latency at half the peak rate compared with the ceiling's, and a storm of new connections", (*bench).schedule},
	{"soak", "memory, file descriptors and cost over a long time; runs only if named", (*bench).soak},
	{"crypto", "Encrypt, Decrypt and GenerateDataKey compared with the ceiling", (*bench).crypto},
	{"served", "encryption for an external key store, compared with an ordinary Encrypt, and at the rate at which AWS sends requests", (*bench).served},
	{"create", "CreateKey with its commits and disk writes", (*bench).create},
	{"specs", "every cryptographic operation and key spec compared with the bare primitive", (*bench).specs},
	{"memory", "memory and restart with many keys", (*bench).memory},
	{"region", "one node compared with three: Encrypt, CreateKey, and how soon a write is seen elsewhere", (*bench).region},
	{"failover", "the leader of three killed and hung: how long until writes and how long without crypto", (*bench).failover},
	{"sync", "multi-Region keys: how soon a change reaches another region, how long many changes take, and how much is sent", (*bench).sync},
	{"million", "a million keys with aliases, grants and users: memory, snapshot, start, lists, a new node, and writes meanwhile", (*bench).million},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parseFlags(args)
	if err != nil {
		return err
	}
	if o.ceiling {
		return serveCeiling(ctx, out)
	}
	b, err := newBench(ctx, o, out)
	if err != nil {
		return err
	}
	defer b.close()
	chosen := strings.Split(o.parts, ",")
	for _, p := range parts {
		if !slices.Contains(chosen, p.name) && (o.parts != "all" || p.name == "soak") {
			continue
		}
		b.progress("%s: %s", p.name, p.what)
		if err := p.run(b, ctx); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return b.report.err
}

func parseFlags(args []string) (*options, error) {
	o := &options{}
	names := make([]string, len(parts))
	for i, p := range parts {
		names[i] = p.name
	}
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.DurationVar(&o.duration, "duration", 60*time.Second, "time limit for one measurement: one operation at one number of connections, all rounds")
	f.IntVar(&o.rounds, "rounds", 9, "interleaved rounds of a measurement")
	f.StringVar(&o.parts, "parts", "all", "parts to run, joined by commas: "+strings.Join(names, ", "))
	f.BoolVar(&o.quick, "quick", false, "a first impression: three rounds, six seconds for a measurement, fewer keys")
	f.StringVar(&o.conns, "conns", "", "numbers of connections, joined by commas (1,8,32,64; CreateKey: 1,8,64)")
	f.StringVar(&o.ops, "ops", "", "measure only operations whose names contain this; in the part fleet: SoftHSM2, Vault, or neither")
	f.IntVar(&o.keys, "keys", 100_000, "number of keys in the part memory; 100,000 is an account's quota")
	f.IntVar(&o.manyKeys, "million", 1_000_000, "number of keys in the part million")
	f.IntVar(&o.shared, "shared", 10_000, "number of multi-Region keys in the part sync")
	f.DurationVar(&o.election, "election", time.Second, "election_timeout of the nodes of the parts region and failover")
	f.IntVar(&o.runs, "runs", 10, "runs of each fault of the part failover, and snapshots and starts of the part million")
	f.IntVar(&o.pairs, "pairs", 0, "number of pairs in the encryption context")
	f.StringVar(&o.trent, "trent", "", "trent program to measure, with this program as the ceiling (both are built from this tree if not given)")
	f.StringVar(&o.before, "before", "", "other trent programs, such as the one before a change, joined by commas, which the parts fleet, nodes and crypto measure in the same rounds")
	f.StringVar(&o.markdown, "markdown", "", "file to write the tables to as Markdown")
	f.StringVar(&o.profile, "cpuprofile", "", "file to write a CPU profile of trent to, taken during the parts fleet and sync; -trent must be built with -tags profile")
	f.IntVar(&o.fleetFrom, "fleet-from", 1, "leave out fleets with fewer keys")
	f.IntVar(&o.fleetTo, "fleet-to", 200_000, "leave out fleets with more keys")
	f.IntVar(&o.loadedKeys, "loaded-keys", 50_000, "loaded_keys in the parts fleet and audit; 0 for the default")
	f.StringVar(&o.keep, "keep", "", "directory in which the fleets' regions stay for the next run, since filling them takes minutes")
	f.StringVar(&o.vault, "vault", findVault(), "HashiCorp Vault's program, to compare with")
	f.DurationVar(&o.soakFor, "soak", time.Hour, "duration of the part soak")
	f.BoolVar(&o.ceiling, "ceiling", false, "be the server that Trent is compared with (used by this program itself)")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; see -help", f.Arg(0))
	}
	if o.quick {
		o.duration, o.rounds, o.keys = min(o.duration, 6*time.Second), min(o.rounds, 3), min(o.keys, 20_000)
		o.shared, o.fleetTo = min(o.shared, 200), min(o.fleetTo, smallFleet.keys)
		o.manyKeys, o.runs = min(o.manyKeys, 50_000), min(o.runs, 2)
	}
	if o.rounds < 1 || o.duration < time.Second || o.keys < 1 || o.manyKeys < 1 || o.shared < 1 || o.runs < 1 {
		return nil, errors.New("-rounds, -runs, -keys, -shared and -million must be at least 1, -duration at least 1s")
	}
	for _, name := range strings.Split(o.parts, ",") {
		if name != "all" && !slices.Contains(names, name) {
			return nil, fmt.Errorf("there is no part %q; choose from %s", name, strings.Join(names, ", "))
		}
	}
	return o, nil
}
