package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
)

var wildcard = regexp.MustCompile(`\{(\w+)\}`)

// requestFor returns a request for an operation, with x for its wildcard.
func requestFor(o *Operation, query, body string) *http.Request {
	method, path, _ := strings.Cut(wildcard.ReplaceAllString(o.Pattern, "x"), " ")
	return httptest.NewRequest(method, path+query, strings.NewReader(body))
}

// TestRows holds what the generic code relies on.
func TestRows(t *testing.T) {
	actions := map[string]bool{}
	for _, o := range All() {
		if o.Level < Policy || o.Level > Socket || o.Action == "" || o.Command == "" || actions[strings.ToLower(o.Action)] {
			t.Errorf("%s: want a level, a command and an action of its own", o.Pattern)
		}
		actions[strings.ToLower(o.Action)] = true
		if got := Find(requestFor(o, "", "")); got != o {
			t.Errorf("Find(%s) = %v, want its row", o.Pattern, got)
		}
		params, hasBody := o.params()
		var inPath []string
		for _, p := range params {
			name, kind := p.Tag.Get("path"), p.Type.Kind()
			if name != "" {
				inPath = append(inPath, "{"+name+"}")
			}
			if p.Tag.Get("json") != "-" || kind != reflect.String && (kind != reflect.Bool || name != "") {
				t.Errorf(`%s: field %s is in the URL: want json:"-" and a string, or a bool in the query`, o.Action, p.Name)
			}
		}
		if diff := cmp.Diff(wildcard.FindAllString(o.Pattern, -1), inPath); diff != "" {
			t.Errorf("%s: wildcards and path fields differ (-pattern +request):\n%s", o.Action, diff)
		}
		if hasBody && o.ReadOnly() {
			t.Errorf("%s is a GET and its request has a body; tag the fields as query", o.Action)
		}
		if o.Irreversible != nil && o.response == reflect.TypeFor[Stream]() {
			t.Errorf("%s is irreversible, and ConfirmAct cannot return a stream", o.Action)
		}
	}
}

// TestWhatOneOperatorMayDo: a new row for named operators is under the two-person rule, or somebody
// has decided that it gives neither the domain key nor a way round the rule.
func TestWhatOneOperatorMayDo(t *testing.T) {
	want := []string{
		"ApproveCertificate", "ConfirmAct", "CreateAccount", "CreateServedCredential", "CreateServedStore", "CreateService",
		"DeleteGuardrail", "PutGuardrail", "PutServedKey", "PutServedPolicy", "ReplaceKMIPCertificate", "SetHomeRegion",
		"ShareIdentities", "TrustRegion", "UnblockServedStore", "WithdrawAct",
	}
	var alone []string
	for _, o := range All() {
		if o.Level == Named && o.Irreversible == nil && !o.Admits {
			alone = append(alone, o.Action)
		}
	}
	slices.Sort(alone)
	if diff := cmp.Diff(want, alone); diff != "" {
		t.Errorf("one named operator may (-want +got):\n%s", diff)
	}
}

// TestEffectsOfWhatWaits: a confirmation declares all that it can perform, and no row but the
// snapshot, which is sealed, hands out key material to one operator.
func TestEffectsOfWhatWaits(t *testing.T) {
	for _, o := range All() {
		waits := o.Irreversible != nil || o.Admits
		if missing := o.Effects &^ ConfirmAct.Effects; waits && missing != 0 {
			t.Errorf("ConfirmAct can perform %s, want it to declare %v too", o.Action, missing)
		}
		exempt := o.Level == Socket || o == SaveSnapshot.Operation || o == ConfirmAct.Operation
		if o.Effects.Has(effect.Exports|effect.ReleasesPlaintext) && !waits && !exempt {
			t.Errorf("%s declares %v, want it under the two-person rule", o.Action, o.Effects)
		}
	}
}

