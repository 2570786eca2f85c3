package main

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/rpccbor"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/memorytest"
)

// wire is a row of a table in one of its protocols.
type wire struct {
	name    string
	input   reflect.Type
	encode  func(memorytest.Input) string
	request func(who sigv4.Credentials, body string) *http.Request
}

// wires returns the rows of all tables that the listener of the API serves. Vault, KMIP and XKS
// have a TestMemory of their own.
func (l *heavyLab) wires() (all []wire) {
	to := func(service, name string) func(sigv4.Credentials, string) *http.Request {
		return func(who sigv4.Credentials, body string) *http.Request { return l.request(who, service, name, body) }
	}
	for _, op := range slices.Concat(api.Operations(), api.Additions()) {
		all = append(all, wire{op.Name, op.Input(), memorytest.Input.JSON, to("kms", op.Name)})
	}
	for _, service := range []*query.API{iam.API(), sts.API()} {
		for _, name := range slices.Sorted(maps.Keys(service.Operations)) {
			all = append(all, wire{name, service.Operations[name].Input(), formOf(service.Version, name), to(service.Service, name)})
		}
	}
	for _, service := range l.Node.Services() {
		for _, name := range slices.Sorted(maps.Keys(service.Operations)) {
			all = append(all, l.wiresOf(service, name)...)
		}
	}
	for _, op := range operator.All() {
		if op.Level != operator.Socket && !op.ReadOnly() { // a GET has no body
			all = append(all, wire{op.Pattern, op.Input(), memorytest.Input.JSON, func(who sigv4.Credentials, body string) *http.Request {
				if who.AccessKeyID == l.root.AccessKeyID {
					who = l.operator
				}
				return l.request(who, "trent", strings.NewReplacer("{", "", "}", "").Replace(op.Pattern), body)
			}})
		}
	}
	return all
}

func formOf(version, action string) func(memorytest.Input) string {
	return func(in memorytest.Input) string { return form(version, action) + in.Form() }
}

// wiresOf returns a row of a service beside KMS, in JSON first.
func (l *heavyLab) wiresOf(service *jsonapi.API, name string) []wire {
	to := func(path, media, target string) func(sigv4.Credentials, string) *http.Request {
		return func(who sigv4.Credentials, body string) *http.Request {
			header := http.Header{"Content-Type": {media}}
			if target != "" {
				header.Set("X-Amz-Target", target)
			}
			return l.signed(who, service.Service, http.MethodPost, path, header, body)
		}
	}
	in := service.Operations[name].Input.Type()
	if service.Query == nil {
		return []wire{{name, in, memorytest.Input.JSON, to("/", "application/x-amz-json-1.1", service.Target+name)}}
	}
	path := rpccbor.PathPrefix + strings.TrimSuffix(service.Target, ".") + "/operation/" + name
	return []wire{
		{name, in, memorytest.Input.JSON, to("/", "application/x-amz-json-1.0", service.Target+name)},
		{name + " in CBOR", in, memorytest.Input.CBOR, to(path, "application/cbor", "")},
		{name + " in a form", in, formOf(service.Query.Version, name), to("/", "application/x-www-form-urlencoded", "")},
	}
}

// serve measures a request.
func (l *heavyLab) serve(r *http.Request) (*counted, memorytest.Cost) {
	ctx, cancel := context.WithTimeout(l.T.Context(), time.Minute)
	defer cancel()
	r = r.WithContext(ctx)
	w := &counted{header: make(http.Header), status: http.StatusOK, ended: cancel}
	return w, memorytest.Measure(l.Node.Server().Pipeline().Reserved, func() { l.handler.ServeHTTP(w, r) })
}

// changeGarbage is what a change may allocate in Raft's log, the state and the caches, which have
// bounds of their own.
const changeGarbage = 3 << 20

// piecemeal are the operations that read much more than they answer, and drop it piece by piece.
// What they allocate says nothing of what they hold.
var piecemeal = []string{
	"LookupEvents", "SearchEvents", "GetMetricData", "trent:LookupEvents", "trent:GetDebugBundle",
	"trent:ListNodes", "trent:GetStatus", // they gather the node's metrics
}

// streams are the operations that never hold their whole answer.
var streams = []string{"trent:SaveSnapshot", "trent:TailEvents"}

