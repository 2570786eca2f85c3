package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/server/seal/sealtest"
)

var hsmBlock = regexp.MustCompile(`(?s)hsm "embedded" \{\n.*?\n\}\n`)

// protect puts a PIN's source or a seal block into the node's hsm block.
func (p *process) protect(t *testing.T, setting string) {
	t.Helper()
	p.edit(t, func(text string) string {
		return hsmBlock.ReplaceAllLiteralString(text, "hsm \"embedded\" {\n  "+setting+"\n}\n")
	})
}

func tpmSeal(tpm *sealtest.TPM, more string) string {
	return fmt.Sprintf("seal \"tpm\" {\n    device = %q\n    %s\n  }", tpm.Socket, more)
}

func (p *process) write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// says runs a command with the node's configuration, and checks its exit code and what it prints.
func (p *process) says(t *testing.T, command string, code int, want string) {
	t.Helper()
	cmd := exec.CommandContext(ctx(t), p.binary, append(strings.Fields(command), "--config", p.config)...)
	cmd.Env = append(os.Environ(), "SOFTHSM2_CONF="+p.region.softHSMConf())
	out, _ := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != code || !strings.Contains(string(out), want) {
		t.Fatalf("trent %s ends with %d and says\n%s\nwant %d and %q", command, got, out, code, want)
	}
}

func (p *process) crashAndStart() {
	p.kill()
	p.start()
	p.await()
}

// TestSealedNode follows a sole node with a TPM through everything that can happen to its seal.
func TestSealedNode(t *testing.T) {
	t.Parallel()
	r, tpm := emptyRegion(t), sealtest.StartTPM(t)
	p := r.configure()
	p.protect(t, tpmSeal(tpm, `probe_every = "1s"`))
	key, passphrase := filepath.Join(r.dir, "recovery.key"), p.write(t, "passphrase", "correct horse battery\n")
	r.must("operator", "recovery-key", "generate", key, "--passphrase-file", passphrase)
	p.says(t, "operator check", 0, "valid")
	credentials := filepath.Join(p.dir, "root.json")
	p.says(t, "operator init --credentials-file "+credentials+" --recovery-key "+key+".pub", 0, "")
	root, err := os.ReadFile(credentials)
	found := regexp.MustCompile(`"accessKeyId":"(.*?)","secretAccessKey":"(.*?)","recoveryKey":"recovery-`).FindSubmatch(root)
	if found == nil {
		t.Fatalf("operator init wrote no credentials with a recovery key: %v", err)
	}
	r.key, r.secret = string(found[1]), string(found[2])
	p.crashAndStart()
	inv := r.makeKeys(t, p, 3)
	p.says(t, "operator nodes", 0, "sealed (tpm)")
	p.says(t, "operator check", 0, "valid")
	snapshot := filepath.Join(r.dir, "region.snapshot")
	p.says(t, "operator snapshot save "+snapshot, 0, "")

	// The TPM is cleared under the running node, which warns and is sealed anew.
	tpm.Run("tpm2_clear")
	r.eventually("the node warns", func() bool {
		return strings.Contains(string(r.must("operator", "nodes", "--config", p.config)), "seal: a restart may fail")
	})
	p.says(t, "operator status", 0, "seal_fails")
	p.says(t, "operator check", 2, "it was cleared")
	p.protect(t, tpmSeal(tpm, "pcrs = [7]"))
	p.says(t, "operator check", 2, "the configuration says [7]")
	p.says(t, "operator seal change", 0, "--destroy-old")
	if status := string(r.must("operator", "status", "--config", p.config)); strings.Contains(status, "seal_fails") {
		t.Errorf("operator status says\n%s\nwant no trouble with the new seal", status)
	}
	p.crashAndStart()
	p.kill()

	// Its disk does not start in another machine, nor after a change of the firmware.
	thief := r.configure()
	if out, err := exec.Command("cp", "-a", filepath.Join(p.dir, "data"), thief.dir).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	thief.protect(t, tpmSeal(sealtest.StartTPM(t), "pcrs = [7]"))
	thief.says(t, "server", 3, "another TPM")
	tpm.Run("tpm2_pcrextend", "7:sha256="+strings.Repeat("ab", 32))
	p.says(t, "server", 3, "PCRs [7] have changed")

	// The recovery key brings it back: from its own disk, and from a snapshot on a new machine.
	withKey := " --recovery-key " + key + " --passphrase-file " + passphrase
	p.says(t, "operator seal recover"+withKey, 0, "token.replaced-")
	p.crashAndStart()
	r.same(t, p, inv)
	if _, err := r.run(strings.Fields("operator seal recover --config " + p.config + withKey)...); err == nil {
		t.Error("operator seal recover replaced the token of a running node, want a refusal")
	}
	p.kill()
	if err := os.Remove(filepath.Join(p.dir, "data", "hsm", "token")); err != nil {
		t.Fatal(err)
	}
	p.says(t, "operator check", 2, "is missing")
	p.says(t, "operator seal recover"+withKey, 0, "there was none")
	fresh := r.configure()
	fresh.protect(t, tpmSeal(sealtest.StartTPM(t), ""))
	fresh.says(t, "operator snapshot restore "+snapshot+" --accept-restoring-deleted-keys"+withKey, 0, "")
	fresh.crashAndStart()
	r.same(t, fresh, inv)

	unprepared := r.configure()
	unprepared.protect(t, tpmSeal(tpm, ""))
	unprepared.says(t, "operator init", 0, "the region has no recovery key")
}

