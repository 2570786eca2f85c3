package cloudwatch

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestInputs asks at noon about an account that has called Decrypt n times in the minute n after
// eleven, and Encrypt only yesterday.
func TestInputs(t *testing.T) {
	t.Parallel()
	g := &Region{Operations: []string{"Decrypt", "Encrypt"}, Usage: func(_ context.Context, q usage.Query) *usage.Report {
		r := &usage.Report{Operations: []usage.Tally{{Name: "Decrypt"}}}
		if q.From.Before(noon.Add(-day)) {
			r.Operations = append(r.Operations, usage.Tally{Name: "Encrypt"})
		}
		for at := q.From; at.Before(q.To) && fmt.Sprint(q.Operations) == "[Decrypt]"; at = at.Add(time.Minute) {
			r.Points = append(r.Points, usage.Counts{usage.Succeeded: uint64(at.Minute())}) //nolint:gosec // 0 to 59
		}
		return r
	}}
	table := g.API().Operations
	state := testutil.Must(fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }}))(t).State()
	members := inputtest.OfTable(table, func(o *jsonapi.Operation) any { return o.New() })
	inputtest.Matters(t, "testdata/inputs.txt", members, func(trial inputtest.Trial) string {
		o, body := table[trial.Word(0)], "{"+strings.ReplaceAll(trial.Text, "\n", "")+"}"
		in := o.New()
		invalid, err := o.Input.Decode([]byte(body), in)
		if invalid != nil || err != nil {
			t.Fatalf("%s(%s): %v, %v", trial.Word(0), body, invalid, err)
		}
		out, err := o.Do(t.Context(), &region.Call{Now: noon, State: state, Caller: &region.Caller{Account: "111122223333"}}, in)
		if err != nil {
			return err.Error()
		}
		return string(o.Output.Append(nil, out))
	})
}
