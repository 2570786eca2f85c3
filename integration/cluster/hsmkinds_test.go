package cluster_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
)

// TestRestoreIntoAnotherKindOfHSM takes a region from SoftHSM2 to the embedded HSM and back, with the
// commands. Package region has the whole matrix.
func TestRestoreIntoAnotherKindOfHSM(t *testing.T) {
	t.Parallel()
	r := solo(t, func(p *process) { p.useSoftHSM(t, "first") })
	first, dir := r.nodes[0], t.TempDir()
	key, passphrase := filepath.Join(dir, "recovery.key"), filepath.Join(dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("correct horse battery\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.must("operator", "recovery-key", "generate", key, "--passphrase-file", passphrase)
	r.must("operator", "recovery-key", "register", key+".pub", "--config", first.config)
	inv := r.makeKeys(t, first, 3)
	// move saves a snapshot, ends its node, and returns the command that restores it on another.
	move := func(from, to *process) []string {
		file := filepath.Join(t.TempDir(), "region.snapshot")
		r.must("operator", "snapshot", "save", file, "--config", from.config)
		from.kill()
		return []string{"operator", "snapshot", "restore", file, "--config", to.config, "--recovery-key", key, "--passphrase-file", passphrase, "--accept-restoring-deleted-keys"}
	}

	embedded := r.configure()
	r.must(move(first, embedded)...)
	embedded.start()
	embedded.await()
	r.same(t, embedded, inv)

	made, err := r.client(embedded, 5).CreateKey(ctx(t), &kms.CreateKeyInput{KeySpec: "ML_DSA_44", KeyUsage: types.KeyUsageTypeSignVerify})
	if err != nil {
		t.Fatal(err)
	}
	token := r.configure()
	token.useSoftHSM(t, "second")
	restore := move(embedded, token)
	for _, args := range [][]string{append(slices.Clone(restore), "--dry-run"), restore} {
		if code, text := r.exitCode(args...); code == 0 || !strings.Contains(text, *made.KeyMetadata.KeyId) {
			t.Fatalf("trent %v ends with %d and says %q, want a refusal that names the ML-DSA key", args, code, text)
		}
	}
	r.must(append(restore, "--accept-unusable-keys")...)
	token.start()
	token.await()
	for id, what := range inv.sealed {
		if err := r.opensOld(r.client(token, 5), id, inv.objects["key "+id], what); err != nil {
			t.Errorf("key %s, back in SoftHSM2: %v", id, err)
		}
	}
}
