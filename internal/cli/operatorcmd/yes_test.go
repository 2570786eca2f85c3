package operatorcmd

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// withYes returns the commands below cmd that have --yes, under their present names.
func withYes(cmd *cobra.Command) (all []*cobra.Command) {
	if cmd.Flags().Lookup("yes") != nil {
		all = append(all, cmd)
	}
	for _, below := range cmd.Commands() {
		if !below.Hidden {
			all = append(all, withYes(below)...)
		}
	}
	return all
}

// TestNoOptionStandsForYes: --yes comes in one command line with the options, so none can change
// after it. What remains is that no other option confirms, and that --yes does not end a dry run.
func TestNoOptionStandsForYes(t *testing.T) {
	s, dir := clitest.Serve(t, Command), t.TempDir()
	s.Stop()
	conf, public := filepath.Join(dir, "node.hcl"), filepath.Join(dir, "recovery.pub")
	writeNodeConfig(t, conf, s.File)
	key := testutil.Must(publishedrsa.Generate(recovery.Bits))(t)
	block := &pem.Block{Type: "PUBLIC KEY", Bytes: testutil.Must(x509.MarshalPKIXPublicKey(&key.PublicKey))(t)}
	if err := os.WriteFile(public, pem.EncodeToMemory(block), 0o600); err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int32 // that are no dry run
	count := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), `"dryRun":true`) {
			requests.Add(1)
			w.WriteHeader(http.StatusConflict)
		}
		_, _ = io.WriteString(w, "{}")
	})
	remote, local := httptest.NewServer(count), httptest.NewUnstartedServer(count)
	defer remote.Close()
	_ = local.Listener.Close()
	socket := filepath.Join(dir, "s")
	local.Listener = testutil.Must(new(net.ListenConfig).Listen(t.Context(), "unix", socket))(t)
	local.Start()
	defer local.Close()
	s.URL = remote.URL
	// done counts the requests, and the folders that a recovery leaves behind.
	done := func() int {
		return int(requests.Load()) + len(testutil.Must(filepath.Glob(s.File.DataDir+"/raft*"))(t))
	}

	needs := map[string][]string{
		"operator rotate-domain-key": {"--destroy-old"}, "operator recovery-key replace": {public},
		"operator recover quorum": {"--config", conf}, "operator set-back-time": {"--socket", socket},
	}
	values := map[string]string{
		"--config": conf, "--socket": socket, "--endpoint": remote.URL, "--format": "json", "--recovery-key": public,
		"--add-name": "a.example", "--drop-name": "b.example",
	}
	for _, cmd := range withYes(Command()) {
		if cmd.Name() == "remove-cluster" { // it acts in a target: see TestPruneAndRemoveCluster
			continue
		}
		run := func(wantDone bool, more ...string) error {
			t.Helper()
			args, before := slices.Concat(strings.Fields(cmd.CommandPath()), needs[cmd.CommandPath()], more), done()
			_, err := s.Trent(s.ID, s.Secret, args...)
			if got := done() != before; got != wantDone {
				t.Errorf("trent %q = %v; it acts: %t, want %t", args, err, got, wantDone)
			}
			return err
		}
		for _, flag := range flagsOf(cmd) {
			switch flag {
			case "--yes":
			case "--dry-run":
				_ = run(false, flag)
				_ = run(false, flag, "--yes")
			default:
				option := fmt.Sprint(flag, "=", values[flag])
				if err := run(false, strings.TrimSuffix(option, "=")); exit.Code(err) != exit.CodeHeld {
					t.Errorf("%s %s = %v, want it to ask for --yes; add what it needs to this test", cmd.CommandPath(), flag, err)
				}
			}
		}
		_ = run(true, "--yes")
	}
}
