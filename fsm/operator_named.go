package fsm

import (
	"errors"
	"iter"
	"strings"
)

// LevelOperators is the feature level that introduced named operators.
const LevelOperators = 4

// Kinds of commands about named operators.
const (
	KindPutOperatorKey    Kind = 130
	KindDeleteOperatorKey Kind = 131
)

// OperatorPrefix begins the principal of a named operator's access key; the operator's name follows. No user has a unique id of this form.
const OperatorPrefix = "operator/"

// maxOperatorKeys is how many access keys all named operators have together.
const maxOperatorKeys = 256

// OperatorKey is an access key of a named operator, who may do what no policy allows. It has a table of its own, so that changes of
// identities never touch it, neither here nor in their home.
type OperatorKey struct {
	AccessKey AccessKey `cbor:"1,keyasint"`
	// By says who named the operator.
	By string `cbor:"2,keyasint"`
}

// PutOperatorKey adds an access key of a named operator. An operator exists as long as he has a key, and has at most MaxAccessKeys.
type PutOperatorKey struct {
	Key OperatorKey `cbor:"1,keyasint"`
}

// DeleteOperatorKey removes an access key of a named operator.
type DeleteOperatorKey struct {
	ID string `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutOperatorKey) Kind() Kind    { return KindPutOperatorKey }
func (DeleteOperatorKey) Kind() Kind { return KindDeleteOperatorKey }

const tableOperatorKeys = "operator-keys"

func (k *OperatorKey) primary() []byte { return name1(nil, k.AccessKey.ID) }

func (v *view) operatorKey(id string) *OperatorKey {
	return first[OperatorKey](v, tableOperatorKeys, id)
}

// OperatorKey returns an access key of a named operator, nil if there is none of that id.
func (s *State) OperatorKey(id string) *OperatorKey { return s.operatorKey(id) }

// OperatorKeys yields the access keys of all named operators, ordered by id.
func (s *State) OperatorKeys() iter.Seq[*OperatorKey] {
	return from[OperatorKey](&s.view, tableOperatorKeys, indexID, nil)
}

func (c *PutOperatorKey) check() error {
	name, ok := strings.CutPrefix(c.Key.AccessKey.Principal, OperatorPrefix)
	if !ok || name == "" {
		return errors.New("the access key's principal is not a named operator")
	}
	if c.Key.By == "" {
		return errors.New("nobody has named the operator")
	}
	return errors.Join(c.Key.AccessKey.check(), checkLength("length of who has named the operator", len(c.Key.By), maxARN))
}

func (c *DeleteOperatorKey) check() error { return checkName("access key id", c.ID, maxID) }

func applyPutOperatorKey(t *tx, c *PutOperatorKey) outcome {
	k := c.Key
	switch {
	case !t.wraps(k.AccessKey.Domain):
		return conflict(noDomain)
	case t.operatorKey(k.AccessKey.ID) != nil || t.accessKey(k.AccessKey.ID) != nil:
		return stale("the access key id is taken")
	}
	all, own := 0, 0
	for other := range from[OperatorKey](&t.view, tableOperatorKeys, indexID, nil) {
		all++
		own += same(other.AccessKey.Principal, k.AccessKey.Principal)
	}
	if own >= MaxAccessKeys || all >= maxOperatorKeys {
		return stale("the access keys of named operators are at the quota")
	}
	k.AccessKey.Version = t.index
	t.put(tableOperatorKeys, &k)
	return done()
}

func applyDeleteOperatorKey(t *tx, c *DeleteOperatorKey) outcome {
	old := t.operatorKey(c.ID)
	if old == nil {
		return conflict("the access key does not exist")
	}
	t.remove(tableOperatorKeys, old)
	t.event(EventAccessKeyChanged, old.AccessKey.Account, c.ID, nil)
	return done()
}

// operatorKey replaces the sealed secret of a named operator, as accessKey does for others.
func (w *rewrapping) operatorKey(i *RewrapItem) bool {
	old := w.t.operatorKey(i.ID)
	if old == nil || old.AccessKey.Version != i.Was || old.AccessKey.Domain != i.From {
		return false
	}
	k := *old
	k.AccessKey.Domain, k.AccessKey.Secret = w.to, i.Blob
	w.t.put(tableOperatorKeys, &k)
	return true
}
