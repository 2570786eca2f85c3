package deploy_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/integration/ports"
	"github.com/trentkms/trent/integration/trenttest"
)

// envPackages names the directory with the packages that 'make package' has built. Without it TestDebian is skipped, since it needs root and takes minutes.
const envPackages = "TRENT_PACKAGES"

// envDebian names a directory that debootstrap has filled, which the test copies instead of running debootstrap, which takes most of the time.
const envDebian = "TRENT_DEBIAN"

// debian is a Debian system in a directory, without Go and without running services.
type debian struct {
	t    *testing.T
	root string
	port int // port of the API instead of 7600, since the system shares the machine's network; the ports of health, of the cluster and of the other nodes follow
}

// newDebian makes a minimal system.
func newDebian(t *testing.T) *debian {
	t.Helper()
	return debianFrom(t, os.Getenv(envDebian))
}

// debianFrom copies a system, or makes one if made is empty.
func debianFrom(t *testing.T, made string) *debian {
	t.Helper()
	port, err := ports.Range(3 * 3)
	if err != nil {
		t.Fatal(err)
	}
	d := &debian{t, filepath.Join(t.TempDir(), "root"), port}
	d.bootstrap(made)
	d.mount("proc", "proc", "proc", 0)
	return d
}

func (d *debian) mount(source, path, kind string, flags uintptr) {
	d.t.Helper()
	if err := syscall.Mount(source, d.at(path), kind, flags, ""); err != nil {
		d.t.Fatalf("mount /%s: %v", path, err)
	}
	d.t.Cleanup(func() {
		if err := syscall.Unmount(d.at(path), syscall.MNT_DETACH); err != nil {
			d.t.Errorf("unmount /%s: %v", path, err)
		}
	})
}

// bootstrap installs the system from the machine's own mirror, or copies one.
func (d *debian) bootstrap(made string) {
	d.t.Helper()
	if made != "" {
		if out, err := exec.Command("cp", "-a", made, d.root).CombinedOutput(); err != nil {
			d.t.Fatalf("copy %s: %v\n%s", made, err, out)
		}
		return
	}
	mirror, err := exec.Command("sh", "-c", `apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' | head -n 1`).Output()
	if err != nil || len(mirror) == 0 {
		d.t.Fatalf("the machine's Debian mirror: %q, %v", mirror, err)
	}
	out, err := exec.Command("debootstrap", "--variant=minbase", "bookworm", d.root, strings.TrimSpace(string(mirror))).CombinedOutput()
	if err != nil {
		d.t.Fatalf("debootstrap: %v\n%s", err, out)
	}
}

// at returns a path of the system as the machine sees it.
func (d *debian) at(path string) string { return filepath.Join(d.root, path) }

// run runs a command as root in the system, and returns its standard output.
func (d *debian) run(command string) string {
	d.t.Helper()
	cmd := exec.Command("chroot", d.root, "sh", "-ec", command)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive", "HOME=/root", "LC_ALL=C"}
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s%s", command, err, out, complaints.String())
	}
	return string(out)
}

// settle puts the system's own ports into the node's configuration.
func (d *debian) settle() {
	d.t.Helper()
	d.run(fmt.Sprintf("sed -i 's/:7600/:%d/; s/:7601/:%d/' /etc/trent/node.hcl", d.port, d.port+1))
}

// serve runs the node of this configuration as its unit does until the returned function is called.
func (d *debian) serve(config string, health int) (stop func()) {
	d.t.Helper()
	log := &trenttest.Buffer{}
	cmd := exec.Command("chroot", "--userspec=trent:trent", d.root, "/usr/bin/trent", "server", "--config", config)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	ended := false
	stop = func() {
		if ended {
			return
		}
		ended = true
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			d.t.Errorf("the node: %v\n%s", err, log.String())
		}
	}
	d.t.Cleanup(stop)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
		if resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", health)); err == nil {
			_ = resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return stop
			}
		}
		if time.Now().After(deadline) {
			d.t.Fatalf("the node is not ready\n%s", log.String())
		}
	}
}

// start runs the node of the package's configuration.
func (d *debian) start() (stop func()) {
	d.t.Helper()
	return d.serve("/etc/trent/node.hcl", d.port+1)
}

