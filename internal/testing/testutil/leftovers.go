package testutil

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// NothingHeld fails a test unless held comes to return nothing. It waits, since work may outlast
// the request that began it.
func NothingHeld(t testing.TB, held func() map[string]int64) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); len(held()) > 0; time.Sleep(time.Millisecond) {
		if t.Failed() {
			return
		}
		if time.Now().After(deadline) {
			t.Errorf("requests that have ended still hold %v, want nothing", held())
			return
		}
	}
}

// Folder describes all that is in and below a folder: by its path, the digest of a file or the
// type of anything else.
func Folder(t testing.TB, dir string) map[string]string {
	t.Helper()
	root, all := os.DirFS(dir), map[string]string{}
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if !d.Type().IsRegular() {
			all[path] = d.Type().String()
			return nil
		}
		content, err := fs.ReadFile(root, path)
		all[path] = fmt.Sprintf("%.8x", sha256.Sum256(content))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Unchanged fails a test unless a folder is as Folder has described it before.
func Unchanged(t testing.TB, dir string, before map[string]string) {
	t.Helper()
	if after := Folder(t, dir); !maps.Equal(after, before) {
		t.Errorf("the failure leaves %v, want %v as before", after, before)
	}
}

// BreakingListener breaks the first connection at its first read or write, the second at its
// second, and so on.
type BreakingListener struct {
	net.Listener
	accepted atomic.Int64
	open     atomic.Int64
}

// Accept implements net.Listener.
func (l *BreakingListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.open.Add(1)
	c := &breakingConn{Conn: raw, closed: sync.OnceFunc(func() { l.open.Add(-1) })}
	c.left.Store(l.accepted.Add(1))
	return c, nil
}

// Held is for NothingHeld: the connections that the server has not closed.
func (l *BreakingListener) Held() map[string]int64 {
	if n := l.open.Load(); n > 0 {
		return map[string]int64{"connections": n}
	}
	return nil
}

type breakingConn struct {
	net.Conn
	left   atomic.Int64
	closed func()
}

// breaks counts a read or write. The client learns of a break, and leaves the closing to the
// server.
func (c *breakingConn) breaks() bool {
	if c.left.Add(-1) > 0 {
		return false
	}
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite() // fails if the client has left
	}
	return true
}

func (c *breakingConn) Read(p []byte) (int, error) {
	if c.breaks() {
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Read(p)
}

func (c *breakingConn) Write(p []byte) (int, error) {
	if c.breaks() {
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(p)
}

func (c *breakingConn) Close() error {
	c.closed()
	return c.Conn.Close()
}
