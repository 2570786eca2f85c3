// Package secrets is the store of values that clients may fetch, for every protocol. A secret
// belongs to a keyring, a KMS key that encrypts it and whose policy and grants decide about it.
//
// An operation of the pipeline calls [Resolve] and [Keyring.Need] while it resolves, and the other
// methods of [Of] while it performs. The package guarantees:
//   - no method reads or changes a secret unless the call was allowed the action for that secret;
//   - a value is read or stored only while the keyring is enabled, and that counts as its use;
//   - a value that is sensitive or not extractable is released to nobody;
//   - nothing is overwritten, and nothing is erased before a waiting period is over;
//   - only [ErrNotFound] says that a secret does not exist: no refusal or outage does.
package secrets

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// Action is what policies and grants allow on the secrets of a keyring.
type Action string

// The actions.
const (
	CreateSecret   Action = policy.SecretsPrefix + "CreateSecret"
	DescribeSecret Action = policy.SecretsPrefix + "DescribeSecret"
	DestroySecret  Action = policy.SecretsPrefix + "DestroySecret" // also deletes or destroys a version
	GetSecretValue Action = policy.SecretsPrefix + "GetSecretValue"
	ListSecrets    Action = policy.SecretsPrefix + "ListSecrets"
	PutSecretValue Action = policy.SecretsPrefix + "PutSecretValue" // adds a version
	UndeleteSecret Action = policy.SecretsPrefix + "UndeleteSecret"
	UpdateSecret   Action = policy.SecretsPrefix + "UpdateSecret" // names, attributes and state
	UseSecret      Action = policy.SecretsPrefix + "UseSecret"    // the node computes with the value, and keeps it
)

// Actions returns all actions.
func Actions() []Action {
	return []Action{
		CreateSecret, DescribeSecret, DestroySecret, GetSecretValue, ListSecrets, PutSecretValue, UndeleteSecret, UpdateSecret, UseSecret,
	}
}

func (a Action) name() string { return string(a[len(policy.SecretsPrefix):]) }

// contextKey is the key under which conditions and grant constraints find a secret's id in the
// encryption context.
const contextKey = "SecretId"

// The causes of faults that protocols have words of their own for.
var (
	// ErrNotFound is for a secret or version that does not exist, or is deleted or destroyed.
	ErrNotFound = errors.New("no such secret")
	// ErrExists is for an id, a name or a version number that is taken.
	ErrExists = errors.New("the secret exists")
)

func notFound(format string, args ...any) error {
	return fault.Wrap(fault.NotFoundException, ErrNotFound, format, args...)
}

// Keyring is the keyring of one call.
type Keyring struct {
	service *region.Service
	call    *region.Call
	target  region.Target
}

// Resolve finds a keyring by its key ID, ARN or alias.
func Resolve(s *region.Service, c *region.Call, keyID string) (*Keyring, error) {
	r := s.NewResolver(c, "", true, true)
	t, err := r.Find(keyID)
	if err != nil {
		return nil, findError(err)
	}
	if t.Key != nil {
		r.Resource(t.Account, t.ARN)
	}
	return &Keyring{s, c, t}, nil
}

// findError keeps the search for a keyring from making an AWS managed key.
func findError(err error) error {
	if _, managed := errors.AsType[*region.ManagedKeyError](err); managed {
		return fault.New(fault.InvalidKeyUsageException, "An AWS managed key cannot hold secrets.")
	}
	return err
}

// Of returns the keyring of a call that was allowed all that it needs.
func Of(s *region.Service, c *region.Call) *Keyring {
	k := &Keyring{service: s, call: c}
	if i := slices.IndexFunc(c.Targets, func(t region.Target) bool { return policy.OnSecrets(t.Permission) }); i >= 0 {
		k.target = c.Targets[i]
	}
	return k
}

// Need makes the call need an action on the secret with an id, which is "" for ListSecrets.
func (k *Keyring) Need(a Action, id string) {
	t := k.target
	t.Permission = string(a)
	if id != "" {
		id = id[:min(len(id), fsm.MaxSecretID+1)] // no longer one exists, and policies and records need not read it
		t.Conditions.EncryptionContext, _ = shape.NewEncryptionContext([]shape.Pair{{Key: contextKey, Value: id}})
		if !slices.ContainsFunc(k.call.Targets, func(o region.Target) bool { return secretOf(&o) == id }) {
			k.note("secretId", id)
		}
	}
	k.call.Targets = append(k.call.Targets, t)
}

