package node_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// fakeProxy answers as a proxy should, or as misbehave says.
type fakeProxy struct {
	misbehave atomic.Pointer[func(w http.ResponseWriter, operation string, answer []byte)]
}

func mask(b []byte) []byte {
	b = bytes.Clone(b)
	for i := range b {
		b[i] ^= 0x5a
	}
	return b
}

func (p *fakeProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	operation := path.Base(r.URL.Path)
	body, _ := io.ReadAll(r.Body)
	var out any
	switch operation {
	case "health":
		out = &xks.HealthStatus{FleetSize: 1, Vendor: "v", Model: "m", EKMVendor: "e", EKMs: []xks.EKMDetails{{ID: "1", Model: "h", Status: xks.Active}}}
	case "metadata":
		out = &xks.KeyMetadata{KeySpec: xks.AES256, KeyUsage: []string{xks.UsageEncrypt, xks.UsageDecrypt}, KeyStatus: xks.Enabled}
	case "encrypt":
		var in xks.EncryptRequest
		_ = json.Unmarshal(body, &in)
		ct := &xks.EncryptResponse{Ciphertext: xks.Ciphertext{Ciphertext: mask(in.Plaintext), IV: make([]byte, 12), Tag: make([]byte, 16)}}
		ct.Integrity = xks.Integrity(in.AAD, &ct.Ciphertext)
		out = ct
	case "decrypt":
		var in xks.DecryptRequest
		_ = json.Unmarshal(body, &in)
		out = &xks.DecryptResponse{Plaintext: mask(in.Ciphertext.Ciphertext)}
	}
	answer, _ := json.Marshal(out)
	if f := p.misbehave.Load(); f != nil {
		(*f)(w, operation, answer)
		return
	}
	_, _ = w.Write(answer)
}

