package cluster_test

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestNodeOutlivesItsSurroundings: a node goes on when its terminal hangs up and when the reader of its log is gone; SIGHUP makes it read its
// certificate again.
func TestNodeOutlivesItsSurroundings(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	pair, roots := selfSigned(t)
	r.roots = roots
	r.shape = func(p *process) string {
		return strings.Replace(plain(p), "plain_http = true", `tls_cert_file = "cert.pem"`+"\n"+`  tls_key_file = "cert.pem"`, 1)
	}
	p := r.configure()
	copyFile(t, pair, filepath.Join(p.dir, "cert.pem"))
	r.initialize(t, p)
	cmd := exec.Command(p.binary, "server", "--config", p.config)
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.cmd, p.ended = cmd, make(chan struct{})
	go func(ended chan struct{}) {
		_ = cmd.Wait()
		close(ended)
	}(p.ended)
	read := make(chan struct{})
	go func() { // until told to stop
		defer close(read)
		_, _ = io.CopyN(p.log, log, 1<<30)
	}()
	p.await()

	if err := os.WriteFile(filepath.Join(p.dir, "cert.pem"), []byte("half a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	signal := func(s syscall.Signal) {
		t.Helper()
		if err := cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGHUP)
	r.eventually("the log says that the certificate cannot be used", func() bool {
		return strings.Contains(p.log.String(), "SIGHUP: certificates are read again") && strings.Contains(p.log.String(), "the files changed and cannot be used")
	})
	p.await() // with the previous certificate

	_ = log.Close()
	<-read
	signal(syscall.SIGHUP) // the node logs it
	time.Sleep(200 * time.Millisecond)
	p.await()
}

// TestRefusedPIN: a PIN that the HSM has refused is not tried again, since each restart by a service manager would bring the HSM's user closer to
// being locked.
func TestRefusedPIN(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	p := r.configure()
	p.useSoftHSM(t, "refused")
	r.initialize(t, p)
	pin := filepath.Join(p.dir, "pin")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(pin, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a wrong PIN\n")
	if code, text := r.exitCode("server", "--config", p.config); code != 1 || !strings.Contains(text, "PIN not accepted") {
		t.Errorf("the first start ends with %d: %s", code, text)
	}
	for range 3 {
		if code, text := r.exitCode("server", "--config", p.config); code != 3 || !strings.Contains(text, "not presented again") || strings.Contains(text, "wrong PIN\n") {
			t.Errorf("a later start ends with %d: %s", code, text)
		}
	}
	write("1234567890abcdef\n")
	p.start()
	p.await()
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
