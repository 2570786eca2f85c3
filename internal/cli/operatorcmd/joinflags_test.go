package operatorcmd

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// richerHSM is of another kind than the embedded HSM, with one more algorithm for symmetric keys.
type richerHSM struct{ hsm.Module }

func (m richerHSM) Info() hsm.Info {
	info := m.Module.Info()
	info.Kind = "richer"
	return info
}

func (m richerHSM) Capabilities() hsm.Capabilities {
	can := m.Module.Capabilities()
	keys := map[hsm.KeyUse][]hsm.Algorithm{}
	for use, algorithms := range can.Keys {
		keys[use] = algorithms
		if use.Usage == hsm.UseDerive {
			keys[use] = append(slices.Clone(algorithms), 120)
		}
	}
	can.Keys = keys
	return can
}

// clusteredNode writes the configuration of a new node with a free cluster port, and more settings.
func clusteredNode(t *testing.T, more string) (path string) {
	ln := testutil.Must(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))(t)
	defer func() { _ = ln.Close() }()
	f := nodetest.Config(t)
	path = filepath.Join(f.DataDir, "node.hcl")
	writeNodeConfig(t, path, f)
	text := fmt.Appendf(testutil.Must(os.ReadFile(path))(t), "cluster {\n address = %q\n}\n%s", ln.Addr(), more) //nolint:gosec // the test's own
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serveRicherRegion serves a region with a richerHSM, a key and a backup command.
func serveRicherRegion(t *testing.T) *clitest.Served {
	backup := "backup {\n every = \"6h\"\n directory = \"backup\"\n command = [\"true\"]\n}\n"
	f, log := testutil.Must(config.Load(clusteredNode(t, backup)))(t), slog.New(slog.DiscardHandler)
	module := richerHSM{testutil.Must(node.OpenHSM(f, true, log))(t)}
	n := testutil.Must(node.OpenWith(f, log, true, node.Outside{HSM: module}))(t)
	t.Cleanup(func() { n.Close(context.Background()) })
	id, secret := node.NewCredentials()
	if err := n.Initialize(t.Context(), f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	n.KeepMembership()
	l := testutil.Must(n.Listen(t.Context()))(t)[0]
	l.Start()
	t.Cleanup(func() { _ = l.Close() })
	s := &nodetest.Served{T: t, Node: n, File: f, URL: "http://" + l.Addr().String(), ID: id, Secret: string(secret)}
	testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t)
	return &clitest.Served{Served: s, Commands: []func() *cobra.Command{Command}}
}

// TestJoinFlags has the flags that init lacks. TestInitFlags has those that both commands share.
func TestJoinFlags(t *testing.T) {
	s, shared := serveRicherRegion(t), new(cobra.Command)
	id, secret := s.Operator("ann")
	new(configFlags).add(shared)
	own := slices.DeleteFunc(flagsOf(joinCommand()), func(flag string) bool { return slices.Contains(flagsOf(shared), flag) })
	inputtest.Matters(t, "testdata/join-flags.txt", own, func(trial inputtest.Trial) string {
		conf := clusteredNode(t, "")
		dir := filepath.Dir(conf)
		token := strings.TrimSpace(testutil.Must(s.Trent(id, secret, "operator", "join-token", "create"))(t))
		if err := os.WriteFile(dir+"/token", []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		var result strings.Builder
		for line := range strings.Lines(strings.NewReplacer("@dir", dir, "@token", token).Replace(trial.Text)) {
			out, err := s.Trent("", "", append([]string{"operator", "join", "--config", conf}, strings.Fields(line)...)...)
			fmt.Fprintln(&result, out, err)
		}
		return result.String()
	})
}

// TestRegionFlagsAreInTheRequest: --force and --replace travel in the request, which is what a
// second operator sees and confirms, and no other flag stands for them.
func TestRegionFlagsAreInTheRequest(t *testing.T) {
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(http.StatusConflict)
		_, _ = fmt.Fprintf(w, `{"error":%q}`, "request "+string(body))
	}))
	defer echo.Close()
	s := &clitest.Served{Served: &nodetest.Served{T: t, File: nodetest.Config(t), URL: echo.URL}, Commands: []func() *cobra.Command{Command}}
	flags := slices.Concat(inputtest.Each(flagsOf(regionForgetCommand()), "forget"), inputtest.Each(flagsOf(regionHomeCommand()), "home"))
	inputtest.Matters(t, "testdata/region-flags.txt", flags, func(trial inputtest.Trial) string {
		args := append([]string{"operator", "region", trial.Word(0), "eu-west-1"}, strings.Fields(trial.Text)...)
		return fmt.Sprint(s.Trent("AKIAEXAMPLE", "secret", args...))
	})
}