// TestBadProxy checks for each fault of a proxy what every operation answers, and the error code of the connection.
func TestBadProxy(t *testing.T) {
	t.Parallel()
	f, proxy := nodetest.Config(t), new(fakeProxy)
	made, err := devtls.Make(f.DataDir, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(made.Cert, made.Key)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(proxy)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)
	f.Routes = []config.Route{{Host: "localhost", Address: server.Listener.Addr().String(), CAFile: made.CA}}
	s := nodetest.Serve(t, f)
	s.Node.Work()
	ctx := t.Context()
	store := func(name, path string) *storeLab {
		in := &kms.CreateCustomKeyStoreInput{
			CustomKeyStoreName: &name, CustomKeyStoreType: types.CustomKeyStoreTypeExternalKeyStore, XksProxyConnectivity: types.XksProxyConnectivityTypePublicEndpoint,
			XksProxyUriEndpoint: aws.String("https://localhost"), XksProxyUriPath: &path,
			XksProxyAuthenticationCredential: &types.XksProxyAuthenticationCredentialType{AccessKeyId: aws.String("ABCDEFGHIJKLMNOPQRST"), RawSecretAccessKey: aws.String(strings.Repeat("x", 43))},
		}
		l := &storeLab{t: t, Client: s.KMS()}
		out, err := l.CreateCustomKeyStore(ctx, in)
		if err != nil {
			t.Fatal(err)
		}
		l.id = out.CustomKeyStoreId
		return l
	}
	l, idle := store("used", "/a/kms/xks/v1"), store("idle", "/b/kms/xks/v1")
	l.connect()
	l.until(types.ConnectionStateTypeConnected)
	create := func(id string) (*kms.CreateKeyOutput, error) {
		return l.CreateKey(ctx, &kms.CreateKeyInput{Origin: types.OriginTypeExternalKeyStore, CustomKeyStoreId: l.id, XksKeyId: &id})
	}
	key, err := create("good")
	if err != nil {
		t.Fatal(err)
	}
	encrypt := func() (*kms.EncryptOutput, error) {
		return l.Encrypt(ctx, &kms.EncryptInput{KeyId: key.KeyMetadata.KeyId, Plaintext: []byte("secret")})
	}
	ct, err := encrypt()
	if err != nil {
		t.Fatal(err)
	}
	decrypt := func() error {
		out, err := l.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: ct.CiphertextBlob})
		if err == nil && string(out.Plaintext) != "secret" {
			t.Errorf("decrypted to %q", out.Plaintext)
		}
		return err
	}

	const (
		invalidState, invalidResponse, unreachable, invalidConfiguration = "CustomKeyStoreInvalidStateException", "XksProxyInvalidResponseException", "XksProxyUriUnreachableException", "XksProxyInvalidConfigurationException"
		keyConfiguration                                                 = "XksKeyInvalidConfigurationException"
	)
	says := func(status int, body string) func(http.ResponseWriter, string, []byte) {
		return func(w http.ResponseWriter, _ string, _ []byte) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	fails := func(status int, name string) func(http.ResponseWriter, string, []byte) {
		return says(status, fmt.Sprintf(`{"errorName":%q,"errorMessage":"words of the proxy"}`, name))
	}
	for _, tt := range []struct {
		name                    string
		does                    func(w http.ResponseWriter, operation string, answer []byte)
		update, create, connect string // "" where the proxy must not say so
		text                    string // of cryptographic operations
	}{
		{"validation", fails(400, "ValidationException"), invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"state", fails(400, "InvalidStateException"), invalidConfiguration, keyConfiguration, "XKS_PROXY_INVALID_CONFIGURATION", "not enabled"},
		{"ciphertext", fails(400, "InvalidCiphertextException"), "", "", "", ""},
		{"usage", fails(400, "InvalidKeyUsageException"), "", keyConfiguration, "", ""},
		{"authentication", fails(401, "AuthenticationFailedException"), "XksProxyIncorrectAuthenticationCredentialException", invalidState, "INVALID_CREDENTIALS", "authenticat"},
		{"access", fails(403, "AccessDeniedException"), invalidConfiguration, invalidState, "XKS_PROXY_ACCESS_DENIED", "denied"},
		{"key", fails(404, "KeyNotFoundException"), "", "XksKeyNotFoundException", "", "not found"},
		{"path", fails(404, "InvalidUriPathException"), invalidConfiguration, invalidState, "XKS_PROXY_INVALID_CONFIGURATION", "path"},
		{"throttling", fails(429, "ThrottlingException"), unreachable, invalidState, "XKS_PROXY_NOT_REACHABLE", "due to a very high request rate"},
		{"internal", fails(500, "InternalException"), invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", ""},
		{"unsupported", fails(501, "UnsupportedOperationException"), invalidResponse, "UnsupportedOperationException", "XKS_PROXY_INVALID_RESPONSE", ""},
		{"dependency", fails(503, "DependencyTimeoutException"), unreachable, invalidState, "XKS_PROXY_TIMED_OUT", ""},
		{"unknown error", fails(400, "TeapotException"), invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"another status", fails(500, "AccessDeniedException"), invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"a page", says(502, "<html>Bad gateway"), invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"half the JSON", func(w http.ResponseWriter, _ string, answer []byte) { _, _ = w.Write(answer[:len(answer)/2]) }, invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"half the answer", func(w http.ResponseWriter, _ string, answer []byte) {
			w.Header().Set("Content-Length", strconv.Itoa(len(answer)))
			_, _ = w.Write(answer[:len(answer)/2])
			_ = http.NewResponseController(w).Flush() // else the server drops it with the connection
			panic(http.ErrAbortHandler)
		}, invalidResponse, invalidState, "XKS_PROXY_INVALID_RESPONSE", "interpret the response"},
		{"no answer", func(http.ResponseWriter, string, []byte) { panic(http.ErrAbortHandler) }, unreachable, invalidState, "XKS_PROXY_NOT_REACHABLE", "cannot communicate"},
		{"a late answer", func(w http.ResponseWriter, _ string, answer []byte) {
			time.Sleep(400 * time.Millisecond)
			_, _ = w.Write(answer)
		}, unreachable, invalidState, "XKS_PROXY_TIMED_OUT", "because the external key store proxy did not respond in time"},
		{"no key manager", func(w http.ResponseWriter, _ string, answer []byte) {
			_, _ = w.Write(bytes.Replace(answer, []byte(`"ACTIVE"`), []byte(`"UNAVAILABLE"`), 1))
		}, unreachable, "", "XKS_PROXY_NOT_REACHABLE", "-"},
		{"lies", func(w http.ResponseWriter, operation string, answer []byte) {
			var c xks.EncryptResponse
			var p xks.DecryptResponse
			if operation == "encrypt" && json.Unmarshal(answer, &c) == nil {
				c.Ciphertext.Ciphertext[0] ^= 1
				answer, _ = json.Marshal(c)
			}
			if operation == "decrypt" && json.Unmarshal(answer, &p) == nil {
				p.Plaintext[len(p.Plaintext)-1] ^= 1
				answer, _ = json.Marshal(p)
			}
			_, _ = w.Write(answer)
		}, "-", "", "-", ""},
	} {
		proxy.misbehave.Store(&tt.does)
		if tt.update != "" && tt.update != "-" {
			wantFault(t, tt.name+": update", l.update(&kms.UpdateCustomKeyStoreInput{XksProxyUriPath: aws.String("/c/kms/xks/v1")}), tt.update, "")
		}
		if tt.create != "" {
			_, err := create("another")
			wantFault(t, tt.name+": create a key", err, tt.create, "")
		}
		if tt.text != "-" {
			_, err := encrypt()
			wantFault(t, tt.name+": encrypt", err, "KMSInvalidStateException", tt.text)
			err = decrypt()
			wantFault(t, tt.name+": decrypt", err, "KMSInvalidStateException", "")
			if err != nil && strings.Contains(err.Error(), "words of the proxy") {
				t.Errorf("%s: the proxy speaks to the client: %v", tt.name, err)
			}
		}
		if tt.connect != "" && tt.connect != "-" {
			idle.connect()
			idle.until(types.ConnectionStateTypeFailed)
			if _, why := idle.state(); string(why) != tt.connect {
				t.Errorf("%s: connect: %s, want %s", tt.name, why, tt.connect)
			}
			idle.disconnect()
		}
		proxy.misbehave.Store(nil)
		if err := decrypt(); err != nil {
			t.Errorf("after %s: %v", tt.name, err)
		}
	}
}

// TestMutualTLS: a listener of served stores admits clients whose certificate comes from its authorities and has one of its names.
func TestMutualTLS(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	made, err := devtls.Make(f.DataDir, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	right, other := newAuthority(t), newAuthority(t)
	const aws = "cks.kms.eu-west-1.amazonaws.com"
	f.Listeners = append(f.Listeners, config.Listener{
		Name: "xks", Serves: config.ServesXKS, Address: "127.0.0.1:0", CertFile: made.Cert, KeyFile: made.Key, ClientCAFile: right.file, ClientNames: []string{aws, "another.example"},
	})
	s := nodetest.Serve(t, f)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(readFile(t, made.CA))
	for _, tt := range []struct {
		name string
		cert []tls.Certificate
		in   bool
	}{
		{"AWS's name", right.issue(aws, time.Hour), true},
		{"the other name", right.issue("another.example", time.Hour), true},
		{"a name that nobody knows", right.issue("cks.kms.us-east-1.amazonaws.com", time.Hour), false},
		{"another authority", other.issue(aws, time.Hour), false},
		{"an expired certificate", right.issue(aws, -time.Hour), false},
		{"no certificate", nil, false},
	} {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{
			RootCAs: roots, ServerName: "localhost",
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return &append(tt.cert, tls.Certificate{})[0], nil // sent whatever the server asks for
			},
		}}}
		resp, err := client.Get("https://" + s.Addresses[1] + "/ping")
		if err == nil {
			_ = resp.Body.Close()
		}
		if (err == nil && resp.StatusCode == http.StatusOK) != tt.in {
			t.Errorf("%s: %v, wanted in: %t", tt.name, err, tt.in)
		}
	}
}
