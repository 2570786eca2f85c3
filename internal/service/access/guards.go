package access

import (
	"slices"

	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/policy"
)

// guardedActions always need a second permission on a guarded keyring. kms:UpdateAlias does not:
// it can still point an alias to the keyring.
var guardedActions = []string{"kms:DeleteAlias", "kms:ScheduleKeyDeletion"}

// maxWays is as many alternatives as one analysis can have.
const maxWays = 256

// guardAssumptions say what the answers about a guarded keyring cover.
func (s *study) guardAssumptions() []string {
	if !s.call.State.Guarded(s.key) {
		return nil
	}
	return []string{"The keyring is guarded. kms:ScheduleKeyDeletion and kms:DeleteAlias need secrets:DestroySecret too, " +
		"and their answers cover both. kms:UpdateAlias needs it to move an alias to another key, which its answer leaves out."}
}

// A supposition changes a question, and returns the condition keys that stay open.
type supposition func(*question) (open func(*policy.Key) bool)

// onKeyIf is onKey under a supposition.
func (s *study) onKeyIf(p *party, action string, doc *policy.Policy, suppose supposition) policy.Analysis {
	q := s.ask(p, action, s.keyTarget(), doc)
	x := s.analyze(q, suppose(q))
	if x.Answer == policy.No || !slices.Contains(guardedActions, action) || !s.call.State.Guarded(s.key) {
		return x
	}
	// The guard's question names neither a secret nor an alias.
	q = s.ask(p, string(secrets.DestroySecret), s.keyTarget(), doc)
	q.EncryptionContext = policy.MapPairs(nil)
	open := suppose(q)
	return s.both(x, s.analyze(q, func(k *policy.Key) bool {
		absent := k.ID == policy.KeyEncryptionContext || k.ID == policy.KeyEncryptionContextKeys || k.ID == policy.KeyRequestAlias
		return !absent && open(k)
	}))
}

// both is the analysis of a call that needs two permissions.
func (s *study) both(x, y policy.Analysis) policy.Analysis {
	ways := len(x.Ways) * len(y.Ways)
	switch {
	case y.Answer == policy.No:
		return y
	case x.Answer == policy.Unknown, y.Answer == policy.Unknown, !s.call.Work.Spend(costLookup * ways):
		return policy.Analysis{}
	case x.Within(&y):
		return x
	case y.Within(&x):
		return y
	case ways > maxWays:
		return policy.Analysis{}
	}
	all := policy.Analysis{Answer: policy.OnlyIf, Unless: slices.Concat(x.Unless, y.Unless)}
	for _, a := range x.Ways {
		for _, b := range y.Ways {
			more := slices.DeleteFunc(slices.Clone(b.Conditions), func(r *policy.Residual) bool { return slices.Contains(a.Conditions, r) })
			all.Ways = append(all.Ways, policy.Clause{Conditions: slices.Concat(a.Conditions, more), Sources: slices.Concat(a.Sources, b.Sources)})
		}
	}
	return all
}
