package region

import (
	"context"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// maxRecordedPolicy is the default quota of a key policy. A larger one, escaped, may not fit a record.
const maxRecordedPolicy = 32 << 10

// PolicyReset is what ResetKeyPolicy has done, or would do.
type PolicyReset struct {
	KeyARN   string `json:"keyArn"`
	Previous string `json:"previousPolicy"`
	Policy   string `json:"policy"`
	DryRun   bool   `json:"dryRun,omitempty"`
}

// OnlyTold reports whether it was a dry run.
func (r *PolicyReset) OnlyTold() bool { return r != nil && r.DryRun }

// ResetKeyPolicy gives a key the default policy again, for an account that has locked itself out. key
// is an ARN, or a key id of the operator's account. An alias is refused: it could point to another key
// by the time a second operator confirms. The record goes to the key's account.
func (s *Service) ResetKeyPolicy(ctx context.Context, key string, dryRun bool) (*PolicyReset, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	ref, err := arn.ParseKeyRef(key, false, s.names, s.OperatorAccount(st))
	if err != nil {
		return nil, errkind.Invalid.New("give the ARN of a key of this region, not an alias: %s", fault.From(err).Message)
	}
	k := st.Key(ref.Account, ref.KeyID)
	switch {
	case k == nil:
		return nil, errkind.NotFound.New("there is no key %s; a key of another account needs its ARN", ref.ARN())
	case k.Manager != string(shape.KeyManagerCustomer):
		return nil, errkind.Invalid.New("%s is an AWS managed key: its policy cannot be changed", ref.ARN())
	}
	out := &PolicyReset{
		KeyARN: s.KeyARN(k), Previous: s.ShowPolicy(st, k.Policy, k.PolicyPrincipals),
		Policy: policy.DefaultKeyPolicy(s.cfg.Partition, k.Account), DryRun: dryRun,
	}
	if dryRun {
		return out, nil
	}
	previous := Note{"previousPolicy", out.Previous}
	if len(out.Previous) > maxRecordedPolicy {
		previous = Note{"previousPolicyBeginning", strings.ToValidUTF8(out.Previous[:maxRecordedPolicy], "")}
	}
	return out, s.ProposeOperator(ctx, st, &fsm.PutKeyPolicy{Key: keyRef(k), Policy: out.Policy}, OperatorEvent{
		Name: "ResetKeyPolicy", Account: k.Account, At: s.Now(), Resources: []Resource{{Account: k.Account, ARN: out.KeyARN}},
		Details: []Note{{"keyId", out.KeyARN}, previous, {"requestedBy", AskerOf(ctx).By}},
	})
}
