package memory

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

func TestCgroupLimit(t *testing.T) {
	const self, top, v1 = "proc/self/cgroup", "sys/fs/cgroup/", "sys/fs/cgroup/memory/"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"no cgroups", nil, 0},
		{"container", map[string]string{self: "0::/\n", top + "memory.max": "1073741824\n", top + "memory.high": "max\n"}, 1 << 30},
		{"no limit", map[string]string{self: "0::/\n", top + "memory.max": "max\n"}, 0},
		{"systemd, the slice is lower", map[string]string{
			self: "0::/system.slice/trent.service\n", top + "system.slice/trent.service/memory.max": "2000\n", top + "system.slice/memory.max": "1000\n",
		}, 1000},
		{"MemoryHigh", map[string]string{self: "0::/a:b\n", top + "a:b/memory.max": "2000\n", top + "a:b/memory.high": "1500\n"}, 1500},
		{"version 1 without a namespace", map[string]string{
			self: "5:cpu,cpuacct:/other\n4:memory:/docker/1f2e\n0::/\n", v1 + "memory.limit_in_bytes": "536870912\n", v1 + "other/memory.limit_in_bytes": "1\n",
		}, 512 << 20},
		{"version 1, no limit", map[string]string{self: "4:memory:/\n", v1 + "memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		{"outside the namespace", map[string]string{self: "0::/../..\nbroken\n", top + "memory.max": "7\n"}, 7},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cgroupLimit(root); got != c.want {
			t.Errorf("cgroupLimit(%s) = %d, want %d", c.name, got, c.want)
		}
	}
}

func TestDataLeft(t *testing.T) {
	for _, c := range []struct{ data, stack, processors, want int64 }{ // in MiB
		{0, 8, 2, 0}, {1024, 8, 2, 704}, {1024, 1, 2, 928}, {1024, 0, 2, 896}, {4096, 8, 64, 3280}, {256, 8, 2, 128},
	} {
		if got := dataLeft(c.data<<20, c.stack<<20, int(c.processors)) >> 20; got != c.want {
			t.Errorf("dataLeft(%d MiB, %d MiB, %d) = %d MiB, want %d", c.data, c.stack, c.processors, got, c.want)
		}
	}
}

func TestShort(t *testing.T) {
	if n := inUse(); n <= 0 {
		t.Errorf("inUse() = %d, want some bytes", n)
	}
	synctest.Test(t, func(t *testing.T) {
		var used atomic.Int64
		w := &Watch{Limit: 100}
		ctx, stop := context.WithCancel(t.Context())
		go w.run(ctx, used.Load, func() { used.Store(10) })
		time.Sleep(Every / 2)
		for _, step := range []struct {
			used int64
			want bool
		}{{79, false}, {80, true}, {70, true}, {69, false}, {75, false}, {99, true}} {
			used.Store(step.used)
			if time.Sleep(Every); w.Short() != step.want {
				t.Errorf("Short() at %d %% = %v, want %v", step.used, w.Short(), step.want)
			}
		}
		if time.Sleep(collectEvery + Every); w.Short() {
			t.Error("Short() = true on an idle node whose memory is garbage, want false")
		}
		stop()
		time.Sleep(Every)
	})
}
