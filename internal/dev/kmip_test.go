package dev

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go/kmipclient"

	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestKMIP: the client of --kmip works at once, and keeps its keys over restarts and the loss of its files.
func TestKMIP(t *testing.T) {
	testutil.NotQuick(t)
	t.Parallel()
	data := t.TempDir()
	file := func(name string) string { return filepath.Join(data, "kmip", name) }
	var first []byte
	for start, lost := range []string{"pykmip.conf", "client.key", "pykmip.conf"} {
		o := &Options{
			Region: "us-east-1", Account: "111122223333", Data: data, Listen: "127.0.0.1:0", Nodes: 1, HSM: "embedded", LogLevel: "error",
			KMIP: true, KMIPListen: "127.0.0.1:0",
		}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- o.Run(ctx, io.Discard) }()
		var port [][]byte
		nodetest.Wait(t, "pykmip.conf is written", func() bool {
			text, _ := os.ReadFile(file("pykmip.conf"))
			port = regexp.MustCompile(`port=(\d+)`).FindSubmatch(text)
			return port != nil || len(ended) > 0
		})
		if port == nil {
			t.Fatal(<-ended)
		}
		c := testutil.Must(kmipclient.Dial("127.0.0.1:"+string(port[1]),
			kmipclient.WithRootCAFile(file("ca.pem")), kmipclient.WithClientCertFiles(file("client.pem"), file("client.key"))))(t)
		if found := testutil.Must(c.Locate().Exec())(t).UniqueIdentifier; len(found) != start {
			t.Errorf("after %d starts Locate finds %v, want a key of each", start, found)
		}
		testutil.Must(c.Create().AES(256, 0).Exec())(t)
		shown := verifiesBothEnds(t, "127.0.0.1:"+string(port[1]), file("ca.pem"), file("client.pem"), file("client.key"))
		if start == 0 {
			first = shown.Raw
		}
		if !bytes.Equal(shown.Raw, first) {
			t.Errorf("start %d shows another certificate than the first", start)
		}
		stop() // with the connection open
		if err := errors.Join(<-ended, os.RemoveAll(file(lost)), os.RemoveAll(file("pykmip.conf"))); err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
	}
}

// verifiesBothEnds checks a CA file as TrueNAS does: OpenSSL must verify the client's certificate
// with it, and then the server's. It returns the server's certificate.
func verifiesBothEnds(t *testing.T, server, ca, certificate, key string) *x509.Certificate {
	t.Helper()
	verify := exec.CommandContext(t.Context(), "openssl", "verify", "-no-CApath", "-CAfile", ca, certificate) //nolint:gosec // the test's files
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("the CA file does not verify the client's certificate: %v\n%s", err, out)
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	cfg.RootCAs.AppendCertsFromPEM(testutil.Must(os.ReadFile(filepath.Clean(ca)))(t))
	cfg.Certificates = []tls.Certificate{testutil.Must(tls.LoadX509KeyPair(certificate, key))(t)}
	conn := testutil.Must(tls.Dial("tcp", server, cfg))(t)
	defer func() { _ = conn.Close() }()
	return conn.ConnectionState().PeerCertificates[0]
}

// TestCAFileOfEnrolment: however a client gets its certificate, one file verifies both ends. The
// API has no TLS here, so only the node can tell the listener's CA.
func TestCAFileOfEnrolment(t *testing.T) {
	s := newSite(t).listen().in(t)
	t.Chdir(t.TempDir())
	write := func(name, kind string, blocks ...[]byte) {
		var text []byte
		for _, der := range blocks {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
		}
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	write("key", "PRIVATE KEY", testutil.Must(x509.MarshalPKCS8PrivateKey(key))(t))
	request := testutil.Must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: "appliance"},
	}, key))(t)
	write("request", "CERTIFICATE REQUEST", request)
	until := time.Now().Add(time.Hour)
	write("self-signed", "CERTIFICATE", testutil.Must(clientcert.SelfSigned(key, "appliance", until))(t))
	leaf, issuer, err := clientcert.Issue(testutil.Must(x509.ParseCertificateRequest(request))(t), "arn:other", until)
	if err != nil {
		t.Fatal(err)
	}
	write("chain", "CERTIFICATE", leaf, issuer)
	write("leaf", "CERTIFICATE", leaf)

	for _, c := range []struct{ command, dir, certificate string }{
		{"enrol a --request request", "kmip-a", "kmip-a/client.pem"},
		{"enrol a --certificate kmip-a/client.pem --dir kmip-a", "kmip-a", "kmip-a/client.pem"},
		{"renew a --request request --dir next", "next", "next/client.pem"},
		{"enrol b --certificate self-signed --key key --dir b", "b", "self-signed"},
		{"enrol c --certificate chain --key key --dir c", "c", "chain"},
	} {
		s.trent("kmip "+c.command, "CA  +"+c.dir+"/ca.pem\n")
		verifiesBothEnds(t, s.kmip, c.dir+"/ca.pem", c.certificate, "key")
	}
	s.trent("kmip enrol c --certificate leaf --dir d", "append the certificate of its issuer")
	s.trent("kmip enrol c --certificate leaf", "--dir writes it")
	s.trent("kmip enrol c --certificate chain --server kmip.example.internal", "lacks the name kmip.example.internal")
	s.trent("kmip enrol c --certificate chain --ca-file self-signed", "WARNING: self-signed does not verify")
	s.trent("kmip enrol c --certificate chain --ca-file c/ca.pem", "private key  its own\n$")
	// A file with only a root fits through the issuers, so the node has to tell them.
	told := testutil.Must(enrolapi.Call[enrolment.ListenerOutput](t.Context(), s.root, "GetClientListener",
		enrolment.ListenerInput{Protocol: enrolment.KMIP}))(t)
	if n := strings.Count(told.ServerCertificate, "BEGIN"); n != 2 {
		t.Errorf("GetClientListener tells %d certificates, want the listener's and its issuer", n)
	}
	write("cut", "CERTIFICATE", leaf, issuer[:99])
	s.trent("kmip enrol c --certificate cut", "WARNING: cut has .* cut short")
	s.trent("kmip enrol c --certificate chain --ca-file cut", "WARNING: cut has .* cut short")
}
