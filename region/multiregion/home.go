package multiregion

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/trentkms/trent/fsm"
)

// What a home does for the regions that follow it.

// held is a state that one region receives in parts.
type held struct {
	st    *fsm.State
	since time.Time
}

// hold keeps the state for the next part.
func (e *Engine) hold(region string, st *fsm.State) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.held[region] = held{st, time.Now()}
}

// heldFor returns the state that a region is receiving. If that is not the one at this index, or too old, it returns nil and drops the
// state.
func (e *Engine) heldFor(region string, index uint64) *fsm.State {
	e.mu.Lock()
	defer e.mu.Unlock()
	h, ok := e.held[region]
	if !ok || time.Since(h.since) > holdFor || h.st.Index() != index {
		delete(e.held, region)
		return nil
	}
	return h.st
}

// letGo drops the state that a region was receiving.
func (e *Engine) letGo(region string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.held, region)
}

// letGoAll drops all states that regions were receiving.
func (e *Engine) letGoAll() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.held)
}

// sweepHeld drops the states of regions that have stopped asking.
func (e *Engine) sweepHeld(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.held, func(_ string, h held) bool { return now.Sub(h.since) > holdFor })
}

// follows takes over what a region says about the home of its identities, and returns the state with that. From there on this region can tell what
// has changed: of an earlier state it would tell everything once more.
func (e *Engine) follows(ctx context.Context, st *fsm.State, from string, r *request) (*fsm.State, error) {
	o := st.OtherRegion(from)
	following := r.Home == st.Region().Name
	if adopting := e.adopts(from, following, r.Kind == kindIdentities && !r.Look); adopting && (o.Follows || r.Kind == kindIdentities) {
		following = true
	}
	if following == o.Follows || following && (st.Home() != nil || !o.Allowed) {
		return st, nil
	}
	if err := e.propose(ctx, &fsm.PutFollower{Region: from, Incarnation: r.Incarnation, Follows: following}); err != nil {
		return nil, errors.New("the region cannot write now")
	}
	return e.admit(ctx, from, r.Incarnation)
}

// adopts reports whether a region is about to follow this one. Until it does, its other requests name another home. If these ended its
// following, two regions could adopt each other.
func (e *Engine) adopts(region string, follows, asks bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case follows:
		delete(e.adopting, region)
	case asks:
		e.adopting[region] = time.Now()
	}
	at, ok := e.adopting[region]
	return ok && time.Since(at) < adoptFor
}

// tellIdentities answers with what has changed after a position, or with everything.
func (e *Engine) tellIdentities(ctx context.Context, st *fsm.State, from string, r *request) (*answer, error) {
	if h := st.Home(); h != nil {
		return nil, fmt.Errorf("the identities of region %s are managed in region %s: use that one as the home", st.Region().Name, h.Name)
	}
	if !st.OtherRegion(from).Allowed {
		return nil, fmt.Errorf("region %s has not shared its identities with region %s: its operator allows that with 'trent operator region share %s'", st.Region().Name, from, from)
	}
	if e.cfg.Identities == nil || len(r.Nonce) != nonceSize {
		return nil, errors.New("a request out of bounds")
	}
	after, offset := r.Position, uint64(0)
	if r.Full || r.PositionIn != st.Region().Incarnation() || !st.IdentitiesSince(after) {
		after = 0
	}
	if r.Cursor != nil {
		if len(r.Cursor) != 24 {
			return nil, errors.New("unreadable cursor")
		}
		if st = e.heldFor(from, binary.BigEndian.Uint64(r.Cursor)); st == nil {
			return nil, errors.New("the state that was being sent in parts is gone; ask again from the beginning")
		}
		after, offset = binary.BigEndian.Uint64(r.Cursor[8:]), binary.BigEndian.Uint64(r.Cursor[16:])
	}
	t := &told{Position: st.Index(), Full: after == 0, Operator: e.cfg.Identities.OperatorAccount(st)}
	next := gather(st, after, offset, r.Credentials, &t.Rows)
	a := &answer{}
	if next > 0 {
		e.hold(from, st)
		a.Next = binary.BigEndian.AppendUint64(nil, st.Index())
		a.Next = binary.BigEndian.AppendUint64(a.Next, after)
		a.Next = binary.BigEndian.AppendUint64(a.Next, next)
	} else {
		e.letGo(from)
		if r.Digest {
			sum := st.IdentityDigest()
			if r.Credentials {
				sum = st.CredentialDigest()
			}
			t.Digest = sum[:]
		}
	}
	sign := !t.Rows.Empty() || t.Full || r.Sign || st.FollowersAt() > after
	return a, e.sealTold(ctx, st, from, r.Nonce, sign, t, a)
}

