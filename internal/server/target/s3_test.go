package target_test

import (
	"crypto/fips140"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"

	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/server/target/targettest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func serve(t *testing.T) (*targettest.S3, target.Target) {
	s := targettest.Serve(t)
	return s, testutil.Must(target.Open(targettest.Location, s.Options))(t)
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, call string, err error, text string, kind error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s = %v, want an error with %q", call, err, text)
	}
	for _, other := range []error{fs.ErrNotExist, fs.ErrPermission, io.ErrUnexpectedEOF} {
		if errors.Is(err, other) != errors.Is(kind, other) {
			t.Errorf("%s = %v: errors.Is(%v) is %v", call, err, other, errors.Is(err, other))
		}
	}
}

// TestRequests: uploads are what Ceph and Object Lock take, and a deletion leaves the versions.
func TestRequests(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	if err := s.Backend.SetVersioningConfiguration("backup", gofakes3.VersioningConfiguration{Status: "Enabled"}); err != nil {
		t.Fatal(err)
	}
	s.Before(func(_ http.ResponseWriter, r *http.Request) bool {
		sent := strings.ToLower(fmt.Sprint(r.URL, r.Header, r.TransferEncoding))
		for _, word := range []string{"trailer", "chunked", "streaming", "x-amz-checksum", "versionid"} {
			if strings.Contains(sent, word) {
				t.Errorf("%s has %q: %s", r.Method, word, sent)
			}
		}
		if sum := r.Header.Get("Content-MD5"); r.Method == http.MethodPut && sum != "kAFQmDzST7DWlj99KOF/cg==" {
			t.Errorf("Content-MD5 is %q, want that of abc", sum)
		}
		return false
	})
	put(t, to, "file", "abc")
	if err := to.Delete(t.Context(), "file"); err != nil {
		t.Fatal(err)
	}
	if left := testutil.Must(s.Backend.ListBucketVersions("backup", nil, nil))(t).Versions; len(left) != 2 {
		t.Errorf("%d versions after Delete, want the file and a delete marker", len(left))
	}
	if on, err := to.Versioning(t.Context()); !on || err != nil {
		t.Errorf("Versioning = %v, %v; want true", on, err)
	}
}

func TestPages(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	whole := testutil.Must(target.Open("s3://backup", s.Options))(t)
	var want []target.Object
	for _, name := range []string{"a", "b", "c", "d/e", "f"} {
		put(t, to, name, "x")
		want = append(want, target.Object{Name: name, Size: 1})
	}
	put(t, whole, "region-2/a", "a neighbour's")
	s.Before(func(_ http.ResponseWriter, r *http.Request) bool {
		r.URL.RawQuery += "&max-keys=2"
		return false
	})
	if got, err := to.List(t.Context()); !slices.Equal(got, want) || err != nil {
		t.Errorf("List = %v, %v; want %v", got, err, want)
	}
	const truncated = "<ListBucketResult><IsTruncated>true</IsTruncated>"
	for answer, want := range map[string]string{
		truncated + "</ListBucketResult>": "where its list goes on",
		truncated + "<NextContinuationToken>same</NextContinuationToken></ListBucketResult>": "where its list goes on",
		"<html><body>Welcome</body></html>":                                                  "no list of a bucket",
		"<ListBucketResult><X>" + strings.Repeat("x", 9<<20):                                 "too large",
	} {
		s.Before(func(w http.ResponseWriter, _ *http.Request) bool {
			_, _ = io.WriteString(w, answer)
			return true
		})
		_, err := to.List(t.Context())
		wantError(t, fmt.Sprintf("List of %.80s", answer), err, want, nil)
	}
}

// huge is a file of more than 5 GiB.
type huge struct{ io.Reader }

func (huge) Seek(int64, int) (int64, error) { return 5<<30 + 1, nil }

