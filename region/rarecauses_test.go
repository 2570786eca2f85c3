package region

import (
	"context"
	"errors"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// TestRareCausesKeepTheirErrors: clients decide by the exception whether to try again.
func TestRareCausesKeepTheirErrors(t *testing.T) {
	l, s, ctx := newStillLab(t)
	k := l.key()
	replica := altered(k, func(k *fsm.Key) { k.Set = &fsm.KeySet{Replica: true} })
	_, again := errors.AsType[*RetryError](clusterFault(&store.Error{Cause: store.Closed}))
	l.same(again, true, clusterConnectionError(&store.Error{Cause: store.Closed}), shape.ConnectionErrorInternalError, connectionError(errStep), shape.ConnectionErrorInternalError,
		connectionError(fault.New(fault.XksProxyVpcEndpointServiceNotFoundException, "a")), shape.ConnectionErrorXKSVPCEndpointServiceNotFound)
	l.is(clusterFault(&store.Error{Cause: store.NoSession}), fault.KMSInternalException)
	l.is(proxyFault(errStep, forKey), errStep)
	l.is(keyPolicyFault(&policy.TooLargeError{Limit: 7}), fault.PolicyTooLarge(7).Error())
	l.is(keyPolicyFault(&policy.CharactersError{}), fault.ValidationException)
	l.is(only(s.checkPrimaryRegion(l.call(k), replica, abroad)), fault.NotMultiRegionPrimary(s.KeyARN(k)).Error())
	l.is(only(new(s.NewResolver(l.call(), "", true, true)).aliasTarget("alias/a")), fault.AliasAsTarget().Error())
	served, enabled := s.ServedKey(l.State(), &fsm.ServedKey{Account: labAccount, KeyID: seededID})
	l.same(served == nil, true, enabled, false, constraintsOf(&fsm.Grant{SourceARN: "a"}), &GrantConstraints{SourceARN: shape.Some("a")})
	var b rewrapBatch
	l.is(s.rewrapItem(ctx, l.State(), &b, fsm.RewrapItem{From: 1, Kind: 99}), nil)
	l.same(b.damaged, 1, len(b.items), 0)

	// An HSM that does not derive the same key twice is found out before its ciphertext leaves.
	broken := New(*altered(&s.cfg, func(c *Config) { c.HSM = fickleHSM{l.hsm} }))
	defer broken.Close()
	l.is(only(broken.ServedEncrypt(ctx, l.State(), k, nil, []byte("a"), true)), errServedCheck)
}

type fickleHSM struct{ hsm.Module }

func (m fickleHSM) Load(ctx context.Context, material hsm.Material) (hsm.Key, error) {
	k, err := m.Module.Load(ctx, material)
	return &fickleKey{Key: k}, err
}

type fickleKey struct {
	hsm.Key
	calls byte
}

func (k *fickleKey) DeriveKey(_ context.Context, _ []byte, out *[32]byte) error {
	k.calls++
	*out = [32]byte{k.calls}
	return nil
}

// TestRewrapGoesOnInsideAKey: a command can be full between two materials of one key.
func TestRewrapGoesOnInsideAKey(t *testing.T) {
	l, s, ctx := newStillLab(t)
	for range rewrapItems/5 + 1 {
		id := l.key().ID
		for range 4 {
			sure(s.RotateKeyOnDemand(ctx, l.call(l.row(id)), nil))
		}
	}
	to := l.rotate()
	before := l.State().Index()
	l.is(s.RewrapAll(ctx, to), nil)
	l.same(l.State().Index(), before+2)
	for item := range l.State().UnderOlder(to.Version, fsm.KeyRef{}) {
		t.Errorf("%s is left", item.ID)
	}
}
