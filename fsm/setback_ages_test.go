package fsm

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// ages are the times that SetBackTime takes back. Each is put into the state, and read from it.
var ages = map[string]func(t *tx, at int64) (read func(*State) int64){
	"HomeRegion.CurrentAt": func(t *tx, at int64) func(*State) int64 {
		t.regionRow().Home = &HomeRegion{Name: "home", CurrentAt: at}
		return func(s *State) int64 { return s.Home().CurrentAt }
	},
	"OtherRegion.HeardAt": func(t *tx, at int64) func(*State) int64 {
		t.put(tableOtherRegions, &OtherRegion{Name: "other", HeardAt: at})
		return func(s *State) int64 { return s.otherRegion("other").HeardAt }
	},
	"KeyStore.Since": func(t *tx, at int64) func(*State) int64 {
		t.put(tableKeyStores, &KeyStore{Account: account1, ID: "cks-1", Name: "store", Since: at})
		return func(s *State) int64 { return slices.Collect(s.AllKeyStores())[0].Since }
	},
	"KeyUse.At": func(t *tx, at int64) func(*State) int64 {
		t.put(tableKeyUses, &KeyUse{Account: account1, KeyID: keyID(1), At: at})
		return func(s *State) int64 { return s.keyUse(account1, keyID(1)).At }
	},
	"CredentialUse.At": func(t *tx, at int64) func(*State) int64 {
		t.put(tableCredentialUses, &CredentialUse{ID: "AKIA1", At: at})
		return func(s *State) int64 { return s.credentialUse("AKIA1").At }
	},
	"RecoveryKey.RehearsedAt": func(t *tx, at int64) func(*State) int64 {
		t.put(tableRecoveryKeys, &RecoveryKey{Name: "recovery-1", RehearsedAt: at})
		return func(s *State) int64 { return s.RecoveryKey("recovery-1").RehearsedAt }
	},
}

func TestSetBackAges(t *testing.T) {
	const to = now0 + day
	for name, put := range ages {
		for at, want := range map[int64]int64{now0: now0, now0 + 30*day: to} {
			l := newRegion(t)
			l.ok(newKey(account1, 1))
			l.do(&TermStart{"n1"}, now0+30*day)
			var read func(*State) int64
			l.edit(func(t *tx) { read = put(t, at) })
			eq(t, name, l.do(&SetBackTime{To: to, Ages: true}, now0+30*day).Code, OK)
			eq(t, name, read(l.state()), want)
		}
	}
}

// An operator who is named after time was set back would pass for one who was there before the
// request.
func TestSetBackEndsPendingActs(t *testing.T) {
	for _, ends := range []bool{false, true} {
		l := newRegion(t)
		act := ActRequest{ID: "act", Method: "POST", Path: "/v1/recovery-keys", Action: "RegisterRecoveryKey", RequestedBy: "ann"}
		eq(t, "the request", l.do(&PutPendingAct{act}, now0+30*day).Code, OK)
		eq(t, "setting back", l.do(&SetBackTime{To: now0, Ages: ends}, now0+30*day).Code, OK)
		eq(t, "the request has ended", l.state().PendingAct("act") == nil, ends)
	}
}

// otherTimes says why the remaining times do no harm in a future that was taken back.
var otherTimes = map[string]string{
	`\.(Created|Updated|Joined|Added|Rotated|Started|Finished|Credential)At$|^AuditHead\.At$`: "shown; an age from it is late",
	`\.(Expires|Deletion|Deleted|Erase|Next)At$|^Region\.TrackedSince$|^Consent(Rule)?\.`:     "what is due comes late, never early",
	`^SessionKey\.|^Region\.HoldUntil$|^PendingAct\.RequestedAt$`:                             "ended or set anew by SetBackTime",
}

// A new time in a row needs a decision: what happens if it lies in the future?
func TestEveryStoredTimeIsJudged(t *testing.T) {
	isTime := regexp.MustCompile(`(At|Since|Until|UseFrom)$`)
	rows, _ := table()
	for _, path := range testutil.Must(filepath.Glob("*.go"))(t) {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		ast.Inspect(testutil.Must(parser.ParseFile(token.NewFileSet(), path, nil, 0))(t), func(n ast.Node) bool {
			spec, ok := n.(*ast.TypeSpec)
			if !ok || slices.ContainsFunc(rows, func(r *commandRow) bool { return r != nil && r.name == spec.Name.Name }) {
				return true
			}
			row, ok := spec.Type.(*ast.StructType)
			if !ok {
				return true
			}
			for _, f := range row.Fields.List {
				if f.Tag == nil || len(f.Names) == 0 || types.ExprString(f.Type) != "int64" || !isTime.MatchString(f.Names[0].Name) {
					continue
				}
				name := spec.Name.Name + "." + f.Names[0].Name
				judged := ages[name] != nil
				for pattern := range otherTimes {
					judged = judged || regexp.MustCompile(pattern).MatchString(name)
				}
				if !judged {
					t.Errorf("%s may lie in the future after a clock was ahead: add it to setBackAges and ages, or to otherTimes", name)
				}
			}
			return true
		})
	}
}

// edit changes the state without a command.
func (l *lab) edit(change func(*tx)) {
	d := newDraft(l.fsm.interner, l.state())
	t := &tx{view: d.view, d: d, index: d.index, time: d.now, now: d.now}
	change(t)
	if err := t.flushWithOrphans(); err != nil {
		l.t.Fatal(err)
	}
	l.fsm.publish(d.commit(), nil)
}
