package region

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// KeyFilter is one condition of a search. Names are those of the constants below.
type KeyFilter struct {
	Name  string            `wire:"Name,required" pattern:"Alias|KeyId|KeyType|KeySpec|KeyUsage|KeyState|KeyManager|Origin|Regionality|CustomKeyStoreId|NotUsedFor|Tag"`
	Value string            `wire:"Value,required" len:"0..256"`
	Key   shape.Opt[string] `wire:"Key" len:"1..128"` // of a tag
}

// SearchKeysInput asks for the account's keys that match a text and filters, in an order.
type SearchKeysInput struct {
	// Text is looked for in aliases, key id and description, without regard to case.
	Text    string      `wire:"Text" len:"0..256" default:""`
	Filters []KeyFilter `wire:"Filters" size:"0..10"`
	// MatchAny says that one matching filter suffices. By default all must match.
	MatchAny   bool   `wire:"MatchAny"`
	SortBy     string `wire:"SortBy" pattern:"Alias|KeyId|KeyType|DeletionDate|RotationDate|ExpirationDate" default:"Alias"`
	Descending bool   `wire:"Descending"`
	// WithLastUsage asks for the time at which the keys were last used.
	WithLastUsage bool              `wire:"WithLastUsage"`
	Limit         shape.Opt[int32]  `wire:"Limit" is:"LimitType"`
	Marker        shape.Opt[string] `wire:"Marker" is:"MarkerType"`
}

// maxUnusedDays bounds the days of the filter NotUsedFor.
const maxUnusedDays = 3650

// Check implements Checker.
func (in *SearchKeysInput) Check() error {
	for _, f := range in.Filters {
		if days, err := strconv.Atoi(f.Value); f.Name == "NotUsedFor" && (err != nil || days < 1 || days > maxUnusedDays) {
			return fault.New(fault.ValidationException, "The Value of the filter NotUsedFor is a number of days, 1 to %d.", maxUnusedDays)
		}
	}
	return nil
}

// Resolve implements Input: a caller who may list keys and aliases may search them. Whatever else the answer shows of a key needs a
// permission on that key (describable).
func (in *SearchKeysInput) Resolve(r *Resolver) error {
	for _, permission := range []string{"ListKeys", "ListAliases"} {
		r.Call.Targets = append(r.Call.Targets, Target{Permission: permission, ARN: "*"})
	}
	return nil
}

// FoundKey is a key that matches.
type FoundKey struct {
	KeyID  string `wire:"KeyId"`
	KeyArn string `wire:"KeyArn"`
	// AliasNames are the first of its aliases, AliasCount is the number of all.
	AliasNames []string `wire:"AliasNames"`
	AliasCount int32    `wire:"AliasCount"`
	// KeyMetadata is absent if the caller may not describe the key.
	KeyMetadata      *KeyMetadata         `wire:"KeyMetadata"`
	NextRotationDate shape.Opt[time.Time] `wire:"NextRotationDate"`
	// LastUsageDate is set if the request asked for it, the caller may see it, and the key was used. If the key was not used, UsageTrackedSince says
	// since when.
	LastUsageDate     shape.Opt[time.Time] `wire:"LastUsageDate"`
	UsageTrackedSince shape.Opt[time.Time] `wire:"UsageTrackedSince"`
	// SecretCount is set for a keyring that the caller may describe.
	SecretCount shape.Opt[int64] `wire:"SecretCount"`
}

// SearchKeysOutput is a page of what was found. It can have fewer keys than requested, even none, and still be truncated: a search stops
// when the request has used up its work, and continues with the marker.
type SearchKeysOutput struct {
	Keys       []FoundKey        `wire:"Keys"`
	NextMarker shape.Opt[string] `wire:"NextMarker"`
	Truncated  bool              `wire:"Truncated"`
	// KeyCount is the number of all keys of the account.
	KeyCount int32 `wire:"KeyCount"`
}

const (
	// searchSteps is what it costs to look at a key, passSteps to pass over one, searchBudget what a search leaves of the request's steps for the answer.
	searchSteps  = 150
	passSteps    = 20
	searchBudget = work.Steps / 2
	// nameSteps is what it costs to compare a long alias or tag.
	nameSteps    = 150
	shownAliases = 5
)

