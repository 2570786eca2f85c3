package node_test

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// A new block of the configuration fails this test until it is decided for rehearsals.
func TestIsolatedDecidesEveryBlock(t *testing.T) {
	t.Parallel()
	kept := map[string]string{
		"HSM":           "it holds the domain key, and a rehearsal destroys none",
		"Listeners":     "nothing goes out",
		"Audit":         "local files",
		"Limits":        "nothing goes out",
		"QuotaProfiles": "nothing goes out",
		"Log":           "nothing goes out",
		"Routes":        "no call of the XKS API changes an external key store",
		"Cluster":       "without seeds it leads to the nodes in the state, and a restore removes the old ones",
	}
	for field := range reflect.TypeFor[config.File]().Fields() {
		if !strings.HasSuffix(field.Tag.Get("hcl"), ",block") || kept[field.Name] != "" {
			continue
		}
		var cfg config.File
		switch block := reflect.ValueOf(&cfg).Elem().FieldByIndex(field.Index); block.Kind() {
		case reflect.Pointer:
			block.Set(reflect.New(field.Type.Elem()))
		case reflect.Slice:
			block.Set(reflect.MakeSlice(field.Type, 1, 1))
		default:
			t.Errorf("say why a rehearsal may keep the block %s", field.Name)
		}
		if !reflect.ValueOf(node.Isolated(&cfg)).Elem().IsZero() {
			t.Errorf("Isolated keeps the block %s: drop it, or say here why it cannot reach production", field.Name)
		}
	}
}

// onlyTo is a network that fails the test for a connection to any other address.
type onlyTo struct {
	transport.TCP
	t         *testing.T
	addresses []string
}

func (o onlyTo) Dial(ctx context.Context, address string) (net.Conn, error) {
	if !slices.Contains(o.addresses, address) {
		o.t.Errorf("a rehearsal dials %s", address)
		return nil, net.ErrClosed
	}
	return o.TCP.Dial(ctx, address)
}

// TestRehearsalStaysIsolated runs a rehearsal of two nodes with production's settings.
func TestRehearsalStaysIsolated(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	production := t.TempDir()
	first, second := clusteredConfig(t), clusteredConfig(t)
	n, _, _ := nodetest.Region(t, first)
	n.Close(ctx)
	for _, f := range []*config.File{first, second} {
		f.Backup = &config.Backup{
			Interval: time.Hour, Directory: production, Keep: 1, Continuous: true, SpoolSize: 1 << 20,
			Command: []string{"cp", "-t", production},
		}
		f.Events = []config.Events{{Name: "all", File: filepath.Join(production, "events")}}
		f.Federation = &config.Federation{Seeds: []string{"127.0.0.1:1"}}
		f.Cluster.Seeds = []string{"127.0.0.1:2"}
	}
	st, _, err := node.LoadStopped(first, true)
	if err != nil {
		t.Fatal(err)
	}
	// The second address is reserved for documentation, so that no machine can bind it.
	for address, own := range map[string]bool{first.Cluster.Address: true, "203.0.113.1:7602": false} {
		old := testutil.Must(fsm.Reincarnate(st, fsm.Reincarnation{ClusterID: "c", Server: raft.Server{ID: "n", Address: raft.ServerAddress(address)}}))(t)
		if err := node.CheckOwnAddress(&config.File{Cluster: &config.Cluster{Advertise: address}}, old); (err == nil) != own {
			t.Errorf("CheckOwnAddress(production's %s) = %v, want it accepted: %t", address, err, own)
		}
	}
	birth := node.Birth{Config: first, Log: log, State: st, Event: region.OperatorEvent{Name: "RestoreSnapshot"}, Rehearsal: true}
	if err := birth.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(first.DataDir, "raft", "rehearsal")); err != nil {
		t.Fatal(err)
	}
	if _, err := node.Open(first, log, false); err == nil || !node.Rehearses(first) {
		t.Fatalf("Open without the file that marks a rehearsal = %v, want an error and the file again", err)
	}

	outside := node.Outside{Network: onlyTo{t: t, addresses: []string{first.Cluster.Address, second.Cluster.Address}}}
	start := func(f *config.File) *node.Node {
		n := testutil.Must(node.OpenWith(f, log, false, outside))(t)
		n.KeepMembership()
		if err := n.Ready(ctx); err != nil {
			t.Fatal(err)
		}
		n.Work()
		return n
	}
	a := start(first)
	nodetest.Wait(t, "a certificate", func() bool { return a.Port().Credentials() != nil })
	text, _, err := a.Members().NewToken(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	outside.HSM = testutil.Must(node.OpenHSM(second, true, log))(t)
	if err := node.Join(ctx, second, outside, testutil.Must(transport.ParseJoinToken(text))(t), first.Cluster.Address, false); err != nil {
		t.Fatal(err)
	}
	b := start(second)
	nodetest.Wait(t, "two voters", func() bool { return a.Cluster().Status().Voters == 2 })
	for _, n := range []*node.Node{a, b} {
		if risks := risksOf(t, n); risks[0] != "rehearsal" || n.Regions() != nil || n.Config().Backup != nil {
			t.Errorf("a node has the risks %v, want a rehearsal without other regions and backups", risks)
		}
		w := httptest.NewRecorder()
		n.OperatorAPI().Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/regions", nil))
		if !strings.Contains(w.Body.String(), "is a rehearsal") {
			t.Errorf("GET /v1/regions = %s, want the refusal of a rehearsal", w.Body)
		}
	}
	plan, err := a.Members().RotateDomainKey(ctx, membership.RotationRequest{DestroyOld: true, DryRun: true})
	if err != nil || !strings.Contains(strings.Join(plan.Blocked, ";"), "a rehearsal destroys no") {
		t.Errorf("a rotation that destroys = %+v, %v, want it blocked", plan, err)
	}
	b.Close(ctx)
	a.Close(ctx)
	if files := testutil.Must(os.ReadDir(production))(t); len(files) > 0 {
		t.Errorf("the rehearsal wrote %v among production's files", files)
	}
}
