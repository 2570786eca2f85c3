package multiregion

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/link"
)

// is compares values as they are printed.
func is(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("%s, want %s", text, want)
	}
}

// scriptedLink answers as a test says.
type scriptedLink struct {
	link.Link
	peers  []link.Peer
	answer func(*request) *answer // nil: the region is away
}

func (l *scriptedLink) Peers() []link.Peer { return l.peers }

func (l *scriptedLink) Call(_ context.Context, _ string, b []byte) ([]byte, error) {
	r, err := decodeRequest(b)
	if err != nil {
		return nil, err
	}
	if a := l.answer(r); a != nil {
		return encode(a)
	}
	return nil, errPlanted
}

// TestLagIsMeasured follows each figure of the status through one leadership.
func TestLagIsMeasured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab, l := newScaleLab(t, "eu-west-1", regionThere, 3), &scriptedLink{answer: func(*request) *answer { return nil }}
		e, st := New(Config{Cluster: lab, Link: l}), lab.State()
		p := e.peer(regionThere)
		status := func(want string) {
			t.Helper()
			s := e.Status()[1]
			is(t, want, s.Behind, s.Delay, s.Missing, s.Untaken, s.UntakenAge)
		}
		e.lead(st, time.Now())
		time.Sleep(time.Second)
		status("1s 0s 0 0 0s")
		is(t, "false true", e.watch(st), e.Status()[1].Heard)
		l.peers = []link.Peer{{Region: regionThere, LastContact: time.Now().Add(-time.Minute)}}
		status("1m0s 0s 0 0 0s")
		for _, ask := range []func(context.Context, string, []byte) ([]byte, error){e.Ask, e.PassOn} {
			_, away := ask(t.Context(), regionThere, nil)
			_, asked := ask(t.Context(), "ap-southeast-2", nil)
			is(t, "true true", errors.Is(away, link.ErrUnreachable), errors.Is(asked, errPlanted))
		}
		l.peers[0].LastContact = time.Now()
		a := &answer{Docs: []fsm.KeyDoc{{Account: account, ID: fmt.Sprintf("mrk-%032x", 0)}}}
		e.reportAge(st, regionThere, &request{Kind: kindTell}, a)
		e.reportAge(st, regionThere, &request{Kind: kindPull, Cursor: []byte{1}}, a)
		status("1s 0s 0 0 0s")
		is(t, "1000 0", a.Age, a.Left)
		e.reportAge(st, regionThere, &request{Kind: kindPull}, a)
		e.misses(regionThere, 5)
		e.took(regionThere, a, time.Now().Add(-time.Second))
		e.took(regionThere, &answer{}, time.Now())
		status("1s 2s 4 3 1s")
		p.lacks(2, false)
		p.lacks(1, false)
		is(t, "false", p.caughtUp(time.Now()))
		status("1s 2s 2 3 1s")
		p.lacks(0, true)
		is(t, "true", p.caughtUp(time.Now()))
		status("0s 2s 0 3 1s")
		time.Sleep(time.Second)
		e.lead(st, time.Now())
		l.peers = nil
		status("0s 0s 0 0 0s")
	})
}

// TestWhenAFollowerCompares: once a minute, and while it doubts ever more rarely. An outage is logged once, and so is its end.
func TestWhenAFollowerCompares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		var compared []int
		lab, l, began := newScaleLab(t, "eu-west-1", regionThere, 0), &scriptedLink{}, time.Now()
		e := New(Config{Cluster: lab, Link: l, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		life, position := lab.State().Region().Incarnation(), uint64(1)
		l.answer = func(r *request) *answer {
			second := int(time.Since(began) / time.Second)
			if r.Kind == kindCompare {
				compared = append(compared, second)
			}
			if second < 10 || second == 30 {
				e.peer(regionThere).doubted.Store(true)
			}
			if second == 59 && r.Kind == kindCompare {
				e.peer(regionThere).wake.Wake() // news is pulled
			}
			if second >= 40 && second < 50 {
				return nil
			}
			return &answer{Incarnation: life, Position: position}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 65500*time.Millisecond)
		defer cancel()
		e.follow(ctx, regionThere)
		is(t, "[0 1 2 4 8 16 31 59] 1 1", compared, strings.Count(logged.String(), "cannot synchronize"), strings.Count(logged.String(), "in sync"))
		s := e.Status()[1]
		is(t, "500ms 500ms", s.Behind, time.Since(s.LastContact))

		// An idle feed's position is only remembered, until the log is too far behind.
		for position = maxBehind; position <= maxBehind+1; position++ {
			err := e.Pull(t.Context(), regionThere, false)
			o := *lab.State().OtherRegion(regionThere)
			is(t, fmt.Sprint(nil, position, position > maxBehind), err, e.peer(regionThere).since(lab.State(), &o), o.Position == position)
			o.Incarnation++
			is(t, fmt.Sprint(o.Position), e.peer(regionThere).since(lab.State(), &o))
		}
	})
}

