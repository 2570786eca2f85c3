package kmsplugin

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	api "k8s.io/kms/apis/v2"
)

// stand is a key service in memory. Its ciphertext is the key, the material and the context, followed by the plaintext.
type stand struct {
	key, material string
	fails         error
	garbles       bool
}

func (s *stand) head(key, material string, of map[string]string) []byte {
	return fmt.Appendf(nil, "%s %s %v|", key, material, of)
}

func (s *stand) Encrypt(_ context.Context, in *kms.EncryptInput, _ ...func(*kms.Options)) (*kms.EncryptOutput, error) {
	return &kms.EncryptOutput{KeyId: &s.key, CiphertextBlob: append(s.head(s.key, s.material, in.EncryptionContext), in.Plaintext...)}, s.fails
}

func (s *stand) Decrypt(_ context.Context, in *kms.DecryptInput, _ ...func(*kms.Options)) (*kms.DecryptOutput, error) {
	if s.fails != nil {
		return nil, s.fails
	}
	head, plaintext, _ := bytes.Cut(in.CiphertextBlob, []byte("|"))
	material := strings.Fields(string(head))[1]
	if want := s.head(aws.ToString(in.KeyId), material, in.EncryptionContext); string(want) != string(head)+"|" {
		return nil, answered(http.StatusBadRequest, "InvalidCiphertextException", "")
	}
	if s.garbles {
		plaintext = []byte("something else")
	}
	return &kms.DecryptOutput{KeyId: in.KeyId, KeyMaterialId: &material, Plaintext: bytes.Clone(plaintext)}, nil
}

// answered returns an error answer as the SDK returns it.
func answered(code int, name, text string) error {
	return &smithy.OperationError{ServiceID: "KMS", OperationName: "Encrypt", Err: &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{StatusCode: code}}, Err: &smithy.GenericAPIError{Code: name, Message: text},
	}}}
}

// silent returns the SDK's error when no answer comes.
func silent() error {
	return &smithy.OperationError{ServiceID: "KMS", OperationName: "Encrypt", Err: &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{}}, Err: &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded},
	}}}
}

func newPlugin(s Service) *Plugin {
	return &Plugin{Service: s, Key: "alias/k", Patience: time.Hour, Log: slog.New(slog.DiscardHandler)}
}

// serve makes a plugin serve a socket until the test ends, or until the returned function is called.
func serve(t *testing.T, p *Plugin, path string) (end func()) {
	t.Helper()
	l, err := Listen(path)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.Serve(ctx, l) }()
	end = func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
		ended <- nil
	}
	t.Cleanup(end)
	return end
}

// connect connects as API servers do: calls wait while the plugin is not there.
func connect(t *testing.T, path string) api.KeyManagementServiceClient {
	t.Helper()
	c, err := grpc.NewClient("passthrough:///kms", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return api.NewKeyManagementServiceClient(c)
}

// TestKeyID: the key id follows the material and the key. Earlier ciphertexts stay readable, also with another encryption context.
func TestKeyID(t *testing.T) {
	s := &stand{key: "arn:k1", material: "m1"}
	p := newPlugin(s)
	p.Context = map[string]string{"cluster": "one"}
	path := filepath.Join(t.TempDir(), "kms.sock")
	serve(t, p, path)
	c := connect(t, path)

	var sealed []*api.EncryptResponse
	for _, step := range []struct {
		change func()
		want   string
	}{
		{func() {}, "arn:k1#m1"},
		{func() {}, "arn:k1#m1"},
		{func() { s.material = "m2" }, "arn:k1#m2"},
		{func() { s.key, s.material = "arn:k2", "m3" }, "arn:k2#m3"},
		{func() { p.Context = nil }, "arn:k2#m3"},
	} {
		step.change()
		e, err := c.Encrypt(t.Context(), &api.EncryptRequest{Plaintext: []byte("seed"), Uid: "u"})
		if err != nil {
			t.Fatal(err)
		}
		st, err := c.Status(t.Context(), &api.StatusRequest{})
		if err != nil || st.KeyId != e.KeyId || st.KeyId != step.want || st.Healthz != "ok" || st.Version != "v2" {
			t.Errorf("status %v, %v; encrypted under %s, want %s", st, err, e.KeyId, step.want)
		}
		sealed = append(sealed, e)
	}
	for _, e := range sealed {
		d, err := c.Decrypt(t.Context(), &api.DecryptRequest{Ciphertext: e.Ciphertext, KeyId: e.KeyId, Annotations: maps.Clone(e.Annotations)})
		if err != nil || string(d.Plaintext) != "seed" {
			t.Errorf("%s: %v, %v", e.KeyId, d, err)
		}
	}
	if _, err := c.Decrypt(t.Context(), &api.DecryptRequest{Ciphertext: sealed[0].Ciphertext, KeyId: sealed[0].KeyId}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("without the encryption context: %v", err)
	}
	s.garbles = true
	if _, err := c.Encrypt(t.Context(), &api.EncryptRequest{Plaintext: []byte("seed")}); err == nil {
		t.Error("a ciphertext that cannot be decrypted was handed out")
	}
}

// TestTrouble: the plugin bridges an outage for a while and reports a refusal at once. Before the first success there is nothing to bridge
// with.
func TestTrouble(t *testing.T) {
	disabled := answered(http.StatusBadRequest, "DisabledException", "arn:k is disabled.")
	for name, c := range map[string]struct {
		fails error
		since time.Duration // the last success; 0 means never
		want  string        // of healthz, or of the error
		code  codes.Code
	}{
		"away":             {silent(), time.Minute, "ok", codes.OK},
		"away for long":    {silent(), 2 * time.Hour, "the key service does not answer: dial tcp: i/o timeout", codes.OK},
		"away from before": {silent(), 0, "the key service does not answer: dial tcp: i/o timeout", codes.Unavailable},
		"busy":             {answered(http.StatusBadRequest, "ThrottlingException", "Rate exceeded"), time.Minute, "ok", codes.OK},
		"broken":           {answered(http.StatusInternalServerError, "KMSInternalException", ""), time.Minute, "ok", codes.OK},
		"disabled":         {disabled, time.Minute, "DisabledException: arn:k is disabled.", codes.OK},
		"disabled before":  {disabled, 0, "DisabledException: arn:k is disabled.", codes.FailedPrecondition},
		"forbidden":        {answered(http.StatusBadRequest, "AccessDeniedException", "no"), 0, "AccessDeniedException: no", codes.PermissionDenied},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stand{key: "arn:k", material: "m"}
			p := newPlugin(s)
			if c.since > 0 {
				if err := p.Check(t.Context()); err != nil {
					t.Fatal(err)
				}
				p.good = time.Now().Add(-c.since)
			}
			s.fails = c.fails
			if p.Check(t.Context()) == nil {
				t.Fatal("the check has passed")
			}
			st, err := p.Status(t.Context(), nil)
			if status.Code(err) != c.code || err == nil && st.Healthz != c.want || err != nil && status.Convert(err).Message() != c.want {
				t.Errorf("%v, %v", st, err)
			}
			if _, err := p.Encrypt(t.Context(), &api.EncryptRequest{Plaintext: []byte("seed")}); err == nil || strings.Contains(err.Error(), "operation error") {
				t.Errorf("encrypt: %v", err)
			}
		})
	}
}