// TestChangingSeals takes a token through every kind of PIN and seal, stopped and running.
func TestChangingSeals(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", t.TempDir())
	r := solo(t, func(*process) {})
	r.makeToken(t, "seal")
	p := r.nodes[0]
	inv := r.makeKeys(t, p, 1)
	second := p.write(t, "second", "the second PIN\n")
	p.protect(t, `pin_file = "second"`)
	p.says(t, "operator check", 2, "wrong PIN")
	p.kill() // before the change
	p.says(t, "operator seal change", 1, "--old-pin-file")
	for range 2 { // again, as after a crash at its end
		p.says(t, "operator seal change --old-pin-file "+filepath.Join(p.dir, "pin"), 0, "Old copies")
	}

	copyFile(t, second, filepath.Join(os.Getenv("CREDENTIALS_DIRECTORY"), "credential"))
	p.protect(t, `pin_file = "$CREDENTIALS_DIRECTORY/credential"`)
	p.crashAndStart()
	token := func(pin string) string {
		return fmt.Sprintf("seal \"pkcs11\" {\n    module = %q\n    token = \"seal\"\n    pin_file = %q\n  }", softHSMModule(t), pin)
	}
	p.protect(t, token("pin"))
	p.says(t, "operator seal change", 0, "the region has no recovery key")
	p.crashAndStart()
	p.says(t, "operator nodes", 0, "sealed (pkcs11)")
	p.kill()

	// However often it is checked, the token sees one wrong PIN.
	p.protect(t, token("second"))
	p.says(t, "operator check", 2, "PIN not accepted")
	p.says(t, "operator check", 2, "not presented again")
	p.protect(t, token(p.write(t, "third", "another wrong PIN")))
	p.says(t, "operator check", 0, "NOT TESTED")

	p.protect(t, token("pin"))
	old := filepath.Join(p.dir, "old.hcl")
	copyFile(t, p.config, old)
	p.protect(t, fmt.Sprintf("seal \"command\" {\n    command = [\"cat\", %q]\n  }", second))
	p.says(t, "server", 3, "it has a pkcs11 seal")
	p.says(t, "operator seal change --old-config "+old, 0, "sealed (command)")
	p.crashAndStart()
	r.same(t, p, inv)

	// A node with a PKCS#11 HSM is checked too.
	other := r.configure()
	other.useSoftHSM(t, "hsm")
	other.says(t, "operator check", 0, "valid")
	other.write(t, "pin", "a wrong PIN")
	other.says(t, "operator check", 2, "PIN not accepted")
}

// TestReleasedRegionMovesToTPMs upgrades a region of release 0.2.0 and seals node after node, under
// load. Then one node gets a new mainboard.
func TestReleasedRegionMovesToTPMs(t *testing.T) {
	t.Parallel()
	old, err := trenttest.Release(trenttest.SecondRelease)
	if errors.Is(err, trenttest.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	by := today(t)
	now := by.binary
	by.binary = old
	b := newBalanced(t, by)
	l := b.startLoad(t, 2)
	quiet := l.quiet(t)
	b.binary = now
	tpms := map[*process]*sealtest.TPM{}
	for _, p := range b.nodes {
		p.binary, tpms[p] = now, sealtest.StartTPM(t)
		b.restart(t, p)
		p.protect(t, tpmSeal(tpms[p], ""))
		p.says(t, "operator seal change", 0, "sealed (tpm)")
		if err := os.Remove(filepath.Join(p.dir, "pin")); err != nil {
			t.Fatal(err)
		}
	}
	last := b.nodes[2]
	b.restart(t, last)
	quiet()
	l.stop()
	t.Logf("%d calls, %d of them took more than one attempt", l.calls.Load(), l.retried.Load())
	l.reread(t)
	if nodes := string(b.must("operator", "nodes", "--config", last.config)); strings.Count(nodes, "sealed (tpm)") != 3 {
		t.Errorf("operator nodes says\n%s\nwant three sealed nodes", nodes)
	}

	last.kill()
	tpms[last].Run("tpm2_clear")
	last.says(t, "server", 3, "it was cleared")
	b.hsm = func(*process) string { return "hsm \"embedded\" {\n  " + tpmSeal(tpms[last], "") + "\n}\n" }
	b.eventually("the node is removed", func() bool {
		_, err := b.run("operator", "remove", last.id, "--config", b.nodes[0].config)
		return err == nil
	})
	b.join(b.nodes[0])
	b.awaitVoters(3)
}
