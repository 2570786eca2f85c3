package operator

import (
	"bytes"
	"io"
	"net/http"
	"reflect"
	"strconv"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
)

// What the listeners and the admin socket share as protocols of the pipeline.

// EventSource is in the audit records of calls.
const EventSource = "trent.amazonaws.com"

// Describe completes the audit record of a call. It shows the query parameters that the row
// declares, and of the body, which may hold a token, only whether it asks for a dry run. o may be
// nil.
func (o *Operation) Describe(record *audit.Record, q *http.Request, body []byte) {
	record.EventSource, record.ReadOnly = EventSource, o.ReadOnly()
	notes := []region.Note{{Name: "method", Value: q.Method}, {Name: "path", Value: q.URL.Path}}
	if o != nil && o.request != nil {
		params, _ := o.params()
		query := q.URL.Query()
		for _, p := range params {
			if name := p.Tag.Get("query"); name != "" && name != "dry-run" && query.Get(name) != "" {
				notes = append(notes, region.Note{Name: name, Value: query.Get(name)})
			}
		}
		if o.dryRun(q, body) {
			notes = append(notes, region.Note{Name: "dryRun", Value: "true"})
		}
	}
	record.RequestParameters = pipeline.AppendNotes(nil, notes)
}

// dryRun reports whether the row's request has a field DryRun, and the call sets it.
func (o *Operation) dryRun(q *http.Request, body []byte) bool {
	if o.request.Kind() != reflect.Struct {
		return false
	}
	field, has := o.request.FieldByName("DryRun")
	if !has {
		return false
	}
	in, err := o.decode(q.URL, body)
	return err == nil && reflect.ValueOf(in).Elem().FieldByIndex(field.Index).Bool()
}

// Response is the response of a handler inside the pipeline. It has the audit record written before
// its first byte.
type Response struct {
	http.ResponseWriter
	r     *pipeline.Request
	begun bool
	mute  bool // the response is withheld
}

// Perform lets a handler serve q with the body that r has read. The handler streams its response,
// and has deadlines of its own, since some operations take longer than a client's request may.
func (a *Response) Perform(r *pipeline.Request, h http.Handler, q *http.Request) {
	a.r = r
	q.Body, q.ContentLength = http.NoBody, int64(len(r.Body))
	if len(r.Body) > 0 {
		q.Body = io.NopCloser(bytes.NewReader(r.Body))
	}
	a.Header().Set("X-Amzn-Requestid", r.ID)
	h.ServeHTTP(a, q)
	a.WriteHeader(http.StatusOK)
}

// Finish sends the pipeline's own error, if the request has ended with one.
func (a *Response) Finish(r *pipeline.Request, response []byte) {
	switch {
	case r.Outcome.Err == nil:
	case a.begun:
		panic(http.ErrAbortHandler) // the client must not take a part of the response for all of it
	default:
		a.Header().Set("X-Amzn-Requestid", r.ID)
		a.Header().Set("Cache-Control", "no-store")
		a.fail(r.Outcome.Status, response)
	}
}

func (a *Response) fail(status int, body []byte) {
	a.Header().Set("Content-Type", "application/json")
	a.ResponseWriter.WriteHeader(status)
	_, _ = a.ResponseWriter.Write(body)
}

// AppendError appends the body of a failure.
func AppendError(b []byte, text string) []byte {
	return append(audit.AppendString(append(b, `{"error":`...), text), "}\n"...)
}

// WriteHeader implements http.ResponseWriter.
func (a *Response) WriteHeader(status int) {
	if a.begun {
		return
	}
	a.begun = true
	if status >= http.StatusMultipleChoices {
		a.r.Outcome = pipeline.Outcome{Status: status, Code: strconv.Itoa(status), AuditCode: http.StatusText(status)}
	}
	a.mute = a.r.Audit() != nil
	if !a.mute {
		a.ResponseWriter.WriteHeader(status)
		return
	}
	a.withhold("the audit log cannot be written")
}

// reserve reports whether there is memory to encode an output. If not, it has answered.
func (a *Response) reserve(output any) bool {
	if a.r.ReserveOutput(output) {
		return true
	}
	a.begun, a.mute = true, true
	_ = a.r.Audit() // the response is withheld either way
	a.withhold("the node has no memory for the answer now")
	return false
}

func (a *Response) withhold(why string) {
	a.r.Outcome = pipeline.Outcome{Status: http.StatusServiceUnavailable, Code: "503"}
	a.fail(http.StatusServiceUnavailable, AppendError(nil, why+"; the request was performed anyway"))
}

// Unwrap is for http.ResponseController, which sets deadlines.
func (a *Response) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// Flush implements http.Flusher.
func (a *Response) Flush() {
	a.WriteHeader(http.StatusOK)
	if f, ok := a.ResponseWriter.(http.Flusher); ok && !a.mute {
		f.Flush()
	}
}

// Write implements http.ResponseWriter.
func (a *Response) Write(b []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	if a.mute {
		return len(b), nil
	}
	a.r.Streamed += len(b)
	return a.ResponseWriter.Write(b)
}
