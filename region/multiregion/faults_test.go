package multiregion

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/link"
)

// faults makes one call of all that two engines depend on fail: the one whose turn it is.
type faults struct {
	turn int // 1 for the next call, 0 for none
	how  fault
}

// fault is how a call fails.
type fault int

const (
	refused fault = iota // it has no effect
	unknown              // it has its effect, and the caller does not learn that
	garbled              // the caller gets half of the answer
	stale                // the state machine refuses a command that is late
)

func (f fault) String() string { return [...]string{"refused", "unknown", "garbled", "stale"}[f] }

var errPlanted = errors.New("a planted failure")

// now reports whether this is the call that fails, if it can fail in one of these ways.
func (f *faults) now(how ...fault) bool {
	if f.turn == 0 || !slices.Contains(how, f.how) {
		return false
	}
	f.turn--
	return f.turn == 0
}

// faultyCluster is a region's cluster, some of whose calls fail.
type faultyCluster struct {
	Cluster
	*faults
}

func (c faultyCluster) View(ctx context.Context) (*fsm.State, error) {
	if c.now(refused) {
		return nil, errPlanted
	}
	return c.Cluster.View(ctx)
}

func (c faultyCluster) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	switch {
	case c.now(refused):
		return fsm.Result{}, errPlanted
	case c.now(stale):
		return fsm.Result{Code: fsm.Stale}, nil
	case c.now(unknown):
		_, err := c.Cluster.Propose(ctx, cmd)
		return fsm.Result{}, errors.Join(errPlanted, err)
	}
	return c.Cluster.Propose(ctx, cmd)
}

// faultyLink is a link, some of whose calls fail.
type faultyLink struct {
	link.Link
	*faults
}

func (l faultyLink) Call(ctx context.Context, region string, b []byte) ([]byte, error) {
	if l.now(refused) {
		return nil, link.ErrUnreachable
	}
	a, err := l.Link.Call(ctx, region, b)
	switch {
	case err == nil && l.now(garbled):
		return a[:len(a)/2], nil
	case err == nil && l.now(unknown):
		return nil, link.ErrUnreachable
	}
	return a, err
}

// faultyMaterials hand out and take in, and fail now and then.
type faultyMaterials struct {
	fakeMaterials
	*faults
}

func (m *faultyMaterials) HandOut(ctx context.Context, st *fsm.State, to *fsm.OtherRegion, nonce []byte, wanted []Wanted, shared bool) (*Bundle, error) {
	if m.now(refused) {
		return nil, errPlanted
	}
	b, err := m.fakeMaterials.HandOut(ctx, st, to, nonce, wanted, shared)
	if m.now(garbled) { // it has lost half of its materials
		b.Items = b.Items[:len(b.Items)/2]
	}
	return b, err
}

func (m *faultyMaterials) TakeIn(ctx context.Context, st *fsm.State, from *fsm.OtherRegion, nonce []byte, b *Bundle) ([]Taken, error) {
	if m.now(refused) {
		return nil, errPlanted
	}
	taken, err := m.fakeMaterials.TakeIn(ctx, st, from, nonce, b)
	if m.now(garbled) && len(taken) > 0 {
		taken[len(taken)-1] = Taken{Err: errPlanted}
	}
	return taken, err
}

// TestEveryFailureIsPassedOn makes each call fail in turn while a region takes over what another one has changed. It says so, and the next round
// takes over what is left: in the end both know the same.
func TestEveryFailureIsPassedOn(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	const n = 3
	for _, all := range []bool{true, false} {
		for _, how := range []fault{refused, unknown, garbled, stale} {
			for turn := 1; ; turn++ {
				l, e := newTwins(t, n)
				there := l.twin.cfg.Cluster.(*scaleLab)
				f := &faults{how: how}
				m := &faultyMaterials{faults: f}
				for _, side := range []*Engine{e, l.twin} {
					side.cfg.Cluster, side.cfg.Link, side.cfg.Materials = faultyCluster{side.cfg.Cluster, f}, faultyLink{side.cfg.Link, f}, m
					side.cfg.Every = time.Nanosecond // what failed is tried again at once
				}
				if err := e.Pull(t.Context(), regionThere, true); err != nil {
					t.Fatal(err)
				}
				rotateAll(there)
				f.turn = turn
				err := e.Pull(t.Context(), regionThere, all)
				if f.turn > 0 { // every call has had its turn
					if err != nil || turn < 3 {
						t.Errorf("%s, %t: after %d calls, %v", how, all, turn-1, err)
					}
					break
				}
				if err == nil && how != stale { // what was late is only tried again
					t.Errorf("%s, %t: nothing is said of the failure of call %d", how, all, turn)
				}
				for range 2 {
					// Keys that were left out for want of their material are found by a comparison.
					if err = e.Pull(t.Context(), regionThere, all || how == garbled); err == nil {
						break
					}
				}
				if err != nil || !e.peer(regionThere).caughtUp(time.Now()) {
					t.Fatalf("%s, %t: after the failure of call %d: %v", how, all, turn, err)
				}
				if !slices.Equal(digest(l.State(), regionThere), digest(there.State(), l.name)) {
					t.Errorf("%s, %t: the regions do not know the same after the failure of call %d", how, all, turn)
				}
				for k := range l.State().SetChanges(0, fsm.KeyRef{}) {
					if len(k.Materials) != 2 || len(k.Materials[1].Blob) == 0 {
						t.Errorf("%s, %t: key %s lacks material after the failure of call %d", how, all, k.ID, turn)
					}
				}
				if s := e.Status(); s[len(s)-1].Region != regionThere || s[len(s)-1].Missing != 0 || s[len(s)-1].Position == 0 {
					t.Errorf("%s, %t: after the failure of call %d: %+v", how, all, turn, s)
				}
			}
		}
	}
}

// rotateAll gives each key of a region another material, of which its twin does not know.
func rotateAll(there *scaleLab) {
	for k := range there.State().SetChanges(0, fsm.KeyRef{}) {
		d := *there.State().Doc(k)
		d.Version.Index++
		d.Materials = append(slices.Clone(d.Materials), fsm.Material{ID: []byte{2}, State: fsm.MaterialNonCurrent})
		for i := range d.Materials {
			d.Materials[i].Domain, d.Materials[i].Blob = 1, make([]byte, 80)
		}
		there.propose(&fsm.SyncKeys{Region: "ap-southeast-2", Incarnation: 1, Docs: []fsm.KeyDoc{d}})
	}
}
