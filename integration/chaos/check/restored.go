package check

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/trentkms/trent/integration/chaos/history"
)

// What the harness records about a region that was lost and restored from an older state. These operations are not calls.
const (
	// RegionRestored begins when the snapshot was asked for and ends when the last node of the region had ended.
	RegionRestored = "RegionRestored"
	// RegionAlone lasts while the region serves again and has not yet heard from another region.
	RegionAlone = "RegionAlone"
)

// takenBack is a possible effect of a restore: the region forgets that it gave the primary away, and no other region had learned of it.
const takenBack = "TakenBack"

// marks returns the records of a kind, in their order.
func marks(ops []history.Op, kind string) []history.Op {
	all := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.Kind != kind })
	slices.SortFunc(all, func(a, b history.Op) int { return int(a.Call - b.Call) })
	return all
}

// withoutLost omits what regions say about keys that they may have lost: keys that no client saw there before the snapshot was requested. The
// state of a key in a region, including its policy, belongs to that region alone, so the key does not come back there by itself.
func withoutLost(ops, restores []history.Op) []history.Op {
	type place struct{ key, region string }
	for _, r := range restores {
		kept := make(map[place]bool) // keys that the snapshot has, and those that were made afterwards
		for i := range ops {
			op := &ops[i]
			made := op.Kind == "CreateKey" && op.Outcome == history.OK
			if op.Region == r.Region && op.Return < r.Call && (made || showsKey(op)) || made && op.Call > r.Return {
				kept[place{op.Key, r.Region}] = true
			}
		}
		ops = slices.DeleteFunc(ops, func(op history.Op) bool {
			earlier := op.Outcome == history.Unknown && op.Call < r.Return // other regions may have learned of it
			return op.Key != "" && op.Region == r.Region && op.Return > r.Return && !earlier && !kept[place{op.Key, op.Region}]
		})
	}
	return ops
}

// showsKey reports whether an answer shows that the region has the key.
func showsKey(op *history.Op) bool {
	return op.Outcome == history.OK && (op.Kind == "DescribeKey" && op.Out["state"] == "Enabled" || op.Kind == "Encrypt" || op.Kind == "Decrypt")
}

// lateEncryption finds encryptions by a restored region that did not yet know what the others know about the key.
func (f *finding) lateEncryption(parts map[string][]history.Op, alone []history.Op) {
	for _, a := range alone {
		for _, key := range slices.Sorted(maps.Keys(parts)) {
			part := parts[key]
			elsewhere := slices.ContainsFunc(part, func(op history.Op) bool { return op.Region != a.Region && op.Return < a.Call && showsKey(&op) })
			for i := range part {
				if op := &part[i]; elsewhere && op.Kind == "Encrypt" && op.Outcome == history.OK && op.Region == a.Region && op.Call >= a.Call && op.Return <= a.Return {
					f.add([]history.Op{*op}, "%s: encrypted by a restored region that has heard from nobody: %s", key, describe(op))
				}
			}
		}
	}
}

// leavingAlone judges each region's own states of keys. A restore takes a region back to an earlier state; a change that was requested before and
// answered after it may have taken effect before the restore, after it, or both times.
func (f *finding) leavingAlone(ops, restores []history.Op) {
	parts := partition(ops, leavingPlace)
	again := make(map[string][]history.Op)
	for name, part := range parts {
		lives := [][]history.Op{part}
		for _, r := range restores {
			if len(part) > 0 && part[0].Region == r.Region {
				last := len(lives) - 1
				before, after := lifeBefore(lives[last], r.Return)
				lives = append(lives[:last], before, after)
			}
		}
		parts[name] = lives[0]
		for i, life := range lives[1:] {
			again[fmt.Sprintf("%s after restore %d", name, i+1)] = life
		}
	}
	begin := func(state string) func(string, []history.Op) machine[string] {
		return func(string, []history.Op) machine[string] { return machine[string]{state, stepLeaving} }
	}
	linearizable(f, parts, begin(enabled))
	for _, name := range slices.Sorted(maps.Keys(again)) {
		var first *finding
		for _, state := range []string{enabled, leaving, idle} {
			one := &finding{workload: f.workload}
			linearizable(one, map[string][]history.Op{name: again[name]}, begin(state))
			if len(one.all) == 0 {
				first = nil
				break
			}
			if first == nil {
				first = one
			}
		}
		if first != nil {
			f.all = append(f.all, first.all...)
		}
	}
}

// lifeBefore splits operations at the end of a region's life.
func lifeBefore(ops []history.Op, end int64) (before, after []history.Op) {
	for _, op := range ops {
		switch {
		case op.Return <= end:
			before = append(before, op)
			continue
		case op.Call < end && op.In["read"] == "":
			lost := op
			lost.Outcome, lost.Return, lost.Out = history.Unknown, math.MaxInt64, nil
			before = append(before, lost)
		}
		after = append(after, op)
	}
	return before, after
}
