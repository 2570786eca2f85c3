package operator

import (
	"context"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/federation"
)

// Other regions. One that is federated gets the material of shared keys, and is believed about who
// its callers are.
var (
	ListRegions = row("GET /v1/regions", "ListRegions", Policy, effect.ReadsMetadata, "operator region list",
		func(ctx context.Context, b *Backend, _ None) ([]federation.RegionInfo, error) {
			return b.Regions.List(ctx)
		}).withCluster()
	CreateFederationToken = row("POST /v1/regions/tokens", "CreateFederationToken", Named,
		effect.ReturnsCredential|effect.Changes, "operator region token create",
		func(ctx context.Context, b *Backend, in FederationTokenRequest) (Token, error) {
			ttl, err := parseTTL(in.TTL)
			if err != nil {
				return Token{}, err
			}
			token, expires, err := b.Regions.NewToken(ctx, in.Region, ttl)
			return Token{token, expires}, err
		}).withCluster().admitting()
	ListFederationTokens = row("GET /v1/region-tokens", "ListFederationTokens", Policy,
		effect.ReadsMetadata, "operator region token list",
		func(ctx context.Context, b *Backend, _ None) ([]federation.TokenInfo, error) {
			return b.Regions.Tokens(ctx)
		}).withCluster()
	WithdrawFederationToken = row("DELETE /v1/region-tokens/{name}", "WithdrawFederationToken", Policy,
		effect.RevokesRights|effect.Destroys, "operator region token withdraw",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Regions.WithdrawToken(ctx, in.Name)
		}).withCluster()
	FederateRegion = row("POST /v1/regions/accept", "FederateRegion", Named,
		effect.GrantsRights, "operator region join",
		func(ctx context.Context, b *Backend, in FederateRequest) (*federation.Accepted, error) {
			return b.Regions.Accept(ctx, in.Token, in.DryRun)
		}).withCluster().admitting().withToken(func(in FederateRequest) string { return in.Token })
	ConfirmRegion = row("POST /v1/regions/{name}/confirm", "ConfirmRegion", Named,
		effect.GrantsRights, "operator region confirm",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Regions.Confirm(ctx, in.Name)
		}).withCluster().admitting()
	UnfederateRegion = row("DELETE /v1/regions/{name}", "UnfederateRegion", Policy,
		effect.RevokesRights, "operator region remove",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Regions.Unfederate(ctx, in.Name)
		}).withCluster().escalatesIf(leavesHome)
	ForgetRegion = row("POST /v1/regions/{name}/forget", "ForgetRegion", Policy,
		effect.RevokesRights, "operator region forget",
		func(ctx context.Context, b *Backend, in ForgetRequest) (*federation.Forgetting, error) {
			return b.Regions.ForgetRegion(ctx, in.Name, in.DryRun, in.Force)
		}).withCluster().escalatesIf(leavesHome).irreversibleIf(func(in ForgetRequest) bool { return !in.DryRun })
	BeginIncarnation = row("POST /v1/region/incarnation", "BeginIncarnation", Policy,
		effect.Changes, "operator region renew",
		func(ctx context.Context, b *Backend, in IncarnationRequest) (*federation.Renewal, error) {
			return b.Regions.Renew(ctx, in.AtLeast)
		}).withCluster()
	TrustRegion = row("POST /v1/regions/{name}/trust", "TrustRegion", Named,
		effect.GrantsRights, "operator region trust",
		func(ctx context.Context, b *Backend, in ByName) (*federation.Trusting, error) {
			return b.Regions.TrustRegion(ctx, in.Name, true)
		}).withCluster()
	DistrustRegion = row("DELETE /v1/regions/{name}/trust", "DistrustRegion", Policy,
		effect.RevokesRights, "operator region trust --stop",
		func(ctx context.Context, b *Backend, in ByName) (*federation.Trusting, error) {
			return b.Regions.TrustRegion(ctx, in.Name, false)
		}).withCluster()
	SetHomeRegion = row("POST /v1/regions/{name}/home", "SetHomeRegion", Named,
		effect.ChangesRights, "operator region home",
		func(ctx context.Context, b *Backend, in HomeRequest) (*region.HomeChange, error) {
			return b.Service.AdoptHome(ctx, in.Name, in.DryRun, in.Replace)
		}).withCluster()
	ShareIdentities = row("POST /v1/regions/{name}/share", "ShareIdentities", Named,
		effect.GrantsRights, "operator region share",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Service.ShareIdentities(ctx, in.Name, true)
		}).withCluster()
	UnshareIdentities = row("DELETE /v1/regions/{name}/share", "UnshareIdentities", Policy,
		effect.RevokesRights, "operator region share --stop",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Service.ShareIdentities(ctx, in.Name, false)
		}).withCluster()
)

// FederationTokenRequest is the request of CreateFederationToken.
type FederationTokenRequest struct {
	Region string `json:"region"`
	TTL    string `json:"life,omitempty"` // a duration such as 30m
}

func (in *FederationTokenRequest) check() error {
	_, err := parseTTL(in.TTL)
	return err
}

// FederateRequest is the request of FederateRegion.
type FederateRequest struct {
	Token  string `json:"token"`
	DryRun bool   `json:"dryRun,omitempty"`
}

// ForgetRequest is the request of ForgetRegion.
type ForgetRequest struct {
	Name   string `json:"-" path:"name"`
	DryRun bool   `json:"dryRun,omitempty"`
	Force  bool   `json:"force,omitempty"`
}

// HomeRequest is the request of SetHomeRegion.
type HomeRequest struct {
	Name    string `json:"-" path:"name"`
	DryRun  bool   `json:"dryRun,omitempty"`
	Replace bool   `json:"replace,omitempty"`
}

// IncarnationRequest is the request of BeginIncarnation.
type IncarnationRequest struct {
	AtLeast uint64 `json:"atLeast,omitempty"`
}

// leavesHome reports whether the region leaves its identity home: from then on identities are decided
// here, and revocations at the old home no longer arrive.
func leavesHome(path string, _ []byte, st *fsm.State) bool {
	name, _, _ := strings.Cut(strings.TrimPrefix(path, "/v1/regions/"), "/")
	return st.Home() != nil && st.Home().Name == name
}
