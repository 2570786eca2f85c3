package operator

import (
	"context"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
)

// Served stores. Whoever has a credential of one uses its keys, whatever their policies say.
var (
	ListServedStores = row("GET /v1/served-stores", "ListServedStores", Policy,
		effect.ReadsMetadata, "operator xks list",
		func(ctx context.Context, b *Backend, _ None) ([]region.ServedStoreInfo, error) {
			return b.Service.ServedStores(ctx)
		})
	CreateServedStore = row("POST /v1/served-stores", "CreateServedStore", Named,
		effect.ReturnsCredential|effect.Changes, "operator xks create",
		func(ctx context.Context, b *Backend, in ServedStoreRequest) (*region.ProxyConfiguration, error) {
			return b.Service.ServeStore(ctx, in.Name, in.Path)
		})
	DeleteServedStore = row("DELETE /v1/served-stores/{name}", "DeleteServedStore", Policy,
		effect.RevokesRights|effect.Destroys, "operator xks delete",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Service.DeleteServedStore(ctx, in.Name)
		})
	CreateServedCredential = row("POST /v1/served-stores/{name}/credentials", "CreateServedCredential", Named,
		effect.ReturnsCredential|effect.Changes, "operator xks credential add",
		func(ctx context.Context, b *Backend, in ByName) (*region.ProxyConfiguration, error) {
			return b.Service.AddServedCredential(ctx, in.Name)
		})
	DeleteServedCredential = row("DELETE /v1/served-stores/{name}/credentials", "DeleteServedCredential", Policy,
		effect.RevokesRights|effect.Destroys, "operator xks credential remove",
		func(ctx context.Context, b *Backend, in ByAccessKey) (None, error) {
			return None{}, b.Service.RemoveServedCredential(ctx, in.Name, in.AccessKeyID)
		})
	PutServedKey = row("PUT /v1/served-stores/{name}/keys", "PutServedKey", Named,
		effect.ChangesRights, "operator xks key add",
		func(ctx context.Context, b *Backend, in PutServedKeyRequest) (*region.ServedKeyInfo, error) {
			return b.Service.ServeKey(ctx, in.Name, in.ServedKeyWish)
		})
	DeleteServedKey = row("DELETE /v1/served-stores/{name}/keys", "DeleteServedKey", Policy,
		effect.RevokesRights, "operator xks key remove",
		func(ctx context.Context, b *Backend, in DeleteServedKeyRequest) (None, error) {
			return None{}, b.Service.StopServingKey(ctx, in.Name, in.ID)
		})
	PutServedPolicy = row("PUT /v1/served-stores/{name}/policy", "PutServedPolicy", Named,
		effect.ChangesRights, "operator xks policy",
		func(ctx context.Context, b *Backend, in ServedPolicyRequest) (None, error) {
			return None{}, b.Service.SetServedPolicy(ctx, in.Name, in.Policy)
		})
	BlockServedStore = row("POST /v1/served-stores/{name}/block", "BlockServedStore", Policy,
		effect.RevokesRights, "operator xks block",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Service.BlockServedStore(ctx, in.Name, true)
		})
	UnblockServedStore = row("DELETE /v1/served-stores/{name}/block", "UnblockServedStore", Named,
		effect.GrantsRights, "operator xks unblock",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Service.BlockServedStore(ctx, in.Name, false)
		})
)

// ServedStoreRequest is the request of CreateServedStore.
type ServedStoreRequest struct {
	Name string `json:"name"`
	Path string `json:"path,omitempty"`
}

// PutServedKeyRequest is the request of PutServedKey.
type PutServedKeyRequest struct {
	Name string `json:"-" path:"name"`
	region.ServedKeyWish
}

// DeleteServedKeyRequest is the request of DeleteServedKey.
type DeleteServedKeyRequest struct {
	Name string `json:"-" path:"name"`
	ID   string `json:"-" query:"id"`
}

// ServedPolicyRequest is the request of PutServedPolicy.
type ServedPolicyRequest struct {
	Name   string `json:"-" path:"name"`
	Policy string `json:"policy"`
}
