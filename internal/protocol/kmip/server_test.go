package kmip_test

import (
	"crypto/tls"
	"flag"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	ovh "github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/kmipclient"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var writeAnswers = flag.Bool("write-answers", false, "write the answers in testdata anew, to be read before they are committed")

const (
	createAES = "Create ObjectType=e2 TemplateAttribute{@Cryptographic+Algorithm=e3 @Cryptographic+Length=256 @Name='k}"
	created   = "ok ObjectType=e2 UID=$1"
)

// TestSequences replays what clients send, each with a keyring of its own.
func TestSequences(t *testing.T) {
	t.Parallel()
	replayFile(t, "testdata/clients.txt")
}

// TestProfiles replays the mandatory cases of the profiles.
func TestProfiles(t *testing.T) {
	t.Parallel()
	replayFile(t, "testdata/profiles.txt")
}

func replayFile(t *testing.T, path string) {
	l, want := newLab(t), string(testutil.Must(os.ReadFile(path))(t))
	var got strings.Builder
	var s *session
	for line := range strings.Lines(want) {
		if line[0] == '\t' {
			continue
		}
		got.WriteString(line)
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word {
		case "", "//":
		case "client":
			_, _, dir := l.enrol(rest)
			s = l.connect(dir, 0)
		case "version":
			s.minor = testutil.Must(strconv.Atoi(rest[2:]))(t)
		case "header":
			s.header = rest
		case "published":
			s.sent += rest
		case "administrator":
			l.kms("CreateSecret", map[string]any{"KeyId": kmipenrol.Alias("rgw"), "NumberOfBytes": 32, "Names": []string{rest}}, nil)
		default:
			got.WriteString("\t" + s.ask(strings.TrimSpace(line)) + "\n")
		}
	}
	if *writeAnswers {
		l.must(os.WriteFile(path, []byte(got.String()), 0o600))
	} else if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", path, diff)
	}
}

// TestRefusals: whatever is taken away stops an open connection at once, and never looks like a missing key.
func TestRefusals(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c, id, dir := l.enrol("nas")
	s, keyring := l.connect(dir, 2), map[string]any{"KeyId": c.Keyring}
	iam := func(operation string, in url.Values) {
		t.Helper()
		in.Set("UserName", "nas")
		l.must(l.api.IAM(t.Context(), operation, in, nil))
	}
	tag := func(keyring string) {
		iam("TagUser", url.Values{"Tags.member.1.Key": {kmip.KeyringTag}, "Tags.member.1.Value": {keyring}})
	}
	s.want(createAES, created)
	key := s.ask("Get UID=$1")
	page := testutil.Must(audit.Search(t.Context(), l.node.Config().Audit.Dir, audit.Filter{EventName: "Get"}))(t)
	record := regexp.MustCompile(`user/kmip/nas.*` + id + `.*"secretId":"` + s.ids[0] + `.*` + c.Keyring)
	if len(page.Entries) != 1 || !record.Match(page.Entries[0].Line) {
		t.Errorf("the records of Get are %v, want one like %s", page.Entries, record)
	}
	if err := l.api.KMS(t.Context(), "GetSecretValue", map[string]any{"KeyId": c.Keyring, "SecretId": s.ids[0]}, nil); !awsclient.IsCode(err, "AccessDeniedException") {
		t.Errorf("GetSecretValue by the root user = %v, want AccessDeniedException", err)
	}

	other, _, otherDir := l.enrol("other")
	neighbour := l.connect(otherDir, 2)
	neighbour.ids = s.ids
	neighbour.want("Locate | Get UID=$1", "ok | ItemNotFound")

	l.kms("DisableKey", keyring, nil)
	s.want("Locate @Name='k | Get", "ok UID=$1 | PermissionDenied")
	s.want(createAES, "PermissionDenied")
	l.kms("EnableKey", keyring, nil)
	for _, wrong := range []string{other.Keyring, "alias/none", c.Keyring[:len(c.Keyring)-12] + "000000000000", "nonsense"} {
		tag(wrong)
		for _, request := range []string{"Locate", "Get UID=$1"} {
			if got := s.ask(request); got != "PermissionDenied" && got != "GeneralFailure" {
				t.Errorf("%s with the keyring %s = %s, want PermissionDenied or GeneralFailure", request, wrong, got)
			}
		}
	}
	iam("UntagUser", url.Values{"TagKeys.member.1": {kmip.KeyringTag}})
	s.want("Locate", "PermissionDenied")
	tag(c.Keyring)

	s.want("Destroy UID=$1 | Get UID=$1", "ok UID=$1 | ItemNotFound")
	l.kms("UndeleteSecret", map[string]any{"KeyId": c.Keyring, "SecretId": s.ids[0]}, nil)
	s.want("Get UID=$1", key)

	iam("UpdateSigningCertificate", url.Values{"CertificateId": {id}, "Status": {"Inactive"}})
	s.want("Get UID=$1", "AuthenticationNotSuccessful")
	if _, err := s.conn.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("after the refusal the connection gives %v, want its end", err)
	}
	l.connect(l.identity(), 4).want("Query", "AuthenticationNotSuccessful")
	l.logs("no user has this certificate")
}