// TestReleasedRoutes: the routes of 0.2.0 keep their action, level and place in the two-person rule.
func TestReleasedRoutes(t *testing.T) {
	released, err := os.ReadFile("testdata/routes-0.2.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	have := map[string]bool{}
	for _, o := range All() {
		have[fmt.Sprintln(o.Pattern, o.Action, o.Level, o.Irreversible != nil)] = true
	}
	for line := range strings.Lines(string(released)) {
		if !have[line] {
			t.Errorf("the table has no row %q", line)
		}
	}
}

// TestUnreadableRequests: every route answers 400 before its function runs, which would panic here.
func TestUnreadableRequests(t *testing.T) {
	h := (&Backend{Log: slog.New(slog.DiscardHandler)}).Handler()
	refused := func(o *Operation, query, body string) {
		t.Helper()
		w := httptest.NewRecorder()
		h.ServeHTTP(w, requestFor(o, query, body))
		var failure AdminError
		if err := json.Unmarshal(w.Body.Bytes(), &failure); err != nil || w.Code != http.StatusBadRequest || failure.Error == "" {
			t.Errorf("%s%s with body %.20q = %d %s, want 400 and an error", o.Pattern, query, body, w.Code, w.Body)
		}
	}
	for _, o := range All() {
		for _, body := range []string{`{`, `{"a":}`, `{} x`, "\x00", "{}" + strings.Repeat(" ", maxBody)} {
			refused(o, "", body)
		}
		if _, hasBody := o.params(); hasBody {
			refused(o, "", `1`)
			if !o.optionalBody {
				refused(o, "", "") // or it would mean "required": false, or a rotation
			}
		}
		if o.request == reflect.TypeFor[AuditQuery]() {
			for _, query := range []string{"?key=k&from=today", "?key=k&to=1", "?key=k&limit=0", "?key=k&limit=x"} {
				refused(o, query, "")
			}
		}
	}
	refused(CreateJoinToken.Operation, "", `{"life":"soon"}`)
	refused(ListKeyUses.Operation, "", "")
}

// TestRoundTrip: the function gets the request that the client sent, whatever characters it has.
func TestRoundTrip(t *testing.T) {
	for _, o := range All() {
		in := reflect.New(o.request)
		fill(in.Elem(), "")
		method, target, body, err := o.encode(in.Elem().Interface())
		if err != nil {
			t.Fatal(err)
		}
		r := httptest.NewRequest(method, target, nil)
		if Find(r) != o {
			t.Fatalf("%s %s is not routed to %s", method, target, o.Action)
		}
		got, err := o.decode(r.URL, body)
		if diff := cmp.Diff(in.Interface(), got); err != nil || diff != "" {
			t.Errorf("%s: decode(encode(request)) = %v (-sent +got):\n%s", o.Action, err, diff)
		}
	}
}

// fill gives every field a value, and every text a different one.
func fill(v reflect.Value, name string) {
	switch {
	case v.Kind() == reflect.Struct:
		for f, field := range v.Fields() {
			fill(field, f.Name)
		}
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case v.Kind() == reflect.String:
		v.SetString(name + " /?&#%2F+{ü}")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt() || v.CanUint() || v.CanFloat():
		v.Set(reflect.ValueOf(7).Convert(v.Type()))
	}
}

// TestBodyCannotReplacePath: authorization reads the path, so the function must get the same name.
func TestBodyCannotReplacePath(t *testing.T) {
	got, err := ForgetRegion.decode(requestFor(ForgetRegion.Operation, "?name=y", "").URL, []byte(`{"name":"y","-":"y"}`))
	if diff := cmp.Diff(&ForgetRequest{Name: "x"}, got); err != nil || diff != "" {
		t.Errorf("decode = %v (-want +got):\n%s", err, diff)
	}
}

func TestStatusOfErrors(t *testing.T) {
	for want, errs := range map[int][]error{
		400: {region.ErrAccountID, region.ErrGuardrail, region.ErrServiceName, region.ErrOperatorName, region.ErrQuota, region.ErrServedWish},
		403: {region.ErrSecond},
		404: {
			region.ErrNoAccount, region.ErrNoGuardrail, region.ErrNoService, region.ErrNoOperator, region.ErrNoSuchAct,
			region.ErrNoServed, region.ErrUnknownRegion, cluster.ErrNoSuchMember,
		},
		409: {
			region.ErrAccountExists, region.ErrServiceKeys, region.ErrOperatorKeys, region.ErrWaits, region.ErrServedExists,
			region.ErrVanish, cluster.ErrQuorum, cluster.ErrRemoved, cluster.ErrMember, membership.ErrTimeRight, federation.ErrHeld,
		},
		503: {cluster.ErrNoLeader, cluster.ErrUnknown, errors.New("other")},
	} {
		for _, err := range errs {
			if got := errkind.Status(fmt.Errorf("wrapped: %w", err)); got != want {
				t.Errorf("Status(%v) = %d, want %d", err, got, want)
			}
		}
	}
}

// FuzzDecode: a request is decoded or refused with 400, and what is decoded can be sent again.
func FuzzDecode(f *testing.F) {
	for i := range All() {
		f.Add(uint(i), "name=x&dry-run=1", []byte(`{"name":"x","dryRun":true,"use":[]}`))
	}
	f.Fuzz(func(t *testing.T, i uint, query string, body []byte) {
		o := table[i%uint(len(table))]
		u := requestFor(o, "", "").URL
		u.RawQuery = query
		in, err := o.decode(u, body)
		if err == nil {
			_, _, _, err = o.encode(reflect.ValueOf(in).Elem().Interface())
		}
		if err != nil && errkind.Status(err) != http.StatusBadRequest {
			t.Errorf("%s(%q, %q) = %v, want a request or status 400", o.Action, query, body, err)
		}
	})
}
