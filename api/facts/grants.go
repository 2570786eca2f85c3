package facts

import (
	"iter"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// Grants finds the grants that could allow a call. It is safe for concurrent use.
type Grants struct{}

// grants has each grant compiled once: a row of the state never changes.
var grants = cache.New[*fsm.Grant, *policy.Grant](cache.Shared, "grants")

// costOfLookup is the work of one look-up of grants, in steps.
const costOfLookup = 200

// Get returns what [Grant] makes of a stored grant.
func (*Grants) Get(g *fsm.Grant, keyARN string) *policy.Grant {
	compiled, ok := grants.Get(g)
	if !ok {
		compiled = Grant(g, keyARN)
		grants.Put(g.Account, g, compiled)
	}
	return compiled
}

// Add lets grants on the target's key decide a request where no policy allows: the iterator is nil for most keys, which have none.
func (c *Grants) Add(req *policy.Request, partition string, st *fsm.State, t *region.Target) {
	op := fsm.GrantOpNamed(t.Permission)
	if op == fsm.GrantCreateGrant && t.Grant != nil {
		req.NewGrant = Grant(t.Grant, t.ARN)
	}
	if op == 0 || op == fsm.GrantRetireGrant || t.Key.GrantCount == 0 {
		return
	}
	var context fsm.Pairs = req.EncryptionContext
	if op == fsm.GrantDescribeKey {
		context = nil // no constraint tests it
	}
	req.Grants = c.to(st, req.Work, t, grantees(partition, req.Principal), op, context)
}

// to yields the grants that could cover the call, however many others there are on the key.
func (c *Grants) to(st *fsm.State, budget *work.Budget, t *region.Target, grantees []string, op fsm.GrantOps, context fsm.Pairs) iter.Seq[*policy.Grant] {
	more := func() bool { return budget.Spend(costOfLookup) }
	return func(yield func(*policy.Grant) bool) {
		for _, grantee := range grantees {
			for g := range st.GrantsTo(fsm.KeyRef{Account: t.Key.Account, ID: t.Key.ID}, grantee, op, context, more) {
				if compiled := c.Get(g, t.ARN); compiled != nil && !yield(compiled) {
					return
				}
			}
		}
	}
}

// grantees are the grantees of grants that can be meant for a caller, as the state looks them up: the caller itself, its user or
// role, its account.
func grantees(partition string, p *policy.Principal) []string {
	if p.Kind == policy.Service && len(p.ServiceNames) > 0 {
		return p.ServiceNames
	}
	keys := make([]string, 0, 3)
	identity := p.IdentityID
	if identity == "" {
		identity = p.IdentityARN
	}
	root := ""
	if p.Account != "" {
		root = arn.Root(partition, p.Account)
	}
	for _, key := range [...]string{p.ARN, identity, root} {
		if key != "" && (len(keys) == 0 || key != keys[0]) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Grant converts a stored grant for the policy engine. It returns nil for one that it cannot read, which is safe
// because grants only allow.
func Grant(g *fsm.Grant, keyARN string) *policy.Grant {
	c := &policy.Grant{ID: g.ID, KeyARN: keyARN, IssuingAccount: g.IssuingAccount, SourceARN: g.SourceARN}
	var err error
	if c.Operations, err = policy.ParseGrantOperations(g.Operations.Names()); err != nil {
		return nil
	}
	if c.Grantee, err = compilePrincipal(&g.Grantee); err != nil {
		return nil
	}
	if g.Retiring != nil {
		if c.Retiring, err = compilePrincipal(g.Retiring); err != nil {
			return nil
		}
	}
	if g.Constraint == nil {
		return c
	}
	c.Constraint.Pairs = constraintPairs(g.Constraint.Pairs)
	switch g.Constraint.Type {
	case fsm.ConstraintSubset:
		c.Constraint.Type = policy.EncryptionContextSubset
	case fsm.ConstraintEquals:
		c.Constraint.Type = policy.EncryptionContextEquals
	default:
		return nil
	}
	return c
}

func compilePrincipal(p *fsm.GrantPrincipal) (policy.GrantPrincipal, error) {
	id := p.UniqueID
	if id == "" {
		id = p.RoleID
	}
	return policy.NewGrantPrincipal(p.ARN, id)
}

// constraintPairs are the pairs of a constraint as the engine reads them.
type constraintPairs []fsm.Pair

// Len implements policy.Pairs.
func (p constraintPairs) Len() int { return len(p) }

// Pair implements policy.Pairs.
func (p constraintPairs) Pair(i int) (string, string) { return p[i].Key, p[i].Value }
