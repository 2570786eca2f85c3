package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// limited is a lab's region behind a server with limits of its own, and a service whose response has the
// size that the request asks for.
type limited struct {
	*grantLab
	http.Handler
	limits  *pipeline.Limits
	metrics *traces
	paged   bool   // that service charges its answer first, as lists do
	inside  func() // is called while that service performs a request
}

type sizeIn struct {
	Size int32 `wire:"Size"`
}

func newLimited(t *testing.T, cfg api.Config, limits pipeline.LimitsConfig) *limited {
	l := &limited{grantLab: newGrantLab(t), limits: pipeline.NewLimits(limits), metrics: &traces{Registry: prometheus.NewRegistry()}, inside: func() {}}
	l.limits.Register(l.metrics)
	t.Cleanup(l.limits.Flush)
	cfg.Service, cfg.Audit, cfg.Limits = l.service, l.grantLab, l.limits
	cfg.Services = []*jsonapi.API{{Target: "Fill_1.", Service: "fill", Rate: 1000, Operations: map[string]*jsonapi.Operation{
		"Fill": jsonapi.Define(func(_ context.Context, c *region.Call, in *sizeIn) (*lookOut, error) {
			if l.paged && !c.Work.Fits(int(in.Size)) {
				return &lookOut{}, nil
			}
			l.inside()
			return &lookOut{Found: strings.Repeat("x", int(in.Size))}, nil
		}, "Size"),
	}}}
	l.Handler = newServer(t, cfg).Handler()
	return l
}

func (l *limited) kms(who *login, operation, body string) *httptest.ResponseRecorder {
	return l.handle(l, who, "kms", "POST /", body, "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "TrentService."+operation)
}

func (l *limited) fill(h http.Handler, who *login, size int) int {
	return l.handle(h, who, "fill", "POST /", fmt.Sprintf(`{"Size":%d}`, size), "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "Fill_1.Fill").Code
}

// encrypt returns the error of an Encrypt with the largest context, "" for success.
func (l *limited) encrypt(who *login, key string) string {
	body := fmt.Sprintf(`{"KeyId":%q,"Plaintext":"eA==","EncryptionContext":{"k":%q}}`, key, strings.Repeat("v", 8000))
	return l.kms(who, "Encrypt", body).Header().Get("X-Amzn-Errortype")
}

// written returns the bytes of the records since the last call.
func (l *limited) written() (bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		bytes += len(r)
	}
	l.records = nil
	return bytes
}

// Not parallel, since it measures the heap.
func TestSessionsShareCompiledPolicies(t *testing.T) {
	l := newGrantLab(t)
	user := l.newUser(owner, "u", fmt.Sprintf(
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringNotLike":{"aws:username":%q}}}}`,
		strings.Repeat("*x?", 600)))
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools are emptied by the second
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	_, cached := cache.Shared.Stats()
	before := heap()
	for range 40 {
		c := testutil.Must(user.sts.GetSessionToken(t.Context(), &sts.GetSessionTokenInput{}))(t).Credentials
		session := &login{id: *c.AccessKeyId, secret: *c.SecretAccessKey, token: *c.SessionToken}
		if w := (&limited{grantLab: l, Handler: l.server.Handler()}).kms(session, "ListKeys", "{}"); w.Code != http.StatusOK {
			t.Fatalf("ListKeys = %s, want success", w.Body)
		}
	}
	_, now := cache.Shared.Stats()
	one := now["policies"].Bytes - cached["policies"].Bytes
	t.Logf("the policy takes %d bytes, all sessions %d", one, heap()-before)
	if grown := heap() - before; grown > 4<<20 || 40*one < 8<<20 {
		t.Errorf("40 sessions with a policy of %d KiB take %d KiB, want about one copy of it", one>>10, grown>>10)
	}
}

// unread is a client that does not read its response.
type unread struct {
	http.ResponseWriter
	status chan<- int
	leave  <-chan struct{}
}

func (u unread) WriteHeader(status int) {
	if u.status <- status; status == http.StatusOK || status == http.StatusBadRequest {
		<-u.leave
	}
}

func TestUnreadResponses(t *testing.T) {
	t.Parallel()
	l := newLimited(t, api.Config{MaxInFlight: 1}, pipeline.LimitsConfig{Memory: 16 << 20}) // 1 MiB for responses
	statuses, leave := make(chan int), make(chan struct{})
	deaf := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { l.ServeHTTP(unread{w, statuses, leave}, r) })
	var clients sync.WaitGroup
	send := func(who *login, size int) int {
		clients.Go(func() { l.fill(deaf, who, size) })
		return <-statuses
	}
	loud, quiet := l.root(owner), l.root(partner)
	for _, who := range []*login{nil, nil, loud, loud} {
		if status := send(who, 10); status == http.StatusServiceUnavailable {
			t.Error("a request finds no slot beside clients that do not read, want one")
		}
	}
	held := 0
	for held < 20 && send(loud, 100<<10) == http.StatusOK {
		held++
	}
	if small, other := l.fill(l, loud, 10), l.fill(l, quiet, 100<<10); held < 5 || held > 9 || small != http.StatusOK || other != http.StatusOK {
		t.Errorf("an account leaves %d responses of 100 KiB unread, then a small one is %d and another account's %d, want about 8, 200 and 200",
			held, small, other)
	}
	l.metrics.hold(t, httptest.NewRecorder(), "refused_total "+owner+" responses 1", "unsent_bytes")
	close(leave)
	clients.Wait()
	l.metrics.hold(t, httptest.NewRecorder(), "!unsent_bytes")
}

