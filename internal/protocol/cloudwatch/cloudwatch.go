// Package cloudwatch is the reading part of CloudWatch's metrics, for the caller's account. It stores
// nothing: counts and samples come from package usage, and times are worked out from the state. An answer
// that lacks the counts of a node says so, or is refused.
package cloudwatch

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// Region is what the operations read beside the state.
type Region struct {
	Operations []string // of KMS
	KeyARN     func(*fsm.Key) string
	Usage      func(context.Context, usage.Query) *usage.Report
}

// API returns the table of operations.
func (g *Region) API() *jsonapi.API {
	ops := map[string]*jsonapi.Operation{
		"ListMetrics": jsonapi.Define(g.listMetrics, "Namespace", "MetricName").With(effect.ReadsMetadata),
		"GetMetricStatistics": jsonapi.Define(g.getMetricStatistics, "Namespace", "MetricName", "StartTime", "EndTime", "Period").
			With(effect.ReadsMetadata),
		"GetMetricData": jsonapi.Define(g.getMetricData, "StartTime", "EndTime").With(effect.ReadsMetadata),
	}
	for name, op := range ops {
		op.Permission = "cloudwatch:" + name
	}
	return &jsonapi.API{
		Target: "GraniteServiceVersion20100801.", Service: "monitoring", Source: "monitoring.amazonaws.com", Rate: 10, Operations: ops,
		Query: &jsonapi.Query{
			Version: "2010-08-01", Namespace: "http://monitoring.amazonaws.com/doc/2010-08-01/",
			Shapes: map[string]string{
				"InvalidParameterValue":       "InvalidParameterValueException",
				"InvalidParameterCombination": "InvalidParameterCombinationException",
			},
		},
	}
}

func invalidValue(format string, args ...any) error {
	return &jsonapi.Error{Name: "InvalidParameterValue", Message: fmt.Sprintf(format, args...)}
}

func invalidCombination(format string, args ...any) error {
	return &jsonapi.Error{Name: "InvalidParameterCombination", Message: fmt.Sprintf(format, args...)}
}

func has(gaps []audit.Gap, reason audit.GapReason) bool {
	return slices.ContainsFunc(gaps, func(g audit.Gap) bool { return g.Reason == reason })
}

var errSilentNode = fault.Unavailable(errors.New("a node has not reported its counts"))

// The statistics are those that need no more than count, sum, minimum and maximum.
var statistics = []string{"SampleCount", "Average", "Sum", "Minimum", "Maximum"}

func checkStatistics(names ...string) error {
	for _, name := range names {
		if !slices.Contains(statistics, name) {
			return invalidValue("The statistic %q is not among those that Trent has: %v.", name, statistics)
		}
	}
	return nil
}

type dimensionFilter struct {
	Name  string            `wire:"Name,required" len:"1..255"`
	Value shape.Opt[string] `wire:"Value" len:"1..1024"`
}

type listMetricsInput struct {
	Namespace  shape.Opt[string] `wire:"Namespace" len:"1..255"`
	Name       shape.Opt[string] `wire:"MetricName" len:"1..255"`
	Dimensions []dimensionFilter `wire:"Dimensions" size:"0..10"`
	NextToken  shape.Opt[string] `wire:"NextToken" len:"0..1024"`
	Recent     shape.Opt[string] `wire:"RecentlyActive" pattern:"^PT3H$"`
}

type listMetricsOutput struct {
	Metrics   []metric          `wire:"Metrics"`
	NextToken shape.Opt[string] `wire:"NextToken"`
}

// admits reports whether the filters select a metric. A dimension without a value stands for all.
func (in *listMetricsInput) admits(m metric) bool {
	return in.Namespace.Or(m.Namespace) == m.Namespace && in.Name.Or(m.Name) == m.Name &&
		!slices.ContainsFunc(in.Dimensions, func(f dimensionFilter) bool {
			return !slices.ContainsFunc(m.Dimensions, func(d dimension) bool {
				return d.Name == f.Name && (d.Value == "" || f.Value.Or(d.Value) == d.Value)
			})
		})
}

// query asks for the time in which a metric must have had samples to be listed.
func (in *listMetricsInput) query(c *region.Call) (usage.Query, error) {
	q := usage.Query{Account: c.Caller.Account, From: c.Now.Add(-14 * day), To: c.Now, Period: day}
	if in.Recent.Set {
		q.From, q.Period = c.Now.Add(-3*time.Hour), time.Minute
	}
	err := q.Align()
	return q, err
}

const (
	metricsPerPage = 500
	keySteps       = 32 // to look at a key
)

