package region

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// TestSearchMarkerHidesKeys: orders by date pass over the keys of all accounts, and a page can end at any of them.
func TestSearchMarkerHidesKeys(t *testing.T) {
	l, s, ctx := newStillLab(t)
	var ids []string
	for range 3 {
		k := l.key()
		l.put(&fsm.ScheduleDeletion{Key: keyRef(k), DeletionAt: l.now.Add(7 * day).UnixMilli(), WindowDays: 7})
		ids = append(ids, k.ID)
	}
	page := func(account string, marker shape.Opt[string]) (*SearchKeysOutput, error) {
		c := l.call()
		caller := Caller{Kind: c.Caller.Kind, ARN: c.Caller.ARN}
		caller.Account, c.Caller, c.Edge, c.Work = account, &caller, allBut{}, new(work.New(ctx))
		c.Work.Spend(searchBudget) // so that a page looks at one key
		return s.SearchKeys(ctx, c, &SearchKeysInput{SortBy: "DeletionDate", Marker: marker})
	}
	const other = "999988887777"
	for account, want := range map[string]int{labAccount: len(ids), other: 0} {
		found, pages := 0, 0
		for out := (&SearchKeysOutput{Truncated: true}); out.Truncated && pages < 9; pages++ {
			out = sure(page(account, out.NextMarker))
			found += len(out.Keys)
			raw := string(sure(base64.RawURLEncoding.DecodeString(out.NextMarker.Value)))
			for _, secret := range append(ids, labAccount) {
				if strings.Contains(raw, secret) {
					t.Errorf("the marker for account %s contains %s", account, secret)
				}
			}
		}
		l.same(found, want, pages, len(ids))
	}
	marker := sure(page(other, shape.Opt[string]{})).NextMarker
	l.is(only(page(labAccount, marker)), fault.InvalidMarkerException)
	raw := sure(base64.RawURLEncoding.DecodeString(marker.Value))
	raw[len(raw)-1] ^= 1
	l.is(only(page(other, shape.Some(base64.RawURLEncoding.EncodeToString(raw)))), fault.InvalidMarkerException)
}