// holdReserved fails the test unless a request has reserved its answer, and what it has allocated
// beyond some garbage.
func (l *heavyLab) holdReserved(operation string, w *counted, cost memorytest.Cost, garbage int, again func() *http.Request) {
	l.T.Helper()
	if slices.Contains(streams, operation) {
		return
	}
	if w.size > 32<<10 && cost.Reserved < w.size*3/4 {
		l.T.Errorf("%s answers %d bytes and reserves %d, want the answer reserved", operation, w.size, cost.Reserved)
	}
	if slices.Contains(piecemeal, operation) {
		return
	}
	measure := func() memorytest.Cost {
		_, cost := l.serve(again())
		cost.Allocated -= garbage
		return cost
	}
	cost.Allocated -= garbage
	if !cost.Counted() {
		memorytest.Check(l.T, operation, measure)
	}
	if w.size > memorytest.Large {
		l.Node.Server().Pipeline().WithoutResponses(func() { memorytest.Check(l.T, operation+" without memory", measure) })
	}
}

// densestInputs sends each row the densest inputs of its type, as a stranger and as a caller who
// may.
func (l *heavyLab) densestInputs() {
	stranger := clitest.Credentials("AKIAMADEUPMADEUPMADE", strings.Repeat("x", 40), "")
	for _, w := range l.wires() {
		for _, in := range memorytest.Dense(w.input) {
			body, what := w.encode(in), w.name+" with "+in.Name
			from := func(who sigv4.Credentials) func() memorytest.Cost {
				return func() memorytest.Cost {
					_, cost := l.serve(w.request(who, body))
					return cost
				}
			}
			memorytest.CheckStranger(l.T, what, len(body), from(stranger))
			memorytest.Check(l.T, what, from(l.root))
		}
	}
}

// largestAnswers has the inputs for the rows of the services beside KMS whose answers have lists.
func (l *heavyLab) largestAnswers() map[string]map[string]any {
	now, kms := time.Now().UTC().Truncate(time.Minute), map[string]any{"ServiceCode": "kms"}
	dimensions := []any{}
	for name, value := range map[string]string{"Type": "API", "Resource": "Encrypt", "Service": "KMS", "Class": "None"} {
		dimensions = append(dimensions, map[string]any{"Name": name, "Value": value})
	}
	metric := map[string]any{"Namespace": "AWS/Usage", "MetricName": "CallCount", "Dimensions": dimensions}
	var queries []any
	for i := range 100 {
		stat := map[string]any{"Period": 60, "Stat": "Sum", "Metric": metric}
		queries = append(queries, map[string]any{"Id": fmt.Sprint("q", i), "MetricStat": stat, "Label": strings.Repeat("<", 1024)})
	}
	from, to := now.Add(-23*time.Hour).Unix(), now.Add(time.Hour).Unix()
	statistics := map[string]any{"StartTime": from, "EndTime": to, "Period": 60, "Statistics": []any{"Sum"}}
	maps.Copy(statistics, metric)
	return map[string]map[string]any{
		"LookupEvents": {"MaxResults": 50}, "SearchEvents": {"MaxResults": 200},
		"GetUsage":    {"StartTime": from, "EndTime": to, "Period": 60},
		"ListMetrics": {}, "GetMetricStatistics": statistics,
		"GetMetricData": {"StartTime": from, "EndTime": to, "MetricDataQueries": queries},
		"GetResources":  {}, "GetTagKeys": {}, "GetTagValues": {"Key": fmt.Sprintf("%0128d", 0)},
		"ListServices": {}, "ListServiceQuotas": kms, "ListAWSDefaultServiceQuotas": kms,
		"ListEnrolledClients": {"Protocol": "vault"},
	}
}

// askServices asks each such row for its largest answer.
func (l *heavyLab) askServices() {
	for range 100 {
		l.key(map[string]any{"Tags": kmsTags()})
	}
	inputs := l.largestAnswers()
	for _, service := range l.Node.Services() {
		for name, op := range service.Operations {
			if op.Output == nil || !answer.HasList(op.Output.Type()) {
				continue
			}
			if inputs[name] == nil {
				l.T.Errorf("%s answers with a list, and has no input in largestAnswers", name)
				continue
			}
			for _, w := range l.wiresOf(service, name) {
				if strings.HasSuffix(w.name, "form") { // it has other numbers and times
					continue
				}
				request := func() *http.Request { return w.request(l.root, w.encode(memorytest.Input{Tree: inputs[name]})) }
				got, cost := l.serve(request())
				l.T.Logf("%-55s %3d answer %7d %+v", w.name, got.status, got.size, cost)
				if got.status != http.StatusOK {
					l.T.Errorf("%s = %d %s, want success", w.name, got.status, got.start)
				}
				l.holdReserved(name, got, cost, 0, request)
			}
		}
	}
}

// smallRow reports whether the request of an operator's row has no list. The row then needs no
// input by hand: densestInputs makes its texts long.
func smallRow(pattern string) bool {
	all := operator.All()
	at := slices.IndexFunc(all, func(o *operator.Operation) bool { return o.Pattern == pattern })
	return !answer.HasList(all[at].Input())
}
