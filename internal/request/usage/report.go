package usage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"

	"github.com/trentkms/trent/api/audit"
)

// Query asks for the calls of an account, or of one of its keys.
type Query struct {
	Account string
	Key     string // its ID; "" for the account
	// From and To are multiples of Period; see Align. Whole days are answered from the daily counts,
	// other periods from the minutes.
	From, To time.Time
	Period   time.Duration
	// Operations limits Points to these operations.
	Operations []string
	// Series asks for the samples of a series instead of calls, and ListSeries for the names of the series.
	Series     Series
	ListSeries bool
}

// MaxPoints bounds the points of a report: the minutes of a day, and one that has begun.
const MaxPoints = 24*60 + 1

// Align widens From and To to multiples of Period since 1970, and checks the query.
func (q *Query) Align() error {
	if q.Period < time.Minute || q.Period%time.Minute != 0 || q.Period > keepDays*time.Second {
		return errors.New("the period must be whole minutes, and at most 90 days")
	}
	from, to, period := q.From.Unix(), q.To.Unix(), int64(q.Period/time.Second)
	if q.To.Nanosecond() > 0 {
		to++
	}
	if from < 0 || to <= from {
		return errors.New("the start must be after 1970 and before the end")
	}
	from, to = from-from%period, to+period-1-(to+period-1)%period
	if n := (to - from) / period; n > MaxPoints {
		return fmt.Errorf("that would be %d points, and the limit is %d: choose a longer period", n, MaxPoints)
	}
	q.From, q.To = time.Unix(from, 0).UTC(), time.Unix(to, 0).UTC()
	return nil
}

func (q *Query) byDay() bool { return q.Period%(dayLength*time.Second) == 0 }

func (q *Query) ofSeries() bool { return q.Series != "" || q.ListSeries }

// point returns the number of the point that has a time, and whether there is one.
func (q *Query) point(unix int64) (int64, bool) {
	return (unix - q.From.Unix()) / int64(q.Period/time.Second), unix >= q.From.Unix() && unix < q.To.Unix()
}

// Report answers a Query, for one node or for several.
type Report struct {
	// Points has one element for each period from From on, and Operations are the same calls by operation.
	Points     []Counts
	Operations []Tally
	// Callers and Keys are the busiest, in that order, on the whole days (UTC) that the query touches.
	// Approximate says that there were more than are kept: some are missing, and counts can be too low.
	Callers, Keys []Tally
	Approximate   bool
	// LastUse is the latest success and LastFailure the latest other call, whatever the query's times.
	LastUse, LastFailure Last
	// CompleteSince is the time after which no call is missing from the daily counts.
	CompleteSince time.Time
	Gaps          []audit.Gap
	// Samples are to a series what Points are to calls. Series are those with samples in the hours or days
	// that the query touches, in order.
	Samples []Samples
	Series  []Series
}

// sum is a report in the making.
type sum struct {
	Report
	q                         *Query
	operations, callers, keys map[string]Counts
	series                    map[Series]bool
}

func newSum(q *Query) *sum {
	s := &sum{
		q: q, operations: map[string]Counts{}, callers: map[string]Counts{}, keys: map[string]Counts{}, series: map[Series]bool{},
	}
	if n, _ := q.point(q.To.Unix()); q.ofSeries() {
		s.Samples = make([]Samples, n)
	} else {
		s.Points = make([]Counts, n)
	}
	return s
}

func addTo(counts map[string]Counts, list ...Tally) {
	for _, t := range list {
		t.Counts.add(counts[t.Name])
		counts[t.Name] = t.Counts
	}
}

// addPoint adds the operations of a minute or a day.
func (s *sum) addPoint(unix int64, operations tallies) {
	i, ok := s.q.point(unix)
	for _, t := range operations {
		if ok && (len(s.q.Operations) == 0 || slices.Contains(s.q.Operations, t.Name)) {
			s.Points[i].add(t.Counts)
			addTo(s.operations, t)
		}
	}
}

// ranks reports whether the query touches the day of a time.
func (s *sum) ranks(unix int64) bool {
	day := unix - unix%dayLength
	return day < s.q.To.Unix() && day+dayLength > s.q.From.Unix()
}

// addRow adds all of a row but its operations.
func (s *sum) addRow(unix int64, r *row) {
	s.LastUse.update(r.LastUse)
	s.LastFailure.update(r.LastFailure)
	if s.ranks(unix) {
		addTo(s.callers, r.Callers...)
		addTo(s.keys, r.Keys...)
		s.Approximate = s.Approximate || r.MoreKeys || slices.ContainsFunc(r.Callers, func(t Tally) bool { return t.Inherited > 0 })
	}
}

func (s *sum) finish() *Report {
	s.Operations, s.Callers, s.Keys = busiest(s.operations, maxOperations), busiest(s.callers, maxRanked), busiest(s.keys, maxRanked)
	s.Approximate = s.Approximate || len(s.callers) > maxRanked || len(s.keys) > maxRanked
	s.Series = slices.Sorted(maps.Keys(s.series))
	s.Gaps = audit.GapsWithin(s.Gaps, s.q.From, s.q.To)
	return &s.Report
}

// addGap adds a gap of the daily counts.
func (s *sum) addGap(g audit.Gap) {
	s.Gaps = append(s.Gaps, g)
	if g.To.IsZero() {
		g.To = time.Now()
	}
	s.completeAfter(g.To)
}

func (s *sum) completeAfter(t time.Time) {
	if t.After(s.CompleteSince) {
		s.CompleteSince = t
	}
}

