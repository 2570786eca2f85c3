package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// OperatorPrefix begins the paths of the operator API on a listener; what follows is the path of OperatorAPI.Handler.
const OperatorPrefix = operator.PathPrefix

// operatorService is the service in the scope of signatures for the operator API, and the prefix of its actions.
const operatorService = "trent"

// operatorSource is the eventSource of its records.
const operatorSource = "trent.amazonaws.com"

// OperatorAPI is the API with which operators manage a node and its region.
type OperatorAPI struct {
	Handler http.Handler
	// Act is the act that a request is for, nil if there is nothing at its path.
	//
	// Deprecated: leave it nil, and the table of the operator API decides.
	Act func(*http.Request) *acts.Act
	// TrustRoot makes the root user of the operator's account count as a named operator.
	TrustRoot bool
}

// operatorDoor controls access to the operator API. A request must be signed for the service trent, by a named operator or by a principal of
// the account that the region was made with. Identity policies must allow the principal's act, as far as policies can. Every request is
// recorded.
type operatorDoor struct {
	server *Server
	via    *Endpoint
	api    *OperatorAPI
}

// operatorExchange is one request to the operator API.
type operatorExchange struct {
	exchange
	api  *OperatorAPI
	op   *operator.Operation // nil if there is nothing at the path
	path string              // below OperatorPrefix
}

// ServeHTTP implements http.Handler.
func (d operatorDoor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &operatorExchange{
		exchange: exchange{srv: d.server, via: d.via, r: r, start: time.Now(), id: newID()}, api: d.api,
		path: strings.TrimPrefix(r.URL.Path, OperatorPrefix),
	}
	defer x.wipe()
	w.Header().Set("X-Amzn-Requestid", x.id)
	x.pass(w, x)
}

// answer refuses the request, or hands it to the operator API, whose own bounds hold from here on, since some requests take longer than a
// client's may.
func (x *operatorExchange) answer(w http.ResponseWriter) {
	if x.fault != nil {
		x.refuse(w)
		return
	}
	q := x.r.Clone(region.WithAsker(x.r.Context(), region.Asker{By: x.call.Caller.ARN, AccessKeyID: x.call.Caller.AccessKeyID, RequestID: x.id}))
	q.URL.Path, q.URL.RawPath = x.path, ""
	q.Body, q.ContentLength = http.NoBody, int64(len(x.body))
	if len(x.body) > 0 {
		q.Body = readCloser{bytes.NewReader(x.body)}
	}
	a := &operatorAnswer{ResponseWriter: w, x: x}
	x.api.Handler.ServeHTTP(a, q)
	if !a.begun {
		a.WriteHeader(http.StatusOK)
	}
	x.tally(a.status, a.size)
}

// readCloser is a reader with nothing to close.
type readCloser struct{ *bytes.Reader }

// Close implements io.Closer.
func (readCloser) Close() error { return nil }

// run authenticates and authorizes the caller. Then answer performs the request.
func (x *operatorExchange) run(ctx context.Context) (err error) {
	if x.sig, err = sigv4.Parse(x.r); err != nil {
		return signatureFault(err)
	}
	x.bodyHash = sha256.Sum256(x.body)
	q := *x.r
	u := *x.r.URL
	u.Path, u.RawPath = x.path, ""
	q.URL = &u
	if x.op = x.api.find(&q); x.op != nil && x.op.Level != operator.Socket {
		x.target = x.op.Action
	}
	if err := x.begin(ctx, (*edge)(&x.exchange)); err != nil {
		return err
	}
	if err := x.authenticate(ctx); err != nil {
		return err
	}
	caller := x.call.Caller
	switch {
	case caller.Kind == region.PrincipalService:
		return fault.Denied("User: %s is not authorized to perform: %s:%s", caller.ARN, operatorService, x.target)
	case x.target == "":
		x.unrecorded = true // it is no operation
		return fault.New(fault.UnknownOperationException, "There is nothing at %s %s.", x.r.Method, x.path)
	}
	if err := x.admit(ctx); err != nil {
		return err
	}
	return x.authorize()
}

// audits reports whether a record is due before the answer begins: for a refusal. The answer itself has the record of what was performed.
func (x *operatorExchange) audits() bool { return x.fault != nil && x.exchange.audits() }

// writeRecord writes the record of a refusal.
func (x *operatorExchange) writeRecord(ctx context.Context) error {
	return x.record(ctx, x.fault.Code.AuditCode(), x.fault.Message)
}

// record writes the record of a call, with its error if there is one.
func (x *operatorExchange) record(ctx context.Context, code, message string) error {
	r := x.common()
	r.EventSource, r.ReadOnly, r.ErrorCode, r.ErrorMessage = operatorSource, x.op.ReadOnly(), code, message
	r.RequestParameters = append(append(audit.AppendString([]byte(`{"method":`), x.r.Method), `,"path":`...), append(audit.AppendString(nil, x.path), '}')...)
	return x.srv.audit.Append(ctx, r.AppendJSON(nil))
}

// refuse answers a request that is not performed, and counts it.
func (x *operatorExchange) refuse(w http.ResponseWriter) {
	f := x.fault
	status := f.Code.HTTPStatus()
	switch {
	case errors.Is(f, fault.UnknownOperationException):
		status = http.StatusNotFound
	case status < http.StatusInternalServerError:
		status = http.StatusForbidden
	}
	text := f.Code.Name()
	if f.Message != "" {
		text += ": " + f.Message
	}
	writeOperatorError(w, status, text)
	x.tally(status, len(text))
}

func writeOperatorError(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": text})
}

func (x *operatorExchange) tally(status, size int) {
	name := "unknown"
	if x.call.Caller != nil && x.target != "" {
		name = operatorService + ":" + x.target
	}
	code := "OK"
	if status >= http.StatusBadRequest {
		code = strconv.Itoa(status)
	}
	x.srv.metrics.count(name, code, time.Since(x.start))
	x.srv.metrics.worked(name, &x.exchange, size)
}

// operatorAnswer writes the call's record before the answer begins: without a record there is no answer.
type operatorAnswer struct {
	http.ResponseWriter
	x      *operatorExchange
	status int
	size   int // bytes written
	begun  bool
	mute   bool // the record could not be written
}

// WriteHeader implements http.ResponseWriter.
func (a *operatorAnswer) WriteHeader(status int) {
	if a.begun {
		return
	}
	a.begun, a.status = true, status
	code := ""
	if status >= http.StatusBadRequest {
		code = http.StatusText(status)
	}
	if err := a.x.record(context.Background(), code, ""); err != nil {
		a.mute, a.status = true, http.StatusServiceUnavailable
		writeOperatorError(a.ResponseWriter, a.status, "the audit log takes no record; the request was performed all the same")
		return
	}
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController, which sets deadlines.
func (a *operatorAnswer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// Flush implements http.Flusher.
func (a *operatorAnswer) Flush() {
	a.WriteHeader(http.StatusOK)
	if f, ok := a.ResponseWriter.(http.Flusher); ok && !a.mute {
		f.Flush()
	}
}

// Write implements http.ResponseWriter.
func (a *operatorAnswer) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if a.mute {
		return len(b), nil
	}
	a.size += len(b)
	return a.ResponseWriter.Write(b)
}
