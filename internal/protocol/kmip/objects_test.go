package kmip_test

import (
	"crypto/aes"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/kwp"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	askDigest        = "GetAttributes UID=$1 AttributeName='State AttributeName='Digest"
	registerOpaque   = "Register ObjectType=e8 OpaqueObject{OpaqueDataType=e0x80000001 OpaqueDataValue=xabcdef}"
	registerTemplate = "Register ObjectType=e6 Template{@Name='t @Cryptographic+Algorithm=e3 @Cryptographic+Length=128}"
	fromTemplate     = "Create ObjectType=e2 TemplateAttribute{Name{NameValue='t NameType=e1}}"
)

// deny takes an action on the secrets with an ID from a user, in place of what it took before.
func (l *lab) deny(user, action, id string) {
	l.Helper()
	condition := ""
	if id != "" {
		condition = `,"Condition":{"StringEquals":{"kms:EncryptionContext:SecretId":"` + id + `"}}`
	}
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Resource":"*","Action":"secrets:` + action + `"` + condition + `}}`
	in := url.Values{"UserName": {user}, "PolicyName": {"deny"}, "PolicyDocument": {policy}}
	l.must(l.api.IAM(l.Context(), "PutUserPolicy", in, nil))
}

// records counts the audit records of an event that match a pattern.
func (l *lab) records(event, pattern string) (n int) {
	l.Helper()
	page := testutil.Must(audit.Search(l.Context(), l.node.Config().Audit.Dir, audit.Filter{EventName: event}))(l)
	for _, entry := range page.Entries {
		if regexp.MustCompile(pattern).Match(entry.Line) {
			n++
		}
	}
	return n
}

// wantDigest asks for the Digest of $1, an active object, which must be that of a value.
func (s *session) wantDigest(value []byte, format int) {
	s.Helper()
	sum := sha256.Sum256(value)
	s.sent += hex.EncodeToString(sum[:]) // so that the answer shows it
	s.want(askDigest, fmt.Sprintf("ok UID=$1 @State=e2 @Digest{HashingAlgorithm=e6 DigestValue=x%x KeyFormatType=e%d}", sum, format))
}

// TestDigest: only who could get a value sees its digest. One that an import has stored is ignored.
func TestDigest(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c, _, dir := l.enrol("nas")
	s, keyring := l.connect(dir, 4), map[string]any{"KeyId": c.Keyring}
	const withoutDigest = "ok UID=$1 @State=e2"
	s.want("Register ObjectType=e7 TemplateAttribute{@Activation+Date=d-1} "+
		"SecretData{SecretDataType=e1 KeyBlock{KeyFormatType=e2 KeyValue{KeyMaterial=x31323334}}}", "ok UID=$1")
	s.header = "ClientCorrelationValue='job-7"
	s.wantDigest([]byte("1234"), 2)
	s.header = ""
	var described json.RawMessage
	l.kms("DescribeSecret", map[string]any{"KeyId": c.Keyring, "SecretId": s.ids[0]}, &described)
	if strings.Contains(string(described), "Digest") {
		t.Errorf("DescribeSecret = %s, want no digest", described)
	}
	l.kms("DisableKey", keyring, nil)
	s.want(askDigest, withoutDigest)
	l.kms("EnableKey", keyring, nil)
	l.deny("nas", "GetSecretValue", s.ids[0])
	s.want(askDigest, withoutDigest)
	if all := s.ask("GetAttributes UID=$1"); !strings.HasPrefix(all, "ok") || strings.Contains(all, "Digest") {
		t.Errorf("GetAttributes without the right to Get = %s, want success and no digest", all)
	}
	s.want("Locate @Digest{HashingAlgorithm=e6}", "InvalidField")
	all, with := l.records("GetAttributes", ""), l.records("GetAttributes", `"digest"`)
	if all != 4 || with != 1 || l.records("GetAttributes", `"clientCorrelationValue":"job-7".*"digest"`) != 1 {
		t.Errorf("GetAttributes has %d records, %d with a digest, want 4 and 1, with the correlation value", all, with)
	}

	for _, withheld := range []string{"@Sensitive=true", "@Extractable=false"} {
		s := l.connect(dir, 4)
		s.want("Create ObjectType=e2 TemplateAttribute{@Cryptographic+Algorithm=e3 @Activation+Date=d-1 "+withheld+"}", created)
		s.want(askDigest, withoutDigest)
	}

	// This is what 0.3.0 has made of an export from another server.
	s = l.connect(dir, 4)
	s.ids = []string{strings.Repeat("7", 36)}
	key := []byte("0123456789abcdef")
	l.kms("CreateSecret", map[string]any{"KeyId": c.Keyring, "SecretId": s.ids[0], "Value": key, "Attributes": []map[string]string{
		{"Name": "Digest", "Type": "Structure", "Value": "42003805000000040000000400000000"},
		{"Name": "Fresh", "Type": "Boolean", "Value": "true"},
		{"Name": "Original Creation Date", "Type": "DateTime", "Value": "1000"},
	}}, nil)
	s.wantDigest(key, 1)
	s.want("GetAttributes UID=$1 AttributeName='Fresh AttributeName='Random+Number+Generator", "ok UID=$1 @Fresh=false")
	s.want("ReKey UID=$1 | GetAttributes AttributeName='Original+Creation+Date", "ok UID=$2 | ok UID=$2 @Original+Creation+Date=d0")
	l.kms("DescribeSecret", map[string]any{"KeyId": c.Keyring, "SecretId": s.ids[1]}, &described)
	if strings.Contains(string(described), "Digest") {
		t.Errorf("DescribeSecret of the new key = %s, want no digest", described)
	}
	s.ids = s.ids[1:]
	s.wantDigest(s.material(s.ids[0]), 1)
}

