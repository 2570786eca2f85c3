package auditsearch

import (
	"context"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// How the operations are called. Both show what CloudTrail's LookupEvents shows, and need its permission.
const (
	Service      = "cloudtrail" // in the scope of signatures
	SearchTarget = "TrentAudit."
	UsageTarget  = "TrentUsage."

	permission = Service + ":LookupEvents"
)

// Region is what the operations read from all nodes.
type Region struct {
	Find  func(context.Context, audit.Filter) (Page, error)
	Usage func(context.Context, usage.Query) *usage.Report
}

// APIs returns the tables. They are two, since a search costs more and has a lower rate.
func (g *Region) APIs() []*jsonapi.API {
	search := jsonapi.Define(g.searchEvents, "KeyId", "Principal", "Username", "EventName", "EventSource", "EventId", "AccessKeyId",
		"ErrorCode", "ReadOnly", "StartTime", "EndTime", "MaxResults").With(effect.ReadsMetadata)
	counts := jsonapi.Define(g.getUsage, "KeyId", "StartTime", "EndTime", "Period", "Operations").
		With(effect.ReadsMetadata)
	search.Permission, counts.Permission = permission, permission
	const source = "trent.amazonaws.com"
	return []*jsonapi.API{
		{Target: SearchTarget, Service: Service, Source: source, Rate: 5, Operations: map[string]*jsonapi.Operation{"SearchEvents": search}},
		{Target: UsageTarget, Service: Service, Source: source, Rate: 20, Operations: map[string]*jsonapi.Operation{"GetUsage": counts}},
	}
}

// accountPages bounds what an account's request reads of the log to resolve names.
const accountPages = 8

func (g *Region) resolve(ctx context.Context, c *region.Call, f audit.Filter) (audit.Filter, error) {
	if f.AccountID = c.Caller.Account; f.AccountID == "" { // which would select all
		return f, &jsonapi.Error{Name: "AccessDeniedException", Message: "The caller belongs to no account."}
	}
	r := Resolver{State: c.State, Find: g.Find, Pages: accountPages}
	f, err := r.Resolve(ctx, f)
	return f, refusal(err)
}

// refusal puts an error of package errkind into the API's words.
func refusal(err error) error {
	switch errkind.Kind(errkind.Status(err)) {
	case errkind.NotFound:
		return &jsonapi.Error{Name: "NotFoundException", Message: err.Error()}
	case errkind.Invalid:
		return invalid(err)
	}
	return err
}

func invalid(err error) error {
	return &jsonapi.Error{Name: "ValidationException", Message: err.Error()}
}

// Gap is an audit.Gap on the wire.
type Gap struct {
	Reason    string               `wire:"Reason"`
	Node      string               `wire:"Node"`
	StartTime shape.Opt[time.Time] `wire:"StartTime"`
	EndTime   shape.Opt[time.Time] `wire:"EndTime"`
	Message   string               `wire:"Message"`
}

func gapsOf(gaps []audit.Gap) []Gap {
	out := make([]Gap, len(gaps))
	for i, g := range gaps {
		out[i] = Gap{string(g.Reason), g.Node, optional(g.From), optional(g.To), g.String()}
	}
	return out
}

func optional[T comparable](v T) shape.Opt[T] {
	var zero T
	return shape.Opt[T]{Value: v, Set: v != zero}
}

// SearchEventsInput selects records of the caller's account. All members that are set must match.
type SearchEventsInput struct {
	KeyID       shape.Opt[string]    `wire:"KeyId" len:"1..2048"`
	Principal   shape.Opt[string]    `wire:"Principal" len:"1..2048"`
	UserName    shape.Opt[string]    `wire:"Username" len:"1..256"`
	EventName   shape.Opt[string]    `wire:"EventName" len:"1..256"`
	EventSource shape.Opt[string]    `wire:"EventSource" len:"1..256"`
	EventID     shape.Opt[string]    `wire:"EventId" len:"1..256"`
	AccessKeyID shape.Opt[string]    `wire:"AccessKeyId" len:"1..256"`
	ErrorCode   shape.Opt[string]    `wire:"ErrorCode" len:"1..256"`
	ReadOnly    shape.Opt[bool]      `wire:"ReadOnly"`
	StartTime   shape.Opt[time.Time] `wire:"StartTime"`
	EndTime     shape.Opt[time.Time] `wire:"EndTime"`
	MaxResults  shape.Opt[int32]     `wire:"MaxResults" range:"1..200"`
	NextToken   shape.Opt[string]    `wire:"NextToken" len:"1..4096"`
}

// SearchEventsOutput is a page of records, newest first. It can be empty and still have a NextToken.
type SearchEventsOutput struct {
	Events    []string          `wire:"Events"` // each a record in JSON
	NextToken shape.Opt[string] `wire:"NextToken"`
	// KeyID and Principal are what the input's names were resolved to.
	KeyID     shape.Opt[string] `wire:"KeyId"`
	Principal shape.Opt[string] `wire:"Principal"`
	Gaps      []Gap             `wire:"Gaps"`
}

func (g *Region) searchEvents(ctx context.Context, c *region.Call, in *SearchEventsInput) (*SearchEventsOutput, error) {
	f := audit.Filter{
		Key: in.KeyID.Value, Principal: in.Principal.Value, UserName: in.UserName.Value, EventName: in.EventName.Value,
		EventSource: in.EventSource.Value, EventID: in.EventID.Value, AccessKeyID: in.AccessKeyID.Value, ErrorCode: in.ErrorCode.Value,
		From: in.StartTime.Value, To: in.EndTime.Value, Limit: int(in.MaxResults.Or(50)), Cursor: in.NextToken.Value,
	}
	if in.ReadOnly.Set {
		f.ReadOnly = &in.ReadOnly.Value
	}
	f, err := g.resolve(ctx, c, f)
	if err != nil {
		return nil, err
	}
	page, err := g.Find(ctx, f)
	if err != nil {
		return nil, refusal(err)
	}
	out := &SearchEventsOutput{
		Events: make([]string, len(page.Records)), NextToken: optional(page.Next), KeyID: optional(f.Key), Principal: optional(f.Principal),
		Gaps: gapsOf(page.Gaps),
	}
	for i, r := range page.Records {
		out.Events[i] = string(r)
	}
	return out, nil
}
