package fsm

import "testing"

// A region whose clock was a day ahead goes back: what began in the false future ends, dates stay, and a proposer that has not heard of it
// does not move time forward again.
func TestSetBackTime(t *testing.T) {
	l := newRegion(t)
	ahead := now0 + 400*day
	l.ok(newKey(account1, 1))
	ref := KeyRef{account1, keyID(1)}
	if r := l.do(&ScheduleDeletion{Key: ref, DeletionAt: ahead + 7*day, WindowDays: 7}, ahead); r.Code != OK {
		t.Fatalf("%+v", r)
	}
	token := func(n byte, at int64) *PutJoinToken {
		return &PutJoinToken{JoinToken{Digest: append(make([]byte, 31), n), CreatedAt: at, ExpiresAt: at + day}}
	}
	l.do(token(1, ahead), ahead)
	if l.state().Region().HoldUntil != ahead+holdFor || l.state().Now() != ahead {
		t.Fatalf("the jump was not noticed: %+v", l.state().Region())
	}
	l.refused(&SetBackTime{To: ahead}, ahead, Conflict, "region time is not ahead")
	if r := l.do(&SetBackTime{To: now0 + day}, ahead); r.Code != OK {
		t.Fatalf("%+v", r)
	}
	st := l.state()
	if st.Now() != now0+day || st.Era() != 1 || st.Region().HoldUntil != now0+day+holdFor {
		t.Errorf("time %d in era %d, held until %d", st.Now(), st.Era(), st.Region().HoldUntil)
	}
	if st.Key(account1, keyID(1)).DeletionAt != ahead+7*day {
		t.Error("the date of a deletion has changed")
	}
	if st.JoinToken(token(1, 0).Token.Digest) != nil {
		t.Error("a join token of the false future is left")
	}
	if !st.False(ahead, 0) || st.False(now0, 0) || st.False(ahead, 1) {
		t.Error("what began in the false future is not told from what did not")
	}
	// A leader that was elected meanwhile stamps with the time that it knows.
	l.do(&TermStart{"n2"}, ahead+1000)
	if got := l.state().Now(); got != now0+day {
		t.Errorf("a command of the era before has moved time to %d", got)
	}
	c := l.command(&TermStart{"n2"})
	c.Time, c.Era = now0+2*day, 1
	l.apply(c)
	if got := l.state().Now(); got != now0+2*day {
		t.Errorf("time stands still at %d", got)
	}
}
