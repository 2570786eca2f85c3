package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// The model check explores histories of several regions with one multi-Region key over the real state machine. Messages between regions lie
// in a bag, from which they are delivered in any order, twice, late or never; regions are restored from older states and forgotten.
// TRENT_MODEL_SEEDS=n explores n histories.

// world has some regions and the messages under way between them.
type world struct {
	t       *testing.T
	r       *rand.Rand
	regions []*modelRegion
	bag     []modelMessage
	key     KeyRef
	next    int // numbers materials
	time    int64
	// lost are the regions that are lost, with the fences by which they are forgotten.
	lost map[string]uint64
	// used are the materials that were ever current in a region that could encrypt.
	used [][]byte
	// last is the newest acknowledged setting of a primary, and its version.
	last        int
	lastVersion SetVersion
	restored    bool
	// together counts how many regions were restored at the same time.
	together map[int]int
	trace    []string
	// liar is a region that keeps to no rule, nil if there is none (mrk_sets_liar_test.go).
	liar string
	// verify checks signatures. With hunted, a violation panics with a found instead of failing the test.
	verify func(signing, message, s []byte) error
	hunted bool
	// asks is set when regions can only go on with a word of their operators.
	asks bool
	// returns says that lost regions can come back (mrk_sets_return_test.go); strayed are the forgotten ones that have. losses counts the
	// regions that were lost.
	returns bool
	strayed map[string]bool
	losses  uint64
	renewed bool
	// apart counts how often two regions have forgotten each other.
	apart int
}

// found is a violation that a model with a planted fault finds.
type found string

type modelRegion struct {
	name string
	lab  *lab
	// highest is the newest version that the region has had in its incarnation.
	highest SetVersion
	saved   *State // to be restored
	// signs says that the region's nodes know signatures, whatever state it is restored from.
	signs bool
}

type modelMessage struct {
	to   string
	body *SyncKeys
}

func (w *world) region(name string) *modelRegion {
	for _, r := range w.regions {
		if r.name == name {
			return r
		}
	}
	return nil
}

func newWorld(t *testing.T, seed int64, names ...string) *world {
	t.Helper()
	return newWorldOf(t, seed, func(string) bool { return true }, names...)
}

// newWorldOf returns a world in which some regions run a version that signs what it says about sets.
func newWorldOf(t *testing.T, seed int64, signs func(name string) bool, names ...string) *world {
	w := &world{t: t, verify: verifySignature, together: map[int]int{}, lost: map[string]uint64{}, strayed: map[string]bool{}, r: rand.New(rand.NewSource(seed)), time: now0, key: KeyRef{account1, "mrk-1"}}
	for i, name := range names {
		r := &modelRegion{name: name, lab: newLab(t)}
		b := initBody()
		b.Region.Name, b.Region.CreatedAt = name, now0+int64(i)
		r.lab.ok(b)
		r.lab.ok(&PutRegionKeys{Keys: RegionKeys{Domain: 1, Transport: RegionPair{[]byte{1}, []byte{1}, 0}, Signing: RegionPair{[]byte(name), []byte{1}, 0}}})
		if signs(name) {
			r.lab.ok(&BeginSigning{})
			r.lab.ok(&BeginAsking{})
		}
		w.regions = append(w.regions, r)
		for _, other := range names {
			if other != name {
				r.lab.ok(w.federate(other, now0+int64(slices.Index(names, other))))
			}
		}
	}
	c := newKey(account1, 1)
	c.Key.ID, c.Key.MultiRegion = w.key.ID, true
	w.next = 1
	w.regions[0].lab.ok(c)
	return w
}

func (w *world) federate(name string, incarnation int64) *PutOtherRegion {
	return &PutOtherRegion{Region: OtherRegion{
		Name: name, ClusterID: name, Incarnation: uint64(incarnation), CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte(name), State: RegionFederated,
	}}
}

// signature stands for a signature of the region's HSM: no other region has the key.
func signature(signing, message []byte) []byte {
	sum := sha256.Sum256(append([]byte("signed by "+string(signing)+": "), message...))
	return sum[:]
}

func verifySignature(signing, message, s []byte) error {
	if !bytes.Equal(signature(signing, message), s) {
		return errors.New("not signed by the region")
	}
	return nil
}

