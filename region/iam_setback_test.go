package region

import (
	"errors"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
)

// Sessions that were made in a false future end when region time is set back, and do not become valid when time gets there.
func TestSessionsOfAFalseFuture(t *testing.T) {
	l := newClockLab(t)
	issue := func() (id, token string) {
		t.Helper()
		st, err := l.service.View(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		now := l.service.Now()
		cred, _, err := l.service.SealSession(t.Context(), st, &Session{
			Kind: PrincipalRoot, Account: labAccount, Principal: RootPrincipal, Parent: "AKIAIOSFODNN7EXAMPLE", Issued: now, Expires: now.Add(maxSession),
		})
		if err != nil {
			t.Fatal(err)
		}
		return cred.AccessKeyID, cred.SessionToken
	}
	valid := func(id, token string) bool {
		t.Helper()
		st, err := l.service.View(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		s, secret, err := l.service.OpenSession(t.Context(), st, id, token)
		if err != nil && !errors.Is(err, ErrSessionToken) {
			t.Fatal(err)
		}
		secret.Wipe()
		return err == nil && !s.Ended(st)
	}
	before, beforeToken := issue()
	l.jump(20 * time.Hour)
	ahead, aheadToken := issue()
	if err := l.service.ProposeSetup(t.Context(), &fsm.TermStart{Node: "clock"}); err != nil || !valid(ahead, aheadToken) {
		t.Fatalf("a session of now: %v", err)
	}
	l.jump(-20 * time.Hour)
	if err := l.service.ProposeSetup(t.Context(), &fsm.TermStart{Node: "clock"}); !errors.Is(err, cluster.ErrTimeAhead) {
		t.Fatalf("a change while region time is ahead: %v", err)
	}
	to, _ := l.node.Clocks()
	if err := l.service.ProposeSetup(t.Context(), &fsm.SetBackTime{To: to.UnixMilli()}); err != nil {
		t.Fatal(err)
	}
	if !valid(before, beforeToken) || valid(ahead, aheadToken) {
		t.Error("after region time was set back")
	}
	l.pass(21 * time.Hour)
	after, afterToken := issue()
	if !valid(before, beforeToken) || valid(ahead, aheadToken) || !valid(after, afterToken) {
		t.Error("when time has got to the false future")
	}
}
