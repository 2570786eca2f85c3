package fair

import "context"

type (
	tenantKey struct{}
	inHSMKey  struct{}
	hurryKey  struct{}
)

// WithTenant says for whom the work under a context is done.
func WithTenant(ctx context.Context, tenant string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenant)
}

// TenantOf is what WithTenant has said, "" for the node's own work.
func TenantOf(ctx context.Context) string {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return tenant
}

// InHSM says that the long work under a context is the HSM's. Only the embedded one needs a
// processor of the node for it.
func InHSM(ctx context.Context) context.Context { return context.WithValue(ctx, inHSMKey{}, true) }

// IsInHSM reports whether InHSM has said so.
func IsInHSM(ctx context.Context) bool { return ctx.Value(inHSMKey{}) != nil }

// Hurry says that the work under a context does not let other goroutines go first to gather a
// batch: in a flood, they are the flood's.
func Hurry(ctx context.Context) context.Context { return context.WithValue(ctx, hurryKey{}, true) }

// InHurry reports whether Hurry has said so.
func InHurry(ctx context.Context) bool { return ctx.Value(hurryKey{}) != nil }