func secretOf(t *region.Target) string {
	id, _ := t.Conditions.EncryptionContext.Get(contextKey)
	return id
}

// note adds a member to the audit record. The second of a name is name2, and so on.
func (k *Keyring) note(name, value string) {
	n := 1
	for _, earlier := range k.call.Notes() {
		if strings.HasPrefix(earlier.Name, name) {
			n++
		}
	}
	if n > 1 {
		name += strconv.Itoa(n)
	}
	k.call.Note(name, value)
}

// Record adds the keyring, and which secrets were read or changed, to a call's audit record. Restore
// reports depend on it.
func Record(c *region.Call, record *audit.Record) {
	for _, res := range c.Resources {
		record.Resources = append(record.Resources, audit.Resource{AccountID: res.Account, ARN: res.ARN})
	}
	record.AdditionalEventData = pipeline.AppendNotes(nil, c.Notes())
}

// NewID returns an id for a new secret: a random UUID.
func NewID() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	return arn.NewKeyID(random, false)
}

// ARN is the keyring's.
func (k *Keyring) ARN() string { return k.target.ARN }

func (k *Keyring) ref() fsm.KeyRef {
	return fsm.KeyRef{Account: k.target.Key.Account, ID: k.target.Key.ID}
}

// Exists reports whether a live secret has an id. It is for choosing what to Need: the caller must
// not learn the answer before the call is allowed.
func (k *Keyring) Exists(id string) bool {
	return k.target.Key != nil && k.call.State.Secret(k.ref(), id) != nil
}

// allowed fails unless the call was allowed one of some actions on a secret, or any if none is
// given. Who may list secrets may see the metadata of all.
func (k *Keyring) allowed(id string, actions ...Action) error {
	c := k.call
	for i := range min(len(c.Targets), len(c.Decisions)) {
		t := &c.Targets[i]
		a := Action(t.Permission)
		if t.Key == nil || t.Key != k.target.Key || !policy.OnSecrets(t.Permission) ||
			a != ListSecrets && secretOf(t) != id[:min(len(id), fsm.MaxSecretID+1)] || len(actions) > 0 && !slices.Contains(actions, a) {
			continue
		}
		return k.suitable()
	}
	return fault.Internal(fmt.Errorf("the operation %s has not asked for %v on the secret", c.Operation, actions))
}

func (k *Keyring) suitable() error {
	if !k.target.Key.HoldsSecrets() {
		return fault.New(fault.InvalidKeyUsageException,
			"%s cannot hold secrets. A keyring is a single-Region, symmetric customer managed key with the origin AWS_KMS.", k.ARN())
	}
	return nil
}

func (k *Keyring) usable() error {
	return keystate.Usable.Check(region.FactsIn(k.call.State, k.target.Key, k.call.Now), k.target.ARN)
}

// Find returns the live secret with an id. The row is shared: copy it and its lists to change them.
func (k *Keyring) Find(id string) (*fsm.Secret, error) {
	if err := k.allowed(id); err != nil {
		return nil, err
	}
	if s := k.call.State.Secret(k.ref(), id); s != nil {
		return s, nil
	}
	return nil, notFound("The keyring has no secret %.512q.", id)
}

// FindDestroyed returns a destroyed secret that can still be undeleted: the one with a serial, or
// with 0 the newest of its id.
func (k *Keyring) FindDestroyed(id string, serial int64) (*fsm.Secret, error) {
	if err := k.allowed(id); err != nil {
		return nil, err
	}
	for s := range k.call.State.DestroyedSecrets(k.ref(), id) {
		if !s.Erasing && (serial == 0 || serial == s.Serial) {
			return s, nil
		}
	}
	return nil, notFound("The keyring has no destroyed secret %.512q.", id)
}

// Versions yields the versions of a secret that are not erased, oldest first.
func (k *Keyring) Versions(s *fsm.Secret) iter.Seq[*fsm.SecretVersion] {
	return k.call.State.SecretVersions(s)
}

// Version returns a version, with 0 the current one, also if it is deleted or destroyed.
func (k *Keyring) Version(s *fsm.Secret, number int64) (*fsm.SecretVersion, error) {
	if number == 0 {
		number = s.Current
	}
	if v := k.call.State.SecretVersion(s, number); v != nil {
		return v, nil
	}
	return nil, notFound("The secret %q has no version %d.", s.ID, number)
}

