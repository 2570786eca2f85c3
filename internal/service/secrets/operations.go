package secrets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// The operations of the signed API. Their rows are in package api.

// State is the state of a secret as the API names it.
type State string

var states = []string{"PreActive", "Active", "Deactivated", "Compromised"}

// Enum implements shape.Enum.
func (State) Enum() []string { return states }

// Attribute is a typed attribute.
type Attribute struct {
	Name  string `wire:"Name,required"`
	Type  string `wire:"Type" default:"Text"`
	Value string `wire:"Value" default:""`
}

// Ref names a secret.
type Ref struct {
	KeyID    string `wire:"KeyId,required" is:"KeyIdType"`
	SecretID string `wire:"SecretId,required" len:"1..512"`
}

func need(r *region.Resolver, keyID string, a Action, id string) error {
	k, err := Resolve(r.Service, r.Call, keyID)
	if err == nil {
		k.Need(a, id)
	}
	return err
}

func millis(t shape.Opt[time.Time]) int64 {
	if !t.Set {
		return 0
	}
	return t.Value.UnixMilli()
}

func date(ms int64) shape.Opt[time.Time] {
	if ms == 0 {
		return shape.Opt[time.Time]{}
	}
	return shape.Some(region.Millis(ms))
}

// CreateInput makes a secret of a given value or of random bytes. With SecretId it is an import.
type CreateInput struct {
	KeyID         string               `wire:"KeyId,required" is:"KeyIdType"`
	SecretID      shape.Opt[string]    `wire:"SecretId" len:"1..512"`
	Value         shape.Secret         `wire:"Value" len:"1..65536"`
	NumberOfBytes shape.Opt[int32]     `wire:"NumberOfBytes" range:"1..1024"`
	VersionNumber int32                `wire:"VersionNumber" range:"1..2147483647" default:"1"`
	Type          string               `wire:"Type" len:"1..64" default:"SymmetricKey"`
	State         State                `wire:"State" default:"Active"`
	Names         []string             `wire:"Names" size:"0..16" len:"1..512"`
	Attributes    []Attribute          `wire:"Attributes" size:"0..256"`
	CreationDate  shape.Opt[time.Time] `wire:"CreationDate"`
	UniqueNames   bool                 `wire:"UniqueNames" default:"true"`
}

// Check implements region.Checker.
func (in *CreateInput) Check() error {
	if in.Value.IsSet() == in.NumberOfBytes.Set {
		return invalid("Give either Value or NumberOfBytes.")
	}
	return nil
}

// Resolve implements region.Input.
func (in *CreateInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, CreateSecret, in.SecretID.Or(NewID()))
}

// VersionOutput names the version that a change has added.
type VersionOutput struct {
	SecretID      string `wire:"SecretId"`
	VersionNumber int64  `wire:"VersionNumber"`
}

// Create stores a new secret. It never replaces one.
func Create(s *region.Service, ctx context.Context, c *region.Call, in *CreateInput) (_ *VersionOutput, err error) {
	k, value := Of(s, c), in.Value
	if in.NumberOfBytes.Set {
		value, err = k.Random(ctx, int(in.NumberOfBytes.Value))
		defer value.Wipe()
		if err != nil {
			return nil, err
		}
	}
	secret := fsm.Secret{
		ID: secretOf(&c.Targets[0]), Type: in.Type, Names: in.Names, CreatedAt: millis(in.CreationDate),
		State: fsm.SecretState(slices.Index(states, string(in.State)) + 1), //nolint:gosec // one of four
	}
	for _, a := range in.Attributes {
		secret.Attributes = append(secret.Attributes, fsm.SecretAttribute(a))
	}
	out := &VersionOutput{secret.ID, int64(in.VersionNumber)}
	made, err := k.Commit(ctx, out, Change{
		Secret: secret, Add: []NewVersion{{Number: out.VersionNumber, Value: value, CreatedAt: secret.CreatedAt}}, UniqueNames: in.UniqueNames,
	})
	if err != nil || c.Proposed() {
		return out, err
	}
	return createdBefore(s, c, in, made[0])
}

