package region

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/region/shape"
)

// stillLab is a region whose clock stands still and whose commands go straight to a real state machine. So limits can be met to the millisecond,
// and a change can be taken back and tried again with another failure.
type stillLab struct {
	*clockLab
	hsm     *hsmtest.Faulty
	machine *fsm.FSM
	now     time.Time
	// calls counts read rounds and proposals; the one numbered failing fails.
	calls, failing int
	// result, if set, answers the next proposal in the state machine's place.
	result *fsm.Result
	last   fsm.Command
	gate   cluster.Gate
	acts   []OperatorEvent
}

var errStep = fmt.Errorf("%w: this step fails", hsm.ErrUnavailable)

func newFaultyHSM(t testing.TB) *hsmtest.Faulty {
	module := sure(soft.Open(soft.Options{GenerateRSA: publishedrsa.Generate, InMemory: true}))
	t.Cleanup(func() { _ = module.Close() })
	return hsmtest.NewFaulty(module)
}

// newBlankLab is a region that is not initialized.
func newBlankLab(t *testing.T, name string) *stillLab {
	l := &stillLab{clockLab: &clockLab{t: t}, hsm: newFaultyHSM(t), now: labTime}
	l.newMachine()
	l.nodes(1)
	l.service = New(Config{Partition: "aws", Region: name, Cluster: l, HSM: l.hsm, Record: l.record, RecordOperator: func(ev OperatorEvent) []byte {
		l.acts = append(l.acts, ev)
		return []byte(`{}`)
	}})
	t.Cleanup(l.service.Close)
	return l
}

const rootKey = "AKIAIOSFODNN7EXAMPLE"

func aSecret() shape.Secret { return shape.NewSecret([]byte("password")) }

func (l *stillLab) begin() error {
	return l.service.Initialize(l.t.Context(), InitConfig{ClusterID: "0123456789abcdef0123456789abcdef", Account: labAccount, AccessKeyID: rootKey, Secret: aSecret()})
}

func newStillLab(t *testing.T) (*stillLab, *Service, context.Context) {
	l := newBlankLab(t, "us-east-1")
	l.is(l.begin(), nil)
	return l, l.service, t.Context()
}

func (l *stillLab) newMachine() {
	l.machine = sure(fsm.New(fsm.Options{Fatal: func(err error) { l.t.Error(err) }}))
}

// nodes sets the size of the region. One of several nodes is at the first feature level, since they have announced none.
func (l *stillLab) nodes(n int) {
	l.machine.StoreConfiguration(l.State().Index()+1, raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, {ID: "b", Address: "b"}}[:n]})
}

func (l *stillLab) State() *fsm.State { return l.machine.State() }
func (l *stillLab) Now() time.Time    { return l.now }

func (l *stillLab) View(context.Context) (*fsm.State, error) {
	if l.calls++; l.calls == l.failing {
		return nil, errStep
	}
	return l.State(), nil
}

func (l *stillLab) Hold(context.Context, ...string) (cluster.Gate, func(), error) {
	return cluster.Gate{}, func() {}, nil
}

func (l *stillLab) ProposeOn(ctx context.Context, gate cluster.Gate, cmd fsm.Command) (fsm.Result, error) {
	l.gate = gate
	return l.Propose(ctx, cmd)
}

