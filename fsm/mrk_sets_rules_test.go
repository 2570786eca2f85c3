package fsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// scene is region b with a replica of a key that a leads and c has too, and the next version as a reports it. Its rows are written directly,
// so that each condition of a rule can decide alone, which it seldom does in the models' histories.
type scene struct {
	*State
	t     *testing.T
	empty *State
	setup func()
	ask   func() any

	b    Region
	a, c OtherRegion
	k    Key
	set  KeySet
	d    KeyDoc
	rows []change
	m    *merge
}

func newScene(t *testing.T) *scene { return &scene{t: t, empty: newRegion(t).state()} }

// rule begins a question, and checks its answer after setup.
func (s *scene) rule(want any, ask func() any, setup func()) {
	s.t.Helper()
	s.setup, s.ask = setup, ask
	s.gives(want, asItIs)
}

func asItIs() {}

// gives checks the answer, as it is printed, after each of the changes alone.
func (s *scene) gives(want any, changes ...func()) {
	s.t.Helper()
	for i, alter := range changes {
		s.b = Region{Name: "b", CreatedAt: 5, Signs: true, Keys: &RegionKeys{Signing: RegionPair{Public: []byte("b")}}}
		s.a = OtherRegion{Name: "a", Incarnation: 5, Signing: []byte("a"), State: RegionFederated}
		s.c = OtherRegion{Name: "c", Incarnation: 5, Signing: []byte("c"), State: RegionFederated}
		s.set = KeySet{Primary: "a", Replica: true, Version: SetVersion{2, 7}, Members: []Member{{Region: "a", Since: 1}, {Region: "b", Since: 2}, {Region: "c", Since: 3}}}
		s.k, s.rows = newKey(account1, 1).Key, nil
		s.k.MultiRegion, s.k.Set = true, &s.set
		s.d = *s.empty.Doc(&s.k)
		s.d.Since, s.d.Version.Index = 1, 8
		s.setup()
		alter()
		d := newDraft(nil, s.empty)
		d.region = &s.b
		for _, c := range append(s.rows, change{tableOtherRegions, &s.a, false}, change{tableOtherRegions, &s.c, false}, change{tableKeys, &s.k, false}) {
			if err := d.tables.insert(c.table, c.row); err != nil {
				s.t.Fatal(err)
			}
		}
		s.State = d.commit()
		s.m = &merge{tx: s.rehearsal(), from: &s.a}
		if got := fmt.Sprint(s.ask()); got != fmt.Sprint(want) {
			s.t.Errorf("change %d: %s, want %v", i+1, got, want)
		}
	}
}

func to[T any](p *T, v T) func() { return func() { *p = v } }
func spaced(all ...any) string   { return strings.TrimSpace(fmt.Sprintln(all...)) }
func signerOf(region string) []byte {
	sum := sha256.Sum256([]byte(region))
	return sum[:]
}

func (s *scene) says(by, primary string, term, index uint64) *Statement {
	return &Statement{By: by, Primary: primary, Version: SetVersion{term, index}, Parties: parties(s.set.Members), Signature: []byte(by)}
}
func (s *scene) leading()  { s.set.Primary, s.set.Replica = "b", false }
func (s *scene) keyless()  { s.k.ID = keyID(2) }
func (s *scene) unlisted() { s.d.Members = slices.Delete(s.d.Members, 1, 2) }
func (s *scene) lose() {
	s.a.State, s.a.Fence, s.c.Forgets, s.c.Forgotten = RegionForgotten, 9, 1, []Forgot{{"a", 9}}
}
func (s *scene) material(state MaterialState) {
	s.k.Materials = append(s.k.Materials, Material{ID: []byte{2}, State: state})
}

