package region

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
)

// UnusableKey is a key that an HSM cannot serve, wholly or in part.
type UnusableKey struct {
	Account string `json:"account"`
	ID      string `json:"id"`
	Spec    string `json:"spec"`
	Reason  string `json:"reason"`
}

// UnusableKeys lists the keys with material for which try returns a reason. Materials of one type,
// usage, origin and length are alike to an HSM, so only the first of them is tried. The error
// reports a key of the region itself, without which no node can run.
func UnusableKeys(st *fsm.State, try func(hsm.Material) (reason string, err error)) (all []UnusableKey, err error) {
	type class struct {
		use    hsm.KeyUse
		origin string
		size   int
	}
	reasons := map[class]string{}
	for item := range st.UnderOlder(math.MaxUint32, fsm.KeyRef{}) {
		if item.Kind == fsm.RewrapAuditKey {
			if err := tryAuditKey(st, try); err != nil {
				return nil, err
			}
		}
		if n := len(all); item.Kind != fsm.RewrapKeyMaterial || n > 0 && all[n-1].ID == item.ID && all[n-1].Account == item.Account {
			continue
		}
		k := st.Key(item.Account, item.ID)
		m, err := wrappedMaterial(st, k, findMaterial(k, item.Material))
		if err != nil {
			return nil, err
		}
		c := class{hsm.KeyUse{Type: m.Type, Usage: m.Usage}, k.Origin, len(m.Blob)}
		reason, tried := reasons[c]
		if !tried {
			if reason, err = try(m); err != nil {
				return nil, fmt.Errorf("try key %s in the HSM: %w", k.ID, err)
			}
			reasons[c] = reason
		}
		if reason != "" {
			all = append(all, UnusableKey{k.Account, k.ID, k.Spec, reason})
		}
	}
	return all, nil
}

func tryAuditKey(st *fsm.State, try func(hsm.Material) (string, error)) error {
	m := st.Region().AuditKey
	d := st.DomainKey(m.Domain)
	if d == nil {
		return errNoDomainKey
	}
	reason, err := try(hsm.Material{
		Domain: hsm.DomainID(d.ID), Type: hsm.P256, Usage: hsm.UseSign,
		Binding: append([]byte(auditBinding), m.ID...), Wrapped: hsm.Wrapped{Blob: m.Blob, Public: []byte(m.Public)},
	})
	if err == nil && reason != "" {
		err = fmt.Errorf("the key that signs the region's audit log cannot be used (%s): use another HSM", reason)
	}
	return err
}

// UnloadableKeys lists the keys that a module cannot load. Where it does not hold the domain key
// yet, as in a dry run, its capabilities alone decide.
func UnloadableKeys(ctx context.Context, module hsm.Module, st *fsm.State) ([]UnusableKey, error) {
	return UnusableKeys(st, func(m hsm.Material) (string, error) {
		key, err := module.Load(ctx, m)
		switch {
		case err == nil:
			key.Destroy()
		case passing(ctx, err):
			return "", err
		case errors.Is(err, hsm.ErrUnsupported):
			return NoSuchKeys, nil
		case !errors.Is(err, hsm.ErrNoDomain):
			return "the HSM does not load it: " + err.Error(), nil
		}
		return "", nil
	})
}

// NoSuchKeys is the reason for a key whose type or usage an HSM lacks.
const NoSuchKeys = "the HSM has no such keys"

// ListUnusable writes one key a line. It names at most limit keys, and counts the others by spec.
func ListUnusable(keys []UnusableKey, limit int) string {
	var b strings.Builder
	limit = min(limit, len(keys))
	for _, k := range keys[:limit] {
		fmt.Fprintf(&b, "\n  key %s of account %s, %s: %s", k.ID, k.Account, k.Spec, k.Reason)
	}
	var specs []string
	more := map[string]int{}
	for _, k := range keys[limit:] {
		if more[k.Spec]++; more[k.Spec] == 1 {
			specs = append(specs, k.Spec)
		}
	}
	slices.Sort(specs)
	for _, spec := range specs {
		fmt.Fprintf(&b, "\n  and %d more of spec %s", more[spec], spec)
	}
	return b.String()
}

// PartlyUsableKeys lists the keys that an HSM has, but not with every algorithm of their spec.
func PartlyUsableKeys(caps hsm.Capabilities, st *fsm.State) ([]UnusableKey, error) {
	// Only these usages have algorithms that HSMs implement one by one.
	optional := func(m hsm.Material) []hsm.Algorithm {
		switch {
		case m.Usage == hsm.UseDecrypt:
			return []hsm.Algorithm{hsm.RSAOAEPSHA1, hsm.RSAOAEPSHA256}
		case m.Type.ModulusBits() != 0:
			return []hsm.Algorithm{hsm.RSAPKCS1SHA256, hsm.RSAPKCS1SHA384, hsm.RSAPKCS1SHA512, hsm.RSAPSSSHA256, hsm.RSAPSSSHA384, hsm.RSAPSSSHA512}
		case m.Type == hsm.Ed25519:
			return []hsm.Algorithm{hsm.Ed25519Pure, hsm.Ed25519ph}
		case m.Type == hsm.MLDSA44, m.Type == hsm.MLDSA65, m.Type == hsm.MLDSA87:
			return []hsm.Algorithm{hsm.MLDSAPure, hsm.MLDSAExternalMu}
		}
		return nil
	}
	return UnusableKeys(st, func(m hsm.Material) (string, error) {
		lacks := slices.DeleteFunc(optional(m), func(a hsm.Algorithm) bool { return caps.CanUse(m.Type, m.Usage, a) })
		if len(lacks) == 0 || !caps.Can(m.Type, m.Usage) {
			return "", nil
		}
		return fmt.Sprintf("the HSM lacks %v", lacks), nil
	})
}
