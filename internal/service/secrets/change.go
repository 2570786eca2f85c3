package secrets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// The waiting period between destroying a secret and erasing it, in days.
const (
	MinWindowDays     = 7
	DefaultWindowDays = 30
)

// Change creates or changes one secret.
type Change struct {
	// Secret is a changed copy of what Find returned, or a new one with an ID, a Type and no Serial.
	// A new one is active and created now unless it says otherwise.
	Secret fsm.Secret
	// Add are new versions, in ascending order.
	Add []NewVersion
	// Marks delete, destroy or undelete versions, in ascending order.
	Marks []fsm.VersionMark
	// UniqueNames refuses a name that the secret gains and another live one has.
	UniqueNames bool
	// Checked says that the client has named the version that it expects, or the one that it adds.
	Checked bool
}

// NewVersion is a value to be stored.
type NewVersion struct {
	// Number is above all earlier ones of the secret; 0 stands for the next.
	Number int64
	Value  shape.Secret
	// CreatedAt (0 for now) and DeletedAt are for versions that come from elsewhere.
	CreatedAt, DeletedAt int64
}

// Committed says what a change has made.
type Committed struct{ Serial, Current int64 }

// EraseAt returns the date of erasure of what is destroyed now.
func (k *Keyring) EraseAt(days int) int64 {
	return k.call.Now.Add(time.Duration(days) * 24 * time.Hour).UnixMilli()
}

// Commit makes up to fsm.MaxSecretChanges changes, all or none, with output in their audit record.
// If a secret has changed since it was found, the error makes the pipeline decide the call again.
func (k *Keyring) Commit(ctx context.Context, output any, changes ...Change) ([]Committed, error) {
	body, size := &fsm.PutSecrets{}, 0
	for i := range changes {
		c, err := k.prepare(ctx, &changes[i])
		if err != nil {
			return nil, err
		}
		if size += changeSize(&c); size > maxCommit {
			return nil, fault.New(fault.LimitExceededException, "One request stores at most %d KiB.", maxCommit>>10)
		}
		body.Changes = append(body.Changes, c)
	}
	res, err := k.service.Propose(ctx, k.call, k.guarding(body), output)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(changes, func(c Change) bool { return len(c.Add) > 0 }); i >= 0 {
		action := PutSecretValue
		if changes[i].Secret.Serial == 0 {
			action = CreateSecret
		}
		k.service.UsedFor(k.call, k.target.Key, action.name())
	}
	return committed(res.Objects)
}

func committed(objects []string) ([]Committed, error) {
	made := make([]Committed, len(objects))
	for i, object := range objects {
		if _, err := fmt.Sscanf(object, "%d.%d", &made[i].Serial, &made[i].Current); err != nil {
			return nil, fault.Internal(fmt.Errorf("the result %q of a change of secrets: %w", object, err))
		}
	}
	if len(made) == 0 {
		return nil, fault.Internal(errors.New("a change of secrets without a result"))
	}
	return made, nil
}

