package dev

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	dto "github.com/prometheus/client_model/go"

	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/auditcmd"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestPartialResultsSaySo: a silent node fails every search; a removed node and an expired segment are stated.
func TestPartialResultsSaySo(t *testing.T) {
	testutil.NotQuick(t)
	g := &group{o: &Options{Region: "us-east-1", Account: "111122223333", Data: t.TempDir(), Listen: "127.0.0.1:0", Nodes: 3, HSM: "embedded", LogLevel: "error"}}
	env, listeners, err := g.start(t.Context())
	if err != nil {
		g.close()
		t.Fatal(err)
	}
	var stop []func()
	for i, n := range g.nodes {
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { _ = n.Run(ctx, listeners[i]) })
		stop = append(stop, func() { cancel(); running.Wait() })
		defer stop[i]()
	}
	s := &clitest.Served{Served: &nodetest.Served{T: t, Node: g.nodes[0], File: g.nodes[0].Config(), ID: env.KeyID, Secret: string(env.Secret)}}
	s.Commands = append(s.Commands, auditcmd.Command)
	nodes := g.endpoints(listeners)
	s.URL = nodes[0].URL
	key := *testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	for _, i := range []int{2, 1, 0} {
		s.URL = nodes[i].URL
		testutil.Must(s.KMS().Encrypt(t.Context(), &kms.EncryptInput{KeyId: &key, Plaintext: []byte("a")}))(t)
	}
	check := func(when string, records int, gap string, fails bool) {
		t.Helper()
		for args, want := range map[string]string{
			"lookup --event encrypt --key": "", "events --event encrypt --key": "",
			"uses": fmt.Sprintf("Encrypt %d 0", records), "usage --key": fmt.Sprintf("Encrypt %d 0", records),
		} {
			out, err := s.Trent(s.ID, s.Secret, strings.Fields("audit "+args+" "+key)...)
			if out = strings.Join(strings.Fields(out), " "); (err != nil) != fails || !strings.Contains(out, gap) || !strings.Contains(out, want) ||
				want == "" && strings.Count(out, `"eventID"`) != records || gap == "" && strings.Contains(out, "Node ") {
				t.Errorf("%s, audit %s = %v, %s; want %d calls, %q, failure %v", when, args, err, out, records, gap, fails)
			}
		}
		_, err := testutil.Must(awsclient.FromEnvironment())(t).JSON(t.Context(), "cloudtrail",
			"com.amazonaws.cloudtrail.v20131101.CloudTrail_20131101.LookupEvents", []byte("{}"))
		if (err != nil) != fails || fails && !strings.Contains(err.Error(), "ServiceUnavailable") {
			t.Errorf("%s, LookupEvents = %v, want ServiceUnavailable: %v", when, err, fails)
		}
	}
	check("with all nodes", 3, "", false)
	if !slices.ContainsFunc(testutil.Must(g.nodes[1].Metrics().Gather())(t), func(f *dto.MetricFamily) bool {
		return f.GetName() == "trent_expensive_seconds_total"
	}) {
		t.Error("a node has answered the questions of another without a turn at expensive work")
	}
	stop[2]()
	nodetest.Wait(t, "a leader", func() bool { return g.nodes[0].Readable(t.Context()) == nil })
	check("with a node down", 2, "Node "+nodes[2].Node+" did not answer", true)
	tail := testutil.Must(operator.TailEvents.Open(t.Context(), &admin.Flags{}, operator.AuditQuery{EventName: "sign", WithGaps: true}))(t)
	line, err := bufio.NewReader(tail).ReadString('\n')
	if want := `{"gap":{"reason":"Unreachable","node":"` + nodes[2].Node + `"}}`; err != nil || strings.TrimSpace(line) != want {
		t.Errorf("the tail begins with %q, %v; want %s", line, err, want)
	}
	_ = tail.Close()
	nodetest.Wait(t, "the removal", func() bool {
		return g.nodes[0].Members().Remove(t.Context(), nodes[2].Node) == nil && g.nodes[0].Cluster().State().Removed(nodes[2].Node)
	})
	check("after its removal", 2, "Node "+nodes[2].Node+" was removed", false)

	for _, n := range g.nodes[:2] {
		if _, err := n.Audit().Rotate(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, name := range testutil.Must(filepath.Glob(filepath.Join(n.Config().Audit.Dir, "audit-000000000001-*.jsonl*")))(t) {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	if out, err := s.Trent(s.ID, s.Secret, "audit", "uses", key); err != nil || !strings.Contains(out, ", where the log begins.") || !strings.Contains(out, "no longer keeps") {
		t.Errorf("audit uses without the first segments = %v, %s; want where the log begins", err, out)
	}
}