// Pages count while they are made, not only once they are encoded.
func TestPagesShareMemory(t *testing.T) {
	t.Parallel()
	l := newLimited(t, api.Config{}, pipeline.LimitsConfig{Memory: 16 << 20}) // 1 MiB for responses
	loud, quiet := l.root(owner), l.root(partner)
	made, last, other := 0, 0, 0
	l.paged, l.inside = true, func() {
		if made++; made < 40 && last == 0 {
			if status := l.fill(l, loud, 100<<10); last == 0 {
				last = status
				other = l.fill(l, quiet, 20<<10)
			}
		}
	}
	if l.fill(l, loud, 100<<10); made < 5 || made > 11 || last != http.StatusServiceUnavailable || other != http.StatusOK {
		t.Errorf("%d pages of 100 KiB are made at a time, then one is %d and another account's %d, want about 9, 503 and 200", made, last, other)
	}
	l.metrics.hold(t, httptest.NewRecorder(), "!unsent_bytes")
}

func TestFloodOfRefusals(t *testing.T) {
	t.Parallel()
	log := fair.NewAudit(time.Hour)
	log.SetCapacity(1 << 20) // 32 KiB for the refusals of a principal
	l := newLimited(t, api.Config{}, pipeline.LimitsConfig{Audit: log})
	key := *l.key()
	loud, colleague := l.newUser(owner, "loud", statement("Allow", "kms:ListKeys", "*")), l.newUser(owner, "colleague", "")
	l.encrypt(loud, key)
	r := l.recorded("Encrypt")[0]
	if text := testutil.Must(json.Marshal(r))(t); len(text) > 4<<10 || r["requestParameters"].(map[string]any)["keyId"] != key || r["errorCode"] != "AccessDenied" {
		t.Errorf("the record of a refusal has %d bytes: %.2000s; want at most 4 KiB with key and error", len(text), text)
	}
	answers := map[string]int{}
	for range 60 {
		answers[l.encrypt(loud, key)]++
	}
	throttled := answers["ThrottlingException"]
	if size := l.written(); throttled < 20 || answers["AccessDeniedException"] != 60-throttled || size > 40<<10 {
		t.Errorf("60 refused calls get %v and write %d bytes, want most of them throttled after 32 KiB", answers, size)
	}
	if got, allowed := l.encrypt(colleague, key), l.kms(loud, "ListKeys", "{}").Code; got != "AccessDeniedException" || allowed != http.StatusOK || len(l.recorded("Encrypt")) != 1 {
		t.Errorf("then a colleague gets %q and an allowed call %d, want AccessDeniedException with a record, and 200", got, allowed)
	}
	l.limits.Flush()
	counts := fmt.Sprint(l.recorded("CountRefusedCalls"))
	for _, want := range []string{fmt.Sprintf("calls:map[Encrypt AccessDenied:%d] count:%[1]d", throttled), "userName:loud", "recipientAccountId:" + owner} {
		if strings.Count(counts, want) != 1 {
			t.Errorf("the counts are %s, want %q once", counts, want)
		}
	}
	l.metrics.hold(t, httptest.NewRecorder(), fmt.Sprintf("refused_total %s refusals %d", owner, throttled))
}

