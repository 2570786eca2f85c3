package cluster_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// Clients of every protocol are enrolled, write and read at a standby node.
func TestProtocolsAtAStandbyNode(t *testing.T) {
	t.Parallel()
	testutil.NotQuick(t)
	n := &neighbours{regionOf: emptyRegion(t)}
	n.shape = func(p *process) string { return plain(p) + n.listeners(p) }
	voter := n.configure()
	n.initialize(t, voter)
	voter.start()
	voter.await()

	n.shape = func(p *process) string { return "site = \"dc2\"\n" + plain(p) + n.listeners(p) }
	standby := n.configure()
	join := []string{"operator", "join", "--standby", "--config", standby.config, "--token-file", n.token(voter, standby), "--via", voter.clusterA}
	n.eventually("the standby node joins", func() bool { _, err := n.run(join...); return err == nil })
	standby.start()
	standby.await()

	slices.Reverse(n.nodes) // the clients prepare their calls at the first node
	slices.Reverse(n.Nodes)
	n.Quiet = sigv4.Credentials{AccessKeyID: n.key, SecretAccessKey: []byte(n.secret)}
	for _, proto := range protocols {
		for _, c := range proto.calls(n) {
			if _, err := c.do(t.Context(), standby); err != nil {
				t.Errorf("%s at a standby node: %v", c.name, err)
			}
		}
	}
	if all, err := n.members(voter); err != nil || len(all) != 2 || all[0].Voter == all[1].Voter {
		t.Errorf("operator members = %+v, %v; want a voter and a node without a vote", all, err)
	}
}

// secondSite is a standby node for a region that is being upgraded, and its join token.
type secondSite struct {
	*process
	b     *balanced
	token string
}

func (b *balanced) prepareStandby(t *testing.T) *secondSite {
	p := b.configure()
	b.nodes = b.nodes[:len(b.nodes)-1] // until it has joined
	p.binary = today(t).binary
	text := testutil.Must(os.ReadFile(p.config))(t)
	if err := os.WriteFile(p.config, append([]byte("node_name = \"kms4\"\nsite = \"dc2\"\n"), text...), 0o600); err != nil { //nolint:gosec // the test's own
		t.Fatal(err)
	}
	return &secondSite{p, b, b.token(b.nodes[0], p)}
}

// run runs a command of this version, whichever the region began with.
func (s *secondSite) run(args ...string) (string, error) {
	out, err := s.b.command(s.binary, append(args, "--config", s.config)...).CombinedOutput()
	return string(out), err
}

func (s *secondSite) join() (string, error) {
	return s.run("operator", "join", "--standby", "--token-file", s.token, "--via", s.b.nodes[0].clusterA)
}

// wantRefused: a leader of an earlier release would give the node a vote.
func (s *secondSite) wantRefused(t *testing.T) {
	t.Helper()
	if out, err := s.join(); err == nil || !strings.Contains(out, "upgrade the region first") {
		t.Errorf("join --standby during the upgrade = %v: %s; want a refusal", err, out)
	}
}

// want repeats a command until it prints some texts: on a busy machine a node may answer late.
func (s *secondSite) want(t *testing.T, command string, texts ...string) {
	t.Helper()
	s.b.eventually(fmt.Sprintf("operator %s prints %q", command, texts), func() bool {
		out, err := s.run(append([]string{"operator"}, strings.Fields(command)...)...)
		words := strings.Join(strings.Fields(out), " ")
		lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(words, text) })
		if lacks {
			t.Logf("operator %s = %v:\n%s", command, err, out)
		}
		return !lacks
	})
}

// switchOverAndBack joins the node with the token that was refused, and adds a client of it.
func (s *secondSite) switchOverAndBack(t *testing.T, l *load) {
	b := s.b
	b.eventually("the standby node joins", func() bool { _, err := s.join(); return err == nil })
	b.nodes = append(b.nodes, s.process)
	s.id = strings.TrimSpace(string(testutil.Must(os.ReadFile(filepath.Join(s.dir, "data", "node-id")))(t)))
	s.start()
	b.awaitReady(s.process)
	l.add(s.client(), "")
	s.want(t, "status", "role standby (3 voters", "name kms4, at site dc2", "vital_site",
		"dc2: 1 standby node; may be lost without harm", "default: 3 voters; its loss stops the region")
	s.want(t, "members", s.clusterA+" standby", "kms4 dc2")
	s.want(t, "nodes", "kms4 dc2")
	s.want(t, "switchover dc2", "from 3 voters to 1")

	switchTo := func(args ...string) {
		b.eventually("the votes are at "+args[0], func() bool {
			out, err := s.run(append([]string{"operator", "switchover"}, args...)...)
			t.Log(out)
			return err == nil
		})
		l.await(20)
	}
	switchTo("dc2", "--accept-fewer-voters")
	s.want(t, "status", "role leader (1 voter", "default: 3 standby nodes")
	switchTo("default")
	s.want(t, "status", "role standby (3 voters")
	for event, count := range map[string]int{"SetVotingSites": 2, "DemoteNode": 1} {
		b.eventually(event+" is in the audit log", func() bool {
			found := 0
			for _, path := range testutil.Must(filepath.Glob(filepath.Join(s.dir, "data", "audit", "*.jsonl")))(t) {
				found += strings.Count(string(testutil.Must(os.ReadFile(path))(t)), `"eventName":"`+event+`"`)
			}
			return found >= count
		})
	}
}

// client has the SDK's standard retries.
func (s *secondSite) client() *kms.Client {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.b.roots}, ForceAttemptHTTP2: true}
	return kms.New(kms.Options{
		Region: s.b.name, BaseEndpoint: aws.String("https://" + s.api), HTTPClient: &http.Client{Transport: transport},
		Credentials: static(s.b.key, s.b.secret),
	})
}

// takeOver loses the voters, and continues on the standby node.
func (s *secondSite) takeOver(t *testing.T, before *furnished) {
	for _, p := range s.b.nodes {
		p.kill()
	}
	if out, err := s.run("operator", "recover", "quorum", "--yes"); err != nil {
		t.Fatalf("recover quorum on a standby node: %v: %s", err, out)
	}
	s.start()
	s.await()
	in := &kms.DecryptInput{CiphertextBlob: before.sealed, EncryptionContext: map[string]string{"tenant": "acme"}}
	if _, err := s.client().Decrypt(ctx(t), in); err != nil {
		t.Errorf("Decrypt at the second site alone: %v", err)
	}
	if _, err := s.client().CreateKey(ctx(t), &kms.CreateKeyInput{}); err != nil {
		t.Errorf("CreateKey at the second site alone: %v", err)
	}
}
