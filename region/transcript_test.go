package region_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/xksproxy"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

var writeTranscripts = flag.Bool("write-transcripts", false, "rewrite testdata/transcripts")

const (
	owner   = "111122223333"
	partner = "444455556666"
)

// transcript makes calls of clients and operators on a node in this process, and holds all answers and audit records, as a whole, against a file
// in testdata/transcripts. What differs from run to run has a name there, by which later calls can refer to it: "id-1" is an id, "blob-2:32" are
// bytes, 32 of them or up to 7 fewer, "now+7d" is a time.
//
// Before a call may succeed, each of its calls of the HSM and of the cluster fails once. It must then fail and change nothing. Afterwards an SDK
// repeats every change and must get the same answer.
type transcript struct {
	t       *testing.T
	node    *cluster.Node
	hsm     *hsmtest.Faulty
	service *region.Service
	server  http.Handler
	ahead   atomic.Int64  // nanoseconds
	asker   *region.Asker // of acts, nil for the node itself
	// inSteps says that what is done next consists of several changes, the first of which may stay if another fails.
	inSteps bool

	text  strings.Builder
	names map[string]string // what has a name, by it
	named map[string]string // the other way round
	count map[string]int    // by kind
	last  map[string]string // the name of the bytes that were answered last, by member

	mu      sync.Mutex
	records [][]byte // guarded by mu
	// calls counts the calls of the cluster, and written the changes that it took. The call numbered failing fails, none if it is 0.
	calls, written, failing int // guarded by mu
}

func newTranscript(t *testing.T) *transcript {
	t.Helper()
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	l := &transcript{t: t, names: map[string]string{}, named: map[string]string{}, count: map[string]int{}, last: map[string]string{}}
	module, err := soft.Open(soft.Options{GenerateRSA: publishedrsa.Generate, InMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = module.Close() })
	l.hsm = hsmtest.NewFaulty(&seeded{Module: module, random: mathrand.NewChaCha8([32]byte{})})
	fatal := func(err error) { t.Errorf("the node must stop: %v", err) }
	var service atomic.Pointer[region.Service]
	machine, err := fsm.New(fsm.Options{Fatal: fatal, Sink: l.sink, OnEvent: func(ev fsm.Event) {
		if s := service.Load(); s != nil {
			s.Forget(ev)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	const soon = 20 * time.Millisecond
	if l.node, err = cluster.Open(cluster.Config{
		Dir: t.TempDir(), FSM: machine, Fatal: fatal, Bootstrap: true, Ballast: -1, MinFree: -1,
		Clock:            func() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) },
		HeartbeatTimeout: soon, ElectionTimeout: soon, LeaseTimeout: soon,
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.node.Close() })

	routes := make(map[string]*xks.Route)
	l.service = region.New(region.Config{
		Partition: "aws", Region: "us-east-1", Cluster: l, HSM: l.hsm, BuiltIn: api.BuiltInPolicies("aws"), CustomTags: true,
		Record:         func(ev region.InternalEvent) []byte { return api.InternalRecord("us-east-1", ev) },
		RecordOperator: func(ev region.OperatorEvent) []byte { return api.OperatorRecord("us-east-1", ev) },
		ExternalStores: xks.NewClient(xks.Config{Routes: routes, Signer: func(id string, secret []byte) (xks.Signer, error) {
			signer, err := sigv4.NewSigner(sigv4.Credentials{AccessKeyID: id, SecretAccessKey: secret}, "us-east-1", xks.Service)
			return ahead{signer, &l.ahead}, err
		}}),
	})
	t.Cleanup(l.service.Close)
	service.Store(l.service)
	l.server = api.NewServer(api.Config{Service: l.service, Audit: l}).Handler()
	// The region's external key stores are served by the region itself.
	proxy := httptest.NewUnstartedServer(xksproxy.New(xksproxy.Config{
		Service: l.service, Audit: discard{}, Fleet: func(context.Context) (int, []xks.EKMDetails) {
			return 1, []xks.EKMDetails{{ID: "n1", Model: "soft", Status: xks.Active}}
		},
	}))
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	roots := x509.NewCertPool()
	roots.AddCert(proxy.Certificate())
	routes["example.com"] = &xks.Route{Address: proxy.Listener.Addr().String(), Roots: roots}
	l.initialize()
	return l
}

// seeded draws the same ids in every run, so that lists have one order.
type seeded struct {
	hsm.Module
	mu     sync.Mutex
	random *mathrand.ChaCha8 // guarded by mu
}

func (s *seeded) Random(_ context.Context, b []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.random.Read(b)
	return err
}

// ahead signs at the region's time.
type ahead struct {
	xks.Signer
	by *atomic.Int64
}

func (a ahead) Sign(r *http.Request, sum [sha256.Size]byte, now time.Time) error {
	return a.Signer.Sign(r, sum, now.Add(time.Duration(a.by.Load())))
}

// discard is an audit log that keeps nothing.
type discard struct{}

func (discard) Append(context.Context, ...[]byte) error { return nil }

func secretOf(account string) []byte { return []byte("secret of account " + account) }

func (l *transcript) initialize() {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), 20*time.Second)
	defer cancel()
	for _, err := l.node.View(ctx); err != nil; _, err = l.node.View(ctx) {
		if ctx.Err() != nil {
			l.t.Fatal(err)
		}
	}
	err := errors.Join(
		l.service.Initialize(ctx, region.InitConfig{
			ClusterID: "0123456789abcdef0123456789abcdef", Account: owner, AccessKeyID: "AKIA" + owner, Secret: shape.NewSecret(secretOf(owner)),
		}),
		l.service.ProposeSetup(ctx, &fsm.PutAccount{Account: fsm.Account{ID: partner, CreatedAt: l.service.Now().UnixMilli() + 1}}),
		l.service.PutRootAccessKey(ctx, partner, "AKIA"+partner, shape.NewSecret(secretOf(partner))),
		l.service.Unlock(ctx),
	)
	if err != nil {
		l.t.Fatal(err)
	}
	// Keys that are derived once are derived now: after a failure the next attempt waits for a second.
	_, key := l.send(owner, "CreateKey", `{}`)
	id := between(string(key), `"KeyId":"`, `"`)
	for _, account := range []string{owner, partner} {
		l.send(account, "CreateGrant", `{"KeyId":"`+id+`","GranteePrincipal":"arn:aws:iam::`+partner+`:root","Operations":["Encrypt"]}`)
	}
	l.send(owner, "ScheduleKeyDeletion", `{"KeyId":"`+id+`","PendingWindowInDays":7}`)
	l.pass(8 * 24 * time.Hour)
}

