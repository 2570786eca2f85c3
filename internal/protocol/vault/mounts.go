package vault

import (
	"context"
	"maps"
	"strings"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
)

var mountQuery = route{event: "DescribeMount", effects: effect.ReadsMetadata, prepare: describeMount}

// mountRoute has the queries with which clients find out what kind of mount they use.
func mountRoute(verb, path string) route {
	found := mountQuery
	if rest, ok := strings.CutPrefix(path, "internal/ui/mounts/"); ok && verb == "read" {
		found.mount, _, _ = strings.Cut(rest, "/")
		return found
	}
	if rest, ok := strings.CutPrefix(path, "mounts/"); ok && verb == "read" {
		found.mount = strings.TrimRight(strings.TrimSuffix(rest, "/tune"), "/")
		return found
	}
	return route{}
}

// keyring returns the alias of the mount's keyring. A missing mount is no 404, which would pass for a
// missing secret.
func (x *exchange) keyring() (string, error) {
	c, mount := &x.r.Call, x.route.mount
	alias := KeyringAlias(mount)
	if alias == "" {
		return "", invalid("%.200q cannot be the name of a KV mount", mount)
	}
	if c.State.Alias(c.Caller.Account, alias) == nil {
		return "", fault.New(fault.NotFoundException, "there is no mount %q: the account has no keyring %s", mount, alias)
	}
	return alias, nil
}

func describeMount(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		data := object{
			"type": "transit", "path": x.route.mount + "/", "options": nil, "description": "",
			"default_lease_ttl": 0, "max_lease_ttl": 0, "force_no_cache": false, "local": false, "seal_wrap": false,
		}
		if x.route.mount != TransitMount {
			if _, err := x.keyring(); err != nil {
				return nil, err
			}
			data["type"], data["options"] = "kv", object{"version": "2"}
		}
		x.beside = maps.Clone(data) // where MariaDB looks
		return data, nil
	}}, nil
}
