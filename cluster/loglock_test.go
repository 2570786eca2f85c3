package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A log that grows while another process waits for its lock is not damaged.
func TestLogGrowsWhileItsLockIsAwaited(t *testing.T) {
	for _, ends := range []bool{true, false} {
		inBubble(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), logFile)
			s, opened := openStore(t, path), make(chan error)
			defer s.Close()
			go func() {
				next, err := openBolt(path, lockTimeout)
				if err == nil {
					err = next.Close()
				}
				opened <- err
			}()
			time.Sleep(time.Second)
			succeed(t, s.StoreLog(&raft.Log{Index: 1, Data: make([]byte, 1<<20)}))
			if ends {
				succeed(t, s.Close(), <-opened)
			} else {
				failsWith(t, <-opened, "in use by another process")
			}
		})
	}
}
