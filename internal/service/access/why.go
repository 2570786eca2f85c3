package access

import (
	"cmp"
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// Find returns records that a filter selects, newest first, and the cursor behind them, "" at the end.
// It fails if records could be missing.
type Find func(ctx context.Context, f audit.Filter) (records []json.RawMessage, next string, err error)

// ExplainRefusalInput names the record of a refused call.
type ExplainRefusalInput struct {
	EventID string `wire:"EventId,required" len:"1..128"`
}

// Resolve implements region.Input. The permissions on a key are checked once the record has named it.
func (*ExplainRefusalInput) Resolve(r *region.Resolver) error {
	for _, permission := range []string{"cloudtrail:LookupEvents", readIAM} {
		r.Call.Targets = append(r.Call.Targets, region.Target{Permission: permission, ARN: "*"})
	}
	return nil
}

// ExplainRefusalOutput is the verdict on a recorded call under today's policies.
type ExplainRefusalOutput struct {
	EventID   string    `wire:"EventId"`
	EventTime time.Time `wire:"EventTime"`
	Principal Principal `wire:"Principal"`
	Action    string    `wire:"Action"`
	Resource  string    `wire:"Resource"`
	Message   string    `wire:"Message"` // that the caller got
	Today     Verdict   `wire:"Today"`
	// Changed says whether what decides the call has changed since: Yes, No or Unknown.
	Changed     string         `wire:"Changed"`
	Changes     []PolicyChange `wire:"Changes"`
	Assumptions []string       `wire:"Assumptions"`
}

// event is what an explanation reads of a record.
type event struct {
	EventID, EventName, EventSource, ErrorCode, ErrorMessage string
	SourceIPAddress, UserAgent, VPCEndpointID                string
	EventTime                                                time.Time
	UserIdentity                                             struct{ Type, PrincipalID, ARN, AccountID, InvokedBy string }
	RequestParameters                                        map[string]json.RawMessage
	Resources                                                []struct{ ARN string }
	ServiceEventDetails                                      struct{ Guardrail string }
	TLSDetails                                               *struct{}
}

// parameter returns a text among the request's parameters, "" if there is none.
func (e *event) parameter(name string) (text string) {
	_ = json.Unmarshal(e.RequestParameters[name], &text)
	return text
}

// maxPages bounds what one search reads of the log.
const maxPages = 20

// each hands the account's records to f until it returns false, and reports whether none was left out.
func (find Find) each(ctx context.Context, c *region.Call, filter audit.Filter, f func(*event) bool) (complete bool, err error) {
	c.Work.Yield()
	filter.AccountID, filter.Limit = c.Caller.Account, 200
	for range maxPages {
		var records []json.RawMessage
		if records, filter.Cursor, err = find(ctx, filter); err != nil {
			return false, err
		}
		for _, record := range records {
			if e := new(event); json.Unmarshal(record, e) == nil && !f(e) {
				return true, nil
			}
		}
		if filter.Cursor == "" {
			return true, nil
		}
	}
	return false, nil
}

// refusalPattern finds action and resource in the message of a refusal by policies.
var refusalPattern = regexp.MustCompile(`ot authorized to perform:? ([a-z]+:[A-Za-z]+)(?: on resource: (\S+))?`)

// unrecordedPattern finds a refusal by a policy that came with the call.
var unrecordedPattern = regexp.MustCompile(`(?:because no|deny in a) (session policy|VPC endpoint policy)`)

// ExplainRefusal decides a refused call again.
func (find Find) ExplainRefusal(svc *region.Service, ctx context.Context, c *region.Call, in *ExplainRefusalInput) (*ExplainRefusalOutput, error) {
	if find == nil {
		return nil, fault.New(fault.NotFoundException, "This server has no audit log to search.")
	}
	var e *event
	complete, err := find.each(ctx, c, audit.Filter{EventID: strings.ToLower(strings.TrimSpace(in.EventID))}, func(found *event) bool {
		e = found
		return false
	})
	switch {
	case err != nil:
		return nil, err
	case !complete:
		return nil, fault.New(fault.LimitExceededException, "The event %q is not in the part of the audit log that one request may read.", in.EventID)
	case e == nil:
		return nil, fault.New(fault.NotFoundException, "The account's audit log has no event %q.", in.EventID)
	}
	said := refusalPattern.FindStringSubmatch(e.ErrorMessage)
	if said == nil || !strings.HasPrefix(e.ErrorCode, "AccessDenied") {
		return nil, fault.New(fault.ValidationException, "No policy refused this call of %s: %s", e.EventName,
			strings.TrimSpace(cmp.Or(e.ErrorCode, "it succeeded.")+" "+e.ErrorMessage))
	}
	s := newStudy(svc, c)
	p := s.callerOf(e)
	if p == nil {
		return nil, fault.New(fault.NotFoundException, "The caller, %s, is not a user or role of the account today. It was told: %s",
			cmp.Or(e.UserIdentity.ARN, e.UserIdentity.InvokedBy, e.UserIdentity.Type), e.ErrorMessage)
	}
	out := &ExplainRefusalOutput{
		EventID: e.EventID, EventTime: e.EventTime, Principal: p.Principal, Action: said[1], Resource: e.resource(said[1], said[2]),
		Message: e.ErrorMessage, Assumptions: []string{
			"The log has neither session policies nor endpoint policies, so none is considered.",
			"Only the action that was refused is decided again. A call such as ReEncrypt needs others too.",
		},
	}
	q, err := s.replay(p, out)
	if err != nil {
		return nil, err
	}
	r := newRecorded(e, q)
	x := s.analyze(q, r.open)
	out.Today = s.verdict(p, out.Action, &x)
	switch v := &out.Today; {
	case x.Answer != policy.No && unrecordedPattern.MatchString(e.ErrorMessage):
		*v = Verdict{Answer: unknown.Answer, Text: "unknown: the log does not have the " + unrecordedPattern.FindStringSubmatch(e.ErrorMessage)[1] +
			" that refused the call; the other policies say: " + v.Text}
	case !q.elsewhere:
	case p.External || out.Resource == "" && x.Answer == policy.No:
		*v = Verdict{Answer: unknown.Answer, Text: "unknown: the key is of another account, or does not exist"}
	case len(v.Ways) > 0:
		v.Answer, v.Text = policy.OnlyIf.String(), "only if the resource's owner allows it; the caller's own policies say: "+v.Text
		for i := range v.Ways {
			v.Ways[i].Conditions = append(v.Ways[i].Conditions, Condition{Text: "the resource's owner allows it", Operator: "OwnersPolicies"})
		}
	}
	if err := s.failure(); err != nil {
		return nil, err
	}
	out.Changed, out.Changes = find.changes(ctx, s, q, e)
	if out.Changed == "No" && x.Answer == policy.Yes && out.Today.Answer != unknown.Answer {
		out.Changed = "Unknown" // it was refused then, so the search has missed something
	}
	return out, nil
}

// callerOf finds the caller of a record, nil if it no longer exists.
func (s *study) callerOf(e *event) *party {
	u := e.UserIdentity
	id, _, _ := strings.Cut(u.PrincipalID, ":")
	switch i := s.call.State.Identity(id); {
	case u.Type == audit.TypeAWSService:
		return s.guest(u.InvokedBy, "")
	case u.AccountID != s.account:
	case u.Type == audit.TypeRoot:
		return s.ownRoot()
	case u.Type == audit.TypeFederatedUser:
		return s.guest(u.ARN, "")
	case i != nil && u.Type == audit.TypeAssumedRole:
		p := s.withStanding(s.Standing(s.call.State, i, nil), u.ARN)
		p.call.Caller.PrincipalID = u.PrincipalID
		return p
	case i != nil:
		return s.member(i)
	}
	return nil
}

// resource is the ARN that a refusal was about, given the one in its message; "" if the record does not say.
func (e *event) resource(action, said string) string {
	named, at := e.parameter("keyId"), 0
	switch action {
	case "kms:ReEncryptFrom":
		named = e.parameter("sourceKeyId")
	case "kms:ReEncryptTo":
		named, at = e.parameter("destinationKeyId"), 1
	}
	switch _, onKey := policy.PermissionFor(action, policy.ResourceKey); {
	case said != "" || !onKey:
		return said
	case strings.Contains(named, ":key/"):
		return named
	case len(e.Resources) > at && (e.EventName != "ReEncrypt" || len(e.Resources) == 2):
		return e.Resources[at].ARN
	}
	return ""
}

// replay makes the question that the pipeline asked. Of a resource in another account it asks only what
// the caller's own policies say, and reads nothing.
func (s *study) replay(p *party, out *ExplainRefusalOutput) (*question, error) {
	c, action := s.call, out.Action
	a, _ := arn.Parse(out.Resource)
	t := region.Target{ARN: out.Resource, Account: a.Account}
	row, onKey := policy.PermissionFor(action, policy.ResourceKey)
	id, isKey := strings.CutPrefix(a.Resource, "key/")
	isKey = isKey && onKey
	assumed := strings.HasPrefix(action, "sts:") && strings.HasPrefix(a.Resource, "role/")
	var doc *policy.Policy
	switch {
	case a.Account != s.account && (isKey || assumed), out.Resource == "" && onKey && !strings.Contains(out.Message, action+" because"):
		t.Account, t.ARN = s.account, cmp.Or(t.ARN, "*")
		out.Assumptions = append(out.Assumptions, "Only the caller's own policies are read. The resource's owner must allow the call too.")
		q := s.ask(p, action, t, nil)
		q.elsewhere = true
		return q, nil
	case isKey:
		key := c.State.Key(s.account, id)
		if key == nil {
			return nil, fault.KeyNotFound(out.Resource)
		}
		if !c.Edge.Allows(c, key, "GetKeyPolicy") || !c.Edge.Allows(c, key, "ListGrants") {
			return nil, fault.Denied("User: %s is not authorized to perform: kms:GetKeyPolicy and kms:ListGrants on resource: %s", c.Caller.ARN, out.Resource)
		}
		s.about(key)
		t, doc = s.keyTarget(), s.keyPolicy()
	case a.Account == s.account && a.Service == "iam":
		t.Identity, t.Assumed = s.FindIdentity(c.State, out.Resource), assumed
		if m, ok := s.FindPolicy(c.State, s.account, out.Resource); ok {
			t.Policy = m.Row
		}
		if assumed && t.Identity != nil {
			doc = s.stored(policy.TrustPolicy, t.Identity.Trust, t.Identity.TrustPrincipals)
		}
	}
	q := s.ask(p, action, t, doc)
	switch {
	case isKey:
	case strings.HasPrefix(a.Resource, "alias/"):
		q.Resource.Type = policy.ResourceAlias
	case row.Resource == policy.ResourceNone && a.Service != "iam":
		q.Resource = policy.Resource{Type: policy.ResourceNone, ARN: "arn:" + s.Partition() + ":kms:" + s.Region() + ":" + s.account + ":*"}
	case a.Account != s.account:
		q.Resource.Account = ""
		if t.ARN == "*" || t.ARN == "" {
			q.Resource = policy.Resource{Type: policy.ResourceNone}
		}
	}
	out.Resource = cmp.Or(out.Resource, "*")
	return q, nil
}
