package kmip_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// lab is a node with a KMIP listener.
type lab struct {
	testing.TB
	node         *node.Node
	api          *awsclient.Client // of the root user
	kmip, caFile string

	mu  sync.Mutex
	log bytes.Buffer
}

func (l *lab) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(p)
}

// logs waits until the node's log has a text.
func (l *lab) logs(want string) {
	l.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		l.mu.Lock()
		text := l.log.String()
		l.mu.Unlock()
		if strings.Contains(text, want) {
			return
		}
		if time.Now().After(deadline) {
			l.Fatalf("the log lacks %q:\n%s", want, text)
		}
	}
}

func (l *lab) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func newLab(t testing.TB) *lab { return newLabWith(t, func(*config.File, *node.Outside) {}) }

func newLabWith(t testing.TB, change func(*config.File, *node.Outside)) *lab {
	l, f := &lab{TB: t}, nodetest.Config(t)
	f.Listeners = []config.Listener{
		{Name: "api", Address: "127.0.0.1:0"},
		{Name: "kmip", Serves: "kmip", Address: "127.0.0.1:0", ProxyProtocol: "optional", TrustedProxies: []string{"127.0.0.1"}},
	}
	var outside node.Outside
	change(f, &outside)
	l.must(f.Complete(f.DataDir))
	l.node = testutil.Must(node.OpenWith(f, slog.New(slog.NewTextHandler(l, nil)), true, outside))(t)
	id, secret := node.NewCredentials()
	l.must(l.node.Initialize(t.Context(), f.Account, id, secret))
	listeners := testutil.Must(l.node.Listen(t.Context()))(t)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.node.Run(ctx, listeners...) }()
	t.Cleanup(func() {
		stop()
		l.must(<-ended)
		testutil.NothingHeld(t, l.node.Server().Pipeline().Held)
	})
	l.kmip, l.caFile = listeners[1].Addr().String(), filepath.Join(f.DataDir, "ca.pem")
	l.must(os.WriteFile(l.caFile, []byte(l.node.Authorities()), 0o600))
	l.api = testutil.Must(awsclient.At("https://"+listeners[0].Addr().String(), f.Region,
		sigv4.Credentials{AccessKeyID: id, SecretAccessKey: secret}, l.caFile))(t)
	return l
}

// identity writes a certificate and its key into a new folder. ECDSA is quicker than enrolment's RSA.
func (l *lab) identity() (dir string) {
	dir = l.TempDir()
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(l)
	for name, block := range map[string]*pem.Block{
		kmipenrol.CertificateFile: {Type: "CERTIFICATE", Bytes: testutil.Must(clientcert.SelfSigned(key, "appliance", time.Now().Add(time.Hour)))(l)},
		kmipenrol.KeyFile:         {Type: "PRIVATE KEY", Bytes: testutil.Must(x509.MarshalPKCS8PrivateKey(key))(l)},
	} {
		l.must(os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600))
	}
	return dir
}

func pair(dir string) (certificate, key string) {
	return filepath.Join(dir, kmipenrol.CertificateFile), filepath.Join(dir, kmipenrol.KeyFile)
}

// enrol enrols a client, and returns it with its certificate's ID and the folder of its files.
func (l *lab) enrol(name string) (c *kmipenrol.Client, id, dir string) {
	l.Helper()
	c, dir = testutil.Must(kmipenrol.Enrol(l.Context(), l.api, name, ""))(l), l.identity()
	return c, testutil.Must(c.Pin(l.Context(), testutil.Must(kmipenrol.ReadIdentity(pair(dir)))(l)))(l).ID, dir
}

func (l *lab) tls(dir string) *tls.Config {
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12}
	cfg.RootCAs.AppendCertsFromPEM([]byte(l.node.Authorities()))
	cfg.Certificates = []tls.Certificate{testutil.Must(tls.LoadX509KeyPair(pair(dir)))(l)}
	return cfg
}

func (l *lab) kms(operation string, in map[string]any, out any) {
	l.Helper()
	l.must(l.api.KMS(l.Context(), operation, in, out))
}
