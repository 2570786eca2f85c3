package operator

import (
	"context"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
)

// The condition of the nodes.
var (
	GetStatus = row("GET /v1/status", "GetStatus", Policy, effect.ReadsMetadata, "operator status",
		func(ctx context.Context, b *Backend, in StatusRequest) (Status, error) {
			return b.Node.Status(ctx, in.Digest)
		})
	ListNodes = row("GET /v1/nodes", "ListNodes", Policy, effect.ReadsMetadata, "operator nodes",
		func(ctx context.Context, b *Backend, _ None) (*AllFacts, error) { return b.Node.AllFacts(ctx), nil })
	GetDebugBundle = row("GET /v1/debug", "GetDebugBundle", Policy, effect.ReadsMetadata, "operator debug bundle",
		func(ctx context.Context, b *Backend, _ None) ([]DebugPart, error) { return b.Node.DebugParts(ctx) })
	GetClientSettings = row("GET /v1/client", "GetClientSettings", Policy, effect.ReadsMetadata, "operator env",
		func(_ context.Context, b *Backend, _ None) (*ClientSettings, error) { return b.Node.ClientSettings() })
)

type statusNode interface {
	Status(ctx context.Context, withDigest bool) (Status, error)
	AllFacts(ctx context.Context) *AllFacts
	DebugParts(ctx context.Context) ([]DebugPart, error)
	ClientSettings() (*ClientSettings, error)
}

// StatusRequest is the request of GetStatus.
type StatusRequest struct {
	Digest bool `json:"-" query:"digest"`
}

// Status is the answer of GET /v1/status.
type Status struct {
	Region       string `json:"region"`
	NodeID       string `json:"nodeId"`
	ClusterID    string `json:"clusterId"`
	Version      string `json:"version"`
	State        string `json:"state"`
	Term         uint64 `json:"term"`
	LeaderID     string `json:"leaderId"`
	Voter        bool   `json:"voter"`
	Voters       int    `json:"voters"`
	AppliedIndex uint64 `json:"appliedIndex"`
	Digest       string `json:"digest,omitempty"` // of the state at appliedIndex, if requested
	// IdentityDigest is the digest of the identities alone, returned with Digest. Regions that follow one home have the same one when they are
	// in step.
	IdentityDigest string    `json:"identityDigest,omitempty"`
	LastIndex      uint64    `json:"lastIndex"`
	RegionTime     time.Time `json:"regionTime"`
	CertUntil      time.Time `json:"certificateUntil,omitzero"`
	Health         string    `json:"health"`
	// Place is the node's name and site, and Standby says that it is to have no vote. Sites is nil
	// while the site of a node is unknown.
	membership.Place
	Standby bool              `json:"standby,omitempty"`
	Sites   []membership.Site `json:"sites,omitempty"`
	// Rehearsal says that the cluster was restored with --rehearsal.
	Rehearsal bool `json:"rehearsal,omitempty"`
	// IdentityHome is the region in which identities are decided, if that is another one. IdentitySeconds is how old they may be here.
	IdentityHome    string   `json:"identityHome,omitempty"`
	IdentitySeconds *float64 `json:"identityStalenessSeconds,omitempty"`
	// IdentityLimit is identity_max_staleness in seconds, 0 if there is none. When the identities are older, requests that they sign are
	// refused.
	IdentityLimit float64 `json:"identityMaxStalenessSeconds,omitempty"`
	// Regions are the other regions that this node knows, with state and contact.
	Regions []federation.RegionInfo `json:"regions,omitempty"`
	// DomainKey is the active version of the domain key, Rotation its latest rotation.
	DomainKey uint32                     `json:"domainKey,omitempty"`
	Rotation  *membership.RotationStatus `json:"rotation,omitempty"`
	// Backup is nil from a node of release 0.3.0 or earlier.
	Backup *BackupSummary `json:"backup,omitempty"`
	// Risks is nil from a node of release 0.2.0. RisksUnchecked are the nodes whose own risks are missing.
	Risks          []Risk   `json:"risks"`
	RisksUnchecked []string `json:"risksUncheckedNodes,omitempty"`
}