func TestErrors(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	for _, c := range []struct {
		status     int
		code, want string
		kind       error
	}{
		{403, "AccessDenied", "need s3:GetObject", fs.ErrPermission},
		{403, "InvalidAccessKeyId", "does not know the access key", nil},
		{403, "SignatureDoesNotMatch", "check the secret access key", nil},
		{404, "NoSuchBucket", "create the bucket", fs.ErrNotExist},
		{404, "NotFound", "read s3://backup/region/file", nil}, // of a proxy, perhaps
		{307, "TemporaryRedirect", "TemporaryRedirect", nil},
		{503, "SlowDown", "SlowDown", nil},
	} {
		s.Before(func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("Location", s.Options.Endpoint+"/elsewhere")
			return r.URL.Path == "/elsewhere" || targettest.Refuse(w, c.status, c.code)
		})
		_, err := get(t.Context(), to, "file")
		wantError(t, "Get with "+c.code, err, c.want, c.kind)
	}
	s.Before(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Length", "100")
		_, _ = io.WriteString(w, "less")
		return true
	})
	_, err := get(t.Context(), to, "file")
	wantError(t, "Get of a broken answer", err, "connection broke", nil)
	wantError(t, "Put of a huge file", to.Put(t.Context(), "file", huge{}), "5 GiB", nil)
	s.Options.CAFile = ""
	_, err = testutil.Must(target.Open(targettest.Location, s.Options))(t).List(t.Context())
	wantError(t, "List without the CA", err, "private CA", nil)
}

func TestStalledBody(t *testing.T) {
	t.Parallel()
	s := targettest.Serve(t)
	s.Before(func(w http.ResponseWriter, r *http.Request) bool {
		_, _ = io.WriteString(w, "the beginning")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return true
	})
	_, err := get(t.Context(), testutil.Must(target.OpenImpatient(targettest.Location, s.Options, 300*time.Millisecond))(t), "file")
	wantError(t, "Get", err, "stopped answering", nil)
}

// TestRegion: a bucket at AWS needs no region in the options.
func TestRegion(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	s.Before(func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		return !strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/") && targettest.Refuse(w, 301, "PermanentRedirect")
	})
	put(t, to, "file", "abc")
	if got, err := get(t.Context(), to, "file"); got != "abc" {
		t.Errorf("Get = %q, %v; want abc", got, err)
	}
	s.Options.Region = "eu-west-2"
	_, err := testutil.Must(target.Open(targettest.Location, s.Options))(t).List(t.Context())
	wantError(t, "List in the wrong region", err, "set the S3 region", nil)
}

// lastURL is a client that sends nothing.
type lastURL string

func (u *lastURL) Do(r *http.Request) (*http.Response, error) {
	*u = lastURL(r.URL.Host + r.URL.Path)
	return &http.Response{StatusCode: http.StatusNoContent, Header: http.Header{}, Body: http.NoBody}, nil
}

func TestPathStyle(t *testing.T) {
	t.Parallel()
	credentials := filepath.Join(t.TempDir(), "credentials")
	write(t, credentials, "aws_access_key_id = a\naws_secret_access_key = 0123456789\n")
	for want, o := range map[lastURL]target.S3Options{
		"s3.example/backup/region/file":                 {Endpoint: "https://s3.example"},
		"backup.s3.example/region/file":                 {Endpoint: "https://s3.example", PathStyle: new(false)},
		"backup.s3.us-east-1.amazonaws.com/region/file": {},
		"s3.us-east-1.amazonaws.com/backup/region/file": {PathStyle: new(true)},
	} {
		o.CredentialsFile = credentials
		to := testutil.Must(target.Open(targettest.Location, o))(t)
		var got lastURL
		target.SendThrough(to, &got)
		if err := to.Delete(t.Context(), "file"); got != want || err != nil {
			t.Errorf("Delete = %v and asks %s, want %s", err, got, want)
		}
	}
}

func TestCredentialsFile(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	put(t, to, "file", "with the first key")
	write(t, s.Options.CredentialsFile, "\ufeff# new\r\n[default]\r\nAWS_ACCESS_KEY_ID=second \r\naws_secret_access_key = 0123456789=\r\n"+
		"aws_session_token = session\r\n[other]\r\naws_access_key_id = third\r\n")
	s.Before(func(w http.ResponseWriter, r *http.Request) bool {
		known := strings.Contains(r.Header.Get("Authorization"), "=second/") && r.Header.Get("X-Amz-Security-Token") == "session"
		return !known && targettest.Refuse(w, 403, "InvalidAccessKeyId")
	})
	put(t, to, "file", "with the second key")
	if fips140.Enforced() {
		write(t, s.Options.CredentialsFile, "aws_access_key_id = a\naws_secret_access_key = 123456789\n")
		wantError(t, "Delete with a short key", to.Delete(t.Context(), "file"), "10 characters", nil)
	}
	write(t, s.Options.CredentialsFile, "id:hidden\n")
	err := to.Delete(t.Context(), "file")
	wantError(t, "Delete with another format", err, "needs aws_access_key_id", nil)
	if strings.Contains(fmt.Sprint(err), "hidden") {
		t.Error("the error repeats the credentials file")
	}
	if err := os.Remove(s.Options.CredentialsFile); err != nil {
		t.Fatal(err)
	}
	_, err = get(t.Context(), to, "file")
	wantError(t, "Get without the credentials file", err, "no such file", nil)
}

