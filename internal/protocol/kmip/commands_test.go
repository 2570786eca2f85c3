package kmip_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/kmipcmd"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/cli/secretcmd"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// environment points commands at the node.
func (l *lab) environment(id, secret string) {
	for name, value := range map[string]string{
		admin.EndpointEnv: l.api.Endpoint(), "AWS_ENDPOINT_URL_IAM": l.api.Endpoint(), "AWS_ENDPOINT_URL_KMS": l.api.Endpoint(),
		"AWS_REGION": l.api.Region, "AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "", "AWS_CA_BUNDLE": l.caFile,
	} {
		l.Setenv(name, value)
	}
}

// trent runs a command, and compares what it prints, followed by its error, with a pattern. It returns
// the standard output, and the pattern's last group.
func (l *lab) trent(want, input string, args ...string) (output, group string) {
	l.Helper()
	var out, more bytes.Buffer
	cmd := cli.Root(kmipcmd.Command(), secretcmd.Command(), operatorcmd.Command())
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader(input))
	cmd.SetOut(&out)
	cmd.SetErr(&more)
	err := cmd.ExecuteContext(l.Context())
	text := fmt.Sprint(&out, &more, "error: ", err)
	m := regexp.MustCompile("(?s)" + want).FindStringSubmatch(text)
	if m == nil || (err != nil) != strings.Contains(want, "error: ") {
		l.Fatalf("trent %q prints %q, want %q", args, text, want)
	}
	return out.String(), m[len(m)-1]
}

func TestEnrolAndRenew(t *testing.T) {
	l := newLab(t)
	root := func() { l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey)) }
	root()
	first, second, third := filepath.Join(t.TempDir(), "nas"), l.identity(), l.identity()
	_, old := l.trent(`certificate  (\w{32}).*`+l.kmip+`.*ca.pem.*client.pem.*client.key`, "", "kmip", "enrol", "nas", "--dir", first)
	s := l.connect(first, 4)
	s.want(createAES, created)
	l.trent("error: .*another --dir", "", "kmip", "enrol", "nas", "--dir", first)
	l.trent("error: .*trent kmip renew nas", "", "kmip", "enrol", "nas", "--dir", t.TempDir())
	l.trent("error: .*letters", "", "kmip", "enrol", "../nas")

	certificate, _ := pair(second)
	_, approval := l.trent(`trent (operator approve-certificate \S+ \w+).*retire nas `+old, "", "kmip", "renew", "nas", "--certificate", certificate)
	l.connect(second, 4).want("Locate", "AuthenticationNotSuccessful")
	l.trent("error: .*no other certificate", "", "kmip", "retire", "nas", old)
	l.trent("error: ", "", strings.Fields(approval)...) // the account cannot approve for itself
	key := testutil.Must(l.node.Service().AddOperator(t.Context(), "ann"))(t).AccessKeys[0]
	l.environment(key.AccessKeyID, key.SecretAccessKey)
	l.trent("CN=appliance.*approved", "", strings.Fields(approval)...)
	root()
	l.connect(second, 4).want("Locate", "ok UID=$1")
	s.want("Locate", "ok UID=$1")

	certificate, private := pair(third)
	l.trent("error: .*two working", "", "kmip", "renew", "nas", "--certificate", certificate, "--key", private)
	l.trent("inactive", "", "kmip", "retire", "nas", old)
	s.want("Locate", "AuthenticationNotSuccessful")
	l.trent("retire", "", "kmip", "renew", "nas", "--certificate", certificate, "--key", private)
	l.connect(third, 4).want("Locate", "ok UID=$1")

	twin := l.identity()
	certificate, private = pair(twin)
	l.trent("user/kmip/twin", "", "kmip", "enrol", "twin", "--keyring", kmipenrol.Alias("nas"), "--certificate", certificate, "--key", private)
	l.connect(twin, 4).want("Locate", "ok UID=$1")
	l.connect(third, 4).want("Locate", "ok UID=$1")
}

// TestSigningRequest: an appliance that keeps its key works without an operator, and no other user can claim
// its certificate.
func TestSigningRequest(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	dir, own := t.TempDir(), t.TempDir()
	certificate, key := pair(dir)
	request := filepath.Join(own, "request")
	openssl := func(args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), "openssl", args...).CombinedOutput(); err != nil { //nolint:gosec // the test's own
			t.Fatalf("openssl %q: %v\n%s", args, err, out)
		}
	}
	makeRequest := []string{"req", "-new", "-nodes", "-subj", "/O=Example/CN=vcenter", "-keyout", filepath.Join(own, "key"), "-out", request}
	openssl(append(makeRequest, "-newkey", "rsa:1024")...)
	l.trent("error: .*neither RSA of 2048", "", "kmip", "enrol", "vcenter", "--request", request, "--dir", dir)
	l.trent("error: .*no signing request", "", "kmip", "enrol", "vcenter", "--request", l.caFile, "--dir", dir)
	openssl(append(makeRequest, "-newkey", "rsa:2048", "-newhdr")...)
	l.trent(`client-issuer.pem\s+private key  its own\s+error.`, "", "kmip", "enrol", "vcenter", "--request", request, "--dir", dir)
	openssl("verify", "-purpose", "sslclient", "-CAfile", filepath.Join(dir, kmipenrol.IssuerFile), certificate)
	l.must(os.Rename(filepath.Join(own, "key"), key))
	l.connect(dir, 4).want(createAES, created)

	l.trent("approve-certificate", "", "kmip", "enrol", "other", "--certificate", certificate)
	openssl(append(makeRequest, "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-outform", "DER")...)
	next := t.TempDir()
	l.trent("retire vcenter", "", "kmip", "renew", "vcenter", "--request", request, "--dir", next)
	l.must(os.Rename(filepath.Join(own, "key"), filepath.Join(next, kmipenrol.KeyFile)))
	l.connect(next, 4).want("Locate", "ok UID=$1")
}

