//go:build amd64 || arm64

package node

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// socket is a TCP connection that reads and writes without telling Go's scheduler. These system calls never block, since the descriptor is
// non-blocking. But a write carries its packet through the kernel's network stack, which takes long enough for the scheduler to hand the
// processor to another thread, and that costs more than the write. Waiting, deadlines and closing remain the runtime's work.
type socket struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer is the read or the write under way. It is part of the socket so that a call allocates nothing.
type transfer struct {
	mu    sync.Mutex
	trap  uintptr               // the system call
	try   func(fd uintptr) bool // the method value of attempt
	buf   []byte
	n     int
	errno syscall.Errno
}

// asSocket returns the socket of a TCP connection, and any other connection as it is.
func asSocket(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	s := &socket{TCPConn: tcp, raw: raw, in: transfer{trap: syscall.SYS_RECVFROM}, out: transfer{trap: syscall.SYS_SENDTO}}
	s.in.try, s.out.try = s.in.attempt, s.out.attempt
	return s
}

// attempt makes the system call. It returns false if the descriptor is not ready.
func (t *transfer) attempt(fd uintptr) bool {
	for {
		n, _, errno := syscall.RawSyscall6(t.trap, fd, uintptr(unsafe.Pointer(&t.buf[0])), uintptr(len(t.buf)), 0, 0, 0)
		if errno != syscall.EINTR {
			t.n, t.errno = int(n), errno
			return errno != syscall.EAGAIN
		}
	}
}

// Read implements net.Conn.
func (s *socket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	s.in.buf = p
	n, err := s.result("read", &s.in, s.raw.Read(s.in.try))
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (s *socket) Write(p []byte) (written int, err error) {
	s.out.mu.Lock()
	defer s.out.mu.Unlock()
	for n := 0; written < len(p) && err == nil; written += n {
		s.out.buf = p[written:]
		n, err = s.result("write", &s.out, s.raw.Write(s.out.try))
	}
	return written, err
}

// result ends a transfer. Its errors are those of package net: net/http recognizes a broken connection by their Op.
func (s *socket) result(op string, t *transfer, err error) (int, error) {
	t.buf = nil
	if failed, ok := err.(*net.OpError); ok {
		failed.Op = op
	}
	if err != nil {
		return 0, err
	}
	if t.errno != 0 {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.n, nil
}
