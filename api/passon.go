package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region/fault"
)

// One endpoint for all regions. Programs that know one endpoint send everything there, signed for the region that they mean. Such a request is
// passed on to that region as it came, with the client's address, and the region authenticates, decides, performs and records it like one of its
// own. This region only reads the region in the signature's scope.

// elsewhere returns the federated region that a request is signed for, "" if it is served here. A request that was passed on goes no
// further. One that came through an endpoint with a policy stays here, since the other region does not know the policy.
func (x *exchange) elsewhere(r *pipeline.Request) string {
	if !x.srv.passes || x.via.from != "" || r.Client.Policy != nil {
		return ""
	}
	name := x.sig.Scope().Region
	if name == x.srv.service.Region() || x.sig.Scope().Service != signedService && !x.regional && name == globalRegion {
		return ""
	}
	if o := x.srv.service.State().OtherRegion(name); o == nil || o.State != fsm.RegionFederated {
		return ""
	}
	return name
}

// passedAnswer is the other region's answer.
type passedAnswer struct {
	Status int         `json:"status"`
	Header http.Header `json:"header"`
	Body   []byte      `json:"body"`
}

// sender returns who a request for another region counts against. Only that region decides whether the
// signature counts; here it proves an account if the two regions share identities.
func (x *exchange) sender(ctx context.Context, r *pipeline.Request) sender {
	if account := x.srv.authn.Account(ctx, &x.sig, x.bodyHash); account != "" {
		return sender{account: account}
	}
	return unverified(r.Client.IP())
}

// passOn lets another region serve the request, if it is signed for one.
func (x *exchange) passOn(ctx context.Context, r *pipeline.Request) error {
	to := x.elsewhere(r)
	if to == "" {
		return nil
	}
	release, err := x.srv.forwarding.take(to, x.sender(ctx, r))
	if err != nil {
		return err
	}
	defer release()
	b, err := json.Marshal(x.forwarded(r))
	if err != nil {
		return fault.Internal(err)
	}
	defer clear(b)
	reply, err := x.srv.service.PassOn(ctx, to, b)
	if err != nil {
		return err
	}
	defer clear(reply)
	a := new(passedAnswer)
	if err := json.Unmarshal(reply, a); err != nil || a.Status < http.StatusOK {
		return fault.Unavailable(errors.New("region " + to + ": unreadable answer"))
	}
	x.passed = a
	return pipeline.ErrAnswered
}

// encodePassed appends the other region's answer.
func (x *exchange) encodePassed(r *pipeline.Request, buf []byte) []byte {
	body := x.passed.Body
	x.passed.Body = nil
	defer clear(body)
	r.Label, r.Outcome = "unknown", pipeline.Outcome{Status: x.passed.Status, Code: "PassedOn"}
	return append(buf, body...)
}

// ServePassed serves a request that another region has received and that is signed for this one. An error means that it was not served.
func (s *Server) ServePassed(ctx context.Context, from string, request []byte) ([]byte, error) {
	if !s.passes {
		return nil, errors.New("the region does not accept forwarded requests: its operator must set one_endpoint")
	}
	var f forwardedRequest
	if err := json.Unmarshal(request, &f); err != nil {
		return nil, errors.New("unreadable request")
	}
	defer clear(f.Body)
	r, via, err := f.request(maxBody)
	if err != nil {
		return nil, err
	}
	via.from = from
	w := &answerBuffer{header: make(http.Header)}
	defer w.wipe()
	if r.Method == http.MethodGet {
		s.serveQuery(w, r.WithContext(ctx), via)
	} else {
		s.serve(w, r.WithContext(ctx), via)
	}
	return json.Marshal(&passedAnswer{w.status, w.header, w.body.Bytes()})
}

// answerBuffer keeps an answer for another region.
type answerBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *answerBuffer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *answerBuffer) WriteHeader(status int) { w.status = status }

// Write implements http.ResponseWriter.
func (w *answerBuffer) Write(b []byte) (int, error) { return w.body.Write(b) }

func (w *answerBuffer) wipe() { clear(w.body.Bytes()) }
