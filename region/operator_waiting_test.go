package region

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/region/envelope"
)

// TestTokensWaitTheirTurn: what waits for the HSM can give up, learns of failures before it, and is remembered within bounds.
func TestTokensWaitTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx, s := &stillLab{clockLab: &clockLab{t: t}}, t.Context(), &Service{unmarked: newUnmarkedTokens()}
		u, results := &s.unmarked, make(chan error, 2)
		open := func(ctx context.Context, token byte, answer error) error {
			return only(u.open(ctx, "d", [32]byte{token}, func() ([]byte, error) { time.Sleep(time.Millisecond); return nil, answer }))
		}
		l.is(open(ctx, 0, nil), nil)
		for _, token := range []byte{1, 2} {
			go func() { results <- open(ctx, token, errStep) }()
			synctest.Wait()
		}
		l.is(open(ended(), 3, nil), context.Canceled)
		first, second := <-results, <-results
		l.same((first == errStep) != (second == errStep), true, open(ctx, 0, nil), nil)
		l.is(open(ctx, 1, nil), errUnmarked)
		time.Sleep(derivePause - time.Millisecond)
		l.same(open(ctx, 1, nil), nil, open(ctx, 2, envelope.ErrInvalid), envelope.ErrInvalid, open(ctx, 2, nil), envelope.ErrInvalid)
		for i := range maxUnmarked - 2 {
			u.note("d", [32]byte{9, byte(i), byte(i >> 8)}, nil)
		}
		for _, k := range []*derivedKeys{&s.purposeKeys, &s.tokenKeys} {
			k.most = 2
			for _, input := range []string{"a", "b", "c"} {
				l.is(only(k.get(ended(), derivedName{"d", input}, func(ctx context.Context) ([32]byte, error) { <-ctx.Done(); return [32]byte{}, ctx.Err() })), context.Canceled)
			}
			d := k.all[derivedName{"d", "c"}]
			<-d.ready
			l.same(len(k.all), 2, d.err, context.DeadlineExceeded, d.over(), false)
			time.Sleep(derivePause)
			l.same(d.over(), true)
		}
		s.ForgetDomain("d")
		l.same(len(u.known), maxUnmarked, len(u.turns)+len(u.failed)+len(s.purposeKeys.all)+len(s.tokenKeys.all), 0)
	})
}

// TestActWaitsForASecond: only another named operator confirms, no step fails unnoticed, and the wait ends on time.
func TestActWaitsForASecond(t *testing.T) {
	l, s, ctx := newStillLab(t)
	as := func(name string) context.Context {
		o := sure(s.AddOperator(ctx, name))
		return context.WithValue(ctx, askerKey{}, &Asker{By: o.ARN, AccessKeyID: o.AccessKeys[0].AccessKeyID})
	}
	ann, bob := as("ann"), as("bob")
	l.now = l.now.Add(time.Second) // only an access key that is older than the act confirms it
	l.is(s.RequireConfirmations(ann, true), nil)
	l.everyStep(func() error {
		if err := s.HoldAct(ann, l.State(), "A", "POST", "/a", []byte("{}")); !errors.Is(err, ErrWaits) {
			return err
		}
		return nil
	})
	id := sure(s.WaitingActs(ctx))[0].ID
	l.same(only(s.ConfirmAct(ann, id)), ErrSecond, only(s.ConfirmAct(ctx, id)), ErrSecond)
	l.everyStep(func() error { return only(s.ConfirmAct(bob, id)) })
	l.same(sure(s.WaitingActs(ctx)), []WaitingAct{{id, "A", "/a", "{}", AskerOf(ann).By, l.now.UTC(), l.now.Add(actLife).UTC(), "bob"}})
	l.now = l.now.Add(actLife)
	l.same(sure(s.WaitingActs(ctx)), []WaitingAct{})
	l.everyStep(func() error { return s.EndAct(ann, id, "WithdrawAct") })
	l.same(only(s.ConfirmAct(bob, id)), ErrNoSuchAct, s.EndAct(ann, id, ""), ErrNoSuchAct)
}
