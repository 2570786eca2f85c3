package check

import (
	"math"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/chaos/history"
)

func TestLedgerOfSecrets(t *testing.T) {
	type texts = map[string]string
	at := func(call int64, kind string, outcome history.Outcome, code string, in, out texts) history.Op {
		op := history.Op{Workload: LedgerName, Kind: kind, Key: "k", Call: call, Return: call + 5, Outcome: outcome, Error: code, In: in, Out: out}
		if outcome == history.Unknown {
			op.Return = math.MaxInt64
		}
		return op
	}
	create := at(0, "CreateSecret", history.OK, "", texts{"secret": "s", "value": "one"}, texts{"version": "1"})
	read := func(call int64, value string) history.Op {
		return at(call, "GetSecretValue", history.OK, "", texts{"secret": "s", "version": "1"}, texts{"value": value})
	}
	refused := func(call int64, code string) history.Op {
		return at(call, "GetSecretValue", history.Refused, code, texts{"secret": "s", "version": "1"}, nil)
	}
	disable, lost := at(20, "DisableKey", history.OK, "", nil, nil), at(20, "DisableKey", history.Unknown, "", nil, nil)
	for _, c := range []struct {
		want string
		ops  []history.Op
	}{
		{"", []history.Op{read(10, "one"), disable, read(24, "one"), refused(18, "DisabledException"), refused(30, "DisabledException")}},
		{"", []history.Op{lost, read(30, "one"), refused(40, "DisabledException")}},
		{"has changed", []history.Op{read(10, "two")}},
		{"is refused", []history.Op{refused(10, "NotFoundException")}},
		{"is refused", []history.Op{refused(10, "DisabledException"), disable}},
		{"released after", []history.Op{disable, read(26, "one")}},
		{"twice", []history.Op{at(10, "PutSecretValue", history.OK, "", texts{"secret": "s", "value": "two"}, texts{"version": "1"})}},
	} {
		got := Ledger(append(c.ops, create))
		if c.want == "" && len(got) > 0 || c.want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, c.want)) {
			t.Errorf("Ledger(%v) = %v, want %q", c.ops, got, c.want)
		}
	}
}