// TestWithoutDigest: attributes need neither the HSM nor a quota, and each answer is recorded.
func TestWithoutDigest(t *testing.T) {
	t.Parallel()
	const quota = 4 // in an hour
	var module *hsmtest.Faulty
	l := newLabWith(t, func(f *config.File, outside *node.Outside) {
		module = hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, true, slog.New(slog.DiscardHandler)))(t))
		outside.HSM = module
	})
	_, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	s.want(createAES, created)
	ask := func(when string, digest bool) {
		t.Helper()
		got := s.ask("GetAttributes UID=$1")
		if !strings.Contains(got, "@State=e1") || strings.Contains(got, "@Digest") != digest {
			t.Errorf("GetAttributes %s = %s, want the attributes, and a digest: %t", when, got, digest)
		}
	}
	module.Inject(hsmtest.Fault{Method: "Key.DeriveKey"})
	ask("without the HSM", false)
	module.Heal()
	rate := fsm.RequestRate{Name: "Cryptographic operations (symmetric) request rate", Count: quota, Interval: time.Hour.Microseconds()}
	limits := fsm.AccountLimits{Account: l.node.Config().Account, Rates: []fsm.RequestRate{rate}}
	l.must(l.node.Service().ProposeSetup(t.Context(), &fsm.PutAccountLimits{Limits: limits}))
	for range quota {
		s.want("GetAttributes UID=$1 AttributeName='State", "ok UID=$1 @State=e1") // it does not count
		ask("within the quota", true)
	}
	s.want("Get UID=$1", "GeneralFailure")
	for range 3 {
		ask("beyond the quota", false)
	}
	for pattern, want := range map[string]int{
		`"digest"`: quota, `"digestLeftOut"`: 4, `"digestLeftOut":"Throttling`: 3, "throttledCallsLeftOut|errorCode": 0,
	} {
		if n := l.records("GetAttributes", pattern); n != want {
			t.Errorf("%d records of GetAttributes match %s, want %d", n, pattern, want)
		}
	}
}

// TestGivenAttributes: what a client has set is shown, also if the server would say the same.
func TestGivenAttributes(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	for id, given := range map[string]map[string]string{
		"a": {"Name": "Extractable", "Type": "Boolean", "Value": "true"},
		"b": {"Name": "Original Creation Date", "Type": "DateTime", "Value": "1000"},
	} {
		l.kms("CreateSecret", map[string]any{
			"KeyId": c.Keyring, "SecretId": id, "NumberOfBytes": 16, "CreationDate": 1000, "Attributes": []any{given},
		}, nil)
		for _, operation := range []string{"GetAttributes", "GetAttributeList"} {
			name := strings.ReplaceAll(given["Name"], " ", "+")
			if got := s.ask(operation + " UID='" + id); !regexp.MustCompile(`[@']` + regexp.QuoteMeta(name)).MatchString(got) {
				t.Errorf("%s = %s, want %s", operation, got, name)
			}
		}
	}
}

