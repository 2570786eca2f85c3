package multiregion

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
)

// plainIdentities moves identities without cryptography, and fails now and then. Secrets are sealed for the other region by a changed first byte.
type plainIdentities struct{ *faults }

func (i plainIdentities) HandOutSecrets(_ context.Context, st *fsm.State, to *fsm.OtherRegion, keys []fsm.AccessKey) (key []byte, sealed [][]byte, err error) {
	if i.now(refused) {
		return nil, nil, errPlanted
	}
	for _, k := range keys {
		sealed = append(sealed, append([]byte(to.Name), st.AccessKey(k.ID).Secret...))
	}
	return []byte("for " + to.Name), sealed, nil
}

func (i plainIdentities) TakeInSecrets(_ context.Context, st *fsm.State, key []byte, sealed [][]byte, keys []fsm.AccessKey) error {
	if i.now(refused) || string(key) != "for "+st.Region().Name {
		return errPlanted
	}
	for at := range keys {
		keys[at].Domain, keys[at].Secret = 1, bytes.TrimPrefix(sealed[at], []byte(st.Region().Name))
	}
	return nil
}

func (i plainIdentities) SignIdentities(_ context.Context, st *fsm.State, to *fsm.OtherRegion, nonce, told []byte) ([]byte, error) {
	if i.now(refused) {
		return nil, errPlanted
	}
	return slices.Concat([]byte(st.Region().Name+" to "+to.Name), nonce, told), nil
}

func (i plainIdentities) VerifyIdentities(st *fsm.State, from *fsm.OtherRegion, nonce, told, signature []byte) error {
	if i.now(refused) || !bytes.Equal(signature, slices.Concat([]byte(from.Name+" to "+st.Region().Name), nonce, told)) {
		return errors.New("the signature is not the region's")
	}
	return nil
}

func (plainIdentities) OperatorAccount(*fsm.State) string { return account }

// newHome returns a region that is the home of another one's identities, with more of them than fit into one answer, and the engine of the other one.
func newHome(t *testing.T) (home, here *scaleLab, e *Engine, f *faults) {
	t.Helper()
	here, e = newTwins(t, 0)
	home, f = here.twin.cfg.Cluster.(*scaleLab), &faults{}
	for _, side := range []*Engine{e, here.twin} {
		side.cfg.Cluster, side.cfg.Link, side.cfg.Identities = faultyCluster{side.cfg.Cluster, f}, faultyLink{side.cfg.Link, f}, plainIdentities{f}
		side.cfg.Every = time.Nanosecond
	}
	home.propose(&fsm.AllowFollower{Region: here.name, Allow: true})
	for i := range 6 {
		home.propose(&fsm.PutManagedPolicy{Policy: fsm.ManagedPolicy{
			Account: account, ID: fmt.Sprintf("ANPA%017d", i), Name: fmt.Sprint("p", i), Path: "/", Default: 1, Last: 1,
			Versions: []fsm.PolicyVersion{{Number: 1, Document: strings.Repeat("x", 30_000)}},
		}})
	}
	for i := range 3 {
		home.putUser(i)
	}
	return home, here, e, f
}

// putUser makes a user with an access key.
func (l *scaleLab) putUser(i int) {
	l.tb.Helper()
	id := fmt.Sprintf("AIDA%017d", i)
	l.propose(&fsm.PutIdentity{Identity: fsm.Identity{Account: account, Type: fsm.IdentityUser, ID: id, Name: fmt.Sprint("u", i), Path: "/"}})
	l.propose(&fsm.PutAccessKey{AccessKey: fsm.AccessKey{ID: fmt.Sprintf("AKIA%016d", i), Account: account, Principal: id, Domain: 1, Secret: []byte(id), Active: true}})
}

// adopt makes the home's identities this region's; change may change what is taken over.
func (l *scaleLab) adopt(e *Engine, change func([]*fsm.SyncIdentities)) {
	l.tb.Helper()
	parts, err := e.Identities(l.tb.Context(), regionThere, false)
	if err != nil || len(parts) < 2 {
		l.tb.Fatalf("%d parts, %v", len(parts), err)
	}
	change(parts)
	for _, c := range parts[:len(parts)-1] {
		l.propose(c)
	}
	l.propose(&fsm.AdoptHome{Sync: *parts[len(parts)-1], Replace: true})
}

