package deploy_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/integration/ports"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/server/seal/sealtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// site is the machines of an operator who follows the manual. They share one working directory, which
// stands for copying files between them, and have addresses on loopback.
type site struct {
	t    *testing.T
	work string
	port int // in place of 7600
	env  []string
	// deb is the package, if machines are Debian systems. Otherwise they are directories.
	deb       string
	installed map[string]string // copies of a system, by the apt-get command that it has run
	machines  map[string]*machine
}

func newSite(t *testing.T, deb string) *site {
	t.Helper()
	return &site{
		t: t, work: t.TempDir(), port: testutil.Must(ports.Range(3))(t), deb: deb, installed: map[string]string{}, machines: map[string]*machine{},
		env: append(trenttest.Offline(os.Environ(), trenttest.StartTrap(t).URL), "NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1", "LC_ALL=C"),
	}
}

// machine is a shell on one machine. Its variables last from one command to the next.
type machine struct {
	*site
	name, ip string
	system   *debian // nil for a directory
	root     string
	binary   string // of a directory
}

func (s *site) machine(name, ip string) *machine {
	if s.machines[name] == nil {
		root := testutil.Must(os.MkdirTemp("", name))(s.t) // the path of t.TempDir can be too long for a socket
		s.t.Cleanup(func() { _ = os.RemoveAll(root) })
		s.machines[name] = &machine{site: s, name: name, ip: ip, root: root, binary: testutil.Must(trenttest.Binary())(s.t)}
	}
	return s.machines[name]
}

func (m *machine) at(path string) string { return filepath.Join(m.root, path) }

func (m *machine) write(path, content string) {
	m.t.Helper()
	if err := os.MkdirAll(filepath.Dir(m.at(path)), 0o700); err != nil {
		m.t.Fatal(err)
	}
	if err := os.WriteFile(m.at(path), []byte(content), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// command returns a command in the machine's shell. In a directory there is no user trent, and the
// package's paths are below the directory.
func (m *machine) command(script string) *exec.Cmd {
	state := "./" + m.name + ".variables"
	if m.system == nil {
		script = strings.NewReplacer("runuser -u trent -- ", "", " -o trent", "", "usermod ", "true ", "/etc/trent", m.at("etc/trent")).Replace(script)
	}
	script = fmt.Sprintf("if [ -e %[1]s ]; then . %[1]s; fi\nset -a\n%s\nexport -p > %[1]s", state, script)
	if m.system != nil {
		cmd := exec.Command("chroot", m.root, "sh", "-ec", "cd /root\n"+script) //nolint:gosec // the manual's
		cmd.Env = append(m.env[:len(m.env):len(m.env)], "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root")
		return cmd
	}
	if err := os.MkdirAll(m.at("bin"), 0o700); err != nil {
		m.t.Fatal(err)
	}
	_ = os.Symlink(m.binary, m.at("bin/trent")) // exists from the second command on
	cmd := exec.Command("sh", "-ec", script)    //nolint:gosec // the manual's
	cmd.Dir = m.work
	cmd.Env = append(m.env[:len(m.env):len(m.env)], "PATH="+m.at("bin")+":"+os.Getenv("PATH"), "HOME="+m.root,
		"TRENT_CONFIG="+m.at("etc/trent/node.hcl"), "SOFTHSM2_CONF="+m.at("softhsm2.conf"))
	return cmd
}

// try runs a command and returns its standard output. The error has its standard error.
func (m *machine) try(script, stdin string) (string, error) {
	cmd := m.command(script)
	var complaints strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &complaints
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s$ %s: %w\n%s", m.name, script, err, &complaints)
	}
	return string(out), err
}

func (m *machine) run(script, stdin string) string {
	m.t.Helper()
	return testutil.Must(m.try(script, stdin))(m.t)
}

// install runs the manual's apt-get, or puts the package's files into the directory.
func (m *machine) install(aptGet string) {
	m.t.Helper()
	if m.deb != "" {
		m.installDebian(aptGet)
		return
	}
	m.write("etc/trent/node.hcl", strings.NewReplacer(`"/`, `"`+m.root+"/", ":7600", fmt.Sprint(":", m.port), ":7601", fmt.Sprint(":", m.port+1)).
		Replace(read(m.t, folder(m.t, "package", "node.hcl"))))
	m.write("etc/trent/hsm.pin", "pin-of-"+m.name+"-0123456789")
	if err := softhsm.Configure(m.at("softhsm2.conf"), m.t.TempDir()); err != nil {
		m.t.Fatal(err)
	}
}

// installDebian runs each apt-get once, and copies the result for other machines.
func (m *machine) installDebian(aptGet string) {
	m.t.Helper()
	if made := m.installed[aptGet]; made != "" {
		m.system = debianFrom(m.t, made)
	} else {
		m.system = newDebian(m.t)
		copyFile(m.t, m.deb, m.system.at(filepath.Base(m.deb)))
		m.system.run(aptGet + " -y -qq")
		m.installed[aptGet] = filepath.Join(m.t.TempDir(), "copy")
		if out, err := exec.Command("cp", "-ax", m.system.root, m.installed[aptGet]).CombinedOutput(); err != nil { //nolint:gosec // the test's own
			m.t.Fatalf("cp: %v\n%s", err, out)
		}
	}
	m.root, m.system.port = m.system.root, m.port
	m.system.settle()
	if err := os.Chmod(m.work, 0o700); err != nil { //nolint:gosec // a directory, like root's home
		m.t.Fatal(err)
	}
	m.system.mount(m.work, "root", "", syscall.MS_BIND)
}

// plugTPM gives the machine a TPM, and returns the flags that a directory needs to find it.
func (m *machine) plugTPM() (flags string) {
	m.t.Helper()
	tpm := sealtest.StartTPM(m.t)
	if m.system == nil {
		return " --tpm-device " + tpm.Socket
	}
	if err := os.Link(tpm.Socket, m.at("dev/tpmrm0")); err != nil {
		m.t.Fatal(err)
	}
	m.system.run("chown root:tss /dev/tpmrm0 && chmod 660 /dev/tpmrm0") // as udev does
	return ""
}

// start stands for systemctl: it runs the node, and waits until it is ready.
func (m *machine) start() (stop func()) {
	m.t.Helper()
	server := "trent server --config /etc/trent/node.hcl"
	if m.system != nil {
		server = "env -C / HOME=/var/lib/trent setpriv --reuid trent --regid trent --init-groups --pdeathsig keep " + server
	}
	log := &trenttest.Buffer{}
	cmd := m.command("exec " + server)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	stop = func() {
		if cmd.ProcessState != nil {
			return
		}
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its uploads
		_ = cmd.Wait()
		if m.t.Failed() {
			m.t.Logf("log of %s:\n%s", m.name, log)
		}
	}
	m.t.Cleanup(stop)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // no proxy
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		if resp, err := client.Get(fmt.Sprintf("http://%s:%d/readyz", m.ip, m.port+1)); err == nil {
			_ = resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return stop
			}
		}
	}
	m.t.Fatalf("%s is not ready after a minute", m.name)
	return nil
}

// await repeats a command until its output satisfies ok.
func (m *machine) await(script string, ok func(out string) bool) {
	m.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(500 * time.Millisecond) {
		out := m.run(script, "")
		if ok(out) {
			return
		}
		if time.Now().After(deadline) {
			m.t.Fatalf("%s$ %s does not print what is expected, but\n%s", m.name, script, out)
		}
	}
}
