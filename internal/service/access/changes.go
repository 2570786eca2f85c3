package access

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// PolicyChange is the record of a change that may bear on a decision.
type PolicyChange struct {
	EventID   string    `wire:"EventId"`
	EventTime time.Time `wire:"EventTime"`
	EventName string    `wire:"EventName"`
	By        string    `wire:"By"`
}

const (
	maxChanges = 20
	sourceIAM  = "iam.amazonaws.com"
)

// changes searches the log for changes of what decides a question, since a refusal. Records have whole
// seconds, so a change in the second of the refusal may have come before it.
func (find Find) changes(ctx context.Context, s *study, q *question, refusal *event) (changed string, all []PolicyChange) {
	later, writes := false, false
	complete, _ := find.each(ctx, s.call, audit.Filter{ReadOnly: &writes, From: refusal.EventTime}, func(e *event) bool {
		if e.ErrorCode == "" && s.bearsOn(q, e) {
			later = later || e.EventTime.After(refusal.EventTime)
			all = append(all, PolicyChange{e.EventID, e.EventTime, e.EventName, cmp.Or(e.UserIdentity.ARN, e.UserIdentity.InvokedBy)})
		}
		return len(all) < maxChanges
	})
	if limits := s.call.State.AccountLimits(s.account); limits != nil {
		later = later || slices.ContainsFunc(limits.Guardrails, func(g fsm.Guardrail) bool { return g.UpdatedAt/1000 > refusal.EventTime.Unix() })
	}
	switch {
	case later:
		return "Yes", all
	case len(all) > 0 || !complete || q.elsewhere || s.call.State.Home() != nil: // identities change in their home
		return "Unknown", all
	}
	return "No", all
}

// bearsOn reports whether a change concerns the guard rails, the key or the identities that a
// question reads.
func (s *study) bearsOn(q *question, e *event) bool {
	effects := effect.OfEvent(e.EventSource, e.EventName)
	switch {
	case !effects.May(effect.ChangesRights):
		return false
	case e.ServiceEventDetails.Guardrail != "":
		return true
	case e.EventSource == sourceIAM:
		return bearsOnIdentities(q, e)
	case s.key == nil, e.EventSource != audit.EventSourceKMS, effect.OfAction(policy.SecretsPrefix+e.EventName) != 0:
		return false // no policy reads a secret's attributes
	}
	// The record of an alias that moves names only its new key.
	moved := e.parameter("targetKeyId") != "" && effects.Has(effect.RevokesRights)
	return moved || slices.ContainsFunc(e.Resources, func(r struct{ ARN string }) bool { return r.ARN == s.keyARN })
}

// bearsOnIdentities is bearsOn for a change in IAM.
func bearsOnIdentities(q *question, e *event) bool {
	if q.facts.Target.Assumed && strings.EqualFold(e.parameter("roleName"), path.Base(q.Resource.ARN)) {
		return true // also its creation and deletion, with which its trust policy comes and goes
	}
	lead := effect.LeadOf("iam:" + e.EventName)
	if rules[lead].changes == nil && lead != effect.NotAnalyzed { // such as a change of credentials
		return false
	}
	identities := []*fsm.Identity{q.facts.Target.Identity}
	if d := q.party.call.Caller.Standing; d != nil {
		identities = append(append(identities, d.Identity), d.Groups...)
		name := e.parameter("policyArn")
		if lead == effect.ByManagedPolicy && (d.Boundary != nil && d.Boundary.Name == name ||
			slices.ContainsFunc(d.Policies, func(p region.StandingPolicy) bool { return p.Name == name })) {
			return true
		}
	}
	return slices.ContainsFunc(identities, func(i *fsm.Identity) bool {
		if i == nil || i.Type == fsm.IdentityGroup && e.parameter("userName") != "" { // another member came or left
			return false
		}
		kind := region.IdentityKindOf(i.Type)
		return strings.EqualFold(e.parameter(kind.Resource+"Name"), i.Name) || strings.EqualFold(e.parameter("new"+kind.Title+"Name"), i.Name)
	})
}
