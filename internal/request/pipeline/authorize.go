package pipeline

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// authorizer is the one decision point: it makes region.Decisions, and operations need one for each of their targets.
type authorizer struct {
	service *region.Service
	grants  facts.Grants
	// actions holds the permissions with their prefix, so that no request has to build them.
	actions sync.Map
}

// authorize decides every target of the call, and then asks the operation's own rule.
func (r *Request) authorize() error {
	defer r.dropPolicies()
	c := &r.Call
	for i := range c.Targets {
		d, err := r.Decide(&c.Targets[i])
		if err != nil {
			return err
		}
		c.Decisions = append(c.Decisions, d)
	}
	if op, guarded := r.op.(Guarded); guarded {
		return op.Authorize(r)
	}
	if len(c.Targets) == 0 {
		return fault.Internal(fmt.Errorf("the operation %s names no permission", r.Name))
	}
	return nil
}

// Decide decides one target by the policies.
func (r *Request) Decide(t *region.Target) (region.Decision, error) {
	c := &r.Call
	req, err := r.Question(t)
	if err != nil {
		return region.Decision{}, err
	}
	d := r.p.authz.verdict(t, req)
	if !d.Allowed() {
		return region.Decision{}, r.denied(t, req.Action, &d)
	}
	var reads []fsm.Read
	if len(c.Decisions) == 0 {
		reads = r.room.reads[:0]
	}
	made := region.Decision{Policy: d.PolicyType.String(), Reads: decisionReads(reads, t, &d)}
	if d.Grant != nil {
		made.Grant = d.Grant.ID
		read := fsm.Read{Doc: fsm.DocGrant, Name: d.Grant.ID}
		read.Version = c.State.Version(read)
		made.Reads = append(made.Reads, read)
	}
	return made, nil
}

// denied words a refusal. It is the same whether or not a role, or the key of a ciphertext, exists.
func (r *Request) denied(t *region.Target, action string, d *policy.Decision) error {
	caller := r.Call.Caller
	if err := r.work.Err(); err != nil && !errors.Is(err, work.ErrSpent) {
		return err // the caller no longer waits for the decision
	}
	if d.EndpointOnly {
		r.refusedByEndpoint(action, t.ARN)
	}
	switch {
	case t.FromCiphertext:
		return r.aboutCiphertext(t)
	case t.Assumed && caller.Web != nil:
		return iamfault.AccessDenied("Not authorized to perform %s", action)
	case t.Assumed:
		return iamfault.AccessDenied("User: %s is not authorized to perform: %s on resource: %s", caller.ARN, action, t.ARN)
	}
	return fault.Denied("%s", d.Message(caller.ARN, action, t.ARN))
}

// AuthorizeEndpoint applies only the endpoint policy: to the call's targets, or without any to a permission.
func (r *Request) AuthorizeEndpoint(permission string) error {
	defer r.dropPolicies()
	targets := r.Call.Targets
	if len(targets) == 0 {
		targets = []region.Target{{Permission: permission, ARN: "*"}}
	}
	for i := range targets {
		req, err := r.Question(&targets[i])
		if err != nil {
			return err
		}
		if d := policy.DecideEndpoint(req); !d.Allowed() {
			r.refusedByEndpoint(req.Action, targets[i].ARN)
			return fault.Denied("%s", d.Message(r.Call.Caller.ARN, req.Action, targets[i].ARN))
		}
	}
	return nil
}

// refusedByEndpoint sends a refusal by the endpoint policy alone to the node's log instead of the account's
// audit log, at most once a second for each account and action.
func (r *Request) refusedByEndpoint(action, resource string) {
	r.OmitRecord()
	c := r.Call.Caller
	if told, left := r.p.logged.Tell(r.Start, throttle.Key{Scope: c.Account, Quota: action}); told {
		r.p.cfg.Logger.Warn("the endpoint policy refused a call", "endpoint", r.Client.VpceID, "caller", c.ARN,
			"action", action, "resource", resource, "requestID", r.ID, "notTold", left)
	}
}

// verdict asks the policy engine. A grant that is to be retired decides itself.
func (a *authorizer) verdict(t *region.Target, req *policy.Request) policy.Decision {
	if t.Grant == nil || fsm.GrantOpNamed(t.Permission) != fsm.GrantRetireGrant {
		return policy.Decide(req)
	}
	return policy.DecideRetireGrant(req, a.grants.Get(t.Grant, t.ARN))
}

// aboutCiphertext refuses to use the key that a ciphertext names. What the caller's own policies lack is found without looking at the key, so that
// the answer is the same whether it exists or not.
func (r *Request) aboutCiphertext(t *region.Target) error {
	caller := r.Call.Caller
	unseen := region.Target{Permission: t.Permission, Account: caller.Account, ARN: t.ARN, Conditions: t.Conditions}
	req, err := r.Question(&unseen)
	if err != nil {
		return err
	}
	req.Resource, req.Endpoint = policy.Resource{Type: policy.ResourceOther, ARN: t.ARN, Account: caller.Account}, nil
	lacking := policy.NoPolicy
	if d := policy.Decide(req); d.Outcome == policy.ImplicitDeny {
		lacking = d.PolicyType
	}
	return fault.Denied("%s", policy.CiphertextMessage(caller.ARN, r.p.authz.action(t.Permission), lacking))
}

