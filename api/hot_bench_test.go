package api_test

import (
	"crypto/sha256"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// unwritten takes answers.
type unwritten struct {
	header http.Header
	status int
}

func (u *unwritten) Header() http.Header         { return u.header }
func (u *unwritten) Write(b []byte) (int, error) { return len(b), nil }
func (u *unwritten) WriteHeader(status int)      { u.status = status }

// processorTime is what the process has used so far.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// hotCall is an operation that makes up much of a fleet's traffic. serve takes it from the parsed
// HTTP request to the answer.
type hotCall struct {
	operation string
	// allocations is what it takes today. Raise the number only for a reason.
	allocations float64
	serve       func()
}

// hotCalls are made as a fleet makes them: by a session of a role, with an alias and a context.
func hotCalls(t testing.TB) []hotCall {
	handler := benchHandler(t)
	who := sigv4.Credentials{AccessKeyID: "AKIA" + owner, SecretAccessKey: secretOf(owner).Bytes()}
	request := func(service, operation, body string) *http.Request {
		r := httptest.NewRequest(http.MethodPost, "http://localhost/", strings.NewReader(body))
		r.TLS = &tls.ConnectionState{Version: tls.VersionTLS13, CipherSuite: tls.TLS_AES_128_GCM_SHA256, CurveID: tls.X25519MLKEM768}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if service == "kms" {
			r.Header.Set("Content-Type", "application/x-amz-json-1.1")
			r.Header.Set("X-Amz-Target", "TrentService."+operation)
		}
		signer := testutil.Must(sigv4.NewSigner(who, "us-east-1", service))(t)
		if err := signer.Sign(r, sha256.Sum256([]byte(body)), time.Now()); err != nil {
			t.Fatal(err)
		}
		return r
	}
	send := func(service, operation, body string) string {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, request(service, operation, body))
		if w.Code != http.StatusOK {
			t.Fatalf("%s %s: %s", operation, body, w.Body)
		}
		return w.Body.String()
	}
	iam := func(form string) string { return send("iam", "", "Version=2010-05-08&Action="+form) }
	key := regexp.MustCompile(`arn:aws:kms[^"]*`).FindString(send("kms", "CreateKey", "{}"))
	send("kms", "CreateAlias", `{"AliasName":"alias/a","TargetKeyId":"`+key+`"}`)
	iam("CreateUser&UserName=u")
	trust := statement("Allow", "sts:AssumeRole", "", `"Principal":{"AWS":"`+userARN("u")+`"}`)
	iam("CreateRole&RoleName=r&AssumeRolePolicyDocument=" + url.QueryEscape(trust))
	iam("PutRolePolicy&RoleName=r&PolicyName=p&PolicyDocument=" + url.QueryEscape(allKMS))
	who = credentialsOf(iam("CreateAccessKey&UserName=u"))
	who = credentialsOf(send("sts", "", "Version=2011-06-15&Action=AssumeRole&RoleSessionName=s1&RoleArn=arn:aws:iam::"+owner+":role/r"))

	const context = `Context":{"table":"orders","row":"17"}}`
	const encrypt = `{"KeyId":"alias/a","Plaintext":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=","Encryption` + context
	const dataKey = `{"KeyId":"alias/a","NumberOfBytes":32,"Encryption` + context
	blob := regexp.MustCompile(`"CiphertextBlob":"[^"]*"`).FindString(send("kms", "Encrypt", encrypt))
	call := func(operation, text string, allocations float64) hotCall {
		send("kms", operation, text)
		r, body := request("kms", operation, text), strings.NewReader(text)
		r.Body = io.NopCloser(body)
		w := &unwritten{header: http.Header{}}
		return hotCall{operation, allocations, func() {
			body.Reset(text)
			w.status = 0
			handler.ServeHTTP(w, r)
			if w.status != http.StatusOK {
				t.Fatalf("%s has status %d, want 200", operation, w.status)
			}
		}}
	}
	return []hotCall{
		call("Encrypt", encrypt, 20),
		call("Decrypt", `{`+blob+`,"Encryption`+context, 22),
		call("GenerateDataKey", dataKey, 21),
		call("GenerateDataKeyWithoutPlaintext", dataKey, 20),
		call("ReEncrypt", `{"DestinationKeyId":"alias/a",`+blob+`,"SourceEncryption`+context, 36),
		call("DescribeKey", `{"KeyId":"alias/a"}`, 17),
	}
}

// A feature that makes every request slower usually allocates. The read round and the writing of
// the audit log are not in this handler.
func TestAllocationsOfHotCalls(t *testing.T) {
	testutil.OnlyComputes(t)
	for _, c := range hotCalls(t) {
		if got := testing.AllocsPerRun(500, c.serve); got > c.allocations {
			t.Errorf("%s allocates %v times, want at most %v", c.operation, got, c.allocations)
		}
	}
}

// BenchmarkHotCalls also reports cpu-ns/op, which stays meaningful on a busy machine.
func BenchmarkHotCalls(b *testing.B) {
	for _, c := range hotCalls(b) {
		b.Run(c.operation, func(b *testing.B) {
			b.ReportAllocs()
			used := processorTime(b)
			for b.Loop() {
				c.serve()
			}
			b.ReportMetric(float64((processorTime(b)-used).Nanoseconds())/float64(b.N), "cpu-ns/op")
		})
	}
}