func (g *Region) listMetrics(ctx context.Context, c *region.Call, in *listMetricsInput) (*listMetricsOutput, error) {
	token, err := hex.DecodeString(in.NextToken.Value)
	if err != nil {
		return nil, invalidValue("The NextToken is not valid.")
	}
	after, out := string(token), &listMetricsOutput{Metrics: []metric{}}
	add := func(m metric) {
		if in.admits(m) {
			out.Metrics = append(out.Metrics, m)
		}
	}
	if after == "" { // the first page has all metrics of which there are few
		if err := g.listCounted(ctx, c, in, add); err != nil {
			return nil, err
		}
		if err := g.listSampled(ctx, c, in, add); err != nil {
			return nil, err
		}
		for s := range c.State.KeyStores(c.Caller.Account, "") {
			if s.External != nil {
				add(credentialMetric(s.ID))
			}
		}
	}
	for k := range c.State.Keys(c.Caller.Account, after) {
		expires := expiryOf(k) != nil
		if expires {
			add(expiryMetric(k.ID))
		}
		if expires && len(out.Metrics) >= metricsPerPage || !c.Work.Spend(keySteps) {
			out.NextToken = shape.Opt[string]{Value: hex.EncodeToString([]byte(k.ID)), Set: true}
			break
		}
	}
	return out, nil
}

// listCounted finds the operations that were called in the last two weeks: by the account, and on its
// busiest keys or the one that a filter names.
func (g *Region) listCounted(ctx context.Context, c *region.Call, in *listMetricsInput, add func(metric)) error {
	ofKeys := in.admits(requestMetric("", ""))
	if !ofKeys && !in.admits(callMetric("")) {
		return nil
	}
	q, err := in.query(c)
	if err != nil {
		return err
	}
	report := g.Usage(ctx, q)
	if has(report.Gaps, audit.GapUnreachable) {
		return errSilentNode
	}
	for _, op := range report.Operations {
		if slices.Contains(g.Operations, op.Name) {
			add(callMetric(op.Name))
		}
	}
	keys := report.Keys
	for _, f := range in.Dimensions {
		if f.Name == "KeyArn" && f.Value.Set {
			keys = []usage.Tally{{Name: g.ownKey(c, f.Value.Value)}}
		}
	}
	for _, key := range keys {
		if q.Key = key.Name; !ofKeys || q.Key == "" {
			break
		}
		if report = g.Usage(ctx, q); has(report.Gaps, audit.GapUnreachable) {
			return errSilentNode
		}
		for _, op := range report.Operations {
			if op.Counts[usage.Succeeded] > 0 {
				add(requestMetric(g.KeyARN(&fsm.Key{Account: q.Account, ID: q.Key}), op.Name))
			}
		}
	}
	return nil
}

type getStatisticsInput struct {
	Metric     metric            `wire:",inline"`
	Start      time.Time         `wire:"StartTime,required"`
	End        time.Time         `wire:"EndTime,required"`
	Period     int32             `wire:"Period,required"`
	Statistics []string          `wire:"Statistics" size:"0..5" len:"1..64"`
	Extended   []string          `wire:"ExtendedStatistics" size:"0..10" len:"1..64"`
	Unit       shape.Opt[string] `wire:"Unit" len:"1..64"`
}

type datapoint struct {
	Time        time.Time          `wire:"Timestamp"`
	SampleCount shape.Opt[float64] `wire:"SampleCount"`
	Average     shape.Opt[float64] `wire:"Average"`
	Sum         shape.Opt[float64] `wire:"Sum"`
	Minimum     shape.Opt[float64] `wire:"Minimum"`
	Maximum     shape.Opt[float64] `wire:"Maximum"`
	Unit        string             `wire:"Unit"`
}

type getStatisticsOutput struct {
	Label      string      `wire:"Label"`
	Datapoints []datapoint `wire:"Datapoints"`
}

// CloudWatch's bounds on the points of one answer.
const (
	maxStatisticsPoints = 1440
	maxDataPoints       = 100_800
)

func (g *Region) getMetricStatistics(ctx context.Context, c *region.Call, in *getStatisticsInput) (*getStatisticsOutput, error) {
	w, err := newWindow(in.Start, in.End, in.Period)
	if err := cmp.Or(err, checkStatistics(in.Statistics...), checkStatistics(in.Extended...)); err != nil {
		return nil, err
	}
	if len(in.Statistics) == 0 {
		return nil, invalidCombination("At least one of the parameters Statistics and ExtendedStatistics must be specified.")
	}
	if n := (window{in.Start, in.End, w.period}).size(); n > maxStatisticsPoints {
		return nil, invalidCombination("You have requested up to %d datapoints, which exceeds the limit of 1,440. "+
			"You may reduce the datapoints requested by increasing Period, or decreasing the time range.", n)
	}
	s, err := g.read(ctx, c, &in.Metric, w)
	switch {
	case err != nil:
		return nil, err
	case has(s.gaps, audit.GapUnreachable):
		return nil, errSilentNode
	case has(s.gaps, audit.GapQuietKey):
		return nil, invalidCombination("Only the busiest keys are counted by the minute. For this key, use a Period of whole days.")
	}
	out := &getStatisticsOutput{Label: in.Metric.Name, Datapoints: []datapoint{}}
	for _, p := range s.in(in.Unit) {
		get := func(name string) shape.Opt[float64] {
			return shape.Opt[float64]{Value: p.statistic(name), Set: slices.Contains(in.Statistics, name)}
		}
		out.Datapoints = append(out.Datapoints, datapoint{p.at, get("SampleCount"), get("Average"), get("Sum"), get("Minimum"), get("Maximum"), s.unit})
	}
	return out, nil
}

