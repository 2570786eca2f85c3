package deploy_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// envGuides turns on the tests that follow the guides. They run the AWS CLI dozens of times.
const envGuides = "TRENT_GUIDES"

func needGuides(t *testing.T) {
	t.Helper()
	if os.Getenv(envGuides) == "" {
		t.Skip("make guides runs it")
	}
	t.Parallel()
}

func TestGuideToTwoRegions(t *testing.T) {
	needGuides(t)
	newReader(t, "").toTwoRegions()
}

func TestGuideWithPKCS11(t *testing.T) {
	needGuides(t)
	newReader(t, "").withPKCS11()
}

func TestDebianGuideToTwoRegions(t *testing.T) { newReader(t, packageFile(t)).toTwoRegions() }

func TestDebianGuideWithPKCS11(t *testing.T) { newReader(t, packageFile(t)).withPKCS11() }

// step is a command of the manual, with its prompt and the lines that it prints.
type step struct {
	prompt, command string
	prints          []string
}

var (
	consoleBlock = regexp.MustCompile("(?s)```console\n(.*?)```")
	prompted     = regexp.MustCompile(`^(\w+)\$ (.*)`)
)

// page is a page of the manual. The test fails if it leaves out a section that has commands.
type page struct {
	t        *testing.T
	text     string
	sections map[string][]step
	taken    map[string]bool
}

func readPage(t *testing.T, name string) *page {
	t.Helper()
	p := &page{t, read(t, folder(t, "..", "docs", name)), map[string][]step{}, map[string]bool{}}
	for section := range strings.SplitSeq(p.text, "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		var steps []step
		for _, block := range consoleBlock.FindAllStringSubmatch(section, -1) {
			for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", "")) {
				if m := prompted.FindStringSubmatch(line); m != nil {
					steps = append(steps, step{prompt: m[1], command: m[2]})
				} else if line != "…\n" {
					steps[len(steps)-1].prints = append(steps[len(steps)-1].prints, strings.TrimSpace(line))
				}
			}
			p.sections[heading] = steps
		}
	}
	return p
}

func (p *page) steps(headings ...string) (all []step) {
	p.t.Helper()
	for _, heading := range headings {
		if len(p.sections[heading]) == 0 {
			p.t.Fatalf("the page has no section %q with commands", heading)
		}
		p.taken[heading] = true
		all = append(all, p.sections[heading]...)
	}
	return all
}

func (p *page) checkAllTaken() {
	p.t.Helper()
	for heading := range p.sections {
		if !p.taken[heading] {
			p.t.Errorf("the commands of section %q were not run", heading)
		}
	}
}

// reader types the manual's commands. Besides addresses and ports, only apt-get, systemctl and the
// TPM's device are replaced, and in Debian systems only systemctl.
type reader struct {
	*site
	install *page
	bucket  *s3mem.Backend
	here    []string // pairs of what the manual says and what it is here
	token   string   // the last join token
	typed   map[string]int
}

