package node

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"
)

func TestInodesAreWatched(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		all, free uint64
		short     bool
	}{{65536, 60000, false}, {65536, fewInodes, false}, {65536, fewInodes - 1, true}, {0, 0, false}} {
		v := &volumes{dirs: map[string]string{"audit": "/log"}, statfs: func(dir string, st *unix.Statfs_t) error {
			if dir != "/log" {
				return unix.ENOENT
			}
			st.Files, st.Ffree = c.all, c.free
			return nil
		}}
		v.look()
		if err := v.err(); (err != nil) != c.short || c.short && !strings.Contains(err.Error(), "/log") {
			t.Errorf("with %d of %d inodes free err() = %v, want trouble: %t", c.free, c.all, err, c.short)
		}
		r := prometheus.NewRegistry()
		r.MustRegister(v)
		if got, want := len(values(t, r)), 1+2*int(min(c.all, 1)); got != want {
			t.Errorf("with %d inodes there are %d metrics, want %d", c.all, got, want)
		}
	}
}
