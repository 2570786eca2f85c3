package node_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// withKMIP adds a second listener, for KMIP.
func withKMIP(f *config.File, names ...string) *config.File {
	f.Listeners = append(f.Listeners, config.Listener{
		Name: "kmip", Serves: config.ServesKMIP, Address: "127.0.0.1:0", Issued: true, Names: names,
	})
	return f
}

// kmipChain returns what a node's KMIP listener shows to a client that trusts the region's CA and
// asks for a name.
func kmipChain(t *testing.T, s *nodetest.Served, name string, suites ...uint16) ([]*x509.Certificate, error) {
	t.Helper()
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	der := testutil.Must(clientcert.SelfSigned(key, "appliance", time.Now().Add(time.Hour)))(t)
	cfg := &tls.Config{ //nolint:gosec // suites are chosen only in TLS 1.2
		RootCAs: x509.NewCertPool(), ServerName: name, CipherSuites: suites, MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
	}
	cfg.RootCAs.AppendCertsFromPEM([]byte(s.Node.Authorities()))
	conn, err := tls.Dial("tcp", s.Addresses[1], cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return conn.ConnectionState().PeerCertificates, nil
}

// wantKMIPRisks compares the node's own risks that are about KMIP.
func wantKMIPRisks(t *testing.T, s *nodetest.Served, when string, want ...string) {
	t.Helper()
	got := slices.DeleteFunc(risksOf(t, s.Node), func(name string) bool {
		return !strings.HasPrefix(name, "kmip_") && !strings.HasSuffix(name, "certificate_expiring")
	})
	if !slices.Equal(got, want) {
		t.Errorf("risks %s = %v, want %v", when, got, want)
	}
}

func operatorCall(n *node.Node, method, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	n.OperatorAPI().Handler.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w
}

// joinedNode returns a node that has joined first, and announces a feature level.
func joinedNode(t *testing.T, first *nodetest.Served, f *config.File, level int) *nodetest.Served {
	t.Helper()
	nodetest.Wait(t, "a certificate", func() bool { return first.Node.Port().Credentials() != nil })
	text, _, err := first.Node.Members().NewToken(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	outside := node.Outside{HSM: testutil.Must(node.OpenHSM(f, true, slog.New(slog.DiscardHandler)))(t), Level: level}
	token := testutil.Must(transport.ParseJoinToken(text))(t)
	if err := node.Join(t.Context(), f, outside, token, first.File.Cluster.Address, false); err != nil {
		t.Fatal(err)
	}
	return startMember(t, f, outside)
}

func startMember(t *testing.T, f *config.File, outside node.Outside) *nodetest.Served {
	t.Helper()
	n := testutil.Must(node.OpenWith(f, slog.New(slog.DiscardHandler), false, outside))(t)
	n.KeepMembership()
	return nodetest.ServeNode(t, f, n, "", "")
}

// TestKMIPCertificateOfSeveralNodes follows a region through its upgrade, a join and a removal.
func TestKMIPCertificateOfSeveralNodes(t *testing.T) {
	t.Parallel()
	f := clusteredConfig(t)
	a := nodetest.Serve(t, f)
	a.Node.KeepMembership()
	b := joinedNode(t, a, clusteredConfig(t), fsm.LevelKMIPCertificate-1)
	nodetest.Wait(t, "two voters, one of them old", func() bool {
		return a.Node.Cluster().Status().Voters == 2 && a.Node.Cluster().FeatureLevel() == fsm.LevelKMIPCertificate-1
	})
	l := withKMIP(&config.File{}, "kmip.example", "a.example").Listeners[0]
	opened := testutil.Must(a.Node.OpenListener(&l))(t)
	opened.Start()
	defer func() { _ = opened.Close() }()
	a.Addresses = append(a.Addresses, opened.Addr().String())
	if leaf := testutil.Must(kmipChain(t, a, "a.example"))(t)[0]; leaf.PublicKeyAlgorithm != x509.ECDSA {
		t.Errorf("during the upgrade the key is %v, want the node's own, ECDSA", leaf.PublicKeyAlgorithm)
	}
	wantKMIPRisks(t, a, "during the upgrade", "kmip_certificate_temporary")
	if w := operatorCall(a.Node, http.MethodPost, "/v1/kmip-certificate", "{}"); w.Code != http.StatusNotFound {
		t.Errorf("a replacement during the upgrade = %d %s, want 404", w.Code, w.Body)
	}

	b.Stop()
	b = startMember(t, withKMIP(b.File, "b.example"), node.Outside{})
	// same wants one certificate at some nodes, under every name, and returns it.
	same := func(names []string, nodes ...*nodetest.Served) (leaf *x509.Certificate) {
		t.Helper()
		for _, s := range nodes {
			testutil.Must(s.Node.Service().View(t.Context()))(t)
			for _, name := range names {
				chain := testutil.Must(kmipChain(t, s, name, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384))(t)
				if len(chain) != 2 || leaf != nil && !leaf.Equal(chain[0]) {
					t.Fatalf("a node shows %d certificates for %s, want the same as the others, and the CA's", len(chain), name)
				}
				leaf = chain[0]
			}
		}
		return leaf
	}
	nodetest.Wait(t, "the region's certificate", func() bool { return a.Node.Cluster().State().KMIPCertificate() != nil })
	names := []string{"kmip.example", "a.example", "b.example", "127.0.0.1"}
	first := same(names, a, b)
	if _, _, err := transport.Names(first); err == nil || slices.Contains(first.ExtKeyUsage, x509.ExtKeyUsageClientAuth) {
		t.Error("the certificate could pass for a node's")
	}
	wantKMIPRisks(t, a, "after the upgrade")
	wantKMIPRisks(t, b, "after the upgrade")

	c := joinedNode(t, a, withKMIP(clusteredConfig(t), "C.example"), 0)
	if !same(names, a, b, c).Equal(first) {
		t.Error("a join has changed the certificate")
	}
	wantKMIPRisks(t, c, "after the join", "kmip_name_missing")
	same([]string{"c.example"}, c)
	if _, err := kmipChain(t, c, "c.example", tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256); err != nil {
		t.Errorf("a handshake with only an ECDSA suite = %v, want it to work as with 0.3.0", err)
	}
	replace := func(at *nodetest.Served, body string, warns bool) {
		t.Helper()
		w := operatorCall(at.Node, http.MethodPost, "/v1/kmip-certificate", body)
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "rotate-domain-key") != warns {
			t.Fatalf("POST /v1/kmip-certificate %s = %d %s, want 200, with a warning: %t", body, w.Code, w.Body, warns)
		}
	}
	nodetest.Wait(t, "three voters", func() bool { return b.Node.Cluster().Status().Voters == 3 })
	replace(b, "{}", false)
	second := same(append(names, "c.example"), a, b, c)
	if second.Subject.CommonName != first.Subject.CommonName || slices.Equal(second.RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
		t.Errorf("the new certificate is for %s, want the subject %s and a new key", second.Subject, first.Subject)
	}
	wantKMIPRisks(t, c, "after the replacement")

	c.Stop()
	if err := a.Node.Members().Remove(t.Context(), c.Node.Cluster().Identity().NodeID); err != nil {
		t.Fatal(err)
	}
	if !same(names, a, b).Equal(second) {
		t.Error("a removal has changed the certificate")
	}
	wantKMIPRisks(t, a, "after the removal", "kmip_key_on_removed_node")
	replace(a, `{"dryRun":true}`, true)
	replace(a, `{"drop":["c.example"]}`, true)
	if same(names, a, b).VerifyHostname("c.example") == nil {
		t.Error("the name that was dropped is still there")
	}
	wantKMIPRisks(t, a, "at the end")
	for event, want := range map[string]int{"IssueKMIPCertificate": 1, "ReplaceKMIPCertificate": 2} {
		records := slices.DeleteFunc(recordsOf(t, f, event, ""), func(r auditRecord) bool { return r.EventType == audit.TypeAPICall })
		if len(records) != want || !strings.Contains(records[0].line, clientcert.Fingerprint(first.Raw)) {
			t.Errorf("the records of %s are %v, want %d, beginning with the first certificate's SHA-256", event, records, want)
		}
	}
}

// TestKMIPCertificateAtNewAddress: a client that connects to an address which the region's
// certificate lacks can verify and pin what it is shown. Clients of a load balancer notice nothing.
func TestKMIPCertificateAtNewAddress(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, withKMIP(nodetest.Config(t), "kmip.example"))
	if w := operatorCall(s.Node, http.MethodPost, "/v1/kmip-certificate", `{"drop":["127.0.0.1"]}`); w.Code != http.StatusOK {
		t.Fatalf("POST /v1/kmip-certificate = %d %s", w.Code, w.Body)
	}
	lasting := testutil.Must(kmipChain(t, s, "kmip.example"))(t)[0]
	extended := testutil.Must(kmipChain(t, s, "127.0.0.1"))(t)[0]
	if lasting.VerifyHostname("127.0.0.1") == nil {
		t.Error("a client of a name that the region's certificate has is shown the extended one")
	}

	l := withKMIP(&config.File{}, "kmip.example").Listeners[0]
	l.Name, l.Proxies = "again", []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	opened := testutil.Must(s.Node.OpenListener(&l))(t)
	opened.Start()
	defer func() { _ = opened.Close() }()
	const proxied = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c" + "\xc0\x00\x02\x01\xc0\x00\x02\x02\x10\x00\x16\x40"
	for header, want := range map[string]*x509.Certificate{"": extended, proxied: lasting} {
		raw := testutil.Must(net.Dial("tcp", opened.Addr().String()))(t)
		testutil.Must(raw.Write([]byte(header)))(t)
		err := tls.Client(raw, &tls.Config{ServerName: "127.0.0.1", RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}).Handshake()
		_ = raw.Close()
		if shown, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || !shown.UnverifiedCertificates[0].Equal(want) {
			t.Errorf("the handshake after the header %q = %v, want the certificate with the addresses %v", header, err, want.IPAddresses)
		}
	}
}

