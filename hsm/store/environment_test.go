package store

import (
	"os"
	"testing"
)

// TestWorkerInheritsNothingElse: also if the node has none of the variables that are passed on.
func TestWorkerInheritsNothingElse(t *testing.T) {
	for _, name := range []string{"PATH", "HOME", "LANG", "TZ", "LD_LIBRARY_PATH", "TMPDIR"} {
		t.Setenv(name, "")
		_ = os.Unsetenv(name)
	}
	t.Setenv("TRENT_TEST_OF_THE_NODE", "1")
	p, err := start([]string{"/bin/sh", "-c", `test -z "$TRENT_TEST_OF_THE_NODE"`}, new(HSM), nil)
	if err != nil {
		t.Fatal(err)
	}
	if <-p.done; !p.cmd.ProcessState.Success() {
		t.Error("the worker has the node's environment")
	}
}