func newReader(t *testing.T, deb string) *reader {
	t.Helper()
	r := &reader{site: newSite(t, deb), install: readPage(t, "getting-started/install.md"), bucket: s3mem.New(), typed: map[string]int{}}
	if err := r.bucket.CreateBucket("example-backup"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(r.bucket).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !strings.Contains(req.Header.Get("Authorization"), "BACKUPKEYID") {
			t.Errorf("%s %s is not signed with the key of s3-credentials", req.Method, req.URL)
		}
		s3.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	r.here = []string{"10.0.0.", "127.0.0.", "10.1.0.", "127.1.0.", "https://s3.example.internal", server.URL}
	credentials := regexp.MustCompile("(?s)```ini\n(.*?)```").FindStringSubmatch(r.install.text)
	if credentials == nil {
		t.Fatal("install.md does not show s3-credentials")
	}
	for name, content := range map[string]string{"s3-credentials": credentials[1], "passphrase": "twelve characters or more\n"} {
		if err := os.WriteFile(filepath.Join(r.work, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

var (
	addresses = map[string]string{"n1": "127.0.0.1", "n2": "127.0.0.2", "n3": "127.0.0.3", "us": "127.1.0.1"}
	rootKey   = regexp.MustCompile(`AWS_ACCESS_KEY_ID=(\S+)\s+AWS_SECRET_ACCESS_KEY=(\S+)`)
)

// follow runs steps. changes are pairs of what the page says and what "do the same" makes of it.
func (r *reader) follow(steps []step, changes ...string) {
	r.t.Helper()
	for _, s := range steps {
		change := strings.NewReplacer(changes...)
		name := strings.TrimSuffix(change.Replace(s.prompt+"$"), "$")
		m, command := r.machine(name, addresses[name]), strings.NewReplacer(r.here...).Replace(change.Replace(s.command))
		r.typed[name]++
		printed := func(out string) bool {
			for _, line := range s.prints {
				if !strings.Contains("\n"+out, "\n"+line+"\n") {
					return false
				}
			}
			return true
		}
		if strings.Contains(command, "--seal tpm") {
			command += m.plugTPM()
		}
		switch {
		case strings.HasPrefix(command, "apt-get install ./trent_*.deb"):
			m.install(command)
		case command == "systemctl enable --now trent":
			m.start()
		case command == "trent operator status":
			m.await(command, printed)
		case command == "trent operator join-token create":
			r.token = m.run(command, "")
		default:
			out := m.run(command, r.token)
			if !printed(out) {
				r.t.Fatalf("%s$ %s printed %q, want %q", name, s.command, out, s.prints)
			}
			if strings.HasPrefix(command, "trent operator init") || strings.HasPrefix(command, "trent operator join ") {
				// An operator who repeats it by mistake must still be able to start the node.
				if _, err := m.try(command, r.token); err == nil || !strings.Contains(err.Error(), "exit status 3") {
					r.t.Fatalf("%s$ %s, a second time = %v, want exit status 3", name, s.command, err)
				}
			}
			if key := rootKey.FindStringSubmatch(out); key != nil && name == "n1" {
				r.here = append(r.here, "AKIAEXAMPLE", key[1], "EXAMPLESECRET", key[2])
			}
		}
	}
}

var thirdMachine = []string{"n2$", "n3$", "10.0.0.2", "10.0.0.3"}

func (r *reader) toTwoRegions() {
	began := time.Now()
	r.follow(r.install.steps("Create a recovery key", "The first node", "Add two nodes"))
	r.follow(r.install.steps("Add two nodes"), thirdMachine...)
	r.follow(r.install.steps("Check the region", "Create a key"))
	r.install.checkAllTaken()
	r.t.Logf("three nodes and a key after %v; commands: %v", time.Since(began).Round(time.Second), r.typed)
	if first := r.typed["admin"] + r.typed["n1"]; first > 10 || r.typed["n2"] > 4 {
		r.t.Errorf("the guide takes %d commands for the first node and %d for the second, want at most 10 and 4", first, r.typed["n2"])
	}
	r.checkRegion("sealed (tpm)")

	r.follow(r.install.steps("The first node"), "n1$", "us$", "eu-central-1", "us-east-1", "10.0.0.1", "10.1.0.1")
	regions := readPage(r.t, "operations/multi-region.md")
	r.follow(regions.steps("Federate", "Share the credentials", "Replicate a key"), "eu$", "n1$")
	regions.checkAllTaken()
	r.t.Logf("a Decrypt in the second region after %v; commands: %v", time.Since(began).Round(time.Second), r.typed)
}

func (r *reader) withPKCS11() {
	p := readPage(r.t, "getting-started/install-pkcs11.md")
	if r.deb == "" {
		r.here = append(r.here, "/usr/lib/softhsm/libsofthsm2.so", testutil.Must(softhsm.Module())(r.t))
	}
	r.follow(r.install.steps("Create a recovery key"))
	for _, prompt := range []string{"n1$", "n2$", "n3$"} {
		r.follow(p.steps("Prepare each machine"), "n1$", prompt)
	}
	r.follow(p.steps("The first node", "Add two nodes"))
	r.follow(p.steps("Add two nodes"), thirdMachine...)
	p.checkAllTaken()
	r.follow(r.install.steps("Check the region", "Create a key"))
	r.checkRegion("HSM")
}

// checkRegion checks what the guide promises of every node: its protection, the console under the
// region's name, metrics, and backups in the bucket.
func (r *reader) checkRegion(protection string) {
	r.t.Helper()
	first := r.machines["n1"]
	if nodes := first.run("trent operator nodes --format json", ""); strings.Count(nodes, fmt.Sprintf(`"protection":%q`, protection)) != 3 {
		r.t.Errorf("trent operator nodes = %s, want three with protection %s", nodes, protection)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(first.run("cat ~/.trent/eu-central-1-ca.pem", "")))
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "kms.example.internal", MinVersion: tls.VersionTLS13},
	}}
	for _, name := range []string{"n1", "n2", "n3"} {
		ip := addresses[name]
		for _, url := range []string{fmt.Sprintf("https://%s:%d/console/", ip, r.port), fmt.Sprintf("http://%s:%d/metrics", ip, r.port+1)} {
			resp := testutil.Must(client.Get(url))(r.t)
			if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK {
				r.t.Errorf("GET %s = %s, want 200", url, resp.Status)
			}
		}
	}
	snapshots := regexp.MustCompile(`^eu-central-1/eu-central-1-(\w{8})-.*\.snapshot$`)
	first.await("true", func(string) bool {
		nodes := map[string]bool{}
		for _, o := range testutil.Must(r.bucket.ListBucket("example-backup", nil, gofakes3.ListBucketPage{}))(r.t).Contents {
			if m := snapshots.FindStringSubmatch(o.Key); m != nil {
				nodes[m[1]] = true
			}
		}
		return len(nodes) == 3
	})
}

// TestGuideDuringUpgrade: tokens of 0.2.0 work with this version, and while a node of 0.2.0 is in the
// region, this version's tokens work with 0.2.0.
func TestGuideDuringUpgrade(t *testing.T) {
	needGuides(t)
	s := newSite(t, "")
	released := testutil.Must(trenttest.Release(trenttest.SecondRelease))(t)
	var nodes []*machine
	for _, name := range []string{"n1", "n2", "n3"} {
		m := s.machine(name, addresses[name])
		m.install("")
		m.write("etc/trent/node.hcl", strings.NewReplacer("127.0.0.1", m.ip, `"zstd"`, "true").Replace(read(t, m.at("etc/trent/node.hcl")))+
			fmt.Sprintf("cluster {\n  address = \"%s:%d\"\n}\n", m.ip, s.port+2))
		nodes = append(nodes, m)
	}
	nodes[0].binary, nodes[2].binary = released, released
	join := fmt.Sprintf("trent operator join --token-file - --via 127.0.0.1:%d", s.port+2)
	nodes[0].run("trent operator init", "")
	nodes[0].start()
	token := nodes[0].run("trent operator join-token create", "")
	if _, err := nodes[1].try(join+" --address 127.0.0.2", token); err == nil || !strings.Contains(err.Error(), "carries no settings") {
		t.Errorf("join --address with a token of 0.2.0 = %v, want that it carries no settings", err)
	}
	nodes[1].run(join, token)
	nodes[1].start()
	nodes[2].run(join, nodes[1].run("trent operator join-token create", ""))
	nodes[2].start()
}

// TestJoinOnSoftHSM: each refusal of a join leaves the token valid, and says what to change on which node.
func TestJoinOnSoftHSM(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	n1, n2 := s.machine("n1", addresses["n1"]), s.machine("n2", addresses["n2"])
	for _, m := range []*machine{n1, n2} {
		m.install("")
		m.run(`softhsm2-util --init-token --free --label trent --pin "$(cat /etc/trent/hsm.pin)" --so-pin officer`, "")
	}
	hsm := " --pkcs11-token trent --pkcs11-module " + testutil.Must(softhsm.Module())(t)
	refused := func(m *machine, command, stdin, want string, changesFile bool) {
		t.Helper()
		before := read(t, m.at("etc/trent/node.hcl"))
		if _, err := m.try(command, stdin); err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%s = %v, want an error with %q", command, err, want)
		}
		if after := read(t, m.at("etc/trent/node.hcl")); after != before && !changesFile {
			t.Fatalf("%s was refused, and has written\n%s", command, after)
		}
	}
	refused(n1, "trent operator init --address 127.0.0.1 --seal tpm --tpm-device missing", "", "nothing was changed", false)
	n1.run("trent operator init --region us-east-1 --address 127.0.0.1"+hsm, "")
	refused(n1, "trent operator init --region us-west-2 --data-dir other", "", "exit status 3", false)
	n1.run("trent operator init --region us-west-2 --if-new", "")
	stop := n1.start()
	token := n1.run("trent operator join-token create", "")

	const join, allow = "trent operator join --token-file - --address 127.0.0.2", " --allow-oaep-sha1-transport"
	refused(n2, join+hsm, token[:len(token)-10], "incomplete", false)
	refused(n2, join, token, "carries no HSM setting", false)
	refused(n2, join+hsm, token, "on this node and on the nodes that are in the region already", true)
	refused(n2, join+hsm+allow, token, "block on the nodes that are in the region already", true)
	stop()
	n1.write("etc/trent/node.hcl", strings.Replace(read(t, n1.at("etc/trent/node.hcl")), "pin_file", "allow_oaep_sha1_transport = true\npin_file", 1))
	n1.start()
	if out := n2.run(join+hsm+allow, token); !strings.Contains(out, "region us-east-1") {
		t.Errorf("join printed %q, want the token's region us-east-1", out)
	}
	n2.start()
}
