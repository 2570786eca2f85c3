package memory

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent is about how many bytes the kernel keeps for a client that does not read.
const maxUnsent = 64 << 10

// LimitUnsent keeps what a client does not read in the process, which can count it. The kernel
// would take megabytes for each connection, and charge them to the cgroup. Bytes in flight are not limited.
// Connections would not inherit this from a listener of Go, which offers Multipath TCP.
func LimitUnsent(c net.Conn) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // the connection works without it too
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent) //nolint:gosec // a descriptor
		})
	}
}
