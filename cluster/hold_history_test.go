package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// gateUser is a proposal, or a hold if it has an ID.
type gateUser struct {
	id      HoldID
	keys    []string
	leave   context.CancelFunc
	ended   chan struct{} // its wait has
	release func()        // nil if it was refused
	since   time.Time
}

// inside reports whether it has its keys now.
func (u *gateUser) inside() bool {
	select {
	case <-u.ended:
		return u.release != nil && (u.id == HoldID{} || time.Since(u.since) < maxHold)
	default:
		return false
	}
}

func (u *gateUser) enter(ctx context.Context, g *gates) {
	defer close(u.ended)
	if u.id == (HoldID{}) {
		u.release, _ = g.share(ctx, Gate{Keys: u.keys})
	} else if g.hold(ctx, u.id, u.keys) == nil {
		u.release = func() { g.release(u.id) }
	}
	u.since = time.Now()
}

// end cancels the wait, and gives back what it has got nevertheless.
func (u *gateUser) end() {
	u.leave()
	<-u.ended
	if u.release != nil {
		u.release()
	}
}

// TestGateHistories: a hold has its keys alone, and whoever leaves, also between two keys or at the
// moment of the grant, leaves no lock behind.
func TestGateHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 100, func(t *testing.T, random *rand.Rand) {
		g := newGates()
		var users []*gateUser
		for step := range byte(60) {
			switch event := random.IntN(6); {
			case event < 3:
				ctx, leave := context.WithCancel(t.Context())
				u := &gateUser{id: testutil.OneOf(random, HoldID{}, HoldID{step + 1}), leave: leave, ended: make(chan struct{})}
				for range 1 + random.IntN(3) {
					u.keys = append(u.keys, testutil.OneOf(random, "a", "b", "c"))
				}
				t.Logf("hold %d wants %v", u.id[0], u.keys)
				users = append(users, u)
				go u.enter(ctx, g)
			case event < 5 && len(users) > 0:
				i := random.IntN(len(users))
				t.Logf("hold %d of %v ends", users[i].id[0], users[i].keys)
				users[random.IntN(len(users))].leave()
				users[i].end()
				users = slices.Delete(users, i, i+1)
			default:
				time.Sleep(time.Duration(random.IntN(4)) * time.Second)
			}
			synctest.Wait()
			for _, u := range users {
				for _, other := range users {
					overlap := slices.ContainsFunc(u.keys, func(key string) bool { return slices.Contains(other.keys, key) })
					if u != other && u.id != (HoldID{}) && u.inside() && other.inside() && overlap {
						t.Fatalf("hold %d has %v while another has %v, want it alone", u.id[0], u.keys, other.keys)
					}
				}
			}
		}
		for _, u := range users {
			u.end()
		}
		if len(g.locks) > 0 || len(g.holds) > 0 {
			t.Errorf("in the end there are %d locks and %d holds, want none", len(g.locks), len(g.holds))
		}
	})
}
