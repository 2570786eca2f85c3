package kmip_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestImportAgain repeats an import as an administrator, who may not read the keyring's values.
func TestImportAgain(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	_, _, oldDir := l.enrol("old")
	c, _, dir := l.enrol("nas")
	old, moved := l.connect(oldDir, 4), l.connect(dir, 4)
	certificate, key := pair(oldDir)
	move := func(want string) {
		t.Helper()
		objects, _ := l.trent("fetched", "", "kmip", "export", l.kmip, "--certificate", certificate, "--key", key, "--ca-file", l.caFile)
		l.trent(want, objects, "secret", "import", c.Keyring, "-")
		moved.ids = old.ids
	}
	old.want(createAES+" | Activate", created+" | ok UID=$1")
	move("^1 imported, 0 there")
	move(`^0 imported, 1 there already.\s+error.`)

	old.want("ReKey UID=$1 | Revoke UID=$1 RevocationReason{RevocationReasonCode=e5}", "ok UID=$2 | ok UID=$1")
	move(`^1 imported, 1 there already.\s+1 updated`)
	for _, request := range []string{
		"Locate @Name='k", "GetAttributes UID=$1 AttributeName='State", "GetAttributes UID=$1 AttributeName='Link",
		"GetAttributes UID=$1 AttributeName='Revocation+Reason",
	} {
		moved.want(request, old.ask(request))
	}

	// What the client has done here since is not undone.
	moved.want("ReKey UID=$2 | Revoke UID=$2 RevocationReason{RevocationReasonCode=e2}", "ok UID=$3 | ok UID=$2")
	old.ids = moved.ids
	move(`^0 imported, 2 there already.\s+error.`)
	moved.want("Locate @Name='k | GetAttributes UID=$2 AttributeName='State", "ok UID=$3 | ok UID=$2 @State=e4")
	old.want("ReKey UID=$2", "ok UID=$4")
	move(`^1 imported.*"k" .*` + old.ids[2])

	other := fmt.Sprintf(`[{"SecretId":%q,"Value":%q,"State":"Compromised"}]`, old.ids[2], base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, 32)))
	l.trent("another value.*error: 1 secret not imported", other, "secret", "import", c.Keyring, "-")
	moved.want("GetAttributes UID=$3 AttributeName='State", "ok UID=$3 @State=e2")
	password := `[{"SecretId":"pw","Type":"SecretData","CreationDate":1700000000,"Value":"cGFzc3dvcmQ="}]`
	l.trent("^1 imported", password, "secret", "import", c.Keyring, "-")
	l.trent("^pw: .*not compared.*0 imported, 0 there already, 1 NOT COMPARED", password, "secret", "import", c.Keyring, "-")
	for was, is := range map[string]string{"1700000000": "1700000001", "SecretData": "SymmetricKey"} {
		l.trent("^pw: .*another type or creation date.*error: 1 secret not imported", strings.Replace(password, was, is, 1),
			"secret", "import", c.Keyring, "-")
	}

	var records string
	filter := audit.Filter{EventName: "CompareSecretValue"}
	for _, e := range testutil.Must(audit.Search(t.Context(), l.node.Config().Audit.Dir, filter))(t).Entries {
		records += string(e.Line) + "\n"
	}
	if !strings.Contains(records, `"equal":"true"`) || !strings.Contains(records, `"equal":"false"`) {
		t.Errorf("the records of CompareSecretValue are\n%swant both answers among them", records)
	}
}

