package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/work"
)

// maxAllocated is what one request may allocate from its first byte to its answer, in bytes.
const maxAllocated = 32 << 20

// heavy makes the most expensive valid input of an operation: it prepares what the operation needs and returns its body. A refusal that the
// input of a single region cannot avoid is named.
type heavy struct {
	body    func(*heavyLab) string
	refused string
	// whole: the answer is all that the node has, in a stream that no budget ends.
	whole bool
}

// TestHeaviestRequests sends every operation of every table its most expensive input, by a user whose policies are as expensive, and reports what
// each takes: the steps and the size of the answer are within the request's budget, and so is the memory. An operation without an input here
// fails the test. Then each row gets the densest inputs of its type. What a request allocates, it
// must have reserved.
func TestHeaviestRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("one process measures its memory, which the race detector multiplies")
	}
	l := newHeavyLab(t)
	tables := []struct {
		service string
		names   []string
		inputs  map[string]heavy
	}{{"kms", nil, heavyKMS}, {"iam", slices.Sorted(maps.Keys(iam.API().Operations)), heavyIAM}, {"sts", slices.Sorted(maps.Keys(sts.API().Operations)), heavySTS},
		{"trent", remoteActs(), heavyOperator}}
	for _, op := range slices.Concat(api.Operations(), api.Additions()) {
		tables[0].names = append(tables[0].names, op.Name)
	}
	for _, table := range tables {
		for _, name := range table.names {
			in, ok := table.inputs[name]
			if !ok && strings.HasPrefix(name, "GET ") { // a read of the operator API needs no input
				in = sends("")
			} else if !ok && table.service == "trent" && smallRow(name) {
				continue
			} else if !ok {
				t.Errorf("%s %s has no input here: add the most expensive one that it takes", table.service, name)
				continue
			}
			l.measure(table.service, name, &in)
		}
		for name := range table.inputs {
			if !slices.Contains(table.names, name) {
				t.Errorf("%s %s is no operation", table.service, name)
			}
		}
	}
	l.askServices()
	l.densestInputs()
}

// heavyLab is a node whose handler is called without a connection, so that what is measured is the node's own.
type heavyLab struct {
	*clitest.Served
	handler    http.Handler
	root, user sigv4.Credentials
	operator   sigv4.Credentials // of a named one
	next       int               // for names that nobody has yet
	made       map[string]string // ids of what several inputs use
}

// call signs and sends a request, and returns status and answer.
func (l *heavyLab) call(who sigv4.Credentials, service, name, body string) (int, string) {
	w := httptest.NewRecorder()
	l.handler.ServeHTTP(w, l.request(who, service, name, body))
	return w.Code, w.Body.String()
}

