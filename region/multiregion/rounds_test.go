package multiregion

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
)

// putKeys gives a region the key pairs under which its twin knows it.
func (l *scaleLab) putKeys() {
	l.tb.Helper()
	pair := fsm.RegionPair{Public: []byte{1}, Blob: make([]byte, 80)}
	l.propose(&fsm.PutRegionKeys{Keys: fsm.RegionKeys{Domain: 1, Transport: pair, Mechanism: 4, Signing: pair}})
}

// plainSessions moves session keys without cryptography, and fails now and then.
type plainSessions struct{ *faults }

func (s plainSessions) KeepSessionKeys(context.Context, *fsm.State) error { return errPlanted }

func (s plainSessions) HandOutSessionKeys(_ context.Context, st *fsm.State, _ *fsm.OtherRegion, nonce []byte) (*SessionBundle, error) {
	if s.now(refused) {
		return nil, errPlanted
	}
	b := &SessionBundle{Signature: nonce}
	for _, k := range st.OwnSessionKeys() {
		b.Items = append(b.Items, SessionItem{ID: k.ID, CreatedAt: k.CreatedAt, UseFrom: k.UseFrom, Until: k.Until, Wrapped: k.Blob})
	}
	return b, nil
}

func (s plainSessions) TakeInSessionKeys(_ context.Context, _ *fsm.State, from *fsm.OtherRegion, nonce []byte, b *SessionBundle) (keys []fsm.SessionKey, err error) {
	if s.now(refused) || !bytes.Equal(b.Signature, nonce) {
		return nil, errPlanted
	}
	for _, i := range b.Items {
		keys = append(keys, fsm.SessionKey{ID: i.ID, Incarnation: from.Incarnation, Domain: 1, Blob: i.Wrapped, CreatedAt: i.CreatedAt, UseFrom: i.UseFrom, Until: i.Until})
	}
	return keys, nil
}

// TestSessionKeysAreTaken: each call fails in turn while a region takes over the session keys of another one. Once it has them it does not ask again.
func TestSessionKeysAreTaken(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	for _, how := range []fault{refused, unknown, garbled} {
		for turn := 1; ; turn++ {
			here, e := newTwins(t, 0)
			there, f := here.twin.cfg.Cluster.(*scaleLab), &faults{how: how}
			for _, side := range []*Engine{e, here.twin} {
				side.cfg.Cluster, side.cfg.Link, side.cfg.Sessions = faultyCluster{side.cfg.Cluster, f}, faultyLink{side.cfg.Link, f}, plainSessions{f}
				side.cfg.Every = time.Nanosecond
			}
			there.putKeys()
			st := there.State()
			there.propose(&fsm.PutSessionKey{Key: fsm.SessionKey{
				ID: make([]byte, 16), Incarnation: st.Region().Incarnation(), Domain: 1, Blob: make([]byte, 80), CreatedAt: st.Now(), UseFrom: st.Now(),
			}})
			take := func() error {
				if err := e.Pull(t.Context(), regionThere, true); err != nil { // its answer tells that there is a key
					return err
				}
				return e.takeSessions(t.Context(), regionThere)
			}
			has := func() bool {
				return fsm.SessionKeysDigest(here.State().OtherRegion(regionThere).Sessions) == fsm.SessionKeysDigest(there.State().OwnSessionKeys())
			}
			f.turn = turn
			err := take()
			if f.turn > 0 {
				if err != nil || turn < 3 || !has() {
					t.Errorf("%s: after %d calls, %v", how, turn-1, err)
				}
				if calls, _ := here.round(func() error { return e.takeSessions(t.Context(), regionThere) }); calls != 0 {
					t.Errorf("keys that are there are asked for in %d calls", calls)
				}
				break
			}
			if err == nil {
				t.Errorf("%s: nothing is said of the failure of call %d", how, turn)
			}
			if err := take(); err != nil || !has() {
				t.Errorf("%s: after the failure of call %d: %v", how, turn, err)
			}
		}
	}
}

// plainStatements signs by a digest, and fails now and then.
type plainStatements struct{ *faults }

func (s plainStatements) SignStatements(_ context.Context, _ *fsm.State, messages [][]byte) (signatures [][]byte, err error) {
	if s.now(refused) {
		return nil, errPlanted
	}
	for _, m := range messages {
		sum := sha256.Sum256(m)
		signatures = append(signatures, sum[:])
	}
	return signatures, nil
}

func (plainStatements) VerifyStatement(_, message, signature []byte) error {
	if sum := sha256.Sum256(message); !bytes.Equal(sum[:], signature) {
		return errors.New("the signature is another one")
	}
	return nil
}

// TestLostPrimaryIsReplaced: each call fails in turn while a region takes keys over whose primary is lost, signs that and tells it. In the end one
// region leads each key, and the other one knows.
func TestLostPrimaryIsReplaced(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	const n = 3
	for _, how := range []fault{refused, unknown, garbled} {
		for turn := 1; ; turn++ {
			here, e := newTwins(t, n)
			there, f := here.twin.cfg.Cluster.(*scaleLab), &faults{how: how}
			for _, side := range []*Engine{e, here.twin} {
				side.cfg.Cluster, side.cfg.Link, side.cfg.Statements = faultyCluster{side.cfg.Cluster, f}, faultyLink{side.cfg.Link, f}, plainStatements{f}
				side.cfg.Every = time.Nanosecond
			}
			for _, l := range []*scaleLab{here, there} {
				l.putKeys()
				l.propose(&fsm.BeginSigning{})
				l.propose(&fsm.ForgetRegion{Name: "ap-southeast-2", Fence: 7})
			}
			seen := map[*Engine]*tended{e: {asked: map[string]fsm.KeyRef{}}, here.twin: {asked: map[string]fsm.KeyRef{}}}
			round := func() error {
				var errs []error
				for side, other := range map[*Engine]string{e: regionThere, here.twin: here.name} {
					errs = append(errs, side.Pull(t.Context(), other, true), side.tend(t.Context(), seen[side], true, true))
					side.background.Wait()
					_, err := side.signSince(t.Context(), side.cfg.Cluster.State(), 0)
					errs = append(errs, err, side.Pull(t.Context(), other, false))
				}
				return errors.Join(errs...)
			}
			f.turn = turn
			_ = round()
			over := f.turn > 0
			f.turn = 0
			var err error
			for range 5 {
				err = round()
			}
			if err != nil {
				t.Fatalf("%s: after the failure of call %d: %v", how, turn, err)
			}
			lead := 0
			for k := range here.State().SetChanges(0, fsm.KeyRef{}) {
				other := there.State().Key(k.Account, k.ID)
				if !k.Replica() {
					lead++
				}
				if k.Replica() == other.Replica() || k.Set.Primary != other.Set.Primary || k.Set.Version != other.Set.Version || here.State().Held(k) || k.Set.Said == nil || len(k.Set.Said.Signature) == 0 {
					t.Fatalf("%s: after the failure of call %d: %+v here, %+v there", how, turn, k.Set, other.Set)
				}
			}
			if lead != 0 && lead != n {
				t.Errorf("%s: one region leads %d of %d keys", how, lead, n)
			}
			if over {
				break
			}
		}
	}
}
