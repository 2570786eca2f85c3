package operator_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// alone are the requests of irreversible operations that need no second operator, by the options
// that they have, and with ! those that they lack.
var alone = []struct{ action, options, why string }{
	{"BringBack", "DryRun", "it changes nothing"},
	{"FederateRegion", "DryRun", "it changes nothing"},
	{"ForgetRegion", "DryRun", "it changes nothing"},
	{"ResetKeyPolicy", "DryRun", "it changes nothing"},
	{"RotateDomainKey", "DryRun", "it changes nothing"},
	{"RotateDomainKey", "!DestroyOld !RecoveryKey", "the old versions stay, and nobody new gets the new one"},
}

func runsAlone(o *operator.Operation, bits int) bool {
	var has []string
	for i, option := range o.Options() {
		if bits&(1<<i) == 0 {
			option = "!" + option
		}
		has = append(has, option)
	}
	for _, a := range alone {
		lacks := func(option string) bool { return !slices.Contains(has, option) }
		if a.action == o.Action && !slices.ContainsFunc(strings.Fields(a.options), lacks) {
			return true
		}
	}
	return false
}

// pair is a region under the two-person rule. Its irreversible operations only note their requests.
type pair struct {
	*clitest.Served
	keys      map[string][2]string
	performed chan any
	failure   chan error // of the next one that is performed
}

// send sends a request as an operator, and returns the requests that were performed meanwhile.
func (p *pair) send(who, method, target string, body []byte) (performed []any, err error) {
	p.T.Helper()
	testutil.Must(p.Trent(p.keys[who][0], p.keys[who][1], "--help"))(p.T) // which sets the environment
	answer, err := new(admin.Flags).Send(p.T.Context(), method, target, body)
	if err == nil {
		err = answer.Close()
	}
	for len(p.performed) > 0 {
		performed = append(performed, <-p.performed)
	}
	return performed, err
}

var actID = regexp.MustCompile(`act-[0-9a-f]+`)

// request has ann send a request. It returns the ID under which that waits, "" if it may run alone.
func (p *pair) request(o *operator.Operation, bits int) string {
	p.T.Helper()
	method, target, body, err := o.Encode(o.With(bits))
	if err != nil {
		p.T.Fatal(err)
	}
	performed, err := p.send("ann", method, target, body)
	id, want := actID.FindString(fmt.Sprint(err)), runsAlone(o, bits)
	if (len(performed) > 0) != want || (id == "") != want {
		p.T.Fatalf("%s(%+v) by one operator = %v and is performed %d times; want it to run alone: %t",
			o.Action, o.With(bits), err, len(performed), want)
	}
	shown := func(a region.WaitingAct) bool {
		return a.ID == id && a.Path == target && (a.Request == string(body) || o.IsRepeated())
	}
	if all := testutil.Must(p.Node.Service().WaitingActs(p.T.Context()))(p.T); !want && !slices.ContainsFunc(all, shown) {
		p.T.Errorf("the second operator sees %+v, want %s %s", all, target, body)
	}
	return id
}

// confirm has bob confirm a request, and send all the opposite options with his confirmation.
func (p *pair) confirm(o *operator.Operation, bits int, id string) error {
	p.T.Helper()
	_, target, body, err := o.Encode(o.With(^bits))
	if err != nil {
		p.T.Fatal(err)
	}
	_, query, _ := strings.Cut(target, "?")
	performed, err := p.send("bob", "POST", strings.TrimSuffix("/v1/confirmations/"+id+"?"+query, "?"), body)
	if o.IsRepeated() && err == nil {
		return nil
	}
	if diff := cmp.Diff([]any{o.With(bits)}, performed); diff != "" {
		p.T.Errorf("confirming %s = %v, and performs another request (-confirmed +performed):\n%s", o.Action, err, diff)
	}
	return err
}

// TestConfirmationCoversOptions sends each irreversible operation with every combination of its
// options.
func TestConfirmationCoversOptions(t *testing.T) {
	p := &pair{keys: map[string][2]string{}, performed: make(chan any, 8), failure: make(chan error, 1)}
	irreversible := slices.DeleteFunc(slices.Clone(operator.All()), func(o *operator.Operation) bool {
		return o.Irreversible == nil && !o.Admits
	})
	for _, o := range irreversible {
		o.Intercept(t, func(request any) (err error) {
			p.performed <- request
			if len(p.failure) > 0 {
				err = <-p.failure
			}
			return err
		})
	}
	p.Served = clitest.Serve(t)
	for _, name := range []string{"ann", "bob"} {
		id, secret := p.Operator(name)
		p.keys[name] = [2]string{id, secret}
	}
	if err := p.Node.Service().RequireConfirmations(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	for _, a := range alone {
		if !slices.ContainsFunc(irreversible, func(o *operator.Operation) bool { return o.Action == a.action }) {
			t.Errorf("%s is not under the two-person rule, which it needs unless %s", a.action, a.why)
		}
	}
	for _, o := range irreversible {
		for bits := range 1 << len(o.Options()) {
			if id := p.request(o, bits); id != "" {
				p.varyAfterConfirming(o, bits, id)
			}
		}
	}
}

// varyAfterConfirming lets the operation fail once: the request then stays, and is confirmed
// already.
func (p *pair) varyAfterConfirming(o *operator.Operation, bits int, id string) {
	p.T.Helper()
	waitsAgain := func(bits int) {
		if other := p.request(o, bits); other != "" {
			testutil.Must(p.send("ann", "DELETE", "/v1/confirmations/"+other, nil))(p.T)
		}
	}
	if !o.IsRepeated() {
		p.failure <- errors.New("not now")
	}
	err := p.confirm(o, bits, id)
	if (err == nil) != o.IsRepeated() {
		p.T.Fatalf("confirming %s = %v, want an error only if the operation has run and failed", o.Action, err)
	}
	for i := range o.Options() {
		waitsAgain(bits ^ 1<<i)
	}
	if o.IsRepeated() {
		err = p.repeat(o, bits)
	} else {
		err = p.confirm(o, bits, id)
	}
	if err != nil {
		p.T.Fatalf("completing the confirmed %s: %v", o.Action, err)
	}
	waitsAgain(bits)
}

// repeat has ann send a request again that bob has confirmed.
func (p *pair) repeat(o *operator.Operation, bits int) error {
	method, target, body, err := o.Encode(o.With(bits))
	if err != nil {
		return err
	}
	performed, err := p.send("ann", method, target, body)
	if err == nil && len(performed) != 1 {
		return fmt.Errorf("it is performed %d times, want once", len(performed))
	}
	return err
}
