// Package memory finds how much memory the process may use, and tells when it runs short.
//
// It guarantees that Go's collector knows of the limit, and that Short is true well before the kernel
// would end the process, so that a node can shed load instead.
package memory

import (
	"cmp"
	"io/fs"
	"path"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// cgroupLimit is the lowest limit of the process's cgroup and of those above it, in bytes; 0 if there is
// none. root is the file system. Without a cgroup namespace, a container finds its own limit at the top.
func cgroupLimit(root fs.FS) (limit int64) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(groups)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) < 3 {
			continue
		}
		mount, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"}
		if slices.Contains(strings.Split(fields[1], ","), "memory") { // version 1
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if fields[1] != "" {
			continue
		}
		for dir := path.Clean("/" + fields[2]); ; dir = path.Dir(dir) {
			for _, name := range files {
				text, _ := fs.ReadFile(root, path.Join(mount, dir, name))
				if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
					limit = lower(limit, n)
				}
			}
			if dir == "/" {
				break
			}
		}
	}
	return limit
}

// unlimited is where the numbers begin that stand for no limit.
const unlimited = 1 << 60

// lower is the lower of two limits; limit is 0 for none.
func lower(limit, other int64) int64 {
	if other <= 0 || other >= unlimited || limit != 0 && limit < other {
		return limit
	}
	return other
}

// dataLimit is what prlimit --data and systemd's LimitDATA leave for Go's memory; 0 if there is no limit.
func dataLimit() int64 {
	return dataLeft(rlimit(syscall.RLIMIT_DATA), rlimit(syscall.RLIMIT_STACK), runtime.GOMAXPROCS(0))
}

// dataLeft deducts what a limit on data counts although it is never touched, unlike a cgroup: above all
// the stack that the C library maps for each thread. The rest is at least half of the limit.
func dataLeft(data, stack int64, processors int) int64 {
	const (
		program      = 64 << 20 // its variables
		blocked      = 30       // threads in system calls and in the HSM
		defaultStack = 2 << 20  // of glibc, if stacks have no limit
	)
	return max(data/2, data-program-int64(processors+blocked)*cmp.Or(stack, defaultStack))
}

// rlimit is a limit of the process, 0 for none.
func rlimit(resource int) int64 {
	var l syscall.Rlimit
	if syscall.Getrlimit(resource, &l) != nil || l.Cur >= unlimited {
		return 0
	}
	return int64(l.Cur)
}
