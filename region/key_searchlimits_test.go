package region

import (
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// allBut allows everything except one permission.
type allBut struct {
	Edge
	denied string
}

func (e allBut) Allows(_ *Call, _ *fsm.Key, permission string) bool { return permission != e.denied }

// TestSearchKeepsToItsLimits: a search shows and finds only what the caller may see, and goes on where its work has ended.
func TestSearchKeepsToItsLimits(t *testing.T) {
	l, s, ctx := newStillLab(t)
	seed := SeedKey{ID: seededID, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Description: "orders", Tags: map[string]string{"k": "v"}, NextRotation: l.now.Add(day)}
	sure(s.PlantSeed(ctx, &Seed{labAccount, []SeedKey{seed}, []SeedAlias{{"alias/x", seededID}, {"alias/y", seededID}}}))
	ending := l.key()
	l.put(&fsm.ScheduleDeletion{Key: keyRef(ending), DeletionAt: l.now.Add(7 * day).UnixMilli(), WindowDays: 7})
	l.now = l.now.Add(day)
	search := func(in SearchKeysInput, denied string, b *work.Budget) *SearchKeysOutput {
		return sure(s.SearchKeys(ctx, altered(l.call(), func(c *Call) { c.Edge, c.Work = allBut{denied: denied}, b }), &in))
	}
	filter := func(name, key, value string) SearchKeysInput {
		return SearchKeysInput{SortBy: "KeyId", Filters: []KeyFilter{{name, value, shape.Some(key)}}}
	}
	const details, tags, use, rotation = "DescribeKey", "ListResourceTags", "GetKeyLastUsage", "GetKeyRotationStatus"
	for _, denied := range []string{details, tags, use, rotation} {
		finds := func(in SearchKeysInput) bool { return len(search(in, denied, nil).Keys) > 0 }
		seen, f := denied != details, search(SearchKeysInput{SortBy: "Alias", WithLastUsage: true}, denied, nil).Keys[0]
		l.same(finds(SearchKeysInput{SortBy: "Alias", Text: "orders"}), seen, finds(filter("Origin", "", "AWS_KMS")), seen, finds(SearchKeysInput{SortBy: "DeletionDate"}), seen,
			finds(SearchKeysInput{SortBy: "RotationDate"}), denied != rotation, finds(filter("Alias", "", "y")), true, finds(filter("NotUsedFor", "", "1")), seen && denied != use,
			finds(filter("Tag", "k", "v")), seen && denied != tags, finds(filter("Tag", "k", "w")), false, finds(filter("Tag", "j", "v")), false,
			f.KeyMetadata != nil, seen, f.NextRotationDate.Set, denied != rotation, f.UsageTrackedSince.Set, seen && denied != use)
	}
	for days, good := range map[string]bool{"0": false, "1": true, "3650": true, "3651": false, "x": false} {
		l.same(new(filter("NotUsedFor", "", days)).Check() == nil, good)
	}
	// With no work left each page looks at one row: two aliases, then two keys. With room for one key, each page has one.
	for want, left := range map[int][2]int{4: {searchBudget - searchSteps, 0}, 2: {0, work.Bytes - 2*ItemBytes}} {
		in, pages, found := SearchKeysInput{SortBy: "Alias"}, 0, ""
		for more := true; more && pages < 9; pages++ {
			b := new(work.New(ctx))
			b.Spend(left[0] + searchSteps)
			b.Fits(left[1])
			out := search(in, "", b)
			for _, k := range out.Keys {
				found += k.KeyID
			}
			in.Marker, more = out.NextMarker, out.Truncated
		}
		l.same(pages, want, found, seededID+ending.ID)
	}
	b := new(work.New(ctx))
	search(SearchKeysInput{SortBy: "Alias"}, "", b)
	steps, _ := b.Spent()
	l.same(steps, 4*searchSteps+2*passSteps+3*len(ending.Policy)) // two keys and two aliases, two rows passed over, three decisions
	l.same(new(keySearch).property("Regionality", &fsm.Key{MultiRegion: true, Set: &fsm.KeySet{Replica: true}}), "Replica")
}