// SearchKeys finds keys of the caller's account. A key that the caller may not describe is found by what ListKeys and ListAliases show of it
// alone, and by a tag only if the caller may list its tags.
func (s *Service) SearchKeys(ctx context.Context, c *Call, in *SearchKeysInput) (*SearchKeysOutput, error) {
	question, err := json.Marshal([]any{in.Text, in.Filters, in.MatchAny, in.SortBy, in.Descending})
	if err != nil {
		return nil, err
	}
	after, err := s.openHiddenMarker(ctx, c, string(question), in.Marker)
	if err != nil {
		return nil, err
	}
	q := &keySearch{SearchKeysInput: in, text: sought(in.Text), service: s, call: c}
	out := &SearchKeysOutput{Keys: []FoundKey{}}
	if a := c.State.Account(c.Caller.Account); a != nil {
		out.KeyCount = int32(a.KeyCount)
	}
	limit := int(in.Limit.Or(100))
	last := after
	for k, place := range q.keys(after) {
		// A full page ends at the next key that is likely to be shown. It must not tell that foreign keys follow.
		full, foreign := len(out.Keys) == limit, k != nil && k.Account != c.Caller.Account
		if out.Truncated = full && !foreign && !q.untyped || !q.goesOn(k); out.Truncated {
			break
		}
		if k != nil && !foreign {
			if found, ok := q.look(k); ok {
				if out.Truncated = full || !c.Work.Fits(ItemBytes+len(k.Description)+300*len(found.AliasNames)); out.Truncated {
					break
				}
				out.Keys = append(out.Keys, found)
			}
		}
		last = place
	}
	if out.Truncated {
		marker := c.SealMarker(string(question), last)
		if _, dated := keyDates[in.SortBy]; dated && last != "" {
			if marker, err = s.sealHiddenMarker(ctx, c, string(question), last); err != nil {
				return nil, err
			}
		}
		out.NextMarker = shape.Some(marker)
	}
	return out, c.Work.Err()
}

// sought returns the text to look for. Of an ARN, it is the part that names the key or the alias.
func sought(text string) string {
	text = strings.ToLower(strings.TrimSpace(text))
	if _, resource, ok := strings.Cut(text, ":key/"); ok {
		return resource
	}
	if _, resource, ok := strings.Cut(text, ":alias/"); ok {
		return "alias/" + resource
	}
	return text
}

// keySearch is a search under way.
type keySearch struct {
	*SearchKeysInput
	text    string // in lower case
	service *Service
	call    *Call
	looked  int // keys
	// named is the alias at which an order has the key that is looked at, "" in orders that are not by aliases.
	named string
	// untyped says that the order by type has come to the keys that the caller may not describe.
	untyped bool
}

// goesOn charges the work of looking at a key, or of skipping one if it is nil, and reports whether the search may continue. The first key is always
// allowed.
func (q *keySearch) goesOn(k *fsm.Key) bool {
	q.looked++
	if q.call.Work == nil {
		return true
	}
	cost := searchSteps
	if k == nil {
		cost = passSteps
	}
	spent, _ := q.call.Work.Spent()
	return q.call.Work.Spend(cost) && (spent < searchBudget || q.looked == 1)
}

// ShowKey is a key of the caller's account as a search shows it, with its last use.
func (s *Service) ShowKey(c *Call, k *fsm.Key) FoundKey {
	q := keySearch{SearchKeysInput: &SearchKeysInput{WithLastUsage: true}, service: s, call: c}
	found, _ := q.look(k) // every key matches
	return found
}

// look decides on one key.
func (q *keySearch) look(k *fsm.Key) (FoundKey, bool) {
	aliases := q.aliases(k)
	all := known{true, true, true}
	if !q.matches(k, aliases, all) {
		return FoundKey{}, false
	}
	described := q.allowed(k, "DescribeKey")
	if q.SortBy == "KeyType" && described == q.untyped {
		return FoundKey{}, false // it is in another part of the order
	}
	may := known{
		details: described, tags: !q.asks("Tag") || described && q.allowed(k, "ListResourceTags"),
		use: !q.asks("NotUsedFor") && !q.WithLastUsage || described && q.allowed(k, "GetKeyLastUsage"),
	}
	if may != all && !q.matches(k, aliases, may) {
		return FoundKey{}, false
	}
	dated := q.SortBy == "DeletionDate" || q.SortBy == "ExpirationDate"
	rotation := k.Rotation != nil && k.Rotation.Enabled && q.allowed(k, "GetKeyRotationStatus")
	if dated && !described || q.SortBy == "RotationDate" && !rotation {
		return FoundKey{}, false // its position would reveal the date
	}
	found := FoundKey{KeyID: k.ID, KeyArn: q.service.KeyARN(k), AliasNames: aliases[:min(len(aliases), shownAliases)], AliasCount: int32(len(aliases))}
	if described {
		found.KeyMetadata = q.service.metadata(q.call.State, k, q.call.Now)
		found.SecretCount = SecretCount(q.call.State, k)
	}
	if rotation {
		found.NextRotationDate = shape.Some(Millis(k.Rotation.NextAt))
	}
	if q.WithLastUsage && may.use {
		if last := q.service.lastUse(q.call.State, k); last != nil {
			found.LastUsageDate = shape.Some(Millis(last.At))
		} else {
			found.UsageTrackedSince = shape.Some(Millis(trackedSince(q.call.State, k)))
		}
	}
	return found, true
}

