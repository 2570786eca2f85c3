package cluster

import (
	"math/bits"
	"testing"
)

// A model of promotion and fencing, small enough to visit every state. Two operators try to make
// the three standby nodes a new cluster each, and a drill restores a third. Two old voters stop and
// start. Any node restarts, and the line between the sites is cut and repaired, at any time.
// model_sites_test.go has the question of which log the successor continues.

const (
	standbyNodes = 3
	oldNodes     = 2
	successors   = 2
)

// succession is one state.
type succession struct {
	accepted [standbyNodes]uint8 // the successor that a node has accepted, from 1; 0: none
	accepts  [successors]uint8   // the nodes whose acceptance an operator has heard of
	born     uint8               // a bit for each successor that exists
	cut      bool

	// A bit for each old node.
	serving, fenced uint8
	told            uint8 // it has ever seen the fence, or started while it could have
}

// successionRules are the protocol. Each field is a planted mistake.
type successionRules struct {
	forgetful   bool // a restart loses an acceptance
	changesMind bool // a node accepts a second successor
	minority    bool // one acceptance is enough
	fenceInRAM  bool // a restart loses the fence
	startsBlind bool // an old node serves without asking the standby nodes
	drillFences bool // a restore fences without being told to
}

func (r successionRules) steps(s succession, emit func(succession)) {
	next := s
	next.cut = !s.cut
	emit(next)
	for op := range successors {
		r.promote(s, op, emit)
	}
	for n := range standbyNodes {
		if r.forgetful {
			next := s
			next.accepted[n] = 0
			emit(next)
		}
	}
	for n := range oldNodes {
		r.oldNode(s, 1<<n, emit)
	}
}

// promote is what an operator's command can do next.
func (r successionRules) promote(s succession, op int, emit func(succession)) {
	id := uint8(op + 1)
	for n := range standbyNodes {
		if s.accepted[n] != 0 && s.accepted[n] != id && !r.changesMind {
			continue
		}
		next := s
		next.accepted[n] = id
		emit(next) // the answer is lost
		next.accepts[op] |= 1 << n
		emit(next)
	}
	if heard := bits.OnesCount8(s.accepts[op]); heard > standbyNodes/2 || r.minority && heard > 0 {
		next := s
		next.born |= 1 << op
		emit(next)
	}
	next := s // the command is interrupted, and repeated
	next.accepts[op] = 0
	emit(next)
}

// oldNode is what can happen to an old voter.
func (r successionRules) oldNode(s succession, node uint8, emit func(succession)) {
	fenced := s
	fenced.serving &^= node
	fenced.fenced |= node
	fenced.told |= node
	// The successor tells the node, or a peer passes the fence on.
	reached := s.born != 0 && !s.cut || s.fenced&^node != 0
	if reached || r.drillFences {
		emit(fenced)
	}
	stopped := s
	stopped.serving &^= node
	if r.fenceInRAM {
		stopped.fenced &^= node
	}
	emit(stopped)
	if (s.serving|s.fenced)&node != 0 {
		return
	}
	started := s
	started.serving |= node
	if s.born != 0 && !s.cut {
		started.told |= node
		if !r.startsBlind {
			started = fenced
		}
	}
	emit(started) // with the line cut, the wait for the standby nodes ends and both sites serve
}

// broken names the promise that a state breaks, "" if none.
func (s succession) broken() string {
	switch {
	case bits.OnesCount8(s.born) > 1:
		return "two successors"
	case s.serving&s.told != 0:
		return "a replaced node serves"
	case s.born == 0 && s.fenced != 0:
		return "fenced without a successor"
	case !s.promotable():
		return "no promotion can succeed"
	}
	return ""
}

// promotable reports whether one of the operators succeeds by repeating the command, once all
// standby nodes are up.
func (s succession) promotable() bool {
	var count [successors + 1]int
	for _, id := range s.accepted {
		count[id]++
	}
	return count[0]+max(count[1], count[2]) > standbyNodes/2
}

func (r successionRules) explore() (broken string, last succession, states int) {
	first := succession{serving: 1<<oldNodes - 1}
	seen := map[succession]bool{first: true}
	for open := []succession{first}; len(open) > 0; open = open[1:] {
		if broken := open[0].broken(); broken != "" {
			return broken, open[0], len(seen)
		}
		r.steps(open[0], func(s succession) {
			if !seen[s] {
				seen[s] = true
				open = append(open, s)
			}
		})
	}
	return "", first, len(seen)
}

func TestModelOfSuccession(t *testing.T) {
	for rules, want := range map[successionRules]string{
		{}:                  "",
		{forgetful: true}:   "two successors",
		{changesMind: true}: "two successors",
		{minority: true}:    "two successors",
		{fenceInRAM: true}:  "a replaced node serves",
		{startsBlind: true}: "a replaced node serves",
		{drillFences: true}: "fenced without a successor",
	} {
		if got, last, states := rules.explore(); got != want {
			t.Errorf("with %+v the model finds %q in %d states, want %q: %+v", rules, got, states, want, last)
		}
	}
}
