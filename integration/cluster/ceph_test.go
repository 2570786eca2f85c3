package cluster_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// rgwIdle is how long RGW may keep a KMIP connection that it does not use, with a second to spare.
const rgwIdle = 11 * time.Second

// TestCeph follows docs/guides/ceph.md: RGW stores an object under a key from three nodes, and reads it after the
// leader is killed, but not once the key is disabled. The audit log shows who fetched what.
func TestCeph(t *testing.T) {
	if os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make clients runs it")
	}
	for _, by := range []struct{ protocol, fetch, refusal string }{
		{"KMIP", "Get", "DisabledException"}, {"transit", "Decrypt", "DisabledException"},
	} {
		t.Run(by.protocol, func(t *testing.T) {
			s := newCephSite(t)
			s.follow("By " + by.protocol)
			s.startCeph(s.blocks(s.page, "By "+by.protocol)[1])
			s.follow("Store an object")

			// The worst case: RGW is busy, and the leader is the node that it talks to.
			fetches := func(p *process) int { return p.recorded(by.fetch) }
			s.readQuickly(5)
			leader := slices.MaxFunc(s.nodes, func(p, q *process) int { return fetches(p) - fetches(q) })
			s.lead(leader)
			s.readQuickly(1)
			leader.kill()
			failed := s.readQuickly(60)
			t.Logf("%d of 60 reads failed after the leader was killed", failed)
			if by.protocol == "KMIP" {
				time.Sleep(rgwIdle) // as the page warns
			}
			s.follow("Read it")

			s.follow("Lock the objects")
			if out, err := s.try("Read it"); err == nil {
				t.Fatalf("the object was read under a disabled key: %s", out)
			}

			leader.start() // it has some of the records
			s.awaitReady(leader)
			s.checkRecords(by.protocol, by.fetch, by.refusal)

			s.shell("admin", `aws kms enable-key --endpoint-url "$AWS_ENDPOINT_URL_KMS" --key-id "$(cat key)"`)
			s.follow("Read it")
		})
	}
}

// cephSite is a region behind HAProxy, and the shells of somebody who follows the manual.
type cephSite struct {
	*balanced
	root, page, work string
	own              *strings.Replacer // turns the manual's names, addresses and paths into the test's
	env              []string
	setup            map[string]string     // by prompt, what its shell has run before
	restartRGW       func(settings string) // with other settings, once Ceph runs
}

func newCephSite(t *testing.T) *cephSite {
	t.Helper()
	by, r := today(t), emptyRegion(t)
	s := &cephSite{
		balanced: &balanced{regionOf: r, log: &trenttest.Buffer{}},
		root:     testutil.Must(trenttest.Root())(t), work: t.TempDir(), setup: map[string]string{},
	}
	s.page = string(testutil.Must(os.ReadFile(filepath.Join(s.root, "docs", "guides", "ceph.md")))(t))
	port, ops, nodes := commonPort(t), commonPort(t), commonPort(t)
	changes := []string{"10.0.0.10", "127.0.0.1", "/etc/ceph", s.work}
	for _, usual := range []string{":5696", ":8200"} {
		front, behind := free(t), ":"+commonPort(t)
		changes = append(changes, "bind "+usual, "bind "+front, "0.0.0.0"+usual, "NODE"+behind,
			"kms.example.internal"+usual, strings.Replace(front, "127.0.0.1", "localhost", 1))
		for _, n := range []string{"1", "2", "3"} {
			changes = append(changes, "10.0.0."+n+usual, "127.0.0."+n+behind)
		}
	}
	s.own = strings.NewReplacer(append(changes, "kms.example.internal", "localhost")...)
	more := s.blocks(by.page, "KMIP and Vault's API")
	r.shape = func(p *process) string {
		host := "127.0.0." + strings.TrimPrefix(p.name, "n")
		p.api, p.ops, p.clusterA = net.JoinHostPort(host, port), net.JoinHostPort(host, ops), net.JoinHostPort(host, nodes)
		return fmt.Sprintf("listener \"api\" {\n address = %q\n tls_names = [\"localhost\", %q]\n%s}\n"+
			"listener \"ops\" {\n address = %q\n}\ncluster {\n address = %q\n}\n%s",
			p.api, host, by.api, p.ops, p.clusterA, strings.ReplaceAll(more[0], "NODE", host))
	}

	first := r.configure()
	s.env = append(trenttest.Offline(os.Environ(), trenttest.StartTrap(t).URL),
		"no_proxy=localhost,127.0.0.1", "HOME="+s.work, "PATH="+s.work+":"+os.Getenv("PATH")+":/usr/sbin")
	if err := os.Symlink(r.binary, filepath.Join(s.work, "trent")); err != nil {
		t.Fatal(err)
	}
	s.setup["n1"] = "export TRENT_CONFIG=" + first.config
	r.initialize(t, first)
	first.start()
	s.awaitReady(first)
	r.roots = x509.NewCertPool()
	r.roots.AppendCertsFromPEM([]byte(s.shell("n1", `eval "$(trent operator env)" && cat "$AWS_CA_BUNDLE"`)))
	r.join(r.join(first))
	r.awaitVoters(3)

	s.startHAProxy(t, "```\n"+documented.FindStringSubmatch(by.page)[1]+more[1]+"```", port, ops)
	s.shell("n1", "trent operator env --host "+strings.Replace(s.front, "https://127.0.0.1", "localhost", 1)+" > client.sh")
	s.setup["admin"] = ". ./client.sh; export AWS_ACCESS_KEY_ID=" + r.key + " AWS_SECRET_ACCESS_KEY=" + r.secret
	return s
}

