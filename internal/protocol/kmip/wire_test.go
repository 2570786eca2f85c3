package kmip_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// readLikeLibkmip reads once for the 8 bytes of tag and length, and once for the rest. A read of
// Go's, like one of OpenSSL's, ends with the TLS record.
func (s *session) readLikeLibkmip(request string) (got, want int) {
	s.Helper()
	testutil.Must(s.conn.Write(s.encode(request)))(s)
	head := make([]byte, 8)
	if n := testutil.Must(s.conn.Read(head))(s); n != len(head) {
		return n, len(head)
	}
	rest := make([]byte, binary.BigEndian.Uint32(head[4:]))
	return len(head) + testutil.Must(s.conn.Read(rest))(s), len(head) + len(rest)
}

func TestAnswerIsOneRecord(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c, _, dir := l.enrol("mysql")
	for i := range 15 {
		l.kms("CreateSecret", map[string]any{"KeyId": c.Keyring, "SecretId": fmt.Sprintf("%064d", i), "NumberOfBytes": 32}, nil)
	}
	for id, size := range map[string]int{"large": 16000, "larger": 20000} {
		l.kms("CreateSecret", map[string]any{"KeyId": c.Keyring, "SecretId": id, "Type": "SecretData", "Value": make([]byte, size)}, nil)
	}
	// The server's watch for a client that has gone begins during a slow answer.
	api, client := l.node.Server(), l.tls(dir)
	slow := kmip.NewServer(kmip.Config{
		Service: l.node.Service(), Pipeline: api.Pipeline(), Authn: api.Authenticator(),
		Logger: slog.New(slog.DiscardHandler), Draining: func() bool { return false },
		Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &client.Certificates[0], nil },
		Charge: func(context.Context, *pipeline.Request) error {
			time.Sleep(300 * time.Millisecond)
			return nil
		},
	})
	ln := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	go func() { _ = slow.Serve(ln) }()
	defer func() { _ = slow.Close() }()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, c := range []struct{ address, request string }{
			{l.kmip, "Locate"}, {l.kmip, "Get UID='large"}, {l.kmip, "Get UID='larger"}, {ln.Addr().String(), "Get UID='large"},
		} {
			cfg := l.tls(dir)
			cfg.MaxVersion, cfg.InsecureSkipVerify = version, true
			s := &session{lab: l, conn: testutil.Must(tls.Dial("tcp", c.address, cfg))(t)}
			got, size := s.readLikeLibkmip(c.request)
			if want := min(size, 16<<10); got != want || size < 1200 {
				t.Errorf("%s, %s: two reads get %d of %d bytes, want %d", tls.VersionName(version), c.request, got, size, want)
			}
			l.must(s.conn.Close())
		}
	}
}

// TestSickNodeRefusesConnections: new clients must find another node. An open connection is kept
// until it has got a failure, since its client may never connect again.
func TestSickNodeRefusesConnections(t *testing.T) {
	t.Parallel()
	var module *hsmtest.Faulty
	l := newLabWith(t, func(f *config.File, outside *node.Outside) {
		module = hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, true, slog.New(slog.DiscardHandler)))(t))
		outside.HSM = module
	})
	_, _, dir := l.enrol("nas")
	idle, busy := l.connect(dir, 4), l.connect(dir, 4)
	idle.want(createAES, created)
	dial := func() error {
		c, err := net.Dial("tcp", l.kmip)
		if err == nil {
			_ = c.Close()
		}
		return err
	}
	module.Inject(hsmtest.Fault{Method: "Health"})
	module.Inject(hsmtest.Fault{Method: "Random"})
	nodetest.Wait(t, "connections are refused", func() bool { return errors.Is(dial(), syscall.ECONNREFUSED) })
	l.logs("KMIP: refusing connections")
	if got := busy.ask("Locate"); !strings.HasPrefix(got, "ok UID") {
		t.Errorf("Locate on an open connection = %s, want the key", got)
	}
	busy.want(createAES, "GeneralFailure")
	if _, err := busy.conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the failure the connection gives %v, want its end", err)
	}
	module.Heal()
	nodetest.Wait(t, "connections are taken again", func() bool { return dial() == nil })
	idle.want("Locate", "ok UID=$1")
	l.connect(dir, 4).want("Locate", "ok UID=$1")
}