func TestWhichStatementsFollow(t *testing.T) {
	s := newScene(t)
	var at, next Statement
	says := func(by, primary string, term uint64) func() { return func() { next = *s.says(by, primary, term, 8) } }
	follows := func() any { return s.m.follows(&s.set, &at, &next) }
	s.rule(true, follows, func() { at, next = *s.says("c", "a", 2, 7), *s.says("a", "a", 2, 8) })
	s.gives(true, says("a", "c", 3), says("c", "c", 3), func() { next.Version.Term, next.Signature = 4, nil })
	s.gives(false, says("a", "c", 2), says("a", "a", 3), says("a", "a", 4), says("a", "x", 3), says("x", "a", 2), says("c", "a", 2), says("c", "b", 3), says("c", "c", 5))
	s.gives(false, to(&next.Version.Index, 7), to(&next.Version.Index, 1<<60), func() { next.Version.Term, next.Signature = 0, nil }, func() { at.Parties[0].Key = signerOf("x") })
	// Only the heir follows a lost primary.
	s.rule(true, follows, func() { s.lose(); at, next = *s.says("a", "a", 2, 7), *s.says("b", "b", 9, 8) })
	s.gives(true, to(&s.a.State, RegionFederated))
	s.gives(false, says("b", "b", 10), says("b", "b", 2), says("b", "c", 9), says("c", "c", 9))
	s.rule(true, func() any { return s.m.inherited(&s.set, s.says("a", "a", 2, 7), "b") }, to(&s.a.Fence, 3))
	s.gives(false, to(&s.a.Fence, 2), func() { s.set.Members = s.set.Members[:1] })
	s.rule(true, func() any { return s.m.lost(&s.set, &at) }, func() { at, s.c.Fence, s.set.Members[0].Gone = *s.says("c", "a", 2, 7), 3, true })
	s.gives(false, to(&s.c.Fence, 2), to(&at.By, "x"), to(&at.Parties, nil), to(&s.set.Members, nil), func() { s.set.Members[0].Gone = false }, func() { at.Parties[0].Since++ })

	// A superseded statement is kept if others need it to follow.
	s.rule("1 true", func() any { s.set.supersede("a"); return spaced(len(s.set.Chain), s.set.Said == nil) }, func() {
		at, s.set.Said, s.set.Chain = *s.says("a", "a", 1, 6), &at, []Statement{*s.says("c", "a", 1, 5)}
	})
	s.gives("2 true", to(&at.By, "c"), func() { at.By, at.Primary = "c", "c" }, func() { s.set.Chain[0].Primary = "c" }, func() { s.set.Chain[0].Version.Term = 0 })
	s.gives("1 true", to(&at.Version.Term, 2), func() { at.By, at.Signature = "c", nil }, func() { at.By, at.Version.Index = "c", 5 })
	s.gives("1 false", to(&at.Version, SetVersion{2, 7}), to(&s.set.Version, SetVersion{}))
	s.gives(spaced(maxChain, true), to(&s.set.Chain, make([]Statement, maxChain)))

	s.rule(true, func() any { return s.Doubts("a", 5, &s.d) }, func() { s.set.Said = s.says("a", "a", 2, 7) })
	s.gives(false, s.keyless, s.lose, to(&s.b.Signs, false), to(&s.k.MultiRegion, false), to(&s.d.Gone, true), to(&s.d.Creating, true), to(&s.d.Version.Index, 7), to(&s.a.Trusted, 5), to(&s.set.Said, nil))
	s.gives(true, s.unlisted, to(&s.a.Trusted, 4), func() { s.set.Chain, s.set.Said = []Statement{*s.set.Said}, nil })
	s.rule(true, func() any { ok, _ := s.m.believes(&s.set, &s.d); return ok }, func() {
		next, s.d.Said, s.set.Said, s.set.Version = *s.says("a", "a", 2, 8), &next, s.says("a", "a", 2, 8), SetVersion{}
	})
	s.gives(false, to(&next.By, "c"), to(&next.Primary, "c"), to(&next.Version.Index, 7), to(&s.set.Version, SetVersion{2, 8}))
}

