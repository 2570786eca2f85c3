package operatorcmd

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/target/targettest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestTargetIsTried: check and init try the target with each setting of the s3 block.
func TestTargetIsTried(t *testing.T) {
	f, bucket := nodetest.Config(t), targettest.Serve(t)
	s := &clitest.Served{Served: &nodetest.Served{T: t, File: f}, Commands: []func() *cobra.Command{Command}}
	conf := filepath.Join(f.DataDir, "node.hcl")
	writeNodeConfig(t, conf, f)
	base := testutil.Must(os.ReadFile(conf))(t) //nolint:gosec // the test's own
	run := func(command, settings string) string {
		text := fmt.Appendf(nil, "%s\nbackup {\n every = \"6h\"\n directory = \"saved\"\n%s\n}\n", base, settings)
		if err := os.WriteFile(conf, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(s.Trent("", "", "operator", command, "--config", conf))
	}
	o := bucket.Options
	in := func(more string) string {
		return fmt.Sprintf("target = %q\n s3 {\n endpoint = %q\n ca_file = %q\n%s\n}", targettest.Location, o.Endpoint, o.CAFile, more)
	}
	key := fmt.Sprintf("credentials_file = %q\n", o.CredentialsFile)
	role := fmt.Sprintf("role_arn = \"arn:aws:iam::111122223333:role/r\"\n web_identity_token_file = %q\n sts_endpoint = %q",
		o.CAFile, o.Endpoint+"/sts")
	bucket.Before(func(w http.ResponseWriter, r *http.Request) bool {
		switch signed := r.Header.Get("Authorization"); {
		case strings.HasPrefix(r.URL.Path, "/sts"):
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>")
		case strings.Contains(signed, "/read-only/"), strings.Contains(signed, "/write-only/") && r.Method != http.MethodPut:
			targettest.Refuse(w, http.StatusForbidden, "AccessDenied")
		default:
			return false
		}
		return true
	})
	for _, c := range []struct{ command, settings, want string }{
		{"check", in(key + "path_style = true"), "NOTE: backup: target: the bucket has no versioning"},
		{"check", in(key + `region = "write-only"`), "NOTE: backup: target: the node cannot verify"},
		{"check", in(key + `region = "write-only"`), "is a valid configuration"},
		{"check", in(key + `region = "read-only"`), "problems found: 1"},
		{"check", in(role), "InvalidIdentityToken"},
		{"check", in(""), "needs credentials"},
		{"check", fmt.Sprintf("target = %q", t.TempDir()), "ReadWritePaths="},
		{"init", `target = "missing"`, "mount or create it"},
		{"init", in(key + `region = "read-only"`), "s3:PutObject"},
		{"init", in(key), "was created"},
	} {
		if got := run(c.command, c.settings); !strings.Contains(got, c.want) {
			said, _, _ := strings.Cut(got, "AWS_SECRET")
			t.Errorf("%s with %s says %q, want %q", c.command, c.settings, said, c.want)
		}
	}
	if os.Geteuid() != 0 || runtime.GOOS != "linux" {
		return
	}
	// What root can reach says nothing about the node's user.
	if err := os.Chown(f.DataDir, 4711, 4711); err != nil {
		t.Fatal(err)
	}
	if got := run("init", in(key)); !strings.Contains(got, "ca.pem: permission denied") {
		t.Errorf("init with files that only root may read says %q, want a refusal", got)
	}
}