// TestKMIPCertificateFromFiles: with its own files a listener makes no certificate for the region.
func TestKMIPCertificateFromFiles(t *testing.T) {
	t.Parallel()
	f := withKMIP(nodetest.Config(t))
	key := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	own := testutil.Must(clientcert.SelfSigned(key, "own", time.Now().AddDate(1, 0, 0)))(t)
	file := filepath.Join(f.DataDir, "own.pem")
	text := slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: testutil.Must(x509.MarshalPKCS8PrivateKey(key))(t)}))
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	f.Listeners[1].CertFile, f.Listeners[1].KeyFile = file, file
	f.Listeners[1].Issued = false
	s := nodetest.Serve(t, f)
	if s.Node.Cluster().State().KMIPCertificate() != nil {
		t.Error("the region has made a certificate that no listener shows")
	}
	other := withKMIP(&config.File{}).Listeners[0]
	other.Name = "other"
	defer testutil.Must(s.Node.OpenListener(&other))(t).Close() //nolint:errcheck // it never served
	_, err := kmipChain(t, s, "127.0.0.1")
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok || !slices.Equal(refused.UnverifiedCertificates[0].Raw, own) {
		t.Errorf("the handshake = %v, want it to show the certificate of the file", err)
	}

	// A certificate that renews itself, and so always expires first, must not hide the file's.
	api := config.Listener{Name: "issued", Serves: config.ServesAPI, Address: "127.0.0.1:0", Issued: true}
	defer testutil.Must(s.Node.OpenListener(&api))(t).Close() //nolint:errcheck // it never served
	if notices := noticesAt(t, s, time.Now().AddDate(1, 0, -179)); strings.Count(notices, "\n") != 1 || !strings.Contains(notices, `"node-id"`) {
		t.Errorf("the notices are %q, want one about the node's file", notices)
	}
}

