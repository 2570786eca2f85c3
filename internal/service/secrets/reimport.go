package secrets

import (
	"bytes"
	"context"
	"crypto/subtle"
	"slices"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// What a repeated import needs of the signed API: its caller often may not read values.

// CompareInput asks whether a key has a value.
type CompareInput struct {
	Ref   `wire:",inline"`
	Value shape.Secret `wire:"Value,required" len:"1..65536"`
}

// Resolve implements region.Input. Who may create a secret learns whether that would be a repeat.
func (in *CompareInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, CreateSecret, in.SecretID)
}

// CompareOutput is the answer about the current version.
type CompareOutput struct {
	Equal bool `wire:"Equal"`
}

// The sizes of the shortest key that nobody can guess, and of that key in hexadecimal.
const (
	minCompared     = 16
	minComparedText = 32
)

// guessable reports whether a value may be a password, also one that is padded to a key's size. It
// is asked of the caller's value, so that a refusal tells nothing about the stored one.
func guessable(value []byte) bool {
	text := bytes.TrimRight(value, "\x00\t\r\n ")
	isText := utf8.Valid(text) && !bytes.ContainsFunc(text, unicode.IsControl)
	return len(value) < minCompared || isText && len(text) < minComparedText
}

// Compare takes only keys: a password or another short value could be guessed by comparing.
func Compare(s *region.Service, ctx context.Context, c *region.Call, in *CompareInput) (*CompareOutput, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		return nil, err
	}
	if !slices.Contains([]string{TypeSymmetricKey, TypePrivateKey, TypePublicKey}, secret.Type) || guessable(in.Value.Bytes()) {
		return nil, fault.New(fault.UnsupportedOperationException,
			"Only keys of at least %d bytes are compared, or of %d if they are text.", minCompared, minComparedText)
	}
	if err := k.usable(); err != nil {
		return nil, err
	}
	v, err := k.Version(secret, 0)
	if err != nil {
		return nil, err
	}
	if v.EraseAt != 0 || v.DeletedAt != 0 {
		return nil, notFound("Version %d of the secret %q is deleted.", v.Number, secret.ID)
	}
	value, err := s.OpenValue(ctx, c, k.target.Key, secret.ID, v)
	defer value.Wipe()
	if err != nil {
		return nil, err
	}
	s.UsedFor(c, k.target.Key, CreateSecret.name())
	equal := subtle.ConstantTimeCompare(value.Bytes(), in.Value.Bytes()) == 1
	k.note("equal", strconv.FormatBool(equal))
	return &CompareOutput{equal}, nil
}

// UpdateInput has what has happened to a secret elsewhere since it was imported.
type UpdateInput struct {
	Ref           `wire:",inline"`
	RemoveNames   []string         `wire:"RemoveNames" size:"0..16" len:"1..512"`
	State         shape.Opt[State] `wire:"State"`
	AddAttributes []Attribute      `wire:"AddAttributes" size:"0..256"`
}

// Resolve implements region.Input.
func (in *UpdateInput) Resolve(r *region.Resolver) error {
	return need(r, in.KeyID, UpdateSecret, in.SecretID)
}

// attrLink is the only attribute of a history that a secret can have several times.
const attrLink = "Link"

// history has KMIP's attributes that record activation, revocation and replacement.
var history = []string{
	attrLink, "Activation Date", "Deactivation Date", "Compromise Date", "Compromise Occurrence Date", "Revocation Reason",
}

// Adds reports whether Update would add an attribute to those that a secret has.
func Adds(have []Attribute, a Attribute) bool {
	return slices.Contains(history, a.Name) && !slices.ContainsFunc(have, func(b Attribute) bool {
		return a.Name == b.Name && (a.Name != attrLink || a.Value == b.Value)
	})
}

// After reports whether a state comes later in a secret's life than another.
func (s State) After(other State) bool {
	return slices.Index(states, string(s)) > slices.Index(states, string(other))
}

// Update only moves a secret forward, so it cannot undo a revocation or lift a restriction.
func Update(s *region.Service, ctx context.Context, c *region.Call, in *UpdateInput) (*region.None, error) {
	k := Of(s, c)
	secret, err := k.Find(in.SecretID)
	if err != nil {
		return nil, err
	}
	row, was := *secret, metadata(secret)
	row.Names = slices.DeleteFunc(slices.Clone(row.Names), func(name string) bool { return slices.Contains(in.RemoveNames, name) })
	if state, ok := in.State.Get(); ok {
		if was.State.After(state) {
			return nil, fault.New(fault.ConflictException, "The secret is %s, and cannot become %s again.", was.State, state)
		}
		row.State = fsm.SecretState(slices.Index(states, string(state)) + 1) //nolint:gosec // one of four
	}
	row.Attributes = slices.Clip(row.Attributes)
	for _, a := range in.AddAttributes {
		if !Adds(was.Attributes, a) {
			return nil, invalid("The attribute %.128q is set already, or records no link, activation or revocation.", a.Name)
		}
		was.Attributes = append(was.Attributes, a)
		row.Attributes = append(row.Attributes, fsm.SecretAttribute(a))
	}
	_, err = k.Commit(ctx, nil, Change{Secret: row})
	return nil, err
}
