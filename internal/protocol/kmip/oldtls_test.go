package kmip_test

import (
	"bytes"
	"crypto/fips140"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ovh "github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// withoutFIPS reports whether FIPS mode is off. If it is on, the test has been run in a process in
// which it is off.
func withoutFIPS(t *testing.T) bool {
	t.Helper()
	if !fips140.Enabled() {
		return true
	}
	testutil.NotQuick(t)
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$") //nolint:gosec // this program
	cmd.Env = append(os.Environ(), "GODEBUG=fips140=off")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("with fips140=off: %v\n%s", err, out)
	}
	if bytes.Contains(out, []byte("--- SKIP")) {
		t.Skipf("%s", out)
	}
	return false
}

func writeFile(t testing.TB, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// oldServerFiles writes an RSA certificate that has its name only in the subject, its key and its
// CA.
func oldServerFiles(t *testing.T, name string) (certificate, key, ca string) {
	private, issuerKey := testutil.Must(publishedrsa.Generate(2048))(t), testutil.Must(publishedrsa.Generate(2048))(t)
	until := time.Now().Add(time.Hour)
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "old CA"}, NotAfter: until, IsCA: true, BasicConstraintsValid: true}
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: until}
	write := func(label string, der []byte, err error) string {
		return writeFile(t, pem.EncodeToMemory(&pem.Block{Type: label, Bytes: testutil.Must(der, err)(t)}))
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, issuer, private.Public(), issuerKey)
	certificate = write("CERTIFICATE", der, err)
	der, err = x509.CreateCertificate(rand.Reader, issuer, issuer, issuerKey.Public(), issuerKey)
	return certificate, write("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(private), nil), write("CERTIFICATE", der, err)
}

// rsaLab is a lab whose KMIP listener has an RSA certificate.
func rsaLab(t *testing.T, legacy bool) *lab {
	certificate, key, _ := oldServerFiles(t, "127.0.0.1")
	return newLabWith(t, func(f *config.File, _ *node.Outside) {
		f.Listeners[1].CertFile, f.Listeners[1].KeyFile = certificate, key
		f.Listeners[1].LegacyTLS = legacy
	})
}

