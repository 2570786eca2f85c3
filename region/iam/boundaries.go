package iam

import (
	"context"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
)

// PutBoundaryInput caps a user or role.
type PutBoundaryInput[N Named[N]] struct {
	Of                  N      `wire:",inline"`
	PermissionsBoundary string `wire:"PermissionsBoundary,required" len:"20..2048"`
}

// Resolve implements Input: for conditions the boundary that is to come counts, not the one that is in force.
func (in *PutBoundaryInput[N]) Resolve(r *region.Resolver) error {
	return resolveOf(r, in.Of, region.Conditions{IAM: &region.IAMConditions{PermissionsBoundary: in.PermissionsBoundary}})
}

// PutBoundary caps a user or role by a managed policy.
func PutBoundary[N Named[N]](s Service, ctx context.Context, c *region.Call, in *PutBoundaryInput[N]) (*region.None, error) {
	i, err := find(c, in.Of)
	if err != nil {
		return nil, err
	}
	ref, err := s.attachable(c, in.PermissionsBoundary)
	if err != nil {
		return nil, err
	}
	return s.changeIdentity(ctx, c, i, func(n *fsm.Identity) { n.Boundary = ref })
}

// DeleteBoundaryInput names a user or role whose boundary is to end.
type DeleteBoundaryInput[N Named[N]] struct {
	Of N `wire:",inline"`
}

// Resolve implements Input.
func (in *DeleteBoundaryInput[N]) Resolve(r *region.Resolver) error {
	return resolveOf(r, in.Of, region.Conditions{})
}

// DeleteBoundary ends the cap of a user or role.
func DeleteBoundary[N Named[N]](s Service, ctx context.Context, c *region.Call, in *DeleteBoundaryInput[N]) (*region.None, error) {
	i, err := find(c, in.Of)
	if err != nil {
		return nil, err
	}
	if i.Boundary == "" {
		return nil, iamfault.NoSuchEntity("%s %s does not have a permissions boundary.", region.IdentityKindOf(i.Type).Title, i.Name)
	}
	return s.changeIdentity(ctx, c, i, func(n *fsm.Identity) { n.Boundary = "" })
}