// gather takes rows until a part is full. It returns where the next part begins, 0 at the end. A region
// that cannot read instance profiles gets none: it would refuse all the rest with them.
func gather(st *fsm.State, after, offset uint64, profiles bool, rows *fsm.IdentityRows) (next uint64) {
	size, n := 0, uint64(0)
	for row := range st.IdentityChanges(after) {
		if n++; n <= offset || !profiles && fsm.IsProfile(row) {
			continue
		}
		if size >= toldBytes || rows.Len() >= toldRows {
			return n - 1
		}
		rows.Add(row)
		size += rowSize(row)
	}
	return 0
}

// rowSize is the approximate size of a row in bytes.
func rowSize(row any) int {
	n := 256
	switch row := row.(type) {
	case *fsm.ManagedPolicy:
		for i := range row.Versions {
			n += len(row.Versions[i].Document) + 32
		}
		n += len(row.Description) + 512*len(row.Tags)
	case *fsm.Identity:
		for i := range row.Inline {
			n += len(row.Inline[i].Document) + 128
		}
		for i := range row.Credentials {
			n += len(row.Credentials[i].Public) + 128
		}
		n += len(row.Trust) + len(row.Description) + 512*len(row.Tags) + 64*len(row.Attached) + 128*len(row.TrustPrincipals)
	case *fsm.OIDCProvider:
		n += len(row.Keys) + 256*len(row.ClientIDs) + 512*len(row.Tags)
	}
	return n
}

// sealTold wraps the secrets and signs the answer. If nothing is new it signs only on request, since the other region asks every second.
func (e *Engine) sealTold(ctx context.Context, st *fsm.State, from string, nonce []byte, sign bool, t *told, a *answer) error {
	err := func() (err error) {
		o := st.OtherRegion(from)
		if len(t.Rows.AccessKeys) > 0 {
			if t.Key, t.Secrets, err = e.cfg.Identities.HandOutSecrets(ctx, st, o, t.Rows.AccessKeys); err != nil {
				return err
			}
		}
		if sign {
			t.Followers = st.Followers()
		}
		if a.Told, err = encode(t); err == nil && sign {
			a.Signature, err = e.cfg.Identities.SignIdentities(ctx, st, o, nonce, a.Told)
		}
		return err
	}()
	if err != nil || sign { // an answer without a signature needs no HSM, and says nothing of it
		e.report(ctx, "identities: cannot send them to a follower region", from, err)
	}
	if err != nil {
		return errors.New("the region cannot send its identities now")
	}
	return nil
}

// decide serves a request for a decision about identities.
func (e *Engine) decide(ctx context.Context, st *fsm.State, from string, r *request) (*answer, error) {
	if st.Home() != nil || e.cfg.Decide == nil {
		return nil, errors.New("the region is not the home of identities")
	}
	if !st.OtherRegion(from).Allowed {
		return nil, fmt.Errorf("region %s may not have the identities of this one", from)
	}
	reply, err := e.cfg.Decide(ctx, from, r.Question)
	if err != nil {
		return nil, err
	}
	return &answer{Reply: reply, Position: e.cfg.Cluster.State().IdentitiesChangedAt()}, nil
}
