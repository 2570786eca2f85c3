package usage

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// lastHours is an aligned query for the samples of a series, or for the list of series if the name is "".
func lastHours(t *testing.T, account string, name Series, period time.Duration) Query {
	t.Helper()
	now := time.Now()
	q := Query{Account: account, Series: name, ListSeries: name == "", From: now.Add(-4 * time.Hour), To: now.Add(1), Period: period}
	if err := q.Align(); err != nil {
		t.Fatal(err)
	}
	return q
}

// TestSeries compares the merged samples of two nodes with a plain list, across midnight and restarts.
func TestSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(22*time.Hour + 30*time.Minute)
		name, other := SeriesOf(ProxyLatency, "cks-1", "Encrypt"), SeriesOf(ProxyLatency, "cks-1", "Encrypt2")
		configs := []Config{inTemp(t), inTemp(t)}
		nodes, taken := []*Store{open(t, configs[0]), open(t, configs[1])}, map[time.Time]float64{}
		for i := range 500 {
			time.Sleep(17 * time.Second)
			if i%97 == 0 {
				if err := nodes[0].Close(); err != nil {
					t.Fatal(err)
				}
				nodes[0] = open(t, configs[0])
			}
			s, now := nodes[i%3%2], time.Now()
			taken[now] = float64(i * 7 % 31)
			s.Sample(now, account, name, taken[now])
			s.Sample(now, account, other, 1000)
			s.Sample(now, "444455556666", name, 1000)
			s.Sample(now, "444455556666", SeriesOf(ProxyErrors, "cks-2"), 1)
		}
		merged := func(q Query) *Report {
			var sent *Report // as it comes from another node
			if err := json.Unmarshal(testutil.Must(json.Marshal(testutil.Must(nodes[1].Report(q))(t)))(t), &sent); err != nil {
				t.Fatal(err)
			}
			return Merge(q, map[string]*Report{"a": testutil.Must(nodes[0].Report(q))(t), "b": sent}, nil)
		}
		for _, period := range []time.Duration{time.Minute, 7 * time.Minute, day} {
			q := lastHours(t, account, name, period)
			r := merged(q)
			values := make([][]float64, q.To.Sub(q.From)/period)
			for at, v := range taken {
				i := at.Sub(q.From) / period
				values[i] = append(values[i], v)
			}
			for i, list := range values {
				var want Samples
				for _, v := range list {
					want = Samples{Count: want.Count + 1, Sum: want.Sum + v, Min: slices.Min(list), Max: slices.Max(list)}
				}
				if r.Samples[i] != want || len(r.Gaps) > 0 {
					t.Fatalf("point %d by %v = %v with the gaps %v, want %v and none", i, period, r.Samples[i], r.Gaps, want)
				}
			}
			if got, want := merged(lastHours(t, account, "", period)).Series, []Series{name, other}; !slices.Equal(got, want) {
				t.Errorf("the series by %v = %q, want %q", period, got, want)
			}
		}
	})
}

// TestTooManySeries: an account loses only its own new series, and is told.
func TestTooManySeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, first := open(t, inTemp(t)), SeriesOf(ProxyErrors, "first")
		for minute := range 3 {
			s.Sample(time.Now(), account, first, 1)
			for i := range maxSeries + 10 {
				s.Sample(time.Now(), account, SeriesOf(ProxyCertificate, fmt.Sprint(minute, i)), 1)
			}
			s.Sample(time.Now(), "444455556666", SeriesOf(ProxyErrors, fmt.Sprint(minute)), 1)
			time.Sleep(time.Minute)
		}
		time.Sleep(time.Minute)
		for _, period := range []time.Duration{time.Hour, day} {
			report := func(account string, name Series) *Report {
				return testutil.Must(s.Report(lastHours(t, account, name, period)))(t)
			}
			if own, others := len(report(account, "").Series), len(report("444455556666", "").Series); own != maxSeries || others != 3 {
				t.Errorf("by %v the accounts have %d and %d series, want %d and 3", period, own, others, maxSeries)
			}
			if r := report(account, first); r.Samples[len(r.Samples)-1].Count != 3 {
				t.Errorf("the first series by %v = %v, want 3 samples", period, r.Samples)
			}
			late := SeriesOf(ProxyCertificate, "2 0")
			if r := report(account, late); r.Samples[len(r.Samples)-1].Count != 0 || reasons(r) != "NotCounted" {
				t.Errorf("a late series by %v = %v with the gaps %v, want no samples and NotCounted", period, r.Samples, r.Gaps)
			}
			if r := report("444455556666", late); len(r.Gaps) > 0 {
				t.Errorf("the other account has the gaps %v, want none", r.Gaps)
			}
		}
	})
}

func TestSeriesOf(t *testing.T) {
	metric, values := SeriesOf(ProxyCertificate, "a\nb\x00\x1b[2J\xff", strings.Repeat("é", 40_000)).Split()
	if want := []string{"a?b??[2J\ufffd", strings.Repeat("é", maxValue)}; metric != ProxyCertificate || !slices.Equal(values, want) {
		t.Errorf("SeriesOf(odd text).Split() = %s, %q; want %q", metric, values, want)
	}
}
