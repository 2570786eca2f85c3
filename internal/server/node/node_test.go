package node_test

import (
	"encoding/base64"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestOpenNodeReportsFailures: if a part cannot be opened, at any depth, the error names it. The parts opened before are closed soon,
// although nobody can sign the audit's heads.
func TestOpenNodeReportsFailures(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		spoil      func(*testing.T, *config.File)
	}{
		{"HSM: no PIN", "read the HSM's PIN", func(t *testing.T, f *config.File) { remove(t, f.HSM.PINFile) }},
		{"audit: a file where its folder should be", "audit", func(t *testing.T, f *config.File) {
			if err := os.WriteFile(f.Audit.Dir, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}},
		{"audit: the log of an earlier node", "move the log to your archive", func(t *testing.T, f *config.File) {
			if err := os.MkdirAll(f.Audit.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(f.Audit.Dir, "audit-000000000001-20260101T000000Z.jsonl"), []byte("{}\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}},
		{"cluster: a file where its folder should be", "raft", func(t *testing.T, f *config.File) {
			if err := os.WriteFile(filepath.Join(f.DataDir, "raft"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := nodetest.Config(t)
			tt.spoil(t, f)
			began := time.Now()
			n, err := node.Open(f, slog.New(slog.DiscardHandler), true)
			if n != nil || err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got node %v and error %v, want an error with %q", n != nil, err, tt.want)
			}
			if took := time.Since(began); took > 25*time.Second { // signing a head is given up after 30 s
				t.Errorf("it took %v to give up", took)
			}
		})
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}

// TestReadyRefusesAnotherRegion: a node serves only the region of its data directory. Under another name all its keys would have other
// ARNs.
func TestReadyRefusesAnotherRegion(t *testing.T) {
	f := nodetest.Config(t)
	n, _, _ := nodetest.Region(t, f)
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	n.Close(t.Context())

	f.Region = "eu-west-1"
	n = nodetest.Open(t, f, false)
	defer n.Close(t.Context())
	if err := n.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "holds region us-east-1") {
		t.Errorf("got %v, want an error that names the region of the data", err)
	}
}

// TestReadyRefusesAnEmptyRegion: a node whose initialization was interrupted says what to do.
func TestReadyRefusesAnEmptyRegion(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config(t), true)
	defer n.Close(t.Context())
	if err := n.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "operator init") {
		t.Errorf("got %v, want an error that names 'trent operator init'", err)
	}
}

// TestCutOffAuditLog: a log that ends before its committed head is reported at the start, and an auditor who has the head detects it.
// Nothing in the log itself shows that its end was removed.
func TestCutOffAuditLog(t *testing.T) {
	f := nodetest.Config(t)
	n, _, _ := nodetest.Region(t, f)
	chain := strings.Repeat("ab", 32)
	head := audit.Head{
		Version: 1, Node: n.Cluster().Identity().NodeID, Segment: 7, File: "audit-000000000007-20260101T000000Z.jsonl", PrevChain: chain,
		FirstSeq: 90, LastSeq: 100, Records: 11, Bytes: 1000, Chain: chain,
	}
	id, sig, err := n.SignHead(t.Context(), head.Digest())
	if err != nil {
		t.Fatal(err)
	}
	head.KeyID, head.Signature = id, base64.StdEncoding.EncodeToString(sig)
	if err := n.CommitHead(t.Context(), head); err != nil {
		t.Fatal(err)
	}
	n.Close(t.Context())

	var logged strings.Builder
	n, err = node.Open(f, slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError})), false)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close(t.Context())
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(logged.String(), "committedRecord=100") {
		t.Errorf("the start did not report the missing records:\n%s", &logged)
	}
	heads, err := node.CommittedHeads("", f.Audit.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := audit.Verify(t.Context(), f.Audit.Dir, audit.VerifyOptions{Heads: heads}); err != nil || r.OK() {
		t.Errorf("verification finds nothing: %v", err)
	}
}