func between(s, from, to string) string {
	_, s, _ = strings.Cut(s, from)
	s, _, _ = strings.Cut(s, to)
	return s
}

var errPlanted = fmt.Errorf("%w: planted", cluster.ErrNoLeader)

// fails counts a call of the cluster and reports whether it is the one that fails.
func (l *transcript) fails() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls++
	return l.calls == l.failing
}

// View and the following methods make the transcript the service's cluster.
func (l *transcript) View(ctx context.Context) (*fsm.State, error) {
	if l.fails() {
		return nil, errPlanted
	}
	return l.node.View(ctx)
}

func (l *transcript) State() *fsm.State { return l.node.State() }
func (l *transcript) Now() time.Time    { return l.node.Now() }

func (l *transcript) Hold(ctx context.Context, keys ...string) (cluster.Gate, func(), error) {
	return l.node.Hold(ctx, keys...)
}

func (l *transcript) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	return l.ProposeOn(ctx, cluster.Gate{}, cmd)
}

func (l *transcript) ProposeOn(ctx context.Context, gate cluster.Gate, cmd fsm.Command) (fsm.Result, error) {
	if l.fails() {
		return fsm.Result{}, errPlanted
	}
	res, err := l.node.ProposeOn(ctx, gate, cmd)
	if err == nil && res.Code == fsm.OK {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.written++
	}
	return res, err
}

// Append and sink collect audit records.
func (l *transcript) Append(_ context.Context, records ...[]byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		l.records = append(l.records, bytes.Clone(r))
	}
	return nil
}

func (l *transcript) sink(_ uint64, record []byte) error {
	return l.Append(context.Background(), bytes.Split(record, []byte{'\n'})...)
}

// pass lets time pass and does what is due then.
func (l *transcript) pass(d time.Duration) {
	l.t.Helper()
	for ; d > 0; d -= 23 * time.Hour {
		l.ahead.Add(int64(min(d, 23*time.Hour)))
		if err := l.service.RunDue(l.t.Context()); err != nil {
			l.t.Fatal(err)
		}
	}
	l.took()
}

