package operatorcmd

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// A command whose writes fail must leave nothing that looks like its result, must not harm what was
// there, and must work when it is repeated. The writes really fail: the command runs in a process
// whose files cannot grow past a limit.

const (
	limitEnv   = "TRENT_TEST_FILE_LIMIT"
	commandEnv = "TRENT_TEST_COMMAND"
	noLimit    = 1 << 40
)

// TestLimitedProcess is the process that runLimited starts.
func TestLimitedProcess(t *testing.T) {
	limit, err := strconv.ParseUint(os.Getenv(limitEnv), 10, 64)
	if err != nil {
		t.Skip("runs only as a child of another test")
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: limit, Max: limit}); err != nil {
		t.Fatal(err)
	}
	args := strings.Split(os.Getenv(commandEnv), "\n")
	if args[0] == "devtls" {
		_, err = devtls.Make(args[1], "")
	} else {
		cmd := cli.Root(Command())
		cmd.SetArgs(append([]string{"operator"}, args...))
		err = cmd.ExecuteContext(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func runLimited(t *testing.T, limit int, args ...string) error {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestLimitedProcess$") //nolint:gosec // this test's own program
	cmd.Env = append(os.Environ(), fmt.Sprint(limitEnv, "=", limit), commandEnv+"="+strings.Join(args, "\n"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// filesIn returns the sizes of the files under a directory.
func filesIn(t *testing.T, dir string) map[string]int64 {
	t.Helper()
	files := map[string]int64{}
	if err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files[strings.TrimPrefix(path, dir)] = testutil.Must(d.Info())(t).Size()
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return files
}

// failThenSucceed runs a command under rising limits until it succeeds. It must fail under the first.
func failThenSucceed(t *testing.T, limits []int, afterFailure func(limit int), args ...string) {
	t.Helper()
	for i, limit := range limits {
		if runLimited(t, limit, args...) != nil {
			afterFailure(limit)
		} else if i > 0 {
			return
		} else {
			t.Fatalf("%v succeeds although files end at %d bytes", args, limit)
		}
	}
	if err := runLimited(t, noLimit, args...); err != nil {
		t.Fatalf("%v, repeated with room on the disk: %v", args, err)
	}
}

func writeText(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFailedCommandsLeaveNoFile(t *testing.T) {
	t.Parallel()
	s := clitest.Serve(t, Command)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	passphrase := writeText(t, filepath.Join(t.TempDir(), "passphrase"), "a passphrase that is long enough")
	custodian := func(name string) string {
		return "--custodian=" + name + "=" + testutil.Must(age.GenerateX25519Identity())(t).Recipient().String()
	}
	commands := map[string][]string{
		"ceremony":     {"recovery-key", "ceremony", "--threshold=2", custodian("ann"), custodian("bob")},
		"snapshot":     {"snapshot", "save", "--socket", s.File.AdminSocket},
		"debug bundle": {"debug", "bundle", "--socket", s.File.AdminSocket},
		"recovery key": {"recovery-key", "generate", "--passphrase-file", passphrase},
	}
	if testing.Short() {
		delete(commands, "recovery key") // draws two large RSA keys
		delete(commands, "ceremony")
	}
	for name, args := range commands {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			failThenSucceed(t, []int{1000}, func(int) { // the public half of a recovery key is smaller
				if left := filesIn(t, dir); len(left) > 0 {
					t.Errorf("the failed command left %v, want nothing", left)
				}
			}, append(args, filepath.Join(dir, "file"))...)
		})
	}
}

// A public half beside another key's private half would be registered, and recover nothing.
func TestRecoveryKeyIsWrittenWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	for _, taken := range []string{"key", "key.pub"} {
		dir := t.TempDir()
		writeText(t, filepath.Join(dir, taken), "another key")
		want := filesIn(t, dir)
		if _, err := makeRecoveryKey(filepath.Join(dir, "key"), []byte("a passphrase that is long enough")); err == nil {
			t.Errorf("makeRecoveryKey succeeds although %s exists", taken)
		}
		if diff := cmp.Diff(want, filesIn(t, dir)); diff != "" {
			t.Errorf("makeRecoveryKey beside %s changed the directory (-before +after):\n%s", taken, diff)
		}
	}
}

func TestFailedDevAuthorityIsMadeAgain(t *testing.T) {
	t.Parallel()
	failThenSucceed(t, []int{100, 400}, func(int) {}, "devtls", t.TempDir())
}

var unfinishedName = regexp.MustCompile(`\.(tmp|part|new)`)

// stoppedNode returns a configuration with its file, and a check that nothing unfinished is there.
func stoppedNode(t *testing.T, f *config.File) (conf string, tidy func(limit int)) {
	conf = filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, f)
	return conf, func(limit int) {
		for name := range filesIn(t, f.DataDir) {
			if unfinishedName.MatchString(name) {
				t.Errorf("a command that failed at %d bytes left %s", limit, name)
			}
		}
	}
}

// The root credentials exist once. A region must not come to be whose credentials went nowhere.
func TestFailedInitCanBeRepeated(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again")
	}
	t.Parallel()
	f := nodetest.Config(t)
	conf, tidy := stoppedNode(t, f)
	dir := t.TempDir()
	if runLimited(t, noLimit, "init", "--config", conf, "--credentials-file", filepath.Join(dir, "absent", "root")) == nil {
		t.Error("init succeeds although the directory of the credentials is missing")
	}
	// Scripts repeat the command with --if-new.
	file := filepath.Join(dir, "root")
	failThenSucceed(t, []int{10, 5000, 20_000, 40_000, 1 << 20}, tidy, "init", "--if-new", "--config", conf, "--credentials-file", file)
	if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "secretAccessKey") || len(filesIn(t, dir)) != 1 {
		t.Errorf("init left %v (%v), want one file with the credentials", filesIn(t, dir), err)
	}
}

func TestFailedRecoveryLeavesTheNode(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again")
	}
	t.Parallel()
	s := clitest.Serve(t, Command)
	if err := s.Node.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	if err := runLimited(t, noLimit, "snapshot", "save", snapshot, "--socket", s.File.AdminSocket); err != nil {
		t.Fatal(err)
	}
	s.Stop()
	conf, tidy := stoppedNode(t, s.File)
	stored := func() string {
		_, on, err := node.LoadStopped(s.File, true)
		return fmt.Sprint(on, err)
	}
	for _, args := range [][]string{
		{"recover", "quorum", "--yes", "--config", conf},
		{"snapshot", "restore", snapshot, "--replace", "--accept-restoring-deleted-keys", "--config", conf},
	} {
		before := stored()
		failThenSucceed(t, []int{5000, 20_000, 40_000, 70_000}, func(limit int) {
			tidy(limit)
			if after := stored(); after != before {
				t.Errorf("%v failed at %d bytes and left the node as %s, want %s", args, limit, after, before)
			}
		}, args...)
	}
}
