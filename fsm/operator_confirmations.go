package fsm

import (
	"errors"
	"iter"
	"strings"
)

// LevelConfirmations is the feature level that introduced acts which wait for a second operator.
const LevelConfirmations = 10

// LevelAdmissions is the feature level from which the admission of nodes and regions can wait too.
const LevelAdmissions = 15

// Kinds of commands about confirmations.
const (
	KindRequireConfirmations Kind = 185
	KindPutPendingAct        Kind = 186
	KindConfirmPendingAct    Kind = 187
	KindDropPendingAct       Kind = 188
	KindConfirmAdmissions    Kind = 300
)

const (
	// maxPendingActs is how many acts can wait at one time.
	maxPendingActs = 32
	// maxActBody bounds the request of an act in bytes.
	maxActBody = 16 << 10
	// PendingActLife is how long an act waits, in milliseconds.
	PendingActLife = 7 * 24 * 3600 * 1000
)

// ActRequest is what an operator has asked for: the request to the admin API. There are no secrets in it.
type ActRequest struct {
	ID     string `cbor:"1,keyasint"`
	Method string `cbor:"2,keyasint"`
	Path   string `cbor:"3,keyasint"`
	Body   []byte `cbor:"4,keyasint,omitempty"`
	// Action is the act's name.
	Action      string `cbor:"5,keyasint"`
	RequestedBy string `cbor:"6,keyasint"`
}

// PendingAct is an act that cannot be undone: it is done once a second, named operator confirms it.
type PendingAct struct {
	Request     ActRequest `cbor:"1,keyasint"`
	RequestedAt int64      `cbor:"2,keyasint"`
	// ConfirmedBy is the name of the operator who confirmed it, "" until somebody does.
	ConfirmedBy string `cbor:"3,keyasint,omitempty"`
}

// RequireConfirmations says whether acts that cannot be undone wait for a second operator.
type RequireConfirmations struct {
	Required bool `cbor:"1,keyasint"`
}

// ConfirmAdmissions turns the rule on like RequireConfirmations, and extends it to admitting nodes
// and regions until it is turned off.
type ConfirmAdmissions struct{}

// PutPendingAct makes an act wait for its confirmation.
type PutPendingAct struct {
	Act ActRequest `cbor:"1,keyasint"`
}

// ConfirmPendingAct confirms an act with the access key of a named operator, who is not the one who asked for it, and was named before that.
type ConfirmPendingAct struct {
	ID          string `cbor:"1,keyasint"`
	AccessKeyID string `cbor:"2,keyasint"`
	By          string `cbor:"3,keyasint"` // the operator's ARN, as RequestedBy has it
}

// DropPendingAct removes an act that is done or withdrawn.
type DropPendingAct struct {
	ID string `cbor:"1,keyasint"`
}

// Kind implements Body.
func (RequireConfirmations) Kind() Kind { return KindRequireConfirmations }
func (PutPendingAct) Kind() Kind        { return KindPutPendingAct }
func (ConfirmPendingAct) Kind() Kind    { return KindConfirmPendingAct }
func (DropPendingAct) Kind() Kind       { return KindDropPendingAct }
func (ConfirmAdmissions) Kind() Kind    { return KindConfirmAdmissions }

const tablePendingActs = "pending-acts"

func (a *PendingAct) primary() []byte { return name1(nil, a.Request.ID) }

func (v *view) pendingAct(id string) *PendingAct {
	return first[PendingAct](v, tablePendingActs, id)
}

// ConfirmationsRequired reports whether acts that cannot be undone wait for a second operator.
func (s *State) ConfirmationsRequired() bool { return s.Region() != nil && s.Region().Confirmations }

// AdmissionsConfirmed reports whether admitting a node or a region waits for a second operator too.
func (s *State) AdmissionsConfirmed() bool { return s.Region() != nil && s.Region().Admissions }

// PendingAct returns an act that waits, nil if there is none of that id.
func (s *State) PendingAct(id string) *PendingAct { return s.pendingAct(id) }

// PendingActs yields the waiting acts, ordered by id, including expired ones.
func (s *State) PendingActs() iter.Seq[*PendingAct] {
	return from[PendingAct](&s.view, tablePendingActs, indexID, nil)
}

func (*RequireConfirmations) check() error { return nil }

func (*ConfirmAdmissions) check() error { return nil }

func (c *PutPendingAct) check() error {
	a := &c.Act
	return errors.Join(checkName("act", a.ID, maxID), checkName("method", a.Method, maxID), checkName("action", a.Action, maxID),
		checkName("path", a.Path, maxARN), checkLength("length of who asks", len(a.RequestedBy), maxARN), checkBytes("request", a.Body, 0, maxActBody))
}

func (c *ConfirmPendingAct) check() error {
	return errors.Join(checkName("act", c.ID, maxID), checkName("access key id", c.AccessKeyID, maxID), checkName("who confirms", c.By, maxARN))
}

func (c *DropPendingAct) check() error { return checkName("act", c.ID, maxID) }

// applyRequireConfirmations requires two operators. With fewer, nobody could confirm anything, not even the end of the rule.
func applyRequireConfirmations(t *tx, c *RequireConfirmations) outcome {
	one, two := "", false
	for k := range from[OperatorKey](&t.view, tableOperatorKeys, indexID, nil) {
		two = two || one != "" && one != k.AccessKey.Principal
		one = k.AccessKey.Principal
	}
	if c.Required && !two {
		return conflict("there are fewer than two named operators")
	}
	r := t.regionRow()
	r.Confirmations, r.Admissions = c.Required, c.Required && r.Admissions
	return done()
}

func applyConfirmAdmissions(t *tx, _ *ConfirmAdmissions) outcome {
	out := applyRequireConfirmations(t, &RequireConfirmations{Required: true})
	if out.ok() {
		t.regionRow().Admissions = true
	}
	return out
}

func applyPutPendingAct(t *tx, c *PutPendingAct) outcome {
	n := 0
	for old := range from[PendingAct](&t.view, tablePendingActs, indexID, nil) {
		if t.now-old.RequestedAt > PendingActLife {
			t.remove(tablePendingActs, old)
			continue
		}
		n++
	}
	switch {
	case t.pendingAct(c.Act.ID) != nil:
		return stale("the id is taken")
	case n >= maxPendingActs:
		return conflict("too many acts wait for a second operator")
	}
	t.put(tablePendingActs, &PendingAct{Request: c.Act, RequestedAt: t.now})
	return done()
}

func applyConfirmPendingAct(t *tx, c *ConfirmPendingAct) outcome {
	a, k := t.pendingAct(c.ID), t.operatorKey(c.AccessKeyID)
	switch {
	case a == nil || t.now-a.RequestedAt > PendingActLife:
		return conflict("no such act waits")
	case k == nil:
		return conflict("only a named operator confirms")
	case a.Request.RequestedBy == c.By:
		return conflict("who has asked for an act does not confirm it")
	case k.AccessKey.CreatedAt >= a.RequestedAt:
		return conflict("the operator's access key was made after the act was asked for")
	}
	name := strings.TrimPrefix(k.AccessKey.Principal, OperatorPrefix)
	if a.ConfirmedBy != "" && a.ConfirmedBy != name {
		return conflict("another operator has confirmed the act")
	}
	with := *a
	with.ConfirmedBy = name
	t.put(tablePendingActs, &with)
	return done()
}

func applyDropPendingAct(t *tx, c *DropPendingAct) outcome {
	a := t.pendingAct(c.ID)
	if a == nil {
		return conflict("no such act waits")
	}
	t.remove(tablePendingActs, a)
	return done()
}