func (l *heavyLab) request(who sigv4.Credentials, service, name, body string) *http.Request {
	l.T.Helper()
	method, path := http.MethodPost, "/"
	if service == "trent" {
		method, path, _ = strings.Cut(name, " ")
		path = api.OperatorPrefix + path
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	if service == "kms" {
		header = http.Header{"Content-Type": {"application/x-amz-json-1.1"}, "X-Amz-Target": {"TrentService." + name}}
	}
	return l.signed(who, service, method, path, header, body)
}

func (l *heavyLab) signed(who sigv4.Credentials, service, method, path string, header http.Header, body string) *http.Request {
	l.T.Helper()
	r := httptest.NewRequest(method, l.URL+path, strings.NewReader(body)).WithContext(l.T.Context())
	r.Header = header
	signer, err := sigv4.NewSigner(who, l.File.Region, service)
	if err == nil {
		err = signer.Sign(r, sha256.Sum256([]byte(body)), time.Now())
	}
	if err != nil {
		l.T.Fatal(err)
	}
	return r
}

// must sends a request of the root user's that has to succeed.
func (l *heavyLab) must(service, name, body string) string {
	l.T.Helper()
	status, answer := l.call(l.root, service, name, body)
	if status != http.StatusOK {
		l.T.Fatalf("%s %s: %d %.400s", service, name, status, answer)
	}
	return answer
}

// counted is an answer whose size is counted, with its beginning for diagnosis.
type counted struct {
	header http.Header
	status int
	size   int
	start  []byte
	ended  context.CancelFunc // of an answer that has no end
}

func (c *counted) Header() http.Header { return c.header }

func (c *counted) WriteHeader(s int) { c.status = s }

func (c *counted) Write(b []byte) (int, error) {
	c.size += len(b)
	c.start = append(c.start, b[:min(len(b), 300-len(c.start))]...)
	return len(b), nil
}

func (c *counted) Flush() { c.ended() }

func (c *counted) SetReadDeadline(time.Time) error { return nil }

func (c *counted) SetWriteDeadline(time.Time) error { return nil }

// measure sends an operation its input and holds what it takes against the bounds.
func (l *heavyLab) measure(service, name string, in *heavy) {
	l.T.Helper()
	who, path, body := l.user, name, in.body(l)
	operation := name
	switch service {
	case "trent":
		who, operation = l.operator, operator.ActionPrefix+remoteAction(name)
		path = strings.ReplaceAll(name, "{name}", strings.Repeat("n", 200))
		path = strings.ReplaceAll(path, "{id}", strings.Repeat("n", 200))
		if strings.HasPrefix(name, http.MethodGet) {
			path, body = path+body, ""
		}
	case "iam", "sts":
		operation = service + ":" + name
	}
	r := l.request(who, service, path, body)
	began, index := processorTime(l.T), l.Node.Cluster().State().Index()
	w, cost := l.serve(r)
	took, allocated := processorTime(l.T)-began, cost.Allocated

	steps := l.steps(operation)
	l.T.Logf("%-55s %3d body %7d answer %7d steps %8d allocated %6.1f MiB processor %v",
		operation, w.status, len(body), w.size, steps, float64(allocated)/(1<<20), took.Round(100*time.Microsecond))
	if ok := w.status < 300; ok != (in.refused == "") || !ok && !strings.Contains(string(w.start), in.refused) {
		l.T.Errorf("%s: %d %s, want %q", operation, w.status, w.start, in.refused)
	}
	if steps > work.Steps || w.size > work.Bytes+work.Bytes/4 && !in.whole || allocated > maxAllocated {
		l.T.Errorf("%s takes %d steps, %d bytes of memory and %d of an answer", operation, steps, allocated, w.size)
	}
	garbage := steps // work of many steps takes turns, which bounds how much of it is under way
	if l.Node.Cluster().State().Index() > index {
		garbage += changeGarbage
	}
	l.holdReserved(operation, w, cost, garbage, func() *http.Request { return l.request(who, service, path, body) })
}

// steps are the most that an operation has taken so far, as the metrics have it.
func (l *heavyLab) steps(operation string) int {
	families, err := l.Node.Metrics().Gather()
	if err != nil {
		l.T.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != "trent_request_steps_max" {
			continue
		}
		for _, m := range f.GetMetric() {
			if m.GetLabel()[0].GetValue() == operation {
				return int(m.GetGauge().GetValue())
			}
		}
	}
	return 0
}

func processorTime(t *testing.T) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// form is the body of a call of IAM or STS.
func form(version, action string, values ...string) string {
	f := url.Values{"Version": {version}, "Action": {action}}
	for i := 0; i < len(values); i += 2 {
		f.Set(values[i], values[i+1])
	}
	return f.Encode()
}

// iam sends a call of IAM that has to succeed.
func (l *heavyLab) iam(action string, values ...string) string {
	l.T.Helper()
	return l.must("iam", action, form("2010-05-08", action, values...))
}

// unique is a name of n characters that nobody has.
func (l *heavyLab) unique(n int) string {
	l.next++
	return fmt.Sprintf("%0*d", n, l.next)
}

// jsonOf is a value as JSON.
func jsonOf(v any) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return b.String()
}

// fromXML is the text of the first element of a name.
func fromXML(answer, name string) string {
	_, rest, _ := strings.Cut(answer, "<"+name+">")
	text, _, _ := strings.Cut(rest, "<")
	return text
}

var _ io.Writer = (*counted)(nil)