var fenced = regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$")

// blocks returns the blocks of a page's section.
func (s *cephSite) blocks(page, section string) (all []string) {
	s.t.Helper()
	_, text, _ := strings.Cut(page, "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	for _, b := range fenced.FindAllStringSubmatch(text, -1) {
		all = append(all, s.own.Replace(b[1]))
	}
	if all == nil {
		s.t.Fatalf("the manual has no section %q with a block", section)
	}
	return all
}

func (s *cephSite) at(ctx context.Context, prompt, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-ec", s.setup[prompt]+"\n"+line) //nolint:gosec // the manual's commands
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.work, s.env, time.Second
	return cmd
}

// output runs a line at one of the manual's prompts.
func (s *cephSite) output(prompt, line string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	var stderr bytes.Buffer
	cmd := s.at(ctx, prompt, line)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s$ %s: %w\n%s", prompt, line, err, &stderr)
	}
	return string(out), err
}

func (s *cephSite) shell(prompt, line string) string {
	s.t.Helper()
	return testutil.Must(s.output(prompt, line))(s.t)
}

// try runs the commands of a section of the page, and returns the output of the last one.
func (s *cephSite) try(section string) (out string, err error) {
	s.t.Helper()
	for line := range strings.Lines(s.blocks(s.page, section)[0]) {
		prompt, command, _ := strings.Cut(line, "$ ")
		if out, err = s.output(prompt, command); err != nil {
			break
		}
	}
	return out, err
}

func (s *cephSite) follow(section string) string {
	s.t.Helper()
	return testutil.Must(s.try(section))(s.t)
}

// startCeph runs a Ceph with further settings until the test ends.
func (s *cephSite) startCeph(settings string) {
	t := s.t
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.work, "rgw.conf"), []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	// The shell restarts RGW at each line of its input, and stops Ceph when the input ends.
	cmd := s.at(context.Background(), "", ". "+filepath.Join(s.root, "integration/clients/programs/ceph.sh")+` >&2
		echo "$S3"; while read -r _; do restart_rgw >&2; echo; done; tail -20 "$ceph/client.rgw.log" >&2`)
	log := &trenttest.Buffer{}
	cmd.Stderr = log
	in, out := testutil.Must(cmd.StdinPipe())(t), testutil.Must(cmd.StdoutPipe())(t)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("Ceph:\n%s", log)
		}
	})
	lines := bufio.NewReader(out)
	s.setup["s3"] = "export AWS_ACCESS_KEY_ID=s3 AWS_SECRET_ACCESS_KEY=s3 AWS_DEFAULT_REGION=us-east-1 AWS_MAX_ATTEMPTS=1 S3=" +
		testutil.Must(lines.ReadString('\n'))(t)
	s.restartRGW = func(settings string) {
		if err := os.WriteFile(filepath.Join(s.work, "rgw.conf"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		testutil.Must(in.Write([]byte("\n")))(t)
		testutil.Must(lines.ReadString('\n'))(t)
	}
}

// readQuickly reads the object four times a second, which the AWS CLI cannot, and counts the failures.
func (s *cephSite) readQuickly(times int) (failed int) {
	for range times {
		out, err := s.output("s3", `curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 --user s3:s3 `+
			`-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$S3/shop/o"`)
		if err != nil || out != "an object\n" {
			failed++
		}
		time.Sleep(250 * time.Millisecond)
	}
	return failed
}

// recorded counts the records of an event in the node's own audit log.
func (p *process) recorded(event string) (n int) {
	t := p.region.t
	for _, file := range testutil.Must(filepath.Glob(filepath.Join(p.dir, "data", "audit", "audit-*.jsonl")))(t) {
		n += bytes.Count(testutil.Must(os.ReadFile(file))(t), []byte(`"eventName":"`+event+`"`)) //nolint:gosec // the test's own
	}
	return n
}

// checkRecords wants the page's search to name user, key and secret or object, for every fetch and for the refusal.
func (s *cephSite) checkRecords(protocol, fetch, refusal string) {
	t := s.t
	t.Helper()
	key := strings.TrimSpace(s.shell("admin", "cat key"))
	user := "arn:aws:iam::" + account + ":user/ceph"
	what := base64.StdEncoding.EncodeToString([]byte(`{"aws:s3:arn":"arn:aws:s3::s3:shop/o"}`)) // with its owner, s3
	if protocol == "KMIP" {
		user = "arn:aws:iam::" + account + ":user/kmip/ceph"
		what = strings.TrimSpace(s.shell("admin", `trent secret list alias/kmip/ceph | awk '/orders/ { print $1 }'`))
	}
	out := s.follow("See who fetched what")
	var fetched, refused, missing int
	for line := range strings.Lines(out) {
		var r struct {
			User, Event, Key, Error string
			What                    json.RawMessage
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.User != user {
			t.Fatalf("a record is %s (%v), want one of %s", line, err, user)
		}
		if r.Error == refusal && r.Key == key {
			refused++
		}
		if r.Event == fetch {
			missing--
			if r.Error == "" && (r.Key != key || what == "" || !bytes.Contains(r.What, []byte(what))) {
				t.Fatalf("a record is %s, want %s under %s", line, what, key)
			} else if r.Error == "" {
				fetched++
			}
		}
	}
	for _, p := range s.nodes {
		missing += p.recorded(fetch)
	}
	if fetched < 2 || refused == 0 || missing != 0 {
		t.Errorf("the search shows %d fetches and %d refusals, and lacks %d records; want some, some and none:\n%s",
			fetched, refused, missing, out)
	}
}
