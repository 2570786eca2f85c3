package cluster_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestMariaDB: a database that knows only an address and a token opens its table while a node is down, and
// not once its keyring is disabled or its token revoked.
func TestMariaDB(t *testing.T) {
	if os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make clients runs it")
	}
	vaults := map[*process]string{}
	r := newRegionOf(t, func(p *process) string {
		vaults[p] = free(t)
		return plain(p) + fmt.Sprintf("listener \"vault\" {\n serves = \"vault\"\n address = %q\n plain_http = true\n}\n", vaults[p])
	}, nil)
	leader := r.leader()
	others := slices.DeleteFunc(slices.Clone(r.nodes), func(p *process) bool { return p == leader })
	mount, admin := "http://"+vaults[others[0]]+"/v1/db", others[1]
	root := testutil.Must(awsclient.At("http://"+admin.api, r.name, sigv4.Credentials{AccessKeyID: r.key, SecretAccessKey: []byte(r.secret)}, ""))(t)
	writer := testutil.Must((&vaultenrol.Client{User: "dba", Mounts: []string{"db"}, Write: true}).Enrol(t.Context(), root))(t)
	token := testutil.Must((&vaultenrol.Client{User: "mariadb", Mounts: []string{"db"}}).Enrol(t.Context(), root))(t)
	request := func(method, body string) int {
		q := testutil.Must(http.NewRequestWithContext(ctx(t), method, mount+"/data/1", strings.NewReader(body)))(t)
		q.Header.Set("X-Vault-Token", writer.Secret)
		resp := testutil.Must(http.DefaultClient.Do(q))(t)
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	putKey := func(digit string) {
		if status := request(http.MethodPost, `{"data":{"data":"`+strings.Repeat(digit, 64)+`"}}`); status != http.StatusOK {
			t.Fatalf("storing a key answers %d, want 200", status)
		}
	}

	const marker = "a row that must not be readable on disk"
	data, socket := filepath.Join(r.dir, "db"), "--socket="+filepath.Join(r.dir, "db.sock")
	common := []string{"--no-defaults", "--datadir=" + data, "--user=" + testutil.Must(user.Current())(t).Username, "--innodb-log-file-size=8M"}
	if out, err := exec.CommandContext(t.Context(), "mariadb-install-db", append(common, "--auth-root-authentication-method=normal", "--skip-name-resolve")...).CombinedOutput(); err != nil {
		t.Fatalf("mariadb-install-db: %v\n%s", err, out)
	}
	client := func(sql string) (string, error) {
		out, err := exec.CommandContext(t.Context(), "mariadb", "--no-defaults", socket, "--user=root", "-Ne", sql).CombinedOutput()
		return string(out), err
	}
	// session starts the server, runs statements, and stops it.
	session := func(when, sql, want string) {
		t.Helper()
		server := exec.CommandContext(t.Context(), "/usr/sbin/mariadbd", append(common, socket, "--skip-networking",
			"--plugin-load-add=hashicorp_key_management", "--hashicorp-key-management-vault-url="+mount)...)
		server.Env = []string{"VAULT_TOKEN=" + token.Secret}
		var log strings.Builder
		server.Stderr = &log
		ended := make(chan struct{})
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		go func() { _ = server.Wait(); close(ended) }()
		out := "MariaDB does not start"
		r.eventually("MariaDB starts or ends", func() bool {
			select {
			case <-ended:
				return true
			default:
			}
			_, err := client("SELECT 1")
			if err == nil {
				out, _ = client(sql) // a failure is in the output
			}
			return err == nil
		})
		_ = server.Process.Signal(syscall.SIGTERM)
		<-ended
		if opened := strings.Contains(out, marker); opened != (want == marker) || !strings.Contains(out+log.String(), want) {
			t.Fatalf("%s: %q, want %q; the log:\n%s", when, out, want, log.String())
		}
		t.Logf("%s: %s", when, out)
	}

	const read = "SELECT * FROM test.t"
	putKey("a")
	session("at first", "CREATE TABLE test.t (v TEXT) ENCRYPTED=YES; INSERT INTO test.t VALUES ('"+marker+"'); "+read, marker)
	if table := testutil.Must(os.ReadFile(filepath.Join(data, "test", "t.ibd")))(t); strings.Contains(string(table), marker) { //nolint:gosec // the test's own
		t.Error("the table's file has its row in plaintext")
	}
	putKey("b")
	leader.kill()
	r.eventually("the others serve", func() bool { return request(http.MethodGet, "") == http.StatusOK })
	session("after a rotation, without the leader", read, marker)

	keys := r.client(admin, 5)
	ring := testutil.Must(keys.DescribeKey(ctx(t), &kms.DescribeKeyInput{KeyId: new("alias/kv/db")}))(t).KeyMetadata.KeyId
	testutil.Must(keys.DisableKey(ctx(t), &kms.DisableKeyInput{KeyId: ring}))(t)
	session("with the keyring disabled", read, "is disabled")
	testutil.Must(keys.EnableKey(ctx(t), &kms.EnableKeyInput{KeyId: ring}))(t)
	session("with the keyring enabled again", read, marker)

	if err := root.IAM(ctx(t), "DeleteServiceSpecificCredential", map[string][]string{"UserName": {"mariadb"}, "ServiceSpecificCredentialId": {token.ID}}, nil); err != nil {
		t.Fatal(err)
	}
	session("with the token revoked", read, "permission denied")
}