func TestWebIdentity(t *testing.T) {
	t.Parallel()
	s := targettest.Serve(t)
	s.Options.CredentialsFile = ""
	s.Options.RoleARN, s.Options.TokenFile = "arn:aws:iam::111122223333:role/backup", filepath.Join(t.TempDir(), "token")
	var exchanges atomic.Int32
	s.Before(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost {
			return r.Header.Get("X-Amz-Security-Token") != "session" && targettest.Refuse(w, 403, "InvalidToken")
		}
		if r.PostFormValue("WebIdentityToken") != "valid" || r.PostFormValue("RoleArn") != s.Options.RoleARN { //nolint:gosec // a test
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")
			return true
		}
		// The first credentials are about to end, the second last for an hour.
		until := time.Now().Add(time.Minute + time.Duration(exchanges.Add(1)-1)*time.Hour)
		_, _ = fmt.Fprintf(w, "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"+
			"<AccessKeyId>role</AccessKeyId><SecretAccessKey>0123456789</SecretAccessKey><SessionToken>session</SessionToken>"+
			"<Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>",
			until.UTC().Format(time.RFC3339))
		return true
	})
	to := testutil.Must(target.Open(targettest.Location, s.Options))(t)
	wantError(t, "Delete without a token", to.Delete(t.Context(), "file"), "no such file", nil)
	write(t, s.Options.TokenFile, "expired\n")
	wantError(t, "Delete with a refused token", to.Delete(t.Context(), "file"), "AccessDenied", nil)
	write(t, s.Options.TokenFile, "valid\n")
	for range 4 {
		put(t, to, "file", "abc")
	}
	if n := exchanges.Load(); n != 2 {
		t.Errorf("the token was exchanged %d times, want 2", n)
	}
}

func TestOpenRefuses(t *testing.T) {
	t.Parallel()
	type options = target.S3Options
	for _, c := range []struct {
		location string
		options  options
		want     string
	}{
		{"", options{}, "or a directory"},
		{"s3:/b", options{}, "or a directory"},
		{"https://id:hidden@s3.example/b", options{}, "or a directory"},
		{"s3://id:hidden@b/p", options{}, "names no bucket"},
		{"s3://b", options{}, "needs credentials"},
		{"s3://b", options{Endpoint: "https://id:hidden@s3.example"}, "S3 endpoint"},
		{"s3://b", options{Region: "a.example/"}, "S3 region"},
		{"s3://b", options{CredentialsFile: "f", RoleARN: "r"}, "not both"},
		{"s3://b", options{RoleARN: "r"}, "go together"},
		{"s3://b", options{RoleARN: "r", TokenFile: "t", Endpoint: "http://s3.example"}, "https://"},
		{"s3://b", options{CredentialsFile: "f", CAFile: "s3.go"}, "no PEM certificate"},
		{"s3://b", options{CredentialsFile: "f", CAFile: "missing"}, "CA file"},
	} {
		_, err := target.Open(c.location, c.options)
		wantError(t, fmt.Sprintf("Open(%q, %+v)", c.location, c.options), err, c.want, nil)
		if strings.Contains(fmt.Sprint(err), "hidden") {
			t.Errorf("%v repeats an access key", err)
		}
	}
}

func TestProbe(t *testing.T) {
	t.Parallel()
	s, to := serve(t)
	s.Allow("PUT")
	notes, err := target.Probe(t.Context(), to)
	if all := strings.Join(notes, "\n"); err != nil || !strings.Contains(all, "cannot verify") || !strings.Contains(all, "cannot prune") {
		t.Errorf("Probe that may only write = %q, %v; want notes on verifying and pruning", notes, err)
	}
	s.Allow("GET")
	_, err = target.Probe(t.Context(), to)
	wantError(t, "Probe that may only read", err, "s3:PutObject", fs.ErrPermission)
	if _, err := target.ProbeReading(t.Context(), to); err != nil {
		t.Errorf("ProbeReading that may only read = %v", err)
	}
	s.Before(func(_ http.ResponseWriter, r *http.Request) bool { return r.Method == http.MethodPut })
	_, err = target.Probe(t.Context(), to)
	wantError(t, "Probe of a server that drops files", err, "read the test file back", fs.ErrNotExist)
	_, err = target.Probe(t.Context(), target.Directory(filepath.Join(t.TempDir(), "missing")))
	wantError(t, "Probe of a missing directory", err, "mount or create", nil)
}
