package pipeline

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// mishap is how a step goes wrong.
type mishap string

const (
	fails     mishap = "fails"
	panics    mishap = "panics" // also whenever it is called again
	cancelled mishap = "is cancelled"
	conflicts mishap = "meets another change"
	starved   mishap = "finds no memory"
)

// greedy is a request that takes all that one can hold: memory for a large body and a large
// response, a turn in each step, and the lock of a third attempt. It is also its own cluster and
// audit log.
type greedy struct {
	region.Cluster
	Operation // a new method needs no more than a line below

	p       *Pipeline
	local   bool
	state   *fsm.State
	mishaps map[int]mishap // by position in steps
	cancel  context.CancelFunc

	steps          []string
	panicking      []string
	attempts       int
	locks          int
	taken          int64 // of the responses' memory, by another tenant
	body, response []byte
	unwiped        bool
	everHeld       map[string]bool
	heldAtSend     map[string]int64
}

// step notes a step, and returns its error.
func (g *greedy) step(name string) error {
	m := g.mishaps[len(g.steps)]
	g.steps = append(g.steps, name)
	for resource := range g.p.Held() {
		g.everHeld[resource] = true
	}
	switch m {
	case fails:
		return errors.New("a failure")
	case conflicts:
		return &region.RetryError{}
	case cancelled:
		g.cancel()
	case starved:
		if g.p.limits.responses.Take("another", maxResponses, maxResponses) {
			g.taken += maxResponses
		}
	case panics:
		g.panicking = append(g.panicking, name)
	}
	if slices.Contains(g.panicking, name) {
		panic("a bug")
	}
	return nil
}

// expensiveStep is a step that is taken in a turn.
func (g *greedy) expensiveStep(r *Request, name string) error {
	return errors.Join(r.work.Expensive(), g.step(name))
}

var largeText = bytes.Repeat([]byte("x"), maxKept+1)

func (g *greedy) Read(r *Request) error {
	err := r.ReadBody(bytes.NewReader(largeText), len(largeText))
	g.body = r.Body
	return errors.Join(err, g.step("Read"))
}

func (g *greedy) Decode(_ context.Context, r *Request) (Operation, error) {
	r.Name = "Greedy"
	err := g.expensiveStep(r, "Decode")
	g.unwiped = true
	return g, err
}

func (g *greedy) View(ctx context.Context) (*fsm.State, error) {
	return g.state, errors.Join(g.step("View"), ctx.Err())
}

func (g *greedy) State() *fsm.State { return g.state }

func (g *greedy) Now() time.Time { return time.Now() }

func (g *greedy) Hold(ctx context.Context, keys ...string) (cluster.Gate, func(), error) {
	if err := errors.Join(g.step("Hold"), ctx.Err()); err != nil {
		return cluster.Gate{}, nil, err
	}
	g.locks++
	return cluster.Gate{Keys: keys}, func() { g.locks-- }, nil
}

func (g *greedy) Authenticate(_ context.Context, r *Request) (*region.Caller, error) {
	root := &region.Caller{Kind: region.PrincipalRoot, Account: "111122223333", ARN: "arn:aws:iam::111122223333:root"}
	return root, g.expensiveStep(r, "Authenticate")
}

func (g *greedy) Throttle(_ context.Context, r *Request, _ Stage) error {
	return g.expensiveStep(r, "Throttle")
}

func (g *greedy) Resolve(_ context.Context, r *Request) error {
	r.Call.Targets = append(r.Call.Targets, region.Target{Permission: "greedy:take", ARN: "*"})
	return g.expensiveStep(r, "Resolve")
}

func (g *greedy) Authorize(r *Request) error { return g.expensiveStep(r, "Authorize") }

func (g *greedy) Perform(_ context.Context, r *Request) (any, error) {
	r.Call.Edge.Claim(&r.Call)
	r.Call.Work.Fits(largeResponse + 1)
	if err := g.expensiveStep(r, "Perform"); err != nil {
		return nil, err
	}
	g.attempts++
	if g.attempts < attempts {
		return nil, &region.RetryError{}
	}
	return "output", nil
}

func (g *greedy) Proof(*Request) []byte {
	_ = g.step("Proof")
	return nil
}

func (g *greedy) Describe(r *Request, _ *audit.Record, _ any) { _ = g.expensiveStep(r, "Describe") }

func (g *greedy) Append(context.Context, ...[]byte) error { return g.step("Append") }

func (g *greedy) Translate(_ *Request, err error) Outcome {
	_ = g.step("Translate")
	return OutcomeOf(fault.From(err))
}

func (g *greedy) Encode(_ *Request, buf []byte) []byte {
	_ = g.step("Encode")
	g.response = append(buf, largeText...)
	return g.response
}

func (g *greedy) UsedKey() (*fsm.Key, string) {
	_ = g.step("UsedKey")
	return nil, ""
}

func (g *greedy) Wipe(any) {
	g.unwiped = false
	_ = g.step("Wipe")
}

func (g *greedy) Send(*Request, []byte) {
	g.heldAtSend = g.p.Held()
	_ = g.step("Send")
}

// localGreedy comes through the admin socket.
type localGreedy struct{ *greedy }

func (g localGreedy) Record(*audit.Record) error { return g.step("Record") }

