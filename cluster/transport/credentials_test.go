package transport

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
)

func TestIdentitiesAreChecked(t *testing.T) {
	ca := newAuthority(t, "cluster-1")
	b, refused := open(t, ca, "b")
	b.Handle(handlers("b", "cluster-1"))
	ask := func(s *Server, node string) error {
		_, err := s.LastIndex(seconds(t, 5), b.asServer(node), "cluster-1")
		return err
	}
	a, refusedByA := open(t, ca, "a")
	dismissed := make(chan error, 8)
	a.cfg.Dismissed = func(err error) {
		select {
		case dismissed <- err:
		default:
		}
	}
	if err := ask(a, "c"); err == nil {
		t.Error("node b answered for node c")
	}
	foreign, _ := open(t, newAuthority(t, "cluster-1"), "a")
	if err := ask(foreign, "b"); err == nil {
		t.Error("a certificate of another authority was accepted")
	}
	other := *ca
	other.cluster = "cluster-2"
	elsewhere, _ := open(t, &other, "a")
	if err := ask(elsewhere, "b"); err == nil {
		t.Error("a node of another cluster was accepted")
	}
	old := *ca
	old.now = time.Now().Add(-2 * CertLife)
	expired, _ := open(t, &old, "a")
	if err := ask(expired, "b"); err == nil {
		t.Error("an expired certificate was accepted")
	}
	bare, _ := open(t, nil, "a")
	if err := ask(bare, "b"); !errors.Is(err, errNoCredentials) {
		t.Errorf("without a certificate: %v", err)
	}
	if err := ask(a, "b"); err != nil {
		t.Fatal(err)
	}
	// Removal reaches connections that are open.
	refused.add("a")
	eventually(t, "the connection of a removed node is closed", func() bool { return ask(a, "b") != nil })
	// The next one tells it why, whatever it asks for, and the node hears of it beside the request.
	served := false
	h := handlers("b", "cluster-1")
	h.Answer = func(string, string) (cluster.Answer, error) { served = true; return cluster.Answer{}, nil }
	b.Handle(h)
	eventually(t, "a removed node is told", func() bool { return errors.Is(ask(a, "b"), cluster.ErrRemoved) })
	if _, err := a.Forward(seconds(t, 5), b.asServer("b"), cluster.Gate{}, command()); err == nil || served {
		t.Errorf("a removed node was served: %v", err)
	}
	select {
	case err := <-dismissed:
		if !errors.Is(err, cluster.ErrRemoved) || !strings.Contains(err.Error(), "node b") {
			t.Errorf("told of its removal: %v", err)
		}
	default:
		t.Error("the node does not know that it was removed")
	}
	raftConn, err := a.dial(seconds(t, 5), "b", b.Advertise(), protoRaft)
	if err == nil {
		err = raftConn.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, closed := raftConn.Read(make([]byte, 1)); err != nil || closed != io.EOF {
			t.Errorf("Raft's connection of a removed node: %v, %v", err, closed)
		}
	}
	refusedByA.add("b")
	if err := ask(a, "b"); !errors.Is(err, cluster.ErrRemoved) {
		t.Errorf("a removed node was asked: %v", err)
	}
}

// shakeHands tries to connect with a configuration of its own and reports whether the server keeps
// the connection.
func shakeHands(t *testing.T, s *Server, cfg *tls.Config) error {
	t.Helper()
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(seconds(t, 5), "tcp", s.Advertise())
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		return err
	}
	var b [1]byte
	_, err = conn.Read(b[:])
	var late net.Error
	if errors.As(err, &late) && late.Timeout() {
		return nil
	}
	return err
}

