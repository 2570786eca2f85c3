package membership

import (
	"context"
	"slices"
	"time"
)

// StandbyLag is how far a standby node is behind the leader.
type StandbyLag struct {
	ID string
	Place
	// Age is for how long the oldest change that the node has not stored has been committed, at
	// least: a leader counts from the start of its term.
	Age time.Duration
}

// StandbyLags returns the lag of each standby node, nil unless this node leads.
func (m *Members) StandbyLags() []StandbyLag {
	if all := m.lags.Load(); all != nil {
		return *all
	}
	return nil
}

// measureLag goes by what the nodes acknowledge to Raft, so it asks and waits for nobody.
func (m *Members) measureLag(ctx context.Context) {
	defer m.lags.Store(nil)
	tick := time.NewTicker(sitesEvery)
	defer tick.Stop()
	var seen commits
	for {
		st, now := m.node.State(), time.Now()
		seen.add(st.Index(), now)
		var all []StandbyLag
		stored := st.Index()
		for _, id := range m.Nodes() {
			if row := st.Node(id); row.Standby() {
				has := m.node.Witness(id).Index
				all = append(all, StandbyLag{id, placeOf(row), seen.ageAfter(has, now)})
				stored = min(stored, has)
			}
		}
		seen.forget(stored)
		m.lags.Store(&all)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// commits remembers when indexes were first seen to be committed, oldest first.
type commits []commit

type commit struct {
	index uint64
	at    time.Time
}

// maxCommits bounds the memory that an absent standby node costs.
const maxCommits = 1024

func (c *commits) add(index uint64, now time.Time) {
	if len(*c) > 0 && (*c)[len(*c)-1].index >= index {
		return
	}
	if len(*c) == maxCommits { // two become one with the older time, which can only overstate a lag
		for i := range maxCommits / 2 {
			(*c)[i] = commit{(*c)[2*i+1].index, (*c)[2*i].at}
		}
		*c = (*c)[:maxCommits/2]
	}
	*c = append(*c, commit{index, now})
}

// ageAfter is the age of the oldest commit after an index, 0 if there is none.
func (c *commits) ageAfter(index uint64, now time.Time) time.Duration {
	for _, one := range *c {
		if one.index > index {
			return now.Sub(one.at)
		}
	}
	return 0
}

// forget drops the commits up to an index.
func (c *commits) forget(index uint64) {
	*c = slices.DeleteFunc(*c, func(one commit) bool { return one.index <= index })
}
