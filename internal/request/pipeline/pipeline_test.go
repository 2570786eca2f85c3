package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/trentkms/trent/region/fault"
)

// TestBodyMemory: large bodies share a bounded memory, and however reading ends, the body is wiped and its
// part given back.
func TestBodyMemory(t *testing.T) {
	const limit = 1 << 20
	text := func(n int) io.Reader { return strings.NewReader(strings.Repeat("x", n)) }
	for i, c := range []struct {
		body  io.Reader
		taken int64
		want  error
	}{
		{text(limit), 0, nil},
		{text(limit + 1), 0, fault.RequestEntityTooLargeException},
		{text(maxKept / 4), maxBodies, nil},
		{text(maxKept + 1), maxBodies, fault.ServiceUnavailable},
		{iotest.TimeoutReader(text(9)), 0, fault.RequestAbortedException},
	} {
		r := &Request{p: New(Config{})}
		bodies := r.p.limits.bodies
		bodies.Take("another", c.taken, maxBodies)
		err := r.ReadBody(c.body, limit)
		body := *r.buf
		r.dropBody()
		r.dropBody()
		if !errors.Is(err, c.want) || bodies.Taken() != c.taken || bytes.Contains(body, []byte("x")) {
			t.Errorf("ReadBody(body %d) = %v and leaves %d bytes taken, want %v, %d and a wiped body",
				i, err, bodies.Taken(), c.want, c.taken)
		}
	}
	small := []byte("xxxx")
	if r := (&Request{buf: new(small)}); r.grow(9) != nil || string(*r.buf) != "xxxx" || small[0] != 0 {
		t.Errorf("grow leaves %q and %q in the old buffer, want xxxx and zeros", *r.buf, small)
	}
}

// counting notes the stages at which it is throttled.
type counting struct {
	Operation
	stages []Stage
}

func (c *counting) Throttle(_ context.Context, _ *Request, stage Stage) error {
	c.stages = append(c.stages, stage)
	return nil
}

// TestQuotasCountOnce: a change that is decided again is not counted again.
func TestQuotasCountOnce(t *testing.T) {
	op := new(counting)
	r := &Request{op: op}
	for _, stage := range []Stage{CallerQuotas, CallerQuotas, TargetQuotas, CallerQuotas, TargetQuotas} {
		_ = r.throttle(t.Context(), stage)
	}
	if want := []Stage{CallerQuotas, TargetQuotas}; !slices.Equal(op.stages, want) {
		t.Errorf("three attempts are throttled at %v, want %v", op.stages, want)
	}
}

// A network that floods the node before authentication gets four fifths of the room, for requests and for bodies.
// TestQuestionsOfOtherNodes: they wait in the account's turn, and one account cannot take all their places.
func TestQuestionsOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, end := NewLimits(LimitsConfig{}), make(chan struct{})
		var all sync.WaitGroup
		var refused, done atomic.Int64
		ask := func(account string) {
			all.Go(func() {
				if errors.Is(l.InTurn(t.Context(), account, true, func() error { <-end; done.Add(1); return nil }), ErrCrowded) {
					refused.Add(1)
				}
			})
			synctest.Wait()
		}
		for range maxQuestions {
			ask("loud")
		}
		if got := refused.Load(); got != maxQuestions/5 {
			t.Errorf("%d of one account's %d questions are refused, want a fifth", got, maxQuestions)
		}
		ask("quiet")
		if refused.Load() != maxQuestions/5 {
			t.Error("another account's question is refused")
		}
		if err := l.InTurn(t.Context(), "", true, func() error { return ErrBusy }); !errors.Is(err, ErrBusy) {
			t.Errorf("the node's own work = %v, want it done at once", err)
		}
		close(end)
		all.Wait()
		if got := done.Load() + refused.Load(); got != maxQuestions+1 || l.questions.Taken() != 0 {
			t.Errorf("%d questions have ended and %d hold a place, want all and none", got, l.questions.Taken())
		}
	})
}

func TestNetworksShare(t *testing.T) {
	p := New(Config{Slots: 100, Limits: NewLimits(LimitsConfig{Memory: 160 << 20})})
	body := strings.Repeat("x", 100<<10)
	for name, c := range map[string]struct {
		take func(*Request) error
		want int
	}{
		"arrive":   {(*Request).arrive, 100},
		"ReadBody": {func(r *Request) error { return r.ReadBody(strings.NewReader(body), len(body)) }, 41}, // with its input
	} {
		var held []*Request
		take := func(addr string) bool {
			held = append(held, &Request{p: p, Client: Client{Addr: addr}})
			return c.take(held[len(held)-1]) == nil
		}
		n := 0
		for take(fmt.Sprintf("[2001:db8::%x]:1", n)) {
			n++
		}
		// Two networks, since one can have the flood's hash.
		if other := take("192.0.2.1:1") || take("[2001:db8:1::1]:1"); n != c.want || !other {
			t.Errorf("%s succeeds %d times for a network, and then for another: %v, want %d and true", name, n, other, c.want)
		}
		for _, r := range held {
			r.finish()
		}
	}
	if waiting, bytes := p.waiting.total.Load(), p.limits.bodies.Taken(); waiting != 0 || bytes != 0 {
		t.Errorf("afterwards %d requests wait and %d bytes are taken, want none", waiting, bytes)
	}
}