func TestConnections(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")

	cfg := l.tls(dir)
	cfg.MaxVersion, cfg.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}
	cfg.CurvePreferences = []tls.CurveID{tls.CurveP384} // ECDSA is served on P-256 only
	if _, err := tls.Dial("tcp", l.kmip, cfg); err == nil {
		t.Error("a handshake without a common cipher suite succeeds")
	}
	l.logs("TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256")

	raw := testutil.Must(net.Dial("tcp", l.kmip))(t)
	defer func() { _ = raw.Close() }()
	testutil.Must(io.WriteString(raw, "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c"+"\xc0\x00\x02\x07\xc0\x00\x02\x01\x04\xd2\x16\x40"))(t)
	cfg.CipherSuites, cfg.CurvePreferences = nil, nil
	(&session{lab: l, conn: tls.Client(raw, cfg)}).want("Locate", "ok")
	page := testutil.Must(audit.Search(t.Context(), l.node.Config().Audit.Dir, audit.Filter{EventName: "Locate"}))(t)
	if len(page.Entries) != 1 || !regexp.MustCompile(`"192.0.2.7".*TLSv1.2`).Match(page.Entries[0].Line) {
		t.Errorf("the records of Locate are %v, want one from the proxy's client, with TLS 1.2", page.Entries)
	}

	for _, request := range []string{
		"Register Data=z140000", strings.Repeat("Query | ", 64) + "Query", "Get UID=1",
		"Locate " + strings.Repeat("Unknown{", 12) + strings.Repeat("}", 12),
	} {
		s := l.connect(dir, 4)
		s.want(request, "InvalidMessage")
	}
	l.connect(dir, 5).want("Query", "InvalidMessage")
	s := l.connect(dir, 4)
	s.want("Register ObjectType=e7 SecretData{SecretDataType=e1 KeyBlock{KeyFormatType=e2 KeyValue{KeyMaterial=z65536}}}", "ok UID=$1")
	s.want("Register ObjectType=e7 SecretData{SecretDataType=e1 KeyBlock{KeyFormatType=e2 KeyValue{KeyMaterial=z65537}}}", "InvalidField")
	var many strings.Builder
	for i := range 1000 {
		many.WriteString(" @x-a=" + strconv.Itoa(i))
	}
	s.want("Create ObjectType=e2 TemplateAttribute{"+many.String()+"}", "InvalidField")
}

// TestKMIPGo uses the client of kmip-go in every version.
func TestKMIPGo(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("go")
	for _, version := range []ovh.ProtocolVersion{ovh.V1_0, ovh.V1_1, ovh.V1_2, ovh.V1_3, ovh.V1_4} {
		c := testutil.Must(kmipclient.Dial(l.kmip, kmipclient.WithTlsConfig(l.tls(dir)), kmipclient.WithKmipVersions(version)))(t)
		name := version.String()
		id := testutil.Must(c.Create().AES(256, ovh.CryptographicUsageEncrypt|ovh.CryptographicUsageDecrypt).WithName(name).Exec())(t).UniqueIdentifier
		testutil.Must(c.Activate(id).Exec())(t)
		found := testutil.Must(c.Locate().WithName(name).Exec())(t).UniqueIdentifier
		key := testutil.Must(testutil.Must(c.Get(id).Exec())(t).SymmetricKey())(t)
		gcm := ovh.CryptographicParameters{BlockCipherMode: ovh.BlockCipherModeGCM}
		sealed := testutil.Must(c.Encrypt(id).WithCryptographicParameters(gcm).Data([]byte("text")).Exec())(t)
		plain := testutil.Must(c.Decrypt(id).WithCryptographicParameters(gcm).WithIvCounterNonce(sealed.IVCounterNonce).
			WithAuthTag(sealed.AuthenticatedEncryptionTag).Data(sealed.Data).Exec())(t).Data
		testutil.Must(c.Revoke(id).Exec())(t)
		attributes := testutil.Must(c.GetAttributes(id).Exec())(t)
		if c.Version() != version || len(found) != 1 || found[0] != id || len(key) != 32 || string(plain) != "text" ||
			!strings.Contains(string(ttlv.MarshalText(attributes.Attribute)), "Deactivated") {
			t.Errorf("in %v (%v) Locate finds %v for %s, Get %d bytes, Decrypt %q, and the attributes are %v",
				version, c.Version(), found, id, len(key), plain, attributes.Attribute)
		}
		testutil.Must(c.Destroy(id).Exec())(t)
		l.must(c.Close())
	}
}

// python returns a command of the Python that has Debian's PyKMIP.
func python(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	if exec.CommandContext(t.Context(), "/usr/bin/python3", "-c", "import kmip").Run() != nil {
		t.Skip("PyKMIP is not installed; .ci/tools installs it")
	}
	return exec.CommandContext(t.Context(), "/usr/bin/python3", append([]string{"-W", "ignore"}, args...)...)
}

func TestPyKMIP(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("python")
	l.must(kmipenrol.WriteSettings(dir, l.kmip, []byte(l.node.Authorities())))
	if out, err := python(t, "testdata/client.py", filepath.Join(dir, kmipenrol.PyKMIPFile)).CombinedOutput(); err != nil {
		t.Errorf("client.py: %v\n%s", err, out)
	}
}
