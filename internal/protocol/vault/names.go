package vault

import (
	"regexp"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
)

// TransitMount is the mount of transit that has the account's ordinary aliases as its keys.
const TransitMount = "transit"

// ClientPolicy names the inline policy that enrolment gives a client.
const ClientPolicy = "vault"

const (
	keyringAliases = "alias/kv/"
	// MountAliases begins the aliases in other mounts of transit: the key orders of the mount sops
	// is alias/-sops-/orders. No name of a key begins with a dash, so TransitMount has none of
	// them. No part of a mount's name ends with one, so no mount's aliases are below another's.
	MountAliases = "alias/-"
	mountEnd     = "-/"
	// maxMount leaves room for the longest name of a key in an alias, which has 256 characters.
	maxMount = 47
)

var (
	// namePattern is Vault's for the names of keys. It has no slash, and aliases have no dot.
	namePattern    = regexp.MustCompile(`^\w([\w.-]{0,198}\w)?$`)
	transitPattern = regexp.MustCompile(`^\w([\w-]*\w)?([./]\w([\w-]*\w)?)*$`)
)

// The words that follow a mount in a path. They tell where its name ends, and which engine it has.
var (
	transitWords = []string{"keys", "encrypt", "decrypt", "rewrap", "datakey", "sign", "verify", "hmac", "random", "export", "backup", "byok-export"}
	kvWords      = []string{"data", "metadata", "delete", "undelete", "destroy", "config", "subkeys"}
)

// cutTransitMount splits a path of transit after its mount. For any other path the mount is "".
func cutTransitMount(path string) (mount, rest string) {
	mount, rest, _ = strings.Cut(path, "/")
	for rest != "" && len(mount) <= maxMount {
		word, after, _ := strings.Cut(rest, "/")
		switch {
		case mount == TransitMount, slices.Contains(transitWords, word):
			return mount, rest
		case slices.Contains(kvWords, word):
			return "", ""
		}
		mount, rest = path[:len(mount)+1+len(word)], after
	}
	return "", ""
}

// AliasPrefix returns what begins the aliases of a transit mount's keys, "" if no such mount can
// have the name.
func AliasPrefix(mount string) string {
	if mount == TransitMount {
		return "alias/"
	}
	first, _, _ := strings.Cut(mount, "/")
	routed, _ := cutTransitMount(mount + "/keys")
	inAlias := strings.ReplaceAll(mount, ".", "//")
	if first == "sys" || first == "auth" || routed != mount || len(inAlias) > maxMount || !transitPattern.MatchString(mount) {
		return ""
	}
	return MountAliases + inAlias + mountEnd
}

// KeyAlias returns the alias of a transit key, "" if no key can have the mount and the name.
// Keyrings are no transit keys, so that a client of transit cannot make or delete one.
func KeyAlias(mount, name string) string {
	prefix := AliasPrefix(mount)
	reserved := mount == TransitMount && (strings.HasPrefix(name, "aws.") || strings.HasPrefix(name, "kv."))
	if prefix == "" || reserved || !namePattern.MatchString(name) {
		return ""
	}
	return prefix + strings.ReplaceAll(name, ".", "/")
}

// keyOfAlias is the inverse of KeyAlias. It returns "" twice for an alias of no transit key.
func keyOfAlias(alias string) (mount, name string) {
	mount, name = TransitMount, strings.TrimPrefix(alias, "alias/")
	if rest, ok := strings.CutPrefix(alias, MountAliases); ok {
		mount, name, _ = strings.Cut(rest, mountEnd)
	}
	mount, name = strings.ReplaceAll(mount, "//", "."), strings.ReplaceAll(name, "/", ".")
	if KeyAlias(mount, name) != alias {
		return "", ""
	}
	return mount, name
}

// KeyringAlias returns the alias of a KV mount's keyring, "" if no KV mount can have the name.
func KeyringAlias(mount string) string {
	if mount == TransitMount || mount == "sys" || mount == "auth" || !namePattern.MatchString(mount) {
		return ""
	}
	return keyringAliases + strings.ReplaceAll(mount, ".", "/")
}

// IsKVMount reports whether an account has a KV mount with a name.
func IsKVMount(st *fsm.State, account, mount string) bool {
	alias := KeyringAlias(mount)
	return alias != "" && st.Alias(account, alias) != nil
}

// InKVMount reports whether a KV mount has the path of what would be a new transit mount. A write
// to secret/app/keys/db is meant for KV's version 1, and must not succeed by making a key.
func InKVMount(st *fsm.State, account, mount string) bool {
	first, _, _ := strings.Cut(mount, "/")
	return IsKVMount(st, account, first) && !IsTransitMount(st, account, mount)
}

// IsTransitMount reports whether an account has a transit mount with a name. Such a mount is
// nothing but its keys. If KMS's CreateAlias has made a name both, it is that of KV.
func IsTransitMount(st *fsm.State, account, mount string) bool {
	prefix := AliasPrefix(mount)
	if prefix == "" || IsKVMount(st, account, mount) {
		return false
	}
	for a := range st.Aliases(account, prefix) {
		return strings.HasPrefix(a.Name, prefix)
	}
	return mount == TransitMount
}