// tend connects and disconnects key stores as the leader does, until none waits for it.
func (l *transcript) tend() {
	l.t.Helper()
	l.ahead.Add(int64(5 * time.Second)) // a store is only disconnected after a while
	ctx, cancel := context.WithTimeout(l.t.Context(), 20*time.Second)
	defer cancel()
	var working sync.WaitGroup
	defer working.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	working.Go(func() { l.service.TendKeyStores(ctx) })
	for {
		waits := false
		for row := range l.node.State().AllKeyStores() {
			waits = waits || row.Connection == fsm.StoreConnecting || row.Connection == fsm.StoreDisconnecting
			if row.Error == string(shape.ConnectionErrorXKSProxyTimedOut) { // the machine is slow
				l.send(row.Account, "DisconnectCustomKeyStore", `{"CustomKeyStoreId":"`+row.ID+`"}`)
				l.send(row.Account, "ConnectCustomKeyStore", `{"CustomKeyStoreId":"`+row.ID+`"}`)
				waits = true
			}
		}
		if !waits {
			return
		}
		select {
		case <-ctx.Done():
			l.t.Fatal("the key stores were not connected or disconnected in time")
		case <-time.After(time.Millisecond):
		}
	}
}

// took returns and forgets the records since the last call.
func (l *transcript) took() [][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	records := l.records
	l.records = nil
	return records
}

// send makes a signed call of KMS. sdk are headers of the SDK's, each with its value.
func (l *transcript) send(account, operation, body string, sdk ...string) (ok bool, answer []byte) {
	l.t.Helper()
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	r.Header.Set("X-Amz-Target", "TrentService."+operation)
	for i := 0; i < len(sdk); i += 2 {
		r.Header.Set(sdk[i], sdk[i+1])
	}
	signer, err := sigv4.NewSigner(sigv4.Credentials{AccessKeyID: "AKIA" + account, SecretAccessKey: secretOf(account)}, "us-east-1", "kms")
	if err == nil {
		err = signer.Sign(r, sha256.Sum256([]byte(body)), time.Now().Add(time.Duration(l.ahead.Load())))
	}
	if err != nil {
		l.t.Fatal(err)
	}
	w := httptest.NewRecorder()
	l.server.ServeHTTP(w, r)
	return w.Code == http.StatusOK, w.Body.Bytes()
}

// calls makes the calls of a text, one on each line: an account if it is not the owner's, the operation, and the request. Lines that begin with #
// are kept. $Member is what an answer last had there.
func (l *transcript) call(lines string) {
	l.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		line = lastIn.ReplaceAllStringFunc(strings.TrimSpace(line), func(member string) string { return l.last[member[1:]] })
		if line == "" || line[0] == '#' {
			l.text.WriteString(line + "\n")
			continue
		}
		who, operation, account := line, "", owner
		if rest, ok := strings.CutPrefix(line, partner+" "); ok {
			who, account = rest, partner
		}
		operation, body, _ := strings.Cut(who, " ")
		request := l.meant(body)
		l.count["invocation"]++
		invocation, answer := strconv.Itoa(l.count["invocation"]), []byte(nil)
		changes := l.step(line, func() (ok bool, shown any) {
			if ok, answer = l.send(account, operation, request, "Amz-Sdk-Invocation-Id", invocation); len(answer) > 0 {
				shown = json.RawMessage(answer)
			}
			return ok, shown
		})
		if changes == 0 || l.inSteps {
			continue
		}
		before := l.node.State().Index()
		_, again := l.send(account, operation, request, "Amz-Sdk-Invocation-Id", invocation, "Amz-Sdk-Request", "attempt=2; max=3")
		if !bytes.Equal(grantToken.ReplaceAll(again, nil), grantToken.ReplaceAll(answer, nil)) || l.node.State().Index() != before {
			l.t.Errorf("%s\n\tis repeated by an SDK that has missed the answer\n\t%s\n\tand gets\n\t%s", line, answer, again)
		}
	}
}

// meant is a text with what its names stand for.
func (l *transcript) meant(text string) string {
	return nameIn.ReplaceAllStringFunc(text, func(name string) string { return cmp.Or(l.names[name], name) })
}

