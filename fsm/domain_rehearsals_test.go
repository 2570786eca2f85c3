package fsm

import "testing"

func TestRehearsals(t *testing.T) {
	l := newRegion(t)
	const name = "recovery-1"
	l.refused(&RecordRehearsal{name, now0}, now0, Conflict, "there is no such recovery key")
	l.ok(&PutRecoveryKey{RecoveryKey{Name: name, Public: []byte("spki"), From: 1}, []WrappedVersion{{1, []byte("wrapped")}}})
	record := func(at, want int64) {
		t.Helper()
		l.ok(&RecordRehearsal{name, at})
		if got := l.state().RecoveryKey(name).RehearsedAt; got != want {
			t.Errorf("RehearsedAt after RecordRehearsal(%d) = %d, want %d", at, got, want)
		}
	}
	record(now0-5000, now0-5000)
	record(now0-9000, now0-5000)
	record(now0+9000, now0)
}