func (l *stillLab) Propose(_ context.Context, cmd fsm.Command) (fsm.Result, error) {
	if l.calls++; l.calls == l.failing {
		return fsm.Result{}, errStep
	}
	l.last = cmd
	if res := l.result; res != nil {
		l.result = nil
		return *res, nil
	}
	data, err := fsm.Encode(cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	return l.machine.Apply(&raft.Log{Index: l.State().Index() + 1, Term: 1, Data: data}).(fsm.Result), nil
}

func (l *stillLab) put(bodies ...fsm.Body) {
	l.t.Helper()
	for _, b := range bodies {
		l.is(l.service.ProposeSetup(l.t.Context(), b), nil)
	}
}

// call is a call of the root user about some keys.
func (l *stillLab) call(keys ...*fsm.Key) *Call {
	c := &Call{State: l.State(), Caller: &Caller{Kind: PrincipalRoot, Account: labAccount}, Now: l.now, Attempt: 1, Edge: labEdge{}}
	binary.BigEndian.PutUint64(c.CommandID[:], c.State.Index())
	for _, k := range keys {
		c.Targets = append(c.Targets, Target{Key: k, Account: k.Account, ARN: l.service.KeyARN(k)})
	}
	if len(keys) == 0 {
		c.Targets = []Target{{ARN: "*"}}
	}
	return c
}

func (l *stillLab) key(change ...func(*CreateKeyInput)) *fsm.Key {
	return l.row(l.createKey(change...).KeyID)
}
func (l *stillLab) row(id string) *fsm.Key { return l.State().Key(labAccount, id) }

// rotate makes a second version of the domain key the active one. Nothing is wrapped under it yet.
func (l *stillLab) rotate() *fsm.DomainKey {
	d := fsm.DomainKey{Version: 2, ID: DomainID(l.State().Region().ClusterID, 2), CreatedAt: l.now.UnixMilli()}
	l.is(l.hsm.CreateDomain(l.t.Context(), hsm.DomainID(d.ID)), nil)
	d.Probe = sure(l.service.Probe(l.t.Context(), &d))
	l.put(&fsm.BeginRotation{DomainKey: d}, &fsm.AdvanceRotation{To: 2, Phase: fsm.RotationRewrapping})
	return &d
}

func (l *stillLab) hsmCalls() (n int) {
	for m := range strings.FieldsSeq(`CreateDomain DomainPRF Export ExportUnder Generate HasDomain Import ImportDomain Key.Agree Key.Decapsulate Key.Decrypt
		Key.DeriveKey Key.Encapsulate Key.Encrypt Key.MAC Key.Sign Key.Verify Load Random Rewrap Transport`) {
		n += l.hsm.Calls(m)
	}
	return n
}

// cold makes the node forget what it has loaded and derived.
func (l *stillLab) cold() {
	s := l.service
	s.keys.Purge()
	s.purposeKeys.all, s.tokenKeys.all = nil, nil
}

// everyStep lets each call of the HSM and of the log fail in turn, always from the same state. That very failure must come back. In the end do has
// succeeded once.
func (l *stillLab) everyStep(do func() error) {
	l.t.Helper()
	var start bytes.Buffer
	l.is(fsm.WriteSnapshot(&start, l.State()), nil)
	index := l.State().Index()
	for _, source := range []string{"HSM", "log"} {
		for n := 1; ; n++ {
			if l.cold(); l.State().Index() != index {
				l.newMachine()
				l.is(l.machine.Restore(io.NopCloser(bytes.NewReader(start.Bytes()))), nil)
			}
			count := l.hsmCalls
			if source == "HSM" {
				l.hsm.Inject(hsmtest.Fault{Skip: n - 1, Times: 1, Err: errStep})
			} else {
				l.failing, count = l.calls+n, func() int { return l.calls }
			}
			before := count()
			err := do()
			l.hsm.Heal()
			if l.failing = 0; count()-before < n {
				l.is(err, nil)
				break
			}
			if !errors.Is(err, errStep) {
				l.t.Errorf("call %d of the %s failed, and the error is %v", n, source, err)
			}
		}
	}
}

// is checks an error: want is nil, an error in its chain, or a part of the text of one.
func (l *stillLab) is(err error, want any) {
	l.t.Helper()
	text, byText := want.(string)
	for e := err; byText && e != nil; e = errors.Unwrap(e) {
		if strings.Contains(e.Error(), text) {
			return
		}
	}
	if target, _ := want.(error); byText || !errors.Is(err, target) {
		l.t.Errorf("got %v (%v), want %v", err, errors.Unwrap(err), want)
	}
}

// same checks pairs of what is and what should be.
func (l *stillLab) same(pairs ...any) {
	l.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if !reflect.DeepEqual(pairs[i], pairs[i+1]) {
			l.t.Errorf("pair %d: got %+v, want %+v", i/2+1, pairs[i], pairs[i+1])
		}
	}
}

// sure is the result of a step that only prepares a test.
func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func third[A, B any](_ A, _ B, err error) error { return err }

// altered is a changed copy.
func altered[T any](v *T, change func(*T)) *T {
	c := *v
	change(&c)
	return &c
}
