package cloudwatch

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// TestLinear compares with taking each sample.
func TestLinear(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	moment := func() time.Time { return noon.Add(time.Duration(random.IntN(240)) * 30 * time.Second) }
	value := func(t time.Time) float64 { return 1e5 - t.Sub(noon).Seconds() }
	for range 2000 {
		w, err := newWindow(moment(), moment(), 60*(1+random.Int32N(20)))
		if err != nil {
			continue
		}
		first, last := moment(), moment()
		var want []point
		for at := first; !at.After(last) && at.Before(w.to); at = at.Add(time.Minute) {
			if at.Before(w.from) {
				continue
			}
			if len(want) == 0 || !want[len(want)-1].at.Equal(w.start(at)) {
				want = append(want, point{at: w.start(at), max: value(at)})
			}
			p := &want[len(want)-1]
			p.count, p.sum, p.min = p.count+1, p.sum+value(at), value(at)
		}
		if diff := cmp.Diff(want, linear("", w, first, last, value).points, cmp.AllowUnexported(point{})); diff != "" {
			t.Fatalf("linear in %v from %v to %v (-want +got):\n%s", w, first, last, diff)
		}
	}
}

func TestGapsAndPages(t *testing.T) {
	var gaps []audit.Gap
	g := &Region{Operations: []string{"Decrypt"}, Usage: func(_ context.Context, q usage.Query) *usage.Report {
		r := &usage.Report{Points: make([]usage.Counts, q.To.Sub(q.From)/q.Period), Gaps: gaps}
		for i := range r.Points {
			r.Points[i][usage.Denied] = uint64(i + 1)
		}
		return r
	}}
	c, m := &region.Call{Now: noon, Caller: &region.Caller{Account: "111122223333"}}, callMetric("Decrypt")
	stat := &metricStat{Metric: m, Period: 120, Stat: "Sum"}
	in := &getDataInput{Queries: []dataQuery{{ID: "a", Stat: stat}, {ID: "b", Stat: stat}}, Start: noon.Add(-5 * time.Minute), End: noon}
	in.MaxPoints.Value, in.MaxPoints.Set = 2, true
	got := map[string][]float64{}
	for more := true; more; {
		out, err := g.getMetricData(t.Context(), c, in)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range out.Results {
			got[r.ID] = append(got[r.ID], r.Values...)
		}
		in.NextToken, more = out.NextToken, out.NextToken.Set
	}
	if diff := cmp.Diff(map[string][]float64{"a": {5, 7, 3}, "b": {5, 7, 3}}, got); diff != "" {
		t.Errorf("GetMetricData in pages (-want +got):\n%s", diff)
	}

	gaps, in.MaxPoints.Set = []audit.Gap{{Reason: audit.GapUnreachable, Node: "n2"}}, false
	if out, err := g.getMetricData(t.Context(), c, in); err != nil || out.Results[0].Status != "PartialData" {
		t.Errorf("GetMetricData with a silent node = %+v, %v; want PartialData", out, err)
	}
	_, err := g.getMetricStatistics(t.Context(), c, &getStatisticsInput{Metric: m, Start: in.Start, End: in.End, Period: 60, Statistics: []string{"Sum"}})
	if !errors.Is(err, errSilentNode) {
		t.Errorf("GetMetricStatistics with a silent node = %v, want %v", err, errSilentNode)
	}
}