// act lets an operator do something, by the name of the service's method.
func (l *transcript) act(method string, args ...any) {
	l.t.Helper()
	line := method
	for _, a := range args {
		line += " " + l.shown(asJSON(a))
	}
	f := reflect.ValueOf(l.service).MethodByName(method)
	ctx := l.t.Context()
	if l.asker != nil {
		ctx = region.WithAsker(ctx, *l.asker)
	}
	in := []reflect.Value{reflect.ValueOf(ctx)}
	for len(in) < f.Type().NumIn() {
		of := f.Type().In(len(in))
		if of == reflect.TypeFor[*fsm.State]() {
			in = append(in, reflect.ValueOf(l.node.State()))
			continue
		}
		v := reflect.New(of)
		if err := json.Unmarshal([]byte(l.meant(asJSON(args[0]))), v.Interface()); err != nil {
			l.t.Fatalf("%s: %v", line, err)
		}
		in, args = append(in, v.Elem()), args[1:]
	}
	l.step(line, func() (bool, any) {
		out := f.Call(in)
		if err, _ := out[len(out)-1].Interface().(error); err != nil {
			return false, err.Error()
		}
		if len(out) == 1 {
			return true, nil
		}
		return true, out[0].Interface()
	})
}

// hsmMethods are all that can fail.
var hsmMethods = strings.Fields(`CreateDomain DestroyDomain DomainPRF Export ExportDomain ExportUnder Generate HasDomain Health Import ImportDomain
	Key.Agree Key.Decapsulate Key.Decrypt Key.DeriveKey Key.Encapsulate Key.Encrypt Key.MAC Key.Sign Key.Verify Load Random ReplaceTransport Rewrap Transport`)

func (l *transcript) hsmCalls() (n int) {
	for _, m := range hsmMethods {
		n += l.hsm.Calls(m)
	}
	return n
}

// step does something until nothing that it needs fails any more, and writes down how that ended. It returns how many changes were made in the end.
func (l *transcript) step(line string, do func() (ok bool, answer any)) (changes int) {
	l.t.Helper()
	for _, source := range []string{"the HSM", "the cluster"} {
		for n := 1; ; n++ {
			l.took()
			l.mu.Lock()
			written := l.written
			l.calls, l.failing = 0, 0
			if source == "the cluster" {
				l.failing = n
			}
			l.mu.Unlock()
			before := l.hsmCalls()
			if source == "the HSM" {
				l.hsm.Inject(hsmtest.Fault{Skip: n - 1, Times: 1, Err: hsm.ErrUnavailable})
			}
			ok, answer := do()
			l.hsm.Heal()
			l.mu.Lock()
			met := source == "the HSM" && l.hsmCalls()-before >= n || source == "the cluster" && l.calls >= n
			changes = l.written - written
			l.failing = 0
			l.mu.Unlock()
			if text := asJSON(answer); !ok && strings.Contains(text, "proxy did not respond in time") {
				n-- // the machine is slow
				continue
			}
			if ok || !met && source == "the cluster" {
				l.write(line, answer)
				return changes
			}
			if !met {
				break // the same again, with a cluster that fails
			}
			if changes > 0 && !l.inSteps {
				l.t.Errorf("%s\n\tcall %d of %s failed, and the answer is %s, but something was changed", line, n, source, asJSON(answer))
			}
		}
	}
	return changes
}

// write writes down a step with its answer and records.
func (l *transcript) write(line string, answer any) {
	fmt.Fprintf(&l.text, "%s\n", line)
	if answer != nil {
		fmt.Fprintf(&l.text, "\t%s\n", l.shown(asJSON(answer)))
	}
	for _, raw := range l.took() {
		var r map[string]any
		if err := json.Unmarshal(raw, &r); err != nil {
			l.t.Fatalf("%v in %s", err, raw)
		}
		for _, always := range []string{
			"awsRegion", "eventCategory", "eventID", "eventSource", "eventTime", "eventType", "eventVersion", "managementEvent", "recipientAccountId", "requestID",
			"sharedEventID", "sourceIPAddress", "tlsDetails", "userAgent", "userIdentity",
		} {
			delete(r, always)
		}
		for _, empty := range []string{"resources", "responseElements"} {
			if s, _ := r[empty].([]any); len(s) == 0 && (r[empty] == nil || s != nil) {
				delete(r, empty)
			}
		}
		fmt.Fprintf(&l.text, "\trecord %s\n", l.shown(asJSON(r)))
	}
}

func asJSON(v any) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return strings.TrimSpace(b.String())
}

var (
	nameIn = regexp.MustCompile(`\b(id|hex|blob)-\d+(:\d+)?\b`)
	// grantToken differs in every answer.
	grantToken = regexp.MustCompile(`"GrantToken":"[^"]*"`)

	lastIn  = regexp.MustCompile(`\$\w+`)
	idsIn   = regexp.MustCompile(`\bmrk-[0-9a-f]{32}\b|\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\bcks-[0-9a-f]{17}\b|\bA[A-Z]{3}[A-Z2-7]{12,17}\b|\bact-[0-9a-f]{16}\b`)
	hexIn   = regexp.MustCompile(`\b[0-9a-f]{64}\b`)
	timesIn = regexp.MustCompile(`\b2\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z|\b[A-Z][a-z]{2} \d{1,2}, 2\d{3},? \d{1,2}:\d\d:\d\d\s[AP]M`)
)

