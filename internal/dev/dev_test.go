package dev

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"

	"github.com/trentkms/trent/internal/cli/auditcmd"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestFixedCredentials: trent dev takes the access keys of test set-ups, and all that it ever took.
func TestFixedCredentials(t *testing.T) {
	for _, id := range []string{"test", "AKIAIOSFODNN7EXAMPLE", strings.Repeat("a", 128)} {
		o := Options{Data: t.TempDir(), AccessKey: id, SecretKey: "test"}
		if _, err := o.config(); err != nil && strings.Contains(err.Error(), "--access-key") {
			t.Errorf("%q: %v", id, err)
		}
	}
}

// TestRegionWide: in a region of three nodes, a request quota counts the calls of all nodes together, and a lookup through any node finds
// the records of all of them, each once.
func TestRegionWide(t *testing.T) {
	if testing.Short() {
		t.Skip("three nodes in -short mode")
	}
	o := &Options{Region: "us-east-1", Account: "111122223333", Data: t.TempDir(), Listen: "127.0.0.1:0", Nodes: 3, HSM: "embedded",
		LogLevel: "error", Quotas: "aws"}
	g := &group{o: o}
	env, listeners, err := g.start(t.Context())
	if err != nil {
		g.close()
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- g.run(ctx, listeners) }()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	var clients []*kms.Client
	s := &clitest.Served{Served: &nodetest.Served{T: t, Node: g.nodes[0], File: g.nodes[0].Config(), ID: env.KeyID, Secret: string(env.Secret)}}
	s.Commands = append(s.Commands, auditcmd.Command)
	urls := g.endpoints(listeners)
	for _, e := range urls {
		clients = append(clients, kms.New(kms.Options{Region: o.Region, BaseEndpoint: aws.String(e.URL), Retryer: aws.NopRetryer{},
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
			})}))
	}

	key, err := clients[0].CreateKey(t.Context(), &kms.CreateKeyInput{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		if _, err := c.DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: key.KeyMetadata.Arn}); err != nil {
			t.Fatal(err)
		}
	}
	for _, e := range urls {
		s.URL = e.URL
		for event, want := range map[string]int{"CreateKey": 1, "DescribeKey": 3} {
			out, err := s.Trent(s.ID, s.Secret, "audit", "lookup", "--key", *key.KeyMetadata.KeyId, "--event", event)
			if got := strings.Count(out, "\n"); err != nil || got != want {
				t.Errorf("through %s: %d records of %s, want %d, %v\n%s", e.Node, got, event, want, err, out)
			}
		}
	}

	// Five calls a second of an operation that is otherwise free are granted, and the rest are throttled.
	const rate, length = 5, 2 * time.Second
	var granted, throttled atomic.Int64
	start := time.Now()
	var wait sync.WaitGroup
	for i := range 9 {
		wait.Go(func() {
			for time.Since(start) < length {
				_, err := clients[i%len(clients)].DescribeCustomKeyStores(t.Context(), &kms.DescribeCustomKeyStoresInput{})
				var e smithy.APIError
				switch {
				case err == nil:
					granted.Add(1)
				case errors.As(err, &e) && e.ErrorCode() == "ThrottlingException":
					throttled.Add(1)
				default:
					t.Errorf("DescribeCustomKeyStores: %v", err)
					return
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	wait.Wait()
	took := time.Since(start)
	if most := int64(rate * (took.Seconds() + 2)); granted.Load() > most || granted.Load() < rate || throttled.Load() == 0 {
		t.Errorf("%d calls were granted and %d throttled in %v; the quota is %d a second for the region", granted.Load(), throttled.Load(), took, rate)
	}
}

// TestOneCertificate: the CA bundle that clients get is good for every node.
func TestOneCertificate(t *testing.T) {
	o := &Options{Region: "us-east-1", Account: "111122223333", Data: t.TempDir(), Listen: "127.0.0.1:0", HSM: "embedded", TLS: true}
	for i := range 3 {
		f, err := o.nodeConfig(i)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := f.Listeners[0].CertFile, o.Data+"/tls/server.pem"; got != want {
			t.Errorf("node %d has the certificate %s, want %s", i, got, want)
		}
	}
}