// oldClient sends a Query by OpenSSL without Extended Master Secret, and returns the suite.
func (l *lab) oldClient(t *testing.T, dir, suites string) (string, error) {
	certificate, key := pair(dir)
	_, port, _ := net.SplitHostPort(l.kmip)
	const python = "/usr/bin/python3" // Debian's, with OpenSSL 3
	if _, err := exec.LookPath(python); err != nil {
		t.Skip("Python is not installed; .ci/tools installs it")
	}
	cmd := exec.CommandContext(t.Context(), python, "-IS", "testdata/oldclient.py", port, certificate, key, suites) //nolint:gosec // the test's own
	cmd.Stdin = bytes.NewReader((&session{lab: l}).encode("Query QueryFunction=e3"))
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func TestLegacyClients(t *testing.T) {
	t.Parallel()
	if !withoutFIPS(t) {
		return
	}
	l := rsaLab(t, true)
	_, _, dir := l.enrol("nas")
	for _, suite := range []string{"ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-AES256-SHA", "AES256-GCM-SHA384", "AES128-SHA256", "AES128-SHA"} {
		if got, err := l.oldClient(t, dir, suite); got != suite {
			t.Errorf("a client with only %s prints %q, %v, want that suite", suite, got, err)
		}
	}
	const best = "ECDHE-RSA-AES128-GCM-SHA256"
	if got, err := l.oldClient(t, dir, "AES128-SHA:"+best); got != best {
		t.Errorf("a client that prefers RSA key exchange prints %q, %v, want %s", got, err, best)
	}
	if got, err := l.oldClient(t, dir, "ECDHE-RSA-AES256-SHA384"); err == nil {
		t.Errorf("a client with a suite that Go lacks prints %q, want a failure", got)
	}
	l.logs("even with tls_legacy")
}

func TestLegacyNeedsFIPSOff(t *testing.T) {
	if !fips140.Enabled() {
		t.Skip("this build has FIPS mode off")
	}
	f := nodetest.Config(t)
	settings := writeFile(t, []byte(`region = "us-east-1"
		account = "111122223333"
		data_dir = "`+f.DataDir+`"
		hsm "embedded" { pin_file = "`+f.HSM.PINFile+`" }
		listener "api" { address = "127.0.0.1:0" }
		listener "old" {
			serves = "kmip"
			address = "127.0.0.1:0"
			tls_legacy = true
		}`))
	(&lab{TB: t}).trent(`listener "old": tls_legacy.*GODEBUG=fips140=off.*error: `, "", "operator", "check", "--config", settings)
	n, _, _ := nodetest.Region(t, f)
	defer n.Close(t.Context())
	_, err := n.OpenListener(&config.Listener{Name: "old", Serves: "kmip", Address: "127.0.0.1:0", Issued: true, LegacyTLS: true})
	if err == nil || !strings.Contains(err.Error(), "GODEBUG=fips140=off") {
		t.Errorf("OpenListener(tls_legacy) in FIPS mode = %v, want the way to turn the mode off", err)
	}
}

// TestFailedHandshakes: each cause gets its line with a cure, however often another is logged.
func TestFailedHandshakes(t *testing.T) {
	t.Parallel()
	l := rsaLab(t, false)
	_, _, dir := l.enrol("nas")
	try := func(change func(*tls.Config)) {
		t.Helper()
		cfg := l.tls(dir)
		cfg.InsecureSkipVerify, cfg.MaxVersion = true, tls.VersionTLS12
		change(cfg)
		if _, err := tls.Dial("tcp", l.kmip, cfg); err == nil {
			t.Fatal("the handshake succeeds, want a failure")
		}
	}
	const flood = 50
	began := time.Now()
	for range flood {
		try(func(c *tls.Config) { c.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256} })
	}
	l.logs("no cipher suite in common")
	try(func(c *tls.Config) { c.Certificates = nil })
	l.logs("trent kmip enrol")
	try(func(c *tls.Config) { c.InsecureSkipVerify = false })
	l.logs("does not trust")
	plain := testutil.Must(net.Dial("tcp", l.kmip))(t)
	defer func() { _ = plain.Close() }()
	testutil.Must(plain.Write((&session{lab: l}).encode("Query")))(t)
	l.logs("does not speak TLS")
	l.mu.Lock()
	lines := strings.Count(l.log.String(), "no cipher suite in common")
	l.mu.Unlock()
	if most := int(time.Since(began)/time.Second) + 1; lines > most {
		t.Errorf("%d failures are logged in %d lines, want at most %d", flood, lines, most)
	}
	if fips140.Enabled() {
		if got, err := l.oldClient(t, dir, "ECDHE-RSA-AES128-GCM-SHA256"); err == nil {
			t.Errorf("a client without Extended Master Secret prints %q, want a failure", got)
		}
		l.logs(`lacks Extended Master Secret" cure="update the client, or set tls_legacy`)
	}
}

// oldServer stands before the lab's listener with its own TLS. It takes one connection after the
// other, and credentials returns those of the last request.
func (l *lab) oldServer(dir string, cfg *tls.Config) (address string, credentials func() *ovh.Authentication) {
	ln := testutil.Must(tls.Listen("tcp", "127.0.0.1:0", cfg))(l)
	behind := l.connect(dir, 4).conn
	var mu sync.Mutex
	var last ovh.RequestMessage
	read := func(c net.Conn) ([]byte, error) {
		message := make([]byte, 8)
		if _, err := io.ReadFull(c, message); err != nil {
			return nil, err
		}
		message = append(message, make([]byte, binary.BigEndian.Uint32(message[4:]))...)
		_, err := io.ReadFull(c, message[8:])
		return message, err
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			for request, err := read(c); err == nil; request, err = read(c) { // the command reports what fails here
				mu.Lock()
				last = ovh.RequestMessage{}
				_ = ttlv.UnmarshalTTLV(request, &last)
				mu.Unlock()
				_, _ = behind.Write(request)
				answer, _ := read(behind)
				_, _ = c.Write(answer)
			}
			_ = c.Close()
		}
	})
	l.Cleanup(func() {
		_ = ln.Close()
		serving.Wait()
	})
	return ln.Addr().String(), func() *ovh.Authentication {
		mu.Lock()
		defer mu.Unlock()
		return last.Header.Authentication
	}
}