// sameIdentities reports whether a region has the home's identities, secrets included.
func sameIdentities(here, home *scaleLab) bool {
	for k := range home.State().AccessKeysOf(account, fmt.Sprintf("AIDA%017d", 9)) {
		if mine := here.State().AccessKey(k.ID); mine == nil || !bytes.Equal(mine.Secret, k.Secret) {
			return false
		}
	}
	return here.State().IdentityDigest() == home.State().IdentityDigest()
}

// TestHomeIsFollowed: each call fails in turn while a region takes over what its home has changed. It says so, and the next round takes over what
// is left.
func TestHomeIsFollowed(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	for _, check := range []bool{false, true} {
		for _, how := range []fault{refused, unknown, garbled, stale} {
			for turn := 1; ; turn++ {
				home, here, e, f := newHome(t)
				here.adopt(e, func([]*fsm.SyncIdentities) {})
				if !sameIdentities(here, home) {
					t.Fatal("what was adopted is not what the home has")
				}
				home.putUser(9)
				home.propose(&fsm.DeleteManagedPolicy{ID: fmt.Sprintf("ANPA%017d", 3), Was: home.State().ManagedPolicy(fmt.Sprintf("ANPA%017d", 3)).Version})
				f.turn, f.how = turn, how
				err := e.PullIdentities(t.Context(), check)
				if f.turn > 0 {
					if err != nil || turn < 2 || !sameIdentities(here, home) {
						t.Errorf("%s: after %d calls, %v", how, turn-1, err)
					}
					break
				}
				if err == nil && how != stale {
					t.Errorf("%s: nothing is said of the failure of call %d", how, turn)
				}
				for range 2 {
					err = e.PullIdentities(t.Context(), check)
				}
				if err != nil || !sameIdentities(here, home) {
					t.Errorf("%s: after the failure of call %d the region has other identities than its home: %v", how, turn, err)
				}
			}
		}
	}
}

// TestIdentitiesAreCompared: what a region lacks without knowing it is found by a comparison, and by nothing else.
func TestIdentitiesAreCompared(t *testing.T) {
	home, here, e, _ := newHome(t)
	here.adopt(e, func(parts []*fsm.SyncIdentities) { parts[0].Rows.Policies = parts[0].Rows.Policies[1:] })
	if err := e.PullIdentities(t.Context(), false); err != nil || sameIdentities(here, home) {
		t.Errorf("without a comparison: %v", err)
	}
	if err := e.PullIdentities(t.Context(), true); err != nil || !sameIdentities(here, home) {
		t.Errorf("after a comparison they differ: %v", err)
	}
	calls, _ := here.round(func() error { return e.PullIdentities(t.Context(), true) })
	if calls != 1 {
		t.Errorf("a comparison of what is the same takes %d calls", calls)
	}
}

// TestProfilesAreWithheld: a region that cannot read instance profiles gets all the rest, and its digest is the home's.
func TestProfilesAreWithheld(t *testing.T) {
	home, here, e, _ := newHome(t)
	here.adopt(e, func([]*fsm.SyncIdentities) {})
	role := fsm.Identity{Account: account, Type: fsm.IdentityRole, ID: "AROA1", Name: "r", Path: "/", Trust: "{}", MaxSession: 3600}
	home.propose(&fsm.PutIdentity{Identity: role})
	plain, whole := home.State().IdentityDigest(), home.State().CredentialDigest()
	profile := fsm.Identity{Account: account, Type: fsm.IdentityProfile, ID: "AIPA1", Name: "p", Path: "/", Groups: []string{role.ID}}
	home.propose(&fsm.PutIdentity{Identity: profile})
	st := home.State()
	if st.IdentityDigest() != plain || st.CredentialDigest() == whole {
		t.Error("an instance profile must change the digest of newer regions, and only that")
	}
	for reads, want := range map[bool]int{false: 1, true: 2} {
		var rows fsm.IdentityRows
		if gather(st, st.Identity(role.ID).Version-1, 0, reads, &rows); len(rows.Identities) != want {
			t.Errorf("gather with profiles %t takes %d identities, want %d", reads, len(rows.Identities), want)
		}
	}
	if err := e.PullIdentities(t.Context(), true); err != nil || !sameIdentities(here, home) {
		t.Errorf("PullIdentities = %v, want the home's identities", err)
	}
	if reads, has := here.State().FeatureLevel() >= fsm.LevelProfiles, here.State().Identity(profile.ID) != nil; has != reads {
		t.Errorf("the region can read instance profiles: %t; it has one: %t", reads, has)
	}
}
