package node_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// risksOf returns the names of the risks in a node's status, and checks that its metrics agree.
func risksOf(t *testing.T, n *node.Node) (names []string) {
	t.Helper()
	w := httptest.NewRecorder()
	n.OperatorAPI().Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/status", nil))
	var s operator.Status
	if err := json.Unmarshal(w.Body.Bytes(), &s); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	for _, name := range node.RiskNames() {
		want[name] = "0"
	}
	for _, r := range s.Risks {
		if r.Finding == "" || r.Remedy == "" {
			t.Errorf("risk %+v: want a finding and a remedy", r)
		}
		if r.Node != "" && r.Node != s.NodeID {
			names = append(names, "other:"+r.Name)
			continue
		}
		names, want[r.Name] = append(names, r.Name), "1"
	}
	for range s.RisksUnchecked {
		names = append(names, "unchecked")
	}
	w = httptest.NewRecorder()
	n.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for name, value := range want {
		if line := `trent_risk{risk="` + name + `"} ` + value + "\n"; !strings.Contains(w.Body.String(), line) {
			t.Errorf("GET /metrics has no %q", line)
		}
	}
	return names
}

func TestRisksOfOneNode(t *testing.T) {
	t.Setenv("TRENT_TEST_PIN", "a test PIN")
	for name, c := range map[string]struct {
		change func(*config.File)
		want   []string
	}{
		"unprepared": {
			func(f *config.File) { f.Routes = []config.Route{{Host: "xks.invalid"}} },
			[]string{"no_recovery_key", "no_recent_backup", "backup_not_shipped", "too_few_voters", "pin_beside_token", "plain_http", "open_route"},
		},
		"old clients": {
			func(f *config.File) { f.Listeners = []config.Listener{{Name: "kmip", LegacyTLS: true}} },
			[]string{"no_recovery_key", "no_recent_backup", "backup_not_shipped", "too_few_voters", "pin_beside_token", "legacy_tls"},
		},
		"remedied": {func(f *config.File) {
			f.HSM.PINFile, f.HSM.PINEnv = "", "TRENT_TEST_PIN"
			f.Listeners[0].TLSBefore = true
			f.Routes = []config.Route{{Host: "xks.invalid", Accounts: &[]string{f.Account}}}
			f.Backup = &config.Backup{Interval: time.Hour, Directory: t.TempDir(), Keep: 1, Command: []string{"true"}}
		}, []string{"no_recovery_key", "backup_not_verified", "too_few_voters"}},
	} {
		f := nodetest.Config(t)
		c.change(f)
		n, _, _ := nodetest.Region(t, f)
		if f.Backup != nil {
			if got := risksOf(t, n); got[1] != "no_recent_backup" {
				t.Errorf("risks before the first snapshot = %v, want no_recent_backup", got)
			}
			if err := n.SaveSnapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if diff := cmp.Diff(c.want, risksOf(t, n)); diff != "" {
			t.Errorf("%s: risks (-want +got):\n%s", name, diff)
		}
		n.Close(t.Context())
	}
}

// TestStorageRisk: a region without the limits, as one that was upgraded, lists a risk until they are set.
func TestStorageRisk(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	n, _, _ := nodetest.Region(t, f)
	defer n.Close(t.Context())
	metric := func(pattern string) bool {
		w := httptest.NewRecorder()
		n.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		return strings.Contains(w.Body.String(), "\n"+pattern)
	}
	quota := `trent_stored_quota_bytes{account="` + f.Account + `"} `
	if !metric(`trent_stored_bytes{account="`+f.Account+`"} 512`) || !metric(quota) || !metric("trent_stored_limit_bytes ") {
		t.Error("GET /metrics lacks the stored bytes of a new region, or their limits")
	}
	if err := n.Service().ProposeSetup(t.Context(), &fsm.SetStorageLimit{Scope: fsm.StorageOfAccounts}); err != nil {
		t.Fatal(err)
	}
	if got := risksOf(t, n); !slices.Contains(got, "no_storage_limit") || metric(quota) {
		t.Errorf("without a quota the risks are %v, want no_storage_limit, and no metric of the quota", got)
	}
}

func TestRisksAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/risks.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range node.RiskNames() {
		if !strings.Contains(string(page), "\n| `"+name+"` |") {
			t.Errorf("docs/operations/risks.md has no row for %s", name)
		}
	}
}

// TestRisksOfTwoNodes: one node's backup counts for both, a node's own risks show at the other, and
// all of that ends when the node does.
func TestRisksOfTwoNodes(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	first, second := clusteredConfig(t), clusteredConfig(t)
	first.Listeners[0].TLSBefore = true
	second.Backup = &config.Backup{Interval: time.Hour, Directory: t.TempDir(), Keep: 1, Command: []string{"true"}}
	a, _, _ := nodetest.Region(t, first)
	defer a.Close(ctx)
	a.KeepMembership()
	nodetest.Wait(t, "a certificate", func() bool { return a.Port().Credentials() != nil })
	text, _, err := a.Members().NewToken(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	outside := node.Outside{HSM: testutil.Must(node.OpenHSM(second, true, log))(t)}
	if err := node.Join(ctx, second, outside, testutil.Must(transport.ParseJoinToken(text))(t), first.Cluster.Address, false); err != nil {
		t.Fatal(err)
	}
	b := testutil.Must(node.OpenWith(second, log, false, outside))(t)
	stop := sync.OnceFunc(func() { b.Close(ctx) })
	defer stop()
	b.KeepMembership()
	if err := b.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	nodetest.Wait(t, "two voters", func() bool { return a.Cluster().Status().Voters == 2 })
	if err := b.SaveSnapshot(ctx); err != nil {
		t.Fatal(err)
	}
	b.AddCertificate(time.Now().Add(-80*24*time.Hour), time.Now().Add(10*24*time.Hour))
	a.AskRisks(ctx)
	want := []string{
		"no_recovery_key", "backup_not_verified", "too_few_voters", "even_voters", "pin_beside_token",
		"other:pin_beside_token", "other:plain_http", "other:certificate_expiring",
	}
	if diff := cmp.Diff(want, risksOf(t, a)); diff != "" {
		t.Errorf("risks with both nodes (-want +got):\n%s", diff)
	}
	wantBackup(t, a, operator.BackupUnverified, "")

	// The node without a backup block shows the other's error, also once that node is down.
	second.Backup.Command = []string{"sh", "-c", "echo the bucket is full; exit 1"}
	if err := b.SaveSnapshot(ctx); err == nil {
		t.Fatal("SaveSnapshot with a command that fails = nil, want an error")
	}
	a.AskRisks(ctx)
	wantBackup(t, a, operator.BackupFailing, "the bucket is full")
	if got := risksOf(t, a); !slices.Contains(got, "backup_failing") {
		t.Errorf("risks while uploads fail = %v, want backup_failing", got)
	}
	stop()
	a.AskRisks(ctx)
	wantBackup(t, a, operator.BackupUnknown, "the bucket is full")
	a.OutdatePeerBackups()
	a.AskRisks(ctx)
	wantBackup(t, a, operator.BackupUnknown, "")
	want = []string{
		"no_recovery_key", "no_recent_backup", "backup_not_shipped", "backup_not_verified", "dead_voter",
		"too_few_voters", "even_voters", "pin_beside_token", "unchecked",
	}
	if diff := cmp.Diff(want, risksOf(t, a)); diff != "" {
		t.Errorf("risks with one node down (-want +got):\n%s", diff)
	}
}