// CreateAgain answers a repeated CreateSecret with the ID that the first attempt chose.
func CreateAgain(s *region.Service, _ context.Context, c *region.Call, in *CreateInput) (*VersionOutput, error) {
	made, err := committed(c.Objects)
	if err != nil {
		return nil, err
	}
	return createdBefore(s, c, in, made[0])
}

func createdBefore(s *region.Service, c *region.Call, in *CreateInput, made Committed) (*VersionOutput, error) {
	if in.SecretID.Set {
		return &VersionOutput{in.SecretID.Value, made.Current}, nil
	}
	st := s.State() // it has the first attempt
	k, err := Resolve(s, &region.Call{State: st, Caller: c.Caller}, in.KeyID)
	if err != nil {
		return nil, err
	}
	if k.target.Key != nil {
		// An alias may have moved since: the secret must be the one that the remembered command wrote.
		first, _ := st.Remembered(c.CommandID)
		if secret := st.SecretAt(k.ref(), made.Serial); secret != nil && secret.Version == first.Index {
			return &VersionOutput{secret.ID, made.Current}, nil
		}
	}
	return nil, exists("An earlier attempt has created the secret, and it has changed since.")
}

// PutInput adds a version. CheckAndSet is the number that the current version must have.
type PutInput struct {
	Ref           `wire:",inline"`
	Value         shape.Secret         `wire:"Value,required" len:"1..65536"`
	VersionNumber shape.Opt[int32]     `wire:"VersionNumber" range:"1..2147483647"`
	CheckAndSet   shape.Opt[int32]     `wire:"CheckAndSet"`
	CreationDate  shape.Opt[time.Time] `wire:"CreationDate"`
}

// Resolve implements region.Input.
func (in *PutInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, PutSecretValue, in.SecretID)
}

// Put adds a version to a secret.
func Put(s *region.Service, ctx context.Context, c *region.Call, in *PutInput) (*VersionOutput, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		return nil, err
	}
	if want, ok := in.CheckAndSet.Get(); ok && int64(want) != secret.Current {
		return nil, fault.New(fault.ConflictException, "The current version of the secret is %d, not %d.", secret.Current, want)
	}
	out := &VersionOutput{secret.ID, cmp.Or(int64(in.VersionNumber.Value), secret.Current+1)}
	made, err := k.Commit(ctx, out, Change{
		Secret: *secret, Add: []NewVersion{{Number: out.VersionNumber, Value: in.Value, CreatedAt: millis(in.CreationDate)}},
		Checked: in.CheckAndSet.Set || in.VersionNumber.Set,
	})
	if err != nil {
		return nil, err
	}
	return &VersionOutput{secret.ID, made[0].Current}, nil
}

// PutAgain answers a repeated PutSecretValue.
func PutAgain(_ *region.Service, _ context.Context, c *region.Call, in *PutInput) (*VersionOutput, error) {
	made, err := committed(c.Objects)
	if err != nil {
		return nil, err
	}
	return &VersionOutput{in.SecretID, made[0].Current}, nil
}

// GetInput asks for a value: that of the current version, unless it names another.
type GetInput struct {
	Ref           `wire:",inline"`
	VersionNumber shape.Opt[int32] `wire:"VersionNumber" range:"1..2147483647"`
}

// Resolve implements region.Input.
func (in *GetInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, GetSecretValue, in.SecretID)
}

// GetOutput is a value.
type GetOutput struct {
	SecretID      string       `wire:"SecretId"`
	VersionNumber int64        `wire:"VersionNumber"`
	Value         shape.Secret `wire:"Value"`
}

// Get releases a value.
func Get(s *region.Service, ctx context.Context, c *region.Call, in *GetInput) (*GetOutput, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		return nil, err
	}
	value, v, err := k.Value(ctx, secret, int64(in.VersionNumber.Value))
	if err != nil {
		return nil, err
	}
	return &GetOutput{secret.ID, v.Number, value}, nil
}

