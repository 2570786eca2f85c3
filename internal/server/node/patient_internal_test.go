package node

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cmd/trent/config"
)

// patientPair is a connection over TCP whose deadlines are moved as seldom as possible, with its other end.
func patientPair(t *testing.T) (c *patientConn, peer net.Conn, moves *int) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	if peer, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	accepted, err := patientListener{ln}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = accepted.Close(), peer.Close() })
	c, moves = accepted.(*patientConn), new(int)
	for _, d := range []*patientDeadline{&c.read, &c.write} {
		set := d.set
		d.set = func(at time.Time) error { *moves++; return set(at) }
	}
	return c, peer, moves
}

func wantTimeout(t *testing.T, what string, err error) {
	t.Helper()
	var ne net.Error
	if !errors.Is(err, os.ErrDeadlineExceeded) || !errors.As(err, &ne) || !ne.Timeout() {
		t.Errorf("%s: got %v, want a timeout", what, err)
	}
}

// TestPatientDeadlines: a deadline counts as it was set last, however often it was moved, for who waits already and for who comes later.
func TestPatientDeadlines(t *testing.T) {
	c, peer, moves := patientPair(t)
	begin, buf := time.Now(), make([]byte, 8)
	later := func(d time.Duration) time.Time { return begin.Add(d) }
	for _, d := range []time.Duration{50, 60, 70, 100} {
		if err := c.SetReadDeadline(later(d * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
	}
	if *moves != 1 {
		t.Errorf("four deadlines, each later than the one before, took %d changes", *moves)
	}
	_, err := c.Read(buf)
	wantTimeout(t, "the last of them", err)
	if took := time.Since(begin); took < 100*time.Millisecond {
		t.Errorf("the deadline passed after %v", took)
	}
	_, err = c.Read(buf)
	wantTimeout(t, "a deadline that has passed", err)

	// A read that waits is ended by a deadline in the past, as net/http ends the one that watches for the client's leaving.
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { _, err := c.Read(buf); ended <- err }()
	select {
	case err := <-ended:
		t.Fatalf("a read without a deadline ended: %v", err)
	case <-time.After(20 * time.Millisecond):
	}
	if err := c.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	wantTimeout(t, "a read that waited", <-ended)

	if err := c.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := peer.Write([]byte("more")); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Read(buf); err != nil || string(buf[:n]) != "more" {
		t.Errorf("after all that: %q, %v", buf[:n], err)
	}

	// Where no read waits, such a deadline costs the connection nothing, and yet it holds until the next one.
	*moves = 0
	if err := c.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := peer.Write([]byte("last")); err != nil {
		t.Fatal(err)
	}
	_, err = c.Read(buf)
	wantTimeout(t, "a read after its deadline", err)
	if err := c.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	if n, err := c.Read(buf); err != nil || string(buf[:n]) != "last" {
		t.Errorf("after the deadline was lifted: %q, %v", buf[:n], err)
	}
	if *moves != 0 {
		t.Errorf("it took %d changes", *moves)
	}
}

// TestPatientWrite: an answer that the client takes slowly arrives whole if its deadline was moved on while it was written.
func TestPatientWrite(t *testing.T) {
	c, peer, _ := patientPair(t)
	if err := c.SetWriteDeadline(time.Now().Add(30 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if err := c.SetWriteDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	answer := bytes.Repeat([]byte("0123456789abcdef"), 1<<20)
	got := make(chan []byte)
	go func() {
		time.Sleep(60 * time.Millisecond)
		b, _ := io.ReadAll(peer)
		got <- b
	}()
	if n, err := c.Write(answer); err != nil || n != len(answer) {
		t.Fatalf("%d bytes, %v", n, err)
	}
	_ = c.Close()
	if b := <-got; !bytes.Equal(b, answer) {
		t.Errorf("%d of %d bytes arrived, or others", len(b), len(answer))
	}
	if err := c.SetWriteDeadline(time.Now().Add(time.Second)); err == nil {
		t.Error("a closed connection takes a deadline")
	}
}

// TestWatchForLeaving: the read by which net/http learns that a client has left begins only if the request takes long.
func TestWatchForLeaving(t *testing.T) {
	c, peer, moves := patientPair(t)
	read := func() chan error {
		ended := make(chan error, 1)
		go func() { _, err := c.Read(make([]byte, 1)); ended <- err }()
		return ended
	}
	for range 3 {
		c.Busy()
		ended := read()
		time.Sleep(time.Millisecond)
		if err := c.SetReadDeadline(time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
		wantTimeout(t, "the read of a short request", <-ended)
		if err := c.SetReadDeadline(time.Time{}); err != nil {
			t.Fatal(err)
		}
		c.Idle()
	}
	if *moves != 0 {
		t.Errorf("short requests took %d changes of the deadline", *moves)
	}
	c.Busy()
	ended, began := read(), time.Now()
	_ = peer.Close()
	if err := <-ended; !errors.Is(err, io.EOF) || time.Since(began) < watchAfter/2 {
		t.Errorf("a long request learned after %v: %v", time.Since(began), err)
	}
	c.Busy()
	ended = read()
	time.Sleep(time.Millisecond)
	_ = c.Close()
	if err := <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("a read of a closed connection: %v", err)
	}
}

// TestClientLeaves: the context of a long request ends when its client leaves.
func TestClientLeaves(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	left := make(chan error, 1)
	l, err := newListener(places.Listen(patientListener{ln}, 8, nil), config.Listener{}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case <-r.Context().Done():
			left <- nil
		case <-time.After(10 * time.Second):
			left <- errors.New("the request still runs")
		}
	}), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	l.Start()
	t.Cleanup(func() { _ = l.server.Close() })
	peer, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(peer, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(10 * time.Millisecond)
	_ = peer.Close()
	if err := <-left; err != nil {
		t.Error(err)
	}
}
