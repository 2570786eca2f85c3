package oidc

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/hsm/xks"
)

// TestKeysOnAnotherHost: as with Google, the configuration names another host. Names are resolved by the test,
// and every connection ends at its own server.
func TestKeysOnAnotherHost(t *testing.T) {
	k := newSigner(t, "ES256", "k")
	keys, i := newIssuer(t, setOf(k.jwk(""))), newIssuer(t, "")
	const host = "example.com" // which the test servers' certificate is for
	i.set("", func(w http.ResponseWriter, r *http.Request) bool {
		return configured(func(*issuer) (string, string) { return "", "https://" + host + ":6443/a/keys" })(i, w, r)
	})
	own := keys.Listener.Addr().String()
	for _, c := range []struct {
		what, resolved string
		route          *xks.Route
		dialed         string // "" if it is refused
	}{
		{"a public address", "1.2.3.4", nil, "1.2.3.4:6443"},
		{"loopback", "127.0.0.1", nil, ""},
		{"a route", "127.0.0.1", &xks.Route{Address: own}, own},
		{"another account's route", "127.0.0.1", &xks.Route{Address: own, Accounts: &[]string{"444455556666"}}, ""},
	} {
		var dialed string
		client := xks.NewClient(xks.Config{
			Routes: map[string]*xks.Route{host: c.route},
			Lookup: func(context.Context, string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr(c.resolved)}, nil
			},
			Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				dialed = address
				return (&net.Dialer{}).DialContext(ctx, network, own)
			},
		})
		s, _ := i.source()
		s.Elsewhere = client.Reach
		err := s.Verify(t.Context(), i.who(), tokenOf(t, k))
		if dialed != c.dialed || (err == nil) != (c.dialed != "") {
			t.Errorf("%s: Verify dialed %q and returned %v, want %q", c.what, dialed, err, c.dialed)
		}
	}
	s, _ := i.source()
	s.Elsewhere = xks.NewClient(xks.Config{Routes: map[string]*xks.Route{host: {Address: own, Roots: x509.NewCertPool()}}}).Reach
	if err := s.Verify(t.Context(), i.who(), tokenOf(t, k)); !errors.Is(err, ErrFetch) {
		t.Errorf("a route with other authorities: %v, want %v", err, ErrFetch)
	}
}

// TestFlatSessionTags has the claims of the flattened example in IAM's guide, "Pass session tags in AWS STS".
func TestFlatSessionTags(t *testing.T) {
	k := newSigner(t, "ES256", "k")
	check := func(claims map[string]any) (*Claims, error) {
		tok, err := Parse(k.good(t, claims))
		if err != nil {
			t.Fatal(err)
		}
		return tok.Check(issuer0, []string{"sts.amazonaws.com"}, now0)
	}
	claims := map[string]any{
		"https://aws.amazon.com/tags/principal_tags/Project":    "Automation",
		"https://aws.amazon.com/tags/principal_tags/CostCenter": "987654",
		"https://aws.amazon.com/tags/transitive_tag_keys":       []string{"Project", "CostCenter"},
	}
	c, err := check(claims)
	if err != nil {
		t.Fatal(err)
	}
	want := []any{[]Tag{{"CostCenter", "987654"}, {"Project", "Automation"}}, []string{"Project", "CostCenter"}}
	if diff := cmp.Diff(want, []any{c.Tags, c.Transitive}); diff != "" {
		t.Errorf("tags and transitive keys (-want +got):\n%s", diff)
	}
	claims[tagsClaim] = map[string]any{"principal_tags": map[string]any{"Project": "other"}}
	if _, err := check(claims); !errors.Is(err, ErrMalformed) {
		t.Errorf("a tag in both forms: %v, want %v", err, ErrMalformed)
	}
}