type metricStat struct {
	Metric metric            `wire:"Metric,required"`
	Period int32             `wire:"Period,required"`
	Stat   string            `wire:"Stat,required" len:"1..64"`
	Unit   shape.Opt[string] `wire:"Unit" len:"1..64"`
}

type dataQuery struct {
	ID         string            `wire:"Id,required" len:"1..255"`
	Stat       *metricStat       `wire:"MetricStat"`
	Expression shape.Opt[string] `wire:"Expression"`
	Label      shape.Opt[string] `wire:"Label" len:"0..1024"`
	ReturnData shape.Opt[bool]   `wire:"ReturnData"`
	Account    shape.Opt[string] `wire:"AccountId" len:"1..255"`
}

type getDataInput struct {
	Queries   []dataQuery       `wire:"MetricDataQueries,required" size:"1..100"` // each asks all nodes
	Start     time.Time         `wire:"StartTime,required"`
	End       time.Time         `wire:"EndTime,required"`
	ScanBy    shape.Opt[string] `wire:"ScanBy" pattern:"^Timestamp(De|A)scending$"`
	MaxPoints shape.Opt[int32]  `wire:"MaxDatapoints" range:"1..100800"`
	NextToken shape.Opt[string] `wire:"NextToken" len:"0..1024"`
}

type message struct {
	Code  string `wire:"Code"`
	Value string `wire:"Value"`
}

type dataResult struct {
	ID       string      `wire:"Id"`
	Label    string      `wire:"Label"`
	Times    []time.Time `wire:"Timestamps"`
	Values   []float64   `wire:"Values"`
	Status   string      `wire:"StatusCode"`
	Messages []message   `wire:"Messages"`
}

type getDataOutput struct {
	Results   []dataResult      `wire:"MetricDataResults"`
	NextToken shape.Opt[string] `wire:"NextToken"`
	Messages  []message         `wire:"Messages"`
}

// getMetricData pages through the queries in their order. A token has the number of a query and of its
// points that were sent.
func (g *Region) getMetricData(ctx context.Context, c *region.Call, in *getDataInput) (*getDataOutput, error) {
	var first, sent int
	if t := in.NextToken.Value; t != "" {
		if _, err := fmt.Sscanf(t, "%d/%d", &first, &sent); err != nil || first < 0 || first >= len(in.Queries) || sent < 0 {
			return nil, &jsonapi.Error{Name: "InvalidNextToken", Message: "The NextToken is not valid."}
		}
	}
	out, room := &getDataOutput{Results: []dataResult{}, Messages: []message{}}, int(in.MaxPoints.Or(maxDataPoints))
	for i := first; i < len(in.Queries) && !out.NextToken.Set; i, sent = i+1, 0 {
		q := &in.Queries[i]
		switch {
		case q.Stat == nil || q.Expression.Set:
			return nil, invalidValue("The query %s needs a MetricStat: Trent has no metric math and no Metrics Insights.", q.ID)
		case q.Account.Or(c.Caller.Account) != c.Caller.Account:
			return nil, invalidValue("The query %s names another account.", q.ID)
		case !q.ReturnData.Or(true):
			continue
		}
		w, err := newWindow(in.Start, in.End, q.Stat.Period)
		if err := cmp.Or(err, checkStatistics(q.Stat.Stat)); err != nil {
			return nil, err
		}
		s, err := g.read(ctx, c, &q.Stat.Metric, w)
		if err != nil {
			return nil, err
		}
		r := dataResult{ID: q.ID, Label: q.Label.Or(q.Stat.Metric.Name), Times: []time.Time{}, Values: []float64{}, Status: "Complete"}
		for _, gap := range s.gaps {
			r.Status, r.Messages = "PartialData", append(r.Messages, message{string(gap.Reason), gap.String()})
		}
		points := s.in(q.Stat.Unit)
		if in.ScanBy.Value != "TimestampAscending" {
			slices.Reverse(points)
		}
		if points = points[min(sent, len(points)):]; len(points) > room {
			points, r.Status = points[:room], "PartialData"
			out.NextToken = shape.Opt[string]{Value: fmt.Sprintf("%d/%d", i, sent+room), Set: true}
		}
		r.Times, r.Values = slices.Grow(r.Times, len(points)), slices.Grow(r.Values, len(points))
		for _, p := range points {
			r.Times, r.Values = append(r.Times, p.at), append(r.Values, p.statistic(q.Stat.Stat))
		}
		if !answer.Add(c.Work, &out.Results, r) {
			out.NextToken = shape.Some(fmt.Sprintf("%d/%d", i, sent))
		}
		room -= len(points)
	}
	return out, nil
}
