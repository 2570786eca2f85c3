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
