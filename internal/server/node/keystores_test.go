package node_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/smithy-go"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// servesXKS starts a region that serves a store with a key foo over TLS.
func servesXKS(t *testing.T) (s *nodetest.Served, c *region.ProxyConfiguration, address, caFile string) {
	t.Helper()
	f := nodetest.Config(t)
	f.Region = "eu-west-1"
	made, err := devtls.Make(f.DataDir, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	f.Listeners = append(f.Listeners, config.Listener{Name: "xks", Serves: config.ServesXKS, Address: "127.0.0.1:0", CertFile: made.Cert, KeyFile: made.Key})
	s = nodetest.Serve(t, f)
	service := s.Node.Service()
	if c, err = service.ServeStore(t.Context(), "aws", ""); err != nil {
		t.Fatal(err)
	}
	if _, err := service.ServeKey(t.Context(), "aws", region.ServedKeyWish{ID: "foo"}); err != nil {
		t.Fatal(err)
	}
	return s, c, s.Addresses[1], made.CA
}

func wantFault(t *testing.T, what string, err error, code, text string) {
	t.Helper()
	var e smithy.APIError
	if !errors.As(err, &e) || e.ErrorCode() != code || !strings.Contains(e.ErrorMessage(), text) {
		t.Errorf("%s: %v, want %s: …%s…", what, err, code, text)
	}
}

// TestRegionUsesRegion: the keys of one region are in an external key store that another region serves, over TLS.
func TestRegionUsesRegion(t *testing.T) {
	b, c, address, ca := servesXKS(t)
	f := nodetest.Config(t)
	f.Routes = []config.Route{{Host: "xks.localhost", Address: address, CAFile: ca}, {Host: "localhost", Address: address, CAFile: ca}}
	a := nodetest.Serve(t, f)
	a.Node.Work()
	client, ctx := a.KMS(), t.Context()

	in := &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CustomKeyStoreType: types.CustomKeyStoreTypeExternalKeyStore, XksProxyConnectivity: types.XksProxyConnectivityTypePublicEndpoint,
		XksProxyUriEndpoint: aws.String("https://localhost"), XksProxyUriPath: &c.Path,
		XksProxyAuthenticationCredential: &types.XksProxyAuthenticationCredentialType{AccessKeyId: &c.Credential.AccessKeyID, RawSecretAccessKey: aws.String(strings.Repeat("x", 43))},
	}
	_, err := client.CreateCustomKeyStore(ctx, in)
	wantFault(t, "a wrong secret", err, "XksProxyIncorrectAuthenticationCredentialException", "could not authenticate")
	in.XksProxyAuthenticationCredential.RawSecretAccessKey = &c.Credential.RawSecretAccess
	in.XksProxyUriEndpoint = aws.String("https://xks.localhost")
	_, err = client.CreateCustomKeyStore(ctx, in)
	wantFault(t, "a certificate of another name", err, "XksProxyUriUnreachableException", "TLS connection")
	in.XksProxyUriEndpoint = aws.String("https://localhost")
	// A proxy has a quarter of a second to answer, which is short on a busy machine. The error says to retry.
	retried := func() (out *kms.CreateCustomKeyStoreOutput, err error) {
		for range 20 {
			if out, err = client.CreateCustomKeyStore(ctx, in); err == nil || !strings.Contains(err.Error(), "did not respond in time") {
				break
			}
		}
		return out, err
	}
	made, err := retried()
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.CreateCustomKeyStore(ctx, in)
	wantFault(t, "the same name", err, "CustomKeyStoreNameInUseException", "")
	if _, err := client.UpdateCustomKeyStore(ctx, &kms.UpdateCustomKeyStoreInput{CustomKeyStoreId: made.CustomKeyStoreId, NewCustomKeyStoreName: aws.String("renamed")}); err != nil {
		t.Error(err)
	}
	if out, err := client.DescribeCustomKeyStores(ctx, &kms.DescribeCustomKeyStoresInput{CustomKeyStoreName: aws.String("renamed")}); err != nil || len(out.CustomKeyStores) != 1 {
		t.Errorf("the renamed store: %+v, %v", out, err)
	}
	if _, err := client.DeleteCustomKeyStore(ctx, &kms.DeleteCustomKeyStoreInput{CustomKeyStoreId: made.CustomKeyStoreId}); err != nil {
		t.Error(err)
	}
	if made, err = retried(); err != nil {
		t.Fatalf("the name and the proxy of a deleted store: %v", err)
	}
	id := made.CustomKeyStoreId
	create := func(key string) (*kms.CreateKeyOutput, error) {
		return client.CreateKey(ctx, &kms.CreateKeyInput{Origin: types.OriginTypeExternalKeyStore, CustomKeyStoreId: id, XksKeyId: &key})
	}
	_, err = create("foo")
	wantFault(t, "a key in a store that is not connected", err, "CustomKeyStoreInvalidStateException", "DISCONNECTED")
	state := func(want types.ConnectionStateType) {
		t.Helper()
		nodetest.Wait(t, "the store is "+string(want), func() bool {
			out, err := client.DescribeCustomKeyStores(ctx, &kms.DescribeCustomKeyStoresInput{CustomKeyStoreId: id})
			return err == nil && out.CustomKeyStores[0].ConnectionState == want
		})
	}
	if _, err := client.ConnectCustomKeyStore(ctx, &kms.ConnectCustomKeyStoreInput{CustomKeyStoreId: id}); err != nil {
		t.Fatal(err)
	}
	state(types.ConnectionStateTypeConnected)
	_, err = create("bar")
	wantFault(t, "an unknown external key", err, "XksKeyNotFoundException", "not found in its external key manager")
	key, err := create("foo")
	if err != nil {
		t.Fatal(err)
	}
	_, err = create("foo")
	wantFault(t, "the same external key", err, "XksKeyAlreadyInUseException", "")

	md := key.KeyMetadata
	secret := []byte("a secret that goes through both regions")
	pairs := map[string]string{"tenant": "acme"}
	ct, err := client.Encrypt(ctx, &kms.EncryptInput{KeyId: md.KeyId, Plaintext: secret, EncryptionContext: pairs})
	if err != nil {
		t.Fatal(err)
	}
	decrypt := func() error {
		out, err := client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: ct.CiphertextBlob, EncryptionContext: pairs})
		if err == nil && !bytes.Equal(out.Plaintext, secret) {
			return errors.New("another plaintext")
		}
		return err
	}
	if err := decrypt(); err != nil {
		t.Error(err)
	}
	_, err = client.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: ct.CiphertextBlob})
	wantFault(t, "without its context", err, "KMSInvalidStateException", "encryption context")
	if _, err := client.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: md.KeyId, KeySpec: types.DataKeySpecAes256}); err != nil {
		t.Error(err)
	}
	_, err = client.EnableKeyRotation(ctx, &kms.EnableKeyRotationInput{KeyId: md.KeyId})
	wantFault(t, "rotation", err, "UnsupportedOperationException", "")

	// The owner of the keys can block them.
	if err := b.Node.Service().BlockServedStore(ctx, "aws", true); err != nil {
		t.Fatal(err)
	}
	wantFault(t, "blocked", decrypt(), "KMSInvalidStateException", "is not enabled in the external key manager")
	if err := b.Node.Service().BlockServedStore(ctx, "aws", false); err != nil {
		t.Fatal(err)
	}
	if err := decrypt(); err != nil {
		t.Errorf("unblocked: %v", err)
	}
	measured := func(prefix string) (n int) {
		for name := range node.Values(t, a.Node.Metrics()) {
			if strings.HasPrefix(name, prefix) && strings.Contains(name, *id) {
				n++
			}
		}
		return n
	}
	if n := measured("trent_kms_xks_proxy_certificate_expiry_timestamp_seconds"); n != 1 {
		t.Errorf("%d certificates", n)
	}
	b.Stop()
	wantFault(t, "the other region is down", decrypt(), "KMSInvalidStateException", "")
	state(types.ConnectionStateTypeConnected) // an outage does not change it

	if _, err := client.DisconnectCustomKeyStore(ctx, &kms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: id}); err != nil {
		t.Fatal(err)
	}
	wantFault(t, "disconnected", decrypt(), "KMSInvalidStateException", "is unavailable")
	out, err := client.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: md.KeyId})
	if err != nil || out.KeyMetadata.KeyState != types.KeyStateUnavailable || out.KeyMetadata.Enabled || *out.KeyMetadata.XksKeyConfiguration.Id != "foo" {
		t.Errorf("%+v, %v", out, err)
	}
	state(types.ConnectionStateTypeDisconnected)
	_, err = client.DeleteCustomKeyStore(ctx, &kms.DeleteCustomKeyStoreInput{CustomKeyStoreId: id})
	wantFault(t, "a store with a key", err, "CustomKeyStoreHasCMKsException", "")

	// Alerts end with what they are about.
	if n := measured("trent_kms_xks_proxy_certificate_expiry_timestamp_seconds") + measured("trent_kms_xks_external_key_manager_states"); n != 0 {
		t.Errorf("%d metrics say how the proxy of a disconnected store is", n)
	}
	ref := fsm.KeyRef{Account: f.Account, ID: *md.KeyId}
	if err := errors.Join(a.Node.Service().ProposeSetup(ctx, &fsm.ScheduleDeletion{Key: ref, DeletionAt: 1, WindowDays: 7}), a.Node.Service().RunDue(ctx)); err != nil {
		t.Fatal(err)
	}
	if _, err = client.DeleteCustomKeyStore(ctx, &kms.DeleteCustomKeyStoreInput{CustomKeyStoreId: id}); err != nil {
		t.Fatal(err)
	}
	measured("")
	if n := measured("trent_kms_xks"); n != 0 {
		t.Errorf("%d metrics are left of a deleted store", n)
	}
}