// allowed reports whether the caller may do something else with the key.
func (q *keySearch) allowed(k *fsm.Key, permission string) bool {
	return q.call.Work.Spend(len(k.Policy)) && q.call.Edge.Allows(q.call, k, permission)
}

// known is what the caller may see of a key besides its aliases and id.
type known struct{ details, tags, use bool }

func (q *keySearch) asks(name string) bool {
	return slices.ContainsFunc(q.Filters, func(f KeyFilter) bool { return f.Name == name })
}

func (q *keySearch) aliases(k *fsm.Key) []string {
	switch {
	case k.AliasCount == 0:
		return nil
	case k.AliasCount == 1 && q.named != "":
		return []string{q.named}
	}
	names := make([]string, 0, k.AliasCount)
	for a := range q.call.State.AliasesOf(k.Account, k.ID, "") {
		names = append(names, a.Name)
	}
	q.call.Work.Spend(len(names) * searchSteps)
	return names
}

// matches reports whether a key matches by what the caller may see of it. Aliases and id always count.
func (q *keySearch) matches(k *fsm.Key, aliases []string, may known) bool {
	if q.text != "" && !q.hasText(k, aliases, may.details) {
		return false
	}
	if len(q.Filters) == 0 {
		return true
	}
	holds := func(f KeyFilter) bool { return q.holds(&f, k, aliases, may) }
	if q.MatchAny {
		return slices.ContainsFunc(q.Filters, holds)
	}
	return !slices.ContainsFunc(q.Filters, func(f KeyFilter) bool { return !holds(f) })
}

func (q *keySearch) hasText(k *fsm.Key, aliases []string, details bool) bool {
	return strings.Contains(k.ID, q.text) || q.hasPart(aliases, q.text) || details && q.call.Work.Spend(len(k.Description)) &&
		strings.Contains(strings.ToLower(k.Description), q.text)
}

func (q *keySearch) hasPart(names []string, part string) bool {
	return q.call.Work.Spend(len(names)*nameSteps) && slices.ContainsFunc(names, func(n string) bool { return strings.Contains(strings.ToLower(n), part) })
}

func (q *keySearch) holds(f *KeyFilter, k *fsm.Key, aliases []string, may known) bool {
	part := strings.ToLower(f.Value)
	switch f.Name {
	case "Alias":
		return q.hasPart(aliases, part)
	case "KeyId":
		return strings.Contains(k.ID, part)
	case "Tag":
		return may.tags && q.call.Work.Spend(len(k.Tags)*nameSteps) && slices.ContainsFunc(k.Tags, func(t fsm.Tag) bool {
			return strings.EqualFold(t.Key, f.Key.Value) && strings.EqualFold(t.Value, f.Value)
		})
	case "NotUsedFor":
		days, _ := strconv.ParseInt(f.Value, 10, 64) // Check has read it
		return may.use && q.service.TrailingDays(q.call.State, k, q.call.Now) >= days
	}
	return may.details && strings.EqualFold(q.property(f.Name, k), f.Value)
}

// property is what a filter compares.
func (q *keySearch) property(name string, k *fsm.Key) string {
	switch name {
	case "KeyType":
		return keyType(k)
	case "KeySpec":
		return k.Spec
	case "KeyUsage":
		return k.Usage
	case "KeyState":
		return string(keystate.Compute(FactsIn(q.call.State, k, q.call.Now)))
	case "KeyManager":
		return k.Manager
	case "Origin":
		return k.Origin
	case "CustomKeyStoreId":
		return k.Store
	}
	switch { // regionality
	case !k.MultiRegion:
		return "SingleRegion"
	case k.Replica():
		return "Replica"
	}
	return "Primary"
}

