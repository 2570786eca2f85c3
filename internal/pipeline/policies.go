package pipeline

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// keyPolicy is the compiled policy of a key. Most name no user or role and are the same document as others.
func (a *authorizer) keyPolicy(key *fsm.Key) (*policy.Policy, error) {
	if len(key.PolicyPrincipals) == 0 {
		return a.policies.get(key.Policy)
	}
	return a.bound.get(owned{key.Account, key.ID}, key.PolicyVersion, key.Policy, key.PolicyPrincipals, policy.KeyPolicy)
}

// onIdentity adds the policy that decides on a resource of IAM: the trust policy of a role that is to be assumed.
func (a *authorizer) onIdentity(req *policy.Request, t *region.Target) (*policy.Request, error) {
	if role := t.Identity; t.Assumed && role != nil {
		doc, err := a.bound.get(owned{role.Account, role.ID}, role.Version, role.Trust, role.TrustPrincipals, policy.TrustPolicy)
		if err != nil {
			return nil, fault.Internal(err)
		}
		req.ResourcePolicy = doc
	}
	return req, nil
}

// owned names the key or role that a document belongs to.
type owned struct{ account, id string }

// boundCache compiles documents with bindings, one for each key or role. It is bounded as policyCache is.
type boundCache struct {
	m    sync.Map // owned -> *boundPolicy
	size atomic.Int64
}

type boundPolicy struct {
	version  uint64
	document string
	doc      *policy.Policy
}

func (c *boundCache) get(of owned, version uint64, document string, principals []fsm.PolicyPrincipal, kind policy.Kind) (*policy.Policy, error) {
	if v, ok := c.m.Load(of); ok {
		if b := v.(*boundPolicy); b.version == version && b.document == document {
			return b.doc, nil
		}
	}
	doc, err := policy.ParseStored(document, kind)
	if err != nil {
		return nil, err
	}
	doc = facts.Bind(doc, principals)
	if c.size.Add(int64(len(document))) > maxPolicyBytes {
		c.m.Clear()
		c.size.Store(int64(len(document)))
	}
	c.m.Store(of, &boundPolicy{version, document, doc})
	return doc, nil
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
