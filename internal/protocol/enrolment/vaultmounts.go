package enrolment

import (
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
)

// allMounts stands for all keys in the transit mounts other than transit. otherMounts matches their
// aliases.
const (
	allMounts   = "*/*"
	otherMounts = vault.MountAliases + "*"
)

// splitKey reads an item of VaultInput.Keys.
func splitKey(key string) (mount, name string) {
	if i := strings.LastIndexByte(key, '/'); i >= 0 {
		return key[:i], key[i+1:]
	}
	return vault.TransitMount, key
}

// aliasPattern matches the aliases of an item of VaultInput.Keys.
func aliasPattern(key string) string {
	if key == allMounts {
		return otherMounts
	}
	mount, name := splitKey(key)
	return vault.AliasPrefix(mount) + strings.ReplaceAll(name, ".", "/")
}

// needsMountGuard reports whether a pattern for the mount transit matches the aliases of other
// mounts too, which the client was not given.
func (in *VaultInput) needsMountGuard() bool {
	return !slices.Contains(in.Keys, allMounts) &&
		slices.ContainsFunc(in.Keys, func(key string) bool { return strings.HasPrefix(aliasPattern(key), "alias/*") })
}

// TransitAlias returns the alias of a transit key that a client can be given, "" for any other
// mount and name.
func TransitAlias(mount, name string) string {
	if alias := vault.KeyAlias(mount, name); !strings.HasPrefix(alias, KMIPAliases) {
		return alias
	}
	return ""
}

func (in *VaultInput) checkKeys() error {
	for _, key := range in.Keys {
		mount, name := splitKey(key)
		first, _, _ := strings.Cut(mount, "/")
		switch {
		case key == allMounts:
		case TransitAlias(mount, strings.ReplaceAll(name, "*", "x")) == "":
			return invalid("%q cannot be the name of a transit key", key)
		case slices.Contains(in.Mounts, first):
			return invalid("%q cannot be a mount of both KV and transit", first)
		case mount != vault.TransitMount && in.needsMountGuard(): // a policy's Deny has no exceptions
			return invalid("%q cannot be given together with a name in the mount transit that begins with *: "+
				"begin that name with a letter, enrol two clients, or give all mounts with %s", key, allMounts)
		}
	}
	return nil
}

// checkMounts refuses a mount whose name the other engine has.
func (in *VaultInput) checkMounts(st *fsm.State, account string) error {
	for _, mount := range in.Mounts {
		if vault.IsTransitMount(st, account, mount) {
			return invalid("%q is a mount of transit, since an alias begins with %s, and cannot be one of KV too.",
				mount, vault.AliasPrefix(mount))
		}
	}
	for _, key := range in.Keys {
		if mount, _ := splitKey(key); vault.InKVMount(st, account, mount) {
			return invalid("%q is a mount of KV or inside one, and cannot be one of transit too.", mount)
		}
	}
	return nil
}
