//go:build linux

package main

import (
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/trentkms/trent/integration/chaos/check"
)

// A sign is the kind of anomaly that a planted fault causes. No other counts as finding it, least of
// all one that a slow machine can cause: a timeout, an undecided search, a node that does not answer.
type sign struct {
	text *regexp.Regexp
	// late says that the anomaly takes the checks at the end of a run, and not only the history.
	late bool
}

// The signs. Each text begins with the name of a workload, and ends before anything that varies.
var (
	usedDisabled  = shows(`F-P2n?: round \d+: \d+ of \d+ uses of a disabled key succeeded`)
	lostEntries   = shows(`logs: .* older than what this node has acknowledged|ledger: an acknowledged (answer|secret) is refused: .*-> NotFoundException`)
	wrongIdentity = func(op string) *sign { return shows(`identities: \S+ client \d+ at \S+ ` + op + `.* fits no state`) }
	madeTwice     = showsLate(`storm: \d+ keys exist of one call`)
	statesDiffer  = showsLate(`digests: .* has digest \w+, that of`)
	strangerHolds = showsLate(`regions: .* which nobody asked for`)
)

func shows(text string) *sign     { return &sign{text: regexp.MustCompile(`^(` + text + `)`)} }
func showsLate(text string) *sign { return &sign{text: shows(text).text, late: true} }

// unexplained is the sign of an answer of one of some workloads that no order of the calls explains.
// op begins like the first such call and may go on to its answer.
func unexplained(workloads, op string) *sign {
	return shows(`(` + workloads + `): .*: not linearizable; .* does not reach client \d+ at \S+ (` + op + `)`)
}

// among returns the anomalies that are the sign, none for a nil sign.
func (s *sign) among(all []check.Anomaly) []check.Anomaly {
	return slices.DeleteFunc(slices.Clone(all), func(a check.Anomaly) bool { return s == nil || !s.text.MatchString(a.String()) })
}

// watchEvery is the pause between two looks for a sign.
const watchEvery = time.Second

// watch looks for the run's sign while clients work, and ends the returned context when it shows.
// stop ends the watch and returns what it found.
func (r *running) watch(ctx context.Context) (_ context.Context, stop func() []check.Anomaly) {
	ctx, cancel := context.WithCancel(ctx)
	found := make(chan []check.Anomaly, 1)
	go func() {
		defer close(found)
		for s := r.o.sign; s != nil && !s.late && ctx.Err() == nil; sleep(ctx, watchEvery) {
			if seen := r.look(s); len(seen) > 0 {
				found <- seen
				cancel()
			}
		}
	}()
	return ctx, func() []check.Anomaly {
		cancel()
		return <-found
	}
}

// look returns the anomalies so far that are a sign. A call under way may explain what looks like
// one, so the clients are then held for a second look; holding them for each would spare the cluster.
func (r *running) look(s *sign) []check.Anomaly {
	ops := r.ops.Ops()
	if len(s.among(check.Judge(ops))) == 0 {
		if s == lostEntries {
			return s.among(r.forgetful())
		}
		return nil
	}
	r.target.Between(func() { ops = r.ops.Ops() })
	return s.among(check.Judge(ops))
}
