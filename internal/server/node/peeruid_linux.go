package node

import (
	"net"
	"strconv"
	"syscall"
)

// peerUID returns the user ID of the process at the other end of a Unix socket, "" if it is
// unknown.
func peerUID(c net.Conn) (uid string) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return ""
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return ""
	}
	_ = raw.Control(func(fd uintptr) { // it fails only for a closed connection
		if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
			uid = strconv.FormatUint(uint64(peer.Uid), 10)
		}
	})
	return uid
}
