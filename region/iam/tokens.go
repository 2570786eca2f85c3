package iam

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"net/http"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// TokenService is the service of the only service-specific credentials: tokens for Vault's API.
const TokenService = "vault"

const (
	// tokenPrefix lets scanners for leaked secrets recognize a token.
	tokenPrefix = "trent."
	maxTokens   = 32
)

// Token describes a token without its secret.
type Token struct {
	UserName       string               `wire:"UserName"`
	Status         string               `wire:"Status"`
	CreateDate     time.Time            `wire:"CreateDate"`
	ExpirationDate shape.Opt[time.Time] `wire:"ExpirationDate"`
	ID             string               `wire:"ServiceSpecificCredentialId"`
	ServiceName    string               `wire:"ServiceName"`
	// Lists have these two, which AWS lacks. Uses before TrackingStartDate are not known.
	LastUsedDate      shape.Opt[time.Time] `wire:"LastUsedDate"`
	TrackingStartDate shape.Opt[time.Time] `wire:"TrackingStartDate"`
}

func showToken(u *fsm.Identity, c *fsm.Credential) Token {
	t := Token{UserName: u.Name, Status: statusOf(c.Active), CreateDate: instant(c.CreatedAt), ID: c.ID, ServiceName: TokenService}
	if c.ExpiresAt != 0 {
		t.ExpirationDate = shape.Some(instant(c.ExpiresAt))
	}
	return t
}

// lastUseOf returns the last use of a token or certificate, and since when its uses are known.
func (s Service) lastUseOf(st *fsm.State, u *fsm.Identity, c *fsm.Credential) (last, since shape.Opt[time.Time]) {
	if use := s.LastCredentialUse(st, fsm.HeldID(u.ID, c.ID)); use != nil {
		last = shape.Some(instant(use.At))
	}
	if tracked := st.Region().TrackedSince; tracked != 0 {
		since = shape.Some(instant(max(tracked, c.CreatedAt)))
	}
	return last, since
}

// tokensOf returns the tokens of a user, none for the root user.
func tokensOf(u *fsm.Identity) []fsm.Credential {
	if u == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(u.Credentials), func(c fsm.Credential) bool { return c.Kind != fsm.CredentialToken })
}

