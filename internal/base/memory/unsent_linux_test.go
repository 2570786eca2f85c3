package memory

import (
	"net"
	"testing"
	"time"
)

func TestLimitUnsent(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	LimitUnsent(server)
	_ = client.(*net.TCPConn).SetReadBuffer(64 << 10)
	_ = server.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	if n, _ := server.Write(make([]byte, 8<<20)); n > 1<<20 {
		t.Errorf("Write to a client that does not read takes %d bytes, want at most 1 MiB", n)
	}
}
