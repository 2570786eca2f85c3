package authn

import (
	"testing"
	"time"

	"github.com/trentkms/trent/region"
)

// TestSweep: expired sessions leave the caches, and others stay.
func TestSweep(t *testing.T) {
	c, now := newSessionCache(), time.Now()
	expired, valid := sessionID{1}, sessionID{2}
	for id, left := range map[sessionID]time.Duration{expired: 0, valid: time.Second} {
		s := &region.Session{Expires: now.Add(left)}
		c.opened.Put("account", id, s)
		c.callers.Put("account", id, sessionCaller{caller: &region.Caller{Session: s}})
	}
	c.callers.Put("account", sessionID{3}, sessionCaller{caller: &region.Caller{}}) // a user's login
	c.sweep(now)
	for id, want := range map[sessionID]bool{expired: false, valid: true} {
		_, opened := c.opened.Get(id)
		if _, caller := c.callers.Get(id); opened != want || caller != want {
			t.Errorf("after sweep, session %d is kept: %v, its caller: %v; want %v", id[0], opened, caller, want)
		}
	}
}
