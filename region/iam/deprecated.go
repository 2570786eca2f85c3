package iam

import (
	"context"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// SigningCertificatesOutput lists no certificates.
//
// Deprecated: use [ListCertificatesOutput].
type SigningCertificatesOutput struct {
	Certificates []Empty           `wire:"Certificates"`
	IsTruncated  bool              `wire:"IsTruncated"`
	Marker       shape.Opt[string] `wire:"Marker"`
}

// ListSigningCertificates returns an empty list.
//
// Deprecated: use [Service.ListCertificates].
func (s Service) ListSigningCertificates(_ context.Context, c *region.Call, in *UnissuedInput) (*SigningCertificatesOutput, error) {
	return &SigningCertificatesOutput{Certificates: []Empty{}}, noneOf(c, in.UserName, in.Marker)
}

// ServiceSpecificCredentialsOutput lists no credentials.
//
// Deprecated: use [ListTokensOutput].
type ServiceSpecificCredentialsOutput struct {
	ServiceSpecificCredentials []Empty           `wire:"ServiceSpecificCredentials"`
	IsTruncated                bool              `wire:"IsTruncated"`
	Marker                     shape.Opt[string] `wire:"Marker"`
}

// ListServiceSpecificCredentials returns an empty list.
//
// Deprecated: use [Service.ListTokens].
func (s Service) ListServiceSpecificCredentials(_ context.Context, c *region.Call, in *ServiceSpecificCredentialsInput) (*ServiceSpecificCredentialsOutput, error) {
	return &ServiceSpecificCredentialsOutput{ServiceSpecificCredentials: []Empty{}}, noneOf(c, in.Of.UserName, in.Of.Marker)
}

// InstanceProfilesOutput lists no instance profiles.
//
// Deprecated: use [ProfilesOutput].
type InstanceProfilesOutput struct {
	InstanceProfiles []Empty           `wire:"InstanceProfiles"`
	IsTruncated      bool              `wire:"IsTruncated"`
	Marker           shape.Opt[string] `wire:"Marker"`
}

// ListInstanceProfilesForRole returns an empty list.
//
// Deprecated: use [Service.ListProfilesOfRole].
func (s Service) ListInstanceProfilesForRole(ctx context.Context, c *region.Call, in *PageInput[OfRole]) (*InstanceProfilesOutput, error) {
	if _, err := s.ListProfilesOfRole(ctx, c, in); err != nil {
		return nil, err
	}
	return &InstanceProfilesOutput{InstanceProfiles: []Empty{}}, nil
}