// keyType returns Symmetric or Asymmetric.
func keyType(k *fsm.Key) string {
	if keyspec.KindOf(shape.KeySpec(k.Spec)) == keyspec.Symmetric || strings.HasPrefix(k.Spec, "HMAC_") {
		return "Symmetric"
	}
	return "Asymmetric"
}

// keyDates are the orders by date.
var keyDates = map[string]fsm.KeyDate{"DeletionDate": fsm.DateOfDeletion, "RotationDate": fsm.DateOfRotation, "ExpirationDate": fsm.DateOfExpiry}

// keys yields the keys in the requested order, each with its place, after which the next page continues. Some orders have keys of other
// accounts among them, and nil for rows that are passed over.
func (q *keySearch) keys(after string) func(yield func(*fsm.Key, string) bool) {
	if date, ok := keyDates[q.SortBy]; ok {
		return func(yield func(*fsm.Key, string) bool) {
			for k, place := range q.call.State.DatedKeys(date, []byte(after)) {
				if !yield(k, string(place)) {
					return
				}
			}
		}
	}
	parts := map[string][]keyPart{
		"KeyId":   {{"", q.byID(func(*fsm.Key) bool { return true })}},
		"KeyType": {{"a", q.byID(func(k *fsm.Key) bool { return keyType(k) == "Asymmetric" })}, {"s", q.byID(func(k *fsm.Key) bool { return keyType(k) != "Asymmetric" })}},
		// Keys without an alias come last in either direction.
		"Alias": {{"a", q.byAlias}, {"k", q.byID(func(k *fsm.Key) bool { return k.AliasCount == 0 })}},
	}[q.SortBy]
	if q.SortBy == "KeyType" {
		if q.Descending {
			slices.Reverse(parts)
		}
		// Keys that the caller may not describe come last in either direction: their position would reveal their type.
		parts = append(parts, keyPart{"u", func(after string, yield func(*fsm.Key, string) bool) bool {
			q.untyped = true
			return q.byID(func(*fsm.Key) bool { return true })(after, yield)
		}})
	}
	return joined(parts, after)
}

// keyPart is a part of an order, with what the places in it begin with.
type keyPart struct {
	mark string
	keys func(after string, yield func(*fsm.Key, string) bool) bool // false if yield has ended it
}

// joined yields the parts one after another.
func joined(parts []keyPart, after string) func(yield func(*fsm.Key, string) bool) {
	first := 0
	if after != "" {
		first = slices.IndexFunc(parts, func(p keyPart) bool { return strings.HasPrefix(after, p.mark) })
		after = after[len(parts[max(first, 0)].mark):]
	}
	return func(yield func(*fsm.Key, string) bool) {
		for _, p := range parts[max(first, 0):] {
			if !p.keys(after, func(k *fsm.Key, place string) bool { return yield(k, p.mark+place) }) {
				return
			}
			after = ""
		}
	}
}

// byID yields the keys that belong, by id. It has to look at the others too.
func (q *keySearch) byID(belongs func(*fsm.Key) bool) func(string, func(*fsm.Key, string) bool) bool {
	return func(after string, yield func(*fsm.Key, string) bool) bool {
		st, account := q.call.State, q.call.Caller.Account
		keys := st.Keys(account, after)
		if q.Descending && q.SortBy == "KeyId" {
			keys = st.KeysBackwards(account, after)
		}
		for k := range keys {
			place := k.ID
			if !belongs(k) {
				k = nil
			}
			if !yield(k, place) {
				return false
			}
		}
		return true
	}
}

// byAlias has the keys with aliases, each at its first one.
func (q *keySearch) byAlias(after string, yield func(*fsm.Key, string) bool) bool {
	st, account := q.call.State, q.call.Caller.Account
	aliases := st.Aliases(account, after)
	if q.Descending {
		aliases = st.AliasesBackwards(account, after)
	}
	for a := range aliases {
		k := st.Key(account, a.KeyID)
		if k != nil && k.AliasCount > 1 && !q.isFirst(a) {
			k = nil
		}
		q.named = a.Name
		if !yield(k, a.Name) {
			return false
		}
	}
	return true
}

func (q *keySearch) isFirst(a *fsm.Alias) bool {
	for first := range q.call.State.AliasesOf(a.Account, a.KeyID, "") {
		return first.Name == a.Name
	}
	return false
}
