package fsm

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// The same histories with a liar among the regions. It makes documents out of what it has heard, and sends any that the format allows,
// under its own name and with its own signatures. It has the key's material only if the primary has given it a replica.

// lie returns a document that the liar makes out of a valid one.
func (w *world) lie(from *modelRegion) *SyncKeys {
	var heard []*SyncKeys
	for _, r := range w.regions {
		if body := w.tell(r); body != nil {
			heard = append(heard, body)
		}
	}
	if len(heard) == 0 {
		return nil
	}
	said := heard[w.r.Intn(len(heard))]
	d := said.Docs[0]
	d.Members, d.Materials, d.Chain = slices.Clone(d.Members), slices.Clone(d.Materials), slices.Clone(d.Chain)
	for range 1 + w.r.Intn(4) {
		w.falsify(from.name, &d)
	}
	if w.r.Intn(3) > 0 && !d.Gone { // signed by the liar, as if it were the primary
		d.Said = w.forge(from.name, &d)
		if w.r.Intn(2) == 0 {
			d.Said.By = said.Region // under a key that is not that region's
		}
	}
	body := &SyncKeys{from.name, from.lab.state().Region().Incarnation(), []KeyDoc{d}}
	if body.check() != nil {
		return nil
	}
	return body
}

// forge returns the statement that a region signs for a document that it has made up.
func (w *world) forge(by string, d *KeyDoc) *Statement {
	for i := range d.Members {
		d.Members[i].Key = w.region(by).lab.state().signingKey(w.region(by).lab.state().region, d.Members[i].Region)
	}
	sum, err := d.digest()
	if err != nil {
		w.t.Fatal(err)
	}
	said := &Statement{By: by, Version: d.Version, Primary: d.Primary, Parties: parties(d.Members), Shared: sum, Materials: len(d.Materials)}
	message, err := said.Message(w.key)
	if err != nil {
		w.t.Fatal(err)
	}
	said.Signature = signature([]byte(by), message)
	return said
}

// falsify changes one thing.
func (w *world) falsify(liar string, d *KeyDoc) {
	numbers := []uint64{0, 1, d.Version.Term + 1, d.Version.Index + 1, uint64(w.time), uint64(w.time) + 1<<40, math.MaxUint64 - 1, math.MaxUint64}
	number := func() uint64 { return numbers[w.r.Intn(len(numbers))] }
	anybody := w.regions[w.r.Intn(len(w.regions))].name
	switch w.r.Intn(14) {
	case 0:
		d.Version.Term = number()
	case 1:
		d.Version.Index = number()
	case 2, 3:
		d.Version.Term++
		d.Version.Index++
	case 4:
		d.Primary = liar
	case 5:
		d.Primary = anybody
	case 6, 7:
		if d.member(liar) == nil {
			set := KeySet{Members: d.Members}
			set.add(Member{Region: liar, Since: number()})
			d.Members = set.Members
		}
	case 8:
		if len(d.Members) > 1 {
			d.Members = slices.Delete(d.Members, 0, 1)
		}
	case 9:
		d.Since = number()
	case 10:
		*d = KeyDoc{Account: d.Account, ID: d.ID, Version: d.Version, Since: d.Since, Gone: true}
	case 11:
		if len(d.Materials) > 0 {
			w.next++
			d.Materials = append(d.Materials, Material{ID: materialID(w.next), Domain: 1, Blob: []byte("false"), State: MaterialNonCurrent, AddedAt: w.time})
			d.Materials[len(d.Materials)-1], d.Materials[0] = d.Materials[0], d.Materials[len(d.Materials)-1]
		}
	case 12:
		if d.Said != nil && !d.Gone {
			link := *d.Said
			link.Version.Term, link.Primary = link.Version.Term+1, liar
			d.Chain = append(d.Chain, link)
		}
	case 13:
		if !d.Gone && len(d.Members) > 0 {
			link := w.forge(liar, d)
			d.Chain = append(d.Chain, *link)
			d.Version.Index++
		}
	}
}

