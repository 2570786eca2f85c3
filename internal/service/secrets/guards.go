package secrets

import (
	"context"
	"errors"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// What protects a secret or a keyring in every protocol, whichever has set it.

// The attributes that restrict a secret. The first two are KMIP's, the last is Vault's.
const (
	attrSensitive   = "Sensitive"
	attrExtractable = "Extractable"
	attrCASRequired = "cas_required"
)

// ErrUnchecked is the cause of refusing a new version without the check that its secret requires.
var ErrUnchecked = errors.New("the secret requires check-and-set")

// Withheld is the text of the refusal to release a value, whatever the caller's permissions.
const Withheld = "The secret is sensitive or not extractable."

// withheld reports whether a value may only be used in the node.
func withheld(s *fsm.Secret) bool {
	return slices.Contains(s.Attributes, fsm.SecretAttribute{Name: attrSensitive, Type: Boolean, Value: "true"}) ||
		slices.Contains(s.Attributes, fsm.SecretAttribute{Name: attrExtractable, Type: Boolean, Value: "false"})
}

// CASRequired reports whether a new version of a secret has to be [Change.Checked].
func CASRequired(s *fsm.Secret) bool {
	return slices.ContainsFunc(s.Attributes, func(a fsm.SecretAttribute) bool {
		return a.Name == attrCASRequired && a.Value == "true"
	})
}

func checkCAS(old *fsm.Secret, c *Change) error {
	if len(c.Add) > 0 && !c.Checked && CASRequired(old) {
		return fault.Wrap(fault.ConflictException, ErrUnchecked, "The secret has the attribute %s: give CheckAndSet.", attrCASRequired)
	}
	return nil
}

// guarding returns the command for a change: the first secret of a key guards the key. In a region
// that is still being upgraded it does not, as in the release that some nodes run.
func (k *Keyring) guarding(body *fsm.PutSecrets) fsm.Body {
	if st := k.call.State; st.Keyring(k.ref()) == nil && st.FeatureLevel() >= fsm.LevelGuards {
		return (*fsm.PutGuardedSecrets)(body)
	}
	return body
}

// GuardInput names a keyring.
type GuardInput struct {
	KeyID string `wire:"KeyId,required" is:"KeyIdType"`
}

// Resolve needs kms:PutKeyPolicy, since the guard changes who may delete the key.
func (in *GuardInput) Resolve(r *region.Resolver) error {
	own := r.Service.NewResolver(r.Call, "PutKeyPolicy", true, false)
	return findError(own.Key(in.KeyID, region.Conditions{}))
}

// Guard guards an older keyring, or a key that has no secret yet.
func Guard(s *region.Service, ctx context.Context, c *region.Call, _ *GuardInput) (*region.None, error) {
	k := &Keyring{s, c, c.Targets[0]}
	if err := k.suitable(); err != nil {
		return nil, err
	}
	if err := keystate.NotPendingDeletion.Check(region.FactsIn(c.State, c.Key(), c.Now), k.ARN()); err != nil {
		return nil, err
	}
	if c.State.FeatureLevel() < fsm.LevelGuards {
		return nil, fault.New(fault.UnsupportedOperationException, "Keyrings can be guarded once all nodes of the region are upgraded.")
	}
	return s.Change(ctx, c, &fsm.GuardKeyring{Key: k.ref()})
}