func TestStoreMetrics(t *testing.T) {
	name := usage.SeriesOf(usage.ProxyCertificate, "cks-1", "<a>")
	report := &usage.Report{Series: []usage.Series{name}, Samples: []usage.Samples{
		{Count: 2, Sum: 9, Min: 4, Max: 5}, {Count: 1, Sum: 3, Min: 3, Max: 3}, {}, {}, {}, {Count: 1},
	}}
	g := &Region{Usage: func(_ context.Context, q usage.Query) *usage.Report {
		if q.Series != name && !q.ListSeries {
			return &usage.Report{}
		}
		return report
	}}
	c, m := &region.Call{Now: noon, Caller: &region.Caller{}}, storeMetric(name.Split())
	w := window{noon.Add(-6 * time.Minute), noon, 2 * time.Minute}
	slices.Reverse(m.Dimensions)
	s, err := g.read(t.Context(), c, &m, w)
	want := []point{{w.from, 3, 12, 3, 5}, {at: noon.Add(-2 * time.Minute), count: 1}}
	if diff := cmp.Diff(want, s.points, cmp.AllowUnexported(point{})); err != nil || diff != "" {
		t.Errorf("read(%v) = %v (-want +got):\n%s", m, err, diff)
	}
	for _, other := range []metric{
		{"AWS/Usage", m.Name, m.Dimensions},
		{m.Namespace, m.Name, m.Dimensions[1:]},
		{m.Namespace, m.Name, append(slices.Clone(m.Dimensions), dimension{"KeySpec", "SYMMETRIC_DEFAULT"})},
		{m.Namespace, m.Name, []dimension{{"CustomKeyStoreId", "cks-1\n<a>"}}},
	} {
		if s, err := g.read(t.Context(), c, &other, w); err != nil || len(s.points) > 0 {
			t.Errorf("read(%v) = %v, %v; want no points", other, s.points, err)
		}
	}
	report.Gaps = []audit.Gap{{Reason: audit.GapUnreachable, Node: "n2"}}
	if err := g.listSampled(t.Context(), c, &listMetricsInput{}, func(metric) {}); !errors.Is(err, errSilentNode) {
		t.Errorf("ListMetrics with a silent node = %v, want %v", err, errSilentNode)
	}
}

// room is a node with so many bytes for an answer.
type room struct{ bytes int }

func (r room) Wait(context.Context, bool) (work.Turn, error) { return r, nil }

func (room) Done() {}

func (r room) Reserve(size int) bool { return size <= r.bytes }

// turnLog is a queue that notes when turns begin and end.
type turnLog struct{ events []string }

func (l *turnLog) Wait(context.Context, bool) (work.Turn, error) {
	l.events = append(l.events, "begin")
	return l, nil
}

func (l *turnLog) Done() { l.events = append(l.events, "end") }

func TestQueriesTakeTurns(t *testing.T) {
	turns := new(turnLog)
	g := &Region{Operations: []string{"Decrypt"}, Usage: func(context.Context, usage.Query) *usage.Report {
		turns.events = append(turns.events, "ask")
		return &usage.Report{}
	}}
	c := &region.Call{
		Now: noon, State: testutil.Must(fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }}))(t).State(), Caller: &region.Caller{}, Work: new(work.NewQueued(t.Context(), turns)),
	}
	for _, m := range []metric{expiryMetric("k"), callMetric("Decrypt")} {
		testutil.Must(g.read(t.Context(), c, &m, window{noon.Add(-day), noon, time.Minute}))(t)
	}
	if want := []string{"begin", "end", "ask"}; !slices.Equal(turns.events, want) {
		t.Errorf("points that are worked out, then counts: %v, want %v", turns.events, want)
	}
}

func TestPointsTakeMemory(t *testing.T) {
	g := &Region{Operations: []string{"Decrypt"}, Usage: func(_ context.Context, q usage.Query) *usage.Report {
		return &usage.Report{Points: slices.Repeat([]usage.Counts{{usage.Denied: 1}}, int(q.To.Sub(q.From)/q.Period))}
	}}
	query := dataQuery{ID: "a", Stat: &metricStat{Metric: callMetric("Decrypt"), Period: 60, Stat: "Sum"}}
	const period = 210 // minutes, so that 480 queries have the most points of a page
	for _, page := range []struct {
		room  int
		label string
		whole bool
	}{{work.Bytes, "a", true}, {1 << 20, "a", false}, {work.Bytes, strings.Repeat("<", 255), false}} {
		query.Label = shape.Some(page.label)
		in := &getDataInput{Queries: slices.Repeat([]dataQuery{query}, 480), Start: noon.Add(-period * time.Minute), End: noon}
		c := &region.Call{Now: noon, Caller: &region.Caller{}, Work: new(work.NewQueued(t.Context(), room{bytes: page.room}))}
		out, err := g.getMetricData(t.Context(), c, in)
		if err != nil {
			t.Fatalf("GetMetricData(labels of %d bytes) with room for %d bytes = %v, want a page", len(page.label), page.room, err)
		}
		if n := len(out.Results); (n == 480) != page.whole || !page.whole && out.NextToken.Value != fmt.Sprint(n, "/0") {
			t.Errorf("GetMetricData(labels of %d bytes) with room for %d bytes = %d results and the token %q, want all: %t, else a token for the next",
				len(page.label), page.room, n, out.NextToken.Value, page.whole)
		}
	}
}
