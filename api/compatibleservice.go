package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/internal/base/rpccbor"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region/fault"
)

// wireProtocol is one of the protocols of a service that began with Query. SDKs choose by their age.
type wireProtocol uint8

const (
	wireQuery wireProtocol = iota
	wireJSON
	wireCBOR
)

const json10Type = "application/x-amz-json-1.0"

// compatibleOf returns the service with these protocols that a request is signed for, nil for none.
func (s *Server) compatibleOf(r *http.Request) *jsonService {
	for _, api := range s.services {
		if api.Query != nil && strings.Contains(firstOf(r.Header, "Authorization"), "/"+api.Service+"/aws4_request") {
			return api
		}
	}
	return nil
}

func (s *Server) serveCompatible(w http.ResponseWriter, r *http.Request, via *Endpoint) {
	x := &compatibleExchange{jsonExchange: jsonExchange{exchange: exchange{srv: s, via: via, w: w, r: r}, api: s.compatibleOf(r)}}
	if r.URL.Path != "/" {
		x.wire = wireCBOR
	} else if firstOf(r.Header, "X-Amz-Target") != "" {
		x.wire = wireJSON
	}
	x.serve(x)
}

// compatibleExchange is a jsonExchange whose input is first put into JSON.
type compatibleExchange struct {
	jsonExchange
	wire wireProtocol
}

// Decode implements pipeline.Protocol.
func (x *compatibleExchange) Decode(_ context.Context, r *pipeline.Request) (_ pipeline.Operation, err error) {
	if len(r.Body) > maxForm {
		return nil, pipeline.TooLarge(maxForm)
	}
	var (
		name string
		form *query.Form
	)
	switch x.wire {
	case wireJSON:
		name = strings.TrimPrefix(firstOf(x.r.Header, "X-Amz-Target"), x.api.Target)
	case wireCBOR:
		name = rpccbor.Operation(x.r.URL.Path, strings.TrimSuffix(x.api.Target, "."))
	case wireQuery:
		if form, err = query.ParseRequest(r.Body, x.r.URL.RawQuery); err != nil {
			return nil, fault.New(fault.ValidationException, "%s", err.Error())
		}
		if form.Get("Version") == x.api.Query.Version {
			name = form.Get("Action")
		}
	}
	if x.op = x.api.Operations[name]; x.op == nil {
		return nil, fault.New(fault.UnknownOperationException, "Trent does not have the operation '%.64s' of this service.", name)
	}
	r.Name, r.Label, x.in = name, x.api.Service+":"+name, x.op.New()
	body := r.Body
	switch x.wire {
	case wireCBOR:
		body, err = rpccbor.JSON(body)
	case wireQuery:
		body, err = form.JSON(reflect.TypeOf(x.in).Elem())
	}
	if err != nil {
		return x, fault.New(fault.ValidationException, "%s", err.Error())
	}
	if x.wire != wireJSON {
		if err := r.ReserveInput(body); err != nil {
			return x, err
		}
	}
	if x.invalid, err = decodeJSON(x.op.Input, body, x.in); err != nil {
		return x, err
	}
	return x, x.readSignature(r.Body)
}

// Translate implements pipeline.Protocol. Errors have the codes of Query in all three protocols.
func (x *compatibleExchange) Translate(r *pipeline.Request, err error) pipeline.Outcome {
	o := x.jsonExchange.Translate(r, err)
	if f, ok := errors.AsType[*fault.Error](o.Err); ok {
		if e, ok := renamed[f.Code]; ok {
			o.Status, o.Code, o.AuditCode = e.Status, e.Name, e.Name
		}
	}
	return o
}

// Encode implements pipeline.Protocol.
func (x *compatibleExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	o, h, q := &r.Outcome, x.w.Header(), x.api.Query
	sender, shape := o.Status < http.StatusInternalServerError, cmp.Or(q.Shapes[o.Code], o.Code)
	if o.Err != nil && x.wire != wireQuery {
		h.Set("X-Amzn-Query-Error", o.Code+map[bool]string{true: ";Sender", false: ";Receiver"}[sender])
	}
	switch x.wire {
	case wireJSON:
		if h.Set("Content-Type", json10Type); o.Err != nil {
			return awsjson.AppendError(buf, shape, o.Message)
		}
		return x.op.Output.Append(buf, r.Output)
	case wireCBOR:
		if rpccbor.SetHeader(h); o.Err != nil {
			return rpccbor.AppendError(buf, shape, o.Message)
		}
		return rpccbor.Append(buf, r.Output)
	}
	if h.Set("Content-Type", query.ContentType); o.Err != nil {
		return query.AppendError(buf, q.Namespace, r.ID, o.Code, o.Message, sender)
	}
	return query.AppendAnswer(buf, q.Namespace, r.Name, r.ID, r.Output)
}