func TestWhoTakesOverASet(t *testing.T) {
	s := newScene(t)
	var at Statement
	s.rule("[a b c]", func() any { return slices.Collect(s.m.heirs(&s.set, &at)) }, func() { at = *s.says("a", "a", 2, 7) })
	s.gives("[b c a]", func() { at.Parties[0].New = true })
	s.gives("[b c]", s.lose, to(&s.a.Name, "x"), func() { at.Parties[0].Left = true }, func() { at.Parties[0].Key = signerOf("x") }, func() { s.set.Members[0].Gone = true })
	s.gives("[a c]", func() { s.set.Members[1].Since = 0 })
	s.rule(true, func() any { return s.m.vacant(&s.set, &at) }, func() {
		s.lose()
		at, s.a.State, s.set.Members[0].Gone = *s.says("c", "a", 2, 7), RegionFederated, true
	})
	s.gives(false, to(&s.set.Members, nil), to(&at.Version.Term, 9), to(&s.a.Name, "x"), to(&s.c.Forgotten, []Forgot{{"a", 8}}))
	s.gives(true, to(&s.c.Forgotten, nil), func() { s.a.Fence, s.c.State = 0, RegionForgotten }, func() { s.c.State, s.c.Forgotten[0].Fence = RegionPending, 8 })
	tends := func() any {
		return spaced(s.Owes(&s.k), s.m.tend(&s.k), s.set.Primary+s.set.Updating, s.set.Version, s.set.SpreadSince, len(s.set.Left))
	}
	s.rule("true true b {9 9} {9 8} 0", tends, s.lose)
	s.gives("true true b {9 9} {9 8} 0", to(&s.set.Updating, "a"), to(&s.a.State, RegionPending))
	s.gives("true true b {9 10} {9 8} 1", func() { s.set.Members[2].Gone = true })
	s.gives("false false a {2 7} {0 0} 0", to(&s.set.Creating, true), to(&s.b.Restored, 6), to(&s.c.Forgets, 0), to(&s.a.State, RegionFederated))

	// A key that its set has left behind is led again only in an incarnation after the loss, and by the earliest such.
	s.rule(true, func() any { return s.m.strayLeads(s.set.standing("b")) }, func() { s.lose(); s.b.Restored, s.b.Whole = 10, 10 })
	s.gives(false, to(&s.a.Name, "x"), to(&s.a.Fence, 0), to(&s.a.Fence, 10), to(&s.b.Whole, 0), to(&s.a.State, RegionFederated))
	s.gives(true, func() { s.a.State, s.b.Asks = RegionFederated, true })
	s.rule(true, func() any { return s.LeavesTo(&s.k, "c", &s.d) }, func() {
		s.a.Fence, s.c.Incarnation, s.b.Restored, s.d.Version.Index, s.set.Members[1].Since, s.d.Members[2].Since = 9, 10, 11, 7, 0, 0
	})
	s.gives(false, to(&s.c.Incarnation, 9), to(&s.c.Incarnation, 11), to(&s.c.Name, "x"), to(&s.a.Name, "x"), to(&s.d.Members, nil), to(&s.d.Version.Index, 8))
	s.gives(false, func() { s.set.Members[1].Since = 2 }, func() { s.d.Members[2].Since = 3 })
}

