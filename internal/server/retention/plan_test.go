package retention

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// These tests have files of the real format with nothing in them. Package continuous prunes what
// real shippers wrote, and replays the rest.

const day = 24 * time.Hour

var today = time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)

// lab is a target in memory, and the node of cluster "own". The node takes files whose names
// contain "forged" for what they are, unless it is captured.
type lab struct {
	*testing.T
	target.Target
	mu       sync.Mutex
	files    map[string][]byte
	verified string
	captured bool
	deletes  int // that succeed; negative for all
	recorded []operator.Pruned
}

// newLab has generations that are 50, 40, 30, 20 and 10 days old, at the indexes 10 to 50. Each has
// a heartbeat at its snapshot's index, and a segment five days later.
func newLab(t *testing.T) *lab {
	l := &lab{T: t, Target: target.Directory("target"), files: map[string][]byte{}, verified: "50.snapshot", deletes: -1}
	for i := uint64(10); i <= 50; i += 10 {
		age := 60 - int(i)
		l.put(fmt.Sprint(i, ".snapshot"), header("own", i, age))
		l.segment("a", i, header("own", i, age))
		l.segment("a", i+5, header("own", i+5, age-5))
	}
	return l
}

func header(cluster string, index uint64, daysOld int) *backup.Header {
	at := today.AddDate(0, 0, -daysOld).UnixMilli()
	return &backup.Header{
		Region: "r", ClusterID: cluster, Index: index, RegionTime: at, CreatedAt: at, SealedUnder: 2,
		DomainKeys: []backup.DomainKey{{Version: 2, Probe: []byte("ours")}},
	}
}

func (l *lab) put(name string, h *backup.Header) {
	var b bytes.Buffer
	seal := func(_, key []byte) ([]byte, error) { return key, nil }
	if err := backup.Write(&b, h, make([]byte, backup.KeySize), seal, func(io.Writer) error { return nil }); err != nil {
		l.Fatal(err)
	}
	l.files[name] = b.Bytes()
}

func (l *lab) segment(chain string, number uint64, h *backup.Header) {
	h.Segment = &backup.Segment{Chain: chain, Number: number}
	l.put(fmt.Sprintf("%s.%d.%d.segment", chain, number, h.Index), h)
}

