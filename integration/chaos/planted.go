//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/integration/chaos/lab"
	"github.com/trentkms/trent/integration/planted"
)

// hunt says how a planted fault is looked for. Zero values mean none.
type hunt struct {
	bug  string
	sign *sign
	// nodes are those that it is planted in, all if empty.
	nodes string
	// faults and workloads are those of the runs. rounds, if set, takes the place of traffic.
	faults, workloads string
	rounds            int
	scenarios         string // all if empty
	// snapshot is the number of entries between snapshots.
	snapshot int
	// length replaces the usual length of a run.
	length time.Duration
	// regions is the number of regions, each of one node. If 0, there is one of the usual size.
	regions int
	// liar adds a region that lies.
	liar bool
	// runs is how many runs, each with the next seed, may miss the fault.
	runs int
}

// succeeded follows the name of a call that was answered with success.
const succeeded = `.* -> ok`

// uses are the calls of the workloads that use a key.
const uses = `(Encrypt|Decrypt|GenerateDataKey|Sign|Verify|GenerateMac|VerifyMac)`

// hunts lists the planted faults and how to find each.
var hunts = []hunt{
	{bug: planted.VerifyLeader, sign: usedDisabled, rounds: 60, scenarios: "F-P2"},
	{bug: planted.CountNonvoters, sign: usedDisabled, nodes: "4,5", rounds: 12, scenarios: "F-P2n"},
	{bug: planted.LocalReads, sign: unexplained("lifecycle|aliases", ""), faults: "slow-apply,pause", workloads: "lifecycle,aliases"},
	{bug: planted.JoinRunningRound, sign: unexplained("lifecycle|aliases", ""), faults: "slow-apply,delay", workloads: "lifecycle,aliases", runs: 6},
	{bug: planted.AckUnknown, sign: unexplained("lifecycle|aliases", ""), faults: "kill,isolate", workloads: "lifecycle,aliases", runs: 6},
	{bug: planted.UnknownIsRefusal, sign: unexplained("lifecycle|aliases", `.*"The change was refused`), faults: "kill,isolate", workloads: "lifecycle,aliases", runs: 6},
	{bug: planted.AckBeforeSync, sign: lostEntries, faults: "kill-all", workloads: "ledger"},
	{bug: planted.SkipReadSet, sign: unexplained("rights", ""), workloads: "rights", runs: 6},
	{bug: planted.ForgetRetryIDs, sign: statesDiffer, faults: "kill", workloads: "storm,digests", snapshot: 40},
	{bug: planted.IgnoreRetryIDs, sign: madeTwice, faults: "lost-answers", workloads: "storm"},
	{bug: planted.SnapshotDropsRow, sign: shows(`storm: grants: a walk misses`), faults: "kill", workloads: "storm", snapshot: 40},
	{bug: planted.MissDisable, sign: unexplained("lifecycle", uses+succeeded), nodes: "2", workloads: "lifecycle"},
	{bug: planted.MissRevoke, sign: unexplained("rights", ""), nodes: "3", workloads: "rights"},
	{bug: planted.ApplyDiffers, sign: unexplained("lifecycle", "DescribeKey"+succeeded), workloads: "lifecycle"},
	{bug: planted.StaleAlias, sign: unexplained("aliases", succeeded), workloads: "aliases"},
	{bug: planted.StalePolicy, sign: unexplained("rights", ""), workloads: "rights"},
	{bug: planted.StaleKeyState, sign: unexplained("lifecycle", uses+succeeded), workloads: "lifecycle"},
	{bug: planted.ImmortalAccessKey, sign: unexplained("rights", ""), workloads: "rights"},
	{bug: planted.AliasTaken, sign: unexplained("aliases", "CreateAlias"+succeeded), workloads: "aliases"},
	{bug: planted.FirstMaterial, sign: showsLate(`rotation: .*: not linearizable`), workloads: "rotation"},
	{bug: planted.DisabledKeyring, sign: shows(`ledger: a secret is released after its keyring was disabled`), workloads: "ledger"},
	{bug: planted.LocalClock, sign: unexplained("imports", ""), faults: "clock", workloads: "imports", runs: 6},
	{bug: planted.DropAudit, sign: showsLate(`audit: succeeded and is not recorded`), workloads: "lifecycle,audit"},
	{bug: planted.TwoPrimaries, sign: unexplained("regions", succeeded), workloads: "regions", regions: 2},
	// Only a leader of the next version uses its command, so the leader must change.
	{bug: planted.IgnoreLevels, sign: showsLate(`nemesis: .* committed while a node did not know it`), faults: "upgrade,transfer", length: 40 * time.Second},
	{bug: planted.KeepRemoved, sign: wrongIdentity(""), workloads: "identities", regions: 2},
	{bug: planted.OlderIdentities, sign: wrongIdentity(""), workloads: "identities", regions: 2},
	{bug: planted.EarlyAnswer, sign: wrongIdentity(""), workloads: "identities", regions: 2},
	{bug: planted.ImmortalSession, sign: wrongIdentity(`Encrypt .*issuer=` + succeeded), workloads: "identities", regions: 2},
	{bug: planted.BelieveAnybody, sign: strangerHolds, workloads: "regions", regions: 2, liar: true},
	{bug: planted.UninvitedReplicas, sign: strangerHolds, workloads: "regions", regions: 2, liar: true},
	{bug: planted.EarlyMaterial, sign: shows(`regions: .* an acknowledged ciphertext is refused`), faults: "region-alone,regions-apart", workloads: "regions", regions: 2},
}

