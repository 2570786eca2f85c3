package store

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// watchedCluster is a scripted cluster. alive returns its workers that run, or that nobody has
// waited for.
func watchedCluster(t *testing.T, scripts string) (c *Cluster, alive func() []int) {
	c, _ = scriptedCluster(t, scripts)
	started := filepath.Join(t.TempDir(), "started")
	c.Command = []string{"sh", "-c", `echo $$ >>"$1" && exec "$0"`, os.Args[0], started}
	return c, func() (pids []int) {
		text, _ := os.ReadFile(started) // there may have been none
		for word := range strings.FieldsSeq(string(text)) {
			if pid := testutil.Must(strconv.Atoi(word))(t); syscall.Kill(pid, 0) == nil {
				pids = append(pids, pid)
			}
		}
		return pids
	}
}

func scriptedPassword(context.Context) ([]byte, error) { return []byte("old"), nil }

// TestFailedStepsLeaveNoWorker lets a worker refuse, end or talk nonsense at each step of each use.
func TestFailedStepsLeaveNoWorker(t *testing.T) {
	t.Parallel()
	gone, leave := context.WithCancel(t.Context())
	leave()
	check := func(c *Cluster, password func(context.Context) ([]byte, error)) {
		s := c.Open(password)
		s.Active(t.Context())
		s.Close()
	}
	for name, use := range map[string]struct {
		steps int
		do    func(*Cluster)
	}{
		"Probe":          {1, func(c *Cluster) { _, _ = c.Probe(t.Context()) }},
		"ChangePassword": {3, func(c *Cluster) { _, _ = c.ChangePassword(t.Context(), []byte("old"), []byte("new"), false) }},
		"a session":      {3, func(c *Cluster) { check(c, scriptedPassword) }},
		"a session without a password": {0, func(c *Cluster) {
			check(c, func(context.Context) ([]byte, error) { return nil, errors.New("a failure") })
		}},
		"a session that is closed at once": {0, func(c *Cluster) { c.Open(scriptedPassword).Close() }},
		"a cancelled opening": {0, func(c *Cluster) {
			if p, _, err := c.open(gone, &c.HSMs[0]); err == nil {
				p.close()
			}
		}},
	} {
		scripts := []string{"."}
		for step := range use.steps {
			for _, mishap := range "fwx?" {
				scripts = append(scripts, strings.Repeat(".", step)+string(mishap))
			}
		}
		for _, script := range scripts {
			c, alive := watchedCluster(t, script)
			use.do(c)
			if left := alive(); len(left) > 0 {
				t.Errorf("%s with the script %s leaves the workers %v, want none", name, script, left)
			}
		}
	}
}

// TestSessionHistories: whichever calls fail or are given up, and whenever a worker dies, the
// session comes back with all its places, and leaves no worker. Workers are processes, so the time
// is real.
func TestSessionHistories(t *testing.T) {
	t.Parallel()
	testutil.Seeds(t, 4, func(t *testing.T, random *rand.Rand) {
		t.Parallel()
		script := ".."
		for range 30 {
			script += testutil.OneOf(random, ".", ".", "f", "b", "k")
		}
		c, alive := watchedCluster(t, script)
		s := c.Open(scriptedPassword)
		for range 2 {
			p := answering(t, s)
			var calls sync.WaitGroup
			for range 2 * Sessions {
				ctx, leave := context.WithCancel(t.Context())
				calls.Go(func() {
					defer leave()
					_ = s.check(ctx, s.links[0])
				})
				if random.IntN(2) == 0 {
					leave()
				}
				if random.IntN(3*Sessions) == 0 {
					_ = p.cmd.Process.Kill() // it may have ended
					<-p.done
				}
			}
			calls.Wait()
			// Answers to calls that were given up may still come, also after those to later calls.
			p = answering(t, s)
			testutil.NothingHeld(t, func() map[string]int64 {
				if n := len(p.places); n > 0 {
					return map[string]int64{"places after the script " + script: int64(n)}
				}
				return nil
			})
			p.end(failure(Unreachable, "the test"))
		}
		s.Close()
		if left := alive(); len(left) > 0 {
			t.Errorf("Close leaves the workers %v, want none", left)
		}
	})
}

// answering waits until the session's first HSM answers, and returns its worker.
func answering(t *testing.T, s *Session) *process {
	t.Helper()
	until(t, "the HSM answers", func() error { return s.check(t.Context(), s.links[0]) })
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.links[0].process
}
