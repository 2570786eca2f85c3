package console_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/ovh/kmip-go/kmipclient"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/integration/ports"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func rootOf(t *testing.T, s *trenttest.Server) *awsclient.Client {
	t.Helper()
	root := sigv4.Credentials{AccessKeyID: s.AccessKeyID, SecretAccessKey: []byte(s.Secret)}
	return testutil.Must(awsclient.At(s.Endpoint, s.Region, root, ""))(t)
}

// attach chooses a file with a content in the field with a name.
func (p *tab) attach(name, content string) {
	p.t.Helper()
	eval[bool](p, fmt.Sprintf(`((chosen) => (chosen.items.add(new File([%s], 'file.pem')),
		document.querySelector('dialog [name=%s]').files = chosen.files, true))(new DataTransfer())`, literal(content), name))
}

// revoke revokes the user's only credential.
func (p *tab) revoke() {
	p.t.Helper()
	p.do("press Revoke", click("//td//button[.='Revoke']"))
	p.press("Revoke")
	p.see("No credentials")
}

// enrolment returns all that an enrolment has made, without the client's name and the ID of its keyring.
func enrolment(t *testing.T, root *awsclient.Client, name, keyring string) (made map[string]any) {
	t.Helper()
	var user struct {
		Path   string   `xml:"User>Path"`
		Tags   []string `xml:"User>Tags>member>Key"`
		Inline string   `xml:"PolicyDocument"`
	}
	var key struct {
		Policy      string
		KeyMetadata struct{ KeyID, Description string }
	}
	if err := root.KMS(t.Context(), "DescribeKey", map[string]any{"KeyId": keyring}, &key); err != nil {
		t.Fatal(err)
	}
	id := key.KeyMetadata.KeyID
	for _, err := range []error{
		root.KMS(t.Context(), "GetKeyPolicy", map[string]any{"KeyId": id}, &key),
		root.IAM(t.Context(), "GetUser", url.Values{"UserName": {name}}, &user),
		root.IAM(t.Context(), "GetUserPolicy", url.Values{"UserName": {name}, "PolicyName": {vaultenrol.PolicyName}}, &user),
	} {
		if err != nil && !awsclient.IsCode(err, "NoSuchEntity") {
			t.Fatal(err)
		}
	}
	text := fmt.Sprintf(`{"path":%q,"tags":"%v","description":%q,"key policy":%s,"inline policy":[%s]}`,
		user.Path, user.Tags, key.KeyMetadata.Description, key.Policy, testutil.Must(url.PathUnescape(user.Inline))(t))
	if err := json.Unmarshal([]byte(strings.NewReplacer(name, "NAME", id, "ID").Replace(text)), &made); err != nil {
		t.Fatal(err)
	}
	return made
}

// TestEnrol: the console enrols clients as trent kmip and trent vault do. They work until they are revoked.
func TestEnrol(t *testing.T) {
	t.Parallel()
	listener := fmt.Sprintf("127.0.0.1:%d", testutil.Must(ports.Range(1))(t))
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--vault", "--kmip", "--kmip-listen", listener}})
	p := newTab(t, browser(t))
	p.open(s.Console())
	enrolKMIP(t, s, p, listener)
	enrolVault(t, s, p)
}