// CreateTokenInput asks for a token, which expires only if it is given an age.
type CreateTokenInput struct {
	UserName          string           `wire:"UserName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	ServiceName       string           `wire:"ServiceName,required"`
	CredentialAgeDays shape.Opt[int32] `wire:"CredentialAgeDays" range:"1..36600"`
}

// Resolve implements Input.
func (in *CreateTokenInput) Resolve(r *region.Resolver) error {
	return resolveUserOrSelf(r, shape.Some(in.UserName))
}

// NewToken is a token with its secret. Older clients know only ServicePassword, so both members have it.
type NewToken struct {
	Token    Token        `wire:",inline"`
	Secret   shape.Secret `wire:"ServiceCredentialSecret"`
	Password shape.Secret `wire:"ServicePassword"`
}

// CreateTokenOutput is the only place where a token is ever shown.
type CreateTokenOutput struct {
	Token *NewToken `wire:"ServiceSpecificCredential"`
}

// TokenRecord is what the audit record of a new token shows: all but the secret.
type TokenRecord struct {
	Token Token `wire:"ServiceSpecificCredential"`
}

// CreateToken is IAM's CreateServiceSpecificCredential. Only the token's hash is stored.
func (s Service) CreateToken(ctx context.Context, c *region.Call, in *CreateTokenInput) (*CreateTokenOutput, error) {
	u, err := identityOf(c, fsm.IdentityUser, in.UserName)
	switch {
	case err != nil:
		return nil, err
	case in.ServiceName != TokenService:
		return nil, &iamfault.Error{Name: "NotSupportedService", Status: http.StatusNotFound,
			Message: "The only service with credentials of its own is " + TokenService + "."}
	case c.State.FeatureLevel() < fsm.LevelCredentials:
		return nil, iamfault.InvalidInput("Users can have tokens once all nodes of the region are upgraded.")
	case len(tokensOf(u)) >= maxTokens:
		return nil, iamfault.LimitExceeded("Cannot exceed quota for ServiceSpecificCredentialsPerUser: %d", maxTokens)
	}
	var random [32 + 10]byte
	defer clear(random[:])
	if err := s.Random(ctx, random[:]); err != nil {
		return nil, err
	}
	secret := shape.NewSecret(hex.AppendEncode([]byte(tokenPrefix), random[:32]))
	digest := sha256.Sum256(secret.Bytes())
	token := &fsm.Credential{
		ID: "ACCA" + base32.StdEncoding.EncodeToString(random[32:]), Kind: fsm.CredentialToken, Digest: digest[:],
		Active: true, CreatedAt: c.Millis(),
	}
	if days, expires := in.CredentialAgeDays.Get(); expires {
		token.ExpiresAt = c.Now.Add(time.Duration(days) * 24 * time.Hour).UnixMilli()
	}
	shown := showToken(u, token)
	if _, err := s.putIdentity(ctx, c, u, withCredential(u, token.ID, token), &TokenRecord{shown}); err != nil {
		secret.Wipe()
		return nil, err
	}
	return &CreateTokenOutput{&NewToken{shown, secret, secret}}, nil
}

// DeleteTokenInput names a token.
type DeleteTokenInput struct {
	UserName shape.Opt[string] `wire:"UserName" len:"1..64" pattern:"[\\w+=,.@-]+"`
	ID       string            `wire:"ServiceSpecificCredentialId,required" len:"20..128" pattern:"[\\w]+"`
}

// Resolve implements Input.
func (in *DeleteTokenInput) Resolve(r *region.Resolver) error {
	return resolveUserOrSelf(r, in.UserName)
}

// DeleteToken is IAM's DeleteServiceSpecificCredential. Once it is acknowledged, no node accepts the token.
func (s Service) DeleteToken(ctx context.Context, c *region.Call, in *DeleteTokenInput) (*region.None, error) {
	u, err := self(c, in.UserName)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(tokensOf(u), func(t fsm.Credential) bool { return t.ID == in.ID }) {
		return nil, iamfault.NoSuchEntity("The service-specific credential with id %s cannot be found.", in.ID)
	}
	return s.changeIdentity(ctx, c, u, func(next *fsm.Identity) { *next = withCredential(u, in.ID, nil) })
}

// ListTokensOutput is a page of tokens.
type ListTokensOutput struct {
	Tokens      []Token           `wire:"ServiceSpecificCredentials"`
	IsTruncated bool              `wire:"IsTruncated"`
	Marker      shape.Opt[string] `wire:"Marker"`
}

// ListTokens is IAM's ListServiceSpecificCredentials.
func (s Service) ListTokens(_ context.Context, c *region.Call, in *ServiceSpecificCredentialsInput) (*ListTokensOutput, error) {
	users, of := c.State.Identities(c.Caller.Account, fsm.IdentityUser, ""), "*"
	if !in.ofAllUsers() {
		u, err := self(c, in.Of.UserName)
		if err != nil {
			return nil, err
		}
		users, of = slices.Values([]*fsm.Identity{u}), principalOf(u)
	}
	var all []Token
	if in.ServiceName.Or(TokenService) == TokenService {
		for u := range users {
			for _, token := range tokensOf(u) {
				shown := showToken(u, &token)
				shown.LastUsedDate, shown.TrackingStartDate = s.lastUseOf(c.State, u, &token)
				all = append(all, shown)
			}
		}
	}
	out := &ListTokensOutput{Tokens: []Token{}}
	var err error
	out.Marker, out.IsTruncated, err = slicePage(c, of, page{in.Of.Marker, in.Of.MaxItems}, all,
		func(t Token) string { return t.ID }, &out.Tokens)
	return out, err
}
