package console_test

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ovh/kmip-go/kmipclient"

	"github.com/trentkms/trent/integration/ports"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestWhoFetched: a fetch by KMIP or Vault's API shows wherever calls are listed, and a look at
// metadata only on request.
func TestWhoFetched(t *testing.T) {
	t.Parallel()
	listener := fmt.Sprintf("127.0.0.1:%d", testutil.Must(ports.Range(1))(t))
	s := trenttest.Start(t, trenttest.Options{Args: []string{"--vault", "--kmip", "--kmip-listen", listener}})
	p := newTab(t, browser(t))
	p.open(s.Console())
	fetchByKMIP(t, s, listener)
	fetchByVault(t, s)
	for _, c := range []struct{ user, keyring, fetch, look string }{
		{"nas", "kmip/nas", "Get", "GetAttributes"},
		{"backup", "kv/db", "GetSecretValue", "DescribeSecret"},
	} {
		shown := func(where string) {
			t.Helper()
			p.see(c.user + " " + c.fetch + " " + c.keyring)
			if strings.Contains(eval[string](p, "document.querySelector('.events').innerText"), c.look) {
				t.Errorf("%s lists %s, want no look at metadata", where, c.look)
			}
		}
		p.press("Keys")
		p.press(c.keyring)
		p.press("Activity")
		p.see("Recent calls")
		shown("the keyring's page")
		p.press("Identities")
		p.press(c.user)
		p.see("Recent activity")
		shown("the user's page")
		p.press("Audit log")
		p.see("Export CSV")
		shown("the audit log")
		got, want := p.download("Export CSV"), fmt.Sprintf(`/%s",%q`, c.user, c.fetch)
		if !strings.Contains(got, want) || strings.Contains(got, c.look) {
			t.Errorf("the export is\n%.2000s\nwant a line with %s, and none with %s", got, want, c.look)
		}
		p.open(s.Endpoint + "/console/#/trail?reads=on&user=" + c.user)
		p.see(c.user + " " + c.look)
	}
}

func fetchByKMIP(t *testing.T, s *trenttest.Server, listener string) {
	dir := t.TempDir()
	client := testutil.Must(kmipenrol.Enrol(t.Context(), rootOf(t, s), "nas", ""))(t)
	testutil.Must(client.Pin(t.Context(), testutil.Must(kmipenrol.MakeIdentity(dir, "nas", 1))(t)))(t)
	pair := testutil.Must(tls.LoadX509KeyPair(filepath.Join(dir, "client.pem"), filepath.Join(dir, "client.key")))(t)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true} //nolint:gosec // the test's own node
	c := testutil.Must(kmipclient.Dial(listener, kmipclient.WithTlsConfig(config)))(t)
	defer func() { _ = c.Close() }()
	id := testutil.Must(c.Create().AES(256, 0).Exec())(t).UniqueIdentifier
	testutil.Must(c.GetAttributes(id).Exec())(t)
	testutil.Must(c.Get(id).Exec())(t)
}

func fetchByVault(t *testing.T, s *trenttest.Server) {
	root, client := rootOf(t, s), vaultenrol.Client{User: "backup", Mounts: []string{"db"}, Write: true}
	token := testutil.Must(client.Enrol(t.Context(), root))(t)
	for _, call := range []string{`POST data/a {"data":{"a":"b"}}`, "GET metadata/a ", "GET data/a "} {
		part := strings.Split(call, " ")
		address, body := s.Endpoint+"/v1/db/"+part[1], strings.NewReader(part[2])
		r := testutil.Must(http.NewRequestWithContext(t.Context(), part[0], address, body))(t)
		r.Header.Set("X-Vault-Token", token.Secret)
		answer := testutil.Must(root.Do(r))(t)
		_ = answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Fatalf("%s = %d, want 200", call, answer.StatusCode)
		}
	}
}