// noticesAt returns the notices that are due at a time, 180 days ahead.
func noticesAt(t *testing.T, s *nodetest.Served, at time.Time) string {
	t.Helper()
	var facts operator.AllFacts
	if err := json.Unmarshal(operatorCall(s.Node, http.MethodGet, "/v1/nodes", "").Body.Bytes(), &facts); err != nil {
		t.Fatal(err)
	}
	target := config.Events{Name: "t", File: filepath.Join(t.TempDir(), "events"), DaysBefore: []int{180}}
	if err := s.Node.LookAhead(t.Context(), target, &facts, at); err != nil {
		t.Fatal(err)
	}
	return string(testutil.Must(os.ReadFile(target.File))(t))
}

// putClient makes a user with a certificate.
func putClient(t *testing.T, s *nodetest.Served, name string, until time.Time, active bool) {
	t.Helper()
	digest := sha256.Sum256([]byte(name))
	user := fsm.Identity{Account: s.File.Account, Type: fsm.IdentityUser, ID: "AIDA" + name, Name: name, Path: "/"}
	user.Credentials = []fsm.Credential{{ID: name, Kind: fsm.CredentialCertificate, Digest: digest[:], Active: active, ExpiresAt: until.UnixMilli()}}
	if err := s.Node.Service().ProposeSetup(t.Context(), &fsm.PutIdentity{Identity: user}); err != nil {
		t.Fatal(err)
	}
}