// Report answers a query from this node's counts, up to the latest call.
func (s *Store) Report(q Query) (*Report, error) {
	if err := q.Align(); err != nil {
		return nil, err
	}
	s.file.RLock()
	defer s.file.RUnlock()
	out := newSum(&q)
	err := guarded(func() error {
		return s.db.View(func(tx *bolt.Tx) error {
			if q.ofSeries() {
				s.addPendingSeries(out)
				return out.addSeries(tx)
			}
			err := errors.Join(out.addDays(tx), out.addMinutes(tx))
			s.addPending(out)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	for _, l := range s.meta.Lost {
		out.addGap(audit.Gap{Reason: audit.GapNotCounted, From: timeOf(l[0]), To: timeOf(l[1])})
	}
	out.completeAfter(timeOf(s.meta.DaysFrom))
	kept := s.meta.MinutesFrom
	if q.byDay() {
		kept = s.meta.DaysFrom
	}
	if kept > 0 {
		out.Gaps = append(out.Gaps, audit.Gap{Reason: audit.GapExpired, To: timeOf(kept)})
	}
	return out.finish(), nil
}

func timeOf(unix int64) time.Time {
	if unix == 0 {
		return time.Time{}
	}
	return time.Unix(unix, 0).UTC()
}

// addDays reads every day, since any of them can have the last use.
func (s *sum) addDays(tx *bolt.Tx) error {
	key, c := []byte(s.q.Account+"/"+s.q.Key), tx.Cursor()
	for name, _ := c.Seek([]byte{dayBucket}); len(name) > 0 && name[0] == dayBucket; name, _ = c.Next() {
		day, err := getRow(tx.Bucket(name), key)
		if err != nil {
			return err
		}
		if s.addRow(timeAt(name[1:]), day); s.q.byDay() {
			s.addPoint(timeAt(name[1:]), day.Operations)
		}
	}
	return nil
}

func (s *sum) addMinutes(tx *bolt.Tx) error {
	if s.q.byDay() {
		return nil
	}
	prefix, hours := []byte(s.q.Account+"/"), tx.Cursor()
	quiet := audit.Gap{Reason: audit.GapQuietKey}
	for name, _ := hours.Seek([]byte{hourBucket}); len(name) > 0 && name[0] == hourBucket; name, _ = hours.Next() {
		hour := timeAt(name[1:])
		if day := tx.Bucket(bucketName(dayBucket, hour-hour%dayLength)); day != nil && day.Get([]byte(s.q.Account+"/"+s.q.Key)) == nil {
			continue // no call on that day
		}
		c := tx.Bucket(name).Cursor()
		for key, value := c.Seek(appendTime(slices.Clone(prefix), s.q.From.Unix())); bytes.HasPrefix(key, prefix); key, value = c.Next() {
			unix := timeAt(key[len(prefix):])
			if unix >= s.q.To.Unix() {
				break
			}
			var m struct { // the keys are most of a row, and are decoded only if one is asked for
				Operations tallies `cbor:"1,keyasint"`
				MoreKeys   bool    `cbor:"3,keyasint"`
			}
			if err := decode(value, &m); err != nil {
				return err
			}
			if s.q.Key != "" {
				var whole minuteRow
				if bytes.Contains(value, []byte(s.q.Key)) {
					if err := decode(value, &whole); err != nil {
						return err
					}
				}
				if m.Operations = whole.Keys[s.q.Key]; m.Operations == nil && m.MoreKeys {
					if quiet.To = timeOf(unix + minuteLength); quiet.From.IsZero() {
						quiet.From = timeOf(unix)
					}
				}
			}
			s.addPoint(unix, m.Operations)
		}
	}
	if !quiet.To.IsZero() {
		s.Gaps = append(s.Gaps, quiet)
	}
	return nil
}

// addPending adds the calls that are still in memory.
func (s *Store) addPending(out *sum) {
	var keys tallies
	s.mu.Lock()
	for at, m := range s.pending {
		if at.account != out.q.Account {
			continue
		}
		r := &m.row
		if out.q.Key != "" {
			if r = m.keys[out.q.Key]; r == nil {
				continue
			}
		} else if out.ranks(at.unix) {
			keys = slices.Grow(keys, len(m.keys))
			for id, k := range m.keys {
				keys = append(keys, Tally{Name: id, Counts: k.Operations.sum()})
			}
		}
		out.addRow(at.unix, r)
		out.addPoint(at.unix, r.Operations)
	}
	s.mu.Unlock()
	addTo(out.keys, keys...) // without holding up requests
}

// Merge adds up the reports of nodes, by their names, to an aligned query. missing are the nodes that gave none.
func Merge(q Query, reports map[string]*Report, missing []audit.Gap) *Report {
	out := newSum(&q)
	for node, r := range reports {
		for i := range min(len(r.Points), len(out.Points)) {
			out.Points[i].add(r.Points[i])
		}
		for i := range min(len(r.Samples), len(out.Samples)) {
			out.Samples[i] = out.Samples[i].Plus(r.Samples[i])
		}
		for _, name := range r.Series {
			out.series[name] = true
		}
		addTo(out.operations, r.Operations...)
		addTo(out.callers, r.Callers...)
		addTo(out.keys, r.Keys...)
		out.Approximate = out.Approximate || r.Approximate
		out.LastUse.update(r.LastUse)
		out.LastFailure.update(r.LastFailure)
		out.completeAfter(r.CompleteSince)
		for _, g := range r.Gaps {
			g.Node = node
			out.Gaps = append(out.Gaps, g)
		}
	}
	for _, g := range missing {
		out.addGap(g)
	}
	return out.finish()
}