// TestWrapping: the caller needs rights to both keys, and a withheld key stays withheld.
func TestWrapping(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	key := func(attributes string) string {
		return "Register ObjectType=e2 TemplateAttribute{@Activation+Date=d-1 " + attributes + "} " +
			"SymmetricKey{KeyBlock{KeyFormatType=e1 KeyValue{KeyMaterial=z16}}}"
	}
	get := func(id, more string) string {
		return "Get UID=" + id + " KeyWrappingSpecification{WrappingMethod=e1 " +
			"EncryptionKeyInformation{UID=$1 CryptographicParameters{BlockCipherMode=e12}} " + more + "}"
	}
	s.want(key("@Sensitive=true")+" | "+key("@x-a=7")+" | "+key("@Sensitive=true")+" | "+key("@Extractable=false"),
		"ok UID=$1 | ok UID=$2 | ok UID=$3 | ok UID=$4")

	const material = "4200430800000010" + "00000000000000000000000000000000"
	const attribute = "4200080100000020" + "42000a0700000003782d610000000000" + "42000b02000000040000000700000000"
	for more, want := range map[string]string{
		"":                   "4200450100000018" + material,
		"AttributeName='x-a": "4200450100000040" + material + attribute,
	} {
		answer := s.ask(get("$2", more))
		if len(s.random) == 0 {
			t.Fatalf("Get with %q = %s, want a wrapped key", more, answer)
		}
		got, err := kwp.Unwrap(testutil.Must(aes.NewCipher(make([]byte, 16)))(t), s.random[len(s.random)-1])
		if hex.EncodeToString(got) != want {
			t.Errorf("the answer to Get with %q unwraps to %x, %v; want %s", more, got, err, want)
		}
	}
	if n := l.records("Get", `"secretId":"`+s.ids[1]+`".*"wrappingKeyId":"`+s.ids[0]); n != 2 {
		t.Errorf("%d records of Get name both keys, want 2", n)
	}

	s.want(get("$3", ""), "PermissionDenied")
	s.want(get("$4", ""), "PermissionDenied")
	s.want(get("$1", ""), "InvalidField")
	l.deny("nas", "UseSecret", s.ids[0])
	s.want(get("$2", ""), "PermissionDenied")
	l.deny("nas", "GetSecretValue", s.ids[1])
	s.want(get("$2", ""), "PermissionDenied")
	l.deny("nas", "DescribeSecret", s.ids[1])
	s.want(get("$2", "AttributeName='x-a"), "PermissionDenied")
	if got := s.ask(get("$2", "")); !strings.HasPrefix(got, "ok") {
		t.Errorf("Get without attributes and without DescribeSecret = %s, want success", got)
	}

	_, _, otherDir := l.enrol("other")
	neighbour := l.connect(otherDir, 4)
	neighbour.ids = []string{s.ids[0]}
	neighbour.want(key(""), "ok UID=$2")
	neighbour.want(get("$2", ""), "ItemNotFound")
}

// TestTemplates: a template is used only by those who could find and read it.
func TestTemplates(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c, _, dir := l.enrol("nas")
	s := l.connect(dir, 0)
	s.want(registerTemplate+" | "+fromTemplate, "ok UID=$1 | ok ObjectType=e2 UID=$2")
	l.deny("nas", "GetSecretValue", s.ids[0])
	s.want(fromTemplate, "PermissionDenied")
	l.deny("nas", "ListSecrets", "")
	s.want(fromTemplate, "PermissionDenied")
	s.want(strings.Replace(fromTemplate, "'t", "'none", 1), "PermissionDenied")
	s.want(createAES, "ok ObjectType=e2 UID=$3")

	l.deny("nas", "UndeleteSecret", "")
	l.kms("CreateSecret", map[string]any{
		"KeyId": c.Keyring, "SecretId": "broken", "Type": "Template", "Value": []byte("no TTLV"), "Names": []string{"t"},
		"UniqueNames": false,
	}, nil)
	s.want(fromTemplate, "GeneralFailure")
	s.want("Get UID='broken", "GeneralFailure")
	s.want("Destroy UID='broken | "+fromTemplate, "ok UID='broken | ok ObjectType=e2 UID=$4")

	s.want("Register ObjectType=e6 Template{@x-a=z16384}", "InvalidField")
	l.kms("CreateSecret", map[string]any{
		"KeyId": c.Keyring, "Type": "Template", "Value": make([]byte, 16<<10+8), "Names": []string{"t"}, "UniqueNames": false,
	}, nil)
	s.want(fromTemplate, "InvalidField")
}