// grow gives the region a second and a third node, whose directories and configurations are separate, as on other machines. Until then the first node
// runs without a cluster block. grow returns a function that stops all nodes.
func (d *debian) grow(stop func()) func() {
	d.t.Helper()
	began := time.Now()
	d.run(fmt.Sprintf("printf 'cluster {\n  address = \"127.0.0.1:%d\"\n}\n' >> /etc/trent/node.hcl", d.port+2))
	stop()
	all := []func(){d.start()}
	for i := 2; i <= 3; i++ {
		first := d.port + 3*(i-1)
		config := fmt.Sprintf("/etc/trent/node%d.hcl", i)
		d.run(fmt.Sprintf(`install -d -m 700 -o trent -g trent /var/lib/trent%[1]d /var/log/trent%[1]d
sed 's#/trent"#/trent%[1]d"#; s/:%[2]d/:%[3]d/; s/:%[4]d/:%[5]d/; s/:%[6]d/:%[7]d/' /etc/trent/node.hcl > %[8]s
trent operator join-token create | runuser -u trent -- trent operator join --config %[8]s --token-file - --via 127.0.0.1:%[6]d`,
			i, d.port, first, d.port+1, first+1, d.port+2, first+2, config))
		all = append(all, d.serve(config, first+1))
	}
	d.run(`until [ "$(trent operator members | grep -cE ' (leader|voter) ')" = 3 ]; do sleep 0.1; done`)
	d.t.Logf("a second and a third node: %v", time.Since(began).Round(time.Millisecond))
	return func() {
		for _, stop := range all {
			stop()
		}
	}
}

