package operatorcmd

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// keyedRegion is a region with a recovery key, and a ciphertext of each of its keys.
type keyedRegion struct {
	*clitest.Served
	operator, operatorSecret string
	// recovery are the flags that give the recovery key.
	recovery    []string
	ciphertexts [][]byte
}

func newKeyedRegion(t *testing.T, f *config.File) *keyedRegion {
	if testing.Short() {
		t.Skip("generates a recovery key, and opens tokens again and again")
	}
	r := &keyedRegion{Served: &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{Command}}}
	r.operator, r.operatorSecret = r.Operator("ann")
	r.recovery = r.newRecoveryKey()
	r.must("recovery-key", "register", r.recovery[1]+".pub")
	r.addKey()
	return r
}

// newRecoveryKey returns the flags that give a new recovery key.
func (r *keyedRegion) newRecoveryKey() []string {
	dir := r.T.TempDir()
	key, passphrase := filepath.Join(dir, "key"), filepath.Join(dir, "passphrase")
	r.ok(os.WriteFile(passphrase, []byte("a long passphrase"), 0o600))
	r.must("recovery-key", "generate", key, "--passphrase-file", passphrase)
	return []string{"--recovery-key", key, "--passphrase-file", passphrase}
}

func (r *keyedRegion) ok(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func (r *keyedRegion) run(args ...string) (string, error) {
	return r.Trent(r.operator, r.operatorSecret, append([]string{"operator"}, args...)...)
}

func (r *keyedRegion) must(args ...string) string {
	r.T.Helper()
	out, err := r.run(args...)
	if err != nil {
		r.T.Fatalf("trent operator %v = %v: %s", args, err, out)
	}
	return out
}

func (r *keyedRegion) addKey() {
	t := r.T
	key := testutil.Must(r.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	out := testutil.Must(r.KMS().Encrypt(t.Context(), &kms.EncryptInput{KeyId: key, Plaintext: []byte("text")}))(t)
	r.ciphertexts = append(r.ciphertexts, out.CiphertextBlob)
}

// start serves a node of the region.
func (r *keyedRegion) start(f *config.File) *nodetest.Served {
	return nodetest.ServeNode(r.T, f, nodetest.Open(r.T, f, false), r.ID, r.Secret)
}

// readsEveryKey fails unless a node decrypts all ciphertexts. It stops the node.
func (r *keyedRegion) readsEveryKey(s *nodetest.Served) {
	r.T.Helper()
	defer s.Stop()
	for i, blob := range r.ciphertexts {
		if out, err := s.KMS().Decrypt(r.T.Context(), &kms.DecryptInput{CiphertextBlob: blob}); err != nil || string(out.Plaintext) != "text" {
			r.T.Errorf("Decrypt(under key %d of %d) = %v, want the plaintext", i+1, len(r.ciphertexts), err)
		}
	}
}

// restore restores with the recovery key on a new machine, and returns its configuration.
func (r *keyedRegion) restore(args ...string) (*config.File, error) {
	f, conf := nodetest.Config(r.T), filepath.Join(r.T.TempDir(), "node.hcl")
	writeNodeConfig(r.T, conf, f)
	all := append([]string{"snapshot", "restore", "--config", conf, "--accept-restoring-deleted-keys"}, r.recovery...)
	_, err := r.run(append(all, args...)...)
	return f, err
}

// refusal is restore without the recovery key, which is slow to open, for what is refused before a
// file is decrypted.
func (r *keyedRegion) refusal(args ...string) error {
	keyless := *r
	keyless.recovery = nil
	return testutil.ErrOf(keyless.restore(args...))
}

// copyingTo returns a backup block as release 0.3.0 had it.
func copyingTo(t *testing.T, target string) *config.Backup {
	return &config.Backup{
		Interval: time.Hour, Directory: t.TempDir(), Keep: 2, Continuous: true, SpoolSize: 1 << 20,
		Command: []string{"cp", "-t", target},
	}
}

// shipFirstSnapshot starts a node's work, and waits until its segments have a snapshot to follow.
func shipFirstSnapshot(s *nodetest.Served) {
	s.Node.Work()
	nodetest.Wait(s.T, "the first snapshot is shipped", func() bool {
		return testutil.ErrOf(os.Stat(filepath.Join(s.File.DataDir, "snapshot-shipped"))) == nil
	})
}
