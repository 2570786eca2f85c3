package fsm

import "testing"

// TestStanding: the newest word that a region has about who leads a set.
func TestStanding(t *testing.T) {
	members := []Member{{Region: "a-1", Since: 1}, {Region: "b-1", Since: 2}}
	said := func(index uint64) *Statement {
		return &Statement{By: "c-1", Version: SetVersion{2, index}, Primary: "a-1"}
	}
	for _, c := range []struct {
		name    string
		set     KeySet
		by      string
		version SetVersion
	}{
		{"nothing was said", KeySet{Primary: "b-1", Version: SetVersion{2, 7}, Members: members}, "b-1", SetVersion{2, 7}},
		{"the region gives the primary away", KeySet{Primary: "b-1", Updating: "b-1", Version: SetVersion{2, 7}, Members: members}, "a-1", SetVersion{2, 7}},
		{"said of this version", KeySet{Primary: "b-1", Version: SetVersion{2, 7}, Said: said(7)}, "c-1", SetVersion{2, 7}},
		{"said of an earlier version", KeySet{Primary: "b-1", Version: SetVersion{2, 7}, Said: said(6)}, "b-1", SetVersion{2, 7}},
		{"a replica that has no version yet", KeySet{Primary: "b-1", Said: said(6)}, "c-1", SetVersion{2, 6}},
		{"a later statement", KeySet{Primary: "b-1", Version: SetVersion{2, 7}, Chain: []Statement{*said(8)}}, "c-1", SetVersion{2, 8}},
		{"a statement of this version", KeySet{Primary: "b-1", Version: SetVersion{2, 7}, Chain: []Statement{*said(7)}}, "b-1", SetVersion{2, 7}},
	} {
		if got := c.set.standing("a-1"); got.By != c.by || got.Version != c.version {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}
