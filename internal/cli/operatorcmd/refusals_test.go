package operatorcmd

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/region/membership"
)

// A refusal that the operator can resolve has its own exit code, and a dry run answers like the command itself.
func TestRemoveIsRefused(t *testing.T) {
	s := clitest.Serve(t, Command)
	self := s.Node.Cluster().Identity().NodeID
	for _, flags := range [][]string{nil, {"--dry-run"}} {
		_, err := s.Trent(s.ID, s.Secret, append([]string{"operator", "remove", self}, flags...)...)
		if err == nil || exit.Code(err) != exit.CodeHeld || !strings.Contains(err.Error(), cluster.ErrQuorum.Error()) {
			t.Errorf("remove the only node %v: %v, exit code %d", flags, err, exit.Code(err))
		}
		_, err = s.Trent(s.ID, s.Secret, append([]string{"operator", "remove", "nobody"}, flags...)...)
		if err == nil || exit.Code(err) != exit.CodeFailed {
			t.Errorf("remove nobody %v: %v", flags, err)
		}
	}
}

// writeNodeConfig writes the configuration file of a node with an embedded HSM.
func writeNodeConfig(t *testing.T, path string, f *config.File) {
	t.Helper()
	text := fmt.Sprintf("region = %q\naccount = %q\ndata_dir = %q\nhsm \"embedded\" {\n  pin_file = %q\n}\nlistener \"api\" {\n  address = \"127.0.0.1:0\"\n  plain_http = true\n}\naudit {\n  dir = %q\n}\n",
		f.Region, f.Account, f.DataDir, f.HSM.PINFile, f.Audit.Dir)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A damaged snapshot is reported as damaged before its header is used.
func TestRestoreOfADamagedHeader(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector and has no concurrency of its own")
	}
	s := clitest.Serve(t, Command)
	dir := t.TempDir()
	file, conf := filepath.Join(dir, "s"), filepath.Join(dir, "node.hcl")
	if out, err := s.Trent(s.ID, s.Secret, "operator", "snapshot", "save", file); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	at := bytes.Index(b, []byte(s.File.Region))
	if at < 0 {
		t.Fatal("the header does not name the region")
	}
	b[at] ^= 1
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	other := *s.File
	other.DataDir = filepath.Join(dir, "data")
	other.Audit = &config.Audit{Dir: filepath.Join(other.DataDir, "audit")}
	writeNodeConfig(t, conf, &other)
	_, err = s.Trent(s.ID, s.Secret, "operator", "snapshot", "restore", file, "--config", conf, "--accept-restoring-deleted-keys")
	if err == nil || exit.Code(err) != exit.CodeFailed || !strings.Contains(err.Error(), "digest does not match") {
		t.Errorf("%v, exit code %d", err, exit.Code(err))
	}
	if _, err := os.Stat(filepath.Join(dir, "data")); !os.IsNotExist(err) {
		t.Errorf("the data directory was touched: %v", err)
	}
}

func TestPrintMembers(t *testing.T) {
	all := []membership.MemberInfo{
		{Member: cluster.Member{ID: "n1", Address: "a:1", Voter: true, Leader: true, Reachable: true, Applied: 10}},
		{Member: cluster.Member{ID: "n2", Address: "a:2", Voter: true, Reachable: true, Applied: 7}},
		{Member: cluster.Member{ID: "n3", Address: "a:3", Voter: true, LastContact: time.Now().Add(-time.Hour)}},
		{Member: cluster.Member{ID: "n4", Address: "b:1", Reachable: true, Applied: 10}, Place: membership.Place{Name: "kms4", Site: "dc2"}, Standby: true},
	}
	for verbose, want := range map[bool]string{
		false: `NODE  ADDRESS  ROLE     STATUS                NAME  SITE
n1    a:1      leader   in sync               -     -
n2    a:2      voter    3 changes behind      -     -
n3    a:3      voter    unreachable for 1h0m  -     -
n4    b:1      standby  in sync               kms4  dc2

2 of 3 voters are up.
`,
		true: `NODE  ADDRESS  ROLE     STATUS                APPLIED  LEVEL  JOINED  NAME  SITE
n1    a:1      leader   in sync               10       -      -       -     -
n2    a:2      voter    3 changes behind      7        -      -       -     -
n3    a:3      voter    unreachable for 1h0m  ?        -      -       -     -
n4    b:1      standby  in sync               10       -      -       kms4  dc2

2 of 3 voters are up.
`,
	} {
		var out bytes.Buffer
		if err := printMembers(&out, all, verbose); err != nil || out.String() != want {
			t.Errorf("printMembers(verbose %v) = %v\n%s\nwant\n%s", verbose, err, &out, want)
		}
	}
}

