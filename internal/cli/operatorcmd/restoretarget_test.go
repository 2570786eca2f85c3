package operatorcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/server/target/targettest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// The configuration is lost with the machines, so a restore must be able to write all that init
// can.
func TestRestoreHasTheFlagsOfInit(t *testing.T) {
	t.Parallel()
	ofANewRegion := []string{"--if-new", "--credentials-file"}
	for _, name := range flagsOf(initCommand()) {
		if !slices.Contains(flagsOf(snapshotRestoreCommand()), name) && !slices.Contains(ofANewRegion, name) {
			t.Errorf("a restore lacks init's flag %s: add it in configFlags", name)
		}
	}
}

// TestRestoreAdviceKeepsEveryKey: a rehearsal without the mark, as with release 0.3.0, has shipped
// into production's target, and files there are damaged. The operator does what each refusal says.
func TestRestoreAdviceKeepsEveryKey(t *testing.T) {
	f, dir := nodetest.Config(t), t.TempDir()
	f.Backup = copyingTo(t, dir)
	r := newKeyedRegion(t, f)
	shipFirstSnapshot(r.Served.Served)
	production := r.Node.Cluster().Identity().ClusterID
	copied := testutil.Must(r.restore(dir))(t)
	copied.Backup = copyingTo(t, dir)
	rehearsal := r.start(copied)
	shipFirstSnapshot(rehearsal)
	rehearsed := rehearsal.Node.Cluster().Identity().ClusterID
	r.addKey()
	r.must("snapshot", "save", filepath.Join(dir, "last.snapshot"))
	r.addKey()
	r.Stop()
	testutil.Must(rehearsal.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t)
	rehearsal.Stop()

	var listing backupListing
	r.ok(json.Unmarshal([]byte(r.must("backup", "list", dir, "--format", "json")), &listing))
	if c := listing.Clusters; len(c) != 2 || c[0].ID != production || c[0].Default || c[1].Default || len(c[0].Periods) != 1 {
		t.Errorf("backup list = %+v, want production with one period, the rehearsal, and no default", listing)
	}
	if out := r.must("backup", "list", dir, "--verbose"); !strings.Contains(out, "last.snapshot") || !strings.Contains(out, "Nothing was verified") {
		t.Errorf("backup list says\n%s\nwant the snapshots, and that it has verified nothing", out)
	}

	last := testutil.Must(os.ReadFile(filepath.Join(dir, "last.snapshot")))(t)
	r.ok(os.WriteFile(filepath.Join(dir, "last.snapshot"), last[:len(last)-1], 0o600))
	r.ok(os.WriteFile(filepath.Join(dir, "empty.snapshot"), nil, 0o600))
	r.ok(os.WriteFile(filepath.Join(dir, "empty.segment"), nil, 0o600))
	files := func() string { return fmt.Sprint(testutil.Must(target.Directory(dir).List(t.Context()))(t)) }
	before := files()

	err := r.refusal(dir)
	if text := fmt.Sprint(err); exit.Code(err) != 1 || !strings.Contains(text, production) || !strings.Contains(text, rehearsed) {
		t.Fatalf("restore = %v, want it to ask for one of the two clusters", err)
	}
	first := listing.Clusters[0].Snapshots[0].Name
	elsewhere := t.TempDir()
	r.ok(os.Link(filepath.Join(dir, first), filepath.Join(elsewhere, first)))
	for _, args := range [][]string{
		{filepath.Join(dir, first), "--segments", dir}, {elsewhere, "--segments", dir}, {dir, "--snapshot", first},
	} {
		if err := r.refusal(args...); !strings.Contains(fmt.Sprint(err), "--cluster") {
			t.Errorf("restore %v = %v, want it to ask for the cluster too", args, err)
		}
	}
	args := []string{dir, "--cluster", production}
	withKey := func(args ...string) error { return testutil.ErrOf(r.restore(args...)) }
	for _, try := range []func(...string) error{r.refusal, r.refusal, withKey} { // two snapshots and a segment
		err := try(args...)
		advice := regexp.MustCompile(`--skip \S+$`).FindString(fmt.Sprint(err))
		if advice == "" {
			t.Fatalf("restore %v = %v, want a file to skip", args, err)
		}
		args = append(args, strings.Fields(advice)...)
	}
	r.readsEveryKey(r.start(testutil.Must(r.restore(args...))(t)))
	r.readsEveryKey(r.start(testutil.Must(r.restore(dir, "--cluster", production, "--snapshot", first, "--skip", "empty.*"))(t)))
	err = r.refusal(elsewhere, "--segments", dir, "--cluster", production, "--skip", "empty.segment")
	if !strings.Contains(fmt.Sprint(err), "give the recovery key") {
		t.Errorf("restore --skip of a file that only --segments has = %v, want it to go on and ask for the key", err)
	}
	if err := r.refusal(append(args, "--skip", "typo")...); exit.Code(err) != exit.CodeUsage {
		t.Errorf("restore --skip typo = %v, want a usage error", err)
	}
	if after := files(); after != before {
		t.Errorf("the target has %s after the restores, want %s", after, before)
	}
}

