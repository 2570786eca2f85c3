package inventory

import (
	"cmp"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// The parts of CycloneDX 1.6 that the inventory uses: https://cyclonedx.org/docs/1.6/json/
type (
	component struct {
		Type        string     `json:"type"`
		Ref         string     `json:"bom-ref"`
		Name        string     `json:"name"`
		Description string     `json:"description,omitempty"`
		Crypto      *crypto    `json:"cryptoProperties,omitempty"`
		Properties  []property `json:"properties,omitempty"`
	}
	crypto struct {
		AssetType   string         `json:"assetType"`
		Algorithm   map[string]any `json:"algorithmProperties,omitempty"`
		Certificate map[string]any `json:"certificateProperties,omitempty"`
		Material    *material      `json:"relatedCryptoMaterialProperties,omitempty"`
	}
	material struct {
		Type      string    `json:"type"`
		ID        string    `json:"id"`
		State     string    `json:"state,omitempty"`
		Algorithm string    `json:"algorithmRef,omitempty"`
		Created   time.Time `json:"creationDate,omitzero"`
		Updated   time.Time `json:"updateDate,omitzero"`
		Expires   time.Time `json:"expirationDate,omitzero"`
		Size      int       `json:"size,omitempty"`
		SecuredBy struct {
			Mechanism string `json:"mechanism"`
		} `json:"securedBy,omitzero"`
	}
	property struct {
		Name  string `json:"name"`
		Value string `json:"value"`
	}
)

const cryptoAsset = "cryptographic-asset"

// states are the key states in the words of NIST SP 800-57, which CycloneDX uses.
var states = map[string]string{
	"Enabled": "active", "Updating": "active", "Creating": "pre-activation", "PendingImport": "pre-activation",
	"Disabled": "suspended", "Unavailable": "suspended", "PendingDeletion": "deactivated", "PendingReplicaDeletion": "deactivated",
}

var primitives = map[string]string{"ENCRYPT_DECRYPT": "pke", "SIGN_VERIFY": "signature", "KEY_AGREEMENT": "key-agree"}

// CycloneDX writes a cryptographic bill of materials: a component for each key, and for each algorithm.
// What the standard has no member for is a property with the prefix "trent:".
func (r *Report) CycloneDX(w io.Writer) error {
	all, seen := make([]component, 0, len(r.Keys)), map[string]bool{}
	for i := range r.Keys {
		k := &r.Keys[i]
		m := &material{Type: "key", ID: k.ID, State: states[k.State], Created: k.Created, Updated: k.LastRotation, Expires: k.Expires}
		m.SecuredBy.Mechanism = k.Protection
		if a, known := algorithms[k.Spec]; known {
			m.Type, m.Algorithm, m.Size = "private-key", "algorithm/"+k.Spec+"/"+k.Usage, a.bits
			if a.primitive == "ae" || a.primitive == "mac" {
				m.Type = "secret-key"
			}
			if !seen[m.Algorithm] {
				seen[m.Algorithm] = true
				all = append(all, component{Type: cryptoAsset, Ref: m.Algorithm, Name: algorithmName(k.Spec), Crypto: &crypto{
					AssetType: "algorithm",
					Algorithm: map[string]any{"primitive": cmp.Or(a.primitive, primitives[k.Usage], "unknown"), "nistQuantumSecurityLevel": a.level},
				}})
			}
		}
		c := component{Type: cryptoAsset, Ref: k.ARN, Name: k.ID, Description: k.Description, Crypto: &crypto{AssetType: "related-crypto-material", Material: m}}
		if len(k.Aliases) > 0 {
			c.Name = k.Aliases[0]
		}
		for _, col := range columns {
			if text := col.of(k); text != "" && !inMembers[col.name] {
				c.Properties = append(c.Properties, property{"trent:" + col.name, text})
			}
		}
		all = append(all, c)
	}
	for _, h := range r.HSMs {
		all = append(all, component{Type: "device", Ref: "hsm/" + h.Node, Name: h.name(), Properties: []property{{"trent:protection", h.Protection}}})
	}
	for i, c := range r.Certificates {
		all = append(all, component{Type: cryptoAsset, Ref: "certificate/" + strconv.Itoa(i), Name: c.name(), Crypto: &crypto{
			AssetType: "certificate", Certificate: map[string]any{"notValidAfter": c.Expires, "certificateFormat": "X.509"},
		}})
	}
	for i := range r.Credentials {
		c := &r.Credentials[i]
		asset := &crypto{AssetType: "related-crypto-material", Material: &material{Type: "token", ID: c.ID, Created: c.Created, Expires: c.Expires}}
		if c.Kind == awsclient.KindCertificate {
			asset = &crypto{AssetType: "certificate", Certificate: map[string]any{
				"subjectName": c.Subject, "notValidAfter": c.Expires, "certificateFormat": "X.509",
			}}
		}
		properties := []property{{"trent:state", c.Status}}
		if !c.LastUse.IsZero() {
			properties = append(properties, property{"trent:lastUse", date(c.LastUse)})
		}
		if since := unusedSince(c); !since.IsZero() {
			properties = append(properties, property{"trent:unusedSince", date(since)})
		}
		all = append(all, component{
			Type: cryptoAsset, Ref: c.Kind + "/" + c.ID, Name: credentialName(c), Crypto: asset, Properties: properties,
		})
	}
	omissions := []property{}
	for _, o := range r.Omissions() {
		omissions = append(omissions, property{"trent:omission", o})
	}
	return writeJSON(w, map[string]any{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": all,
		"metadata": map[string]any{"timestamp": r.Time, "properties": omissions},
	})
}

// inMembers are the columns that have a member of the standard.
var inMembers = map[string]bool{"arn": true, "description": true, "protection": true, "created": true, "expires": true, "lastRotation": true}

func algorithmName(spec string) string {
	if spec == "SYMMETRIC_DEFAULT" {
		return "AES-256-GCM"
	}
	return strings.NewReplacer("HMAC_", "HMAC-SHA-", "ECC_NIST_EDWARDS", "Ed", "ECC_NIST_P", "P-", "ECC_SECG_P256K1", "secp256k1", "_", "-").Replace(spec)
}