// sign makes a region sign what it has not told yet, as its leader does.
func (w *world) sign(r *modelRegion) {
	w.t.Helper()
	k := w.keyOf(r)
	if k == nil {
		return
	}
	said, err := r.lab.state().ToSign(k)
	if err != nil {
		w.t.Fatal(err)
	}
	if said == nil {
		return
	}
	message, err := said.Message(w.key)
	if err != nil {
		w.t.Fatal(err)
	}
	said.Signature = signature([]byte(r.name), message)
	if res := w.do(r, &SignSets{[]SignedSet{{w.key.Account, w.key.ID, *said}}}); res.Code != OK || r.lab.state().Held(w.keyOf(r)) {
		w.fail("%s cannot sign: %+v", r.name, res)
	}
}

// received returns what a region's leader proposes from a message: the proven part, or, in a region that does not know signatures,
// everything without them.
func (w *world) received(r *modelRegion, b *SyncKeys) *SyncKeys {
	c := &SyncKeys{b.Region, b.Incarnation, slices.Clone(b.Docs)}
	for i := range c.Docs {
		d := &c.Docs[i]
		if r.lab.state().Signs() {
			r.lab.state().Verify(d, w.verify)
			continue
		}
		d.Said, d.Chain, d.Members = nil, nil, slices.Clone(d.Members)
		for j := range d.Members {
			d.Members[j].Key = nil
		}
	}
	return c
}

// do applies a command in a region and notes what must hold of it.
func (w *world) do(r *modelRegion, body Body) Result {
	w.t.Helper()
	w.time++
	if b, ok := body.(*SyncKeys); ok {
		body = w.received(r, b)
	}
	res := r.lab.do(body, w.time)
	what := fmt.Sprintf("%+v", body)
	if b, ok := body.(*SyncKeys); ok {
		d := &b.Docs[0]
		what = fmt.Sprintf("from %s.%d: %v primary %s members %v since %d gone %t creating %t, current %d of %d", b.Region, b.Incarnation%10_000, d.Version, d.Primary, memberNames(d.Members), d.Since, d.Gone, d.Creating, d.Current, len(d.Materials))
	}
	if res.Code == OK {
		w.trace = append(w.trace, fmt.Sprintf("%s: %T %.150s", r.name, body, what))
	}
	w.check()
	return res
}

func (w *world) keyOf(r *modelRegion) *Key { return r.lab.state().Key(w.key.Account, w.key.ID) }

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	if w.hunted {
		panic(found(fmt.Sprintf(format, args...)))
	}
	w.trace = w.trace[max(0, len(w.trace)-60):]
	for _, line := range w.trace {
		w.t.Log(line)
	}
	for _, r := range w.regions {
		if k := w.keyOf(r); k != nil {
			ids := ""
			for _, m := range k.Materials {
				ids += fmt.Sprintf(" %x:%d:%t", m.ID[:4], m.State, m.Present())
			}
			w.t.Logf("%s: materials%s set %+v", r.name, ids, k.Set)
		} else {
			w.t.Logf("%s: no key, end %+v", r.name, r.lab.state().ReplicaEnd(w.key.Account, w.key.ID))
		}
	}
	w.t.Fatalf(format, args...)
}

// leading reports whether the region would accept changes of shared properties.
func (w *world) leading(r *modelRegion) bool {
	k := w.keyOf(r)
	return k != nil && !k.Replica() && !r.lab.state().Unheard() && w.lost[r.name] == 0
}

// check holds the invariants that hold at every moment.
func (w *world) check() {
	w.t.Helper()
	var primaries []*modelRegion
	for _, r := range w.regions {
		if w.leading(r) {
			primaries = append(primaries, r)
		}
		k := w.keyOf(r)
		if k == nil || k.Set == nil {
			r.highest = SetVersion{}
			continue
		}
		if k.Set.Version.Compare(r.highest) < 0 {
			w.fail("%s went back from %v to %v", r.name, r.highest, k.Set.Version)
		}
		r.highest = k.Set.Version
		w.checkMaterial(r, k)
	}
	for i, a := range primaries {
		for _, b := range primaries[:i] {
			if !w.returns || w.federated(a, b) && w.federated(b, a) { // a region that was forgotten while it runs cannot be told
				w.fail("%s and %s are both the primary", a.name, b.name)
			}
		}
	}
}