// TestFullKey: the server's own attributes take no room from the client's.
func TestFullKey(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	var attributes strings.Builder
	for i := range fsm.MaxSecretAttributes - 2 {
		fmt.Fprintf(&attributes, " @x-a=%d", i)
	}
	l.connect(dir, 4).want("Create ObjectType=e2 TemplateAttribute{@Cryptographic+Algorithm=e3"+attributes.String()+"}", created)
}

// TestEarlierNode: while a node runs 0.3.0, nothing is stored or promised that it would misread.
func TestEarlierNode(t *testing.T) {
	t.Parallel()
	l := newLabWith(t, func(_ *config.File, outside *node.Outside) { outside.Level = fsm.LevelSecrets })
	_, _, dir := l.enrol("nas")
	s := l.connect(dir, 4)
	earlier := fsm.Node{ID: l.node.Cluster().Identity().NodeID, Address: "127.0.0.1:1", FeatureLevel: fsm.LevelSecrets}
	l.must(l.node.Service().ProposeSetup(t.Context(), &fsm.PutNode{Node: earlier}))
	s.want("Query QueryFunction=e2", "ok ObjectType=e2 ObjectType=e3 ObjectType=e4 ObjectType=e7")
	for _, register := range []string{
		registerOpaque, registerTemplate, "Register ObjectType=e1 Certificate{CertificateType=e2 CertificateValue=xab}",
	} {
		s.want(register, "GeneralFailure")
	}
	if n := l.records("Register", "once all nodes of the region are upgraded"); n != 3 {
		t.Errorf("%d records of Register say why it has failed, want 3", n)
	}
	s.want(createAES, created)
}

// TestMoveEveryKind exports and imports an object of each kind that Query names.
func TestMoveEveryKind(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	_, _, dir := l.enrol("nas")
	_, _, copyDir := l.enrol("copy")
	s, copied := l.connect(dir, 4), l.connect(copyDir, 4)
	certificate := testutil.Must(tls.LoadX509KeyPair(pair(dir)))(t).Leaf
	const block = "KeyValue{KeyMaterial=z16}}}"
	register := map[string]string{
		"e1": fmt.Sprintf("Register ObjectType=e1 Certificate{CertificateType=e1 CertificateValue=x%x}", certificate.Raw),
		"e2": createAES,
		"e3": "Register ObjectType=e3 PublicKey{KeyBlock{KeyFormatType=e5 " + block,
		"e4": "Register ObjectType=e4 PrivateKey{KeyBlock{KeyFormatType=e3 " + block,
		"e6": registerTemplate,
		"e7": "Register ObjectType=e7 SecretData{SecretDataType=e2 KeyBlock{KeyFormatType=e2 " + block,
		"e8": registerOpaque,
	}
	kinds := regexp.MustCompile(`e\d+`).FindAllString(s.ask("Query QueryFunction=e2"), -1)
	for _, kind := range kinds {
		if got := s.ask(register[kind]); !strings.HasPrefix(got, "ok") {
			t.Fatalf("making an object of the type %s = %s, want success", kind, got)
		}
	}
	s.want("GetAttributes UID=$1 AttributeName='X.509+Certificate+Subject",
		fmt.Sprintf("ok UID=$1 @X.509+Certificate+Subject{SubjectDistinguishedName=x%x}", certificate.RawSubject))
	certificateFile, keyFile := pair(dir)
	objects, _ := l.trent("7 fetched", "", "kmip", "export", l.kmip, "--certificate", certificateFile, "--key", keyFile, "--ca-file", l.caFile)
	if strings.Contains(objects, "Digest") {
		t.Error("the export has a Digest, which the import would store for all who may describe the secret")
	}
	l.trent("7 imported", objects, "secret", "import", kmipenrol.Alias("copy"), "-")
	l.trent("0 imported", objects, "secret", "import", kmipenrol.Alias("copy"), "-")
	copied.ids, copied.sent = s.ids, s.sent
	for i := range kinds {
		for _, request := range []string{"Get UID=$%d", "GetAttributes UID=$%d AttributeName='Digest AttributeName='State AttributeName='Name"} {
			copied.want(fmt.Sprintf(request, i+1), s.ask(fmt.Sprintf(request, i+1)))
		}
	}
	copied.want(fromTemplate+" | Destroy UID=$5 | Destroy UID=$7", "ok ObjectType=e2 UID=$8 | ok UID=$5 | ok UID=$7")
}
