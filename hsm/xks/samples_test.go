package xks

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pipes is a listener in memory, so that a proxy's quarter of a second does not depend on the machine's load.
type pipes struct {
	conns chan net.Conn
	once  sync.Once
}

func (p *pipes) Addr() net.Addr { return new(net.TCPAddr) }
func (p *pipes) Close() error   { p.once.Do(func() { close(p.conns) }); return nil }

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

type noCredential struct{}

func (noCredential) Sign(*http.Request, [sha256.Size]byte, time.Time) error { return os.ErrPermission }

// TestSamplesAndConnections: what the metrics learn of each request, and which connections are kept.
func TestSamplesAndConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var made, open atomic.Int32
		listener := &pipes{conns: make(chan net.Conn)}
		s := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.ContentLength <= 0 {
				t.Error("a request without its length")
			}
			time.Sleep(time.Millisecond)
			fmt.Fprintf(w, "%*s", maxAnswer, `{"plaintext":"AA==","xksProxyFleetSize":1,"xksProxyVendor":"v","xksProxyModel":"m","ekmVendor":"e","ekmFleetDetails":[{"id":"1","model":"h","healthStatus":"ACTIVE"}]}`)
			if strings.Contains(r.URL.Path, "/long/") {
				fmt.Fprint(w, " ")
			}
		}), ConnState: func(_ net.Conn, state http.ConnState) {
			open.Add(map[http.ConnState]int32{http.StateNew: 1, http.StateClosed: -1}[state])
		}}}
		s.StartTLS()
		defer s.Close()
		var got Sample
		c := NewClient(Config{
			Routes:  map[string]*Route{"example.com": {Roots: s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs}},
			Observe: func(s Sample) { got = s },
			Lookup:  func(context.Context, string) ([]netip.Addr, error) { return nil, os.ErrNotExist },
			Dial: func(context.Context, string, string) (net.Conn, error) {
				near, far := net.Pipe()
				made.Add(1)
				listener.conns <- far
				return near, nil
			},
		})
		p, m := &Proxy{Endpoint: "https://example.com", Signer: unsigned{}}, &RequestMetadata{KMSOperation: "op"}
		for i, step := range []struct {
			store      string
			then       func()
			made, open int32
		}{
			{"", func() {}, 1, 0}, {"a", func() { c.Drop("b") }, 2, 1}, {"a", func() { c.Drop("a") }, 2, 0}, {"a", c.Close, 3, 0},
		} {
			p.Store = step.store
			h, err := c.Health(t.Context(), p, m)
			if err != nil || got != (Sample{Store: p.Store, KMSOperation: "op", Operation: GetHealthStatus, Took: time.Millisecond, Expires: s.Certificate().NotAfter, Health: h}) {
				t.Errorf("step %d: %+v, %v", i, got, err)
			}
			synctest.Wait()
			step.then()
			time.Sleep(10 * time.Second)
			if made.Load() != step.made || open.Load() != step.open || len(c.links) != int(step.open) {
				t.Errorf("step %d: %d connections were made, %d are open, for %d stores", i, made.Load(), open.Load(), len(c.links))
			}
		}
		left, leave := context.WithCancel(t.Context())
		leave()
		for _, r := range []struct {
			ctx       context.Context
			p         *Proxy
			key, text string
			cause     Cause
		}{
			{t.Context(), p, "k", "1 bytes of plaintext for 0", Malformed},
			{t.Context(), p, "long", "more than 32768 bytes", Malformed},
			{t.Context(), p, "%", "XksProxyUnreachableException: parse", Unreachable},
			{t.Context(), &Proxy{Endpoint: "https://unknown.example", Signer: unsigned{}}, "k", os.ErrNotExist.Error(), Unreachable},
			{t.Context(), &Proxy{Endpoint: p.Endpoint, Signer: noCredential{}}, "k", os.ErrPermission.Error(), 0},
			{left, p, "k", context.Canceled.Error(), 0},
		} {
			got = Sample{}
			if _, err := c.Decrypt(r.ctx, r.p, r.key, m, nil, new(Ciphertext)); !strings.Contains(fmt.Sprint(err), r.text) || got.Cause != r.cause || (got == Sample{}) != (r.cause == 0) {
				t.Errorf("%v, %+v; want %q", err, got, r.text)
			}
		}
		time.Sleep(time.Minute) // idle connections end
	})
}

// TestTextsOfErrors: what the operator's log says.
func TestTextsOfErrors(t *testing.T) {
	for text, err := range map[string]error{
		"cause 0": &Error{}, "cause 18": &Error{Cause: lastCause + 1}, "ExternalKeyManagersUnavailableException": &Error{Cause: lastCause},
		"400 without an error name":           read(400, []byte(`{}`), nil, nil),
		"500 without an error name":           read(500, []byte(`{"errorName":"InternalException","errorMessage":1}`), nil, nil),
		"JSON that it should be":              read(200, []byte(`[`), new(KeyMetadata), nil),
		"no answer in 250ms":                  failure(t.Context(), t.Context(), os.ErrDeadlineExceeded),
		"UnreachableException: dial: refused": failure(t.Context(), t.Context(), &net.OpError{Op: "dial", Err: errors.New("refused")}),
	} {
		if !strings.HasSuffix(fmt.Sprint(err), text) || errors.Is(err, &Error{Cause: AccessDeniedException}) {
			t.Errorf("%v, want %q", err, text)
		}
	}
}
