// Package sealtest runs swtpm, a TPM 2.0 emulator, for tests.
package sealtest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TPM is one machine's TPM.
type TPM struct {
	// Socket is where it listens, as device of a seal block.
	Socket string

	t   testing.TB
	dir string
	cmd *exec.Cmd
}

// StartTPM starts a new TPM that runs until the test ends.
func StartTPM(t testing.TB) *TPM {
	t.Helper()
	dir, err := os.MkdirTemp("", "tpm") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	p := &TPM{Socket: filepath.Join(dir, "socket"), t: t, dir: dir}
	t.Cleanup(func() {
		p.Stop()
		_ = os.RemoveAll(dir)
	})
	p.Start()
	return p
}

// Start powers the TPM on: it has its seeds, and its PCRs begin anew.
func (p *TPM) Start() {
	p.t.Helper()
	p.cmd = exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+p.dir, "--flags", "not-need-init,startup-clear", //nolint:gosec // a test's paths
		"--server", "type=unixio,path="+p.Socket, "--ctrl", "type=unixio,path="+p.Socket+".ctrl")
	if err := p.cmd.Start(); err != nil {
		p.cmd = nil
		p.t.Fatalf("swtpm: %v; run make tools", err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(2 * time.Millisecond) {
		conn, err := net.Dial("unix", p.Socket)
		if err == nil {
			_ = conn.Close()
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("swtpm does not listen: %v", err)
		}
	}
}

// Stop cuts the power.
func (p *TPM) Stop() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
		_ = os.Remove(p.Socket)
		p.cmd = nil
	}
}

// TCTI names the TPM to programs that use the TPM2 Software Stack.
func (p *TPM) TCTI() string { return "swtpm:path=" + p.Socket }

// Try runs a program of tpm2-tools on the TPM, in a directory of its own.
func (p *TPM) Try(program string, args ...string) (string, error) {
	cmd := exec.CommandContext(p.t.Context(), program, args...) //nolint:gosec // a test's arguments
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "TPM2TOOLS_TCTI="+p.TCTI())
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Run is Try for a program that has to succeed.
func (p *TPM) Run(program string, args ...string) string {
	p.t.Helper()
	out, err := p.Try(program, args...)
	if err != nil {
		p.t.Fatalf("%s %v: %v\n%s", program, args, err, out)
	}
	return out
}