// honest checks that the liar has not caused anything that it must not.
func (w *world) honest() {
	w.t.Helper()
	for _, r := range w.regions {
		k := w.keyOf(r)
		if r.name == w.liar || k == nil || k.Set == nil {
			continue
		}
		if k.Set.Primary == w.liar || k.Set.Member(w.liar) != nil || r.lab.state().Shares(k, w.liar) {
			w.fail("%s takes %s for a member: %+v", r.name, w.liar, k.Set)
		}
		if v := k.Set.Version; v.Index > 1<<20 || v.Term > 1<<40 {
			w.fail("%s believes the version %v", r.name, v)
		}
		if i := slices.IndexFunc(k.Materials, func(m Material) bool { return string(m.Blob) == "false" }); i >= 0 {
			w.fail("%s has false material", r.name)
		}
	}
}

// withLiar runs a history in which d-1 never gets a replica, and lies about the key that the others share. It returns how often d-1 lied.
func (w *world) withLiar(faults bool) (lies int) {
	w.t.Helper()
	w.liar = "d-1"
	liar := w.region(w.liar)
	for range 40 + w.r.Intn(120) {
		if w.r.Intn(3) > 0 {
			w.step(faults)
		} else if body := w.lie(liar); body != nil {
			// Nobody has consented to a replica that the liar asked for.
			if to := w.pick(); to != liar && !w.reborn(to) && w.keyOf(to) != nil {
				w.do(to, body)
				lies++
			}
		}
		w.honest()
	}
	w.settle()
	w.honest()
	return lies
}

// TestModelWithLiar: the others go on as if the liar was not there.
func TestModelWithLiar(t *testing.T) {
	testutil.OnlyComputes(t)
	lies := 0
	for seed := range modelSeeds(t, 300) {
		w := newWorld(t, seed, "a-1", "b-1", "c-1", "d-1")
		w.trace = append(w.trace, fmt.Sprint("seed ", seed))
		lies += w.withLiar(seed%3 > 0)
	}
	if lies == 0 {
		t.Error("nobody lied")
	}
}

// TestModelFindsLiar: where a guard is missing, the same histories find the damage that the liar does.
func TestModelFindsLiar(t *testing.T) {
	testutil.OnlyComputes(t)
	everybody := func(string) bool { return true }
	for name, missing := range map[string]struct {
		signs  func(string) bool
		verify func(signing, message, s []byte) error
	}{
		"nobody signs":             {func(string) bool { return false }, verifySignature},
		"one region signs nothing": {func(region string) bool { return region != "b-1" }, verifySignature},
		"signatures are unchecked": {everybody, func(_, _, _ []byte) error { return nil }},
	} {
		seen := map[found]int{}
		for seed := range int64(100) {
			func() {
				defer func() {
					if what, ok := recover().(found); ok {
						seen[what[:min(len(what), 40)]]++
					}
				}()
				w := newWorldOf(t, seed, missing.signs, "a-1", "b-1", "c-1", "d-1")
				w.verify, w.hunted = missing.verify, true
				w.withLiar(false)
			}()
		}
		if len(seen) == 0 {
			t.Errorf("%s: the liar is not found out", name)
		}
		t.Logf("%s: %v", name, seen)
	}
}

// TestUpgradingRegionIsToldWhatIsUnproven: the state machine of a region that does not sign yet believes every region. A leader that knows
// signatures is told which versions are unproven, and does not propose them.
func TestUpgradingRegionIsToldWhatIsUnproven(t *testing.T) {
	w := newWorldOf(t, 1, func(region string) bool { return region != "b-1" }, "a-1", "b-1", "c-1", "d-1")
	a, b := w.regions[0], w.regions[1]
	for _, to := range []string{"b-1", "c-1"} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	w.set(a)
	told := w.tell(a)
	st := b.lab.state()
	unproven := func(from string, d KeyDoc) bool {
		st.Verify(&d, verifySignature)
		return st.Unproven(from, st.OtherRegion(from).Incarnation, &d)
	}
	if st.Signs() || unproven("a-1", told.Docs[0]) {
		t.Error("the primary's own news are not believed")
	}
	if unproven("c-1", told.Docs[0]) {
		t.Error("what the primary has signed is not believed of another region")
	}
	taken := told.Docs[0]
	taken.Said, taken.Primary, taken.Version.Term = nil, "c-1", taken.Version.Term+1
	if !unproven("c-1", taken) {
		t.Error("a region of the set makes itself the primary")
	}
	joined := told.Docs[0]
	joined.Said = nil
	joined.Join("d-1", 9)
	if !unproven("d-1", joined) {
		t.Error("a region makes itself a member")
	}
}
