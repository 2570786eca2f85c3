package vault_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestLongBody writes the whole request before it reads, as Python's clients do.
func TestLongBody(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	body := strings.Repeat("x", 24<<20) // more than the sockets hold
	for name, rest := range map[string]string{
		"with a length": fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body),
		"in chunks":     fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(body), body),
		"announced":     "Content-Length: 5242880\r\nExpect: 100-continue\r\n\r\n",
		"without end":   "Content-Length: 1000000000\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			conn := testutil.Must(new(net.Dialer).DialContext(t.Context(), "tcp", l.Addresses[1]))(t)
			defer func() { _ = conn.Close() }()
			testutil.Must(io.WriteString(conn, "POST /v1/transit/encrypt/a HTTP/1.1\r\nHost: localhost\r\n"+rest))(t)
			resp := testutil.Must(http.ReadResponse(bufio.NewReader(conn), nil))(t)
			defer func() { _ = resp.Body.Close() }()
			answer := string(testutil.Must(io.ReadAll(resp.Body))(t))
			if resp.StatusCode != http.StatusRequestEntityTooLarge || !strings.HasPrefix(answer, `{"errors":["The request body exceeds`) {
				t.Errorf("a long body is answered with %d %s, want 413 and the limit", resp.StatusCode, answer)
			}
		})
	}
}

func TestOtherLoginMethods(t *testing.T) {
	t.Parallel()
	c := newLab(t).client("")
	for _, path := range []string{"userpass/login/ann", "corp/ldap/login/ann", "oidc/oidc/auth_url"} {
		c.want(`PUT auth/` + path + ` {"password":"x"} => 405 unsupported login method`)
	}
	c.want(`PUT auth/userpass/users/ann {"password":"x"} => 403 permission denied`)
}
