package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/base/values"
)

// Transport carries requests to a node, over its admin socket or signed to a listener.
type Transport interface {
	// Send returns the body of a successful response, which the caller closes, or the node's error.
	Send(ctx context.Context, method, target string, body []byte) (io.ReadCloser, error)
}

// Call sends a request and returns the response.
func (r Row[Request, Response]) Call(ctx context.Context, t Transport, in Request) (out Response, err error) {
	body, err := r.Open(ctx, t, in)
	if err != nil {
		return out, err
	}
	defer func() { _ = body.Close() }()
	err = json.NewDecoder(body).Decode(&out)
	return out, err
}

// Do sends a request whose response does not matter.
func (r Row[Request, Response]) Do(ctx context.Context, t Transport, in Request) error {
	_, err := r.Call(ctx, t, in)
	return err
}

// Open sends a request and returns the response unread, as a Stream needs. The caller closes it.
func (r Row[Request, Response]) Open(ctx context.Context, t Transport, in Request) (io.ReadCloser, error) {
	method, target, body, err := r.encode(in)
	if err != nil {
		return nil, err
	}
	return t.Send(ctx, method, target, body)
}

func (o *Operation) encode(in any) (method, target string, body []byte, err error) {
	method, target, _ = strings.Cut(o.Pattern, " ")
	params, hasBody := o.params()
	query := url.Values{}
	for _, p := range params {
		switch v := reflect.ValueOf(in).FieldByIndex(p.Index); {
		case p.Tag.Get("path") != "":
			target = strings.Replace(target, "{"+p.Tag.Get("path")+"}", url.PathEscape(v.String()), 1)
		case v.IsZero():
		case v.Kind() == reflect.Bool:
			query.Set(p.Tag.Get("query"), "1")
		default:
			query.Set(p.Tag.Get("query"), v.String())
		}
	}
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	if hasBody {
		body, err = json.Marshal(in)
	}
	return method, target, body, err
}

// params returns the request's fields that are in the URL, and whether it has a body.
func (o *Operation) params() (params []reflect.StructField, hasBody bool) {
	if o.request.Kind() != reflect.Struct {
		return nil, true
	}
	for _, f := range reflect.VisibleFields(o.request) {
		if f.Tag.Get("path") != "" || f.Tag.Get("query") != "" {
			params = append(params, f)
		} else if !f.Anonymous {
			hasBody = true
		}
	}
	return params, hasBody
}

func unreadable(cause error) error {
	return errkind.Invalid.New("the request cannot be read: %w", cause)
}

// decode is the reverse of encode. It returns a pointer to the request.
func (o *Operation) decode(u *url.URL, body []byte) (any, error) {
	if err := values.CheckJSON(body); err != nil {
		return nil, unreadable(err)
	}
	in := reflect.New(o.request)
	params, hasBody := o.params()
	into := in.Interface()
	if !hasBody {
		into = new(json.RawMessage) // a body that nobody needs must still be JSON
	}
	if len(bytes.TrimSpace(body)) > 0 || hasBody && !o.optionalBody {
		if err := json.Unmarshal(body, into); err != nil {
			return nil, unreadable(err)
		}
	}
	query := u.Query()
	for _, p := range params {
		switch v := in.Elem().FieldByIndex(p.Index); {
		case p.Tag.Get("path") != "":
			at := slices.Index(strings.Split(o.Pattern, "/"), "{"+p.Tag.Get("path")+"}")
			name, _ := url.PathUnescape(strings.Split(u.EscapedPath(), "/")[at]) // EscapedPath is always valid
			v.SetString(name)
		case v.Kind() == reflect.Bool:
			v.SetBool(query.Get(p.Tag.Get("query")) != "")
		default:
			v.SetString(query.Get(p.Tag.Get("query")))
		}
	}
	return in.Interface(), nil
}