// prepare checks a change against the call's rights and state, and encrypts its values.
func (k *Keyring) prepare(ctx context.Context, c *Change) (fsm.SecretChange, error) {
	out := fsm.SecretChange{Secret: c.Secret, Marks: c.Marks, UniqueNames: c.UniqueNames}
	s := &out.Secret
	if err := k.allowed(s.ID, CreateSecret, PutSecretValue, UpdateSecret, DestroySecret, UndeleteSecret); err != nil {
		return out, err
	}
	if k.call.State.FeatureLevel() < fsm.LevelSecrets {
		return out, fault.New(fault.UnsupportedOperationException, "Secrets can be stored once all nodes of the region are upgraded.")
	}
	if s.Serial == 0 && AwaitsUpgrade(k.call.State, s.Type) {
		return out, fault.New(fault.UnsupportedOperationException,
			"The type %s can be stored once all nodes of the region are upgraded.", s.Type)
	}
	s.Account, s.KeyID = k.target.Key.Account, k.target.Key.ID
	old := &fsm.Secret{}
	if s.Serial == 0 {
		s.State, s.CreatedAt = cmp.Or(s.State, fsm.SecretActive), cmp.Or(s.CreatedAt, k.call.Millis())
	} else if old = k.call.State.SecretAt(k.ref(), s.Serial); old == nil || old.ID != s.ID {
		return out, fault.Internal(errors.New("a change of a secret that is not in the call's state"))
	}
	actions, err := k.actionsOf(old, s, c)
	if err != nil {
		return out, err
	}
	names := make([]string, len(actions))
	for i, a := range actions {
		if err := k.allowed(s.ID, a); err != nil {
			return out, err
		}
		names[i] = a.name()
	}
	k.note("secretChange", strings.Join(names, ","))
	if s.Serial == 0 || len(c.Add) > 0 {
		if err := k.usable(); err != nil {
			return out, err
		}
	}
	if err := cmp.Or(checkSecret(s), checkVersions(old, c), checkCAS(old, c), k.checkFree(old, s, c.UniqueNames)); err != nil {
		return out, err
	}
	last := old.Current
	for _, v := range c.Add {
		number := cmp.Or(v.Number, last+1)
		if number <= last {
			return out, exists("The secret %q has version %d already, and version numbers only rise.", s.ID, last)
		}
		if number > fsm.MaxVersionNumber {
			return out, invalid("A version number is at most %d.", fsm.MaxVersionNumber)
		}
		sealed, err := k.service.SealValue(ctx, k.call, k.target.Key, s.ID, number, v.Value)
		if err != nil {
			return out, err
		}
		out.Add = append(out.Add, fsm.SecretVersion{
			Number: number, CreatedAt: cmp.Or(v.CreatedAt, k.call.Millis()), DeletedAt: v.DeletedAt, Ciphertext: sealed,
		})
		last = number
	}
	if s.Current = max(s.Current, last); len(c.Add) > 0 {
		k.note("secretVersion", fmt.Sprint(last))
	}
	return out, nil
}

// actionsOf returns the actions that turn old into s. A change that changes nothing needs none.
func (k *Keyring) actionsOf(old, s *fsm.Secret, c *Change) (actions []Action, err error) {
	need := func(yes bool, a Action) {
		if yes && !slices.Contains(actions, a) {
			actions = append(actions, a)
		}
	}
	hides := func(was, is int64) {
		need(is != 0 && is != was, DestroySecret)
		need(was != 0 && (is == 0 || is > was), UndeleteSecret)
	}
	erases := func(was, is int64) {
		if hides(was, is); is != 0 && is != was && is < k.EraseAt(MinWindowDays) {
			err = invalid("The waiting period is at least %d days.", MinWindowDays)
		}
	}
	existing := s.Serial != 0
	need(!existing, CreateSecret)
	need(existing && (len(c.Add) > 0 || s.Current != old.Current), PutSecretValue)
	need(existing && (s.State != old.State || s.CreatedAt != old.CreatedAt ||
		!slices.Equal(s.Names, old.Names) || !slices.Equal(s.Attributes, old.Attributes)), UpdateSecret)
	erases(old.EraseAt, s.EraseAt)
	for _, m := range c.Marks {
		v := k.call.State.SecretVersion(s, m.Number)
		if v == nil {
			return nil, notFound("The secret %q has no version %d.", s.ID, m.Number)
		}
		hides(v.DeletedAt, m.DeletedAt)
		erases(v.EraseAt, m.EraseAt)
	}
	return actions, err
}

func exists(format string, args ...any) error {
	return fault.Wrap(fault.AlreadyExistsException, ErrExists, format, args...)
}

// checkFree refuses the id, or a name that has to be unique, of another live secret.
func (k *Keyring) checkFree(old, s *fsm.Secret, uniqueNames bool) error {
	if s.EraseAt != 0 {
		return nil
	}
	if live := k.call.State.Secret(k.ref(), s.ID); live != nil && live != old {
		return exists("The keyring has a secret %q already.", s.ID)
	}
	for _, name := range s.Names {
		if uniqueNames && (old.EraseAt != 0 || !slices.Contains(old.Names, name)) {
			for range k.call.State.SecretsNamed(k.ref(), name, 0) {
				return exists("Another secret of the keyring has the name %q.", name)
			}
		}
	}
	return nil
}
