package auditsearch

import (
	"context"
	"math"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/shape"
)

// GetUsageInput asks for the calls of the caller's account, or of one of its keys.
type GetUsageInput struct {
	KeyID     shape.Opt[string]    `wire:"KeyId" len:"1..2048"`
	StartTime shape.Opt[time.Time] `wire:"StartTime"` // a day before EndTime by default
	EndTime   shape.Opt[time.Time] `wire:"EndTime"`   // now by default
	// Period is in seconds. By default it is an hour if StartTime is within the last day, else a day.
	Period     shape.Opt[int32] `wire:"Period"`
	Operations []string         `wire:"Operations" size:"0..50" len:"1..256"`
}

// Counts are calls by outcome.
type Counts struct {
	Succeeded int64 `wire:"Succeeded"`
	Denied    int64 `wire:"Denied"`
	Throttled int64 `wire:"Throttled"`
	Rejected  int64 `wire:"Rejected"`
	Failed    int64 `wire:"Failed"`
}

// Point are the calls of the period that begins at Time.
type Point struct {
	Time   time.Time `wire:"Time"`
	Counts `wire:",inline"`
}

// Tally are the calls of an operation, a caller or a key.
type Tally struct {
	Name   string `wire:"Name"`
	Counts `wire:",inline"`
}

// LastCall is the latest call of some kind.
type LastCall struct {
	Time      time.Time         `wire:"Time"`
	Operation string            `wire:"Operation"`
	Principal string            `wire:"Principal"`
	ErrorCode shape.Opt[string] `wire:"ErrorCode"`
}

// GetUsageOutput is a usage.Report on the wire.
type GetUsageOutput struct {
	KeyID         shape.Opt[string] `wire:"KeyId"`
	StartTime     time.Time         `wire:"StartTime"`
	EndTime       time.Time         `wire:"EndTime"`
	Period        int32             `wire:"Period"`
	Points        []Point           `wire:"Points"`
	Operations    []Tally           `wire:"Operations"`
	Callers       []Tally           `wire:"Callers"`
	Keys          []Tally           `wire:"Keys"`
	Approximate   bool              `wire:"Approximate"`
	LastUse       *LastCall         `wire:"LastUse"`
	LastFailure   *LastCall         `wire:"LastFailure"`
	CompleteSince time.Time         `wire:"CompleteSince"`
	Gaps          []Gap             `wire:"Gaps"`
}

const day = 24 * time.Hour

func (g *Region) getUsage(ctx context.Context, c *region.Call, in *GetUsageInput) (*GetUsageOutput, error) {
	q := usage.Query{To: in.EndTime.Or(c.Now)}
	q.From = in.StartTime.Or(q.To.Add(-day))
	period := int32(60 * 60)
	if q.From.Before(c.Now.Add(-day).Truncate(time.Hour)) {
		period *= 24
	}
	period = in.Period.Or(period)
	q.Period = time.Duration(period) * time.Second
	if err := q.Align(); err != nil {
		return nil, invalid(err)
	}
	f, err := g.resolve(ctx, c, audit.Filter{Key: in.KeyID.Value})
	if err != nil {
		return nil, err
	}
	if a, ok := arn.Parse(f.Key); ok && (a.Account != f.AccountID || a.Region != c.State.Region().Name) {
		return nil, &jsonapi.Error{Name: "NotFoundException", Message: "The usage of a key is kept in its own account and Region."}
	}
	q.Account, q.Key = f.AccountID, KeyID(f.Key)
	names := Resolver{Find: g.Find, Pages: accountPages, account: q.Account}
	for _, name := range in.Operations {
		if name, err = names.event(ctx, name); err != nil {
			return nil, refusal(err)
		}
		q.Operations = append(q.Operations, name)
	}
	r := g.Usage(ctx, q)
	out := &GetUsageOutput{
		KeyID: optional(q.Key), StartTime: q.From, EndTime: q.To, Period: period, Points: make([]Point, len(r.Points)),
		Operations: talliesOf(r.Operations), Callers: talliesOf(r.Callers), Keys: talliesOf(r.Keys), Approximate: r.Approximate,
		LastUse: lastOf(r.LastUse), LastFailure: lastOf(r.LastFailure), CompleteSince: r.CompleteSince, Gaps: gapsOf(r.Gaps),
	}
	for i, p := range r.Points {
		out.Points[i] = Point{q.From.Add(time.Duration(i) * q.Period), countsOf(p)}
	}
	return out, nil
}

func countsOf(c usage.Counts) Counts {
	n := func(o usage.Outcome) int64 { return int64(c[o] & math.MaxInt64) }
	return Counts{n(usage.Succeeded), n(usage.Denied), n(usage.Throttled), n(usage.Rejected), n(usage.Failed)}
}

func talliesOf(list []usage.Tally) []Tally {
	out := make([]Tally, len(list))
	for i, t := range list {
		out[i] = Tally{t.Name, countsOf(t.Counts)}
	}
	return out
}

func lastOf(l usage.Last) *LastCall {
	if l.Unix == 0 {
		return nil
	}
	return &LastCall{time.Unix(l.Unix, 0), l.Operation, l.Caller, optional(l.Error)}
}
