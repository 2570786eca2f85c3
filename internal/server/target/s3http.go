package target

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/trentkms/trent/cmd/trent/textfile"
)

const (
	// stallTimeout ends a request during which no byte has moved for so long, however large its file.
	stallTimeout = time.Minute
	dialTimeout  = 10 * time.Second
	// maxAnswer bounds every answer but a file. A page of 1,000 long names has less than 2 MB.
	maxAnswer = 8 << 20
)

// httpClient sends the SDK's requests. It follows no redirect.
type httpClient struct{ transport *http.Transport }

func newHTTPClient(caFile string, stall time.Duration) (httpClient, error) {
	trust := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := textfile.Read(caFile)
		if err != nil {
			return httpClient{}, &failure{text: "read the S3 CA file: " + err.Error()}
		}
		trust.RootCAs = x509.NewCertPool()
		if !trust.RootCAs.AppendCertsFromPEM(pem) {
			return httpClient{}, fmt.Errorf("the S3 CA file %s contains no PEM certificate", caFile)
		}
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	return httpClient{&http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return watchedConn{conn, stall}, nil
		},
		TLSClientConfig:        trust,
		TLSHandshakeTimeout:    dialTimeout,
		ExpectContinueTimeout:  time.Second,
		IdleConnTimeout:        stall / 2,
		MaxIdleConnsPerHost:    16,
		MaxResponseHeaderBytes: 64 << 10,
		DisableCompression:     true,
	}}, nil
}

type fileKey struct{}

// forFile marks a request whose answer is a file, of any size.
func forFile(ctx context.Context) context.Context { return context.WithValue(ctx, fileKey{}, true) }

// Do implements the SDK's HTTPClient.
func (c httpClient) Do(r *http.Request) (*http.Response, error) {
	answer, err := c.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	isFile := r.Method == http.MethodGet && answer.StatusCode == http.StatusOK && r.Context().Value(fileKey{}) != nil
	if !isFile {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	}
	return answer, nil
}

// watchedConn fails when nothing moves in either direction. A write also extends the read that
// waits for the answer meanwhile.
type watchedConn struct {
	net.Conn
	stall time.Duration
}

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.stall)) // if the connection is closed, Read says so
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.stall))
	return c.Conn.Write(p)
}
