package dev

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go/kmipclient"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/accesscmd"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/kmipcmd"
	"github.com/trentkms/trent/internal/cli/vaultcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// site is a region's node in which clients are enrolled.
type site struct {
	*testing.T
	node        *node.Node
	root        *awsclient.Client
	kmip, vault string // "" until they listen
}

func newSite(t *testing.T) *site {
	s := nodetest.Serve(t, nodetest.Config(t))
	return siteOf(t, s.Node, s.URL, s.ID, s.Secret)
}

func siteOf(t *testing.T, n *node.Node, endpoint, id, secret string) *site {
	root := testutil.Must(awsclient.At(endpoint, n.Config().Region, clitest.Credentials(id, secret, ""), ""))(t)
	return &site{T: t, node: n, root: root}
}

// listen opens listeners for both protocols.
func (s *site) listen() *site {
	open := func(l config.Listener) string {
		l.Name, l.Address = l.Serves, "127.0.0.1:0"
		opened := testutil.Must(s.node.OpenListener(&l))(s)
		opened.Start()
		s.Cleanup(func() { _ = opened.Close() })
		return opened.Addr().String()
	}
	s.kmip = open(config.Listener{Serves: config.ServesKMIP, Issued: true})
	s.vault = "http://" + open(config.Listener{Serves: config.ServesVault, PlainHTTP: true})
	return s
}

// in returns the site for a subtest, and makes the root user the caller of commands.
func (s *site) in(t *testing.T) *site {
	sub := *s
	sub.T = t
	sub.as(s.root)
	return &sub
}

// as makes a client's endpoint and credentials those of commands.
func (s *site) as(c *awsclient.Client) {
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_IAM": c.Endpoint(), "AWS_REGION": c.Region, "AWS_ACCESS_KEY_ID": c.Credentials.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY": string(c.Credentials.SecretAccessKey), "AWS_SESSION_TOKEN": "", "AWS_CA_BUNDLE": "", "VAULT_ADDR": "",
	} {
		s.Setenv(name, value)
	}
}

// asSession makes temporary credentials those of commands.
func (s *site) asSession(id, secret, token string) {
	s.Setenv("AWS_ACCESS_KEY_ID", id)
	s.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	s.Setenv("AWS_SESSION_TOKEN", token)
}

var tokenPattern = regexp.MustCompile(`trent\.[0-9a-f]{64}`)

// trent runs a command and compares its output, followed by its error, with a pattern. It returns
// the token that was printed.
func (s *site) trent(command, want string) (token string) {
	s.Helper()
	var out bytes.Buffer
	cmd := cli.Root(kmipcmd.Command(), vaultcmd.Command(), accesscmd.Command())
	cmd.SetArgs(strings.Fields(command))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.ExecuteContext(s.Context())
	if err != nil {
		fmt.Fprint(&out, "error: ", err)
	}
	if !regexp.MustCompile("(?s)"+want).Match(out.Bytes()) || (err != nil) != strings.Contains(want, "error: ") {
		s.Errorf("trent %s prints %q, want %q", command, tokenPattern.ReplaceAllString(out.String(), "TOKEN"), want)
	}
	return tokenPattern.FindString(out.String())
}

// iam calls IAM as the root user, with pairs of member and value.
func (s *site) iam(operation string, out any, members ...string) {
	s.Helper()
	in := url.Values{}
	for pair := range slices.Chunk(members, 2) {
		in.Set(pair[0], pair[1])
	}
	if err := s.root.IAM(s.Context(), operation, in, out); err != nil {
		s.Fatalf("%s = %v", operation, err)
	}
}

// allowing returns a policy with one statement.
func allowing(resource string, actions ...string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["` + strings.Join(actions, `","`) + `"],"Resource":"` + resource + `"}]}`
}

// user makes a user who is allowed some actions.
func (s *site) user(name string, actions ...string) *awsclient.Client {
	s.Helper()
	s.iam("CreateUser", nil, "UserName", name)
	s.iam("PutUserPolicy", nil, "UserName", name, "PolicyName", "own", "PolicyDocument", allowing("*", actions...))
	return s.accessKey(name)
}

func (s *site) accessKey(user string) *awsclient.Client {
	s.Helper()
	var key struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	s.iam("CreateAccessKey", &key, "UserName", user)
	return testutil.Must(awsclient.At(s.root.Endpoint(), s.root.Region, clitest.Credentials(key.ID, key.Secret, ""), ""))(s)
}

type object = map[string]any

// kms calls KMS and compares the error's code, "" for none. It returns the ARN of a key in the
// answer.
func (s *site) kms(c *awsclient.Client, operation string, in object, want string) string {
	s.Helper()
	var out struct{ KeyMetadata struct{ Arn string } }
	var answer any
	if strings.HasSuffix(operation, "Key") {
		answer = &out
	}
	if err := c.KMS(s.Context(), operation, in, answer); (err == nil) != (want == "") || err != nil && !awsclient.IsCode(err, want) {
		s.Errorf("%s(%v) = %v, want %q", operation, in, err, want)
	}
	return out.KeyMetadata.Arn
}

// request sends "METHOD PATH [BODY]" to Vault's API, and compares the status.
func (s *site) request(token, request string, want int) {
	s.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	r := testutil.Must(http.NewRequestWithContext(s.Context(), words[0], s.vault+"/v1/"+words[1], strings.NewReader(words[2])))(s)
	r.Header.Set("X-Vault-Token", token)
	r.Close = true
	resp := testutil.Must(http.DefaultClient.Do(r))(s)
	defer func() { _ = resp.Body.Close() }()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != want {
		s.Errorf("%s in %s answers %d %s, want %d", request, s.root.Region, resp.StatusCode, body, want)
	}
}

// appliance is the file with a client's certificate and key.
type appliance string

func (s *site) appliance() appliance {
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(s)
	certificate := &pem.Block{Type: "CERTIFICATE", Bytes: testutil.Must(clientcert.SelfSigned(key, "nas", time.Now().Add(time.Hour)))(s)}
	private := &pem.Block{Type: "PRIVATE KEY", Bytes: testutil.Must(x509.MarshalPKCS8PrivateKey(key))(s)}
	file := filepath.Join(s.TempDir(), "client.pem")
	if err := os.WriteFile(file, append(pem.EncodeToMemory(certificate), pem.EncodeToMemory(private)...), 0o600); err != nil {
		s.Fatal(err)
	}
	return appliance(file)
}

func (a appliance) flags() string { return " --certificate " + string(a) + " --key " + string(a) }

// creates checks whether an appliance can make a key by KMIP.
func (s *site) creates(a appliance, want bool) {
	s.Helper()
	c, err := kmipclient.Dial(s.kmip, kmipclient.WithRootCAPem([]byte(s.node.Authorities())), kmipclient.WithClientCertFiles(string(a), string(a)))
	if err == nil {
		_, err = c.Create().AES(256, 0).Exec()
		_ = c.Close()
	}
	if (err == nil) != want {
		s.Errorf("Create by KMIP in %s = %v, want success: %t", s.root.Region, err, want)
	}
}