func (l *lab) Get(_ context.Context, name string) (io.ReadCloser, error) {
	content, ok := l.files[name]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (l *lab) List(context.Context) (all []target.Object, _ error) {
	for _, name := range slices.Sorted(maps.Keys(l.files)) {
		all = append(all, target.Object{Name: name, Size: int64(len(l.files[name]))})
	}
	return all, nil
}

func (l *lab) Delete(_ context.Context, name string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.deletes == 0 {
		return fs.ErrPermission
	}
	l.deletes--
	delete(l.files, name)
	return nil
}

func (l *lab) PruneBasis(ctx context.Context, snapshot string) (operator.PruneBasis, error) {
	b := operator.PruneBasis{Region: "r", Cluster: "own", Now: today, Verified: l.verified}
	if l.verified == "" {
		return b, errors.New("not verified")
	}
	_, digest, err := ReadWhole(ctx, l, snapshot, (*backup.File).Check)
	b.Digest = digest
	if snapshot != "" && (err != nil || strings.Contains(snapshot, "forged")) && !l.captured {
		b.Damage = "it is not authentic"
	}
	return b, nil
}

func (l *lab) RecordPrune(_ context.Context, p operator.Pruned) error {
	l.recorded = append(l.recorded, p)
	return nil
}

func (l *lab) pruner() Pruner { return Pruner{Target: l, Node: l} }

func TestExpired(t *testing.T) {
	t.Parallel()
	const (
		first  = "10.snapshot a.10.10.segment a.15.15.segment"
		second = "10.snapshot 20.snapshot a.10.10.segment a.15.15.segment a.20.20.segment a.25.25.segment"
	)
	cut := func(l *lab, name string) { l.files[name] = l.files[name][:len(l.files[name])-1] }
	for name, c := range map[string]struct {
		days   int
		change func(*lab)
		want   string
	}{
		"the generation of the period's start stays": {25, nil, second},
		"a snapshot of the very start is too late":   {30, nil, first},
		"a period longer than the backup":            {60, nil, ""},
		"the verified generation is older":           {1, func(l *lab) { l.verified = "20.snapshot" }, first},
		"a damaged base":                             {25, func(l *lab) { cut(l, "30.snapshot") }, first},
		"a captured node vouches for a damaged base": {25, func(l *lab) {
			cut(l, "30.snapshot")
			l.captured = true
		}, first},
		"a forged base": {25, func(l *lab) { l.put("forged.snapshot", header("own", 37, 26)) }, second},
		"a captured node forges a base above the period's files": {25, func(l *lab) {
			l.put("forged.snapshot", header("own", 49, 26))
			l.captured = true
		}, second},
		"and above one of its segments only": {26, func(l *lab) {
			l.put("forged.snapshot", header("own", 37, 27))
			l.captured = true
		}, second},
		"a stamp far ahead goes by its index": {35, func(l *lab) { l.put("ahead.snapshot", header("own", 12, -400)) },
			"10.snapshot ahead.snapshot a.10.10.segment a.15.15.segment"},
		"and is never a base":                        {60, func(l *lab) { l.put("ahead.snapshot", header("own", 32, -400)) }, ""},
		"a stamp of a time that was set back delays": {25, func(l *lab) { l.put("ahead.snapshot", header("own", 22, 3)) }, first},
		"a base under a destroyed key takes nothing under a later one": {55, func(l *lab) {
			for name, h := range map[string]*backup.Header{"1": header("own", 1, 70), "8": header("own", 8, 60)} {
				h.SealedUnder = 1
				l.put(name+".snapshot", h)
			}
			l.put("5.snapshot", header("own", 5, -400))
		}, "1.snapshot"},
		"files of others": {35, func(l *lab) {
			for _, name := range []string{"notes.txt", "db.snapshot", "a.12.12.segment", "x.1.1.segment"} {
				l.files[name] = []byte("somebody else's")
			}
			l.put("other.snapshot", header("other", 1, 90))
			l.segment("a", 13, header("other", 13, 90))
		}, first},
	} {
		l := newLab(t)
		if c.change != nil {
			c.change(l)
		}
		before := len(l.files)
		p := testutil.Must(l.pruner().Expired(t.Context(), time.Duration(c.days)*day))(t)
		if got := strings.Join(slices.Concat(p.Snapshots, p.Segments), " "); got != c.want {
			t.Errorf("%s: Expired(%d days) = %q, want %q", name, c.days, got, c.want)
		}
		testutil.Must(l.pruner().Delete(t.Context(), p))(t)
		if len(l.files) != before-p.Files() {
			t.Errorf("%s: Delete leaves %d of %d files, want %d to go", name, len(l.files), before, p.Files())
		}
	}
}

func TestNothingGoesWithoutTheVerifiedSnapshot(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	plan := testutil.Must(l.pruner().Expired(t.Context(), day))(t)
	l.put("other.snapshot", header("other", 60, 0))
	for _, verified := range []string{"60.snapshot", "other.snapshot", ""} {
		l.verified = verified
		if p, err := l.pruner().Expired(t.Context(), day); err == nil {
			t.Errorf("Expired with %q verified = %+v, want an error", verified, p)
		}
	}
	if done, err := l.pruner().Delete(t.Context(), plan); err == nil || done.Snapshots+done.Segments > 0 {
		t.Errorf("Delete after verification has failed = %+v, %v; want an error", done, err)
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	next := uint64(1)
	for fsm.IncarnationOf(next) == 0 {
		next *= 2
	}
	// The running cluster was restored three days ago. The other has a snapshot and a segment.
	prepare := func(incarnation uint64, daysOld int, change func(*backup.Header)) *lab {
		l := newLab(t)
		clear(l.files)
		l.put(l.verified, header("own", next, 3))
		snapshot, segment := header("other", incarnation*next+1, 20), header("other", incarnation*next+2, daysOld)
		if change != nil {
			change(snapshot)
			change(segment)
		}
		l.put("other.snapshot", snapshot)
		l.segment("b", 1, segment)
		return l
	}
	damaged := prepare(0, 4, nil)
	damaged.files[damaged.verified] = damaged.files[damaged.verified][:len(damaged.files[damaged.verified])-1]
	for name, c := range map[string]struct {
		l           *lab
		id, refusal string
	}{
		"the predecessor":           {prepare(0, 4, nil), "other", ""},
		"an abandoned rehearsal":    {prepare(2, 8, nil), "other", ""},
		"the running cluster":       {prepare(0, 4, nil), "own", "the one that runs"},
		"an unknown one":            {prepare(0, 4, nil), "othe", "has no cluster"},
		"a predecessor that ran on": {prepare(0, 2, nil), "other", "may be the one in use"},
		"a successor":               {prepare(2, 4, nil), "other", "may be the one in use"},
		"a damaged own backup":      {damaged, "other", "is unfit"},
		"another region":            {prepare(0, 9, func(h *backup.Header) { h.Region = "s" }), "other", "only copy"},
		"a region that init has replaced": {
			prepare(0, 9, func(h *backup.Header) { h.DomainKeys[0].Probe = []byte("theirs") }), "other", "only copy",
		},
	} {
		p, err := c.l.pruner().Cluster(t.Context(), c.id)
		if c.refusal == "" && (err != nil || p.Files() != 2) || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: Cluster(%q) = %+v, %v; want the refusal %q", name, c.id, p, err, c.refusal)
		}
	}

	// An interrupted removal is audited, and can be run again.
	l := prepare(0, 4, nil)
	for _, wantErr := range []error{fs.ErrPermission, nil} {
		l.deletes = 1
		_, err := l.pruner().Delete(t.Context(), testutil.Must(l.pruner().Cluster(t.Context(), "other"))(t))
		if !errors.Is(err, wantErr) {
			t.Errorf("Delete = %v, want %v", err, wantErr)
		}
	}
	want := []operator.Pruned{{Target: "target", Cluster: "other", Segments: 1}, {Target: "target", Cluster: "other", Snapshots: 1}}
	if diff := cmp.Diff(want, l.recorded); diff != "" || len(l.files) != 1 {
		t.Errorf("%d files are left, want 1; audit records (-want +got):\n%s", len(l.files), diff)
	}
}