func TestExportTrustsAndSignsIn(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	l.connect(dir, 4).want(createAES, created)
	certificate, key, ca := oldServerFiles(t, "Old.example")
	own := testutil.Must(tls.LoadX509KeyPair(certificate, key))(t)
	address, credentials := l.oldServer(dir, &tls.Config{Certificates: []tls.Certificate{own}, MinVersion: tls.VersionTLS12})
	client, clientKey := pair(dir)
	export := func(want string, flags ...string) {
		t.Helper()
		l.trent(want, "", append([]string{"kmip", "export", address, "--certificate", client, "--key", clientKey}, flags...)...)
	}
	export("1 fetched", "--ca-file", ca, "--server-name", "old.example")
	export(`error: .*"Old.example".*--server-name`, "--ca-file", ca)
	export("error: .*unknown authority.*--ca-file", "--ca-file", l.caFile, "--server-name", "old.example")
	export("1 fetched", "--ca-file", certificate)
	if got := credentials(); got != nil {
		t.Errorf("without --user a request has the credentials %v, want none", got)
	}
	password := writeFile(t, []byte("\xef\xbb\xbf pass wörd\r\n"))
	export("error: .*--user", "--ca-file", certificate, "--password-file", password)
	l.trent("1 fetched", "", "kmip", "export", address, "--ca-file", certificate, "--user", "ann", "--password-file", password)
	got := credentials()
	if want := (ovh.CredentialValueUserPassword{Username: "ann", Password: " pass wörd"}); got == nil ||
		*got.Credential.CredentialValue.UserPassword != want {
		t.Errorf("with --user a request has the credentials %v, want %v", got, want)
	}
	if fips140.Enabled() {
		export("error: .*GODEBUG=fips140=off", "--ca-file", certificate, "--tls-legacy")
	}
}

func TestExportByRSAKeyExchange(t *testing.T) {
	t.Parallel()
	if !withoutFIPS(t) {
		return
	}
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	l.connect(dir, 4).want(createAES, created)
	certificate, key, ca := oldServerFiles(t, "127.0.0.1")
	address, _ := l.oldServer(dir, &tls.Config{
		Certificates: []tls.Certificate{testutil.Must(tls.LoadX509KeyPair(certificate, key))(t)},
		MaxVersion:   tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA256}, //nolint:gosec // an old server
	})
	client, clientKey := pair(dir)
	export := []string{"kmip", "export", address, "--certificate", client, "--key", clientKey, "--ca-file", ca}
	l.trent("error: .*--tls-legacy", "", export...)
	l.trent("1 fetched", "", append(export, "--tls-legacy")...)
}

// TestExportFromOldPyKMIP runs PyKMIP's server with all that an old one has.
func TestExportFromOldPyKMIP(t *testing.T) {
	if os.Getenv("TRENT_CLIENTS") == "" {
		t.Skip("make clients runs this")
	}
	l := &lab{TB: t}
	dir := l.identity()
	client, clientKey := pair(dir)
	certificate, key, ca := oldServerFiles(t, "127.0.0.1")
	noEMS := "OPENSSL_CONF=" + writeFile(t, []byte("openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nOptions=-ExtendedMasterSecret\n"))
	flags := []string{"--certificate", client, "--key", clientKey, "--ca-file", ca, "--user", "ann", "--password-file", writeFile(t, []byte("pw"))}
	if fips140.Enabled() {
		address := pykmipServerWith(t, l, client, certificate, key, "")
		l.trent("0 fetched", "", slices.Concat([]string{"kmip", "export", address}, flags)...)
		address = pykmipServerWith(t, l, client, certificate, key, "", noEMS)
		l.trent("error: .*Extended Master Secret.*GODEBUG=fips140=off", "", slices.Concat([]string{"kmip", "export", address}, flags)...)
	}
	if !withoutFIPS(t) {
		return
	}
	address := pykmipServerWith(t, l, client, certificate, key, "tls_cipher_suites=AES128-SHA256\n", noEMS)
	conn := testutil.Must(tls.Dial("tcp", address, &tls.Config{
		InsecureSkipVerify: true, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA256}, //nolint:gosec // an old server
		Certificates: []tls.Certificate{testutil.Must(tls.LoadX509KeyPair(client, clientKey))(t)},
	}))(t)
	defer func() { _ = conn.Close() }()
	(&session{lab: l, conn: conn, minor: 2}).want("Create ObjectType=e2 TemplateAttribute{@Cryptographic+Algorithm=e3 "+
		"@Cryptographic+Length=256 @Cryptographic+Usage+Mask=12}", "ok ObjectType=e2 UID='1")
	l.trent("1 fetched", "", slices.Concat([]string{"kmip", "export", address, "--tls-legacy"}, flags)...)
}
