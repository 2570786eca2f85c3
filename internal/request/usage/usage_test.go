package usage

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	bolt "go.etcd.io/bbolt"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	account = "111122223333"
	day     = 24 * time.Hour
)

// open opens a store that does not wait for the disk.
func open(tb testing.TB, cfg Config) *Store {
	tb.Helper()
	s, err := Open(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	s.file.Lock()
	s.db.NoSync = true
	s.file.Unlock()
	tb.Cleanup(func() { _ = s.Close() })
	return s
}

func inTemp(tb testing.TB) Config { return Config{Path: filepath.Join(tb.TempDir(), "usage.db")} }

func call(caller string, o Outcome) *Call {
	return &Call{At: time.Now(), Account: account, Operation: "Decrypt", Caller: caller, Session: caller + "/s", Outcome: o}
}

// recent asks for the time up to now.
func recent(t *testing.T, s *Store, key string, length, period time.Duration) *Report {
	t.Helper()
	now := time.Now()
	return testutil.Must(s.Report(Query{Account: account, Key: key, From: now.Add(-length), To: now.Add(time.Nanosecond), Period: period}))(t)
}

func total(r *Report) (n uint64) {
	for _, p := range r.Points {
		n += p.Total()
	}
	return n
}

func reasons(r *Report) string {
	var all []string
	for _, g := range r.Gaps {
		all = append(all, string(g.Reason))
	}
	return strings.Join(all, " ")
}

// TestAgainstAList compares the merged reports of two nodes with a plain list of their calls, across midnight
// and restarts.
func TestAgainstAList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(day - time.Hour)
		random := rand.New(rand.NewPCG(1, 2))
		stores := []*Store{open(t, inTemp(t)), open(t, inTemp(t))}
		type keyed struct {
			Call
			key string
		}
		var calls []keyed
		for i := range 2000 {
			time.Sleep(time.Duration(1+random.IntN(7)) * time.Second)
			c := keyed{*call(fmt.Sprint("role-", random.IntN(12)), Outcome(random.IntN(int(outcomes)))), fmt.Sprint("key-", random.IntN(5))}
			c.Operation, c.Account = []string{"Encrypt", "Decrypt"}[random.IntN(2)], []string{account, "444455556666"}[random.IntN(2)]
			n := random.IntN(2)
			stores[n].Count(&c.Call, c.key)
			if calls = append(calls, c); i%700 == 0 {
				if err := stores[n].Close(); err != nil {
					t.Fatal(err)
				}
				stores[n] = open(t, stores[n].cfg)
			}
		}
		for _, q := range []Query{
			{Period: time.Minute}, {Period: day}, {Period: 5 * time.Minute, Key: "key-1"}, {Period: day, Key: "key-2", Operations: []string{"Encrypt"}},
			{Period: time.Hour, Operations: []string{"Decrypt"}},
		} {
			q.Account, q.From, q.To = account, calls[0].At, time.Now().Add(time.Second)
			if err := q.Align(); err != nil {
				t.Fatal(err)
			}
			got := Merge(q, map[string]*Report{"a": testutil.Must(stores[0].Report(q))(t), "b": testutil.Must(stores[1].Report(q))(t)}, nil)
			want := Report{Points: make([]Counts, q.To.Sub(q.From)/q.Period)}
			operations, callers, keys := map[string]Counts{}, map[string]Counts{}, map[string]Counts{}
			for _, c := range calls {
				if c.Account != account || q.Key != "" && c.key != q.Key {
					continue
				}
				var one Counts
				one[c.Outcome] = 1
				if addTo(callers, Tally{Name: c.Caller, Counts: one}); q.Key == "" {
					addTo(keys, Tally{Name: c.key, Counts: one})
				}
				if last := (Last{Unix: c.At.Unix(), Operation: c.Operation, Caller: c.Session}); c.Outcome == Succeeded {
					want.LastUse = last
				} else {
					want.LastFailure = last
				}
				if q.Operations == nil || q.Operations[0] == c.Operation {
					want.Points[c.At.Sub(q.From)/q.Period][c.Outcome]++
					addTo(operations, Tally{Name: c.Operation, Counts: one})
				}
			}
			want.Operations, want.Callers, want.Keys = busiest(operations, 100), busiest(callers, 100), busiest(keys, 100)
			if diff := cmp.Diff(&want, got, cmpopts.EquateEmpty(), cmpopts.IgnoreUnexported(Tally{}, Last{})); diff != "" {
				t.Errorf("Report(%+v) (-want +got):\n%s", q, diff)
			}
		}
	})
}