func TestSteppingDown(t *testing.T) {
	s := newScene(t)
	left := func() { s.d.Chain = []Statement{{Parties: []Party{{Region: "b", Left: true}}}} }
	s.rule(spaced("true a 0 3", MaterialNonCurrent, now0+7*day), func() any {
		return spaced(s.m.stepDown(&s.k, &s.d), s.set.Primary, s.set.Member("b").Since, len(s.set.Members), s.k.Materials[1].State, s.k.DeletionAt)
	}, func() {
		s.leading()
		s.material(MaterialSpreading)
		s.a.Trusted, s.k.PendingWindowDays, s.d.Members[1].Key = 5, 7, signerOf("x")
	})
	s.gives(spaced("true a 2 3", MaterialNonCurrent, now0+7*day), left)
	s.gives(spaced("true a 0 3", MaterialNonCurrent, 1), to(&s.k.DeletionAt, 1))
	s.gives(spaced("true a 0 3", MaterialNonCurrent, 0), to(&s.k.PendingWindowDays, 0))
	s.gives(spaced("false b 2 3", MaterialSpreading, 0), to(&s.a.Trusted, 0), to(&s.b.Signs, false), to(&s.d.Gone, true), to(&s.d.Primary, "b"), to(&s.d.Version.Index, 7), to(&s.d.Version.Index, 1<<60))
	s.rule(true, func() any { return s.deposes(&s.b, &s.set, &s.d) }, s.unlisted)
	s.gives(false, left, func() { s.d.Join("b", 2) })
	s.gives(true, func() { left(); s.d.Chain[0].Parties[0].Left = false }, func() { left(); s.d.Chain[0].Parties[0].Region = "c" })
	s.rule(true, func() any { return s.m.resigns(&s.set, &s.d) }, func() { s.d.Chain = []Statement{*s.says("a", "a", 2, 8)} })
	s.gives(false, to(&s.d.Primary, "c"), to(&s.d.Version.Index, 9), func() { s.d.Chain[0].By = "c" })
}

func TestWhatAReportChanges(t *testing.T) {
	s := newScene(t)
	lacking := func() { s.d.Materials[0].ID = []byte{9} }
	s.rule("true true", func() any { return spaced(s.Wants("a", 5, &s.d), s.News("a", 5, &s.d)) }, asItIs)
	s.gives("false false", lacking, s.lose, to(&s.k.MultiRegion, false), to(&s.d.Creating, true), to(&s.d.Version.Index, 7), to(&s.a.Incarnation, 6), to(&s.k.Set, nil))
	s.gives("false false", func() { s.d.Materials[0] = Material{ID: []byte{9}, Domain: 2, Blob: []byte{1}} }, func() { s.d.Gone, s.d.Since = true, 9 }, func() { s.d.Gone, s.set.Members[0].Gone = true, true })
	s.rule(true, func() any { return s.Wants("a", 5, &s.d) }, asItIs)
	s.gives(false, to(&s.d.Spec, "x"), to(&s.d.Usage, "x"), to(&s.d.Origin, "x"))
	s.rule("[[9]]", func() any { return s.Lacks(&s.d) }, lacking)
	s.gives("[[9]]", to(&s.k.Materials, []Material{{ID: []byte{9}}}))
	s.gives("[]", s.keyless, s.unlisted, to(&s.d.Gone, true), to(&s.d.Origin, originExternal), to(&s.k.MultiRegion, false), to(&s.d.Version.Index, 7))

	// Only imported material that never encrypted is dropped. Its expiry and description are each region's own.
	s.rule("2 0", func() any { all, _ := s.m.takeMaterials(&s.k, &s.d); return spaced(len(all), len(s.m.events)) }, func() { s.material(MaterialPendingRotation) })
	s.gives("1 1", to(&s.d.Origin, originExternal))
	s.gives(spaced(MaxMaterials, 0), func() { s.d.Materials = slices.Repeat(s.d.Materials, MaxMaterials) })
	own := Material{ID: []byte{1}, Expires: true, ExpiresAt: 4, Description: "own"}
	s.rule([]Material{own}, func() any { all, _ := s.m.takeMaterials(&s.k, &s.d); return all }, func() {
		s.d.Origin, s.k.Materials, s.d.Materials = originExternal, []Material{own}, []Material{{ID: own.ID, Domain: 1, Blob: []byte{1}, ExpiresAt: 3, Description: "theirs"}}
	})
	s.gives([]Material{{ID: own.ID}}, func() { s.k.Materials, s.k.Current = nil, -1 })
	s.gives([]Material{own, {ID: []byte{2}, State: MaterialNonCurrent}}, func() { s.material(MaterialCurrent) })
	known := Member{Region: "c", Since: 3, Acked: SetVersion{1, 1}, AckedIn: 5, Holding: []byte{1}, Gone: true}
	s.rule(known, func() any { s.m.adopt(&s.k, &s.d); return s.set.Members[2] }, func() { s.set.Members[2] = known })
	s.gives(Member{Region: "c", Since: 8}, func() { s.d.Members[2].Since = 8 })

	// A region that had left comes back with the same key only.
	status := func() any { return spaced(s.m.status(&s.k, &s.d), s.set.Version, s.set.regions()) }
	s.rule("true {2 8} [a b c]", status, func() {
		s.leading()
		s.set.Members, s.d.Version.Index, s.set.Left = s.set.Members[1:], 7, []Party{{Region: "a", Since: 1, Key: signerOf("a")}}
	})
	s.gives("false {2 7} [b c]", to(&s.d.Version.Index, 8), to(&s.d.Members, nil), to(&s.d.Creating, true), to(&s.d.Gone, true), to(&s.d.Since, 2), to(&s.a.Fence, 1),
		to(&s.a.Signing, nil), to(&s.b.Restored, 6), to(&s.set.Primary, "c"), to(&s.set.Left, []Party{{Region: "c", Since: 1, Key: signerOf("a")}}))
	s.rule("true {3 8} [a b c]", status, func() { s.set.Updating, s.d.Gone, s.d.Version.Index, s.set.Members[0].Gone = "a", true, 7, true })
	s.gives("false {2 7} [a b c]", to(&s.d.Version.Index, 6), to(&s.set.Updating, "c"))
	// An acknowledgement is news once.
	s.rule("false false", func() any { return spaced(s.m.status(&s.k, &s.d), s.m.status(&s.k, &s.d)) }, func() {
		s.leading()
		s.material(MaterialSpreading)
		s.set.Members[0].Acked, s.set.Members[0].AckedIn, s.d.Holding = s.d.Version, 5, []byte{1}
	})
	s.gives("true false", to(&s.a.Incarnation, 6), to(&s.d.Version.Index, 9), to(&s.k.Origin, originExternal))
	s.gives("false false", func() { s.a.Incarnation, s.d.Creating = 6, true }, func() { s.a.Incarnation, s.d.Since = 6, 9 })

	s.rule(false, func() any { return s.k.Unsettled() }, s.leading)
	s.gives(true, to(&s.set.Creating, true), to(&s.set.Updating, "a"), to(&s.k.PendingWindowDays, 7), func() { s.material(MaterialSpreading) }, func() { s.material(MaterialPendingRotation) })
	s.gives(false, func() { s.k.PendingWindowDays, s.k.DeletionAt = 7, 1 }, func() { s.material(MaterialPendingRotation); s.k.PendingWindowDays, s.set.Replica = 7, true })
}

