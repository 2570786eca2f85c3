package fsm

import "testing"

func TestConfirmations(t *testing.T) {
	l := newRegion(t)
	named := func(id, name string, created int64) Body {
		c := operatorKey(id, name)
		c.Key.AccessKey.CreatedAt = created
		return c
	}
	by := func(name string) string { return "arn:aws:trent:us-east-1:111122223333:operator/" + name }
	l.ok(named("AKIAO1", "ann", 1))
	l.refused(&RequireConfirmations{true}, now0, Conflict, "there are fewer than two named operators")
	l.ok(named("AKIAO2", "bob", 1))
	l.ok(&RequireConfirmations{true})
	if !l.state().ConfirmationsRequired() {
		t.Fatal("nothing has to be confirmed")
	}
	act := ActRequest{ID: "act-1", Method: "POST", Path: "/v1/recovery-keys", Action: "RegisterRecoveryKey", RequestedBy: by("ann")}
	l.ok(&PutPendingAct{act})
	l.refused(&PutPendingAct{act}, now0, Stale, "the id is taken")
	l.refused(&ConfirmPendingAct{"act-1", "AKIAO1", by("ann")}, now0, Conflict, "who has asked for an act does not confirm it")
	l.refused(&ConfirmPendingAct{"act-1", "AKIAO9", by("bob")}, now0, Conflict, "only a named operator confirms")
	l.ok(named("AKIAO3", "eve", l.state().PendingAct("act-1").RequestedAt))
	l.refused(&ConfirmPendingAct{"act-1", "AKIAO3", by("eve")}, now0, Conflict, "the operator's access key was made after the act was asked for")
	l.refused(&ConfirmPendingAct{"act-1", "AKIAO2", by("bob")}, now0+PendingActLife+1000, Conflict, "no such act waits")
	l.ok(&ConfirmPendingAct{"act-1", "AKIAO2", by("bob")})
	l.ok(&ConfirmPendingAct{"act-1", "AKIAO2", by("bob")}) // what then failed is confirmed again
	if a := l.state().PendingAct("act-1"); a.ConfirmedBy != "bob" || a.Request.Path != act.Path {
		t.Errorf("confirmed is %+v", a)
	}
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
	l.ok(&DropPendingAct{"act-1"})
	l.refused(&DropPendingAct{"act-1"}, now0, Conflict, "no such act waits")
	l.ok(&RequireConfirmations{false})
	if l.state().ConfirmationsRequired() {
		t.Error("the rule has not ended")
	}
}

func TestConfirmAdmissions(t *testing.T) {
	l := newRegion(t)
	l.ok(operatorKey("AKIAO1", "ann"))
	l.refused(&ConfirmAdmissions{}, now0, Conflict, "there are fewer than two named operators")
	l.ok(operatorKey("AKIAO2", "bob"))
	for i, step := range []struct {
		body             Body
		rule, admissions bool
	}{
		{&RequireConfirmations{true}, true, false},
		{&ConfirmAdmissions{}, true, true},
		{&RequireConfirmations{true}, true, true},
		{&RequireConfirmations{false}, false, false},
		{&ConfirmAdmissions{}, true, true},
	} {
		l.ok(step.body)
		if s := l.state(); s.ConfirmationsRequired() != step.rule || s.AdmissionsConfirmed() != step.admissions {
			t.Errorf("step %d: rule %t, admissions %t, want %t and %t",
				i, s.ConfirmationsRequired(), s.AdmissionsConfirmed(), step.rule, step.admissions)
		}
	}
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
}