// Value decrypts a version, with 0 the current one. The caller wipes the value.
func (k *Keyring) Value(ctx context.Context, s *fsm.Secret, number int64) (value shape.Secret, v *fsm.SecretVersion, err error) {
	action := GetSecretValue
	if k.allowed(s.ID, action) != nil {
		action = UseSecret
	}
	if err := k.allowed(s.ID, action, GetSecretValue); err != nil {
		return value, nil, err
	}
	if err := k.usable(); err != nil {
		return value, nil, err
	}
	if v, err = k.Version(s, number); err != nil {
		return value, nil, err
	}
	if s.EraseAt != 0 || v.EraseAt != 0 || v.DeletedAt != 0 && v.DeletedAt <= k.call.Millis() {
		return value, nil, notFound("Version %d of the secret %q is deleted.", v.Number, s.ID)
	}
	if action == GetSecretValue && withheld(s) {
		return value, nil, fault.Denied(Withheld)
	}
	if value, err = k.service.OpenValue(ctx, k.call, k.target.Key, s.ID, v); err != nil {
		return value, nil, err
	}
	k.note("secretVersion", strconv.FormatInt(v.Number, 10))
	k.service.UsedFor(k.call, k.target.Key, action.name())
	return value, v, nil
}

// Random returns a new value of n bytes from the HSM. The caller wipes it.
func (k *Keyring) Random(ctx context.Context, n int) (shape.Secret, error) {
	if n < 1 || n > maxRandom {
		return shape.Secret{}, invalid("A generated secret has 1 to %d bytes.", maxRandom)
	}
	value := shape.NewSecret(make([]byte, n))
	return value, k.service.Random(ctx, value.Bytes())
}

// Query selects secrets. The zero value selects all live ones.
type Query struct {
	// Name is one of their names. For live secrets it is found in an index.
	Name string
	// Destroyed selects those that wait to be erased instead.
	Destroyed bool
	// Before selects those whose serial is lower, 0 all: it continues a list.
	Before int64
	// Match is a further condition, nil for none.
	Match func(*fsm.Secret) bool
}

// stepsPerSecret is what looking at a secret costs of a request's budget, beside its attributes.
const stepsPerSecret = 16

// List yields the secrets that a query selects, newest first. A list that is incomplete ends with an
// error.
func (k *Keyring) List(q Query) iter.Seq2[*fsm.Secret, error] {
	return func(yield func(*fsm.Secret, error) bool) {
		if err := k.allowed("", ListSecrets); err != nil {
			yield(nil, err)
			return
		}
		all := k.call.State.Secrets(k.ref(), q.Before)
		if q.Name != "" && !q.Destroyed {
			all = k.call.State.SecretsNamed(k.ref(), q.Name, q.Before)
		}
		for s := range all {
			if !k.call.Work.Spend(stepsPerSecret + len(s.Attributes)) {
				yield(nil, tooMany())
				return
			}
			selected := (s.EraseAt != 0) == q.Destroyed && (q.Name == "" || slices.Contains(s.Names, q.Name))
			if selected && (q.Match == nil || q.Match(s)) && !yield(s, nil) {
				return
			}
		}
	}
}

func tooMany() error {
	return fault.New(fault.LimitExceededException, "The list is too long for one request. Ask for a name or a longer prefix.")
}

// Children reads ids as paths. It returns what follows a prefix in the ids of live secrets, up to
// and with the next slash, each once and in order.
func (k *Keyring) Children(prefix string) ([]string, error) {
	if err := k.allowed("", ListSecrets); err != nil {
		return nil, err
	}
	var children []string
	for start, more := "", true; more; {
		more = false
		for s := range k.call.State.SecretsByID(k.ref(), prefix, start) {
			child, _, folder := strings.Cut(s.ID[len(prefix):], "/")
			name := child
			if folder {
				name += "/"
			}
			if !k.call.Work.Spend(stepsPerSecret) || !answer.Add(k.call.Work, &children, name) {
				return nil, tooMany()
			}
			if folder {
				start, more = prefix+child+"0", true // "0" follows "/": the rest of the folder is skipped
				break
			}
		}
	}
	return children, nil
}
