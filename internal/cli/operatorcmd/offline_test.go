package operatorcmd

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// recoveries stops a node that has a certificate authority, and returns the two commands that begin
// a new cluster in its place.
func recoveries(t *testing.T) (*clitest.Served, [][]string) {
	if testing.Short() {
		t.Skip("opens tokens again and again")
	}
	s := clitest.Serve(t, Command)
	testutil.Must(s.Node.Members().EnsureAuthority(t.Context()))(t)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	testutil.Must(s.Trent("", "", "operator", "snapshot", "save", snapshot, "--socket", s.File.AdminSocket))(t)
	s.Stop()
	conf, _ := stoppedNode(t, s.File)
	return s, [][]string{
		{"operator", "recover", "quorum", "--yes", "--config", conf},
		{"operator", "snapshot", "restore", snapshot, "--replace", "--accept-restoring-deleted-keys", "--config", conf},
	}
}

func TestNewCAFlag(t *testing.T) {
	s, commands := recoveries(t)
	trusted := s.Node.Members().Authorities()[0]
	for _, args := range commands {
		for _, flags := range [][]string{nil, {"--new-ca"}} {
			testutil.Must(s.Trent("", "", append(args, flags...)...))(t)
			st, _, err := node.LoadStopped(s.File, true)
			if err != nil {
				t.Fatal(err)
			}
			a := st.ListenerAuthority()
			if kept := a != nil && bytes.Equal(a.Cert, trusted); kept != (flags == nil) || st.Authority() != nil {
				t.Errorf("%v %v: the authority is kept for listeners: %t, for nodes: %t", args[1:3], flags, kept, st.Authority() != nil)
			}
		}
	}
}

func TestRootLeavesFilesToTheNodesUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	s, commands := recoveries(t)
	each := func(f func(path string, owner uint32)) {
		if err := filepath.WalkDir(s.File.DataDir, func(path string, d fs.DirEntry, err error) error {
			if err == nil {
				f(path, testutil.Must(d.Info())(t).Sys().(*syscall.Stat_t).Uid)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range commands {
		each(func(path string, _ uint32) {
			if path != s.File.HSM.PINFile {
				_ = os.Lchown(path, user, user) // the check below finds a failure
			}
		})
		// An earlier attempt that was killed has left this to root.
		if err := os.Chown(filepath.Join(s.File.DataDir, "node-id"), 0, 0); err != nil {
			t.Fatal(err)
		}
		testutil.Must(s.Trent("", "", args...))(t)
		each(func(path string, owner uint32) {
			if (owner == user) == (path == s.File.HSM.PINFile) {
				t.Errorf("after %v %s belongs to %d, want all but root's PIN file to belong to %d", args[1:3], path, owner, user)
			}
		})
	}
}
