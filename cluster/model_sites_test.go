package cluster

import (
	"cmp"
	"fmt"
	"math/bits"
	"os"
	"testing"
)

// The model of model_test.go with two sites. Node 0 is one site, and the others are the second. A
// leader takes the next step of a switchover in either direction, so every interruption and every
// change of mind is there. Standby nodes and demoted ones read like all others.

const (
	firstSite  uint8 = 0b0001
	secondSite uint8 = 0b1110
)

// siteRules are how a group with sites behaves. Each field is a planted mistake.
type siteRules struct {
	uncommitted bool // nodes without a vote get entries that are not committed
	ownAnswer   bool // a reader without a vote counts its own answer
	atOnce      bool // one change moves all votes
	longestLog  bool // a promotion takes the longest log, whatever its term
	ownLog      bool // a promotion takes the log of the node at which it runs

	found string // what wrong has found
}

// changes are the next steps towards either site. Leadership moves by any election.
func (s *siteRules) changes(leader int, voters uint8) (all []uint8) {
	for _, to := range []uint8{firstSite, secondSite} {
		if s.atOnce && voters != to {
			all = append(all, to)
		}
		for v := range modelNodes {
			gains := has(to, v) && !has(voters, v)
			loses := !has(to, v) && has(voters, v) && to&^voters == 0 && has(to, leader)
			if gains || loses {
				all = append(all, voters^1<<v)
			}
		}
	}
	return all
}

// withholds is the rule of election.go: a node without a vote gets only what is committed.
func (s *siteRules) withholds(w *world, leader, to int, index uint8) bool {
	_, voters := w.config(leader, w.last[leader])
	return s != nil && !s.uncommitted && !has(voters, to) && index > w.commit[leader]
}

func (s *siteRules) countsOwn(r *modelReader, node int) bool {
	return s != nil && s.ownAnswer && int(r.node) == node
}

// wrong reports whether a state breaks a promise of sites.
func (s *siteRules) wrong(m *model, w *world) bool {
	switch {
	case m.stale(w):
		s.found = "stale"
	case w.read.running: // the rest does not depend on the reader
	case m.forked(w):
		s.found = "forked"
	case leaderless(w):
		s.found = "leaderless"
	case s.promotionLoses(w):
		s.found = "lost"
	}
	return s.found != ""
}

// better compares two logs as an election does.
func (w *world) better(a, b int) int {
	return cmp.Or(cmp.Compare(w.lastTerm(a), w.lastTerm(b)), cmp.Compare(w.last[a], w.last[b]))
}

// leaderless reports whether the death of one node leaves nobody who can be elected, although the
// others are a majority of every configuration that one of them has.
func leaderless(w *world) bool {
	for dead := range modelNodes {
		majority, electable := true, false
		for n := range modelNodes {
			if n == dead {
				continue
			}
			_, voters := w.config(n, w.last[n])
			alive, votes := voters&^(1<<dead), 0
			for v := range modelNodes {
				if has(alive, v) && w.better(n, v) >= 0 {
					votes++
				}
			}
			majority = majority && bits.OnesCount8(alive) >= majorityOf(voters)
			electable = electable || has(voters, n) && votes >= majorityOf(voters)
		}
		if majority && !electable {
			return true
		}
	}
	return false
}

// promotionLoses reports whether two nodes of the second site, a majority of it, would continue
// from a log that lacks a committed entry which one of them has stored.
func (s *siteRules) promotionLoses(w *world) bool {
	furthest := 0 // knows all that is committed
	for n := range modelNodes {
		if w.commit[n] > w.commit[furthest] {
			furthest = n
		}
	}
	committed := func(n int) (count uint8) {
		for count < w.commit[furthest] && w.log[n][count] == w.log[furthest][count] {
			count++
		}
		return count
	}
	for at := 1; at < modelNodes; at++ {
		for other := 1; other < modelNodes; other++ {
			keeps := w.better(at, other) >= 0
			if s.longestLog {
				keeps = w.last[at] >= w.last[other]
			}
			if (keeps || s.ownLog) && committed(at) < committed(other) {
				return true
			}
		}
	}
	return false
}

// switchingGroup has some voters and their leader, with an entry of its term committed everywhere.
func switchingGroup(voters uint8, leader int) world {
	w := world{terms: 2, acked: 2, leads: 1 << leader}
	for n := range modelNodes {
		w.log[n][0] = modelEntry{term: 1, kind: kindConfig, voters: voters}
		w.log[n][1] = modelEntry{term: 2, kind: kindNoop}
		w.term[n], w.last[n] = 2, 2
		w.commit[n], w.match[leader][n] = 2, 2
	}
	w.first[leader] = 2
	return w
}

// TestModelOfSites starts at every step of a switchover. No read is stale, no log forks, a majority
// can always elect a leader, and a promotion keeps what its nodes have stored.
func TestModelOfSites(t *testing.T) {
	if testing.Short() {
		t.Skip("only computes")
	}
	most := 40_000
	if os.Getenv("TRENT_MODEL") != "" {
		most = 10_000_000
	}
	for _, c := range []struct {
		rules  siteRules
		voters uint8
		leader int
		want   string
	}{
		{voters: 0b0001},
		{voters: 0b0011},
		{voters: 0b0111},
		{voters: 0b1111},
		{voters: 0b1111, leader: 1},
		{voters: 0b1110, leader: 1},
		{siteRules{uncommitted: true}, 0b1111, 1, "leaderless"},
		{siteRules{ownAnswer: true}, 0b0001, 0, "stale"},
		{siteRules{atOnce: true}, 0b0001, 0, "leaderless"},
		{siteRules{longestLog: true}, 0b1110, 1, "lost"},
		{siteRules{ownLog: true}, 0b0001, 0, "lost"},
	} {
		t.Run(fmt.Sprintf("%04b led by %d, planted %q", c.voters, c.leader, c.want), func(t *testing.T) {
			m, bound := model{nodes: modelNodes, log: modelLog, terms: 3, recheck: true, sites: &c.rules}, most
			if c.want != "" {
				bound = max(most, 2_000_000)
			}
			wrong, states := m.explore(t, switchingGroup(c.voters, c.leader), bound)
			t.Logf("%d states", states)
			if c.rules.found != c.want || (wrong != nil) != (c.want != "") {
				t.Errorf("with %+v the model finds %q, want %q: %v", c.rules, c.rules.found, c.want, wrong)
			}
		})
	}
}