// TestTakeOver: a second plugin takes over the socket, the first one ends, and no call fails.
func TestTakeOver(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run", "kms.sock")
	endFirst := serve(t, newPlugin(&stand{key: "arn:k", material: "first"}), path)
	c := connect(t, path)
	keyID := func() string {
		t.Helper()
		e, err := c.Encrypt(t.Context(), &api.EncryptRequest{Plaintext: []byte("seed")})
		if err != nil {
			t.Fatal(err)
		}
		return e.KeyId
	}
	if got := keyID(); got != "arn:k#first" {
		t.Error(got)
	}
	endSecond := serve(t, newPlugin(&stand{key: "arn:k", material: "second"}), path)
	endFirst()
	if got := keyID(); got != "arn:k#second" {
		t.Error(got)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	endSecond()
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the socket is left: %v", err)
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Listen(path); err == nil {
		t.Error("a file that is no socket was replaced")
	}
}

// TestClient: a forgotten setting sends nothing to AWS, and credentials are read again.
func TestClient(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "credentials")
	for name, value := range map[string]string{
		"AWS_SHARED_CREDENTIALS_FILE": file, "AWS_CONFIG_FILE": filepath.Join(dir, "none"), "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": "",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_KMS": "", "AWS_CA_BUNDLE": "", "AWS_EC2_METADATA_DISABLED": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": "",
	} {
		t.Setenv(name, value)
	}
	if _, err := NewClient(t.Context(), "", "eu-central-1"); err == nil || !strings.Contains(err.Error(), "no endpoint") {
		t.Errorf("without an endpoint: %v", err)
	}
	if _, err := NewClient(t.Context(), "http://127.0.0.1:1", ""); err == nil || !strings.Contains(err.Error(), "no region") {
		t.Errorf("without a region: %v", err)
	}
	for _, endpoint := range []string{"127.0.0.1:7600", "kms.example.internal:7600", "kms.example.internal", "https://", "unix:///run/kms.sock", "https://a b"} {
		if _, err := NewClient(t.Context(), endpoint, "eu-central-1"); err == nil || !strings.Contains(err.Error(), "is not a URL such as") {
			t.Errorf("the endpoint %q: %v", endpoint, err)
		}
	}
	client, err := NewClient(t.Context(), "http://127.0.0.1:1", "eu-central-1")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Encrypt(t.Context(), &kms.EncryptInput{KeyId: aws.String("k"), Plaintext: []byte("p")}); err == nil || !strings.Contains(explain(err), "there are no credentials") {
		t.Errorf("without credentials: %v", explain(err))
	}
	for _, id := range []string{"first", "second"} {
		if err := os.WriteFile(file, fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = s\n", id), 0o600); err != nil {
			t.Fatal(err)
		}
		client.Options().Credentials.(*aws.CredentialsCache).Invalidate()
		c, err := client.Options().Credentials.Retrieve(t.Context())
		if err != nil || c.AccessKeyID != id || !c.CanExpire {
			t.Errorf("%s, %v, %v; want %s", c.AccessKeyID, c.CanExpire, err, id)
		}
	}
}

// replica is the key service of another region.
type replica struct{ stand }

func (*replica) Options() kms.Options { return kms.Options{Region: "eu-west-1"} }

func TestDecryptThroughReplica(t *testing.T) {
	const there, here = "arn:aws:kms:us-east-1:111122223333:key/", "arn:aws:kms:eu-west-1:111122223333:key/"
	s := &replica{}
	for stored, want := range map[string]string{there + "mrk-1": here + "mrk-1", there + "1234": there + "1234"} {
		r := &api.DecryptRequest{KeyId: stored + "#m", Ciphertext: append(s.head(want, "m", nil), "seed"...)}
		if _, err := newPlugin(s).Decrypt(t.Context(), r); err != nil {
			t.Errorf("Decrypt of what %s has sealed: %v, want it opened with %s", stored, err, want)
		}
	}
}
