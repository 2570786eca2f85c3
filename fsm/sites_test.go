package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

func goldenSiteBodies() []Body {
	node := newNode(2)
	node.JoinedAt, node.Version = 1035, 36
	return []Body{
		&PlaceNode{"node-2", "kms2", "dc2"},
		&AdmitPlacedNode{AdmitNode{tokenDigest(1), tokenDigest(2), node}, Placement{"kms2", "dc2", true}},
		&SetVotingSites{[]string{"dc2", "dc3"}},
	}
}

func TestSites(t *testing.T) {
	l := newRegion(t)
	want := func(after, placements string) {
		t.Helper()
		var got []string
		for n := range l.state().Nodes() {
			got = append(got, fmt.Sprint(*n.Placement))
		}
		if strings.Join(got, "") != placements {
			t.Errorf("placements after %s = %v, want %s", after, got, placements)
		}
	}
	configure := func(ids ...int) { // by an entry, which a history keeps
		l.index++
		entry := &raft.Log{Index: l.index, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers(ids...))}
		l.log = append(l.log, entry)
		l.fsm.Apply(entry)
	}
	configure(1)
	l.refused(&PlaceNode{"node-1", "one", "a"}, now0, Conflict, "the node does not belong to the region")
	l.ok(&PutNode{newNode(1)})
	l.refused(&SetVotingSites{[]string{"a"}}, now0, Conflict, "a node has not reported its site")
	l.ok(&PlaceNode{"node-1", "one", "a"})

	l.ok(joinToken(7, day))
	l.ok(joinToken(8, day))
	l.refused(&AdmitPlacedNode{*admit(2, 7, 1), Placement{"two", "a", true}}, now0, Conflict, refusedVotingSite)
	l.refused(&AdmitPlacedNode{*admit(2, 9, 1), Placement{"two", "b", true}}, now0, Conflict, RefusedToken)
	l.ok(&AdmitPlacedNode{*admit(2, 7, 1), Placement{"two", "b", true}})
	l.refused(&AdmitPlacedNode{*admit(3, 8, 1), Placement{"three", "b", false}}, now0, Conflict, refusedStandbySite)
	l.refused(&SetVotingSites{[]string{"b"}}, now0, Conflict, "no node would vote") // admitted only
	configure(1, 2)

	l.ok(admit(2, 7, 1))
	l.ok(&PutNode{newNode(2)})
	want("commands that know no sites", "{one a false}{two b true}")
	l.refused(&PlaceNode{"node-1", "one", "b"}, now0, Conflict, refusedStandbySite)
	l.refused(&PlaceNode{"node-2", "two", "a"}, now0, Conflict, refusedVotingSite)
	l.ok(&PlaceNode{"node-2", "second", "c"})
	want("PlaceNode", "{one a false}{second c true}")

	l.refused(&SetVotingSites{[]string{"b"}}, now0, Conflict, "no node would vote")
	l.ok(&SetVotingSites{[]string{"a", "c"}})
	want("SetVotingSites(a, c)", "{one a false}{second c false}")
	l.ok(&SetVotingSites{[]string{"c"}})
	want("SetVotingSites(c)", "{one a true}{second c false}")

	reborn, err := Reincarnate(l.state(), Reincarnation{ClusterID: "new", Server: raft.Server{ID: "node-1", Address: "host:1"}})
	if err != nil || reborn.Node("node-1").Standby() {
		t.Errorf("Reincarnate on a standby node = %v, or the node is still a standby; want a voter", err)
	}
}
