// Package cloudtrail is the part of AWS CloudTrail's API by which accounts read their own records: LookupEvents (API version
// 2013-11-01). The caller provides the search.
package cloudtrail

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// Find returns records that a filter selects, newest first, and the cursor behind them, "" if nothing is left. The filter's Cursor is one
// that it returned earlier, or "". [ErrCursor] says that it is none.
type Find func(ctx context.Context, f audit.Filter) (records []json.RawMessage, next string, err error)

// ErrCursor is Find's error for a cursor that it has not made.
var ErrCursor = &jsonapi.Error{Name: "InvalidNextTokenException", Message: "Invalid token."}

// API returns the table.
func API(find Find) *jsonapi.API {
	return &jsonapi.API{
		Target: "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.", Service: "cloudtrail", Source: "cloudtrail.amazonaws.com", Rate: 2,
		Operations: map[string]*jsonapi.Operation{
			"LookupEvents": jsonapi.Define(find.lookupEvents, "LookupAttributes", "StartTime", "EndTime", "EventCategory", "MaxResults", "NextToken").
				With(effect.ReadsMetadata),
		},
	}
}

const (
	history    = 90 * 24 * time.Hour // what CloudTrail keeps of events to be looked up
	maxResults = 50
)

// LookupEventsInput asks for a page of the account's events.
type LookupEventsInput struct {
	LookupAttributes []LookupAttribute    `wire:"LookupAttributes"`
	StartTime        shape.Opt[time.Time] `wire:"StartTime"`
	EndTime          shape.Opt[time.Time] `wire:"EndTime"`
	EventCategory    shape.Opt[string]    `wire:"EventCategory"`
	MaxResults       shape.Opt[int32]     `wire:"MaxResults"`
	NextToken        shape.Opt[string]    `wire:"NextToken"`
}

// LookupAttribute is a property that events must have.
type LookupAttribute struct {
	AttributeKey   string `wire:"AttributeKey,required"`
	AttributeValue string `wire:"AttributeValue,required"`
}

// LookupEventsOutput is a page.
type LookupEventsOutput struct {
	Events    []Event           `wire:"Events"`
	NextToken shape.Opt[string] `wire:"NextToken"`
}

// Event is one event; the record stands whole in CloudTrailEvent.
type Event struct {
	EventID         string               `wire:"EventId"`
	EventName       string               `wire:"EventName"`
	ReadOnly        string               `wire:"ReadOnly"`
	AccessKeyID     shape.Opt[string]    `wire:"AccessKeyId"`
	EventTime       shape.Opt[time.Time] `wire:"EventTime"`
	EventSource     string               `wire:"EventSource"`
	Username        shape.Opt[string]    `wire:"Username"`
	Resources       []Resource           `wire:"Resources"`
	CloudTrailEvent string               `wire:"CloudTrailEvent"`
}

// Resource is what an event is about.
type Resource struct {
	ResourceType string `wire:"ResourceType"`
	ResourceName string `wire:"ResourceName"`
}

func (find Find) lookupEvents(ctx context.Context, c *region.Call, in *LookupEventsInput) (*LookupEventsOutput, error) {
	f, err := in.filter(c.Now)
	if err != nil {
		return nil, err
	}
	f.AccountID = c.Caller.Account
	question := in.question(c.Caller.Account)
	if in.NextToken.Set {
		if f.Cursor, err = openToken(in.NextToken.Value, question); err != nil {
			return nil, err
		}
	}
	if in.EventCategory.Set {
		return &LookupEventsOutput{Events: []Event{}}, nil // Insights events, which do not exist here
	}
	records, next, err := find(ctx, f)
	if err != nil {
		return nil, err
	}
	out := &LookupEventsOutput{Events: make([]Event, 0, len(records))}
	for _, r := range records {
		if e, ok := eventOf(r); ok {
			out.Events = append(out.Events, e)
		}
	}
	if next != "" {
		out.NextToken = shape.Some(sealToken(next, question))
	}
	return out, nil
}

