package operatorcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// prunedRegion ships to a directory, and has a ciphertext of each of its keys.
type prunedRegion struct {
	*clitest.Served
	target      string
	ciphertexts [][]byte
}

// pruningAtOnce is Command with a retention period of a millisecond, unless the flag is given.
func pruningAtOnce() *cobra.Command {
	cmd := Command()
	prune, _, _ := cmd.Find([]string{"backup", "prune"})
	*prune.Flags().Lookup("retention").Value.(*retentionFlag) = retentionFlag(time.Millisecond)
	return cmd
}

func newPrunedRegion(t *testing.T) *prunedRegion {
	f := nodetest.Config(t)
	f.Backup = &config.Backup{
		Interval: time.Hour, VerifyEvery: time.Hour, Directory: t.TempDir(), Keep: 2,
		Continuous: true, SpoolSize: 1 << 20, Target: t.TempDir(),
	}
	s := &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{pruningAtOnce}}
	s.Node.Work()
	return &prunedRegion{Served: s, target: f.Backup.Target}
}

// run uses the operator API, as from another machine.
func (r *prunedRegion) run(args ...string) (string, error) {
	return r.Trent(r.ID, r.Secret, append([]string{"operator", "backup"}, args...)...)
}

func (r *prunedRegion) must(want string, args ...string) {
	r.T.Helper()
	if out, err := r.run(args...); err != nil || !strings.Contains(out, want) {
		r.T.Fatalf("backup %q = %q, %v; want %q", args, out, err, want)
	}
}

// keeps runs a command that must delete nothing.
func (r *prunedRegion) keeps(code int, want string, args ...string) {
	r.T.Helper()
	before := testutil.Must(filepath.Glob(r.target + "/[^.]*.s*t"))(r.T)
	out, err := r.run(args...)
	if (err == nil) != (code == 0) || err != nil && exit.Code(err) != code || !strings.Contains(fmt.Sprint(out, err), want) {
		r.T.Errorf("backup %q = %q, %v; want the exit code %d and %q", args, out, err, code, want)
	}
	for _, path := range before {
		if _, err := os.Stat(path); err != nil {
			r.T.Errorf("after backup %q: %v, want nothing deleted", args, err)
		}
	}
}

// addKey makes a key and a ciphertext, and has them shipped and verified.
func (r *prunedRegion) addKey() {
	t := r.T
	id := testutil.Must(r.KMS().CreateKey(t.Context(), nil))(t).KeyMetadata.KeyId
	sealed := testutil.Must(r.KMS().Encrypt(t.Context(), &kms.EncryptInput{KeyId: id, Plaintext: []byte("text")}))(t)
	r.ciphertexts = append(r.ciphertexts, sealed.CiphertextBlob)
	r.must("restorable up to", "verify")
}

// addGeneration begins a generation that has a key in its segments only.
func (r *prunedRegion) addGeneration(name string) {
	t := r.T
	from := testutil.Must(operator.SaveSnapshot.Open(t.Context(), &admin.Flags{}, operator.None{}))(t)
	defer func() { _ = from.Close() }()
	write := func(to *os.File) error { return testutil.ErrOf(io.Copy(to, from)) }
	if err := durable.Create(filepath.Join(r.target, name), write); err != nil {
		t.Fatal(err)
	}
	saved := r.Node.Service().Now()
	nodetest.Wait(t, "the snapshot is older than the period", func() bool { return r.Node.Service().Now().Sub(saved) > time.Millisecond })
	r.addKey()
}