func TestImportOfHexadecimal(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	c, _, dir := l.enrol("nas")
	s, key := l.connect(dir, 4), bytes.Repeat([]byte{0xfb, 0xef, 0xff, 0x01}, 8)
	digits := hex.EncodeToString(key)
	s.sent = digits
	stored := func(id string) {
		t.Helper()
		if got := s.ask("Get UID='" + id); !strings.Contains(got, "KeyMaterial=x"+digits+"}") {
			t.Errorf("Get of %s = %s, want the key %s", id, got, digits)
		}
	}
	for i, test := range []struct{ value, bits, flag, refusal string }{
		{digits, "256", "", ""},
		{"0x" + strings.ToUpper(digits), "256", "", ""},
		{strings.ReplaceAll(fmt.Sprintf("% x", key), " ", ":"), "256", "", ""},
		{base64.RawURLEncoding.EncodeToString(key), "256", "", ""},
		{digits, "", "--encoding=hex", ""},
		{digits, "", "", "hexadecimal.*--encoding"},
		{digits, "256", "--encoding=base64", "48 bytes.*256"},
		{base64.StdEncoding.EncodeToString(key), "128", "", "32 bytes.*128.*--ignore-lengths"},
		{base64.StdEncoding.EncodeToString(key), "128", "--ignore-lengths", ""},
	} {
		length := ""
		if test.bits != "" {
			length = `{"Name":"Cryptographic Length","Type":"Integer","Value":"` + test.bits + `"}`
		}
		file := fmt.Sprintf(`[{"SecretId":"k%d","Value":%q,"Attributes":[%s]}]`, i, test.value, length)
		args := strings.Fields("secret import " + c.Keyring + " - " + test.flag)
		if test.refusal != "" {
			l.trent("error: .*"+test.refusal, file, args...)
			s.want(fmt.Sprint("Get UID='k", i), "ItemNotFound")
			continue
		}
		l.trent("^1 imported", file, args...)
		stored(fmt.Sprint("k", i))
	}
	l.trent("^made\n", digits+"\r\n", "secret", "create", c.Keyring, "--id", "made", "--value-file", "-", "--encoding", "hex")
	stored("made")
	l.trent("66 bytes.*--encoding", digits+"\r\n", "secret", "create", c.Keyring, "--value-file", "-")
}

// TestFilesOfAppliances enrols clients by what OpenSSL writes, and lets them connect.
func TestFilesOfAppliances(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	var dir string
	at := func(name string) string { return filepath.Join(dir, name) }
	openssl := func(t *testing.T, args string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "openssl", strings.Fields(args)...) //nolint:gosec // the test's own
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("openssl %s: %v\n%s", args, err, out)
		}
	}
	password := writeFile(t, []byte("pw\n"))
	for name, test := range map[string]struct{ make, flags string }{
		"negative": {"req -x509 -key client.key -subj /CN=n -set_serial -5 -out client.pem", "--certificate $/client.pem --key $/client.key"},
		"pfx":      {"pkcs12 -export -in client.pem -inkey client.key -passout pass:pw -out f", "--certificate $/f --pfx-password-file " + password},
		"p7b":      {"crl2pkcs7 -nocrl -certfile client.pem -outform DER -out f", "--certificate $/f --key $/client.key"},
		"indented": {"req -new -key client.key -subj /CN=n -out f", "--request $/f --dir $"},
	} {
		t.Run(name, func(t *testing.T) {
			l := &lab{TB: t, node: l.node, kmip: l.kmip}
			dir = l.identity()
			openssl(t, test.make)
			if name == "indented" {
				text := testutil.Must(os.ReadFile(at("f")))(t)
				l.must(os.WriteFile(at("f"), append([]byte("    "), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n    "))...), 0o600))
				test.flags += "/new"
			}
			l.trent(`private key  [^\n]*\s+error.`, "", strings.Fields("kmip enrol "+name+" "+strings.ReplaceAll(test.flags, "$", dir))...)
			if name == "indented" {
				l.must(os.Rename(at("new/"+kmipenrol.CertificateFile), at(kmipenrol.CertificateFile)))
			}
			l.connect(dir, 4).want(createAES, created)
			if name == "pfx" {
				l.trent("1 fetched", "", "kmip", "export", l.kmip, "--certificate", at("f"), "--pfx-password-file", password,
					"--ca-file", writeFile(t, []byte(l.node.Authorities())))
			}
		})
	}
}