// caught is the result of a hunt.
type caught struct {
	hunt hunt
	run  int // the number of the run that found the fault, 0 if none did
	seed int64
	took time.Duration
	what string // the anomaly, or why the last run failed
}

// huntAll looks for every planted fault, or those named, and returns an error if one is not found.
func huntAll(ctx context.Context, o options, names []string) error {
	for _, name := range names {
		if !slices.Contains(planted.Hunted(), "planted/"+name) {
			return fmt.Errorf("the harness hunts no fault %q; docs/internals/chaos.md lists them", name)
		}
	}
	dir, err := o.directory()
	if err != nil {
		return err
	}
	if o.binary == "" {
		if o.binary, err = lab.Build(dir, "trent", false, planted.All(), "chaos"); err != nil {
			return err
		}
	}
	var missed []string
	var all []caught
	for _, h := range hunts {
		if len(names) > 0 && !slices.Contains(names, strings.TrimPrefix(h.bug, "planted/")) {
			continue
		}
		c := h.look(ctx, o, dir)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		fmt.Println(c.row())
		all = append(all, c)
		if c.run == 0 {
			missed = append(missed, h.bug)
		}
	}
	var table strings.Builder
	table.WriteString("| planted fault | in run | after | what was seen |\n|---|---|---|---|\n")
	for _, c := range all {
		table.WriteString(c.row() + "\n")
	}
	err = os.WriteFile(filepath.Join(dir, "planted.md"), []byte(table.String()), 0o644)
	if len(missed) > 0 {
		err = errors.Join(err, fmt.Errorf("not found: %s", strings.Join(missed, ", ")))
	}
	return err
}

// bound returns how many runs may miss the fault.
func (h hunt) bound() int {
	if h.runs == 0 {
		return 3
	}
	return h.runs
}

// look repeats runs until the fault is found or the bound is reached.
func (h hunt) look(ctx context.Context, o options, dir string) caught {
	c := caught{hunt: h}
	start := time.Now()
	runs := h.bound()
	for run := 1; run <= runs && ctx.Err() == nil; run++ {
		one := h.options(o, dir, run)
		res, err := one.run(ctx)
		if err != nil {
			c.what = err.Error()
		}
		if res == nil || len(res.Anomalies) == 0 {
			continue
		}
		if found := h.sign.among(res.Anomalies); len(found) > 0 {
			c.run, c.seed, c.what = run, one.Seed, found[0].String()
			break
		}
		c.what = "only anomalies of other kinds, such as " + res.Anomalies[0].String()
	}
	c.took = time.Since(start)
	return c
}

func (h hunt) options(o options, dir string, run int) *options {
	one := defaults()
	one.binary, one.helper, one.quiet, one.stopAtFirst = o.binary, o.helper, true, true
	one.next = o.next
	one.Nodes, one.HSM, one.Disk, one.Network, one.Clients = o.Nodes, o.HSM, o.Disk, o.Network, 4
	one.Seed = max(o.Seed, 1) + int64(run) - 1
	one.Duration, one.Rounds, one.floor = h.length, h.rounds, 1
	one.Faults, one.Workloads, one.Scenarios = cmp.Or(h.faults, "none"), cmp.Or(h.workloads, "none"), cmp.Or(h.scenarios, one.Scenarios)
	one.Bugs, one.BugNodes, one.Liar, one.sign = h.bug, h.nodes, h.liar, h.sign
	switch {
	case h.rounds > 0 || h.length > 0:
	case h.sign.late: // such a run cannot end early, so the first is short
		one.Duration = time.Duration(run) * 10 * time.Second
	default:
		one.Duration = 30 * time.Second
	}
	if h.regions > 0 {
		one.Regions, one.Nodes = h.regions, 1
	}
	if h.snapshot > 0 {
		one.Snapshot = h.snapshot
	}
	one.Out = filepath.Join(dir, fmt.Sprintf("%s-%d", strings.TrimPrefix(h.bug, "planted/"), run))
	return &one
}

// row returns the fault's line in the table.
func (c caught) row() string {
	name := strings.TrimPrefix(c.hunt.bug, "planted/")
	run := fmt.Sprintf("%d (seed %d)", c.run, c.seed)
	if c.run == 0 {
		run = fmt.Sprintf("**none** of %d", c.hunt.bound())
	}
	what := strings.Join(strings.Fields(strings.ReplaceAll(c.what, "|", "/")), " ")
	return fmt.Sprintf("| `%s` | %s | %v | %.400s |", name, run, c.took.Round(time.Second), what)
}
