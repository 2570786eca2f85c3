package facts

import (
	"crypto/sha256"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// policies has each document once, however many callers and keys use it. Nothing but the cache keeps a
// compiled policy beyond a decision, so the cache's bound is that of their memory.
var policies = cache.New[document, *policy.Policy](cache.Shared, "policies")

type document struct {
	kind policy.Kind
	text string
	// bound is the digest of the unique ids that its principals are bound to; zero if none are.
	bound [sha256.Size]byte
}

func documentOf(kind policy.Kind, text string, principals []fsm.PolicyPrincipal) document {
	d := document{kind: kind, text: text}
	if len(principals) > 0 {
		b := make([]byte, 0, 512)
		for _, p := range principals {
			b = append(append(append(append(b, p.ARN...), 0), p.ID...), 0)
		}
		d.bound = sha256.Sum256(b)
	}
	return d
}

// Compile returns a stored document in compiled form, with its principals bound. An account pays for keeping it.
func Compile(budget *work.Budget, account string, kind policy.Kind, text string, principals []fsm.PolicyPrincipal) (*policy.Policy, error) {
	d := documentOf(kind, text, principals)
	if p, ok := policies.Get(d); ok {
		return p, nil
	}
	if err := budget.Prepare(policy.StoredCost(d.text)); err != nil {
		return nil, err
	}
	if p, ok := policies.Get(d); ok { // another request has compiled it while this one waited
		return p, nil
	}
	p, err := policy.ParseStored(d.text, d.kind)
	if err != nil {
		return nil, fault.Internal(fmt.Errorf("a stored policy of account %s does not compile: %w", account, err))
	}
	p = Bind(p, principals)
	policies.Put(account, d, p)
	return p, nil
}