func TestShareOfTheAuditLog(t *testing.T) {
	t.Parallel()
	log := fair.NewAudit(time.Hour)
	log.SetCapacity(600 << 10)
	l := newLimited(t, api.Config{}, pipeline.LimitsConfig{Audit: log})
	key, app, other := *l.key(), l.newUser(owner, "app", statement("Allow", "*", "*")), l.root(partner)
	l.kms(other, "ListKeys", "{}")
	l.written()
	allowed := 0
	for allowed < 40 && l.encrypt(app, key) == "" {
		allowed++
	}
	if got, size := l.encrypt(app, key), l.written(); got != "ThrottlingException" || size < allowed*8000 || size > 250<<10 {
		t.Errorf("after %d calls and %d bytes Encrypt = %q, want whole records up to 200 KiB and then ThrottlingException", allowed, size, got)
	}
	if got, stop := l.kms(other, "ListKeys", "{}").Code, l.kms(l.root(owner), "DisableKey", `{"KeyId":"`+key+`"}`).Code; got != http.StatusOK || stop != http.StatusOK {
		t.Errorf("then another account gets %d and the administrator's DisableKey %d, want 200 for both", got, stop)
	}
	l.metrics.hold(t, httptest.NewRecorder(), "refused_total "+owner+" audit 2")
}

// Every generation of an RSA key waits for a turn and ends at the deadline. One that goes on keeps its turn.
func TestExpensiveWorkTakesTurns(t *testing.T) {
	t.Parallel()
	l := newLimited(t, api.Config{Timeout: 500 * time.Millisecond}, pipeline.LimitsConfig{})
	loud, key := l.root(owner), *l.key()
	imported := *l.key(func(in *kms.CreateKeyInput) { in.Origin = "EXTERNAL" })
	signing := *l.key(func(in *kms.CreateKeyInput) { in.KeySpec, in.KeyUsage = "ECC_NIST_P384", "SIGN_VERIFY" })
	l.hsm.Inject(hsmtest.Fault{Method: "Generate", Hang: true})
	defer l.hsm.Heal()
	before, workers := l.hsm.Calls("Generate"), max(1, runtime.GOMAXPROCS(0)-1)
	var clients sync.WaitGroup
	wantBusy := func(operation, body string) {
		clients.Go(func() {
			if w := l.kms(loud, operation, body); w.Code != http.StatusServiceUnavailable {
				t.Errorf("%s = %d %s, want 503 at the deadline", operation, w.Code, w.Body)
			}
		})
	}
	const create = `{"KeySpec":"RSA_2048","KeyUsage":"SIGN_VERIFY"}`
	for range workers {
		wantBusy("CreateKey", create)
	}
	clients.Wait()
	wantBusy("CreateKey", create)
	wantBusy("GenerateDataKeyPair", `{"KeyId":"`+key+`","KeyPairSpec":"RSA_2048"}`)
	wantBusy("GetParametersForImport", `{"KeyId":"`+imported+`","WrappingAlgorithm":"RSAES_OAEP_SHA_256","WrappingKeySpec":"RSA_2048"}`)
	clients.Wait()
	l.metrics.hold(t, httptest.NewRecorder(), "!expensive_seconds_total")
	l.kms(loud, "Sign", `{"KeyId":"`+signing+`","Message":"eA==","SigningAlgorithm":"ECDSA_SHA_384"}`)
	if w, begun := l.kms(loud, "Encrypt", `{"KeyId":"`+key+`","Plaintext":"eA=="}`), l.hsm.Calls("Generate")-before; w.Code != http.StatusOK || begun != workers {
		t.Errorf("Encrypt = %d beside %d generations, want 200 beside %d", w.Code, begun, workers)
	}
	l.metrics.hold(t, httptest.NewRecorder(), "refused_total "+owner+" processor 3", "!expensive_waiting",
		"expensive_seconds_total "+owner, "delayed_seconds_total "+owner)
}

func TestSheddingForMemory(t *testing.T) {
	t.Parallel()
	short := true
	l := newLimited(t, api.Config{}, pipeline.LimitsConfig{MemoryShort: func() bool { return short }})
	loud, quiet := l.root(owner), l.root(partner)
	for _, want := range []int{16, 40} {
		inFlight := 0
		nest := func() {
			if inFlight++; inFlight < 40 && l.fill(l, loud, 1) == http.StatusOK {
				return
			}
			if got := l.kms(quiet, "ListKeys", "{}").Code; got != http.StatusOK {
				t.Errorf("memory short %v: another account gets %d, want 200", short, got)
			}
		}
		l.inside = nest
		if l.fill(l, loud, 1); inFlight != want {
			t.Errorf("memory short %v: an account has %d requests in flight, want %d", short, inFlight, want)
		}
		short = false
	}
	l.metrics.hold(t, httptest.NewRecorder(), "refused_total "+owner+" memory 1")
}
