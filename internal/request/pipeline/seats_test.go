package pipeline

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/work"
)

// plain is a small request of an account, or of a stranger if that is "". It is also its own
// cluster and audit log.
type plain struct {
	region.Cluster
	account string
	body    []byte
	decode  func()
	perform func(context.Context, *Request)
	waits   func(what string)
	state   *fsm.State
	err     error
}

func (x *plain) wait(what string) {
	if x.waits != nil {
		x.waits(what)
	}
}

func (x *plain) View(context.Context) (*fsm.State, error) {
	x.wait("the read round")
	return x.state, nil
}
func (x *plain) Append(context.Context, ...[]byte) error { x.wait("the audit log"); return nil }
func (x *plain) Send(r *Request, _ []byte)               { x.wait("the client"); x.err = r.Outcome.Err }
func (*plain) Now() time.Time                            { return time.Now() }
func (x *plain) Read(r *Request) error                   { r.Body = x.body; return nil }
func (*plain) Authorize(*Request) error                  { return nil }
func (*plain) Resolve(context.Context, *Request) error   { return nil }
func (*plain) Describe(*Request, *audit.Record, any)     {}
func (*plain) Wipe(any)                                  {}
func (*plain) Encode(_ *Request, buf []byte) []byte      { return buf }
func (*plain) Translate(_ *Request, err error) Outcome   { return OutcomeOf(fault.From(err)) }

func (x *plain) Decode(context.Context, *Request) (Operation, error) {
	if x.decode != nil {
		x.decode()
	}
	return x, nil
}

func (x *plain) Authenticate(context.Context, *Request) (*region.Caller, error) {
	if x.account == "" {
		return nil, fault.Denied("unknown")
	}
	return &region.Caller{Kind: region.PrincipalRoot, Account: x.account}, nil
}

func (x *plain) Perform(ctx context.Context, r *Request) (any, error) {
	if x.perform != nil {
		x.perform(ctx, r)
	}
	return nil, nil
}

func (x *plain) pipeline(t *testing.T, limits LimitsConfig) *Pipeline {
	x.state = testutil.Must(fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }}))(t).State()
	service := region.New(region.Config{Partition: "aws", Region: "us-east-1", Cluster: x})
	return New(Config{Service: service, Audit: x, Slots: 8, Timeout: time.Minute, Limits: NewLimits(limits)})
}

func TestWaitingHoldsNoSeat(t *testing.T) {
	x := &plain{account: "a"}
	p := x.pipeline(t, LimitsConfig{Sessions: 4})
	want := func(seats int, when string) {
		if got, _ := p.limits.seats.Load(); got != seats {
			t.Errorf("%d seats are taken %s, want %d", got, when, seats)
		}
	}
	x.waits = func(what string) { want(0, "while waiting for "+what) }
	for what, wait := range map[string]func(context.Context, *Request){
		"a channel": func(ctx context.Context, _ *Request) { _ = ctx.Done() },
		"a call with a limit": func(ctx context.Context, _ *Request) {
			_, cancel := context.WithTimeout(ctx, time.Second)
			t.Cleanup(cancel)
		},
		"a part":        func(ctx context.Context, _ *Request) { p.Serve(ctx, Client{}, &plain{account: "a"}) },
		"anything else": func(_ context.Context, r *Request) { r.Call.Work.Yield() },
		"a key from the HSM": func(ctx context.Context, r *Request) {
			generate := func(context.Context) (int, error) { x.wait("the HSM"); return 0, nil }
			testutil.Must(work.Long(fair.InHSM(ctx), r.Call.Work, generate, nil))(t)
		},
	} {
		x.perform = func(ctx context.Context, r *Request) {
			want(1, "in Perform")
			for range 2 {
				wait(ctx, r)
				x.wait(what)
				r.Call.Work.Spend(work.Steps / 4)
				want(1, "for many steps after "+what)
			}
		}
		p.Serve(t.Context(), Client{}, x)
		if held := p.Held(); x.err != nil || len(held) > 0 {
			t.Errorf("a request that waits for %s = %v and leaves %v, want success and nothing", what, x.err, held)
		}
	}
}

