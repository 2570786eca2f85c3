// Package inventory writes an account's keys and client credentials, and a region's HSMs and certificates, as CSV,
// JSON or a CycloneDX cryptographic bill of materials. Every format says what it leaves out.
package inventory

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// Report is an inventory.
type Report struct {
	Time         time.Time     `json:"time"`
	Keys         []Key         `json:"keys"`
	HSMs         []HSM         `json:"hsms,omitempty"`
	Certificates []Certificate `json:"certificates,omitempty"`
	// Credentials are the users' client certificates and tokens.
	Credentials []awsclient.Credential `json:"credentials,omitempty"`

	silent []string
	denied error // of the credentials
}

// Key is a KMS key. What the caller may not see is empty, and Hidden names the permissions for it.
type Key struct {
	ARN         string            `json:"arn"`
	ID          string            `json:"id"`
	Aliases     []string          `json:"aliases,omitempty"`
	Description string            `json:"description,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`
	State       string            `json:"state,omitempty"`
	Spec        string            `json:"spec,omitempty"`
	Usage       string            `json:"usage,omitempty"`
	Origin      string            `json:"origin,omitempty"`
	Manager     string            `json:"manager,omitempty"`
	Protection  string            `json:"protection,omitempty"`
	Created     time.Time         `json:"created,omitzero"`
	AgeDays     *int64            `json:"ageDays,omitempty"`
	Expires     time.Time         `json:"expires,omitzero"`
	Deletion    time.Time         `json:"deletion,omitzero"`
	// RotationDays is nil if the key does not rotate by itself.
	RotationDays *int64    `json:"rotationDays,omitempty"`
	LastRotation time.Time `json:"lastRotation,omitzero"`
	NextRotation time.Time `json:"nextRotation,omitzero"`
	LastUse      time.Time `json:"lastUse,omitzero"`
	UnusedSince  time.Time `json:"unusedSince,omitzero"`
	// PrimaryRegion and ReplicaRegions are those of a multi-Region key.
	PrimaryRegion     string   `json:"primaryRegion,omitempty"`
	ReplicaRegions    []string `json:"replicaRegions,omitempty"`
	Secrets           *int64   `json:"secrets,omitempty"`
	OutsideAccess     string   `json:"outsideAccess"`
	Outsiders         []string `json:"outsiders,omitempty"`
	QuantumVulnerable *bool    `json:"quantumVulnerable,omitempty"`
	Hidden            []string `json:"hidden,omitempty"`
}

// HSM is the module of a node.
type HSM struct {
	Node string `json:"node"`
	operator.HSMFacts
}

// Certificate is one that a node presents or relies on.
type Certificate struct {
	Node    string    `json:"node"`
	Purpose string    `json:"purpose"`
	Expires time.Time `json:"expires"`
}

// New begins a report.
func New(now time.Time) *Report { return &Report{Time: now.UTC().Truncate(time.Second), Keys: []Key{}} }

// AddKeys adds a page of keys.
func (r *Report) AddKeys(page []access.KeyEntry) {
	for i := range page {
		e := &page[i]
		k := Key{
			ARN: e.KeyArn, ID: e.KeyID, Aliases: e.AliasNames, OutsideAccess: e.OutsideAccess, Outsiders: e.Outsiders, Hidden: e.Hidden,
			LastRotation: seconds(e.LastRotationDate.Value), NextRotation: seconds(e.NextRotationDate.Value),
			LastUse: seconds(e.LastUsageDate.Value), UnusedSince: seconds(e.UsageTrackedSince.Value),
		}
		if e.RotationPeriodInDays.Set {
			k.RotationDays = new(e.RotationPeriodInDays.Value)
		}
		if e.SecretCount.Set {
			k.Secrets = new(e.SecretCount.Value)
		}
		if len(e.Tags) > 0 {
			k.Tags = make(map[string]string, len(e.Tags))
		}
		for _, t := range e.Tags {
			k.Tags[t.TagKey] = t.TagValue
		}
		if e.KeyMetadata != nil {
			k.describe(e.KeyMetadata, r.Time)
		}
		r.Keys = append(r.Keys, k)
	}
}

func seconds(t time.Time) time.Time { return t.UTC().Truncate(time.Second) }

var protections = map[string]string{
	"AWS_KMS": "region's HSMs", "EXTERNAL": "region's HSMs", "AWS_CLOUDHSM": "HSM cluster", "EXTERNAL_KEY_STORE": "external key manager",
}

