package access

import (
	"path"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// KnownActions returns the actions that calls need, as policies write them, sorted.
func KnownActions() []string {
	// What calls need in addition to the permission with their own name.
	all := []string{"iam:CreateServiceLinkedRole", "iam:PassRole", "sts:SetSourceIdentity", "sts:TagSession"}
	for _, p := range policy.Permissions() {
		all = append(all, p.Action)
	}
	for _, op := range iam.API().Operations {
		all = append(all, op.Permission())
	}
	for _, op := range sts.API().Operations {
		all = append(all, op.Permission())
	}
	for _, a := range operator.All() {
		if a.Level != operator.Socket {
			all = append(all, operator.ActionPrefix+a.Action)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// actionsOn returns the actions on keys that patterns stand for; without any, those that suit the key.
func actionsOn(c *region.Call, key *fsm.Key, patterns []string) (actions []string, err error) {
	matched := make([]bool, len(patterns))
	for _, p := range policy.Permissions() {
		if p.Resource != policy.ResourceKey || !p.KeyPolicy && !p.Grant {
			continue // only regions synchronize keys
		}
		name := permissionOf(p.Action)
		wanted := len(patterns) == 0 && c.Edge.Suits(name, shape.KeySpec(key.Spec), shape.KeyUsageType(key.Usage))
		for i, pattern := range patterns {
			if !strings.Contains(pattern, ":") {
				pattern = "*:" + pattern
			}
			if ok, _ := path.Match(strings.ToLower(pattern), strings.ToLower(p.Action)); ok {
				wanted, matched[i] = true, true
			}
		}
		if wanted {
			actions = append(actions, p.Action)
		}
	}
	if i := slices.Index(matched, false); i >= 0 {
		return nil, fault.New(fault.ValidationException, "%q is not an action on a key. Write it as in a policy, such as kms:Decrypt.", patterns[i])
	}
	return actions, nil
}

// permissionOf is an action as a region.Target names it.
func permissionOf(action string) string { return strings.TrimPrefix(action, "kms:") }