// TestProxyAnswers runs the cases of AWS's published test client for proxies.
func TestProxyAnswers(t *testing.T) {
	s, c, _, _ := servesXKS(t)
	ctx, service := t.Context(), s.Node.Service()
	for id, use := range map[string][]string{"encrypts": {"ENCRYPT"}, "decrypts": {"DECRYPT"}, "idle": {}} {
		if _, err := service.ServeKey(ctx, "aws", region.ServedKeyWish{ID: id, Use: &use}); err != nil {
			t.Fatal(err)
		}
	}
	call := func(change func(*http.Request), id, secret, path, body string) (int, string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodPost, "https://xks.example"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		signer, err := sigv4.NewSigner(sigv4.Credentials{AccessKeyID: id, SecretAccessKey: []byte(secret)}, "us-east-2", xks.Service)
		if err == nil {
			err = signer.Sign(r, sha256.Sum256([]byte(body)), time.Now())
		}
		if err != nil {
			t.Fatal(err)
		}
		if change != nil {
			change(r)
		}
		w := httptest.NewRecorder()
		s.Node.Proxy().ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	id, secret := c.Credential.AccessKeyID, c.Credential.RawSecretAccess
	const about = `"requestMetadata":{"awsPrincipalArn":"arn:aws:iam::123456789012:user/Alice","kmsKeyArn":"arn:aws:kms:us-east-2:123456789012:/key/1234abcd","kmsOperation":"Encrypt","kmsRequestId":"1","kmsViaService":"ebs"}`
	const encrypt = `{` + about + `,"plaintext":"SGVsbG8gV29ybGQh","additionalAuthenticatedData":"cHJv","encryptionAlgorithm":"AES_GCM"}`
	checked := strings.Replace(encrypt, `{`, `{"ciphertextDataIntegrityValueAlgorithm":"SHA_256",`, 1)
	path := c.Path
	for _, tt := range []struct {
		name, id, secret, path, body string
		status                       int
		want                         string
	}{
		{"health", id, secret, path + "/health", `{"requestMetadata":{"kmsOperation":"KmsHealthCheck","kmsRequestId":"1"}}`, 200, `"healthStatus":"ACTIVE"`},
		{"health without metadata", id, secret, path + "/health", `{}`, 400, "ValidationException"},
		{"health with empty metadata", id, secret, path + "/health", `{"requestMetadata":{}}`, 400, "ValidationException"},
		{"another access key", "INVALID" + id, secret, path + "/health", `{}`, 401, "AuthenticationFailedException"},
		{"another secret", id, "Invalid" + secret, path + "/keys/foo/encrypt", encrypt, 401, "AuthenticationFailedException"},
		{"another path", "INVALID" + id, secret, "/invalid" + path + "/health", `{}`, 404, "InvalidUriPathException"},
		{"another operation", id, secret, path + "/keys/foo/sign", `{}`, 404, "InvalidUriPathException"},
		{"metadata", id, secret, path + "/keys/foo/metadata", `{` + about + `}`, 200, `{"keySpec":"AES_256","keyUsage":["ENCRYPT","DECRYPT"],"keyStatus":"ENABLED"}`},
		{"an unknown key", id, secret, path + "/keys/none/metadata", `{` + about + `}`, 404, "KeyNotFoundException"},
		{"no plaintext", id, secret, path + "/keys/foo/encrypt", `{` + about + `,"encryptionAlgorithm":"AES_GCM"}`, 400, "ValidationException"},
		{"no JSON", id, secret, path + "/keys/foo/encrypt", `{`, 400, "ValidationException"},
		{"encrypt", id, secret, path + "/keys/foo/encrypt", encrypt, 200, `"ciphertext":`},
		{"encrypt and check", id, secret, path + "/keys/foo/encrypt", checked, 200, `"ciphertextDataIntegrityValue":`},
		{"encrypt-only key", id, secret, path + "/keys/encrypts/encrypt", encrypt, 200, `"ciphertext":`},
		{"encrypt-only key, checked", id, secret, path + "/keys/encrypts/encrypt", checked, 400, "InvalidKeyUsageException"},
		{"decrypt-only key", id, secret, path + "/keys/decrypts/encrypt", encrypt, 400, "InvalidKeyUsageException"},
		{"impotent key", id, secret, path + "/keys/idle/encrypt", encrypt, 400, "InvalidKeyUsageException"},
		{"too much", id, secret, path + "/keys/foo/encrypt", strings.Repeat(" ", 200_000), 501, "UnsupportedOperationException"},
	} {
		if status, answer := call(nil, tt.id, tt.secret, tt.path, tt.body); status != tt.status || !strings.Contains(answer, tt.want) {
			t.Errorf("%s: %d %s, want %d %s", tt.name, status, answer, tt.status, tt.want)
		}
	}
	if status, _ := call(func(r *http.Request) { r.Method = http.MethodGet }, id, secret, path+"/health", ""); status != http.StatusMethodNotAllowed {
		t.Errorf("GET: %d", status)
	}

	// A ciphertext opens only with the same associated data, also after the key has new material.
	_, answer := call(nil, id, secret, path+"/keys/foo/encrypt", checked)
	var ct xks.EncryptResponse
	if err := json.Unmarshal([]byte(answer), &ct); err != nil {
		t.Fatal(err)
	}
	decrypt := func(aad string) (int, string) {
		body, _ := json.Marshal(&xks.DecryptRequest{RequestMetadata: &xks.RequestMetadata{AWSPrincipalARN: "a", KMSKeyARN: "k", KMSOperation: "Decrypt", KMSRequestID: "1"}, AAD: []byte(aad), Algorithm: xks.AESGCM, Ciphertext: ct.Ciphertext})
		return call(nil, id, secret, path+"/keys/foo/decrypt", string(body))
	}
	row := s.Node.Service().State().ServedKey("aws", "foo")
	if _, err := s.KMS().RotateKeyOnDemand(ctx, &kms.RotateKeyOnDemandInput{KeyId: &row.KeyID}); err != nil {
		t.Fatal(err)
	}
	if status, answer := decrypt("pro"); status != 200 || answer != `{"plaintext":"SGVsbG8gV29ybGQh"}` {
		t.Errorf("decrypt: %d %s", status, answer)
	}
	if status, answer := decrypt(""); status != 400 || !strings.Contains(answer, "InvalidCiphertextException") {
		t.Errorf("decrypt without the associated data: %d %s", status, answer)
	}

	// A second credential works besides the first, until it is removed.
	second, err := service.AddServedCredential(ctx, "aws")
	if err != nil {
		t.Fatal(err)
	}
	const health = `{"requestMetadata":{"kmsOperation":"KmsHealthCheck","kmsRequestId":"1"}}`
	if status, answer := call(nil, second.Credential.AccessKeyID, second.Credential.RawSecretAccess, path+"/health", health); status != 200 {
		t.Errorf("the second credential: %d %s", status, answer)
	}
	if err := service.RemoveServedCredential(ctx, "aws", id); err != nil {
		t.Fatal(err)
	}
	if status, _ := call(nil, id, secret, path+"/health", health); status != 401 {
		t.Errorf("a credential that was removed: %d", status)
	}
	id, secret = second.Credential.AccessKeyID, second.Credential.RawSecretAccess
	if err := service.SetServedPolicy(ctx, "aws", `{"Statement":[{"Sid":"bob","Effect":"Allow","awsPrincipalArn":["*:user/Bob"]}]}`); err != nil {
		t.Fatal(err)
	}
	if status, answer := call(nil, id, secret, path+"/keys/foo/encrypt", encrypt); status != 403 || !strings.Contains(answer, "AccessDeniedException") {
		t.Errorf("Alice under Bob's policy: %d %s", status, answer)
	}
}

// TestStoresDuringRotation: stores can be disconnected and blocked while a rotation of the domain key wraps everything again, which can take long.
func TestStoresDuringRotation(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Routes = []config.Route{{Host: "xks.localhost", Address: "127.0.0.1:1", ServiceName: "com.amazonaws.vpce.us-east-1.vpce-svc-0123456789", ServiceOwner: f.Account}}
	s := nodetest.Serve(t, f)
	service, l, ctx := s.Node.Service(), &storeLab{t: t, Client: s.KMS()}, t.Context()
	served, err := service.ServeStore(ctx, "aws", "")
	if err != nil {
		t.Fatal(err)
	}
	made, err := l.CreateCustomKeyStore(ctx, &kms.CreateCustomKeyStoreInput{
		CustomKeyStoreName: aws.String("mine"), CustomKeyStoreType: types.CustomKeyStoreTypeExternalKeyStore, XksProxyConnectivity: types.XksProxyConnectivityTypeVpcEndpointService,
		XksProxyUriEndpoint: aws.String("https://xks.localhost"), XksProxyUriPath: &served.Path, XksProxyVpcEndpointServiceName: &f.Routes[0].ServiceName,
		XksProxyAuthenticationCredential: &types.XksProxyAuthenticationCredentialType{AccessKeyId: &served.Credential.AccessKeyID, RawSecretAccessKey: &served.Credential.RawSecretAccess},
	})
	if err != nil {
		t.Fatal(err)
	}
	l.id = made.CustomKeyStoreId
	plan, err := s.Node.Members().RotateDomainKey(ctx, membership.RotationRequest{})
	if err != nil || !plan.Started {
		t.Fatalf("%+v, %v", plan, err)
	}
	if err := service.ProposeSetup(ctx, &fsm.AdvanceRotation{To: 2, Phase: fsm.RotationRewrapping}); err != nil {
		t.Fatal(err)
	}
	l.connect()
	var work sync.WaitGroup
	defer work.Wait()
	working, end := context.WithCancel(ctx)
	defer end()
	if _, err := l.DisconnectCustomKeyStore(ctx, &kms.DisconnectCustomKeyStoreInput{CustomKeyStoreId: l.id}); err != nil {
		t.Fatal(err)
	}
	work.Go(func() { service.TendKeyStores(working) })
	l.until(types.ConnectionStateTypeDisconnected)
	for range 4 { // operators who get in each other's way
		work.Go(func() {
			for i := range 10 {
				if err := service.BlockServedStore(ctx, "aws", i%2 == 0); err != nil {
					t.Errorf("a served store cannot be blocked: %v", err)
				}
			}
		})
	}
	end()
	work.Wait()
	st := service.State()
	if secret, err := service.ServedSecret(ctx, st, st.ServedStore("aws"), served.Credential.AccessKeyID); err != nil || string(secret) != served.Credential.RawSecretAccess {
		t.Errorf("the credential has changed: %v", err)
	}
	if d := st.ActiveDomainKey().Version; d != 2 || st.KeyStore(f.Account, *l.id).External.Domain != d || st.ServedStore("aws").Credentials[0].Domain != d {
		t.Error("a secret is still under the old version")
	}
}
