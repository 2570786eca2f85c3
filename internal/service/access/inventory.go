package access

import (
	"context"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// ListKeyInventoryInput asks for a page of the account's keys, by ID.
type ListKeyInventoryInput struct {
	Paging `wire:",inline"`
}

// Resolve implements region.Input: as in SearchKeys, the rest needs permissions on each key.
func (*ListKeyInventoryInput) Resolve(r *region.Resolver) error {
	return new(region.SearchKeysInput).Resolve(r)
}

// ListKeyInventoryOutput is a page of keys.
type ListKeyInventoryOutput struct {
	Keys     []KeyEntry `wire:"Keys"`
	KeyCount int64      `wire:"KeyCount"` // of the account
	Page     `wire:",inline"`
}

// KeyEntry is what the caller may know of a key.
type KeyEntry struct {
	// AliasNames has all aliases here.
	region.FoundKey      `wire:",inline"`
	Tags                 []region.Tag         `wire:"Tags"`
	RotationPeriodInDays shape.Opt[int64]     `wire:"RotationPeriodInDays"`
	LastRotationDate     shape.Opt[time.Time] `wire:"LastRotationDate"`
	// OutsideAccess is the widest that key policy and grants give: None, Services, Accounts, Public or Unknown.
	OutsideAccess string   `wire:"OutsideAccess"`
	Outsiders     []string `wire:"Outsiders"`
	// Hidden are the permissions that the caller lacks for a whole entry.
	Hidden []string `wire:"Hidden"`
}

// ListKeyInventory describes the account's keys.
func ListKeyInventory(svc *region.Service, _ context.Context, c *region.Call, in *ListKeyInventoryInput) (*ListKeyInventoryOutput, error) {
	last, err := c.OpenMarker("", in.Marker)
	if err != nil {
		return nil, err
	}
	s, out := newStudy(svc, c), &ListKeyInventoryOutput{Keys: []KeyEntry{}}
	if a := c.State.Account(s.account); a != nil {
		out.KeyCount = int64(a.KeyCount)
	}
	for k := range c.State.Keys(s.account, last) {
		if out.Truncated = len(out.Keys) == int(in.Limit.Or(100)); !out.Truncated {
			entry := s.entryOf(k)
			out.Truncated = len(out.Keys) > 0 && s.spent() || !answer.Add(c.Work, &out.Keys, entry)
		}
		if out.Truncated {
			out.NextMarker = shape.Some(c.SealMarker("", last))
			break
		}
		last = k.ID
	}
	return out, s.failure()
}

func (s *study) entryOf(k *fsm.Key) KeyEntry {
	c := s.call
	c.Work.Spend(8 * costRow)
	e := KeyEntry{FoundKey: s.ShowKey(c, k), OutsideAccess: "Unknown"}
	may := func(permission string, allowed bool) bool {
		if !allowed {
			e.Hidden = append(e.Hidden, "kms:"+permission)
		}
		return allowed
	}
	allows := func(permission string) bool { return may(permission, c.Edge.Allows(c, k, permission)) }
	if len(e.AliasNames) < int(e.AliasCount) {
		e.AliasNames = nil
		for a := range c.State.AliasesOf(k.Account, k.ID, "") {
			e.AliasNames = append(e.AliasNames, a.Name)
		}
	}
	if may("DescribeKey", e.KeyMetadata != nil) {
		may("GetKeyLastUsage", e.LastUsageDate.Set || e.UsageTrackedSince.Set)
	}
	if allows("ListResourceTags") {
		for _, t := range k.Tags {
			e.Tags = append(e.Tags, region.Tag{TagKey: t.Key, TagValue: t.Value})
		}
	}
	if allows("GetKeyRotationStatus") && k.Rotation != nil && k.Rotation.Enabled {
		e.RotationPeriodInDays = shape.Some(int64(k.Rotation.PeriodDays))
	}
	if allows("ListKeyRotations") {
		// A rotation that was brought back may be later, but does not encrypt.
		if k.Current >= 0 && k.Materials[k.Current].RotatedAt > 0 {
			e.LastRotationDate = shape.Some(region.Millis(k.Materials[k.Current].RotatedAt))
		}
	}
	if policy, grants := allows("GetKeyPolicy"), allows("ListGrants"); policy && grants {
		s.about(k)
		e.OutsideAccess, e.Outsiders = s.outsideAccess()
	}
	return e
}

var outsideLevels = []string{"None", "Services", "Accounts", "Public"}

func (s *study) outsideAccess() (level string, names []string) {
	widest := 0
	for _, o := range s.outsiders(s.keyPolicy()) {
		switch {
		case o.public:
			widest = 3
		case o.Type == Service || o.Type == AnyService:
			widest = max(widest, 1)
		default:
			widest = max(widest, 2)
		}
		names = append(names, o.ARN)
	}
	if s.spent() {
		return "Unknown", names
	}
	return outsideLevels[widest], slices.Compact(names)
}