// checkMaterial: what a region encrypts with can be opened in every other one that has a replica.
func (w *world) checkMaterial(r *modelRegion, k *Key) {
	if w.lost[r.name] != 0 || k.Current < 0 || k.Set.Creating || len(r.lab.state().UnheardOf(k)) > 0 {
		return
	}
	id := k.Materials[k.Current].ID
	if findID(w.used, id) < 0 {
		w.used = append(w.used, id)
	}
	for _, other := range w.regions {
		o := w.keyOf(other)
		if w.lost[other.name] != 0 || o == nil || o.Set == nil || o.Set.Creating || other.lab.state().Unheard() {
			continue
		}
		if (w.strayed[other.name] || w.strayed[r.name]) && (k.Set.Member(other.name) == nil || k.Set.stray(r.name)) {
			continue // one of them is no longer in the set
		}
		if i := findMaterial(o.Materials, id); i < 0 || !o.Materials[i].Present() {
			w.fail("%s encrypts with %x, which %s lacks", r.name, id[:4], other.name)
		}
	}
}

func memberNames(members []Member) (names []string) {
	for _, m := range members {
		names = append(names, fmt.Sprintf("%s:%d:%t", m.Region, m.Since, m.New != nil))
	}
	return names
}

func findID(ids [][]byte, id []byte) int {
	return slices.IndexFunc(ids, func(b []byte) bool { return bytes.Equal(b, id) })
}

// tell returns a region's document about the key, with the material that it can hand out; nil if it has none.
func (w *world) tell(from *modelRegion) *SyncKeys { return w.tellTo(from, "") }

// tellTo returns what a region is told when it asks about the key.
func (w *world) tellTo(from *modelRegion, to string) *SyncKeys {
	w.sign(from)
	st := from.lab.state()
	if k := w.keyOf(from); to != "" && k != nil && k.Set != nil && k.Set.Member(to) == nil {
		if asks := w.region(to); !st.GoneOn(k, to) && !st.WasIn(w.key, to, asks.lab.state().Shown(w.keyOf(asks)), w.verify) {
			return nil
		}
		return &SyncKeys{from.name, st.Region().Incarnation(), []KeyDoc{*st.GoneOnDoc(k)}}
	}
	var d *KeyDoc
	if k := w.keyOf(from); k != nil && k.Set != nil {
		d = st.Doc(k)
		for i := range d.Materials {
			if k.Materials[i].Present() {
				d.Materials[i].Domain, d.Materials[i].Blob = 1, k.Materials[i].Blob
			}
		}
	} else if e := st.ReplicaEnd(w.key.Account, w.key.ID); e != nil {
		d = st.EndDoc(e)
	}
	if d == nil {
		return nil
	}
	return &SyncKeys{from.name, st.Region().Incarnation(), []KeyDoc{*d}}
}

func (w *world) pick() *modelRegion {
	for {
		if r := w.regions[w.r.Intn(len(w.regions))]; w.lost[r.name] == 0 {
			return r
		}
	}
}

// hear makes a region that was restored, or has forgotten another one, hear everything that a region knows. It may break off at any point.
func (w *world) hear(r, from *modelRegion, reliable bool) {
	if w.reborn(r) || w.reborn(from) || !w.federated(r, from) || !w.federated(from, r) {
		return
	}
	gone := func() bool { return !reliable && w.r.Intn(8) == 0 }
	st := r.lab.state()
	if o := from.lab.state().OtherRegion(r.name); o != nil && o.Incarnation < st.Region().Incarnation() {
		w.do(from, &MarkFeed{Region: r.name, Incarnation: st.Region().Incarnation()})
	}
	if gone() {
		return
	}
	forgets, forgot, lives := from.lab.state().Forgets(), []Forgot(nil), from.lab.state().Lives()
	if from.lab.state().Signs() && st.Signs() {
		forgot = st.Outdated(from.name, from.lab.state().Forgotten(), lives)
		forgets = len(forgot)
	}
	asks := r != from && !st.Heard(st.OtherRegion(from.name)) // then the region asks by itself
	if body := w.tellTo(from, r.name); body != nil && (asks || body.Docs[0].Gone || body.Docs[0].member(r.name) != nil) {
		w.do(r, body)
		d := &w.received(r, body).Docs[0]
		if len(r.lab.state().Lacks(d)) > 0 && !r.lab.state().Doubts(from.name, body.Incarnation, d) {
			return // the material was not available
		}
		if r.lab.state().Unheard() && r.lab.state().Doubts(from.name, body.Incarnation, d) {
			// It knows something newer, and this region does not believe it yet, if ever: then it asks its operator.
			if w.asks && reliable {
				w.do(r, &TrustRegion{Name: from.name})
			}
			return
		}
	}
	if gone() {
		return
	}
	w.do(r, &MarkFeed{Region: from.name, Incarnation: from.lab.state().Region().Incarnation(), Heard: true, HeardIn: st.Region().Incarnation(), Forgets: forgets, Forgotten: forgot, Lives: lives})
}

