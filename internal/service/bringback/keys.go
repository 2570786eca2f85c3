package bringback

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// Key is a key that returns. It is disabled, and has its policy, tags and rotation setting.
type Key struct {
	Spec        string `json:"spec"`
	Description string `json:"description,omitempty"`
	Policy      string `json:"policy"`
	// Aliases and Grants are what the key had, and do not return.
	Aliases []string `json:"formerAliases,omitempty"`
	Grants  int      `json:"formerGrants,omitempty"`
	// Secrets is how many the keyring had that were not asked for.
	Secrets int64 `json:"formerSecrets,omitempty"`
}

// refusal says why nothing of a key can return, and is nil if something can.
func refusal(live *fsm.State, k *fsm.Key) error {
	switch shape.OriginType(k.Origin) {
	case shape.OriginAWSKMS:
	case shape.OriginExternal:
		return errkind.Invalid.New("key %s has imported material, which never returns from a backup: "+
			"its owner relies on its deletion and expiry", k.ID)
	default:
		return errkind.Invalid.New("key %s is in a custom key store (origin %s): its material is the store's, not the backup's", k.ID, k.Origin)
	}
	shared := k.Set != nil
	for range live.OtherRegions() {
		shared = true
	}
	if k.MultiRegion && shared {
		return errkind.Invalid.New("key %s is a multi-Region key that other regions may have, so a backup could give it two primaries "+
			"or different materials: replicate it from a region that has it", k.ID)
	}
	return nil
}

// takeKey brings back the key, or the rotations that it lacks.
func (t *transfer) takeKey(ctx context.Context, live *fsm.State) error {
	if err := refusal(live, t.key); err != nil {
		return err
	}
	if k := live.Key(t.ref.Account, t.ref.ID); k != nil {
		return t.takeRotations(ctx, live, k)
	}
	if err := t.checkRoom(live); err != nil {
		return err
	}
	body := &fsm.BringBackKey{Key: *t.key, Guarded: t.old.Guarded(t.key), Use: t.old.KeyLastUse(t.ref.Account, t.ref.ID)}
	k := &body.Key
	k.Enabled = false
	k.DeletionAt, k.PendingWindowDays = 0, 0
	var err error
	k.Materials, body.Under, err = t.adopt(ctx, live, k.Materials)
	if err != nil {
		return err
	}
	if err := t.propose(ctx, live, body, "BringBackKey"); err != nil {
		return err
	}
	t.report.Key = &Key{
		Spec: k.Spec, Description: k.Description, Grants: int(k.GrantCount),
		Policy: t.service.ShowPolicy(live, k.Policy, k.PolicyPrincipals),
	}
	for a := range t.old.AliasesOf(k.Account, k.ID, "") {
		t.report.Key.Aliases = append(t.report.Key.Aliases, a.Name)
	}
	if !t.secrets.All {
		t.report.Key.Secrets = region.SecretCount(t.old, k).Or(0)
	}
	return nil
}

// checkRoom says why the region would not take the key.
func (t *transfer) checkRoom(live *fsm.State) error {
	k, account := t.key, live.Account(t.key.Account)
	purging := live.Keyring(t.ref) != nil
	for r := range live.Remains() {
		purging = purging || r.Account == k.Account && r.KeyID == k.ID
	}
	switch {
	case k.Manager != string(shape.KeyManagerCustomer):
		return errkind.Invalid.New("key %s is an AWS managed key: it would return disabled, and nobody can enable one", k.ID)
	case account == nil:
		return errkind.Conflict.New("the region has no account %s, which owned key %s: create it first", k.Account, k.ID)
	case account.KeyCount >= live.QuotasOf(k.Account).KeysPerAccount:
		return errkind.Conflict.New("account %s has as many keys as its quota allows: raise the quota first", k.Account)
	case purging:
		return errkind.Conflict.New("the grants or secrets of the deleted key %s are still being removed: try again in a minute", k.ID)
	}
	return nil
}

// checkSame refuses a key of the region that only has the ID of the earlier one.
func (t *transfer) checkSame(k *fsm.Key) error {
	if k == nil {
		return errkind.Conflict.New("the region has no key %s any more", t.ref.ID)
	}
	if !hasMaterial(k, t.key.Materials[0].ID) {
		return errkind.Conflict.New("the ID %s is taken: the region's key is not the one in the backup", k.ID)
	}
	return nil
}

func hasMaterial(k *fsm.Key, id []byte) bool {
	return slices.ContainsFunc(k.Materials, func(m fsm.Material) bool { return bytes.Equal(m.ID, id) })
}

// takeRotations adds the materials that the region's key lacks.
func (t *transfer) takeRotations(ctx context.Context, live *fsm.State, k *fsm.Key) error {
	if err := t.checkSame(k); err != nil {
		return err
	}
	var lost []fsm.Material
	var ids []string
	for _, m := range t.key.Materials {
		if !hasMaterial(k, m.ID) {
			m.State = fsm.MaterialNonCurrent
			lost, ids = append(lost, m), append(ids, hex.EncodeToString(m.ID))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	adopted, under, err := t.adopt(ctx, live, lost)
	if err != nil {
		return err
	}
	body := &fsm.BringBackMaterials{Key: t.ref, Under: under, Materials: adopted}
	err = t.propose(ctx, live, body, "BringBackKeyMaterial", region.Note{Name: "keyMaterialIds", Value: strings.Join(ids, ",")})
	if err == nil {
		t.report.Rotations = ids
	}
	return err
}

// adopt has the HSM wrap materials of the earlier state under the region's active domain key. It
// also returns the command's Under.
func (t *transfer) adopt(ctx context.Context, live *fsm.State, materials []fsm.Material) ([]fsm.Material, uint32, error) {
	under, err := t.under(live, materials)
	if err != nil {
		return nil, 0, err
	}
	adopted := make([]fsm.Material, len(materials))
	for i, m := range materials {
		adopted[i], err = t.service.AdoptMaterial(ctx, live, t.key, m)
		if err != nil {
			return nil, 0, fmt.Errorf("the HSM does not load material %x of key %s: %w", m.ID, t.key.ID, err)
		}
	}
	return adopted, under, nil
}
