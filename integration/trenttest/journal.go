package trenttest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/region/fault"
)

// Journal records all answers to a node's clients. It is safe for concurrent use.
type Journal struct {
	mu       sync.Mutex
	answers  []Answered
	seen     map[string]bool // request ids
	problems []error
}

// Answered is one answer.
type Answered struct {
	Operation string // as the request named it, without the prefix
	RequestID string
	Status    int
	Error     string // name of the exception, "" for success
	Message   string
}

func newJournal() *Journal { return &Journal{seen: make(map[string]bool)} }

// Answers returns a copy of all answers so far.
func (j *Journal) Answers() []Answered {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.answers)
}

// Problems returns the answers that violated the protocol.
func (j *Journal) Problems() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return errors.Join(j.problems...)
}

func (j *Journal) add(a Answered, err error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.seen[a.RequestID] {
		err = errors.Join(err, fmt.Errorf("request id %s came twice", a.RequestID))
	}
	j.seen[a.RequestID] = true
	j.answers = append(j.answers, a)
	if err != nil {
		err = fmt.Errorf("answer to %s breaks the protocol: %w", a.Operation, err)
		j.problems = append(j.problems, err)
	}
	return err
}

// recorder is the transport of all clients: it checks each answer against the protocol and records it.
type recorder struct {
	journal *Journal
	next    http.RoundTripper
}

const targetHeader, targetPrefix = "X-Amz-Target", "TrentService."

// These begin the names of the operations that read the audit log.
const trailPrefix, searchPrefix = "com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.", "TrentAudit."

// RoundTrip implements http.RoundTripper. An answer that violates the protocol is an error.
func (t *recorder) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(resp.Body)
	if err = errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	if r.URL.Path != "/" || r.Method != http.MethodPost {
		return resp, nil // not a call of the API
	}
	a := Answered{
		Operation: strings.TrimPrefix(r.Header.Get(targetHeader), targetPrefix), Status: resp.StatusCode,
		RequestID: resp.Header.Get("X-Amzn-Requestid"),
	}
	a.Operation = strings.TrimPrefix(strings.TrimPrefix(a.Operation, trailPrefix), searchPrefix)
	if err := t.journal.add(a.read(resp, body)); err != nil {
		return nil, err
	}
	return resp, nil
}

var uuid4 = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

// read extracts the error from an answer and checks the rules for all answers.
func (a Answered) read(resp *http.Response, body []byte) (Answered, error) {
	var errs []error
	complain := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	h := resp.Header
	if !uuid4.MatchString(a.RequestID) {
		complain("x-amzn-RequestId is %q", a.RequestID)
	}
	if date, err := http.ParseTime(h.Get("Date")); err != nil || time.Since(date).Abs() > time.Minute {
		complain("Date is %q", h.Get("Date"))
	}
	if h.Get("Content-Length") != strconv.Itoa(len(body)) {
		complain("Content-Length %q of %d bytes", h.Get("Content-Length"), len(body))
	}
	if got := h.Get("Cache-Control"); got != "no-store" {
		complain("Cache-Control is %q", got)
	}
	if got := h.Get("Content-Type"); got != contentType {
		complain("Content-Type is %q", got)
	}
	switch {
	case resp.StatusCode == http.StatusOK:
		errs = append(errs, a.checkSuccess(h, body))
	case resp.StatusCode == http.StatusNotFound:
		a.Error = "UnknownOperationException"
		if string(body) != "<UnknownOperationException/>\n" {
			complain("404 with body %q", body)
		}
	default:
		errs = append(errs, a.readError(resp, body))
	}
	return a, errors.Join(errs...)
}

const contentType = "application/x-amz-json-1.1"

// void are the operations without output.
var void = []string{
	"CreateAlias", "DeleteAlias", "DisableKey", "DisableKeyRotation", "EnableKey", "EnableKeyRotation", "PutKeyPolicy", "RetireGrant",
	"RevokeGrant", "TagResource", "UntagResource", "UpdateAlias", "UpdateKeyDescription", "UpdatePrimaryRegion",
}

func (a *Answered) checkSuccess(h http.Header, body []byte) error {
	if h.Get("X-Amzn-Errortype") != "" {
		return errors.New("a success with x-amzn-ErrorType")
	}
	if slices.Contains(void, a.Operation) {
		if len(body) != 0 {
			return fmt.Errorf("a void operation answers %q", body)
		}
		return nil
	}
	var object map[string]json.RawMessage
	if err := json.Unmarshal(body, &object); err != nil || object == nil {
		return fmt.Errorf("a success that is not a JSON object: %q", body)
	}
	for name, value := range object {
		if string(value) == "null" {
			return fmt.Errorf("member %s is null", name)
		}
	}
	return nil
}

// readError checks an error answer.
func (a *Answered) readError(resp *http.Response, body []byte) error {
	var object map[string]*string
	if err := json.Unmarshal(body, &object); err != nil || object["__type"] == nil {
		return fmt.Errorf("HTTP %d with body %q", resp.StatusCode, body)
	}
	a.Error = *object["__type"]
	code, ok := fault.ByName(a.Error)
	if !ok {
		return fmt.Errorf("error %q is in no table", a.Error)
	}
	delete(object, "__type")
	if m := object[code.MessageMember()]; m != nil {
		a.Message = *m
		delete(object, code.MessageMember())
		if a.Message == "" {
			return errors.New("an empty message instead of none")
		}
	}
	var errs []error
	if len(object) > 0 {
		errs = append(errs, fmt.Errorf("error body %q has further members", body))
	}
	if code.HTTPStatus() != resp.StatusCode {
		errs = append(errs, fmt.Errorf("%s with HTTP %d", a.Error, resp.StatusCode))
	}
	if got := resp.Header.Get("X-Amzn-Errortype"); got != a.Error {
		errs = append(errs, fmt.Errorf("x-amzn-ErrorType %q beside %q", got, a.Error))
	}
	if row := api.RowOf(a.Operation); row != nil && row.Answer(&fault.Error{Code: code}).Code != code && !unsupported(a.Operation, code) {
		errs = append(errs, fmt.Errorf("%s is not declared for %s", a.Error, a.Operation))
	}
	return errors.Join(errs...)
}

// unsupported reports whether an error is that of an unsupported operation, which no operation declares.
func unsupported(op string, code fault.Code) bool {
	return code == fault.UnsupportedOperationException && slices.Contains(notPerformed, op)
}