func TestWhichSignaturesCount(t *testing.T) {
	s := newScene(t)
	var said Statement
	s.rule(true, func() any { return s.set.attests(&s.d) }, func() { s.d.Version.Index, s.d.Said = 7, s.says("a", "a", 2, 7) })
	s.gives(true, to(&s.set.Said, &Statement{}))
	s.gives(false, to(&s.d.Said, nil), to(&s.d.Version.Index, 8), to(&s.d.Primary, "c"), to(&s.d.Gone, true), to(&s.d.Creating, true), func() { s.set.Said = s.d.Said })
	s.gives(false, func() { s.d.Members[0].Since++ }, func() { s.d.Members[0].Region = "x" }, func() { s.d.Version, s.set.Version = SetVersion{}, SetVersion{} })
	s.rule("true 1", func() any {
		s.Verify(&s.d, func(signing, _, signature []byte) error {
			if string(signing) != string(signature) {
				return errors.New("another signature")
			}
			return nil
		})
		return spaced(s.d.Said != nil, len(s.d.Chain))
	}, func() {
		s.d.Version.Index, s.d.Chain = 9, []Statement{*s.says("b", "a", 2, 8)}
		s.d.Said, _ = s.d.Stated("a")
		s.d.Said.Signature = []byte("a")
	})
	s.gives("true 1", s.keyless, func() { s.d.Chain[0].Primary = "c" })
	s.gives("true 0", to(&s.b.Keys, nil), to(&s.set.Version.Index, 8), to(&s.set.Version.Index, 9), func() { s.keyless(); s.d.Chain[0].Primary = "c" })
	s.gives("false 1", to(&s.a.Signing, []byte("x")), to(&s.a.Name, "x"), to(&s.d.OnDemand, 1), func() { s.d.Said.Materials++ }, func() { s.d.Said.Parties[0].New = true })
	s.gives("false 0", to(&s.set.Version.Index, 10), func() { s.set.Version, s.set.Said = s.d.Version, s.d.Said })
	s.rule(true, func() any { return applySignSets(s.m.tx, &SignSets{[]SignedSet{{account1, keyID(1), said}}}).ok() }, func() { said = *s.says("b", "a", 2, 7) })
	s.gives(false, s.keyless, to(&s.k.Set, nil), to(&said.By, "a"), to(&said.Primary, "b"), to(&said.Version.Index, 6), to(&s.set.Said, &said))
	s.gives(true, to(&s.set.Said, &Statement{Version: SetVersion{2, 7}}), to(&s.set.Said, &Statement{Signature: []byte{1}}))
	s.rule("true 1", func() any { return spaced(s.Shown(&s.k) != nil, len(s.GoneOnDoc(&s.k).Chain)) }, func() { said, s.set.Said = *s.says("a", "a", 2, 7), &said })
	s.gives("false 1", to(&said.By, "b"), to(&said.Parties, nil))
	s.gives("false 0", to(&said.Signature, nil))
	s.gives("true 0", to(&said.Version.Index, 6))
	s.gives("true 1", func() { s.set.Said, s.set.Chain = nil, []Statement{said} })
	s.gives(spaced(true, maxChain), to(&s.set.Chain, make([]Statement, maxChain)))
	s.rule(true, func() any { return s.m.vouched(&s.d) }, func() { said, s.d.Said, s.d.Primary = *s.says("a", "c", 2, 8), &said, "c" })
	s.gives(true, to(&said.By, "c"))
	s.gives(false, to(&said.By, "b"), to(&s.d.Members, nil), to(&s.d.Version.Term, 1<<60))
}