// TestWhatFitsIntoACommand: everything that a document can hold counts, and a document that is too large goes alone.
func TestWhatFitsIntoACommand(t *testing.T) {
	const room = fsm.MaxCommandSize / 2
	of := func(size int) fsm.KeyDoc {
		d := fsm.KeyDoc{Members: []fsm.Member{{New: &fsm.NewReplica{}}}}
		d.Members[0].New.Policy = strings.Repeat("p", size-1024-docSize(&d))
		return d
	}
	is(t, "2 1 1", batch([]fsm.KeyDoc{of(room / 2), of(room / 2)}), batch([]fsm.KeyDoc{of(room / 2), of(room/2 + 1)}), batch([]fsm.KeyDoc{of(room + 1), {}}))
	long := strings.Repeat("x", 10_000)
	for i, d := range []fsm.KeyDoc{{Materials: []fsm.Material{{Public: fsm.Bytes(long)}}}, {Handover: []byte(long)}} {
		if docSize(&d) < len(long) {
			t.Errorf("document %d counts as %d bytes", i, docSize(&d))
		}
	}
}

// TestAnswersThatDoNotFit: parts of two incarnations, and answers about something else than was asked, are refused.
func TestAnswersThatDoNotFit(t *testing.T) {
	lab, l, ctx := newScaleLab(t, "eu-west-1", regionThere, 0), &scriptedLink{}, t.Context()
	e, life := New(Config{Cluster: lab, Link: l, Materials: &fakeMaterials{}}), lab.State().Region().Incarnation()
	compare := func() error { return e.compare(ctx, regionThere) }
	fetch := func() error { return e.fetch(ctx, regionThere, life, []entry{{Account: account, ID: "mrk-1"}}) }
	material := func() error {
		return e.fetchMaterials(ctx, regionThere, []Wanted{{Account: account, ID: "mrk-1", Material: []byte{1}}}, nil)
	}
	for i, c := range []struct {
		do      func() error
		answers []answer // by request.From
		want    string
	}{
		{compare, []answer{{Incarnation: life, From: 1}, {Incarnation: life + 1}}, "began a new incarnation"},
		{fetch, []answer{{Incarnation: life + 1}}, "began a new incarnation"},
		{fetch, []answer{{Incarnation: life, Next: []byte{1}}}, "ends with none of the keys"},
		{material, []answer{{Incarnation: life}}, "no material of its present incarnation"},
		{material, []answer{{Incarnation: life + 1, Bundle: &Bundle{}}}, "no material of its present incarnation"},
		{material, []answer{{Incarnation: life, Bundle: &Bundle{Items: []Item{{Account: account, ID: "mrk-2", Material: []byte{1}}}}}}, "other material"},
	} {
		l.answer = func(r *request) *answer { return &c.answers[r.From] }
		before := lab.State().Index()
		if err := c.do(); err == nil || !strings.Contains(err.Error(), c.want) || lab.State().Index() != before {
			t.Errorf("case %d: %v, want %q and no change", i, err, c.want)
		}
	}
	is(t, "<nil>", e.Pull(ctx, "sa-east-1", true))
	huge := make([]byte, link.MaxRequest+1)
	for _, b := range [][]byte{huge, huge[1:]} {
		_, request := decodeRequest(b)
		_, answer := decodeAnswer(b)
		over := len(b) > link.MaxRequest
		is(t, fmt.Sprint(over, over), errors.Is(request, link.ErrTooLarge), errors.Is(answer, link.ErrTooLarge))
	}
	_, err := e.PassOn(ctx, regionThere, huge)
	is(t, "true", errors.Is(err, link.ErrTooLarge))

	// Material of another key, or of an older version, is not put into a document.
	docs := []fsm.KeyDoc{{ID: "b", Version: fsm.SetVersion{Term: 2}, Materials: []fsm.Material{{}}}}
	for i, it := range []Item{{ID: "b", Version: docs[0].Version}, {ID: "a", Version: docs[0].Version}, {ID: "b"}} {
		fill(docs, &it, &fsm.Material{Domain: uint32(i + 1)})
		is(t, "1", docs[0].Materials[0].Domain)
	}
}

// TestListsAreBounded: what is postponed, and the statements that one request shows.
func TestListsAreBounded(t *testing.T) {
	p := New(Config{}).peer(regionThere)
	for i := range maxPostponed + 1 {
		p.tookIn(fmt.Sprint(i), errPlanted, time.Hour)
	}
	is(t, fmt.Sprint(maxPostponed), len(p.intake))
	const fit = partBytes / 256
	r := &request{Keys: make([]fsm.KeyRef, fit+1)}
	r.show(newScaleLab(t, "eu-west-1", regionThere, 0).State())
	is(t, fmt.Sprint(fit, fit), len(r.Keys), len(r.Shown))
}
