package handshake

import (
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// connect sends more than the limit after the handshake, and returns the server's side of that.
func connect(t *testing.T, s *Server, client *tls.Config) (tls.ConnectionState, error) {
	ln := s.Listener(testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t))
	defer func() { _ = ln.Close() }()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c, err := tls.Dial("tcp", ln.Addr().String(), client); err == nil {
			_, _ = c.Write(make([]byte, 2*MaxBytes))
			_, _ = io.Copy(io.Discard, c) // reads the session ticket
			_ = c.Close()
		}
	}()
	c := testutil.Must(ln.Accept())(t).(*tls.Conn)
	_, err := io.CopyN(io.Discard, c, 2*MaxBytes)
	_ = c.Close()
	<-done
	return c.ConnectionState(), err
}

func TestLimits(t *testing.T) {
	t.Parallel()
	own, errOwn := []tls.Certificate{memorytest.Certificate(t, "server", 1)}, errors.New("refused by the listener")
	asks := &tls.Config{Certificates: own, ClientAuth: tls.RequireAnyClientCert, MinVersion: tls.VersionTLS12}
	refuses := asks.Clone()
	refuses.VerifyConnection = func(tls.ConnectionState) error { return errOwn }
	chooses := &tls.Config{
		MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return refuses, nil },
	}
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, c := range []struct {
			server *tls.Config
			name   string
			times  int
			want   error
		}{
			{asks, "host.example.com", 900, nil}, {asks, "a", 60_000, errBytes}, {asks, "a", MaxValues, errValues},
			{refuses, "a", 1, errOwn}, {chooses, "a", 1, errOwn}, {chooses, "a", 60_000, errBytes},
			{&tls.Config{Certificates: own, MinVersion: tls.VersionTLS12}, "a", 1, nil},
		} {
			client := &tls.Config{ //nolint:gosec // the test's own server
				InsecureSkipVerify: true, MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1),
				ServerName: "server", Certificates: []tls.Certificate{memorytest.Certificate(t, c.name, c.times)},
			}
			s := NewServer(c.server)
			for _, again := range []bool{false, true} {
				state, err := connect(t, s, client)
				if !errors.Is(err, c.want) || c.times == 1 && err == nil && state.DidResume != again {
					t.Errorf("%s with %d names = %v, resumed: %t, want %v, resumed: %t",
						tls.VersionName(version), c.times, err, state.DidResume, c.want, again)
				}
			}
		}
	}
}

// TestNoOtherServer keeps a new listener from doing without the limits.
func TestNoOtherServer(t *testing.T) {
	t.Parallel()
	serves, tree := regexp.MustCompile(`\btls\.(Server|Listen|NewListener)\(|ServeTLS\(`), os.DirFS("../../..")
	for _, root := range []string{"api", "cluster", "cmd", "hsm", "internal", "region"} {
		err := fs.WalkDir(tree, root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.Contains(path, "test") || strings.Contains(path, "/handshake/") {
				return err
			}
			if found := serves.Find(testutil.Must(fs.ReadFile(tree, path))(t)); found != nil {
				t.Errorf("%s has %s, want handshake.NewServer", path, found)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
