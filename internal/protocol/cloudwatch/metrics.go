package cloudwatch

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

const (
	day = 24 * time.Hour
	// How far back there are daily counts, and the points that are worked out.
	countHistory  = 90 * day
	linearHistory = 14 * day
)

type dimension struct {
	Name  string `wire:"Name,required" len:"1..255"`
	Value string `wire:"Value,required" len:"1..1024"`
}

type metric struct {
	Namespace  string      `wire:"Namespace,required" len:"1..255"`
	Name       string      `wire:"MetricName,required" len:"1..255"`
	Dimensions []dimension `wire:"Dimensions" size:"0..30"`
}

func expiryMetric(keyID string) metric {
	return metric{"AWS/KMS", "SecondsUntilKeyMaterialExpiration", []dimension{{"KeyId", keyID}}}
}

func credentialMetric(store string) metric {
	return metric{"AWS/KMS", "XksProxyCredentialAge", []dimension{{"CustomKeyStoreId", store}}}
}

func requestMetric(keyARN, operation string) metric {
	return metric{"AWS/KMS", "SuccessfulRequest", []dimension{{"KeyArn", keyARN}, {"Operation", operation}}}
}

func callMetric(operation string) metric {
	return metric{"AWS/Usage", "CallCount", []dimension{{"Type", "API"}, {"Resource", operation}, {"Service", "KMS"}, {"Class", "None"}}}
}

func (m *metric) value(name string) string {
	if i := slices.IndexFunc(m.Dimensions, func(d dimension) bool { return d.Name == name }); i >= 0 {
		return m.Dimensions[i].Value
	}
	return ""
}

// is compares as CloudWatch does: by all dimensions, in any order.
func (m *metric) is(other metric) bool {
	return m.Namespace == other.Namespace && m.Name == other.Name && len(m.Dimensions) == len(other.Dimensions) &&
		!slices.ContainsFunc(other.Dimensions, func(d dimension) bool { return m.value(d.Name) != d.Value })
}

// expiryOf returns the imported material of a key that expires first, nil if none does.
func expiryOf(k *fsm.Key) (first *fsm.Material) {
	if k == nil {
		return nil
	}
	for i := range k.Materials {
		if m := &k.Materials[i]; m.Expires && m.Present() && (first == nil || m.ExpiresAt < first.ExpiresAt) {
			first = m
		}
	}
	return first
}

// window is a run of periods from a whole minute on, which ends before to.
type window struct {
	from, to time.Time
	period   time.Duration
}

func newWindow(from, to time.Time, period int32) (window, error) {
	switch {
	case !from.Before(to):
		return window{}, invalidValue("The parameter StartTime must be less than parameter EndTime.")
	case period < 60 || period%60 != 0:
		return window{}, invalidValue("The parameter Period must be a multiple of 60.")
	}
	return window{from.Truncate(time.Minute), to, time.Duration(period) * time.Second}, nil
}

// size is the number of periods.
func (w window) size() int64 { return (w.to.Unix()-w.from.Unix()-1)/int64(w.period/time.Second) + 1 }

// start returns the beginning of the period that has a time.
func (w window) start(t time.Time) time.Time {
	return time.Unix(t.Unix()-(t.Unix()-w.from.Unix())%int64(w.period/time.Second), 0)
}

// point sums up the samples of the period that begins at a time.
type point struct {
	at                   time.Time
	count, sum, min, max float64
}

func (p *point) statistic(name string) float64 {
	switch name {
	case "SampleCount":
		return p.count
	case "Sum":
		return p.sum
	case "Minimum":
		return p.min
	case "Maximum":
		return p.max
	}
	return p.sum / p.count
}

// series is a metric in a window. Periods without samples have no point.
type series struct {
	unit   string
	points []point
	gaps   []audit.Gap
}

// in keeps the points if they have the unit that was asked for.
func (s series) in(unit shape.Opt[string]) []point {
	if unit.Or(s.unit) != s.unit {
		return nil
	}
	return s.points
}

