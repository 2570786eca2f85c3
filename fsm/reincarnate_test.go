package fsm

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// TestReincarnateKeepsTheRest compares every row of a state with that of the state which a new cluster begins with. Only what belongs to the
// nodes of the old cluster differs.
func TestReincarnateKeepsTheRest(t *testing.T) {
	var regions []*lab
	for seed := range int64(6) {
		l, _ := randomLog(t, seed, 250, seed%2 == 1)
		regions = append(regions, l)
	}
	destroying := newRotated(t)
	destroying.ok(&PutRecoveryKey{RecoveryKey{Name: "recovery-1", Public: []byte{1}, From: 1}, []WrappedVersion{{1, []byte{1}}}})
	destroying.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2", "recovery-1"), Destroy: true})
	regions = append(regions, destroying)
	waiting := newRotated(t)
	waiting.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2"), Destroy: true})
	waiting.ok(&AdvanceRotation{2, RotationRewrapping})
	waiting.ok(rewrapAll(waiting.state(), 2))
	waiting.ok(&AdvanceRotation{2, RotationDestroying})
	regions = append(regions, waiting)

	for i, l := range regions {
		s, self := l.state(), []string{"node-1", "node-new"}[i%2]
		server := raft.Server{ID: raft.ServerID(self), Address: "host:9"}
		born, err := Reincarnate(s, Reincarnation{ClusterID: "cluster-9", Server: server})
		if err != nil {
			t.Fatal(err)
		}
		index, cfg := born.Config()
		if born.Index() != 1<<32 || index != born.Index() || !slices.Equal(cfg.Servers, []raft.Server{server}) || born.Now() != s.Now() || born.Quotas() != s.Quotas() {
			t.Errorf("region %d: index %d, configuration %d %v, time %d", i, born.Index(), index, cfg, born.Now())
		}
		region := *s.Region()
		region.ClusterID, region.Restored, region.Reborn = "cluster-9", s.Region().Incarnation()+1, true
		if !bytes.Equal(encoded(t, born.Region()), encoded(t, &region)) {
			t.Errorf("region %d: %+v, want %+v", i, *born.Region(), region)
		}
		removed := map[string]bool{}
		for r := range from[RemovedNode](&s.view, tableRemovedNodes, indexID, nil) {
			removed[r.ID] = true
		}
		for n := range s.Nodes() {
			removed[n.ID] = true
		}
		_, cfg = s.Config()
		for _, server := range cfg.Servers {
			removed[string(server.ID)] = true
		}
		delete(removed, self)
		for _, section := range sections() {
			was, is := rowsOf(t, &section, s), rowsOf(t, &section, born)
			switch section.name {
			case "region", tableDomainKeys, tableRotations, tableRemovedNodes:
			case tableAuthorities:
				if a := s.ListenerAuthority(); born.Authority() != nil || len(is) != min(len(was), 1) ||
					a != nil && born.ListenerAuthority().Version != a.Version {
					t.Errorf("region %d: %d of %d authorities are left, want the listeners' alone", i, len(is), len(was))
				}
			case tableNodes, tableJoinTokens:
				if len(is) > 0 {
					t.Errorf("region %d: %d rows are left of %s", i, len(is), section.name)
				}
			default:
				if !slices.EqualFunc(was, is, bytes.Equal) {
					t.Errorf("region %d: %s has changed", i, section.name)
				}
			}
		}
		var refused []string
		for r := range from[RemovedNode](&born.view, tableRemovedNodes, indexID, nil) {
			refused = append(refused, r.ID)
		}
		if !slices.Equal(refused, slices.Sorted(maps.Keys(removed))) {
			t.Errorf("region %d: refuses the nodes %v, want %v", i, refused, removed)
		}
		for d := range s.DomainKeys() {
			want := *d
			want.Wrapped = nil
			for _, w := range d.Wrapped {
				if s.RecoveryKey(w.NodeID) != nil {
					want.Wrapped = append(want.Wrapped, w)
				}
			}
			if got := born.DomainKey(d.Version); !bytes.Equal(encoded(t, got), encoded(t, &want)) {
				t.Errorf("region %d: domain key %+v, want %+v", i, *got, want)
			}
		}
		if r := s.DomainRotation(); r != nil {
			want := *r
			if want.Phase == RotationDestroying {
				want.Pending = []PendingNode{{NodeID: self}}
			}
			if got := born.DomainRotation(); !bytes.Equal(encoded(t, got), encoded(t, &want)) {
				t.Errorf("region %d: rotation %+v, want %+v", i, *got, want)
			}
		}
	}
}

// rowsOf returns the encoded rows of a table.
func rowsOf(t *testing.T, section *section, s *State) (all [][]byte) {
	t.Helper()
	section.rows(s, func(row any) bool {
		all = append(all, encoded(t, row))
		return true
	})
	return all
}

func encoded(t *testing.T, row any) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := marshalTo(&b, row); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestReincarnateRefuses(t *testing.T) {
	s := newRegion(t).state()
	d := newDraft(nil, s)
	if err := d.tables.insert(tableKeys, &Key{Account: account1, ID: keyID(1), Current: 5}); err != nil {
		t.Fatal(err)
	}
	damaged := d.commit()
	good := Reincarnation{ClusterID: "cluster-9", Server: raft.Server{ID: "node-1"}}
	for name, c := range map[string]struct {
		s *State
		r Reincarnation
	}{
		"no region":     {emptyState(), good},
		"no cluster id": {s, Reincarnation{Server: good.Server}},
		"no node id":    {s, Reincarnation{ClusterID: good.ClusterID}},
		"a damaged row": {damaged, good},
	} {
		if born, err := Reincarnate(c.s, c.r); err == nil || born != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := Reincarnate(s, good); err != nil {
		t.Error(err)
	}
}
