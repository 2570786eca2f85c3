package multiregion

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/trentkms/trent/fsm"
)

// Statements signs what this region says of sets, and checks what others have signed; *region.Service is it.
type Statements interface {
	// SignStatements signs messages in the region's name, one signature for each.
	SignStatements(ctx context.Context, st *fsm.State, messages [][]byte) ([][]byte, error)
	// VerifyStatement checks a signature under a region's signing key (DER SubjectPublicKeyInfo).
	VerifyStatement(signing, message, signature []byte) error
}

// signs says that the region signs what it says of sets, or does not know yet how to. In between nothing is taken over: a region that was
// restored from a state of before believes nobody meanwhile.
func (e *Engine) signs(st *fsm.State) bool {
	return e.cfg.Statements == nil || st.Signs() || st.RegionKeys() == nil || st.FeatureLevel() < fsm.LevelSignedSets
}

// beginSigning has the region sign, and then ask regions that it is federated with later, as soon as all its nodes know that.
func (e *Engine) beginSigning(ctx context.Context, st *fsm.State) error {
	switch {
	case !e.signs(st):
		return e.propose(ctx, &fsm.BeginSigning{})
	case st.Signs() && !st.Region().Asks && st.FeatureLevel() >= fsm.LevelAsking:
		return e.propose(ctx, &fsm.BeginAsking{})
	}
	return nil
}

const cannotSign = "multi-Region keys: the region cannot sign its key updates"

// signSets signs what this region has made of sets, as it changes, until ctx ends.
func (e *Engine) signSets(ctx context.Context) {
	var position uint64
	var unheard bool
	for {
		st := e.cfg.Cluster.State()
		if was := unheard; st.Unheard() != was { // what it was not sure of it signs now
			unheard, position = !was, 0
		}
		next, err := e.signSince(ctx, st, position)
		if err == nil {
			position = next
		}
		e.report(ctx, cannotSign, "", err)
		select {
		case <-ctx.Done():
			return
		case <-e.unsigned:
		}
	}
}

// signSince signs what has changed after a position, and returns up to where that was looked for.
func (e *Engine) signSince(ctx context.Context, st *fsm.State, position uint64) (uint64, error) {
	if !st.Signs() {
		return position, nil
	}
	last := st.LastSetChange()
	var part []*fsm.Key
	for k := range st.SetChanges(position, fsm.KeyRef{}) {
		if !st.Held(k) {
			continue
		}
		if part = append(part, k); len(part) == maxDocs {
			if err := e.sign(ctx, st, part); err != nil {
				return position, err
			}
			part = part[:0]
		}
	}
	return last, e.sign(ctx, st, part)
}

// sign signs how sets stand and has that recorded. What has changed meanwhile is signed when it is come upon again.
func (e *Engine) sign(ctx context.Context, st *fsm.State, keys []*fsm.Key) error {
	body := &fsm.SignSets{}
	var messages [][]byte
	for _, k := range keys {
		said, err := st.ToSign(k)
		if err != nil {
			return err
		}
		if said == nil {
			continue
		}
		message, err := said.Message(fsm.KeyRef{Account: k.Account, ID: k.ID})
		if err != nil {
			return err
		}
		messages = append(messages, message)
		body.Sets = append(body.Sets, fsm.SignedSet{Account: k.Account, ID: k.ID, Said: *said})
	}
	if len(messages) == 0 {
		return nil
	}
	signatures, err := e.cfg.Statements.SignStatements(ctx, st, messages)
	if err != nil {
		return err
	}
	for i := range signatures {
		body.Sets[i].Said.Signature = signatures[i]
	}
	slices.SortFunc(body.Sets, func(a, b fsm.SignedSet) int {
		return compareRefs(fsm.KeyRef{Account: a.Account, ID: a.ID}, fsm.KeyRef{Account: b.Account, ID: b.ID})
	})
	if err := e.propose(ctx, body); err != nil {
		return err
	}
	e.Changed()
	return nil
}

// signed returns a state in which nothing that is to be told of some keys is unsigned.
func (e *Engine) signed(ctx context.Context, st *fsm.State, refs []fsm.KeyRef) (*fsm.State, error) {
	for range syncTries {
		var held []*fsm.Key
		for _, ref := range refs {
			if k := st.Key(ref.Account, ref.ID); st.Held(k) && !slices.Contains(held, k) {
				held = append(held, k)
			}
		}
		if len(held) == 0 {
			return st, nil
		}
		err := e.sign(ctx, st, held)
		if err == nil {
			st, err = e.cfg.Cluster.View(ctx)
		}
		if err != nil {
			e.report(ctx, cannotSign, "", err)
			return nil, errors.New("the region cannot sign its key updates now")
		}
	}
	return nil, errors.New("the keys keep changing")
}

// prove returns what counts here of a region's documents: what is signed. While not all nodes of this region know signatures its state
// machine believes everybody, and takes none: then this node leaves out what is not proven.
func (e *Engine) prove(st *fsm.State, region string, incarnation uint64, docs []fsm.KeyDoc) (proven []fsm.KeyDoc) {
	for _, d := range docs {
		if e.cfg.Statements != nil {
			st.Verify(&d, e.cfg.Statements.VerifyStatement)
		}
		if st.Signs() {
			proven = append(proven, d)
			continue
		}
		if e.cfg.Statements != nil && st.Unproven(region, incarnation, &d) {
			e.peer(region).doubted.Store(true)
			continue
		}
		d.Said, d.Chain, d.Members = nil, nil, slices.Clone(d.Members)
		for j := range d.Members {
			d.Members[j].Key = nil
		}
		proven = append(proven, d)
	}
	return proven
}

// doubt is why a restored region does not take over what another one tells of a key. Its operator decides.
type doubt struct{ region, id string }

func (d *doubt) Error() string {
	return fmt.Sprintf("region %s reports a newer version of key %s that no primary known here has signed: if that region is right, trust it with "+
		"'trent operator region trust %s'", d.region, d.id, d.region)
}