// serve serves the request. The listeners recover from a panic in the steps of the response.
func (g *greedy) serve(ctx context.Context, counts *usage.Store) {
	service := region.New(region.Config{Partition: "aws", Region: "us-east-1", Cluster: g})
	g.p = New(Config{Service: service, Audit: g, Usage: counts, Slots: 8, Timeout: time.Hour})
	ctx, g.cancel = context.WithCancel(ctx)
	defer g.cancel()
	defer func() {
		if p := recover(); p != nil && p != "a bug" {
			panic(p)
		}
		g.p.limits.responses.Return("another", g.taken)
	}()
	var protocol Protocol = g
	if g.local {
		protocol = localGreedy{g}
	}
	g.p.Serve(ctx, Client{Addr: "192.0.2.1:1"}, protocol)
}

// leftovers names what the request has left behind.
func (g *greedy) leftovers() (left []string) {
	for resource, n := range g.p.Held() {
		left = append(left, fmt.Sprint(resource, ": ", n))
	}
	for resource := range g.heldAtSend { // a client can take a minute to read
		if resource != "responses" && resource != "anonymous" {
			left = append(left, resource+" while it is sent")
		}
	}
	if g.locks != 0 {
		left = append(left, fmt.Sprint("key locks: ", g.locks))
	}
	if g.unwiped {
		left = append(left, "an operation that is not wiped")
	}
	// Neither buffer is used again, since the pools keep only small ones.
	if bytes.IndexByte(g.body, 'x') >= 0 || bytes.IndexByte(g.response, 'x') >= 0 {
		left = append(left, "a buffer that is not wiped")
	}
	return left
}

// TestFailedStepsLeaveNothing lets each step of a request go wrong in each way, and then each later
// step as well.
func TestFailedStepsLeaveNothing(t *testing.T) {
	t.Parallel()
	counts := testutil.Must(usage.Open(usage.Config{Path: filepath.Join(t.TempDir(), "usage.db")}))(t)
	defer func() { _ = counts.Close() }()
	state := testutil.Must(fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }}))(t).State()
	reached, everHeld := map[string]bool{}, map[string]bool{}

	var try func(local bool, mishaps map[int]mishap, from int)
	try = func(local bool, mishaps map[int]mishap, from int) {
		g := &greedy{local: local, state: state, mishaps: mishaps, everHeld: everHeld}
		g.serve(t.Context(), counts)
		if left := g.leftovers(); len(left) > 0 {
			t.Fatalf("Serve with the steps %v, of which %v, leaves %q, want nothing", g.steps, mishaps, left)
		}
		if len(mishaps) == 2 || local && len(mishaps) == 1 {
			return
		}
		ways := []mishap{fails, panics, cancelled, conflicts, starved}
		if len(mishaps) == 1 {
			ways = ways[:2]
		}
		for i := from; i < len(g.steps); i++ {
			reached[g.steps[i]] = true
			for _, m := range ways {
				mishaps[i] = m
				try(local, mishaps, i+1)
			}
			delete(mishaps, i)
		}
	}
	try(false, map[int]mishap{}, 0)
	try(true, map[int]mishap{}, 0)

	for _, step := range append(interfaceMethods(t), "View", "Hold", "Append") {
		if !reached[step] {
			t.Errorf("the step %s never goes wrong: give greedy that method, and let it call step", step)
		}
	}
	for _, resource := range []string{"slots", "waiting", "bodies", "responses", "anonymous", "turns"} {
		if !everHeld[resource] {
			t.Errorf("no request has held %s, want greedy to", resource)
		}
	}
}

// interfaceMethods returns the methods of all interfaces that the package declares.
func interfaceMethods(t *testing.T) (names []string) {
	for _, path := range testutil.Must(filepath.Glob("*.go"))(t) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		for node := range ast.Preorder(testutil.Must(parser.ParseFile(token.NewFileSet(), path, nil, 0))(t)) {
			if declared, ok := node.(*ast.InterfaceType); ok {
				for _, method := range declared.Methods.List {
					for _, name := range method.Names {
						names = append(names, name.Name)
					}
				}
			}
		}
	}
	return names
}

// TestHeldKnowsEveryShare: memory that a later version shares is checked by all fixtures too.
func TestHeldKnowsEveryShare(t *testing.T) {
	p := New(Config{})
	for field, value := range reflect.ValueOf(p.limits).Elem().Fields() {
		if field.Type != reflect.TypeFor[*fair.Bytes]() {
			continue
		}
		(*fair.Bytes)(value.UnsafePointer()).Take("a", 1, 1)
		if held := p.Held(); held[field.Name] != 1 {
			t.Errorf("Held = %v, want 1 of %s", held, field.Name)
		}
	}
}

func TestFailedQuestionsLeaveNothing(t *testing.T) {
	gone, leave := context.WithCancel(t.Context())
	leave()
	for how, ask := range map[mishap]func(*Limits) error{
		fails:     func(l *Limits) error { return l.InTurn(t.Context(), "a", true, func() error { return ErrBusy }) },
		panics:    func(l *Limits) error { return l.InTurn(t.Context(), "a", true, func() error { panic("a bug") }) },
		cancelled: func(l *Limits) error { return l.InTurn(gone, "a", true, func() error { return nil }) },
	} {
		p := New(Config{})
		err := func() (err error) {
			defer catch(&err)
			return ask(p.limits)
		}()
		if held := p.Held(); err == nil || len(held) > 0 {
			t.Errorf("InTurn that %s = %v and leaves %v, want an error and nothing", how, err, held)
		}
	}
}
