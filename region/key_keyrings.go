package region

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// What a key does as the keyring of secrets. Package internal/service/secrets decides who may ask for it.

// losesSecrets makes a call that takes all secrets of a guarded keyring from its clients need the
// permission to destroy them. No SecretId is named, so a right to single secrets is not enough.
// The key is nil if it is another account's.
func (r *Resolver) losesSecrets(k *fsm.Key) {
	if k != nil && r.Call.State.Guarded(k) {
		r.Call.Targets = append(r.Call.Targets, Target{
			Permission: policy.SecretsPrefix + "DestroySecret", Key: k, Account: k.Account, ARN: r.Service.KeyARN(k),
		})
	}
}

// leavesKey is for a call that takes an alias from its key. Whoever can do so with a keyring can
// also put a key of their own in its place, and read what clients store under that name next.
func (r *Resolver) leavesKey(a *fsm.Alias) { r.losesSecrets(r.Call.State.Key(a.Account, a.KeyID)) }

// SealValue encrypts a version of a secret under the current material of its keyring.
func (s *Service) SealValue(ctx context.Context, c *Call, k *fsm.Key, id string, version int64, value shape.Secret) (sealed []byte, err error) {
	m := current(k)
	h, err := header(k, m)
	if err != nil {
		return nil, err
	}
	err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) (err error) {
		sealed, err = envelope.SealValue(ctx, key, h, id, version, value.Bytes())
		return hsmFault(err)
	})
	return sealed, err
}

// OpenValue decrypts a version of a secret.
func (s *Service) OpenValue(ctx context.Context, c *Call, k *fsm.Key, id string, v *fsm.SecretVersion) (value shape.Secret, err error) {
	damaged := func() error {
		return fault.Internal(fmt.Errorf("version %d of secret %q does not open under key %s: the state is damaged", v.Number, id, k.ID))
	}
	m := findMaterial(k, envelope.ValueMaterial(v.Ciphertext))
	if m == nil {
		return value, damaged()
	}
	h, err := header(k, m)
	if err != nil {
		return value, err
	}
	err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) error {
		b, err := envelope.OpenValue(ctx, key, h, id, v.Number, v.Ciphertext)
		if errors.Is(err, envelope.ErrInvalid) {
			return damaged()
		}
		value = shape.NewSecret(b)
		return hsmFault(err)
	})
	return value, err
}

// Random fills b from the HSM.
func (s *Service) Random(ctx context.Context, b []byte) error {
	return hsmFault(s.cfg.HSM.Random(ctx, b))
}

// UsedFor reports a call as the last use of a key, under the name of an operation.
func (s *Service) UsedFor(c *Call, k *fsm.Key, operation string) {
	s.cfg.Usage.Observe(Use{Account: k.Account, KeyID: k.ID, Operation: operation, At: c.Now, EventID: c.EventID, RequestID: c.RequestID})
}

// SecretCount returns how many secrets the deletion of a key would erase, those that could still be
// undeleted included. It is absent if there are none.
func SecretCount(st *fsm.State, k *fsm.Key) shape.Opt[int64] {
	if ring := st.Keyring(keyRef(k)); ring != nil && ring.Secrets+ring.Destroyed > 0 {
		return shape.Some(ring.Secrets + ring.Destroyed)
	}
	return shape.Opt[int64]{}
}

// eraseSecrets erases destroyed secrets whose waiting period is over, and those of deleted keyrings.
func (s *Service) eraseSecrets(ctx context.Context, st *fsm.State, now time.Time, b *batch) error {
	for body, id := range st.DueErasures(now.UnixMilli()) {
		if now.UnixMilli() < st.Region().HoldUntil { // the state would refuse
			break
		}
		k := st.Key(body.Key.Account, body.Key.ID)
		if k == nil {
			continue // purged below
		}
		ev := InternalEvent{Name: "EraseSecret", Key: k, KeyARN: s.KeyARN(k), At: now, Details: []Note{
			{"secretId", id}, {"serial", strconv.FormatInt(body.Serial, 10)},
		}}
		if body.Number != 0 {
			ev.Details = append(ev.Details, Note{"secretVersion", strconv.FormatInt(body.Number, 10)})
		}
		if !b.do(func() error { return s.proposeInternal(ctx, body, ev) }) {
			return b.err
		}
	}
	for ring := range st.DeletedKeyrings() {
		ref := fsm.KeyRef{Account: ring.Account, ID: ring.KeyID}
		for s.State().Keyring(ref) != nil {
			if !b.do(func() error { return s.ProposeSetup(ctx, &fsm.PurgeSecrets{Key: ref}) }) {
				return b.err
			}
		}
	}
	return nil
}
