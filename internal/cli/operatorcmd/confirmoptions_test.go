package operatorcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// flagsOf returns the flags of a command, without the former names of some.
func flagsOf(cmd *cobra.Command) (names []string) {
	seen := map[pflag.Value]bool{}
	for _, hidden := range []bool{false, true} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden == hidden && !seen[f.Value] {
				seen[f.Value] = true
				names = append(names, "--"+f.Name)
			}
		})
	}
	return names
}

// lostRegion is a stopped region under the two-person rule, in which two keys were deleted.
type lostRegion struct {
	*clitest.Served
	bob, bobSecret string
	// names are what the cases can name: files, folders, keys and times.
	names map[string]string
}

func newLostRegion(t *testing.T) *lostRegion {
	f, ctx := nodetest.Config(t), t.Context()
	names := map[string]string{"target": t.TempDir(), "log": f.Audit.Dir, "nolog": t.TempDir()}
	f.Backup = &config.Backup{
		Interval: time.Hour, Directory: t.TempDir(), Keep: 2, Continuous: true, SpoolSize: 1 << 20,
		Command: []string{"cp", "-t", names["target"]},
	}
	s := &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{Command}}
	s.Node.Work()
	nodetest.Wait(t, "the first snapshot is shipped", func() bool {
		return testutil.ErrOf(os.Stat(filepath.Join(f.DataDir, "snapshot-shipped"))) == nil
	})
	r, service := &lostRegion{Served: s, names: names}, s.Node.Service()
	s.Operator("ann")
	r.bob, r.bobSecret = s.Operator("bob")
	testutil.Must(s.Trent(r.bob, r.bobSecret, "operator", "confirmations", "require"))(t)
	for _, n := range []string{"1", "2"} {
		names["key"+n] = *testutil.Must(s.KMS().CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	}
	for _, n := range []string{"1", "2"} { // two states that differ only in a third key
		testutil.Must(s.KMS().CreateKey(ctx, &kms.CreateKeyInput{}))(t)
		names["snapshot"+n] = filepath.Join(t.TempDir(), "snapshot")
		testutil.Must(s.Trent(r.bob, r.bobSecret, "operator", "snapshot", "save", names["snapshot"+n]))(t)
		at := time.UnixMilli(s.Node.Cluster().State().Now() + 1)
		nodetest.Wait(t, "time passes", func() bool { return service.Now().After(at.Add(time.Millisecond)) })
		names["time"+n] = at.Format(time.RFC3339Nano)
	}
	for _, n := range []string{"1", "2"} { // only the record counts for a restore
		k := s.Node.Cluster().State().Key(f.Account, names["key"+n])
		event := region.InternalEvent{Name: "DeleteKey", Key: k, KeyARN: service.KeyARN(k), At: service.Now()}
		testutil.Must(s.Node.Cluster().Propose(ctx, fsm.Command{
			Attempt: 1, Time: service.Now().UnixMilli(), Body: &fsm.OperatorEvent{Name: "DeleteKey"},
			Audit: api.InternalRecord(f.Region, event),
		}))(t)
	}
	s.Stop()
	return r
}

// restore restores onto a copy of the node's HSM, so that every restore finds the same.
func (r *lostRegion) restore(arguments string) (string, error) {
	t, f := r.T, *r.File
	f.DataDir = filepath.Join(t.TempDir(), "data")
	f.Audit = &config.Audit{Dir: t.TempDir()}
	if err := os.CopyFS(f.DataDir+"/hsm", os.DirFS(r.File.DataDir+"/hsm")); err != nil {
		t.Fatal(err)
	}
	for _, file := range testutil.Must(filepath.Glob(f.DataDir + "/hsm/*"))(t) { // the copy has lost the modes
		if err := os.Chmod(file, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conf := filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, &f)
	args := []string{"operator", "snapshot", "restore", "--config", conf}
	for word := range strings.FieldsSeq(arguments) {
		args = append(args, os.Expand(word, func(name string) string { return r.names[name] }))
	}
	return r.Trent(r.bob, r.bobSecret, args...)
}

// TestRestoreConfirmationCoversOptions: the code for one restore does not confirm another.
func TestRestoreConfirmationCoversOptions(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector")
	}
	r, results := newLostRegion(t), map[string]string{}
	// Like --config, the flags that write the configuration say only where the state goes.
	var configuration configFlags
	machine := &cobra.Command{}
	configuration.addOfFirstNode(machine)
	options := slices.DeleteFunc(append(flagsOf(snapshotRestoreCommand()), "FILE"), func(name string) bool {
		return name != "--config" && slices.Contains(flagsOf(machine), name)
	})
	inputtest.Matters(t, "testdata/restore-options.txt", options, func(trial inputtest.Trial) string {
		confirmed := trial.Text
		if trial.With {
			confirmed = trial.Opposite
		} else if result, again := results[confirmed]; again {
			return result
		}
		_, err := r.restore(confirmed)
		digest := regexp.MustCompile(`confirmations restore ([0-9a-f]{64})`).FindStringSubmatch(fmt.Sprint(err))
		if digest == nil {
			t.Fatalf("restore %s = %v, want it to wait for a second operator", confirmed, err)
		}
		code := testutil.Must(r.Trent(r.bob, r.bobSecret, "operator", "confirmations", "restore", digest[1]))(t)
		results[trial.Text] = fmt.Sprint(r.restore(trial.Text + " --confirmation " + code))
		if !trial.With && !strings.Contains(results[trial.Text], "restored as cluster") {
			t.Errorf("restore %s with its own confirmation = %s, want a new cluster", confirmed, results[trial.Text])
		}
		return results[trial.Text]
	})
}
