package authn

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/cache"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/oidc"
	"github.com/trentkms/trent/region/shape"
)

// bearers finds out who brings a provider's token. Providers are looked up in the state of each request; only keys are cached.
type bearers struct {
	service *region.Service
	log     *slog.Logger
	source  *oidc.Source
	// warned limits the log's lines about issuers that cannot be reached: anyone who can reach the node can cause them.
	warned throttle.Sampler
}

// keySets are the parsed key sets of the providers that have one, by its text.
var keySets = cache.New[string, *oidc.KeySet](cache.Shared, "key_sets")

// Bearer is the caller that a token of one of an account's providers makes.
func (b *bearers) Bearer(ctx context.Context, c *region.Call, account string, secret shape.Secret) (*region.Caller, error) {
	st := c.State
	if err := b.service.FreshIdentities(st); err != nil {
		return nil, err
	}
	token, err := oidc.Parse(string(secret.Bytes()))
	if err != nil {
		return nil, b.refuse(nil, err)
	}
	issuer := token.Issuer()
	url, _ := strings.CutPrefix(issuer, "https://")
	p := st.OIDCProvider(account, url)
	if p == nil || issuer == url {
		return nil, iamfault.InvalidIdentityToken("No OpenIDConnect provider found in your account for %.256s", issuer)
	}
	if err := b.verify(ctx, p, token); err != nil {
		return nil, b.refuse(p, err)
	}
	check := token.Check
	if p.ByParty() {
		check = token.CheckParty
	}
	claims, err := check("https://"+p.URL, p.ClientIDs, c.Now)
	if err != nil {
		return nil, b.refuse(p, err)
	}
	return b.caller(p, claims), nil
}

// verify checks the signature under the provider's own key set, or under the keys that its issuer publishes.
func (b *bearers) verify(ctx context.Context, p *fsm.OIDCProvider, t *oidc.Token) error {
	if p.Keys == "" {
		return b.source.Verify(ctx, oidc.Issuer{URL: "https://" + p.URL, Account: p.Account, Thumbprints: p.Thumbprints}, t)
	}
	set, err := keySetOf(p)
	if err != nil {
		return err
	}
	return set.Verify(t)
}

// keySetOf parses a provider's key set once.
func keySetOf(p *fsm.OIDCProvider) (*oidc.KeySet, error) {
	if set, ok := keySets.Get(p.Keys); ok {
		return set, nil
	}
	set, err := oidc.ParseKeySet([]byte(p.Keys))
	if err == nil {
		keySets.Put(p.Account, p.Keys, set)
	}
	return set, err
}

// refuse returns the error of STS for a refused token, and logs the reason for the operator.
func (b *bearers) refuse(p *fsm.OIDCProvider, err error) error {
	name := ""
	if p != nil {
		name = p.URL
	}
	said := iamfault.InvalidIdentityToken("The web identity token that was passed could not be validated.")
	switch {
	case errors.Is(err, oidc.ErrExpired):
		said = iamfault.ExpiredToken("Token expired: the current time must be before the expiration time of the token.")
	case errors.Is(err, oidc.ErrNotYet):
		said = iamfault.InvalidIdentityToken("The web identity token is not valid yet.")
	case errors.Is(err, oidc.ErrAudience):
		said = iamfault.InvalidIdentityToken("Incorrect token audience")
	case errors.Is(err, oidc.ErrFetch):
		if ok, more := b.warned.Tell(time.Now(), throttle.Key{}); ok {
			b.log.Warn("the keys of an identity provider could not be fetched", "provider", name, "error", err, "notShown", more)
		}
		said = iamfault.IDPCommunicationError("Couldn't retrieve verification key from your identity provider, please reference AssumeRoleWithWebIdentity documentation for requirements")
	case errors.Is(err, oidc.ErrNoKey):
		said = iamfault.InvalidIdentityToken("Couldn't retrieve verification key from your identity provider, please reference AssumeRoleWithWebIdentity documentation for requirements")
	case errors.Is(err, oidc.ErrBusy), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fault.Unavailable(err)
	case errors.Is(err, oidc.ErrKeySet):
		return fault.Internal(err) // it was parsed when it was put
	}
	b.log.Debug("web identity token refused", "provider", name, "reason", err)
	return said
}

// caller is the bearer of a verified token.
func (b *bearers) caller(p *fsm.OIDCProvider, c *oidc.Claims) *region.Caller {
	w := &region.WebIdentity{
		Provider: p, ProviderARN: b.service.ProviderARN(p), Subject: c.Subject, Audience: c.Audience, Claims: c.Values,
		SourceIdentity: c.SourceIdentity, Transitive: c.Transitive,
	}
	for _, t := range c.Tags {
		w.Tags = append(w.Tags, region.IAMTag{Key: t.Key, Value: t.Value})
	}
	return &region.Caller{
		Kind: region.PrincipalWebIdentity, Account: p.Account, ARN: w.ProviderARN, UserName: c.Subject, Web: w,
		PrincipalID: w.ProviderARN + ":" + strings.Join(c.Audience, " ") + ":" + c.Subject,
	}
}