func TestHandshakesThatAreRefused(t *testing.T) {
	ca := newAuthority(t, "cluster-1")
	b, _ := open(t, ca, "b")
	b.Handle(handlers("b", "cluster-1"))
	good, _ := ca.issue("a")
	base := func() *tls.Config {
		return &tls.Config{RootCAs: good.pool, ServerName: dnsName("b", "cluster-1"), NextProtos: []string{protoRPC}, Certificates: []tls.Certificate{good.cert}}
	}
	if err := shakeHands(t, b, base()); err != nil {
		t.Fatalf("a good one: %v", err)
	}
	for name, change := range map[string]func(*tls.Config){
		"no client certificate":                func(c *tls.Config) { c.Certificates = nil },
		"no client certificate, Raft":          func(c *tls.Config) { c.Certificates, c.NextProtos = nil, []string{protoRaft} },
		"joining and more without certificate": func(c *tls.Config) { c.Certificates, c.NextProtos = nil, []string{protoJoin, protoRPC} },
		"no protocol":                          func(c *tls.Config) { c.NextProtos = nil },
		"unknown protocol":                     func(c *tls.Config) { c.NextProtos = []string{"h2"} },
		"TLS 1.2":                              func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 },
		"self-signed certificate of a node name": func(c *tls.Config) {
			o, _ := newAuthority(t, "cluster-1").issue("a")
			c.Certificates = []tls.Certificate{o.cert}
		},
	} {
		cfg := base()
		change(cfg)
		if err := shakeHands(t, b, cfg); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// A renewed certificate is used by new connections; open ones stay.
func TestRenewal(t *testing.T) {
	ca := newAuthority(t, "cluster-1")
	a, _ := open(t, ca, "a")
	b, _ := open(t, ca, "b")
	b.Handle(handlers("b", "cluster-1"))
	if _, err := a.LastIndex(seconds(t, 5), b.asServer("b"), "cluster-1"); err != nil {
		t.Fatal(err)
	}
	conn := a.peer("b").conn
	for _, s := range []*Server{a, b} {
		c, _ := ca.issue(s.Credentials().NodeID)
		s.SetCredentials(c)
	}
	if _, err := a.LastIndex(seconds(t, 5), b.asServer("b"), "cluster-1"); err != nil || a.peer("b").conn != conn {
		t.Errorf("on the open connection: %v", err)
	}
	conn.fail(errors.New("cut"))
	if _, err := a.LastIndex(seconds(t, 5), b.asServer("b"), "cluster-1"); err != nil {
		t.Errorf("on a new connection: %v", err)
	}
	c := a.Credentials()
	if c.Due(time.Now()) || !c.Due(time.Now().Add(CertLife/2)) || c.Due(time.Now().Add(CertLife/4)) {
		t.Error("a certificate is due when a third of its life is over")
	}
}

func TestCredentialsAreChecked(t *testing.T) {
	ca := newAuthority(t, "cluster-1")
	c, key := ca.issue("a")
	_, otherKey := ca.issue("b")
	foreign := newAuthority(t, "cluster-1")
	if _, err := NewCredentials(c.Leaf().Raw, otherKey, [][]byte{ca.cert}); err == nil {
		t.Error("a key of another certificate")
	}
	if _, err := NewCredentials(c.Leaf().Raw, key, [][]byte{foreign.cert}); err == nil {
		t.Error("a certificate of another authority")
	}
	if _, err := NewCredentials(c.Leaf().Raw, key, nil); err == nil {
		t.Error("no authority")
	}
	if _, err := RequestKey([]byte("no request")); err == nil {
		t.Error("no request")
	}
	request, err := NewRequest(key)
	if err != nil {
		t.Fatal(err)
	}
	request[len(request)-1] ^= 1
	if _, err := RequestKey(request); err == nil {
		t.Error("a request whose signature is wrong")
	}
}

// TestWhatCredentialsHold: they return what they were made of, and are not made of anything else.
func TestWhatCredentialsHold(t *testing.T) {
	ca, older := newAuthority(t, "cluster-1"), newAuthority(t, "cluster-1")
	c, key := ca.issue("a")
	leaf := c.Leaf().Raw
	both, err := NewCredentials(leaf, key, [][]byte{older.cert, ca.cert})
	if err != nil {
		t.Fatal(err)
	}
	if got := both.Authorities(); both.NodeID != "a" || both.ClusterID != "cluster-1" || both.Key() != crypto.Signer(key) ||
		!slices.EqualFunc(got, [][]byte{older.cert, ca.cert}, bytes.Equal) || !slices.EqualFunc(both.Certificate().Certificate, [][]byte{leaf, ca.cert}, bytes.Equal) {
		t.Errorf("%+v", both)
	}
	if theirs, _ := older.issue("b"); !both.issued(theirs.Leaf()) || c.issued(theirs.Leaf()) {
		t.Error("a certificate of an older authority")
	}
	junk := []byte("junk")
	for name, made := range map[string]func() error{
		"no certificate": func() error { _, err := NewCredentials(junk, key, [][]byte{ca.cert}); return err },
		"no authority":   func() error { _, err := NewCredentials(leaf, key, [][]byte{junk, ca.cert}); return err },
		"another name": func() error {
			der, err := IssueListener(ca.cert, ca.key, key.Public(), []string{"a.cluster-1"}, ca.now)
			if err != nil {
				t.Fatal(err)
			}
			_, err = NewCredentials(der, key, [][]byte{ca.cert})
			return err
		},
		"a request on another curve": func() error {
			other, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
			if err != nil {
				t.Fatal(err)
			}
			request, err := NewRequest(other)
			if err != nil {
				t.Fatal(err)
			}
			_, err = RequestKey(request)
			return err
		},
		"a certificate for no request":      func() error { _, err := Issue(ca.cert, ca.key, junk, "a", "c", ca.now); return err },
		"a certificate of no authority":     func() error { _, err := IssueListener(junk, ca.key, key.Public(), nil, ca.now); return err },
		"a certificate without the key":     func() error { _, err := IssueListener(ca.cert, junk, key.Public(), nil, ca.now); return err },
		"the pin of what is no certificate": func() error { _, err := Pin(junk); return err },
	} {
		if made() == nil {
			t.Errorf("%s: no error", name)
		}
	}
	for after, due := range map[time.Duration]bool{
		-certSlack - time.Minute: true, -certSlack + time.Minute: false, (CertLife+certSlack)/3 - certSlack - time.Minute: false, (CertLife+certSlack)/3 - certSlack + time.Minute: true,
	} {
		if c.Due(ca.now.Add(after)) != due {
			t.Errorf("due %v after it was issued: %v", after, !due)
		}
	}
}

// TestNames: a certificate names one node of one cluster.
func TestNames(t *testing.T) {
	for _, names := range [][]string{nil, {"a"}, {"a."}, {".c"}, {"a.c", "b.c"}} {
		if node, cluster, err := Names(&x509.Certificate{DNSNames: names}); err == nil {
			t.Errorf("%q name %q of %q", names, node, cluster)
		}
	}
	if node, cluster, err := Names(&x509.Certificate{DNSNames: []string{"a.c"}}); node != "a" || cluster != "c" || err != nil {
		t.Errorf("%q of %q, %v", node, cluster, err)
	}
}

// TestListenerCertificate: clients find the names and addresses that they dial in it, and nodes take it for none of theirs.
func TestListenerCertificate(t *testing.T) {
	ca := newAuthority(t, "cluster-1")
	key, err := NewKey()
	if err != nil {
		t.Fatal(err)
	}
	der, err := IssueListener(ca.cert, ca.key, key.Public(), []string{"localhost", "kms.example.com", "*.example.org", "192.0.2.1", "2001:db8::1"}, ca.now)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	authority, err := x509.ParseCertificate(ca.cert)
	if err != nil {
		t.Fatal(err)
	}
	roots.AddCert(authority)
	for name, ok := range map[string]bool{
		"localhost": true, "kms.example.com": true, "a.example.org": true, "192.0.2.1": true, "2001:db8::1": true, "192.0.2.2": false, "example.com": false,
	} {
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: name}); (err == nil) != ok {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(leaf.DNSNames) != 3 || len(leaf.IPAddresses) != 2 {
		t.Errorf("it names %v and %v", leaf.DNSNames, leaf.IPAddresses)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err == nil {
		t.Error("it is good for a client")
	}
	if node, _, err := Names(leaf); err == nil {
		t.Errorf("it passes for node %s", node)
	}
}
