package fsm

import (
	"testing"
)

// TestGoneOn: whom a region tells about a key although the one that asks is not in its set. Nobody else learns of the key.
func TestGoneOn(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1", "d-1", "e-1")
	a, left := w.regions[0], w.regions[2]
	for _, to := range []string{"b-1", left.name} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	w.deleteReplica(left)
	w.settle()
	alone := newKey(account1, 2)
	a.lab.ok(alone)
	w.do(a, &ForgetRegion{"e-1", uint64(w.time)})
	answers := func(what, region string, k *Key, want bool) {
		t.Helper()
		if a.lab.state().GoneOn(k, region) != want {
			t.Errorf("%s: %v", what, !want)
		}
	}
	k := w.keyOf(a)
	answers("a region of the set", "b-1", k, false)
	answers("a region that has left it", left.name, k, true)
	answers("a region that was never in it", "d-1", k, false)
	answers("a region that is forgotten", "e-1", k, false)
	answers("an unknown region", "x-1", k, false)
	answers("a region that has left, about no key", left.name, nil, false)
	answers("a region that has left, about a key of one region", left.name, a.lab.state().Key(account1, alone.Key.ID), false)

	back := w.federate("e-1", w.time)
	back.Was = a.lab.state().OtherRegion("e-1").Version
	w.do(a, back)
	answers("a region that was forgotten and is back", "e-1", k, true)
}

// TestWasIn: a region that this one has never seen in a set is told about the key if it shows the statement of a third one that lists it.
func TestWasIn(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1")
	st := w.regions[0].lab.state()
	const asking = "c-1"
	in := func(region string) Party { return Party{Region: region, Since: 1, Key: st.signingKey(nil, region)} }
	for what, c := range map[string]struct {
		change func(*Statement)
		want   bool
	}{
		"listed":                        {func(*Statement) {}, true},
		"not listed":                    {func(s *Statement) { s.Parties = s.Parties[:1] }, false},
		"a namesake is listed":          {func(s *Statement) { s.Parties[1].Key = in("b-1").Key }, false},
		"listed without a key":          {func(s *Statement) { s.Parties[1].Key = nil }, false},
		"by the asking region itself":   {func(s *Statement) { s.By = asking }, false},
		"by a region that nobody knows": {func(s *Statement) { s.By = "x-1" }, false},
	} {
		shown := &Statement{By: "b-1", Version: SetVersion{1, 2}, Primary: "b-1", Parties: []Party{in("b-1"), in(asking)}}
		c.change(shown)
		message, err := shown.Message(w.key)
		if err != nil {
			t.Fatal(err)
		}
		shown.Signature = signature([]byte(shown.By), message)
		if st.WasIn(w.key, asking, shown, verifySignature) != c.want {
			t.Errorf("%s: %v", what, !c.want)
		}
		if shown.Version.Index++; st.WasIn(w.key, asking, shown, verifySignature) {
			t.Errorf("%s: a changed statement is believed", what)
		}
	}
	if st.WasIn(w.key, asking, nil, verifySignature) {
		t.Error("a region that shows nothing is told")
	}
}

// TestPossibleVersions: however a region's clock is, another one can follow an honest version, and a false one leaves room for later ones.
func TestPossibleVersions(t *testing.T) {
	x := &tx{now: now0}
	most := latest(now0)
	for _, c := range []struct {
		before, next SetVersion
		want         bool
	}{
		{SetVersion{1, 1}, SetVersion{1, 2}, true},
		{SetVersion{1, 1}, SetVersion{most, most}, true},
		{SetVersion{1, 1}, SetVersion{most + 1, 1}, false},
		{SetVersion{1, 1}, SetVersion{1, most + 1}, false},
		{SetVersion{most, most}, SetVersion{most + step, most + step}, true},
		{SetVersion{most, most}, SetVersion{most + step + 1, most}, false},
		{SetVersion{most, most}, SetVersion{most, most + step + 1}, false},
	} {
		if x.possible(c.before, c.next) != c.want {
			t.Errorf("%v after %v: %v", c.next, c.before, !c.want)
		}
	}
}

// TestDropEnds: the end of a replica is forgotten once, and not if it has changed since.
func TestDropEnds(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1")
	a, b := w.regions[0], w.regions[1]
	w.do(a, &AddReplica{w.key, b.name, NewReplica{Policy: policy1}})
	w.settle()
	w.deleteReplica(b)
	end := b.lab.state().ReplicaEnd(w.key.Account, w.key.ID)
	if end == nil {
		t.Fatal("the replica has left no end")
	}
	b.lab.refused(&DropEnds{[]EndRef{{end.Account, end.ID, end.ChangedAt - 1}}}, w.time, Conflict, "nothing to forget")
	b.lab.ok(&DropEnds{[]EndRef{{end.Account, end.ID, end.ChangedAt}}})
	if b.lab.state().ReplicaEnd(w.key.Account, w.key.ID) != nil {
		t.Error("the end is still there")
	}
}
