// Package targettest serves a bucket over HTTPS, in the test's process.
package targettest

import (
	"crypto/fips140"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/trentkms/trent/internal/server/target"
)

// Location is a prefix in the bucket that Serve makes.
const Location = "s3://backup/region/"

// S3 is a server with one empty bucket. It does not check signatures.
type S3 struct {
	// Options reach the server, with the access key ID "first".
	Options target.S3Options
	Backend *s3mem.Backend
	before  atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

// Serve starts a server for the time of the test.
func Serve(t testing.TB) *S3 {
	t.Helper()
	s := &S3{Backend: s3mem.New()}
	if err := s.Backend.CreateBucket("backup"); err != nil {
		t.Fatal(err)
	}
	fake := gofakes3.New(s.Backend).Server()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before := s.before.Load(); before == nil || !(*before)(w, r) {
			fips140.WithoutEnforcement(func() { fake.ServeHTTP(w, r) })
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	dir := t.TempDir()
	s.Options = target.S3Options{
		Endpoint: server.URL, CAFile: filepath.Join(dir, "ca.pem"), CredentialsFile: filepath.Join(dir, "credentials"),
	}
	for path, content := range map[string][]byte{
		s.Options.CAFile:          pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		s.Options.CredentialsFile: []byte("[default]\naws_access_key_id = first\naws_secret_access_key = not-a-real-secret\n"),
	} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// Before has each request from now on pass a function, which reports whether it has answered.
func (s *S3) Before(answer func(http.ResponseWriter, *http.Request) bool) { s.before.Store(&answer) }

// Allow denies requests with any other method from now on.
func (s *S3) Allow(methods string) {
	s.Before(func(w http.ResponseWriter, r *http.Request) bool {
		return !strings.Contains(methods, r.Method) && Refuse(w, http.StatusForbidden, "AccessDenied")
	})
}

// Refuse answers with an error of S3, and returns true.
func Refuse(w http.ResponseWriter, status int, code string) bool {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
	return true
}
