package secretcmd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestCommands(t *testing.T) {
	s := clitest.Serve(t, Command)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"` + s.File.Account +
		`"},"Action":["kms:*","secrets:*"],"Resource":"*"}]}`
	ring := *testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{Policy: &policy}))(t).KeyMetadata.KeyId
	// run compares what a command prints, followed by its error, with a pattern.
	run := func(want, command string, args ...string) string {
		t.Helper()
		out, err := s.Trent(s.ID, s.Secret, append([]string{"secret", command, ring}, args...)...)
		if err != nil {
			out += "error: " + err.Error()
		}
		if !regexp.MustCompile("(?s)"+want).MatchString(out) || err != nil && !strings.Contains(want, "error: ") {
			t.Errorf("trent secret %s %q prints %q, want %q", command, args, out, want)
		}
		return strings.TrimSpace(out)
	}
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	id := run(`^[0-9a-f-]{36}\n$`, "create", "--name", "bucket, one")
	if value, _ := base64.StdEncoding.DecodeString(run(`=\n$`, "get", id)); len(value) != 32 {
		t.Errorf("a generated value has %d bytes, want 32", len(value))
	}
	run("error: AlreadyExistsException", "create", "--name", "bucket, one")
	run("^pw\n$", "create", "--id", "pw", "--type", "SecretData", "--value-file", file("a\r\n"))
	run("^YQ0K\n$", "get", "pw")
	run("error: .*1 to 65536 bytes", "create", "--value-file", file(""))
	run("error: give either", "create", "--value-file", file("x"), "--bytes", "16")

	keys := file("\xef\xbb\xbf" + `[{"SecretId":"1","Value":"b25l","Names":["bucket, one"],"State":"PreActive","CreationDate":1700000000,
		"Attributes":[{"Name":"x-note","Value":"a\nb"},{"Name":"Cryptographic Length","Type":"Integer","Value":"24"}]}]`)
	run("^1 imported, 0 there already", "import", keys)
	run("^0 imported, 1 there already", "import", keys)
	run("1: the ID is taken by .*3: ValidationException.*1 imported.*error: 2 secrets not imported", "import",
		file(`[{"SecretId":"1","Value":"dHdv"},{"SecretId":"3","Value":"dHdv","State":"x"},{"SecretId":"2","Value":"dHdv"}]`))
	run(`error: .*unknown field "Name"`, "import", file(`[{"SecretId":"4","Value":"dHdv","Name":"n"}]`))
	withheld := file(`[{"SecretId":"5","Value":"b25l","Attributes":[{"Name":"Sensitive","Type":"Boolean","Value":"true"}]}]`)
	run("^1 imported", "import", withheld)
	run("^5: .*not compared.*0 imported, 0 there already, 1 NOT COMPARED", "import", withheld)
	run("error: AccessDeniedException.*sensitive", "get", "5")
	run("^Guarded", "guard")
	run("^b25l\n$", "get", "1")
	run(`PreActive\ncreated +2023-11-14T22:13:20Z.*x-note = a\S+b \(Text\).*Length = 24 \(Integer\)\nversion 1`, "inspect", "1")
	run("^ID [^\n]*\n1 [^\n]*\n"+id+"[^\n]*\n$", "list", "--name", "bucket, one")

	run("error: ValidationException", "destroy", id, "--version", "0")
	run("^Destroyed", "destroy", id)
	run("error: NotFoundException", "get", id)
	run("to be erased on 2", "inspect", id)
	run(`"SecretId": "`+id+`".*"EraseDate"`, "list", "--destroyed", "--format", "json")
	run("error: AlreadyExistsException", "undelete", id)
	run("^$", "undelete", id, "--allow-shared-names")
	run(`=\n$`, "get", id)
}

// FuzzImport: no file makes the reader panic, and a key that it takes is as long as the file says.
func FuzzImport(f *testing.F) {
	f.Add([]byte(`[{"SecretId":"1","Value":"0x00:11","Attributes":[{"Name":"Cryptographic Length","Value":"16"}]},{"SecretId":"2","Value":"b25l"}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		all, err := parseImport(raw, reading{})
		for i := range all {
			if bits, n := all[i].statedBits(), len(all[i].Value); err == nil && (n == 0 || bits != 0 && (bits <= 8*n-32 || bits > 8*n)) {
				t.Errorf("a value of %d bytes is taken with the length %d", n, bits)
			}
		}
	})
}
