package operatorcmd

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestUntilUndoesAMistake: two keys are deleted by mistake. One returns, because two operators name it.
func TestUntilUndoesAMistake(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector")
	}
	f, target, ctx := nodetest.Config(t), t.TempDir(), t.Context()
	f.Backup = &config.Backup{
		Interval: time.Hour, Directory: t.TempDir(), Keep: 2, Continuous: true, SpoolSize: 1 << 20, Command: []string{"cp", "-t", target},
	}
	s := &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{Command}}
	s.Node.Work()
	nodetest.Wait(t, "the first snapshot is shipped", func() bool {
		_, err := os.Stat(filepath.Join(f.DataDir, "snapshot-shipped"))
		return err == nil
	})
	ann, annSecret := s.Operator("ann")
	bob, bobSecret := s.Operator("bob")
	var keys [3]string
	for i := range keys {
		keys[i] = *testutil.Must(s.KMS().CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	}
	service := s.Node.Service()
	pass := func() time.Time { // a time between the last change and the next
		at := time.UnixMilli(s.Node.Cluster().State().Now() + 1)
		nodetest.Wait(t, "time passes", func() bool { return service.Now().After(at.Add(time.Millisecond)) })
		return at
	}
	until := pass()

	if out, err := s.Trent(ann, annSecret, "operator", "confirmations", "require"); err != nil {
		t.Fatal(err, out)
	}
	testutil.Must(s.KMS().DisableKey(ctx, &kms.DisableKeyInput{KeyId: &keys[2]}))(t)
	for _, id := range keys[:2] {
		testutil.Must(s.KMS().ScheduleKeyDeletion(ctx, &kms.ScheduleKeyDeletionInput{KeyId: &id, PendingWindowInDays: aws.Int32(7)}))(t)
	}
	scheduled := pass()
	for _, id := range keys[:2] { // the record of a week later
		k := s.Node.Cluster().State().Key(f.Account, id)
		record := api.InternalRecord(f.Region, region.InternalEvent{Name: "DeleteKey", Key: k, KeyARN: service.KeyARN(k), At: service.Now()})
		cmd := fsm.Command{Attempt: 1, Time: service.Now().UnixMilli(), Body: &fsm.OperatorEvent{Name: "DeleteKey"}, Audit: record}
		testutil.Must(s.Node.Cluster().Propose(ctx, cmd))(t)
	}
	s.Stop()
	conf := filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, f)
	run := func(more ...string) (string, error) {
		return s.Trent(ann, annSecret, append([]string{"operator", "snapshot", "restore", target, "--config", conf, "--replace"}, more...)...)
	}
	refused := func(code int, want string, more ...string) error {
		t.Helper()
		_, err := run(more...)
		if err == nil || exit.Code(err) != code || !strings.Contains(err.Error(), want) {
			t.Fatalf("restore %v = %v, want exit code %d and %q", more, err, code, want)
		}
		return err
	}
	stale := clitest.AuditLog(t, "n1", map[uint64]string{1: `"eventName":"CreateKey"`})
	_ = refused(exit.CodeHeld, "unknown after 20")
	_ = refused(exit.CodeHeld, "the audit logs end before the segments do", "--audit-log", stale)
	_ = refused(exit.CodeUsage, "a time with a zone", "--until", "yesterday")
	back := func(to time.Time, key string, more ...string) []string {
		return append([]string{"--until", to.Format(time.RFC3339Nano), "--audit-log", f.Audit.Dir, "--restore-deleted-key", key}, more...)
	}
	_ = refused(exit.CodeUsage, "not a key of the restored state", back(until, keys[2])...)
	_ = refused(exit.CodeUsage, "it would be deleted again", back(scheduled, keys[0])...)
	code := func(key string) string {
		digest := regexp.MustCompile(`[0-9a-f]{64}`).FindString(refused(exit.CodeHeld, "second operator", back(until, key)...).Error())
		return strings.TrimSpace(testutil.Must(s.Trent(bob, bobSecret, "operator", "confirmations", "restore", digest))(t))
	}
	confirmation := code(keys[0])
	_ = refused(exit.CodeUsage, "--confirmation is not for", back(until, keys[1], "--confirmation", confirmation)...)

	var report restore.Report
	out := testutil.Must(run(back(until, keys[0], "--confirmation", confirmation, "--format", "json")...))(t)
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		t.Fatal(err, out)
	}
	var again []string
	for _, c := range report.Reapply {
		again = append(again, c.Event)
	}
	if want := "[RequireConfirmations DisableKey ScheduleKeyDeletion ScheduleKeyDeletion]"; fmt.Sprint(again) != want || !report.Complete {
		t.Errorf("restore lists %v (complete: %t), want %s", again, report.Complete, want)
	}
	st, _, err := node.LoadStopped(f, true)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false, true} {
		if k := st.Key(f.Account, keys[i]); (k != nil && !k.Ending()) != want {
			t.Errorf("key %d is %+v after the restore, want it usable: %t", i, k, want)
		}
	}
}