func (k *Key) describe(m *region.KeyMetadata, now time.Time) {
	k.Description, k.State, k.Manager = m.Description, string(m.KeyState), string(m.KeyManager)
	k.Spec, k.Usage, k.Origin, k.Protection = string(m.KeySpec), string(m.KeyUsage), string(m.Origin), protections[string(m.Origin)]
	k.Created, k.Expires, k.Deletion = seconds(m.CreationDate), seconds(m.ValidTo.Value), seconds(m.DeletionDate.Value)
	k.AgeDays = new(max(int64(now.Sub(k.Created)/(24*time.Hour)), 0))
	if a, known := algorithms[k.Spec]; known {
		k.QuantumVulnerable = new(a.level == 0)
	}
	if c := m.MultiRegionConfiguration; c != nil {
		if c.PrimaryKey != nil {
			k.PrimaryRegion = c.PrimaryKey.Region
		}
		for _, replica := range c.ReplicaKeys {
			k.ReplicaRegions = append(k.ReplicaRegions, replica.Region)
		}
	}
}

// algorithm is what a key spec stands for.
type algorithm struct {
	primitive string // in CycloneDX's words; "" if the key's usage decides
	bits      int    // of the key, 0 if that says nothing
	// level is NIST's post-quantum security category, 0 for what Shor's algorithm breaks.
	level int
}

var algorithms = map[string]algorithm{
	"SYMMETRIC_DEFAULT": {"ae", 256, 5},
	"HMAC_224":          {"mac", 224, 3}, "HMAC_256": {"mac", 256, 5}, "HMAC_384": {"mac", 384, 5}, "HMAC_512": {"mac", 512, 5},
	"RSA_2048": {"", 2048, 0}, "RSA_3072": {"", 3072, 0}, "RSA_4096": {"", 4096, 0},
	"ECC_NIST_P256": {"", 256, 0}, "ECC_NIST_P384": {"", 384, 0}, "ECC_NIST_P521": {"", 521, 0},
	"ECC_SECG_P256K1": {"", 256, 0}, "ECC_NIST_EDWARDS25519": {"", 256, 0}, "SM2": {"", 256, 0},
	"ML_DSA_44": {"signature", 0, 2}, "ML_DSA_65": {"signature", 0, 3}, "ML_DSA_87": {"signature", 0, 5},
	"ML_KEM_512": {"kem", 0, 1}, "ML_KEM_768": {"kem", 0, 3}, "ML_KEM_1024": {"kem", 0, 5},
}

// AddNodes adds the HSMs and certificates of a region.
func (r *Report) AddNodes(all *operator.AllFacts, asked *operator.Status) {
	add := func(node, purpose string, until time.Time) {
		if !until.IsZero() {
			r.Certificates = append(r.Certificates, Certificate{node, purpose, seconds(until)})
		}
	}
	add(asked.NodeID, "between nodes (of the node that was asked; all renew by themselves)", asked.CertUntil)
	for _, n := range all.Nodes {
		r.HSMs = append(r.HSMs, HSM{n.ID, n.HSM})
		add(n.ID, "listener that expires first", n.CertificateUntil)
		add(n.ID, "KMIP listeners (the region's)", n.KMIPCertificateUntil)
		for _, name := range slices.Sorted(maps.Keys(n.Served)) {
			add(n.ID, "served key store "+name, n.Served[name].CertificateUntil)
		}
		for _, id := range slices.Sorted(maps.Keys(n.External)) {
			add(n.ID, "proxy of custom key store "+id, n.External[id].CertificateUntil)
		}
	}
	r.silent = slices.Sorted(maps.Keys(all.Silent))
}

// AddCredentials adds the result of [awsclient.Client.UserCredentials]. A refusal becomes an omission.
func (r *Report) AddCredentials(all []awsclient.Credential, err error) error {
	if r.Credentials = all; awsclient.IsCode(err, "AccessDenied") {
		r.denied, err = err, nil
	}
	return err
}

// Omissions says what the report leaves out.
func (r *Report) Omissions() (all []string) {
	lacking, unknown := map[string]int{}, 0
	for i := range r.Keys {
		k := &r.Keys[i]
		for _, permission := range k.Hidden {
			lacking[permission]++
		}
		if k.OutsideAccess == "Unknown" && len(k.Hidden) == 0 {
			unknown++
		}
	}
	for _, permission := range slices.Sorted(maps.Keys(lacking)) {
		all = append(all, fmt.Sprintf("what needs %s, for %d of the keys", permission, lacking[permission]))
	}
	if unknown > 0 {
		all = append(all, fmt.Sprintf("outside access, for %d of the keys: their policies or grants are too large", unknown))
	}
	if r.denied != nil {
		all = append(all, "client certificates and tokens: "+r.denied.Error())
	}
	if len(r.silent) > 0 {
		all = append(all, "the HSMs and listeners of nodes that did not answer: "+strings.Join(r.silent, ", "))
	}
	return all
}

// JSON writes the report as it is.
func (r *Report) JSON(w io.Writer) error {
	return writeJSON(w, struct {
		*Report
		Omissions []string `json:"omissions,omitempty"`
	}{r, r.Omissions()})
}

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}
