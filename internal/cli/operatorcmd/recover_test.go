package operatorcmd

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/restore"
)

// TestNewClusterNamesItsAuthority: whoever begins a new cluster is told that it has another certificate authority, and what clients need.
func TestNewClusterNamesItsAuthority(t *testing.T) {
	for _, c := range []struct {
		name      string
		listeners []config.Listener
		want      string
	}{
		{"issued", []config.Listener{{Name: "api", Issued: true}, {Name: "ops"}}, "these listeners: api.\nOnce the node is running, give clients the new CA certificate from 'trent operator env'"},
		{"from files", []config.Listener{{Name: "api", CertFile: "cert.pem"}}, "Clients need no change"},
	} {
		t.Run(c.name, func(t *testing.T) {
			names := restore.Reissued(&config.File{Listeners: c.listeners}, nil, true)
			var recovered, restored strings.Builder
			if err := printQuorum(&recovered, &restore.QuorumReport{ClusterID: "new", Reissued: names}); err != nil {
				t.Fatal(err)
			}
			if err := printRestore(&restored, cli.FormatText, &restore.Report{Snapshot: &restore.Snapshot{}, ClusterID: "new", Reissued: names}); err != nil {
				t.Fatal(err)
			}
			for command, text := range map[string]string{"recover quorum": recovered.String(), "snapshot restore": restored.String()} {
				if !strings.Contains(text, "a new CA") || !strings.Contains(text, c.want) {
					t.Errorf("%s says\n%s", command, text)
				}
			}
		})
	}
}