func TestPrintSnapshot(t *testing.T) {
	for _, c := range []struct {
		who  []string
		want string
	}{{nil, "no wrapped copy: an HSM that holds it is needed\n"}, {[]string{"n1", "n2"}, "wrapped for n1, n2\n"}} {
		var out bytes.Buffer
		if err := printSnapshot(&out, &restore.Snapshot{DomainKeys: []restore.DomainKey{{Version: 1, ID: "d", WrappedFor: c.who}}}); err != nil || !strings.Contains(out.String(), c.want) {
			t.Errorf("%q, %v", out.String(), err)
		}
	}
}

// TestPrintChanges: the list of a restore has no gaps for changes without a request, and says what comes back from other regions.
func TestPrintChanges(t *testing.T) {
	var out bytes.Buffer
	if err := printRestore(&out, cli.FormatText, &restore.Report{Snapshot: &restore.Snapshot{}, Lost: []restore.Change{
		{Event: "SynchronizeIdentities", Request: []byte("null")},
		{Event: "CreateUser", Principal: "arn:p", Request: []byte(`{"userName":"ann"}`)},
	}}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Z SynchronizeIdentities\n", `Z CreateUser by arn:p {"userName":"ann"}` + "\n", "from the other regions again"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}

// init on a running node says that the region exists, and changes nothing.
func TestInitOfARunningNode(t *testing.T) {
	s := clitest.Serve(t, Command)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	err := setup.Init(t.Context(), s.File, nil, func(r setup.Region) error { return printInit(&out, cli.FormatText, r) })
	if err == nil || exit.Code(err) != exit.CodeHeld || out.Len() > 0 {
		t.Fatalf("%v, exit code %d, %s", err, exit.Code(err), out.String())
	}
	for _, want := range []string{"region " + s.File.Region + " exists already", "operator join-token create", "operator status"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}

// TestSoleNodeFollowsTheAdvice damages the log of a default install and does what the error says. No key is lost.
func TestSoleNodeFollowsTheAdvice(t *testing.T) {
	s := clitest.Serve(t, Command)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	key, err := s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	file, conf := filepath.Join(t.TempDir(), "s"), filepath.Join(t.TempDir(), "node.hcl")
	out, err := s.Trent("", "", "operator", "snapshot", "save", file, "--socket", s.File.AdminSocket)
	if want := "WARNING: no recovery key opens this snapshot: only the HSM of the region's only node"; err != nil || !strings.Contains(out, want) {
		t.Errorf("snapshot save = %q, %v, want %q", out, err, want)
	}
	s.Stop()
	if err := os.Truncate(filepath.Join(s.File.DataDir, "raft", "raft.db"), 5000); err != nil {
		t.Fatal(err)
	}
	_, err = node.Open(s.File, slog.New(slog.DiscardHandler), false)
	for _, want := range []string{"Delete nothing", "snapshot restore FILE --replace"} {
		if !errors.Is(err, cluster.ErrDamaged) || !strings.Contains(err.Error(), want) {
			t.Fatalf("Open(damaged log) = %v, want ErrDamaged with %q", err, want)
		}
	}
	writeNodeConfig(t, conf, s.File)
	if out, err := s.Trent("", "", "operator", "snapshot", "restore", file, "--replace", "--config", conf, "--audit-log", s.File.Audit.Dir); err != nil {
		t.Fatalf("snapshot restore --replace = %v: %s", err, out)
	}
	st, _, err := node.LoadStopped(s.File, true)
	if err != nil || st.Key(s.File.Account, *key.KeyMetadata.KeyId) == nil {
		t.Errorf("the restored node lacks the key (%v)", err)
	}
}

func TestSnapshotWarning(t *testing.T) {
	t.Parallel()
	hsm := backup.DomainKey{Wrapped: []backup.Wrapped{{Name: "n1"}}}
	offline := backup.DomainKey{Wrapped: []backup.Wrapped{{Name: "n1"}, {Name: "recovery-0123"}}}
	for _, c := range []struct {
		versions []backup.DomainKey
		warns    bool
	}{{[]backup.DomainKey{{}}, true}, {[]backup.DomainKey{hsm, offline}, true}, {[]backup.DomainKey{offline, offline}, false}} {
		if got := node.SnapshotWarning(&backup.Header{DomainKeys: c.versions}, 3); (got != "") != c.warns {
			t.Errorf("SnapshotWarning(%v) = %q, want a warning: %t", c.versions, got, c.warns)
		}
	}
}
