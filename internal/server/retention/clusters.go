package retention

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
)

// abandonedAfter is how long a cluster that ran beside the running one must have been silent. It is
// the shortest waiting period of a key's deletion.
const abandonedAfter = 7 * 24 * time.Hour

// whole plans to delete another cluster, unless that could be the last way to the region's keys.
// own is the running cluster, whose backup is verified.
func whole(other, own *continuous.Cluster, now time.Time) (*Plan, error) {
	if other.ID == own.ID {
		return nil, fmt.Errorf("cluster %s is the one that runs: only its old generations can be pruned", other.ID)
	}
	if other.Region != own.Region || !related(other, own) {
		return nil, fmt.Errorf("cluster %s of %s shares no domain key with the running cluster, "+
			"so its files may be the only copy of its keys", other.ID, other.Region)
	}
	p := emptyPlan(other.ID)
	var last int64
	for _, f := range filesOf(other) {
		p.add(f)
		last = max(last, f.Header.CreatedAt, f.Header.RegionTime)
	}
	first := own.Snapshots[0]
	replaced := fsm.IncarnationOf(other.Snapshots[0].Index) < fsm.IncarnationOf(first.Index) && last <= first.Header.CreatedAt
	if from := time.UnixMilli(last).Add(abandonedAfter); !replaced && now.Before(from) {
		return nil, fmt.Errorf("cluster %s is newer than the running cluster or ran beside it, and may be the one in use. "+
			"If it stays silent, its files can be removed from %s on", other.ID, from.UTC().Format(time.RFC3339))
	}
	return p, nil
}

// related reports whether two clusters have a domain key in common, as after a restore.
func related(a, b *continuous.Cluster) bool {
	var known []backup.DomainKey
	for _, f := range a.Snapshots {
		known = append(known, f.Header.DomainKeys...)
	}
	for _, f := range b.Snapshots {
		for _, d := range f.Header.DomainKeys {
			if slices.ContainsFunc(known, func(k backup.DomainKey) bool { return bytes.Equal(k.Probe, d.Probe) }) {
				return true
			}
		}
	}
	return false
}