// read returns a metric of the caller's account. One that does not exist has no points.
func (g *Region) read(ctx context.Context, c *region.Call, m *metric, w window) (series, error) {
	account, keyARN, store := c.Caller.Account, m.value("KeyArn"), m.value("CustomKeyStoreId")
	if m.is(expiryMetric(m.value("KeyId"))) || m.is(credentialMetric(store)) {
		if err := c.Work.Expensive(); err != nil { // working out two weeks takes milliseconds
			return series{}, err
		}
	}
	switch operation := m.value("Resource"); {
	case m.is(callMetric(operation)) && strings.HasPrefix(operation, "CryptographicOperations"):
		return series{}, invalidValue("Trent counts calls by operation, not by quota: use a Resource such as Decrypt.")
	case m.is(callMetric(operation)) && slices.Contains(g.Operations, operation):
		return g.counted(ctx, c, usage.Query{Account: account, Operations: []string{operation}}, w, usage.Counts.Total)
	case m.is(requestMetric(keyARN, m.value("Operation"))):
		if id := g.ownKey(c, keyARN); id != "" {
			q := usage.Query{Account: account, Key: id, Operations: []string{m.value("Operation")}}
			return g.counted(ctx, c, q, w, func(n usage.Counts) uint64 { return n[usage.Succeeded] })
		}
	case m.is(expiryMetric(m.value("KeyId"))):
		if e := expiryOf(c.State.Key(account, m.value("KeyId"))); e != nil {
			end := time.UnixMilli(e.ExpiresAt)
			return linear("Seconds", w, time.UnixMilli(e.AddedAt), earlier(c.Now, end), func(t time.Time) float64 { return end.Sub(t).Seconds() }), nil
		}
	case m.is(credentialMetric(store)):
		if s := c.State.KeyStore(account, store); s != nil && s.External != nil {
			given := time.UnixMilli(s.External.CredentialAt)
			return linear("None", w, given, c.Now, func(t time.Time) float64 { return t.Sub(given).Hours() / 24 }), nil
		}
	case m.storeSeries() != "":
		q := usage.Query{Account: account, Series: m.storeSeries()}
		return g.recorded(ctx, c, q, w, storeMetrics[m.Name].unit, func(r *usage.Report) []usage.Samples { return r.Samples })
	}
	return series{}, nil
}

// ownKey returns the ID in the ARN of a key of the caller, which may have been deleted; else "".
func (g *Region) ownKey(c *region.Call, keyARN string) string {
	id := keyARN[strings.LastIndexByte(keyARN, '/')+1:]
	if g.KeyARN(&fsm.Key{Account: c.Caller.Account, ID: id}) != keyARN {
		return ""
	}
	return id
}

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }
func later(a, b time.Time) time.Time   { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// linear samples a value that changes evenly, once a minute from first to last.
func linear(unit string, w window, first, last time.Time, value func(time.Time) float64) series {
	s, first := series{unit: unit}, first.Truncate(time.Second)
	last = earlier(last, w.to.Add(-time.Nanosecond))
	// onOrAfter returns the first sample that is not before a time.
	onOrAfter := func(t time.Time) time.Time {
		return first.Add((later(t, first).Sub(first) + time.Minute - 1).Truncate(time.Minute))
	}
	if w.from.After(last) {
		return s
	}
	for t := onOrAfter(later(w.from, last.Add(-linearHistory))); !t.After(last); {
		p := point{at: w.start(t)}
		next := onOrAfter(earlier(p.at.Add(w.period), last.Add(time.Nanosecond)))
		a, b := max(value(t), 0), max(value(next.Add(-time.Minute)), 0)
		p.count, p.min, p.max = next.Sub(t).Minutes(), min(a, b), max(a, b)
		p.sum = p.count * (a + b) / 2
		s.points, t = append(s.points, p), next
	}
	return s
}

// counted reads the counts of calls. Each call is a sample with the value 1.
func (g *Region) counted(ctx context.Context, c *region.Call, q usage.Query, w window, pick func(usage.Counts) uint64) (series, error) {
	return g.recorded(ctx, c, q, w, "Count", func(r *usage.Report) []usage.Samples {
		samples := make([]usage.Samples, len(r.Points))
		for i, counts := range r.Points {
			n := float64(pick(counts))
			samples[i] = usage.Samples{Count: n, Sum: n, Min: 1, Max: 1}
		}
		return samples
	})
}

// recorded reads the usage data of all nodes. pick returns the samples of each period of a report.
func (g *Region) recorded(
	ctx context.Context, c *region.Call, q usage.Query, w window, unit string, pick func(*usage.Report) []usage.Samples,
) (series, error) {
	s, kept := series{unit: unit}, day
	if q.Period = time.Minute; w.period%day == 0 {
		q.Period, kept, w.from = day, countHistory, w.from.Truncate(day)
	}
	end := c.Now.Truncate(q.Period).Add(q.Period)
	q.From, q.To = later(w.from, end.Add(-kept-q.Period)), earlier(w.to, end)
	if q.From.After(w.from) {
		s.gaps = append(s.gaps, audit.Gap{Reason: audit.GapExpired, To: q.From})
	}
	if !q.From.Before(q.To) {
		return s, nil
	}
	if err := q.Align(); err != nil {
		return s, invalidValue("%s.", err)
	}
	c.Work.Yield() // each node takes a turn of its own
	report := g.Usage(ctx, q)
	s.gaps = append(s.gaps, report.Gaps...)
	for i, more := range pick(report) {
		if more.Count == 0 {
			continue
		}
		if at := w.start(q.From.Add(time.Duration(i) * q.Period)); len(s.points) == 0 || !s.points[len(s.points)-1].at.Equal(at) {
			s.points = append(s.points, point{at: at, min: more.Min, max: more.Max})
		}
		p := &s.points[len(s.points)-1]
		p.count, p.sum, p.min, p.max = p.count+more.Count, p.sum+more.Sum, min(p.min, more.Min), max(p.max, more.Max)
	}
	return s, ctx.Err()
}