// Metadata is all about a secret but its versions.
type Metadata struct {
	SecretID       string               `wire:"SecretId"`
	Serial         int64                `wire:"Serial"`
	Type           string               `wire:"Type"`
	State          State                `wire:"State"`
	Names          []string             `wire:"Names"`
	Attributes     []Attribute          `wire:"Attributes"`
	CreationDate   time.Time            `wire:"CreationDate"`
	UpdateDate     time.Time            `wire:"UpdateDate"`
	CurrentVersion int64                `wire:"CurrentVersion"`
	EraseDate      shape.Opt[time.Time] `wire:"EraseDate"`
}

func metadata(s *fsm.Secret) Metadata {
	m := Metadata{
		SecretID: s.ID, Serial: s.Serial, Type: s.Type, State: State(states[s.State-1]), Names: s.Names, CurrentVersion: s.Current,
		CreationDate: region.Millis(s.CreatedAt), UpdateDate: region.Millis(s.UpdatedAt), EraseDate: date(s.EraseAt),
	}
	for _, a := range s.Attributes {
		m.Attributes = append(m.Attributes, Attribute(a))
	}
	return m
}

// VersionMetadata is all about a version but its value.
type VersionMetadata struct {
	VersionNumber int64                `wire:"VersionNumber"`
	CreationDate  time.Time            `wire:"CreationDate"`
	DeletionDate  shape.Opt[time.Time] `wire:"DeletionDate"`
	EraseDate     shape.Opt[time.Time] `wire:"EraseDate"`
}

// DescribeInput asks about a live secret, or if there is none about the newest destroyed one.
type DescribeInput struct {
	Ref `wire:",inline"`
}

// Resolve implements region.Input.
func (in *DescribeInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, DescribeSecret, in.SecretID)
}

// DescribeOutput is a secret without its values.
type DescribeOutput struct {
	KeyID    string            `wire:"KeyId"`
	Secret   *Metadata         `wire:"Secret"`
	Versions []VersionMetadata `wire:"Versions"`
}

// Describe returns the metadata of a secret and its versions.
func Describe(s *region.Service, _ context.Context, c *region.Call, in *DescribeInput) (*DescribeOutput, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		if secret, _ = k.FindDestroyed(in.SecretID, 0); secret == nil {
			return nil, err
		}
	}
	out := &DescribeOutput{KeyID: k.ARN(), Secret: new(metadata(secret))}
	for v := range k.Versions(secret) {
		out.Versions = append(out.Versions, VersionMetadata{v.Number, region.Millis(v.CreatedAt), date(v.DeletedAt), date(v.EraseAt)})
	}
	return out, nil
}

// ListInput selects secrets by name and by the prefix of their ID.
type ListInput struct {
	KeyID     string            `wire:"KeyId,required" is:"KeyIdType"`
	Name      shape.Opt[string] `wire:"Name" len:"1..512"`
	Prefix    shape.Opt[string] `wire:"Prefix" len:"1..512"`
	Destroyed shape.Opt[bool]   `wire:"Destroyed"`
	Limit     int32             `wire:"Limit" range:"1..1000" default:"100"`
	Marker    shape.Opt[string] `wire:"Marker" len:"1..1024"`
}

// Resolve implements region.Input.
func (in *ListInput) Resolve(r *region.Resolver) error { return need(r, in.KeyID, ListSecrets, "") }

// ListOutput is a page of secrets, newest first.
type ListOutput struct {
	Secrets    []Metadata        `wire:"Secrets"`
	NextMarker shape.Opt[string] `wire:"NextMarker"`
	Truncated  bool              `wire:"Truncated"`
}

// listed is a secret in a list.
type listed struct{ *fsm.Secret }

// AnswerSize implements region.Sized.
func (l listed) AnswerSize() int {
	n := attributeBytes(l.Secret) + len(l.ID)
	for _, name := range l.Names {
		n += len(name)
	}
	return 6*n + 48*len(l.Attributes) // JSON writes a control character as six
}

