package pipeline

import (
	"bytes"
	"errors"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// edge is what the operations of package region see of their request.
type edge Request

// Allows implements region.Edge.
func (e *edge) Allows(_ *region.Call, k *fsm.Key, permission string) bool {
	t := region.Target{Permission: permission, Key: k, Account: k.Account, ARN: e.p.cfg.Service.KeyARN(k)}
	req, err := (*Request)(e).Question(&t)
	if err != nil {
		return false
	}
	d := policy.Decide(req)
	return d.Allowed()
}

// CheckLockout implements region.Edge.
func (e *edge) CheckLockout(c *region.Call, key *fsm.Key, doc *policy.Policy) error {
	t := c.Targets[0]
	t.Key, t.Account, t.ARN = key, key.Account, e.p.cfg.Service.KeyARN(key)
	req, err := (*Request)(e).Question(&t)
	if err != nil {
		return err
	}
	err = policy.CheckLockout(req, facts.Bind(doc, key.PolicyPrincipals))
	if ended := e.work.Err(); ended != nil && !errors.Is(ended, work.ErrSpent) {
		return fault.From(ended) // nothing was decided
	}
	return err
}

// Suits implements region.Edge.
func (e *edge) Suits(permission string, spec shape.KeySpec, usage shape.KeyUsageType) bool {
	return e.p.cfg.Suits(permission, spec, usage)
}

// Claim implements region.Edge.
func (e *edge) Claim(c *region.Call) region.Claim {
	(*Request)(e).decided() // another region is asked next
	m := region.Claim{
		Account: c.Caller.Account, Principal: region.RootPrincipal, AccessKeyID: c.Caller.AccessKeyID, Session: c.Caller.Session,
		SourceIP: e.Client.IP(), UserAgent: e.Client.UserAgent,
	}
	if c.Caller.Standing != nil {
		m.Principal = c.Caller.Standing.Identity.ID
	}
	if p, ok := e.protocol.(Prover); ok {
		m.Signed = p.Proof((*Request)(e))
	}
	return m
}

// Record implements region.Edge: the record of a change that will have succeeded, and those of the region's
// own events that come with it, one a line.
func (e *edge) Record(c *region.Call, out any) []byte {
	r := (*Request)(e)
	r.decided() // the change is proposed next
	lines := r.records(make([]byte, 0, firstBuffer), out)
	for _, ev := range c.Also {
		lines = append(lines, InternalRecord(e.p.cfg.Service.Region(), ev))
	}
	joined := bytes.Join(lines, []byte{'\n'})
	r.p.limits.audit.Proposes(r.account(), r.principal(), len(joined))
	return joined
}