// TestMove brings objects from PyKMIP's server, and from there to another keyring.
func TestMove(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	_, _, dir := l.enrol("nas")
	_, _, copyDir := l.enrol("copy")
	certificate, key := pair(dir)
	move := func(server, ca, keyring string) {
		t.Helper()
		objects, _ := l.trent("2 fetched", "", "kmip", "export", server, "--certificate", certificate, "--key", key, "--ca-file", ca)
		l.trent("2 imported", objects, "secret", "import", kmipenrol.Alias(keyring), "-")
	}
	address, ca := pykmipServer(t, l, certificate)
	cfg := l.tls(dir)
	cfg.RootCAs.AppendCertsFromPEM(testutil.Must(os.ReadFile(ca))(t))
	old, moved := &session{lab: l, conn: testutil.Must(tls.Dial("tcp", address, cfg))(t), minor: 2}, l.connect(dir, 2)
	defer func() { _ = old.conn.Close() }()
	old.want("Register ObjectType=e2 TemplateAttribute{@Name='k @Cryptographic+Usage+Mask=12} "+
		"SymmetricKey{KeyBlock{KeyFormatType=e1 KeyValue{KeyMaterial=x2b7e151628aed2a6abf7158809cf4f3c} CryptographicAlgorithm=e3 CryptographicLength=128}}", "ok UID='1")
	old.want("Register ObjectType=e7 TemplateAttribute{@Name='p} SecretData{SecretDataType=e2 KeyBlock{KeyFormatType=e2 KeyValue{KeyMaterial=xabcdef}}}", "ok UID='2")
	old.want("Activate UID='1", "ok UID='1")
	move(address, ca, "nas")
	moved.sent = old.sent
	for _, request := range []string{
		"Get UID='1", "Get UID='2", "Locate @Name='p", "GetAttributes UID='1 AttributeName='State", "GetAttributes UID='2 AttributeName='State",
		"Locate @Name='k", "GetAttributes UID='1 AttributeName='Cryptographic+Usage+Mask",
	} {
		moved.want(request, old.ask(request))
	}
	moved.ask("AddAttribute UID='1 @x-own=7 | AddAttribute UID='1 @Link{LinkType=e0x106 LinkedObjectIdentifier='2}")
	move(l.kmip, l.caFile, "copy")
	copied := l.connect(copyDir, 2)
	copied.sent = moved.sent
	for _, request := range []string{"Locate", "Get UID='2", "GetAttributes UID='1 AttributeName='x-own", "GetAttributes UID='1 AttributeName='Link"} {
		copied.want(request, moved.ask(request))
	}
}

// pykmipServer starts PyKMIP's server, which trusts a client's certificate. ca is the file of its own.
func pykmipServer(t *testing.T, l *lab, client string) (address, ca string) {
	dir := t.TempDir()
	files := testutil.Must(devtls.Make(dir, "127.0.0.1"))(t)
	return pykmipServerWith(t, l, client, files.Cert, files.Key, ""), files.CA
}

// pykmipServerWith is pykmipServer with a certificate, further settings, and further variables.
func pykmipServerWith(t *testing.T, l *lab, client, certificate, key, more string, env ...string) (address string) {
	dir := t.TempDir()
	free := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	l.must(free.Close())
	settings := fmt.Sprintf("[server]\nhostname=127.0.0.1\nport=%d\ncertificate_path=%s\nkey_path=%s\nca_path=%s\nauth_suite=TLS1.2\n"+
		"policy_path=%s\ndatabase_path=%s/objects\n", free.Addr().(*net.TCPAddr).Port, certificate, key, client, t.TempDir(), dir)
	l.must(os.WriteFile(filepath.Join(dir, "server.conf"), []byte(settings+more), 0o600))
	cmd := python(t, "-c", "from kmip.services.server.server import main; main()", "-f", filepath.Join(dir, "server.conf"), "-l", filepath.Join(dir, "log"))
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // it has children
	l.must(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	nodetest.Wait(t, "PyKMIP's server listens", func() bool {
		log, _ := os.ReadFile(filepath.Join(dir, "log"))
		return bytes.Contains(log, []byte("Starting connection service"))
	})
	return free.Addr().String()
}