// Risk is something that stands between the region and production.
type Risk struct {
	Name    string `json:"name"`
	Node    string `json:"node,omitempty"` // "" for a risk of the region
	Finding string `json:"finding"`
	Remedy  string `json:"remedy"`
}

// AllFacts is the answer of GET /v1/nodes.
type AllFacts struct {
	Nodes []*Facts `json:"nodes"`
	// Silent are the nodes that did not answer, with the reason.
	Silent map[string]string `json:"silent,omitempty"`
	// SilentPlaces has their names and sites.
	SilentPlaces map[string]membership.Place `json:"silentPlaces,omitempty"`
}

// Facts describe a node's condition, beyond what Raft knows.
type Facts struct {
	ID        string    `json:"id"`
	Version   string    `json:"version"`
	StartedAt time.Time `json:"startedAt"`
	membership.Place
	// Health has for each part of the node "ok" or what is wrong.
	Health map[string]string `json:"health"`
	HSM    HSMFacts          `json:"hsm"`
	Disks  []DiskFacts       `json:"disks"`
	// Snapshots is nil if the node saves none by itself.
	Snapshots *SnapshotFacts `json:"snapshots,omitempty"`
	// CertificateUntil is when the first certificate of a listener expires.
	CertificateUntil time.Time `json:"certificateUntil,omitzero"`
	// CertificateRenews says that this certificate comes from the region's authority and renews by itself.
	CertificateRenews bool `json:"certificateRenews,omitempty"`
	// KMIPCertificateUntil is when the region's KMIP certificate expires, if the node shows it. The
	// two members above leave it out.
	KMIPCertificateUntil time.Time `json:"kmipCertificateUntil,omitzero"`
	// CertificateFilesUntil is when the certificates in listeners' files expire, the first one first.
	CertificateFilesUntil []time.Time `json:"certificateFilesUntil,omitempty"`
	// Served and External count the requests of served key stores, by name, and of the proxies of custom key stores, by id.
	Served   map[string]*StoreFacts `json:"served,omitempty"`
	External map[string]*StoreFacts `json:"external,omitempty"`
}

// HSMFacts describe a node's HSM.
type HSMFacts struct {
	Kind         string `json:"kind"`
	Manufacturer string `json:"manufacturer,omitempty"`
	Model        string `json:"model,omitempty"`
	Firmware     string `json:"firmware,omitempty"`
	Label        string `json:"label,omitempty"`
	// Protection is "PIN file", "sealed (KIND)" or "HSM"; a node of release 0.2.0 does not say.
	Protection string `json:"protection,omitempty"`
}

// DiskFacts describe the free space of a disk.
type DiskFacts struct {
	For  string `json:"for"` // what is kept on it
	Free int64  `json:"freeBytes"`
	Low  bool   `json:"low"`
}

// SnapshotFacts describe the snapshots that a node saves by itself.
type SnapshotFacts struct {
	SavedAt time.Time `json:"savedAt,omitzero"` // of the last good one
	Every   float64   `json:"everySeconds"`
}

// StoreFacts counts requests since the start of the node.
type StoreFacts struct {
	Requests         uint64    `json:"requests"`
	Failed           uint64    `json:"failed"`
	Seconds          float64   `json:"seconds"` // total duration
	CertificateUntil time.Time `json:"certificateUntil,omitzero"`
}

// DebugPart is one file of a debug bundle.
type DebugPart struct {
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// ClientSettings is what a client of the region needs, apart from credentials.
type ClientSettings struct {
	Region   string `json:"region"`
	Endpoint string `json:"endpoint"`
	// CA are the certificates to trust, PEM. It is empty if systems trust the endpoint's certificate already, or if there is none.
	CA string `json:"ca,omitempty"`
	// Issuer is the issuer of the endpoint's certificate, if the node does not have the certificate to trust.
	Issuer string `json:"issuer,omitempty"`
}