// random are the members whose bytes differ from run to run.
var random = regexp.MustCompile(`(?i)Blob$|Plaintext$|Key$|^Signature$|^Mac$|Secret$|Token$|Marker$|^AccessKeyId$`)

// shown is JSON with names for what differs from run to run.
func (l *transcript) shown(text string) string {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		l.t.Fatalf("%v in %s", err, text)
	}
	return asJSON(l.show("", v))
}

func (l *transcript) show(member string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(v)) {
			v[k] = l.show(k, v[k])
		}
	case []any:
		for i := range v {
			v[i] = l.show(member, v[i])
		}
	case json.Number:
		if f, err := v.Float64(); err == nil && f > 1.5e9 && f < 3e9 {
			return l.when(time.UnixMilli(int64(f * 1000)))
		}
	case string:
		if (len(v) >= 16 || strings.HasSuffix(member, "Marker")) && random.MatchString(member) && !strings.ContainsAny(v, " {:") {
			size := ""
			if b, err := base64.StdEncoding.DecodeString(v); err == nil && !strings.HasSuffix(member, "Token") {
				size = ":" + strconv.Itoa((len(b)+7)/8*8)
			}
			l.last[member] = l.name("blob", v, size)
			return l.last[member]
		}
		v = idsIn.ReplaceAllStringFunc(v, func(id string) string { return l.name("id", id, "") })
		v = hexIn.ReplaceAllStringFunc(v, func(id string) string { return l.name("hex", id, "") })
		return timesIn.ReplaceAllStringFunc(v, func(text string) string {
			for _, layout := range []string{time.RFC3339, "Jan 2, 2006, 3:04:05 PM", "Jan 2, 2006 3:04:05 PM", "Jan 2, 2006, 3:04:05\u202fPM"} {
				if at, err := time.Parse(layout, text); err == nil {
					return l.when(at)
				}
			}
			return text
		})
	}
	return v
}

func (l *transcript) name(kind, value, size string) string {
	if l.named[value] == "" {
		l.count[kind]++
		name := kind + "-" + strconv.Itoa(l.count[kind]) + size
		l.named[value], l.names[name] = name, value
	}
	return l.named[value]
}

// when is a time relative to the region's, to the hour.
func (l *transcript) when(at time.Time) string {
	switch d := int(at.Sub(l.service.Now()).Round(time.Hour) / time.Hour); {
	case d == 0:
		return "now"
	case d < -2*365*24:
		return "long ago"
	case d > 2*365*24:
		return "in many years"
	case d%24 == 0:
		return fmt.Sprintf("now%+dd", d/24)
	default:
		return fmt.Sprintf("now%+dh", d)
	}
}

// hold compares the transcript with the file.
func (l *transcript) hold(name string) {
	l.t.Helper()
	path := filepath.Join("testdata", "transcripts", name+".txt")
	if *writeTranscripts {
		if err := os.WriteFile(path, []byte(l.text.String()), 0o644); err != nil {
			l.t.Fatal(err)
		}
	}
	b, err := os.ReadFile(path)
	if err != nil {
		l.t.Fatal(err)
	}
	got, want := strings.Split(l.text.String(), "\n"), strings.Split(string(b), "\n")
	for i := range got {
		if i >= len(want) || got[i] != want[i] {
			l.t.Fatalf("%s:%d, to be rewritten by go test ./region -write-transcripts:\ngot  %s\nwant %s", path, i+1, got[i], strings.Join(want[min(i, len(want)):min(i+1, len(want))], ""))
		}
	}
	if len(got) < len(want) {
		l.t.Errorf("%s has more: %s", path, want[len(got)])
	}
}

// wrapped is material encrypted for a set of import parameters.
func (l *transcript) wrapped(publicKey string, material []byte) string {
	l.t.Helper()
	der, err := base64.StdEncoding.DecodeString(l.names[publicKey])
	if err != nil {
		l.t.Fatal(err)
	}
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		l.t.Fatal(err)
	}
	b, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, key.(*rsa.PublicKey), material, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	return l.name("blob", base64.StdEncoding.EncodeToString(b), ":256")
}