// filter checks the request in CloudTrail's words.
func (in *LookupEventsInput) filter(now time.Time) (f audit.Filter, err error) {
	f.Limit = int(in.MaxResults.Or(maxResults))
	if f.Limit < 1 || f.Limit > maxResults {
		return f, &jsonapi.Error{Name: "InvalidMaxResultsException", Message: "Max results must be between 1 and 50."}
	}
	if in.EventCategory.Set && in.EventCategory.Value != "insight" {
		return f, &jsonapi.Error{Name: "InvalidEventCategoryException", Message: "The event category is not valid. The valid value is insight."}
	}
	if in.StartTime.Set && in.EndTime.Set && in.EndTime.Value.Before(in.StartTime.Value) {
		return f, &jsonapi.Error{Name: "InvalidTimeRangeException", Message: "The start time must be before the end time."}
	}
	if f.From = now.Add(-history); in.StartTime.Set && in.StartTime.Value.After(f.From) {
		f.From = in.StartTime.Value
	}
	if in.EndTime.Set { // inclusive; eventTime has whole seconds
		f.To = in.EndTime.Value.Truncate(time.Second).Add(time.Second)
	}
	if len(in.LookupAttributes) > 1 {
		return f, &jsonapi.Error{Name: "InvalidLookupAttributesException", Message: "You can only specify one lookup attribute."}
	}
	for _, a := range in.LookupAttributes {
		if !a.set(&f) {
			return f, &jsonapi.Error{Name: "InvalidLookupAttributesException", Message: "Invalid lookup attribute."}
		}
	}
	return f, nil
}

// set adds the attribute to a filter; false if there is none of that name or the value cannot be one.
func (a *LookupAttribute) set(f *audit.Filter) bool {
	to := map[string]*string{
		"EventId": &f.EventID, "EventName": &f.EventName, "Username": &f.UserName, "ResourceType": &f.ResourceType,
		"ResourceName": &f.ResourceName, "EventSource": &f.EventSource, "AccessKeyId": &f.AccessKeyID,
	}[a.AttributeKey]
	switch {
	case a.AttributeValue == "" || len(a.AttributeValue) > 2000:
		return false
	case to != nil:
		*to = a.AttributeValue
		return true
	case a.AttributeKey == "ReadOnly" && (a.AttributeValue == "true" || a.AttributeValue == "false"):
		yes := a.AttributeValue == "true"
		f.ReadOnly = &yes
		return true
	}
	return false
}

// question is a fingerprint of what a token belongs to: the account and all parameters but MaxResults.
func (in *LookupEventsInput) question(account string) string {
	b, _ := json.Marshal([]any{account, in.LookupAttributes, in.StartTime, in.EndTime, in.EventCategory}) // these always encode
	sum := sha256.Sum256(b)
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// A token is the question's fingerprint, a dot, and the cursor. It gives no access: the signature decides whose records are found.
func sealToken(cursor, question string) string {
	return question + "." + base64.RawURLEncoding.EncodeToString([]byte(cursor))
}

func openToken(token, question string) (string, error) {
	mark, text, ok := strings.Cut(token, ".")
	cursor, err := base64.RawURLEncoding.DecodeString(text)
	if !ok || mark != question || err != nil || len(cursor) == 0 {
		return "", ErrCursor
	}
	return string(cursor), nil
}

// eventOf is a record as LookupEvents shows it.
func eventOf(record []byte) (Event, bool) {
	var r struct {
		EventID, EventName, EventSource string
		EventTime                       time.Time
		ReadOnly                        bool
		UserIdentity                    struct{ Type, ARN, AccessKeyID, UserName string }
		Resources                       []struct{ ARN, Type string }
	}
	if err := json.Unmarshal(record, &r); err != nil {
		return Event{}, false
	}
	e := Event{
		EventID: r.EventID, EventName: r.EventName, EventSource: r.EventSource, ReadOnly: "false", EventTime: shape.Some(r.EventTime),
		Resources: []Resource{}, CloudTrailEvent: string(record),
	}
	if r.ReadOnly {
		e.ReadOnly = "true"
	}
	if id := r.UserIdentity.AccessKeyID; id != "" {
		e.AccessKeyID = shape.Some(id)
	}
	if name := audit.UserName(r.UserIdentity.Type, r.UserIdentity.UserName, r.UserIdentity.ARN); name != "" {
		e.Username = shape.Some(name)
	}
	for _, res := range r.Resources {
		e.Resources = append(e.Resources, Resource{ResourceType: res.Type, ResourceName: res.ARN})
	}
	return e, true
}