// tend makes a region do what is due in the set. As a leader does, it first checks whether anything is.
func (w *world) tend(r *modelRegion) {
	w.t.Helper()
	k := w.keyOf(r)
	owes := k != nil && r.lab.state().Owes(k)
	if owes && k.Replica() { // a region that would take over asks the others once more
		for _, from := range w.regions {
			if from == r || w.lost[from.name] != 0 || w.reborn(from) || !w.federated(r, from) || !w.federated(from, r) {
				continue
			}
			if body := w.tellTo(from, r.name); body != nil && !body.Docs[0].Gone && body.Docs[0].member(r.name) == nil {
				w.do(r, body)
				if r.lab.state().Doubts(from.name, body.Incarnation, &w.received(r, body).Docs[0]) {
					return
				}
			}
		}
		owes = r.lab.state().Owes(w.keyOf(r))
	}
	if res := w.do(r, &TendKeys{[]KeyRef{w.key}}); owes != (res.Code == OK) {
		w.fail("%s owes the set something: %t; it does it: %+v", r.name, owes, res)
	}
}

// step does one thing at random.
func (w *world) step(faults bool) {
	r := w.pick()
	if w.r.Intn(3) == 0 {
		w.begin(r)
	}
	switch n := w.r.Intn(100); {
	case n < 30:
		w.send(r)
	case n < 65 && len(w.bag) > 0:
		w.deliver()
	case n < 70 && !w.reborn(r):
		w.tend(r)
	case n < 76:
		if to := w.pick(); to.name != w.liar {
			w.addReplica(r, to)
		}
	case n < 82:
		w.do(r, &MovePrimary{w.key, w.pick().name, nil})
	case n < 86:
		w.rotate(r)
	case n < 90:
		w.set(r)
	case n < 93:
		w.deleteReplica(r)
	case n < 96:
		w.hear(r, w.pick(), false)
	case n < 97 && w.r.Intn(2) == 0:
		r.saved = r.lab.state()
	case n < 97:
		for _, r := range w.regions { // a night's backup of all
			r.saved = r.lab.state()
		}
	case n < 98 && faults:
		w.restoreSome(r)
	case n < 99 && faults:
		w.forget(r)
	}
}

// federated reports whether a region is federated with another one.
func (w *world) federated(r, with *modelRegion) bool {
	return r == with || r.knows(with.name).State == RegionFederated
}

// knows returns a region's row about another one, an empty one if they never were federated.
func (r *modelRegion) knows(name string) *OtherRegion {
	if o := r.lab.state().OtherRegion(name); o != nil {
		return o
	}
	return &OtherRegion{Name: name}
}

func (w *world) reborn(r *modelRegion) bool { return r.lab.state().Region().Reborn }

func (w *world) send(from *modelRegion) {
	if body := w.tell(from); body != nil && !w.reborn(from) {
		if to := w.pick(); to != from {
			w.bag = append(w.bag, modelMessage{to.name, body})
		}
	}
}

// deliver delivers a message and keeps it now and then; others are lost.
func (w *world) deliver() {
	i := w.r.Intn(len(w.bag))
	m := w.bag[i]
	if w.r.Intn(5) > 0 {
		w.bag = slices.Delete(w.bag, i, i+1)
	}
	if w.r.Intn(6) == 0 || w.lost[m.to] != 0 || w.reborn(w.region(m.to)) {
		return
	}
	w.do(w.region(m.to), m.body)
}

