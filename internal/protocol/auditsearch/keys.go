package auditsearch

import (
	"context"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region/arn"
)

const (
	aKey    = "a key or alias"
	keyPart = ":key/"
)

// KeyID returns the ID in a key's ARN, or else the text itself.
func KeyID(key string) string { return key[strings.LastIndexByte(key, '/')+1:] }

// key resolves a key ID or a unique prefix of one, an alias with or without alias/, or the ARN of
// either, to the key's ID. The ARN of a key that is not in the state stays as it is.
func (r *Resolver) key(ctx context.Context, value string) (string, error) {
	name, account := value, ""
	a, isARN := arn.Parse(value)
	if isARN {
		name, account = a.Resource, a.Account
	}
	id, alias := strings.ToLower(strings.TrimPrefix(name, "key/")), arn.AliasPrefix+strings.TrimPrefix(name, arn.AliasPrefix)
	if strings.HasPrefix(name, "key/") {
		alias = ""
	} else if isARN || name == alias {
		id = ""
	}
	if id == "" && alias == "" {
		return "", r.unknown(aKey, value)
	}
	if !isARN || r.State != nil && a.Region == r.State.Region().Name {
		if found, err := one(value, r.keys(account, id, alias)); found != "" || err != nil {
			return KeyID(found), err
		}
	}
	if arn.WellFormedKeyID(id) {
		if isARN {
			id = strings.TrimSuffix(value, name) + "key/" + id
		}
		return r.exact(ctx, aKey, id, audit.Filter{Key: id})
	}
	var candidates []string
	if alias != "" {
		found, err := r.formerAlias(ctx, account, alias)
		if err != nil {
			return "", err
		}
		candidates = found
	}
	if len(candidates) == 0 && id != "" && strings.Trim(strings.TrimPrefix(id, "mrk-"), "0123456789abcdef-") == "" {
		found, err := r.formerKeys(ctx, id)
		if err != nil {
			return "", err
		}
		candidates = found
	}
	if len(candidates) == 0 {
		return "", r.unknown(aKey, value)
	}
	found, err := one(value, candidates)
	return KeyID(found), err
}

// keys returns the ARNs of the keys that have an alias, or else whose ID begins with a prefix.
func (r *Resolver) keys(account, prefix, alias string) []string {
	var aliased, begin []string
	for a := range r.accounts() {
		if account != "" && a != account {
			continue
		}
		scope := arn.Scope{Partition: r.State.Region().Partition, Region: r.State.Region().Name}
		if row := r.State.Alias(a, alias); row != nil {
			aliased = append(aliased, scope.Key(a, row.KeyID))
		}
		if prefix == "" {
			continue
		}
		if r.State.Key(a, prefix) != nil {
			return []string{scope.Key(a, prefix)}
		}
		for k := range r.State.Keys(a, prefix) {
			if !strings.HasPrefix(k.ID, prefix) || len(begin) == maxCandidates {
				break
			}
			begin = append(begin, scope.Key(a, k.ID))
		}
	}
	if len(aliased) > 0 {
		return aliased
	}
	return begin
}

// formerAlias returns the key that an alias named last, in each account that had one of that name.
func (r *Resolver) formerAlias(ctx context.Context, account, alias string) (keys []string, err error) {
	seen := make(map[string]bool)
	_, err = r.scan(ctx, audit.Filter{ResourceName: KeyID(alias), Limit: manyRecords}, func(rec *record) bool {
		var named, key string
		for _, res := range rec.Resources {
			if a, _ := arn.Parse(res.ARN); a.Resource == alias && (account == "" || a.Account == account) {
				named = res.ARN
			} else if strings.Contains(res.ARN, keyPart) {
				key = res.ARN
			}
		}
		if named == "" || key == "" || rec.ErrorCode != "" || seen[named] {
			return false
		}
		seen[named], keys = true, append(keys, key)
		return account != "" || r.account != ""
	})
	return keys, err
}

// formerKeys returns the ARNs of the keys with a prefix that the log saw deleted. Without a state, it
// also takes those that the log saw made.
func (r *Resolver) formerKeys(ctx context.Context, prefix string) (keys []string, err error) {
	events := []string{"DeleteKey"}
	if r.State == nil {
		events = append(events, "CreateKey")
	}
	for _, event := range events {
		_, err := r.scan(ctx, audit.Filter{EventName: event, Limit: manyRecords}, func(rec *record) bool {
			for _, res := range rec.Resources {
				if strings.Contains(res.ARN, keyPart+prefix) && !slices.Contains(keys, res.ARN) {
					keys = append(keys, res.ARN)
				}
			}
			return len(keys) >= maxCandidates
		})
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}
