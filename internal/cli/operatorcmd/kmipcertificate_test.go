package operatorcmd

import (
	"crypto/tls"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func withKMIP(f *config.File) *config.File {
	f.Listeners = append(f.Listeners, config.Listener{Name: "kmip", Serves: config.ServesKMIP, Address: "127.0.0.1:0", Issued: true})
	return f
}

// kmipFingerprint is that of the certificate which a node shows, as vCenter's Trust stores it.
func kmipFingerprint(t *testing.T, s *nodetest.Served) string {
	t.Helper()
	_, err := tls.Dial("tcp", s.Addresses[1], &tls.Config{MinVersion: tls.VersionTLS12})
	shown, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok {
		t.Fatalf("a handshake without the CA = %v, want a certificate that is not trusted", err)
	}
	return clientcert.Fingerprint(shown.UnverifiedCertificates[0].Raw)
}

// TestKMIPCertificateLasts: only the command and --new-ca change what appliances have pinned.
func TestKMIPCertificateLasts(t *testing.T) {
	r := newKeyedRegion(t, withKMIP(nodetest.Config(t)))
	r.Node.Work()
	first := kmipFingerprint(t, r.Served.Served)
	for _, c := range []struct {
		args, want string
		refused    bool
	}{
		{"show", first, false},
		{"show --pem", "-----\nMII", false},
		{"replace", "Confirm with --yes", true},
		{"replace --dry-run --add-name KMIP.example --drop-name 127.0.0.1", "names    localhost, ::1, kmip.example", false},
		{"replace --yes --add-name kmip.example:5696", "neither a DNS name", true},
		{"replace --yes --drop-name other.example", "not among the names", true},
		{"replace --yes --drop-name localhost", "by that name nodes know", true},
		{"replace --dry-run --add-name 300.1.1.1", "not an IP address that", true},
		{"replace --dry-run --add-name 10.0.1", "not an IP address that", true},
		{"replace --dry-run --add-name 0.0.0.0", "not an IP address that", true},
		{"replace --dry-run --add-name ::", "not an IP address that", true},
		{"replace --dry-run --add-name 224.0.0.1", "not an IP address that", true},
		{"replace --dry-run --add-name 10.0.0.1,1.example", "10.0.0.1, 1.example", false},
	} {
		out, err := r.run(append([]string{"kmip-certificate"}, strings.Fields(c.args)...)...)
		if err != nil {
			out += err.Error()
		}
		if !strings.Contains(out, c.want) || (err != nil) != c.refused || kmipFingerprint(t, r.Served.Served) != first {
			t.Errorf("kmip-certificate %s = %q, %v, want %q and no change", c.args, out, err, c.want)
		}
	}
	if _, err := r.Trent(r.ID, r.Secret, "operator", "kmip-certificate", "replace", "--yes"); err == nil {
		t.Error("the root user has replaced the certificate, want it to need a named operator")
	}
	out := r.must("kmip-certificate", "replace", "--yes")
	pinned := kmipFingerprint(t, r.Served.Served)
	if pinned == first || !strings.Contains(out, pinned) {
		t.Fatalf("kmip-certificate replace prints %q, and the node shows %s, want a new one in both", out, pinned)
	}

	r.recovery = r.newRecoveryKey()
	r.must("recovery-key", "replace", r.recovery[1]+".pub", "--yes") // it destroys the old domain key
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	r.must("snapshot", "save", snapshot)
	r.Stop()
	wantPinned := func(after string, f *config.File, want bool) {
		t.Helper()
		s := r.start(f)
		if got := kmipFingerprint(t, s) == pinned; got != want {
			t.Errorf("after %s the certificate is the same: %t, want %t", after, got, want)
		}
		r.readsEveryKey(s)
	}
	wantPinned("a rotation and a restart", r.File, true)
	wantPinned("a restore on a new machine", withKMIP(testutil.Must(r.restore(snapshot))(t)), true)
	conf, _ := stoppedNode(t, r.File)
	r.must("recover", "quorum", "--yes", "--config", conf)
	wantPinned("recover quorum", r.File, true)
	r.must("recover", "quorum", "--yes", "--new-ca", "--config", conf)
	wantPinned("--new-ca", r.File, false)
}
