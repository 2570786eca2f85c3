// Package nodetest runs nodes for tests, with an embedded HSM in a temporary folder.
package nodetest

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// Config returns the configuration of an embedded node in a temporary directory.
func Config(t testing.TB) *config.File {
	t.Helper()
	testutil.NotQuick(t)
	dir := t.TempDir()
	f := &config.File{
		Region: "us-east-1", Account: "111122223333", DataDir: dir,
		HSM:       config.HSM{Kind: "embedded", PINFile: filepath.Join(dir, "pin")},
		Listeners: []config.Listener{{Name: "api", Address: "127.0.0.1:0", PlainHTTP: true}},
		Audit:     &config.Audit{SegmentSize: 1 << 20},
	}
	if err := f.Complete(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(f.HSM.PINFile, []byte("a test PIN"), 0o600); err != nil {
		t.Fatal(err)
	}
	return f
}

// Open opens a node; bootstrap begins a region.
func Open(t *testing.T, f *config.File, bootstrap bool) *node.Node {
	t.Helper()
	n, err := node.Open(f, slog.New(slog.DiscardHandler), bootstrap)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Region opens the first node of a new region and returns the credentials of its root user.
func Region(t *testing.T, f *config.File) (n *node.Node, id string, secret []byte) {
	t.Helper()
	n = Open(t, f, true)
	id, secret = node.NewCredentials()
	if err := n.Initialize(t.Context(), f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	return n, id, secret
}

// Served is a running node, and its root credentials.
type Served struct {
	T    *testing.T
	Node *node.Node
	File *config.File
	// URL is the URL of the first listener, Addresses are the addresses of all.
	URL        string
	Addresses  []string
	ID, Secret string
	// Stop ends the node before the end of the test does.
	Stop func()
}

// Serve serves a new region until the test ends.
func Serve(t *testing.T, f *config.File) *Served {
	t.Helper()
	n, id, secret := Region(t, f)
	return ServeNode(t, f, n, id, string(secret))
}

// ServeNode serves a node that is open, with the root credentials of its region.
func ServeNode(t *testing.T, f *config.File, n *node.Node, id, secret string) *Served {
	t.Helper()
	listeners, err := n.Listen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx, listeners...) }()
	s := &Served{T: t, Node: n, File: f, URL: "http://" + listeners[0].Addr().String(), ID: id, Secret: secret}
	for _, l := range listeners {
		s.Addresses = append(s.Addresses, l.Addr().String())
	}
	stopped := false
	s.Stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(func() { testutil.NothingHeld(t, n.Server().Pipeline().Held) })
	t.Cleanup(s.Stop)
	return s
}

// KMS returns a client with the root user's credentials that does not retry.
func (s *Served) KMS() *kms.Client {
	return kms.New(kms.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Retryer: aws.NopRetryer{}, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
	})})
}

// Wait waits until ok returns true.
func Wait(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(60 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("not within a minute: " + what)
		}
	}
}