func TestKeepSeat(t *testing.T) {
	x := &plain{account: "a"}
	p := x.pipeline(t, LimitsConfig{})
	x.perform = func(ctx context.Context, r *Request) {
		for _, keep := range []bool{true, false} {
			r.KeepSeat(keep)
			_ = ctx.Done()
			if got := r.ctx.seat.Taken(); got != keep {
				t.Errorf("after KeepSeat(%v) and Done the seat is taken: %v, want %[1]v", keep, got)
			}
		}
		r.KeepSeat(true)
		r.Call.Work.Spend(work.Steps / 4) // takes a seat again
	}
	p.Serve(t.Context(), Client{}, x)
	if held := p.Held(); x.err != nil || len(held) > 0 {
		t.Errorf("a request that keeps its seat = %v and leaves %v, want success and nothing", x.err, held)
	}
}

func TestDeadlineNeedsNoTimerUntilAWait(t *testing.T) {
	for how, wait := range map[string]func(context.Context){
		"computes": func(context.Context) { time.Sleep(time.Minute) },
		"waits":    func(ctx context.Context) { <-ctx.Done() },
		"waits under another context": func(ctx context.Context) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			<-ctx.Done()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			x, start := &plain{account: "a"}, time.Now()
			x.perform = func(ctx context.Context, r *Request) {
				if err := ctx.Err(); err != nil || r.ctx.timed.Load() != nil {
					t.Errorf("Err at first = %v, timer %v, want neither", err, r.ctx.timed.Load())
				}
				wait(ctx)
				if err := ctx.Err(); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Minute {
					t.Errorf("Err of a request that %s = %v after %v, want the deadline after 1m", how, err, time.Since(start))
				}
			}
			x.pipeline(t, LimitsConfig{}).Serve(t.Context(), Client{}, x)
		})
	}
}

func TestContextEndsWithClientAndRequest(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		client, leave := context.WithCancel(t.Context())
		var kept context.Context
		x := &plain{account: "a", perform: func(ctx context.Context, _ *Request) {
			kept = ctx
			if leaves {
				leave()
			}
			if err := ctx.Err(); (err != nil) != leaves {
				t.Errorf("Err = %v, and the client has left: %v", err, leaves)
			}
		}}
		x.pipeline(t, LimitsConfig{}).Serve(client, Client{}, x)
		<-kept.Done()
		leave()
	}
}

// Strangers pay for their refusals, but only while an account needs the processors.
func TestRefusalsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &plain{account: "a"}
		p := x.pipeline(t, LimitsConfig{Processors: 2})
		flood := func() time.Duration {
			start := time.Now()
			var all sync.WaitGroup
			for range 5 {
				all.Go(func() { p.Serve(t.Context(), Client{}, &plain{}) })
			}
			all.Wait()
			return time.Since(start)
		}
		if got := flood(); got != 0 {
			t.Errorf("five refusals on an idle node take %v, want no time", got)
		}
		p.Serve(t.Context(), Client{}, x)
		if got := flood(); got != 5*refusalCost {
			t.Errorf("five refusals beside an account take %v, want %v", got, 5*refusalCost)
		}
	})
}

// Large bodies are decoded in turns, and a network waits behind its own.
func TestLargeBodiesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 30 * time.Millisecond
		p := (&plain{}).pipeline(t, LimitsConfig{Processors: 2})
		serve := func(client Client) time.Duration {
			start := time.Now()
			x := &plain{account: "a", body: make([]byte, heavyBody+1), decode: func() { time.Sleep(cost) }}
			p.Serve(t.Context(), client, x)
			if x.err != nil {
				t.Errorf("a large request from %s = %v, want success", client.Addr, x.err)
			}
			return time.Since(start)
		}
		origin := func(c Client) string { return (&Request{p: p, Client: c}).origin() }
		loud := Client{Addr: "192.0.2.0:1"}
		quiet := loud
		for i := 1; origin(quiet) == origin(loud); i++ {
			quiet.Addr = fmt.Sprintf("192.0.2.%d:1", i)
		}

		start := time.Now()
		var flood sync.WaitGroup
		for range 6 {
			flood.Go(func() { serve(loud) })
		}
		synctest.Wait()
		if got := serve(quiet); got != 2*cost {
			t.Errorf("a large request beside a flood of them takes %v, want %v", got, 2*cost)
		}
		flood.Wait()
		if got := time.Since(start); got != 4*cost {
			t.Errorf("seven large bodies on two processors take %v, want %v", got, 4*cost)
		}
	})
}