// applianceFile returns a key and its certificate, also in one file, as appliances export them.
func applianceFile(t *testing.T) (tls.Certificate, string) {
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader))(t)
	der := testutil.Must(clientcert.SelfSigned(key, "appliance", time.Now().AddDate(40, 0, 0)))(t)
	private := &pem.Block{Type: "EC PRIVATE KEY", Bytes: testutil.Must(x509.MarshalECPrivateKey(key))(t)}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key},
		string(pem.EncodeToMemory(private)) + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func enrolKMIP(t *testing.T, s *trenttest.Server, p *tab, listener string) {
	root := rootOf(t, s)
	p.press("Identities")
	p.press("Enrol a KMIP client")
	p.write("Name", "web-nas")
	p.write("Valid for (days)", "20")
	p.accessible()
	p.press("Enrol")
	p.see("The private key exists only in this dialog")
	p.accessible()
	pair := testutil.Must(tls.X509KeyPair([]byte(p.download("Download client.pem")), []byte(p.download("Download client.key"))))(t)
	p.see(clientcert.Fingerprint(pair.Leaf.Raw))
	p.see(listener)
	if err := pair.Leaf.CheckSignature(pair.Leaf.SignatureAlgorithm, pair.Leaf.RawTBSCertificate, pair.Leaf.Signature); err != nil {
		t.Errorf("the certificate is not signed by its key: %v", err)
	}
	ca := x509.NewCertPool()
	ca.AppendCertsFromPEM([]byte(p.download("Download ca.pem")))
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: ca, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		t.Errorf("ca.pem does not verify the client's certificate: %v", err)
	}
	p.press("Close")
	create := func(pair tls.Certificate) error {
		config := &tls.Config{RootCAs: ca, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
		c, err := kmipclient.Dial(listener, kmipclient.WithTlsConfig(config))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		_, err = c.Create().AES(256, 0).WithName("<b>volume</b>").Exec()
		return err
	}
	if err := create(pair); err != nil {
		t.Fatalf("Create with the browser's certificate = %v", err)
	}
	testutil.Must(kmipenrol.Enrol(t.Context(), root, "cli-nas", ""))(t)
	want, got := enrolment(t, root, "cli-nas", "alias/kmip/cli-nas"), enrolment(t, root, "web-nas", "alias/kmip/web-nas")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("KMIP enrolment (-command +console):\n%s", diff)
	}

	p.press("Overview")
	p.see("The client certificate of web-nas expires in 20 days")
	p.press("Renew it")
	p.see("Client certificate")
	p.accessible()
	if used := eval[string](p, `document.querySelector('[data-head="Last use"]').innerText`); !regexp.MustCompile(`now|ago`).MatchString(used) {
		t.Errorf("the certificate's last use is %q, want a moment ago", used)
	}
	p.revoke()
	if create(pair) == nil {
		t.Error("Create with a revoked certificate succeeds")
	}

	pair, file := applianceFile(t)
	_, other := applianceFile(t)
	p.press("Add a certificate")
	p.attach("certificate", "-----BEGIN CERTIFICATE REQUEST-----")
	p.press("Add")
	p.see("A signing request has to be signed first")
	p.attach("certificate", file)
	p.attach("key", other)
	p.press("Add")
	p.see("This is not the certificate’s private key")
	p.attach("key", file)
	p.press("Add")
	p.press("Close")
	if err := create(pair); err != nil {
		t.Errorf("Create with the appliance's certificate = %v", err)
	}
	p.press("Add a certificate")
	p.attach("certificate", other)
	p.press("Add")
	p.see("trent operator approve-certificate 'arn:aws:iam::111122223333:user/kmip/web-nas'")
	p.press("Close")

	p.press("kmip/web-nas")
	p.press("Secrets")
	p.see("<b>volume</b> SymmetricKey")
	p.accessible()
	p.press("Schedule deletion")
	p.see("The deletion erases its 2 secrets")
	p.see("by web-nas (Create, ")
	p.press("Cancel")
	p.press("Access")
	p.see("web-nas user No No No Yes Yes No No")
	p.press("Give access")
	p.write("User or role", "cli-nas")
	p.see("cli-nas gains secrets:GetSecretValue")
	p.press("Save")
	p.see("cli-nas user No No No Yes No No No")
}

func enrolVault(t *testing.T, s *trenttest.Server, p *tab) {
	root, token := rootOf(t, s), ""
	for i, write := range []bool{false, true} {
		web, cli := fmt.Sprint("web-db", i), fmt.Sprint("cli-db", i)
		p.press("Identities")
		p.press("Enrol a Vault client")
		p.write("Name", web)
		p.write("KV mounts", web)
		p.write("Transit keys", "bucket-*, a.b")
		p.write("Valid for (days)", "3")
		if write {
			p.tick("May also store")
		}
		p.press("Enrol")
		p.see("The token is shown this once")
		token = eval[string](p, "document.querySelector('dialog code').textContent")
		p.press("Close")
		client := vaultenrol.Client{User: cli, Mounts: []string{cli}, Keys: []string{"bucket-*", "a.b"}, Write: write}
		testutil.Must(client.Enrol(t.Context(), root))(t)
		if diff := cmp.Diff(enrolment(t, root, cli, "alias/kv/"+cli), enrolment(t, root, web, "alias/kv/"+web)); diff != "" {
			t.Errorf("Vault enrolment with write = %v (-command +console):\n%s", write, diff)
		}
	}
	store := func() int {
		body := strings.NewReader(`{"data":{"a":"b"}}`)
		r := testutil.Must(http.NewRequestWithContext(t.Context(), http.MethodPost, s.Endpoint+"/v1/web-db1/data/a", body))(t)
		r.Header.Set("X-Vault-Token", token)
		answer := testutil.Must(root.Do(r))(t)
		_, _ = io.Copy(io.Discard, answer.Body)
		_ = answer.Body.Close()
		return answer.StatusCode
	}
	before := store()
	p.revoke()
	if after := store(); before != http.StatusOK || after != http.StatusForbidden {
		t.Errorf("storing a secret = %d with the token and %d once it is revoked, want 200 and 403", before, after)
	}
	p.press("Overview")
	p.see("The Vault token of web-db0 expires in 3 days")
	p.press("Upcoming")
	p.see("Vault token expires web-db0")

	p.press("Identities")
	p.press("Clients")
	p.see("cli-db0 Vault not recorded never")
	p.accessible()
	p.do("press Remove", click("//tr[contains(.,'cli-db0')]//button"))
	p.do("confirm", click("//dialog//button[.='Remove']"))
	p.see("The client is removed.")
	if err := root.IAM(t.Context(), "GetUser", url.Values{"UserName": {"cli-db0"}}, nil); !awsclient.IsCode(err, "NoSuchEntity") {
		t.Errorf("GetUser of a removed client = %v, want NoSuchEntity", err)
	}
}
