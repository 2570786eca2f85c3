package cluster_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/seal/sealtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// ceremony is the directory of a recovery key of which three of five custodians are needed.
type ceremony string

var custodians = []string{"ann", "bob", "cem", "dia", "eli"}

func (r *regionOf) holdCeremony(t *testing.T, name string) ceremony {
	t.Helper()
	dir := filepath.Join(r.dir, name)
	args := []string{"operator", "recovery-key", "ceremony", dir, "--threshold", "3"}
	for _, who := range custodians {
		identity := dir + "-" + who + ".key"
		testutil.Must(exec.CommandContext(ctx(t), "age-keygen", "-o", identity).Output())(t)
		recipient := testutil.Must(exec.CommandContext(ctx(t), "age-keygen", "-y", identity).Output())(t)
		args = append(args, "--custodian", who+"="+strings.TrimSpace(string(recipient)))
	}
	r.must(args...)
	return ceremony(dir)
}

// shares returns the flags for some custodians' shares, by their numbers.
func (c ceremony) shares(numbers ...int) (flags string) {
	for _, n := range numbers {
		flags += fmt.Sprintf(" --share %s/share-%d-%s.age --identity %[1]s-%[3]s.key", c, n, custodians[n-1])
	}
	return flags
}

// offline runs a command that needs no node, and checks what it prints or fails with.
func (r *regionOf) offline(t *testing.T, command string, ok bool, want string) {
	t.Helper()
	out, err := r.run(strings.Fields("operator recovery-key " + command)...)
	if got := fmt.Sprint(string(out), err); (err == nil) != ok || !strings.Contains(got, want) {
		t.Fatalf("recovery-key %s says %s\nwant success: %t, and %q", command, got, ok, want)
	}
}

// TestCustodiansRestoreASealedRegion: three of five custodians restore a sealed region on new
// machines, and two cannot. Then a custodian leaves.
func TestCustodiansRestoreASealedRegion(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	tpms := map[*process]*sealtest.TPM{}
	r.hsm = func(p *process) string {
		tpms[p] = sealtest.StartTPM(t)
		return "hsm \"embedded\" {\n  " + tpmSeal(tpms[p], "") + "\n}\n"
	}
	first, target := r.holdCeremony(t, "first"), t.TempDir()
	verify := fmt.Sprintf("verify-share %s/share-2-bob.age --identity %[1]s-bob.key --record ", first)
	r.offline(t, verify+string(first)+"/record.txt", true, "as in the record")
	lost := r.configure()
	lost.edit(t, func(text string) string {
		return text + fmt.Sprintf("backup {\n  every = \"1h\"\n  directory = \"snapshots\"\n  continuous = true\n  command = [\"cp\", \"-t\", %q]\n}\n", target)
	})
	var made struct{ AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal(r.must("operator", "init", "--format", "json", "--recovery-key", string(first), "--config", lost.config), &made); err != nil {
		t.Fatal(err)
	}
	r.key, r.secret = made.AccessKeyID, made.SecretAccessKey
	lost.crashAndStart()
	inv := r.makeKeys(t, lost, 3)
	old := filepath.Join(r.dir, "old.snapshot")
	lost.says(t, "operator snapshot save "+old, 0, "")
	r.offline(t, "rehearse "+old+first.shares(1, 2, 3), true, "with 3 keys")
	r.eventually("the backup is shipped", func() bool {
		_, err := os.Stat(filepath.Join(lost.dir, "data", "snapshot-shipped"))
		return err == nil
	})
	lost.kill()

	p := r.configure()
	restore := "operator snapshot restore " + old + " --accept-restoring-deleted-keys"
	p.says(t, restore+first.shares(2, 5), 1, "too few shares")
	p.says(t, "operator snapshot restore "+target+" --accept-restoring-deleted-keys --dry-run"+first.shares(1, 3, 4), 0, "")
	p.says(t, restore+first.shares(5, 2, 4), 0, "")
	p.crashAndStart()
	r.same(t, p, inv)
	p.kill()
	tpms[p].Run("tpm2_clear")
	p.says(t, "operator seal recover"+first.shares(1, 4), 1, "too few shares")
	p.says(t, "operator seal recover"+first.shares(1, 4, 5), 0, "has a new token")
	p.crashAndStart()
	r.same(t, r.join(p), inv)

	second := r.holdCeremony(t, "second")
	r.offline(t, verify+string(second)+"/record.txt", false, "wrong share")
	p.says(t, "operator recovery-key replace "+string(second), 3, "--yes")
	p.says(t, "operator recovery-key replace --yes "+string(second), 0, "can still decrypt earlier snapshots")
	current := filepath.Join(r.dir, "current.snapshot")
	p.says(t, "operator snapshot save "+current, 0, "")
	r.offline(t, "rehearse "+current+first.shares(1, 2, 3), false, "cannot decrypt the snapshot")
	p.says(t, "operator snapshot verify "+current+first.shares(1)+second.shares(2, 3), 1, "mixed shares")
	p.says(t, "operator snapshot verify "+current+second.shares(1, 2, 3), 0, "decrypted and intact")
	r.same(t, p, inv)
}
