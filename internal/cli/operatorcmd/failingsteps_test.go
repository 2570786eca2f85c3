package operatorcmd

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestSnapshotIsNamedWhenItIsVerified(t *testing.T) {
	t.Parallel()
	f, dir := nodetest.Config(t), t.TempDir()
	n, module := nodetest.FaultyRegion(t, f)
	if err := n.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	nodetest.FailEachStepOfSave(t, module, dir, func(ctx context.Context) error {
		cmd := cli.Root(Command())
		cmd.SetArgs([]string{"operator", "snapshot", "save", filepath.Join(dir, "region.snapshot"), "--socket", f.AdminSocket})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		return cmd.ExecuteContext(ctx)
	})
}

// The token is the only copy of the domain key.
func TestFailedSealCommandsLeaveTheToken(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again")
	}
	t.Parallel()
	f := nodetest.Config(t)
	n, _, _ := nodetest.Region(t, f)
	n.Close(t.Context())
	old, tokens := f.HSM, filepath.Dir(node.TokenPath(f))
	before := testutil.Folder(t, tokens)
	stranger := testutil.Must(recovery.Generate())(t)

	// A new seal is asked for its secret twice. This one fails from some time on.
	for answers := range 3 {
		asked := writeText(t, filepath.Join(t.TempDir(), "asked"), "")
		script := fmt.Sprintf(`test "$(wc -l <%[1]q)" -lt %d && echo >>%[1]q && echo the new secret`, asked, answers)
		sealed := *f
		sealed.HSM = config.HSM{Kind: "embedded", Seal: &config.Seal{Kind: "command", Command: []string{"sh", "-c", script}, Limit: time.Minute}}
		if answers < 2 {
			if _, err := setup.ChangeSeal(t.Context(), &sealed, old); err == nil {
				t.Fatalf("ChangeSeal succeeds with a seal that answers %d times", answers)
			}
			testutil.Unchanged(t, tokens, before)
			writeText(t, asked, "")
		}
		if _, err := setup.RecoverSeal(t.Context(), &sealed, stranger); err == nil {
			t.Fatal("RecoverSeal succeeds with another region's recovery key")
		}
		testutil.Unchanged(t, tokens, before)
	}

	f.HSM.PINFile = writeText(t, filepath.Join(t.TempDir(), "pin"), "another test PIN")
	conf, _ := stoppedNode(t, f)
	failThenSucceed(t, []int{10}, func(int) { testutil.Unchanged(t, tokens, before) },
		"seal", "change", "--config", conf, "--old-pin-file", old.PINFile)
}
