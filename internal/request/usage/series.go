package usage

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	bolt "go.etcd.io/bbolt"

	"github.com/trentkms/trent/api/audit"
)

// The metrics of external key stores, by CloudWatch's names. After each are the values that name one
// of its series, behind the store's ID.
const (
	StoreThrottle    = "ExternalKeyStoreThrottle"        // operation of KMS, key spec
	ProxyErrors      = "XksProxyErrors"                  // operation of KMS and of XKS, key spec, error type, exception
	ProxyLatency     = "XksProxyLatency"                 // operation of KMS and of XKS, key spec
	ProxyCertificate = "XksProxyCertificateDaysToExpire" // common name
	ManagerStates    = "XksExternalKeyManagerStates"     // state
)

// Series names a metric with the values of its dimensions.
type Series string

const (
	separator = "\n"
	// maxValue bounds a value in characters. A tenant's certificate can have a name of any length.
	maxValue = 64
	// maxSeries bounds an account's series of one day, and those of a list. Ten stores have some 300,
	// but a tenant can replace stores and certificates without end.
	maxSeries = 1000
	// dropped has the samples of the series that were too many.
	dropped Series = ""
)

// SeriesOf names a series. Values are cut short, and what cannot be printed becomes a question mark.
func SeriesOf(metric string, values ...string) Series {
	var name strings.Builder
	name.WriteString(metric)
	for _, value := range values {
		name.WriteString(separator)
		n := 0
		for _, r := range value {
			if n++; n > maxValue {
				break
			}
			if !unicode.IsPrint(r) {
				r = '?'
			}
			name.WriteRune(r)
		}
	}
	return Series(name.String())
}

// Split returns what the series was named by.
func (s Series) Split() (metric string, values []string) {
	parts := strings.Split(string(s), separator)
	return parts[0], parts[1:]
}

// Samples sums up the values of a series in some period.
type Samples struct {
	_                    struct{} `cbor:",toarray"`
	Count, Sum, Min, Max float64  `json:",omitempty"`
}

// Plus returns the samples of both.
func (s Samples) Plus(more Samples) Samples {
	switch {
	case s.Count == 0:
		return more
	case more.Count == 0:
		return s
	}
	return Samples{Count: s.Count + more.Count, Sum: s.Sum + more.Sum, Min: min(s.Min, more.Min), Max: max(s.Max, more.Max)}
}

// Sample adds a value to a series of an account.
func (s *Store) Sample(at time.Time, account string, name Series, value float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.minuteAt(account, at)
	if m.series == nil {
		m.series = make(map[Series]Samples)
	}
	if _, known := m.series[name]; !known && len(m.series) >= maxSeries {
		name = dropped
	} else if !known {
		s.grew(m, rowEntries)
	}
	m.series[name] = m.series[name].Plus(Samples{Count: 1, Sum: value, Min: value, Max: value})
}

// seriesRow has the samples of a series in a bucket, by the first second of their minute or day.
type seriesRow map[int64]Samples

func seriesKey(account string, name Series) []byte { return []byte(account + ":" + string(name)) }

// seriesIn returns an account's series in a bucket.
func seriesIn(b *bolt.Bucket, account string) (names []Series) {
	prefix, c := seriesKey(account, ""), b.Cursor()
	for key, _ := c.Seek(prefix); bytes.HasPrefix(key, prefix); key, _ = c.Next() {
		if name := Series(key[len(prefix):]); name != dropped {
			names = append(names, name)
		}
	}
	return names
}

// writeSeries adds the samples of a minute to its day and its hour.
func writeSeries(days, hours *bolt.Bucket, at slot, series map[Series]Samples) error {
	if len(series) == 0 {
		return nil
	}
	room := maxSeries - len(seriesIn(days, at.account))
	for _, name := range slices.Sorted(maps.Keys(series)) {
		key := seriesKey(at.account, name)
		if name != dropped && days.Get(key) == nil {
			if room--; room < 0 {
				key = seriesKey(at.account, dropped)
			}
		}
		for b, unix := range map[*bolt.Bucket]int64{days: at.unix - at.unix%dayLength, hours: at.unix} {
			r := seriesRow{}
			if err := decode(b.Get(key), &r); err != nil {
				return err
			}
			r[unix] = r[unix].Plus(series[name])
			if err := put(b, key, r); err != nil {
				return err
			}
		}
	}
	return nil
}

// addSeries reads the days or the hours that the query touches. The latest come first, so that a list
// that is cut short lacks the oldest series.
func (s *sum) addSeries(tx *bolt.Tx) error {
	kind, length, step := byte(hourBucket), int64(hourLength), int64(minuteLength)
	if s.q.byDay() {
		kind, length, step = dayBucket, dayLength, dayLength
	}
	var begins []int64
	c := tx.Cursor()
	for name, _ := c.Seek(bucketName(kind, s.q.From.Unix()-length+1)); len(name) > 0 && name[0] == kind; name, _ = c.Next() {
		if unix := timeAt(name[1:]); unix < s.q.To.Unix() {
			begins = append(begins, unix)
		}
	}
	for _, begin := range slices.Backward(begins) {
		b := tx.Bucket(bucketName(kind, begin))
		if s.q.ListSeries {
			s.list(seriesIn(b, s.q.Account))
			continue
		}
		for _, name := range []Series{s.q.Series, dropped} {
			var r seriesRow
			if err := decode(b.Get(seriesKey(s.q.Account, name)), &r); err != nil {
				return err
			}
			for unix, samples := range r {
				s.addSamples(unix, step, name, samples)
			}
		}
	}
	return nil
}

// addPendingSeries adds the samples that are still in memory.
func (s *Store) addPendingSeries(out *sum) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, m := range s.pending {
		switch _, asked := out.q.point(at.unix); {
		case !asked || at.account != out.q.Account:
		case out.q.ListSeries:
			out.list(slices.Collect(maps.Keys(m.series)))
		default:
			out.addSamples(at.unix, minuteLength, out.q.Series, m.series[out.q.Series])
			out.addSamples(at.unix, minuteLength, dropped, m.series[dropped])
		}
	}
}

func (s *sum) list(names []Series) {
	for _, name := range names {
		if name != dropped && len(s.series) < maxSeries {
			s.series[name] = true
		}
	}
}

// addSamples adds those of a minute or a day. Samples that were dropped may have been of the series.
func (s *sum) addSamples(unix, length int64, name Series, samples Samples) {
	switch i, asked := s.q.point(unix); {
	case !asked || samples.Count == 0:
	case name != dropped:
		s.Samples[i] = s.Samples[i].Plus(samples)
	case len(s.Gaps) == 0:
		s.Gaps = []audit.Gap{{Reason: audit.GapNotCounted, From: timeOf(unix), To: timeOf(unix + length)}}
	default: // one gap for all
		g := &s.Gaps[0]
		g.From, g.To = timeOf(min(g.From.Unix(), unix)), timeOf(max(g.To.Unix(), unix+length))
	}
}