// List returns a page of secrets.
func List(s *region.Service, _ context.Context, c *region.Call, in *ListInput) (*ListOutput, error) {
	k := Of(s, c)
	filter := fmt.Sprintf("%s %q %q %t", k.ARN(), in.Name.Value, in.Prefix.Value, in.Destroyed.Value)
	last, err := c.OpenMarker(filter, in.Marker)
	if err != nil {
		return nil, err
	}
	before, err := strconv.ParseInt(cmp.Or(last, "0"), 10, 64)
	if err != nil {
		return nil, fault.InvalidMarker()
	}
	found := func(yield func(listed) bool) {
		for secret, failure := range k.List(Query{
			Name: in.Name.Value, Destroyed: in.Destroyed.Value, Before: before,
			Match: func(s *fsm.Secret) bool { return strings.HasPrefix(s.ID, in.Prefix.Value) },
		}) {
			if err = failure; err != nil || !yield(listed{secret}) {
				return
			}
		}
	}
	out := &ListOutput{Secrets: []Metadata{}}
	out.NextMarker, out.Truncated = region.FillPage(c, filter, found, int(in.Limit), func(l listed) string {
		out.Secrets = append(out.Secrets, metadata(l.Secret))
		return strconv.FormatInt(l.Serial, 10)
	})
	return out, err
}

// DestroyInput destroys a secret, or one of its versions.
type DestroyInput struct {
	Ref                 `wire:",inline"`
	VersionNumber       shape.Opt[int32] `wire:"VersionNumber" range:"1..2147483647"`
	PendingWindowInDays int32            `wire:"PendingWindowInDays" range:"7..30" default:"30"`
}

// Resolve implements region.Input.
func (in *DestroyInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, DestroySecret, in.SecretID)
}

// Destroy hides a secret or a version, and begins the waiting period after which it is erased.
func Destroy(s *region.Service, ctx context.Context, c *region.Call, in *DestroyInput) (*region.None, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		return nil, err
	}
	change, at := Change{Secret: *secret}, k.EraseAt(int(in.PendingWindowInDays))
	if in.VersionNumber.Set {
		v, err := k.Version(secret, int64(in.VersionNumber.Value))
		if err != nil {
			return nil, err
		}
		change.Marks = []fsm.VersionMark{{Number: v.Number, DeletedAt: v.DeletedAt, EraseAt: cmp.Or(v.EraseAt, at)}}
	} else {
		change.Secret.EraseAt = at
	}
	_, err = k.Commit(ctx, nil, change)
	return nil, err
}

// UndeleteInput names a destroyed secret, by default the newest with the ID, or a version of a live one.
type UndeleteInput struct {
	Ref           `wire:",inline"`
	Serial        shape.Opt[int64] `wire:"Serial"`
	VersionNumber shape.Opt[int32] `wire:"VersionNumber" range:"1..2147483647"`
	UniqueNames   bool             `wire:"UniqueNames" default:"true"`
}

// Check implements region.Checker.
func (in *UndeleteInput) Check() error {
	if in.Serial.Set && in.VersionNumber.Set {
		return invalid("Give Serial for a destroyed secret or VersionNumber for a version of a live one, not both.")
	}
	return nil
}

// Resolve implements region.Input.
func (in *UndeleteInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, UndeleteSecret, in.SecretID)
}

// Undelete brings back what is deleted or destroyed, and not yet erased.
func Undelete(s *region.Service, ctx context.Context, c *region.Call, in *UndeleteInput) (_ *region.None, err error) {
	k, change := Of(s, c), Change{UniqueNames: in.UniqueNames}
	var secret *fsm.Secret
	if in.VersionNumber.Set {
		change.Marks = []fsm.VersionMark{{Number: int64(in.VersionNumber.Value)}}
		secret, err = k.Find(in.SecretID)
	} else {
		secret, err = k.FindDestroyed(in.SecretID, in.Serial.Value)
	}
	if err != nil {
		return nil, err
	}
	change.Secret = *secret
	change.Secret.EraseAt = 0
	_, err = k.Commit(ctx, nil, change)
	return nil, err
}