func TestWhoWasHeard(t *testing.T) {
	s := newScene(t)
	s.rule("false []", func() any { return spaced(s.Unheard(), s.UnheardOf(&s.k)) }, func() {
		s.b.Restored, s.a.HeardIn, s.c.HeardIn, s.a.HeardAt, s.a.Lives = 6, 6, 6, now0-heardFor, []RegionLife{{"c", 5}, {"x", 1}}
	})
	s.gives("true [a]", to(&s.a.HeardIn, 5), to(&s.a.HeardAt, now0-heardFor-1), to(&s.c.Incarnation, 6))
	s.gives("false []", func() { s.c.Incarnation, s.c.HeardIn, s.c.State = 6, 0, RegionPending }, func() { s.a.HeardIn, s.b.Whole = 0, 6 })
	s.gives("true []", func() { s.a.HeardIn, s.b.Whole, s.a.Unasked = 0, 6, true }, func() { s.a.HeardIn, s.k.Set = 0, nil })
	var mark MarkFeed
	s.rule("nothing new", func() any { return applyMarkFeed(s.m.tx, &mark).detail }, func() {
		mark, s.b.Restored, s.a.HeardIn, s.a.HeardOf, s.a.HeardAt = MarkFeed{Region: "a", Incarnation: 5, Heard: true, HeardIn: 6}, 6, 6, 5, now0-day
	})
	s.gives("", to(&mark.Position, 1), to(&s.a.HeardIn, 5), to(&s.a.HeardOf, 4), to(&s.a.Forgets, 1), to(&s.a.Trusted, 6), to(&s.a.HeardAt, now0-day-1), to(&s.a.Unasked, true),
		to(&mark.Lives, []RegionLife{{"c", 5}}), to(&mark.Forgotten, []Forgot{{"x", 1}}), to(&mark.Incarnation, latest(now0)), to(&s.b.Consents, &ConsentRule{Since: now0 - promiseCalls, Promised: []string{"a"}}))
	s.gives("nothing new", to(&mark.HeardIn, 5), to(&s.a.Position, 1), to(&s.b.Consents, &ConsentRule{}), func() { s.b.Whole, s.a.HeardAt = 6, 0 }, func() { s.b.Signs, s.a.HeardAt = false, 0 })
	s.gives(refusedIncarnation, to(&mark.Incarnation, latest(now0)+1))
	s.rule("[{a 0}]", func() any { return s.Outdated("c", s.c.Forgotten, s.c.Lives) }, func() { s.a.Fence, s.c.Fence, s.c.Lives = 9, 3, []RegionLife{{"a", 5}} })
	s.gives("[{a 0}]", func() { s.a.State, s.a.Returns = RegionForgotten, 5 })
	s.gives("[{a 9}]", to(&s.c.Lives, nil), to(&s.c.Forgotten, []Forgot{{"a", 9}}))
	s.gives("[{a 8}]", func() { s.c.Lives, s.c.Forgotten = nil, []Forgot{{"a", 8}} })
	s.gives("[]", to(&s.a.Fence, 0), to(&s.a.Incarnation, 6), to(&s.a.State, RegionForgotten), func() { s.a.State, s.a.Returns = RegionPending, 5 })
}

