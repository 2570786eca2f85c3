package overlay

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/planted"
)

var rebuild = flag.Bool("rebuild", false, "build package cluster's tests with the planted faults, and run them")

// A finder is a test of package cluster that must fail with a fault, and for the right reason.
type finder struct {
	bug, test, says string
	seeds           string // TRENT_SIM_SEEDS, if the test's usual number of histories may miss the fault
}

var finders = []finder{
	{planted.NoClamp, "TestCommitIsClamped", "committed up to 10", ""},
	{planted.NoClamp, "TestDeadTail", "the states diverged", "120"},
	{planted.VerifyLeader, "TestDeposedLeader", "reads were stale", "20"},
	{planted.NoConfigCheck, "TestRoundSeesConfigurationChange", "served 5 without the write", ""},
	{planted.CountNonvoters, "TestRoundMembership", "by the answers of non-voters", ""},
	{planted.JoinRunningRound, "TestReadersJoinOnlyTheNextRound", "a round that began before it", ""},
	{planted.FastPath, "TestNoHeartbeatFastPath", "got its heartbeat fast path", ""},
	{planted.AnySnapshot, "TestSinkBelowNewest", "closed below the newest", ""},
	{planted.IgnoreLevels, "TestOldNodesAreNotOverrun", "entries were written", ""},
	{planted.NoTermStart, "TestIdleNewLeaderServes", "read on an idle new leader", ""},
	{planted.LibraryTimers, "TestFailoverTime", "without a leader for", ""},
	{planted.LibraryTimers, "TestOnlyVoterLeadsAtOnce", "the only voter led after", ""},
	{planted.SoleVoterRecall, "TestOnlyVoterLeadsAtOnce", "waits for recall", ""},
	{planted.StandByID, "TestLongerLogStandsLast", "without a leader for", ""},
}

func TestEveryFaultIsLookedFor(t *testing.T) {
	for _, bug := range planted.All() {
		if !slices.Contains(planted.Hunted(), bug) && !slices.ContainsFunc(finders, func(f finder) bool { return f.bug == bug }) {
			t.Errorf("neither the harness nor a test of package cluster looks for %s", bug)
		}
	}
}

// TestClusterTestsNotice runs each finder twice in one build: it passes without its fault, and
// fails with it.
func TestClusterTestsNotice(t *testing.T) {
	if !*rebuild {
		t.Skip("needs a second build of package cluster: make planted")
	}
	var bugs []string
	for _, f := range finders {
		bugs = append(bugs, f.bug)
	}
	dir := t.TempDir()
	file, err := Write(dir, bugs)
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(dir, "cluster.test")
	compile := exec.Command("go", "test", "-c", "-vet=off", "-overlay", file, "-o", program, module+"cluster")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", compile, err, out)
	}
	for _, f := range finders {
		run := func(bug, seeds string) (string, error) {
			cmd := exec.Command(program, "-test.run", "^"+f.test+"$", "-test.timeout", "5m")
			cmd.Env = append(os.Environ(), planted.Variable+"="+bug, "TRENT_SIM_SEEDS="+seeds)
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		t.Run(strings.TrimPrefix(f.bug, "planted/")+"/"+f.test, func(t *testing.T) {
			if out, err := run("", ""); err != nil {
				t.Fatalf("without the fault: %v, want it to pass\n%s", err, out)
			}
			if out, err := run(f.bug, f.seeds); err == nil || !strings.Contains(out, f.says) {
				t.Errorf("with the fault: %v, want it to fail with %q\n%s", err, f.says, out)
			}
		})
	}
}