// set changes a shared setting; once acknowledged it must not be lost.
func (w *world) set(r *modelRegion) {
	days := 90 + len(w.trace)
	if w.do(r, &SetRotation{w.key, Rotation{Enabled: true, PeriodDays: days, NextAt: w.time + 1_000_000}}).Code != OK {
		return
	}
	v := SetVersion{1, 1}
	if k := w.keyOf(r); k.Set != nil {
		v = k.Set.Version
	}
	// What only a lost or forgotten region knew can be missing in one that was restored or has gone its own way.
	if v.Compare(w.lastVersion) < 0 && w.apart == 0 && !(w.returns && w.restored) {
		w.fail("a change acknowledged as %v after %v", v, w.lastVersion)
	}
	w.last, w.lastVersion = days, v
}

func (w *world) deleteReplica(r *modelRegion) {
	k := w.keyOf(r)
	if k == nil || !k.Replica() || k.Set.Creating {
		return
	}
	w.time++
	if w.returns {
		w.time += 7 * dayMillis // that is what it takes
	}
	if w.do(r, &ScheduleDeletion{w.key, w.time, 7}).Code == OK {
		w.do(r, &DeleteKey{w.key, w.keyOf(r).DeletionAt})
	}
}

// restoreSome restores one region, two at the same time, or all that there are: a whole site from its backups.
func (w *world) restoreSome(r *modelRegion) {
	together := []*modelRegion{r}
	switch w.r.Intn(3) {
	case 1:
		if other := w.pick(); other != r {
			together = append(together, other)
		}
	case 2:
		together = w.regions
	}
	n := 0
	for _, r := range together {
		if r.saved != nil && w.lost[r.name] == 0 && w.restore(r) {
			n++
		}
	}
	w.together[n]++
}

