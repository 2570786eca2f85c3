package operator

import (
	"context"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
)

// The server certificate of the KMIP listeners.
var (
	GetKMIPCertificate = row("GET /v1/kmip-certificate", "GetKMIPCertificate", Policy,
		effect.ReadsMetadata, "operator kmip-certificate show",
		func(ctx context.Context, b *Backend, _ None) (*KMIPCertificate, error) {
			return b.Node.KMIPCertificate(ctx)
		})
	// No policy can allow it: clients of every account lose their keys until they trust the new one.
	ReplaceKMIPCertificate = row("POST /v1/kmip-certificate", "ReplaceKMIPCertificate", Named,
		effect.RevokesRights|effect.Changes, "operator kmip-certificate replace",
		func(ctx context.Context, b *Backend, in KMIPCertificateRequest) (*KMIPCertificate, error) {
			return b.Node.ReplaceKMIPCertificate(ctx, in)
		}).takingLong()
)

type kmipCertificateNode interface {
	KMIPCertificate(ctx context.Context) (*KMIPCertificate, error)
	ReplaceKMIPCertificate(ctx context.Context, in KMIPCertificateRequest) (*KMIPCertificate, error)
}

// KMIPCertificateRequest asks for a certificate with a new key. It has the present one's names and
// those of all nodes' listeners, with Add and without Drop.
type KMIPCertificateRequest struct {
	Add    []string `json:"add,omitempty"`
	Drop   []string `json:"drop,omitempty"`
	DryRun bool     `json:"dryRun,omitempty"`
}

// KMIPCertificate describes the certificate. A dry run has only Names, Unasked and Warning.
type KMIPCertificate struct {
	// Names begin with the subject.
	Names       []string  `json:"names"`
	Fingerprint string    `json:"sha256,omitempty"`
	Expires     time.Time `json:"expires,omitzero"`
	// Certificate and CA are in PEM.
	Certificate string `json:"certificate,omitempty"`
	CA          string `json:"ca,omitempty"`
	// Unasked are the nodes that did not say which names they need.
	Unasked []string `json:"unasked,omitempty"`
	// Warning says what a replacement does not cure.
	Warning string `json:"warning,omitempty"`
}