// Question is what the policy engine is asked about a target. It is valid until the next one.
func (r *Request) Question(t *region.Target) (req *policy.Request, err error) {
	a := &r.p.authz
	who := &r.room.subject
	if r.room.subjectOf != r.Call.Caller {
		who.Identity = r.room.policies[:0]
		if err := who.Load(r.Call.Work, r.Call.Caller); err != nil {
			return nil, err
		}
		r.room.subjectOf = r.Call.Caller
	}
	r.room.context = facts.Conditions{Service: a.service, Call: &r.Call, Target: t, Connection: &r.Client, From: r.Client.Follower}
	r.room.question = policy.Request{
		Principal: &who.Principal, Action: a.action(t.Permission), Resource: a.resource(r.Call.Caller, t), Context: &r.room.context,
		EncryptionContext: (*facts.ContextPairs)(&t.Conditions.EncryptionContext),
		Identity:          who.Identity, Boundary: who.Boundary, Session: who.Session, Endpoint: r.Client.Policy, Work: r.Call.Work,
	}
	req = &r.room.question
	if req.Guardrails, err = facts.GuardrailsOf(r.Call.Work, r.Call.State, r.Call.Caller); err != nil {
		return nil, err
	}
	switch role := t.Identity; {
	case t.Key != nil:
		req.ResourcePolicy, err = a.keyPolicy(r.Call.Work, t.Key)
		a.grants.Add(req, a.service.Partition(), r.Call.State, t)
	case t.Assumed && role != nil:
		req.ResourcePolicy, err = facts.Compile(r.Call.Work, role.Account, policy.TrustPolicy, role.Trust, role.TrustPrincipals)
	}
	return req, err
}

func (a *authorizer) keyPolicy(budget *work.Budget, key *fsm.Key) (*policy.Policy, error) {
	return facts.Compile(budget, key.Account, policy.KeyPolicy, key.Policy, key.PolicyPrincipals)
}

// decided ends a stretch of decisions before the request waits for something.
func (r *Request) decided() {
	r.ctx.unseat()
	r.dropPolicies()
}

// dropPolicies lets go of the compiled policies, which the cache may evict while the request waits.
func (r *Request) dropPolicies() { r.room.decision = decision{} }

func (a *authorizer) action(permission string) string {
	if v, ok := a.actions.Load(permission); ok {
		return v.(string)
	}
	full := permission
	if strings.IndexByte(full, ':') < 0 {
		full = "kms:" + full
	}
	v, _ := a.actions.LoadOrStore(permission, full)
	return v.(string)
}

// resource names the target for the engine.
func (a *authorizer) resource(caller *region.Caller, t *region.Target) policy.Resource {
	r := policy.Resource{Type: policy.ResourceKey, ARN: t.ARN, Account: t.Account}
	switch {
	case t.Assumed:
		r.Type = policy.ResourceRole
	case strings.IndexByte(t.Permission, ':') >= 0 && !policy.OnSecrets(t.Permission): // of IAM or STS
		r = policy.Resource{Type: policy.ResourceOther, ARN: t.ARN, Account: t.Account}
		if t.Account == "" {
			r = policy.Resource{Type: policy.ResourceNone}
		}
	case t.Principal:
		r.Type = policy.ResourceGrantee
	case t.Account == "":
		s := a.service
		r = policy.Resource{Type: policy.ResourceNone, ARN: "arn:" + s.Partition() + ":kms:" + s.Region() + ":" + caller.Account + ":*"}
	case t.Key != nil:
	case t.NewKey:
		r.Type = policy.ResourceNewKey
	case t.Alias:
		r.Type = policy.ResourceAlias
	}
	return r
}

// decisionReads are the documents that an allowing decision was based on, each with a version of its own, so that busy keys
// do not conflict needlessly. They are appended to reads.
func decisionReads(reads []fsm.Read, t *region.Target, d *policy.Decision) []fsm.Read {
	if t.Key == nil {
		return nil
	}
	reads = append(reads, fsm.Read{Doc: fsm.DocKeyPolicy, Account: t.Key.Account, Name: t.Key.ID, Version: t.Key.PolicyVersion})
	if d.ReadTags {
		reads = append(reads, fsm.Read{Doc: fsm.DocKeyTags, Account: t.Key.Account, Name: t.Key.ID, Version: t.Key.TagsVersion})
	}
	if d.ReadAliases {
		reads = append(reads, fsm.Read{Doc: fsm.DocKeyAlias, Account: t.Key.Account, Name: t.Key.ID, Version: t.Key.AliasVersion})
	}
	return reads
}
