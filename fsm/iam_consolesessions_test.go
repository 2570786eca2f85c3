package fsm

import (
	"strconv"
	"testing"

	"github.com/hashicorp/raft"
)

func TestConsoleSessions(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	const far = 4_000_000_000_000
	l.ok(&PutConsoleSession{ConsoleSession{account1, "expired", 1}})
	for i := range MaxConsoleSessions {
		l.ok(&PutConsoleSession{ConsoleSession{account1, strconv.Itoa(i), far}})
	}
	if s := l.state().ConsoleSession(account1, "expired"); s != nil {
		t.Errorf("ConsoleSession(expired) = %+v, want it removed", s)
	}
	more := &PutConsoleSession{ConsoleSession{account1, "more", far}}
	l.refused(more, l.state().now, Conflict, "the account has too many console sessions")
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
	l.ok(&DeleteConsoleSession{account1, "7"})
	l.ok(&DeleteConsoleSession{account1, "7"})
	l.ok(&DeleteConsoleSession{"999999999999", "8"})
	if revoked, other := l.state().ConsoleSession(account1, "7"), l.state().ConsoleSession(account1, "8"); revoked != nil || other == nil {
		t.Errorf("after revoking session 7, it is %+v and session 8 is %+v; want only 8", revoked, other)
	}
	l.ok(more)
	restored, err := Reincarnate(l.state(), Reincarnation{ClusterID: "new", Server: raft.Server{ID: "node"}})
	if err != nil || restored.ConsoleSession(account1, "8") != nil {
		t.Errorf("Reincarnate = %v, or it keeps a session; want none kept", err)
	}
}

func TestConsoleSessionsAreShared(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	session := func(id string) *PutConsoleSession {
		return &PutConsoleSession{ConsoleSession{account1, id, 4_000_000_000_000}}
	}
	for i := range MaxConsoleSessions * 4 / 5 {
		l.ok(session("loud:" + strconv.Itoa(i)))
	}
	l.refused(session("loud:more"), l.state().now, Conflict, "the principal has too many console sessions")
	l.ok(session("louder:1"))
	l.ok(session("lou:1"))
}