// client runs AWS CLI commands on the machine, with a separate home directory.
func (d *debian) client(env, command string) string {
	d.t.Helper()
	cmd := exec.Command("sh", "-ec", env+`
aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL_KMS" --output text "$@"; }
`+command)
	cmd.Env = append(trenttest.Offline(os.Environ(), trenttest.StartTrap(d.t).URL), "HOME="+d.t.TempDir(), "NO_PROXY=127.0.0.1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

// decrypt opens a ciphertext as printed by the AWS CLI.
func (d *debian) decrypt(env, sealed string) string {
	d.t.Helper()
	return d.client(env, "printf %s '"+sealed+`' | base64 --decode > "$HOME/blob"
aws kms decrypt --ciphertext-blob "fileb://$HOME/blob" --query Plaintext | base64 --decode`)
}

func (d *debian) exists(path string) bool {
	_, err := os.Lstat(d.at(path))
	return err == nil
}

func packageFile(t *testing.T) string {
	t.Helper()
	dir := os.Getenv(envPackages)
	if dir == "" {
		t.Skip("make debian runs it")
	}
	found, err := filepath.Glob(filepath.Join(dir, "trent_*_amd64.deb"))
	if err != nil || len(found) != 1 {
		t.Fatalf("packages for amd64 in %s: %v, %v", dir, found, err)
	}
	return found[0]
}

const (
	install = "apt-get install -y -qq -o Dpkg::Options::=--force-confold /trent.deb"
	encrypt = `aws kms encrypt --key-id "$KEY" --plaintext fileb:///dev/stdin --query CiphertextBlob`
)

// TestDebian takes a system without Go from the package to the first key, through an upgrade, the removal and a new installation, and then upgrades a
// system on which the first release was set up by hand.
func TestDebian(t *testing.T) {
	deb := packageFile(t)
	d := newDebian(t)
	copyFile(t, deb, d.at("trent.deb"))

	began := time.Now()
	step := func(what string) { t.Logf("%v: %s", time.Since(began).Round(time.Millisecond), what) }
	said := d.run(install)
	step("the package is installed")
	if !strings.Contains(said, "trent operator init") {
		t.Errorf("the installation does not say how to go on:\n%s", said)
	}
	d.settle()
	d.run("runuser -u trent -- trent operator init")
	step("the region is made")
	stop := d.start()
	step("the node serves")
	env := d.run("trent operator env --credentials")
	key := d.client(env, "aws kms create-key --query KeyMetadata.KeyId")
	step("there is a key")
	sealed := d.client(env, "KEY="+key+"\nprintf hello | "+encrypt)
	for path, want := range map[string]os.FileMode{"/var/lib/trent": 0o700, "/var/log/trent": 0o700, "/etc/trent/hsm.pin": 0o600} {
		if info, err := os.Stat(d.at(path)); err != nil || info.Mode().Perm() != want || info.Sys().(*syscall.Stat_t).Uid == 0 {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	decrypts := func(when string) {
		t.Helper()
		if got := d.decrypt(d.run("trent operator env --credentials"), sealed); got != "hello" {
			t.Errorf("%s: %q", when, got)
		}
	}

	d.run(install + " --reinstall") // for the package's scripts this is an upgrade: the running node goes on
	decrypts("during the upgrade")
	stop()
	stop = d.start()
	decrypts("after the upgrade")
	stop()

	said = d.run("dpkg --purge trent")
	if !strings.Contains(said, "the region's keys") || d.exists("/usr/bin/trent") || !d.exists("/var/lib/trent/raft") || !d.exists("/etc/trent/hsm.pin") {
		t.Errorf("after the removal: program %t, keys %t, PIN %t\n%s", d.exists("/usr/bin/trent"), d.exists("/var/lib/trent/raft"), d.exists("/etc/trent/hsm.pin"), said)
	}
	d.run(install)
	d.settle()
	stop = d.start()
	decrypts("after the removal and a new installation")
	stop = d.grow(stop)
	decrypts("in a region of three nodes")
	stop()

	d.run("dpkg --purge trent\nrm -rf /var/lib/trent* /var/log/trent* /etc/trent\nuserdel trent")
	root := d.released()
	stop = d.start()
	sealed = d.client(root, "KEY=$(aws kms create-key --query KeyMetadata.KeyId)\nprintf hello | "+encrypt)
	d.run("runuser -u trent -- trent operator snapshot save /var/lib/trent/before.snapshot --config /etc/trent/node.hcl")
	stop()
	d.run("cp /usr/bin/trent /root/trent.before\n" + install)
	stop = d.start()
	decrypts("after the upgrade from the first release")
	stop()

	// The way back of a region whose nodes have all been upgraded, as docs/operations/upgrade.md says.
	d.run(`cp /root/trent.before /usr/bin/trent
runuser -u trent -- trent operator snapshot restore /var/lib/trent/before.snapshot --replace --audit-trail /var/log/trent --config /etc/trent/node.hcl`)
	stop = d.start()
	if got := d.decrypt(root, sealed); got != "hello" {
		t.Errorf("with the first release again: %q", got)
	}
	stop()
}

// released sets up the first release by hand, as its manual said, and returns the environment of its root user.
func (d *debian) released() string {
	d.t.Helper()
	binary, err := trenttest.Released()
	if err != nil {
		d.t.Fatal(err)
	}
	copyFile(d.t, binary, d.at("usr/bin/trent"))
	d.run(`chmod 755 /usr/bin/trent
useradd --system --user-group --home-dir /var/lib/trent --shell /usr/sbin/nologin trent
install -d -m 700 -o trent -g trent /var/lib/trent /var/log/trent /etc/trent
printf 0123456789abcdef > /etc/trent/hsm.pin
cat > /etc/trent/node.hcl <<END
region   = "eu-central-1"
account  = "111122223333"
data_dir = "/var/lib/trent"
hsm "embedded" {
  pin_file = "/etc/trent/hsm.pin"
}
listener "api" {
  address    = "127.0.0.1:7600"
  plain_http = true
}
listener "ops" {
  address = "127.0.0.1:7601"
}
audit {
  dir = "/var/log/trent"
}
END
chown trent:trent /etc/trent/hsm.pin && chmod 600 /etc/trent/hsm.pin`)
	d.settle()
	said := d.run("runuser -u trent -- trent operator init --config /etc/trent/node.hcl")
	keys := regexp.MustCompile(`(?m)^ *(AWS_\w+)=(\S+)$`).FindAllStringSubmatch(said, -1)
	if len(keys) != 2 {
		d.t.Fatalf("the first release's init names %d credentials", len(keys))
	}
	env := "export AWS_DEFAULT_REGION=eu-central-1 AWS_ENDPOINT_URL_KMS=" + fmt.Sprintf("http://127.0.0.1:%d", d.port)
	for _, k := range keys {
		env += fmt.Sprintf(" %s='%s'", k[1], k[2])
	}
	return env
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, b, 0o644); err != nil {
		t.Fatal(err)
	}
}