func TestFencesAndIncarnationsAtTheirBounds(t *testing.T) {
	s, last := newScene(t), latest(now0)
	var fence uint64
	forget := func() any { return applyForgetRegion(s.m.tx, &ForgetRegion{"a", fence}).detail }
	s.rule("", forget, to(&fence, 9))
	s.gives("", to(&fence, last), to(&s.a.Fence, 8), to(&s.a.Fence, last+1), to(&s.c.Fence, 9))
	s.gives("the region has come back since it was forgotten with this fence", to(&s.a.Fence, 9), to(&s.a.Fence, last))
	s.gives("the fence is far ahead of region time", to(&fence, last+1))
	s.gives("the region was forgotten with another fence", func() { s.lose(); s.a.Fence = last })
	s.rule(last, func() any { return s.Fenced() }, func() { s.a.Fence, s.c.Fence = last, last+1 })
	s.gives(last+1, to(&s.b.Signs, false))
	s.rule(5, func() any { return s.LeastIncarnation("a", "") }, to(&s.c.Forgotten, []Forgot{{"a", uint64(now0 + skew)}, {"a", uint64(now0 + skew + 1)}}))
	s.gives(6, to(&s.a.ClusterID, "x"), to(&s.a.State, RegionForgotten), to(&s.a.Returns, 6))
	s.gives(now0+skew, to(&s.a.Name, "x"), to(&s.a.State, RegionPending))
	s.gives(last+1, to(&s.a.Returns, last+1))
	s.gives(0, to(&s.a.Returns, last+2))
	var put PutOtherRegion
	s.rule("", func() any { return applyPutOtherRegion(s.m.tx, &put).detail }, func() { put.Region = s.a })
	s.gives("", to(&put.Region.Incarnation, last), func() { s.b.Signs, put.Region.Incarnation = false, last+1 })
	s.gives(refusedIncarnation, to(&put.Region.Incarnation, last+1))
	s.gives("the region is known already", to(&put.Region.State, RegionIntroduced), func() { s.a.State, put.Region.State = RegionPending, RegionIntroduced })
	s.gives(refusedLife, func() { s.lose(); s.b.Signs = false }, func() { s.lose(); put.Region.State = RegionIntroduced }, func() { s.lose(); s.a.Name = "x" })
	// A new description keeps what synchronization wrote.
	kept := OtherRegion{Name: "a", Incarnation: 5, Signing: []byte("a"), State: RegionFederated, Fence: 1, CreatedAt: 2, Version: s.empty.index + 1, Position: 4, HeardIn: 5, HeardOf: 5,
		Forgets: 1, Lives: []RegionLife{{"c", 5}}, HeardAt: 6, Sessions: []SessionKey{{}}, Follows: true, Allowed: true, Trusted: 5, Forgotten: []Forgot{{"x", 1}}, Returns: 3, Unasked: true}
	s.rule(&kept, func() any { applyPutOtherRegion(s.m.tx, &put); return s.m.changes[0].row }, func() { put, s.a, s.b.Asks = PutOtherRegion{s.a, kept.Version}, kept, true })
	anew := kept
	anew.HeardIn, anew.HeardOf, anew.HeardAt, anew.Lives, anew.Unasked = 0, 0, 0, nil, false
	s.gives(&anew, to(&s.a.State, RegionPending), func() { s.a.State, s.b.Restored = RegionPending, 6 })
	anew.Incarnation, anew.Position, anew.Forgets, anew.Sessions, anew.Forgotten, anew.Unasked = 6, 0, 0, nil, nil, true
	s.rule(&anew, func() any { o, _ := s.m.source("a", 6); return o }, to(&s.a, kept))

	s.rule("", func() any { return applyMovePrimary(s.m.tx, &MovePrimary{Key: ref1(1), Region: "a"}).detail }, s.leading)
	s.gives("the region is not federated", s.lose, to(&s.a.Name, "x"))
	s.gives("the region has no replica that could be the primary", to(&s.k.Set, nil), func() { s.set.Members[0].Gone = true }, func() { s.set.Members[0].New = &NewReplica{} })
}

