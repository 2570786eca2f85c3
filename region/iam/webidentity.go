package iam

import (
	"context"
	"slices"
	"strings"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// Bearer is an Input that comes with a token instead of a signature.
type Bearer interface {
	// Bearer returns the account whose provider's token it is, "" if the request names none, and the token.
	Bearer() (account string, token shape.Secret)
}

// AssumeRoleWithWebIdentityInput asks for a session of a role with a provider's token.
type AssumeRoleWithWebIdentityInput struct {
	_                struct{}           `refuse:"ProviderId"`
	RoleARN          string             `wire:"RoleArn,required" len:"20..2048"`
	RoleSessionName  string             `wire:"RoleSessionName,required" len:"2..64" pattern:"[\\w+=,.@-]*"`
	WebIdentityToken shape.Secret       `wire:"WebIdentityToken,required,text" len:"4..20000"`
	PolicyARNs       []PolicyDescriptor `wire:"PolicyArns" size:"0..10"`
	Policy           shape.Opt[string]  `wire:"Policy" len:"1..131072" pattern:"[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+"`
	DurationSeconds  shape.Opt[int32]   `wire:"DurationSeconds" range:"900..43200"`
}

// Bearer implements Bearer: the provider is one of the role's account.
func (in *AssumeRoleWithWebIdentityInput) Bearer() (account string, token shape.Secret) {
	p, ok := arn.ParsePrincipal(in.RoleARN)
	if !ok || p.Kind != arn.Role {
		return "", in.WebIdentityToken
	}
	return p.Account, in.WebIdentityToken
}

// Resolve needs sts:AssumeRoleWithWebIdentity on the role and, for tags and a source identity, permissions of their own; its trust
// policy decides on each.
func (in *AssumeRoleWithWebIdentityInput) Resolve(r *region.Resolver) error {
	w := r.Call.Caller.Web
	return resolveAssumed(r, "sts:AssumeRoleWithWebIdentity", in.RoleARN, region.Conditions{
		RequestTags: requestTags(w.Tags),
		IAM:         &region.IAMConditions{RoleSessionName: in.RoleSessionName, SourceIdentity: w.SourceIdentity, TransitiveTagKeys: w.Transitive},
	})
}

// AssumeRoleWithWebIdentityOutput holds the credentials of a role session.
type AssumeRoleWithWebIdentityOutput struct {
	Credentials      *region.SessionCredentials `wire:"Credentials"`
	Subject          string                     `wire:"SubjectFromWebIdentityToken"`
	AssumedRoleUser  *AssumedRoleUser           `wire:"AssumedRoleUser"`
	PackedPolicySize shape.Opt[int32]           `wire:"PackedPolicySize"`
	Provider         string                     `wire:"Provider"`
	Audience         string                     `wire:"Audience"`
	SourceIdentity   shape.Opt[string]          `wire:"SourceIdentity"`
}

// The longest values of a session's tags and source identity. A token can have longer ones.
const (
	maxSessionTags    = 50
	maxSourceIdentity = 64
)

// AssumeRoleWithWebIdentity makes a session of a role for the bearer of a token.
func (s Service) AssumeRoleWithWebIdentity(ctx context.Context, c *region.Call, in *AssumeRoleWithWebIdentityInput) (*AssumeRoleWithWebIdentityOutput, error) {
	w := c.Caller.Web
	session, err := WebSession(w, in.RoleSessionName)
	if err != nil {
		return nil, err
	}
	out, err := s.assume(ctx, c, session, in.PolicyARNs, in.Policy, in.DurationSeconds, 0)
	if err != nil {
		return nil, err
	}
	return &AssumeRoleWithWebIdentityOutput{
		Credentials: out.Credentials, Subject: w.Subject, AssumedRoleUser: out.AssumedRoleUser, PackedPolicySize: out.PackedPolicySize,
		Provider: w.ProviderARN, Audience: session.Federation.Audience, SourceIdentity: out.SourceIdentity,
	}, nil
}

// WebSession is what a provider's token says about the session that it begins.
func WebSession(w *region.WebIdentity, name string) (*region.Session, error) {
	if err := checkBearer(w); err != nil {
		return nil, err
	}
	tags, err := iamTags(w.Tags)
	if err != nil {
		return nil, err
	}
	return &region.Session{Name: name, SourceIdentity: w.SourceIdentity, Tags: tags, Transitive: w.Transitive, Federation: &region.Federation{
		Account: w.Provider.Account, URL: w.Provider.URL, ID: w.Provider.ID, Subject: w.Subject, Audience: strings.Join(w.Audience, " "),
	}}, nil
}

// checkBearer applies the rules of AssumeRole's parameters to what a token says about the session.
func checkBearer(w *region.WebIdentity) error {
	tooLong := func(t region.IAMTag) bool { return t.Key == "" || len(t.Key) > 128*4 || len(t.Value) > 256*4 }
	switch {
	case len(w.Tags) > maxSessionTags || len(w.Transitive) > maxSessionTags || slices.ContainsFunc(w.Tags, tooLong):
		return iamfault.InvalidIdentityToken("The session tags of the token are too many or too long.")
	case w.SourceIdentity != "" && (len(w.SourceIdentity) < 2 || len(w.SourceIdentity) > maxSourceIdentity):
		return iamfault.InvalidIdentityToken("The source identity of the token must have 2 to %d characters.", maxSourceIdentity)
	}
	return nil
}
