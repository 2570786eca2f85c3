package iamcmd

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/region/policy"
)

// ActionsOf returns the actions that names and patterns such as kms:* stand for. The policy engine accepts any text as an action and may
// find a statement that allows it, so this refuses actions that do not exist.
func ActionsOf(written []string) ([]string, error) {
	known := access.KnownActions()
	var all []string
	for _, w := range written {
		found := matchActions(known, w)
		if len(found) == 0 {
			return nil, fmt.Errorf("there is no action %q%s", w, actionHint(known, w))
		}
		for _, action := range found {
			if len(found) > 1 && noPolicyDecides(action) {
				continue
			}
			if !slices.Contains(all, action) {
				all = append(all, action)
			}
		}
	}
	return all, nil
}

// noPolicyDecides reports whether a simulation always denies an action on keys, so that patterns omit it: RetireGrant is allowed by the
// grant that it ends, and regions perform SynchronizeMultiRegionKey by themselves.
func noPolicyDecides(action string) bool {
	p, onKey := policy.PermissionFor(action, policy.ResourceKey)
	return onKey && !p.KeyPolicy
}

// matchActions returns the actions that a pattern covers, whatever their case.
func matchActions(known []string, pattern string) (found []string) {
	if strings.ContainsAny(pattern, `[]\`) {
		return nil // path.Match supports more than * and ?
	}
	for _, action := range known {
		if ok, err := path.Match(strings.ToLower(pattern), strings.ToLower(action)); ok && err == nil {
			found = append(found, action)
		}
	}
	return found
}

// actionHint suggests the action that was probably meant.
func actionHint(known []string, written string) string {
	service, name, ok := strings.Cut(written, ":")
	if !ok {
		if found := matchActions(known, "*:"+written); len(found) > 0 {
			return "; " + strings.Join(found, " or ") + " is one"
		}
		return "; they are written as in policies, such as kms:Decrypt"
	}
	if len(matchActions(known, service+":*")) == 0 {
		return "; the services are kms, iam, sts and trent"
	}
	if found := matchActions(known, service+":"+name+"*"); len(found) > 0 && name != "" {
		return "; there are " + strings.Join(found, ", ")
	}
	return ""
}