func TestWhichConsentCounts(t *testing.T) {
	s := newScene(t)
	var c Consent
	var rule ConsentRule
	consent := func() {
		c = Consent{Account: account1, ID: keyID(1), Region: "a", Call: "1", At: now0 - ConsentLife + 1, New: &NewReplica{}, Spec: s.d.Spec, Usage: s.d.Usage, Origin: s.d.Origin}
		rule, s.b.Consents, s.rows, s.d.Members[1].New = ConsentRule{Since: now0 - promiseLife + 1}, &rule, []change{{tableConsents, &c, false}}, &NewReplica{}
	}
	permits := func() any { _, p := s.permits(&s.b, now0, "a", &s.d, &s.d.Members[1]); return p }
	s.rule(granted, permits, consent)
	s.gives(undecided, to(&c.Region, "c"))
	s.gives(refused, to(&c.New, nil), to(&c.At, now0-ConsentLife), to(&c.Spec, "x"), to(&c.Usage, "x"), to(&c.Origin, "x"), to(&c.ID, keyID(2)), to(&c.Account, account2), to(&c.New, &NewReplica{Record: []byte{1}}))
	s.rule(undecided, permits, func() { consent(); s.rows, rule.Promised = nil, []string{"c", "x"} })
	s.gives(refused, to(&s.c.State, RegionPending), to(&rule.Since, now0-promiseLife))
	s.rule(false, func() any { return s.m.heeds(&ReplicaEnd{Account: account1, ID: keyID(1)}) }, func() { consent(); c.Region = "c" })
	s.gives(true, to(&c.Region, "a"), to(&s.b.Consents, nil), to(&rule.Promised, []string{"a"}))
	s.rule("[1]", func() any { return s.ConsentRecord("a", 5, &s.d) }, func() { consent(); c.New, c.Term, c.Record, s.d.Handover = nil, 2, []byte{1}, []byte{1} })
	s.gives("[]", to(&c.New, &NewReplica{}), to(&c.Term, 3), to(&c.At, 1), to(&c.Record, []byte{2}), s.keyless, func() { s.keyless(); s.lose() })
	s.gives("[1]", func() { s.rows, s.b.Consents = nil, nil }, func() { s.rows, rule.Promised = nil, []string{"a"} })
}
