package config

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/oidc"
)

// SignIn is a way to sign in to the web console: with an OpenID Connect provider, as a role.
type SignIn struct {
	Name     string `hcl:"name,label"`
	Issuer   string `hcl:"issuer"`
	ClientID string `hcl:"client_id"`
	Role     string `hcl:"role"`
	Scope    string `hcl:"scope,optional"`
	// TokenEndpoint is for providers that issue tokens at another host than the issuer's.
	TokenEndpoint string `hcl:"token_endpoint,optional"`
}

func (s *SignIn) complete() error {
	setDefault(&s.Scope, "openid email")
	if err := oidc.CheckURL(s.Issuer); err != nil {
		return fmt.Errorf("issuer %q: %w", s.Issuer, err)
	}
	if s.ClientID == "" {
		return errors.New("client_id is empty: register the console with the provider to get one")
	}
	if p, ok := arn.ParsePrincipal(s.Role); !ok || p.Kind != arn.Role {
		return fmt.Errorf("role %q is not the ARN of a role, such as arn:aws:iam::111122223333:role/staff", s.Role)
	}
	if u, err := url.Parse(s.TokenEndpoint); s.TokenEndpoint != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		return fmt.Errorf("token_endpoint %q is not an https:// address", s.TokenEndpoint)
	}
	return nil
}

// completeSignIns checks the ways to sign in.
func (l *Listener) completeSignIns() error {
	if len(l.SignIns) > 0 && !l.Console {
		return errors.New("sign_in is for the web console: set console = true too")
	}
	for i := range l.SignIns {
		if err := l.SignIns[i].complete(); err != nil {
			return fmt.Errorf("sign_in %q: %w", l.SignIns[i].Name, err)
		}
	}
	return nil
}

// checkConsoleRegions checks the addresses of the console's region switch.
func (l *Listener) checkConsoleRegions() error {
	if len(l.ConsoleRegions) > 0 && !l.Console {
		return errors.New("console_regions is for the web console: set console = true too")
	}
	for name, address := range l.ConsoleRegions {
		if !arn.ValidRegion(name) {
			return fmt.Errorf("console_regions: %q is not the name of a region", name)
		}
		if u, err := url.Parse(address); err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil {
			return fmt.Errorf("console_regions: the address of %s is not like https://kms.example.internal:7600", name)
		}
	}
	return nil
}
