package cluster_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/integration/trenttest"
)

// withHealth is the shape of a plain node that also serves its health.
func withHealth(p *process) string {
	p.ops = free(p.region.t)
	return plain(p) + "\nlistener \"ops\" {\n  address = \"" + p.ops + "\"\n}\n"
}

// moveTo changes the cluster address and the seeds of a stopped node.
func (p *process) moveTo(host string, seeds ...string) {
	p.region.t.Helper()
	text, err := os.ReadFile(p.config)
	if err != nil {
		p.region.t.Fatal(err)
	}
	_, port, _ := strings.Cut(free(p.region.t), ":")
	old := p.clusterA
	p.clusterA = host + ":" + port
	changed := strings.Replace(string(text), "\""+old+"\"", "\""+p.clusterA+"\"", 1)
	if len(seeds) > 0 {
		changed = strings.Replace(changed, "cluster {", "cluster {\n  seeds = [\""+strings.Join(seeds, "\", \"")+"\"]", 1)
	}
	if err := os.WriteFile(p.config, []byte(changed), 0o600); err != nil {
		p.region.t.Fatal(err)
	}
}

// readiness returns what the node's /readyz says, "" if it does not answer.
func (p *process) readiness() (status int, text string) {
	client := http.Client{Timeout: 3 * time.Second}
	resp, err := client.Get("http://" + p.ops + "/readyz")
	if err != nil {
		return 0, ""
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(b)
}

// TestMachinesMove: one machine of a region gets another address, all get others, and a data directory is copied.
func TestMachinesMove(t *testing.T) {
	t.Parallel()
	r := newRegionOf(t, withHealth, nil)
	made, err := r.client(r.nodes[0], 5).CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	serves := func(p *process) {
		t.Helper()
		p.await()
		if _, err := r.client(p, 5).DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: made.KeyMetadata.KeyId}); err != nil {
			t.Errorf("%s: %v", p.name, err)
		}
	}

	// One machine is stopped and started, and has another address.
	last := r.nodes[2]
	last.kill()
	last.moveTo("127.0.0.2")
	last.start()
	serves(last)

	// A copy of a data directory does not run at the same time as the original, and says why.
	twin := &process{region: r, name: "copy", binary: r.binary, dir: filepath.Join(r.dir, "copy"), log: &trenttest.Buffer{}, clusterA: last.clusterA, api: free(t), ops: free(t)}
	last.kill()
	if out, err := exec.Command("cp", "-a", last.dir, twin.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	last.start()
	serves(last)
	twin.config = filepath.Join(twin.dir, "node.hcl")
	text, err := os.ReadFile(twin.config)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(twin.config, []byte(strings.NewReplacer(last.api, twin.api, last.ops, twin.ops).Replace(string(text))), 0o600); err != nil {
		t.Fatal(err)
	}
	twin.moveTo("127.0.0.5")
	twin.start()
	select {
	case <-twin.ended:
		if code := twin.cmd.ProcessState.ExitCode(); code != 3 || !strings.Contains(twin.log.String(), "is a copy of that of a node that runs") {
			t.Errorf("the copy ended with %d: %s", code, twin.log.String())
		}
	case <-time.After(time.Minute):
		twin.kill()
		t.Error("the copy still runs")
	}
	serves(last)

	// All machines start with other addresses.
	for _, p := range r.nodes {
		p.kill()
	}
	first := r.nodes[0]
	first.moveTo("127.0.0.3")
	first.start()
	r.eventually("a node without a majority says what it waits for", func() bool {
		status, text := first.readiness()
		return status == http.StatusServiceUnavailable && strings.Contains(text, "starting: ") && strings.Contains(text, "majority of the voters")
	})
	for _, p := range r.nodes[1:] {
		p.moveTo("127.0.0.4", first.clusterA)
		p.start()
	}
	for _, p := range r.nodes {
		serves(p)
		if status, text := p.readiness(); status != http.StatusOK {
			t.Errorf("%s serves and its health says %d %s", p.name, status, text)
		}
	}
	r.eventually("the region knows the new addresses", func() bool {
		out, err := r.run("operator", "members", "--config", first.config)
		for _, p := range r.nodes {
			if err != nil || !strings.Contains(string(out), p.clusterA) {
				return false
			}
		}
		return true
	})
}

// alone is the shape of a node without a cluster block.
func alone(p *process) string {
	text, _, _ := strings.Cut(plain(p), "cluster {")
	return text
}

// goesBack creates a key on the only node of a region, and later another one, and then replaces a directory of the node by its state in between. The
// node must refuse to start on that and say what to do. After recover quorum it goes on without the later key.
func (r *regionOf) goesBack(t *testing.T, p *process, dir string, stop func(), why string) {
	t.Helper()
	create := func() string {
		t.Helper()
		p.start()
		p.await()
		k, err := r.client(p, 3).CreateKey(t.Context(), &kms.CreateKeyInput{})
		if err != nil {
			t.Fatal(err)
		}
		stop()
		return *k.KeyMetadata.KeyId
	}
	kept, saved := create(), filepath.Join(p.dir, "saved")
	if err := os.CopyFS(saved, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	lost := create()
	if err := errors.Join(os.RemoveAll(dir), os.Rename(saved, dir)); err != nil {
		t.Fatal(err)
	}
	p.start()
	select {
	case <-p.ended:
	case <-time.After(time.Minute):
		t.Fatal("the node runs on an older disk")
	}
	log := p.log.String()
	if code := p.cmd.ProcessState.ExitCode(); code != 3 || !strings.Contains(log, why) || !strings.Contains(log, "trent operator recover quorum") {
		t.Errorf("the node ended with %d", code)
	}
	r.must("operator", "recover", "quorum", "--yes", "--config", p.config)
	p.start()
	p.await()
	c := r.client(p, 3)
	if _, err := c.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &kept}); err != nil {
		t.Error(err)
	}
	if _, err := c.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: &lost}); err == nil {
		t.Error("a key exists that the older disk does not have")
	}
}

// TestOnlyNodeGoesBack: the only node of a region comes back with an older disk, while its audit log is on another one.
func TestOnlyNodeGoesBack(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	r.shape = func(p *process) string { return alone(p) + "audit {\n  dir = \"audit\"\n}\n" }
	p := r.configure()
	r.initialize(t, p)
	r.goesBack(t, p, filepath.Join(p.dir, "data", "raft"), p.kill, "the audit log knows of entry")
	if !strings.Contains(string(r.must("audit", "search", filepath.Join(p.dir, "audit"), "--event", "RecoverQuorum")), "RecoverQuorum") {
		t.Error("the recovery is not in the audit log")
	}
}

// TestOnlyNodeGoesBackBehindItsHSM: the same, but the audit log went back as well. Only the HSM has seen more.
func TestOnlyNodeGoesBackBehindItsHSM(t *testing.T) {
	t.Parallel()
	r := emptyRegion(t)
	r.shape = alone
	p := r.configure()
	p.useSoftHSM(t, "alone")
	r.initialize(t, p)
	r.goesBack(t, p, filepath.Join(p.dir, "data"), func() {
		if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		<-p.ended
	}, "the HSM knows of entry")
}
