package xks

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// Timeout is how long a proxy has to answer, connecting included.
const Timeout = 250 * time.Millisecond

// maxAnswer bounds an answer in bytes; the largest that the specification allows takes under 8 KiB.
const maxAnswer = 32 << 10

// Signer signs requests with a credential that the proxy knows; sum is the SHA-256 of the body.
type Signer interface {
	Sign(r *http.Request, sum [sha256.Size]byte, now time.Time) error
}

// Proxy says where an external key store is reached. It must not be changed.
type Proxy struct {
	// Store is the id of the key store that the connections belong to. It is "" for one that is only tested, whose connections are not kept.
	Store    string
	Endpoint string // https:// and a host
	Path     string
	Signer   Signer
	// Account owns the store. It is only passed on to samples.
	Account string
}

// Sample is one request to a proxy, for metrics.
type Sample struct {
	Store, KMSOperation, Operation string
	Took                           time.Duration
	// Cause is 0 for a success.
	Cause Cause
	// Certificate is the common name of the proxy's certificate and Expires its end, "" if there was no connection.
	Certificate string
	Expires     time.Time
	// Health is the answer of GetHealthStatus, nil for others.
	Health *HealthStatus
	// Account owns the store.
	Account string
}

// Config configures a Client.
type Config struct {
	// Signer returns a signer for [Service] with a credential. It may keep the secret.
	Signer func(accessKeyID string, secret []byte) (Signer, error)
	// Routes are the operator's, by host in lower case.
	Routes map[string]*Route
	// Observe is called for every request, if it is not nil.
	Observe func(Sample)
	// Lookup and Dial replace the system's network functions, if they are not nil.
	Lookup func(ctx context.Context, host string) ([]netip.Addr, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client calls the proxies of external key stores. It is safe for concurrent use.
type Client struct {
	cfg   Config
	mu    sync.Mutex
	links map[string]*http.Transport // by store; guarded by mu
}

// NewClient makes a client.
func NewClient(cfg Config) *Client {
	if cfg.Lookup == nil {
		cfg.Lookup = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	if cfg.Dial == nil {
		cfg.Dial = new(net.Dialer).DialContext
	}
	if cfg.Observe == nil {
		cfg.Observe = func(Sample) {}
	}
	return &Client{cfg: cfg, links: make(map[string]*http.Transport)}
}

// maxIdle is how many idle connections a store keeps: at 1,800 requests a second, each 35 ms away, 63 are busy.
const maxIdle = 128

// maxConnections is how many connections a store has, those that are being made among them: a proxy that does not answer must not use up the
// node's. At 1,800 requests a second, each 250 ms away, 450 are busy.
const maxConnections = 512

func (c *Client) transport() *http.Transport {
	return &http.Transport{
		MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: maxIdle, IdleConnTimeout: 30 * time.Second, MaxResponseHeaderBytes: 16 << 10, DisableCompression: true,
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			host, _, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			// A connection that comes too late for its request serves the next one.
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			return c.dialTLS(ctx, host)
		},
	}
}

// dialTimeout bounds how long a connection is attempted after its request has given up.
const dialTimeout = 2 * time.Second

// Signer makes the signer of a credential.
func (c *Client) Signer(accessKeyID string, secret []byte) (Signer, error) {
	return c.cfg.Signer(accessKeyID, secret)
}

// link returns the connections of a store, new ones for "".
func (c *Client) link(store string) *http.Transport {
	if store == "" {
		return c.transport()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.links[store]
	if t == nil {
		t = c.transport()
		c.links[store] = t
	}
	return t
}

// Drop closes the connections of a store that was changed, disconnected or deleted.
func (c *Client) Drop(store string) {
	c.mu.Lock()
	t := c.links[store]
	delete(c.links, store)
	c.mu.Unlock()
	if t != nil {
		t.CloseIdleConnections()
	}
}

// Close closes all connections.
func (c *Client) Close() {
	c.mu.Lock()
	links := c.links
	c.links = make(map[string]*http.Transport)
	c.mu.Unlock()
	for _, t := range links {
		t.CloseIdleConnections()
	}
}

// Health asks for the state of the proxy and of the key managers behind it. It returns an error if all of them are unavailable.
func (c *Client) Health(ctx context.Context, p *Proxy, m *RequestMetadata) (*HealthStatus, error) {
	h := new(HealthStatus)
	err := c.call(ctx, p, GetHealthStatus, "/health", m, &MetadataRequest{m}, h, h.check)
	if err == nil && !h.Usable() {
		return h, &Error{NoManagers, "all key managers behind the proxy are unavailable"}
	}
	return h, err
}

// KeyMetadata describes an external key.
func (c *Client) KeyMetadata(ctx context.Context, p *Proxy, key string, m *RequestMetadata) (*KeyMetadata, error) {
	k := new(KeyMetadata)
	return k, c.call(ctx, p, GetKeyMetadata, "/keys/"+key+"/metadata", m, &MetadataRequest{m}, k, k.check)
}

// Encrypt encrypts up to MaxPlaintext bytes under an external key.
func (c *Client) Encrypt(ctx context.Context, p *Proxy, key string, m *RequestMetadata, aad, plaintext []byte) (*Ciphertext, error) {
	r := new(EncryptResponse)
	err := c.call(ctx, p, Encrypt, "/keys/"+key+"/encrypt", m,
		&EncryptRequest{RequestMetadata: m, AAD: aad, Plaintext: plaintext, Algorithm: AESGCM, IntegrityBy: SHA256}, r,
		func() error { return r.check(aad, plaintext) })
	return &r.Ciphertext, err
}

// Decrypt opens what Encrypt returned.
func (c *Client) Decrypt(ctx context.Context, p *Proxy, key string, m *RequestMetadata, aad []byte, ct *Ciphertext) ([]byte, error) {
	r := new(DecryptResponse)
	err := c.call(ctx, p, Decrypt, "/keys/"+key+"/decrypt", m, &DecryptRequest{RequestMetadata: m, AAD: aad, Algorithm: AESGCM, Ciphertext: *ct}, r,
		func() error {
			if len(r.Plaintext) != len(ct.Ciphertext) {
				return fmt.Errorf("%d bytes of plaintext for %d of ciphertext", len(r.Plaintext), len(ct.Ciphertext))
			}
			return nil
		})
	return r.Plaintext, err
}

// call sends a request, and repeats it once if the answer did not come in time.
func (c *Client) call(ctx context.Context, p *Proxy, operation, path string, m *RequestMetadata, in, out any, check func() error) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	s := Sample{Account: p.Account, Store: p.Store, Operation: operation, KMSOperation: m.KMSOperation}
	begun := time.Now()
	err = c.attempt(ctx, p, path, body, out, check, &s)
	if errors.Is(err, &Error{Cause: TimedOut}) && ctx.Err() == nil {
		err = c.attempt(ctx, p, path, body, out, check, &s)
	}
	s.Took = time.Since(begun)
	if h, ok := out.(*HealthStatus); ok && err == nil {
		s.Health = h
	}
	if e, ok := errors.AsType[*Error](err); ok {
		s.Cause = e.Cause
	} else if err != nil {
		return err // the caller has left, which says nothing about the proxy
	}
	c.cfg.Observe(s)
	return err
}

func (c *Client) attempt(ctx context.Context, p *Proxy, path string, body []byte, out any, check func() error, s *Sample) error {
	limit, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(limit, http.MethodPost, p.Endpoint+p.Path+path, bytes.NewReader(body))
	if err != nil {
		return &Error{Unreachable, err.Error()}
	}
	// Signed are Host and X-Amz-Date alone, as AWS does it: a proxy that expects just these is served too.
	r.ContentLength = 0
	if err := p.Signer.Sign(r, sha256.Sum256(body), time.Now()); err != nil {
		return err
	}
	r.ContentLength = int64(len(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header["X-Idempotency-Key"] = nil // it is not sent; a connection that was closed while it was idle is replaced
	link := c.link(p.Store)
	if p.Store == "" {
		defer link.CloseIdleConnections()
	}
	resp, err := link.RoundTrip(r)
	if err != nil {
		return failure(ctx, limit, err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.TLS != nil && len(resp.TLS.PeerCertificates) > 0 {
		leaf := resp.TLS.PeerCertificates[0]
		s.Certificate, s.Expires = leaf.Subject.CommonName, leaf.NotAfter
	}
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return failure(ctx, limit, err)
	}
	return read(resp.StatusCode, answer, out, check)
}

// failure says why there is no answer.
func failure(ctx, limit context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	var broken tlsError
	var late net.Error
	switch {
	case limit.Err() != nil, errors.As(err, &late) && late.Timeout():
		return &Error{TimedOut, fmt.Sprintf("no answer in %v", Timeout)}
	case errors.As(err, &broken):
		return &Error{TLSFailure, broken.Error()}
	case errors.Is(err, io.ErrUnexpectedEOF), strings.Contains(err.Error(), "malformed HTTP"):
		return &Error{Malformed, err.Error()}
	}
	return &Error{Unreachable, err.Error()}
}

// read decodes an answer, or says what is wrong with it.
func read(status int, answer []byte, out any, check func() error) error {
	if len(answer) > maxAnswer {
		return &Error{Malformed, fmt.Sprintf("an answer of more than %d bytes", maxAnswer)}
	}
	if status != http.StatusOK {
		var e ErrorResponse
		if err := json.Unmarshal(answer, &e); err != nil || e.Name == "" {
			return &Error{Malformed, fmt.Sprintf("HTTP status %d without an error name", status)}
		}
		cause := causeOf(e.Name, status)
		if cause == Malformed {
			return &Error{cause, fmt.Sprintf("HTTP status %d with the error name %.64q", status, e.Name)}
		}
		return &Error{cause, fmt.Sprintf("%.512q", e.Message)}
	}
	if err := json.Unmarshal(answer, out); err != nil {
		return &Error{Malformed, "the answer is not the JSON that it should be"} // the decoder's text could quote it
	}
	if err := check(); err != nil {
		return &Error{Malformed, err.Error()}
	}
	return nil
}
