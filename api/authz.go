package api

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// authorizer is the one decision point: it makes region.Decisions, and operations need one for each of their targets.
type authorizer struct {
	service  *region.Service
	policies policyCache
	bound    boundCache
	grants   facts.Grants
	// guardrails are those of the accounts, compiled.
	guardrails facts.Guardrails
	// actions holds the permissions with their prefix, so that no request has to build them.
	actions sync.Map
}

func newAuthorizer(s *region.Service) *authorizer {
	return &authorizer{service: s}
}

// decide decides one target of a call.
func (a *authorizer) decide(x *exchange, t *region.Target) (region.Decision, error) {
	c := &x.call
	req, err := a.request(x, t)
	if err != nil {
		return region.Decision{}, err
	}
	d := a.verdict(t, req)
	if !d.Allowed() {
		if err := c.Work.Err(); err != nil && !errors.Is(err, work.ErrSpent) {
			return region.Decision{}, err // the caller no longer waits for the decision
		}
		if d.EndpointOnly {
			x.refusedByEndpoint(req.Action, t.ARN)
		}
		if t.FromCiphertext {
			return region.Decision{}, a.aboutCiphertext(x, t)
		}
		return region.Decision{}, fault.Denied("%s", d.Message(c.Caller.ARN, req.Action, t.ARN))
	}
	var reads []fsm.Read
	if len(c.Decisions) == 0 {
		reads = x.room.reads[:0]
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

// verdict asks the policy engine. A grant that is to be retired decides itself.
func (a *authorizer) verdict(t *region.Target, req *policy.Request) policy.Decision {
	if t.Grant == nil || fsm.GrantOpNamed(t.Permission) != fsm.GrantRetireGrant {
		return policy.Decide(req)
	}
	return policy.DecideRetireGrant(req, a.grants.Get(t.Grant, t.ARN))
}

// aboutCiphertext refuses to use the key that a ciphertext names. What the caller's own policies lack is found without looking at the key, so that
// the answer is the same whether it exists or not.
func (a *authorizer) aboutCiphertext(x *exchange, t *region.Target) error {
	caller := x.call.Caller
	unseen := region.Target{Permission: t.Permission, Account: caller.Account, ARN: t.ARN, Conditions: t.Conditions}
	req, err := a.request(x, &unseen)
	if err != nil {
		return err
	}
	req.Resource, req.Endpoint = policy.Resource{Type: policy.ResourceOther, ARN: t.ARN, Account: caller.Account}, nil
	lacking := policy.NoPolicy
	if d := policy.Decide(req); d.Outcome == policy.ImplicitDeny {
		lacking = d.PolicyType
	}
	return fault.Denied("%s", policy.CiphertextMessage(caller.ARN, a.action(t.Permission), lacking))
}

// request is the question in the form of the policy engine. It is valid until the next one.
func (a *authorizer) request(x *exchange, t *region.Target) (*policy.Request, error) {
	who, err := facts.SubjectOf(x.call.Caller)
	if err != nil {
		return nil, err
	}
	x.room.context = facts.Conditions{Service: a.service, Call: &x.call, Target: t, Connection: (*connection)(x), From: x.from}
	x.room.request = policy.Request{
		Principal: &who.Principal, Action: a.action(t.Permission), Resource: a.resource(x, t), Context: &x.room.context,
		EncryptionContext: (*facts.ContextPairs)(&t.Conditions.EncryptionContext),
		Identity:          who.Identity, Boundary: who.Boundary, Session: who.Session, Endpoint: x.via.policy.Load(), Work: x.call.Work,
	}
	req := &x.room.request
	if req.Guardrails, err = a.guardrails.Of(x.call.State, x.call.Caller); err != nil {
		return nil, fault.Internal(err)
	}
	if t.Key == nil {
		return a.onIdentity(req, t)
	}
	doc, err := a.keyPolicy(t.Key)
	if err != nil {
		return nil, fault.Internal(fmt.Errorf("the stored policy of %s does not compile: %w", t.ARN, err))
	}
	req.ResourcePolicy = doc
	a.grants.Add(req, a.service.Partition(), x.call.State, t)
	return req, nil
}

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
func (a *authorizer) resource(x *exchange, t *region.Target) policy.Resource {
	r := policy.Resource{Type: policy.ResourceKey, ARN: t.ARN, Account: t.Account}
	switch {
	case t.Assumed:
		r.Type = policy.ResourceRole
	case strings.IndexByte(t.Permission, ':') >= 0: // of IAM or STS
		r = policy.Resource{Type: policy.ResourceOther, ARN: t.ARN, Account: t.Account}
		if t.Account == "" {
			r = policy.Resource{Type: policy.ResourceNone}
		}
	case t.Principal:
		r.Type = policy.ResourceGrantee
	case t.Account == "":
		s := a.service
		r = policy.Resource{Type: policy.ResourceNone, ARN: "arn:" + s.Partition() + ":kms:" + s.Region() + ":" + x.call.Caller.Account + ":*"}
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

// Allows implements region.Edge.
func (e *edge) Allows(_ *region.Call, k *fsm.Key, permission string) bool {
	t := region.Target{Permission: permission, Key: k, Account: k.Account, ARN: e.srv.service.KeyARN(k)}
	req, err := e.srv.authz.request((*exchange)(e), &t)
	if err != nil {
		return false
	}
	d := policy.Decide(req)
	return d.Allowed()
}

// Suits implements region.Edge.
func (e *edge) Suits(operation string, spec shape.KeySpec, usage shape.KeyUsageType) bool {
	row := byPermission()[operation]
	return row != nil && row.Suits(spec, usage)
}

// CheckLockout implements region.Edge.
func (e *edge) CheckLockout(c *region.Call, key *fsm.Key, doc *policy.Policy) error {
	// The key as the conditions see it, but with the new policy, which no cache may store under the old one's version.
	asked := *key
	asked.PolicyPrincipals = nil
	t := c.Targets[0]
	t.Key, t.Account, t.ARN = &asked, key.Account, e.srv.service.KeyARN(key)
	req, err := e.srv.authz.request((*exchange)(e), &t)
	if err != nil {
		return err
	}
	return policy.CheckLockout(req, facts.Bind(doc, key.PolicyPrincipals))
}

// policyCache compiles each document once. It is bounded by the bytes of the documents, of which a compiled policy takes a
// multiple: when it is full it starts over, which costs a compilation per policy in use.
type policyCache struct {
	// recent holds the last document of each length, so that finding it needs no hash of some hundred bytes. Comparing it costs nothing as
	// long as keys share the text.
	recent [recentPolicies]atomic.Pointer[parsed]
	m      sync.Map // document -> *parsed
	size   atomic.Int64
}

// parsed is a document with its compiled policy.
type parsed struct {
	document string
	policy   *policy.Policy
}

const recentPolicies = 64

// maxPolicyBytes is a few thousand policies of usual size.
const maxPolicyBytes = 8 << 20

func (p *policyCache) get(document string) (*policy.Policy, error) {
	slot := &p.recent[len(document)%recentPolicies]
	if c := slot.Load(); c != nil && c.document == document {
		return c.policy, nil
	}
	if v, ok := p.m.Load(document); ok {
		c := v.(*parsed)
		slot.Store(c)
		return c.policy, nil
	}
	doc, err := policy.ParseStored(strings.Clone(document), policy.KeyPolicy)
	if err != nil {
		return nil, err
	}
	if p.size.Add(int64(len(document))) > maxPolicyBytes {
		p.m.Clear()
		p.size.Store(int64(len(document)))
	}
	c := &parsed{document, doc}
	p.m.Store(document, c)
	slot.Store(c)
	return doc, nil
}
