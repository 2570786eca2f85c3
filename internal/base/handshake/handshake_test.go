package handshake

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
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
	err := c.Handshake()
	for left, n := 2*MaxBytes, 0; left > 0 && err == nil; left -= n {
		Renew(c)
		n, err = c.Read(make([]byte, left))
	}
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
				InsecureSkipVerify: true, MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1), //nolint:gosec // the test's own server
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

// TestMessageAfterHandshake: crypto/tls would keep 256 KiB of a certificate that is not due.
func TestMessageAfterHandshake(t *testing.T) {
	t.Parallel()
	own := []tls.Certificate{memorytest.Certificate(t, "server", 1)}
	s := NewServer(&tls.Config{Certificates: own, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true})
	near, far := net.Pipe()
	defer func() { _ = near.Close() }()
	read := make(chan error, 1)
	go func() {
		defer func() { _ = far.Close() }()
		c := s.Conn(far)
		err := c.Handshake()
		if err == nil {
			Renew(c)
			_, err = c.Read(make([]byte, 1))
		}
		read <- err
	}()
	var keyLog bytes.Buffer
	client := tls.Client(near, &tls.Config{InsecureSkipVerify: true, KeyLogWriter: &keyLog}) //nolint:gosec // the test's own server
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	if client.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this processor prefers another cipher")
	}

	// The records are made as in sections 5.2 and 7.3 of RFC 8446.
	logged := regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \w+ (\w+)`).FindStringSubmatch(keyLog.String())
	secret := testutil.Must(hex.DecodeString(logged[1]))(t)
	key := testutil.Must(hkdf.Expand(sha256.New, secret, "\x00\x10\x09tls13 key\x00", 16))(t)
	iv := testutil.Must(hkdf.Expand(sha256.New, secret, "\x00\x0c\x08tls13 iv\x00", 12))(t)
	aead := testutil.Must(cipher.NewGCM(testutil.Must(aes.NewCipher(key))(t)))(t)
	const header = "\x17\x03\x03\x40\x11"
	// The first piece announces a certificate of 256 KiB. The last byte is the type of the record.
	piece := []byte("\x0b\x04\x00\x00" + strings.Repeat("\x00", 16<<10-4) + "\x16")
	for sequence := range byte(15) {
		nonce := bytes.Clone(iv)
		nonce[11] ^= sequence
		_, _ = near.Write(aead.Seal([]byte(header), nonce, piece, []byte(header))) // the server's error is what counts
	}
	_ = near.Close()
	if err := <-read; !errors.Is(err, errBytes) {
		t.Errorf("Read(240 KiB of a message of the handshake) = %v, want %v", err, errBytes)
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
