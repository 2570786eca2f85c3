package node

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// BenchmarkFollowRequests measures what followRequests adds to each request of a connection.
func BenchmarkFollowRequests(b *testing.B) {
	buf := make([]byte, 64)
	srv := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for {
			if _, err := r.Body.Read(buf); err == io.EOF {
				return
			}
		}
	})}
	followRequests(srv)
	text := strings.NewReader("")
	r, err := http.NewRequestWithContext(srv.ConnContext(b.Context(), nil), http.MethodPost, "/", io.NopCloser(text))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		text.Reset("a body")
		srv.Handler.ServeHTTP(nil, r)
	}
}