// pruneByHand does what the manual advises those who ship by a command.
func (r *prunedRegion) pruneByHand() {
	t := r.T
	doomed := testutil.Must(filepath.Glob(r.target + "/[^.]*.snapshot"))(t)
	r.addGeneration("kept.snapshot")
	if err := r.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	kept := filepath.Join(r.target, "kept.snapshot")
	out := testutil.Must(r.Trent("", "", "operator", "snapshot", "verify", kept, "--socket", r.File.AdminSocket))(t)
	var index uint64
	testutil.Must(fmt.Sscanf(out, "ok: decrypted and intact, index %d", &index))(t)
	for _, path := range testutil.Must(filepath.Glob(r.target + "/[^.]*.segment"))(t) {
		last := strings.Split(filepath.Base(path), ".")[2]
		if testutil.Must(strconv.ParseUint(last, 10, 64))(t) < index {
			doomed = append(doomed, path)
		}
	}
	for _, path := range doomed {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}

// readsEveryKey restores the region from its target, and decrypts with every key.
func (r *prunedRegion) readsEveryKey() {
	t := r.T
	r.Stop()
	options := restore.Options{File: r.target, Replace: true, AcceptRevival: true, RecoveryKeys: noRecoveryKeys}
	testutil.Must(options.Run(t.Context(), r.File))(t)
	n := nodetest.Open(t, r.File, false)
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.Served.Served = nodetest.ServeNode(t, r.File, n, r.ID, r.Secret)
	n.Work()
	for i, blob := range r.ciphertexts {
		if _, err := r.KMS().Decrypt(t.Context(), &kms.DecryptInput{CiphertextBlob: blob}); err != nil {
			t.Fatalf("Decrypt with key %d after a restore = %v, want the plaintext", i, err)
		}
	}
}

// TestPruneAndRemoveCluster follows the manual's steps that delete, and reads every key after each.
func TestPruneAndRemoveCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector")
	}
	r := newPrunedRegion(t)
	r.addKey()
	r.addGeneration("second.snapshot")
	r.addGeneration("third.snapshot")
	r.keeps(exit.CodeUsage, "number of days", "prune", r.target, "--retention", "45m")
	r.keeps(0, "Nothing to delete", "prune", r.target, "--retention", "45d")
	r.keeps(0, "Would delete 2 snapshots", "prune", r.target, "--dry-run")
	r.keeps(1, "lacks the snapshot", "prune", t.TempDir())
	r.must("reaches back to third.snapshot", "prune", r.target)
	r.keeps(0, "Nothing to delete", "prune", r.target)
	old := r.Node.Cluster().State().Region().ClusterID
	r.keeps(1, "the one that runs", "remove-cluster", old, r.target, "--yes")
	r.Stop()
	r.keeps(1, "unless a running node", "prune", r.target)
	var audit []byte
	for _, path := range testutil.Must(filepath.Glob(filepath.Join(r.File.Audit.Dir, "*.jsonl")))(t) {
		audit = append(audit, testutil.Must(os.ReadFile(path))(t)...)
	}
	if !regexp.MustCompile(`"PruneBackup".*third\.snapshot`).Match(audit) {
		t.Error("the audit log has no PruneBackup that names the oldest snapshot that stays")
	}
	r.readsEveryKey()

	r.addKey()
	r.must("the files of cluster "+old, "prune", r.target)
	r.keeps(exit.CodeHeld, "are lost", "remove-cluster", old, r.target)
	r.keeps(0, "Would delete 1 snapshot", "remove-cluster", old, r.target, "--yes", "--dry-run")
	r.must("Deleted 1 snapshot", "remove-cluster", old, r.target, "--yes")
	r.readsEveryKey()

	r.addKey()
	r.pruneByHand()
	r.readsEveryKey()
}

func TestPruneDoubtsTheNodesTime(t *testing.T) {
	t.Parallel()
	liar := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(operator.PruneBasis{Now: time.Now().AddDate(1, 0, 0)})
	}))
	socket := filepath.Join(t.TempDir(), "s")
	_ = liar.Listener.Close()
	liar.Listener = testutil.Must(new(net.ListenConfig).Listen(t.Context(), "unix", socket))(t)
	liar.Start()
	defer liar.Close()
	if _, err := (askedNode{&admin.Flags{Socket: socket}}).PruneBasis(t.Context(), ""); exit.Code(err) != exit.CodeHeld {
		t.Errorf("PruneBasis of a node that is a year ahead = %v, want a refusal", err)
	}
}

// TestManualExpiresOnlyOldVersions: a restore reads current versions only, so after the manual's
// rule a bucket is like the directory of TestPruneAndRemoveCluster. No other rule may come back.
func TestManualExpiresOnlyOldVersions(t *testing.T) {
	t.Parallel()
	page := testutil.Must(os.ReadFile("../../../docs/operations/backup.md"))(t)
	blocks := regexp.MustCompile("(?s)```json\n(.*?)```").FindAllSubmatch(page, -1)
	blocks = slices.DeleteFunc(blocks, func(b [][]byte) bool { return !bytes.Contains(b[1], []byte(`"Rules"`)) })
	if len(blocks) == 0 {
		t.Fatal("the manual has no lifecycle rule")
	}
	for _, block := range blocks {
		var lifecycle struct {
			Rules []struct {
				ID, Status                  string
				Filter                      struct{ Prefix string }
				NoncurrentVersionExpiration struct{ NoncurrentDays int }
				Expiration                  struct{ ExpiredObjectDeleteMarker bool }
			}
		}
		d := json.NewDecoder(bytes.NewReader(block[1]))
		d.DisallowUnknownFields()
		if err := d.Decode(&lifecycle); err != nil {
			t.Errorf("the manual's lifecycle rule: %v, want one that leaves current versions alone", err)
		}
	}
}