// TestRestoreFromABucket: one command on a machine that has no configuration.
func TestRestoreFromABucket(t *testing.T) {
	f, dir := nodetest.Config(t), t.TempDir()
	f.Account, f.Backup = "444455556666", copyingTo(t, dir)
	r := newKeyedRegion(t, f)
	shipFirstSnapshot(r.Served.Served)
	r.addKey()
	until := time.UnixMilli(r.Node.Cluster().State().Now() + 1)
	nodetest.Wait(t, "time passes", func() bool { return r.Node.Service().Now().After(until.Add(time.Millisecond)) })
	key := testutil.Must(r.KMS().ListKeys(t.Context(), &kms.ListKeysInput{}))(t).Keys[0].KeyId
	testutil.Must(r.KMS().RotateKeyOnDemand(t.Context(), &kms.RotateKeyOnDemandInput{KeyId: key}))(t)
	r.Stop()

	bucket := targettest.Serve(t)
	s3 := testutil.Must(target.Open(targettest.Location, bucket.Options))(t)
	for _, file := range testutil.Must(os.ReadDir(dir))(t) {
		r.ok(s3.Put(t.Context(), file.Name(), bytes.NewReader(testutil.Must(os.ReadFile(filepath.Join(dir, file.Name())))(t))))
	}
	var broken, written atomic.Bool
	bucket.Before(func(w http.ResponseWriter, req *http.Request) bool {
		if req.Method != http.MethodGet && req.Method != http.MethodHead {
			written.Store(true)
		}
		return broken.Load() && written.Load() && strings.HasSuffix(req.URL.Path, ".segment") &&
			targettest.Refuse(w, http.StatusForbidden, "AccessDenied")
	})
	reach := []string{
		targettest.Location, "--backup-s3-endpoint", bucket.Options.Endpoint, "--backup-s3-ca-file", bucket.Options.CAFile,
		"--backup-s3-credentials-file", bucket.Options.CredentialsFile,
	}
	if out := r.must(append([]string{"backup", "list"}, reach...)...); !strings.Contains(out, "restored by default") {
		t.Errorf("backup list says\n%s\nwant the one cluster", out)
	}
	// machine returns the command for a new machine, whose file has only what keeps tests apart.
	machine := func() (conf string, args []string) {
		m := nodetest.Config(t)
		m.Region = "eu-central-1"
		conf = filepath.Join(t.TempDir(), "node.hcl")
		writeNodeConfig(t, conf, m)
		return conf, slices.Concat([]string{"snapshot", "restore"}, reach, r.recovery,
			[]string{"--config", conf, "--pin-file", m.HSM.PINFile, "--accept-restoring-deleted-keys"})
	}

	conf, args := machine()
	blank := testutil.Must(os.ReadFile(conf))(t)
	var report restore.Report
	back := []string{"--dry-run", "--until", until.Format(time.RFC3339Nano)}
	out := r.must(slices.Concat(args, back, []string{"--format", "json"})...)
	r.ok(json.Unmarshal([]byte(out), &report))
	if len(report.LostMaterial) == 0 || report.LostMaterial[0].Event != "RotateKeyOnDemand" {
		t.Errorf("restore --until has lost %+v, want the rotation as lost material", report.LostMaterial)
	}
	if out := r.must(slices.Concat(args, back)...); !regexp.MustCompile(`(?s)Lost:\n[^\n]*RotateKeyOnDemand.*cannot be read`).MatchString(out) {
		t.Errorf("restore --until says\n%s\nwant the rotation under Lost", out)
	}
	if !bytes.Equal(blank, testutil.Must(os.ReadFile(conf))(t)) {
		t.Error("a dry run has changed the configuration")
	}
	r.must(append(args, "--rehearsal")...)
	cfg := testutil.Must(config.Load(conf))(t)
	rehearsal := r.start(cfg)
	rehearsal.Node.Work()
	r.readsEveryKey(rehearsal)
	r.must("recover", "quorum", "--yes", "--config", conf)
	if written.Load() || !node.Rehearses(cfg) {
		t.Fatalf("a rehearsal has written to the bucket (%t), or lost its mark in a quorum recovery", written.Load())
	}
	if _, err := r.run("snapshot", "restore", dir, "--config", conf, "--replace"); !strings.Contains(fmt.Sprint(err), "--rehearsal=false") {
		t.Errorf("a restore in place of a rehearsal = %v, want it to ask whether it is one too", err)
	}

	conf, args = machine()
	blank = testutil.Must(os.ReadFile(conf))(t)
	broken.Store(true)
	if _, err := r.run(args...); !strings.Contains(fmt.Sprint(err), "cannot be read") || strings.Contains(err.Error(), "--skip") {
		t.Fatalf("restore from a failing bucket = %v, want that as the cause, and no file to skip", err)
	}
	if left := testutil.Must(os.ReadFile(conf))(t); !bytes.Equal(left, blank) {
		t.Errorf("a restore that failed has left the configuration\n%s\nwant it as it was", left)
	}
	broken.Store(false)
	r.must(args...)
	cfg = testutil.Must(config.Load(conf))(t)
	if cfg.Region != f.Region || cfg.Account != f.Account || cfg.Backup.Target != targettest.Location {
		t.Errorf("the configuration is\n%s\nwant the backup's region, account and target", cfg.Source)
	}
	if _, err := r.run("snapshot", "restore", dir, "--config", conf, "--replace", "--rehearsal"); exit.Code(err) != exit.CodeHeld {
		t.Errorf("a rehearsal in place of production's node = %v, want a refusal", err)
	}
	restored := r.start(cfg)
	shipFirstSnapshot(restored)
	r.Served.Served = restored
	r.addKey()
	r.readsEveryKey(restored)

	// The bucket now has two clusters, one after the other.
	r.readsEveryKey(r.start(testutil.Must(r.restore(append(reach, "--no-backup")...))(t)))
}