// restore begins a new cluster of a region with an older state. Messages of its earlier incarnation are still under way, and more can
// follow.
func (w *world) restore(r *modelRegion) bool {
	for name := range w.lost {
		if r.saved.OtherRegion(name).State != RegionForgotten {
			return false // the operator would have to forget once more
		}
	}
	if body := w.tell(r); body != nil {
		for _, to := range w.regions {
			if to != r {
				w.bag = append(w.bag, modelMessage{to.name, body})
			}
		}
	}
	born, err := Reincarnate(r.saved, Reincarnation{
		ClusterID: "restored", Server: raft.Server{ID: raft.ServerID(r.name), Address: "host:1"}, Above: r.lab.index,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	r.signs = r.signs || r.lab.state().Signs()
	r.lab, r.highest, r.saved, w.restored = restoredLab(w.t, born), SetVersion{}, nil, true
	w.trace = append(w.trace, r.name+": restored")
	w.check()
	return true
}

// begin has a restored region begin its new incarnation. Until then it tells nobody anything and hears nothing.
func (w *world) begin(r *modelRegion) {
	if region := r.lab.state().Region(); region.Reborn {
		w.do(r, &BeginIncarnation{max(uint64(w.time), region.Incarnation()+1), "restored"})
		if r.signs {
			w.upgrade(r)
		}
	}
}

// forget loses a region for good, two at most, or has another one learn of one that is lost: in any order.
func (w *world) forget(r *modelRegion) {
	if n := len(w.lost); n < 2 && len(w.regions)-n >= 3 && w.r.Intn(3) == 0 {
		w.losses++
		w.lost[r.name] = 1_000_000 * w.losses
		if w.returns { // it has to be told from the incarnation in which a region comes back
			w.time++
			w.lost[r.name] = uint64(w.time)
		}
		w.trace = append(w.trace, r.name+": lost")
		return
	}
	if names := w.unforgotten(r); len(names) > 0 {
		w.do(r, &ForgetRegion{names[0], w.lost[names[0]]})
	}
}

// unforgotten returns the lost regions that a region still has to forget, in the order in which its operator does so. Any order will do,
// unless there are regions that do not sign: these require the order of the fences.
func (w *world) unforgotten(r *modelRegion) (names []string) {
	for _, i := range w.r.Perm(len(w.regions)) {
		name := w.regions[i].name
		if o := r.knows(name); w.lost[name] != 0 && o.State != 0 && (o.State != RegionForgotten || o.Fence < w.lost[name]) {
			names = append(names, name) // by the highest fence
		}
	}
	if slices.ContainsFunc(w.regions, func(r *modelRegion) bool { return !r.lab.state().Signs() }) {
		slices.SortFunc(names, func(a, b string) int { return cmp.Compare(w.lost[a], w.lost[b]) })
	}
	return names
}

// settle delivers everything to every region until nothing changes any more, and then checks the key.
func (w *world) settle() {
	w.t.Helper()
	w.bag = nil
	for _, r := range w.regions {
		w.begin(r)
	}
	for round := range 40 {
		before := w.fingerprint()
		for _, r := range w.regions {
			if w.lost[r.name] != 0 {
				continue
			}
			for _, name := range w.unforgotten(r) {
				w.do(r, &ForgetRegion{name, w.lost[name]})
			}
			if w.returns {
				w.takeBack(r)
			}
			for _, from := range w.regions {
				if from != r && w.lost[from.name] == 0 {
					w.hear(r, from, true)
				}
			}
			w.tend(r)
		}
		if !w.asks && w.fingerprint() == before {
			w.asks = true // a restored region that still waits now is waiting for its operator
			continue
		}
		if w.fingerprint() == before && w.returns && w.renewStray() {
			continue
		}
		if w.fingerprint() == before {
			w.settled()
			return
		}
		if round == 39 {
			w.fail("the regions do not come to an end")
		}
	}
}

func (w *world) fingerprint() (s string) {
	for _, r := range w.regions {
		for o := range r.lab.state().OtherRegions() {
			s += fmt.Sprint(o.Incarnation, o.State, o.Forgets, o.Forgotten, o.HeardIn, o.Lives, o.Trusted)
		}
		s += fmt.Sprint(r.lab.state().Unheard())
		if k := w.keyOf(r); k != nil {
			set := k.Set
			s += fmt.Sprint(r.name, k.Current, len(k.Materials), k.DeletionAt, set != nil)
			if set != nil {
				s += fmt.Sprint(set.Version, set.Primary, set.Creating, set.Updating, set.Members)
			}
		} else {
			s += r.name
			if e := r.lab.state().ReplicaEnd(w.key.Account, w.key.ID); e != nil {
				s += fmt.Sprint(e.Since, e.Seen)
			}
		}
	}
	return s
}

func (w *world) settled() {
	w.t.Helper()
	var holders []*modelRegion
	leader := (*modelRegion)(nil)
	for _, r := range w.regions {
		if w.lost[r.name] != 0 || w.keyOf(r) == nil {
			continue
		}
		holders = append(holders, r)
		if w.leading(r) {
			leader = r
		}
	}
	if len(holders) == 0 {
		return // the region that was lost had the only key
	}
	if leader == nil {
		complete := slices.ContainsFunc(holders, func(r *modelRegion) bool { return !w.keyOf(r).Set.Creating })
		if complete {
			w.fail("nobody is primary")
		}
		return
	}
	lead, members := w.keyOf(leader), 0
	for _, r := range holders {
		k := w.keyOf(r)
		if w.strayed[r.name] && r != leader && (lead.Set == nil || lead.Set.Member(r.name) == nil) {
			continue // the region keeps the key for what it has encrypted, and is in no set any more
		}
		members++
		if r != leader && (k.Set == nil || lead.Set == nil || k.Set.Version != lead.Set.Version || k.Set.Creating || k.Set.Updating != "") {
			w.fail("%s is not where the primary %s is", r.name, leader.name)
		}
		if !sameMaterials(k, lead) {
			w.fail("%s and the primary %s are in the same version, and not the same", r.name, leader.name)
		}
		if k.spreading() >= 0 {
			w.fail("a rotation never ended")
		}
		if lead.Set != nil && lead.Set.Member(r.name) == nil {
			w.fail("%s is not in the set", r.name)
		}
		for _, id := range w.used {
			if i := findMaterial(k.Materials, id); (i < 0 || !k.Materials[i].Present()) && w.losses == 0 && !w.restored {
				w.fail("%s lacks material %x, which was used", r.name, id[:4])
			}
		}
	}
	if lead.Set != nil && len(lead.Set.Members) != members {
		w.fail("the set has %d regions, %d have a key", len(lead.Set.Members), members)
	}
	if w.last != 0 && !w.restored && w.losses == 0 && (lead.Rotation == nil || lead.Rotation.PeriodDays != w.last) {
		w.fail("an acknowledged change is lost: %+v, want %d", lead.Rotation, w.last)
	}
}

// sameMaterials reports whether two regions in the same version have the same materials in the same order, except for those that were kept
// from an earlier incarnation.
func sameMaterials(k, lead *Key) bool {
	if !reflect.DeepEqual(k.Rotation, lead.Rotation) || k.Current != lead.Current || k.OnDemandRotations != lead.OnDemandRotations {
		return false
	}
	for i := range min(len(k.Materials), len(lead.Materials)) {
		if i <= int(lead.Current) && !bytes.Equal(k.Materials[i].ID, lead.Materials[i].ID) {
			return false
		}
	}
	return true
}

// TestEarlierLifeIsHeardNoMore: all regions are restored, and the primary hears from the others while one of them still accepts another
// one's earlier incarnation. The primary leads only once no region does so any more. Otherwise two regions could make different versions
// with the same number.
func TestEarlierLifeIsHeardNoMore(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1")
	a, b, c := w.regions[0], w.regions[1], w.regions[2]
	rotate := func() Result {
		w.next++
		k := w.keyOf(a)
		return w.do(a, &RotateKey{Key: w.key, From: k.Materials[k.Current].ID, Type: RotationOnDemand, Material: Material{
			ID: materialID(w.next), Domain: 1, Blob: fmt.Append(nil, w.next), State: MaterialCurrent, AddedAt: w.time,
		}})
	}
	for _, to := range []string{"b-1", "c-1"} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	for _, r := range w.regions {
		r.saved = r.lab.state()
	}
	if res := rotate(); res.Code != OK {
		t.Fatal(res)
	}
	w.do(b, w.tell(a))
	earlier := w.tell(b) // a version that a makes once more below
	for _, r := range w.regions {
		w.restore(r)
		w.begin(r)
	}
	w.hear(a, c, true)
	w.hear(a, b, true)
	if w.leading(a) || len(a.lab.state().UnheardOf(w.keyOf(a))) == 0 || rotate().Code == OK {
		t.Error("a region leads while another one takes the word of an earlier life")
	}
	w.do(c, earlier)
	w.settle()
	if res := rotate(); res.Code != OK {
		t.Errorf("the regions have heard from each other, and the primary cannot rotate: %+v", res)
	}
	w.settle()
	if a.lab.state().Region().Whole != a.lab.state().Region().Restored {
		t.Error("the region does not know that it has heard all")
	}
	// From now on another region's restore takes nothing from it.
	b.saved = b.lab.state()
	w.restore(b)
	w.begin(b)
	w.hear(b, a, true)
	if !w.leading(a) {
		t.Error("a region that has heard all leads no more, since another one was restored")
	}
	w.settle()
}

func modelSeeds(t *testing.T, otherwise int64) int64 {
	if n, err := strconv.ParseInt(os.Getenv("TRENT_MODEL_SEEDS"), 10, 64); err == nil {
		return n
	}
	return otherwise
}

func TestModelOfSets(t *testing.T) {
	testutil.OnlyComputes(t)
	together := map[int]int{}
	for seed := range modelSeeds(t, 400) {
		w := newWorld(t, seed, "a-1", "b-1", "c-1", "d-1")
		w.trace = append(w.trace, fmt.Sprint("seed ", seed))
		for range 40 + w.r.Intn(160) {
			w.step(seed%3 > 0)
		}
		w.settle()
		for n, times := range w.together {
			together[n] += times
		}
	}
	for n := 1; n <= 4; n++ {
		if together[n] == 0 {
			t.Errorf("no history in which %d regions are restored at the same time: %v", n, together)
		}
	}
}

// TestModelOfMixedVersions: regions that sign what they say about sets and regions that do not know signatures share a key, and are
// upgraded one by one, in any order.
func TestModelOfMixedVersions(t *testing.T) {
	testutil.OnlyComputes(t)
	for seed := range modelSeeds(t, 200) {
		w := newWorldOf(t, seed, func(region string) bool { return seed>>(region[0]-'a')&1 == 1 }, "a-1", "b-1", "c-1", "d-1")
		w.trace = append(w.trace, fmt.Sprint("seed ", seed))
		for range 40 + w.r.Intn(160) {
			if r := w.pick(); seed%32 >= 16 && w.r.Intn(60) == 0 && !r.lab.state().Signs() {
				w.do(r, &BeginSigning{})
			}
			w.step(seed%3 == 0)
		}
		w.settle()
	}
}