// TestBounds: past the bounds the busiest stay, every key keeps its days, and the report says what is missing.
func TestBounds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, inTemp(t))
		for minute := range 3 {
			for i := range 300 {
				s.Count(call(fmt.Sprint("once-", minute, i), Succeeded), fmt.Sprintf("quiet-%03d", i), "busy")
				if minute > 0 && i%3 == 0 { // a main caller who comes when the lists are full
					s.Count(call("main", Succeeded), "busy")
				}
			}
			time.Sleep(time.Minute + flushDelay + time.Second)
		}
		if r := recent(t, s, "", time.Hour, time.Minute); total(r) != 1100 || len(r.Keys) != 100 || r.Keys[0].Name != "busy" ||
			r.Keys[0].Counts.Total() != 1100 || r.Callers[0].Name != "main" || !r.Approximate || reasons(r) != "" {
			t.Errorf("the account has %d calls, want 1100, led by busy and main: %+v", total(r), r)
		}
		if r := recent(t, s, "busy", time.Hour, time.Minute); total(r) != 1100 || r.Callers[0].Name != "main" || r.Callers[0].Counts.Total() != 200 || reasons(r) != "" {
			t.Errorf("the busy key has %d calls, want 1100, with 200 by main: %+v", total(r), r)
		}
		if r := recent(t, s, "quiet-299", time.Hour, time.Minute); reasons(r) != "QuietKey" || r.LastUse.Unix == 0 {
			t.Errorf("a quiet key by the minute has the gaps %q and the last use %v, want QuietKey and a use", reasons(r), r.LastUse)
		}
		if r := recent(t, s, "quiet-299", day, day); total(r) != 3 || reasons(r) != "" {
			t.Errorf("a quiet key by the day has %d calls and the gaps %q, want 3 and none", total(r), reasons(r))
		}
		if r := recent(t, s, "unused", time.Hour, time.Minute); total(r) != 0 || reasons(r) != "" {
			t.Errorf("an unused key has %d calls and the gaps %q, want none", total(r), reasons(r))
		}
	})
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, inTemp(t))
		after := func(d time.Duration) {
			_ = s.Close()
			time.Sleep(d)
			s = open(t, s.cfg)
			time.Sleep(2 * time.Minute)
		}
		s.Count(call("a", Succeeded), "k")
		after(89 * day)
		if r := recent(t, s, "k", 90*day, 2*time.Hour); total(r) != 0 || reasons(r) != "Expired" {
			t.Errorf("minutes after 89 days: %d calls, gaps %q; want 0, Expired", total(r), reasons(r))
		}
		if r := recent(t, s, "k", 90*day, day); total(r) != 1 || reasons(r) != "" {
			t.Errorf("days after 89 days: %d calls, gaps %q; want 1, none", total(r), reasons(r))
		}
		s.Count(call("a", Succeeded), "other")
		after(2 * day)
		if r := recent(t, s, "k", 100*day, day); total(r) != 0 || reasons(r) != "Expired" || r.LastUse.Unix != 0 || r.CompleteSince.IsZero() {
			t.Errorf("after 91 days: %+v, want no calls, Expired", r)
		}
		s.cfg.MaxBytes = 1
		s.Count(call("a", Succeeded), "other")
		after(0)
		if r := recent(t, s, "other", 5*day, day); total(r) != 1 || reasons(r) != "Expired" {
			t.Errorf("a file that is too large: %d calls, gaps %q; want today's 1, Expired", total(r), reasons(r))
		}
	})
}

func TestLossesAreStated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, inTemp(t))
		s.Count(call("a", Succeeded), "k")
		time.Sleep(90 * time.Second)
		s.Count(call("a", Succeeded), "k")
		lost := time.Now()
		crashed := testutil.Must(os.ReadFile(s.cfg.Path))(t)
		time.Sleep(time.Hour)
		for _, c := range []struct {
			name  string
			file  []byte
			calls uint64
		}{{"a crash", crashed, 1}, {"a damaged file", []byte(strings.Repeat("x", 1<<15)), 0}, {"an upgrade", nil, 0}} {
			cfg := inTemp(t)
			if cfg.Served = c.file == nil; c.file != nil {
				if err := os.WriteFile(cfg.Path, c.file, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			r := recent(t, open(t, cfg), "k", day, time.Minute)
			if total(r) != c.calls || reasons(r) != "NotCounted" || len(audit.GapsWithin(r.Gaps, lost, lost.Add(time.Second))) != 1 || !r.CompleteSince.After(lost) {
				t.Errorf("after %s: %d calls, gaps %v; want %d, and a gap at %v", c.name, total(r), r.Gaps, c.calls, lost)
			}
		}
	})
}

func TestAlignRefuses(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for _, q := range []Query{
		{From: now.Add(-time.Hour), To: now}, {From: now.Add(-time.Hour), To: now, Period: 90 * time.Second}, {From: now, To: now.Add(-time.Hour), Period: time.Hour},
		{From: now.Add(-2 * day), To: now, Period: time.Minute}, {To: now, Period: day},
	} {
		if err := q.Align(); err == nil {
			t.Errorf("Align(%+v) = nil, want an error", q)
		}
	}
}

// BenchmarkFleet counts calls of 100 roles on 20,000 keys, and writes them as 10,000 calls a second would.
func BenchmarkFleet(b *testing.B) {
	s := open(b, inTemp(b))
	var keys, roles []string
	for i := range 20_000 {
		keys, roles = append(keys, fmt.Sprintf("%08x-12ab-34cd-56ef-1234567890ab", rand.Uint32())), append(roles, fmt.Sprint("arn:aws:iam::111122223333:role/app-", i%100))
	}
	processorTime := func() int64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return u.Utime.Nano() + u.Stime.Nano()
	}
	c, n, began := call("", Succeeded), 0, processorTime()
	for b.Loop() {
		c.Caller = roles[rand.IntN(100)]
		c.Session = c.Caller
		s.Count(c, keys[rand.IntN(len(keys))])
		if n++; n%600_000 == 0 {
			if err := s.flush(true, false); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(processorTime()-began)/float64(n), "cpu-ns/op")
	_ = s.db.View(func(tx *bolt.Tx) error {
		if day := tx.Bucket(bucketName(dayBucket, c.At.Truncate(day).Unix())); day != nil {
			b.ReportMetric(float64(day.Stats().LeafAlloc)/float64(len(keys)), "B/key/day")
		}
		return nil
	})
}