func TestExpiryOfKMIPCertificates(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, withKMIP(nodetest.Config(t), "kmip.example.internal"))
	leaf := testutil.Must(kmipChain(t, s, "kmip.example.internal"))(t)[0]
	if leaf.Subject.CommonName != "kmip.example.internal" || leaf.NotAfter.Before(time.Now().AddDate(9, 0, 0)) {
		t.Errorf("the certificate is for %s until %s, want the first of tls_names for ten years", leaf.Subject, leaf.NotAfter)
	}
	for days, want := range map[int]bool{181: false, 179: true} {
		if got := s.Node.CertificateTrouble("kmip", leaf.NotAfter.AddDate(0, 0, -days)); (got != "") != want {
			t.Errorf("%d days before its end the certificate's trouble is %q, want one: %t", days, got, want)
		}
	}
	if notices := noticesAt(t, s, leaf.NotAfter.AddDate(0, 0, -179)); strings.Count(notices, "\n") != 1 || !strings.Contains(notices, `"protocol":"kmip"`) {
		t.Errorf("the notices are %q, want one about KMIP", notices)
	}

	soon := time.Now().AddDate(0, 0, 29)
	putClient(t, s, "later", time.Now().AddDate(0, 0, 31), true)
	putClient(t, s, "retired", time.Now().AddDate(0, 0, 1), false)
	wantKMIPRisks(t, s, "while no active certificate ends soon")
	putClient(t, s, "nas", soon, true)
	wantKMIPRisks(t, s, "29 days before a client's ends", "client_certificate_expiring")
	want := soon.UTC().Format(time.DateOnly) + " " + s.File.Account + "/nas."
	if status := operatorCall(s.Node, http.MethodGet, "/v1/status", "").Body.String(); !strings.Contains(status, ": "+want) {
		t.Errorf("GET /v1/status = %s, want it to name only %q", status, want)
	}
	w := httptest.NewRecorder()
	s.Node.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for series, at := range map[string]time.Time{
		"trent_kmip_certificate_expiry_timestamp_seconds":                           leaf.NotAfter,
		`trent_client_certificate_expiry_timestamp_seconds{account="111122223333"}`: soon,
	} {
		if line := fmt.Sprintf("%s %g\n", series, float64(at.Unix())); !strings.Contains(w.Body.String(), line) {
			t.Errorf("GET /metrics has no %q", line)
		}
	}
}
