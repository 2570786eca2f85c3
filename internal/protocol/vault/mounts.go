package vault

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// mountRoutes are those with which clients find out what kind of mount they use.
var mountRoutes = map[string]route{
	"list":  {event: "DescribeMount", effects: effect.ReadsMetadata, prepare: listMounts},
	"read":  {event: "DescribeMount", effects: effect.ReadsMetadata, prepare: describeMount},
	"write": {event: "DescribeMount", effects: effect.ReadsMetadata, prepare: enableMount},
}

// mountRoute reads a path below sys.
func mountRoute(verb, path string) (found route) {
	path = strings.TrimRight(path, "/")
	if path == "mounts" && verb == "read" {
		return mountRoutes["list"]
	}
	if rest, ok := strings.CutPrefix(path, "internal/ui/mounts/"); ok && verb == "read" {
		found = mountRoutes[verb]
		found.mount, _ = cutTransitMount(rest)
		found.name = rest
		return found
	}
	rest, ok := strings.CutPrefix(path, "mounts/")
	if mount, tunes := strings.CutSuffix(rest, "/tune"); ok && (verb == "read" || verb == "write" && !tunes) {
		found = mountRoutes[verb]
		found.mount = mount
	}
	return found
}

// keyring returns the alias of the mount's keyring. A missing mount is no 404, which would pass for a
// missing secret.
func (x *exchange) keyring() (string, error) {
	c, mount := &x.r.Call, x.route.mount
	alias := KeyringAlias(mount)
	switch {
	case IsKVMount(c.State, c.Caller.Account, mount):
		return alias, nil
	case alias == "":
		return "", invalid("%.200q cannot be the name of a KV mount", mount)
	case IsTransitMount(c.State, c.Caller.Account, mount):
		return "", invalid("%q is a mount of transit, not of KV", mount)
	}
	return "", fault.New(fault.NotFoundException, "there is no mount %q: the account has no keyring %s, and no transit key in it", mount, alias)
}

// checkTransitMount refuses a mount that cannot have transit keys.
func (x *exchange) checkTransitMount() error {
	c, mount := &x.r.Call, x.route.mount
	switch {
	case InKVMount(c.State, c.Caller.Account, mount):
		first, _, _ := strings.Cut(mount, "/")
		return invalid("%q is a mount of KV, not of transit", first)
	case AliasPrefix(mount) == "":
		return invalid("%.200q cannot be the name of a transit mount", mount)
	}
	return nil
}

// keyAlias returns the alias of the path's transit key.
func (x *exchange) keyAlias() (string, error) {
	if err := x.checkTransitMount(); err != nil {
		return "", err
	}
	alias := KeyAlias(x.route.mount, x.route.name)
	if alias == "" {
		return "", invalid("the name of a key has up to 200 letters, digits, underscores, and inner dots and dashes, " +
			"and in the mount transit begins neither with aws. nor with kv.")
	}
	return alias, nil
}

func showMount(kv bool) object {
	data := object{
		"type": "transit", "options": nil, "description": "", "local": false, "seal_wrap": false,
		"config": object{"default_lease_ttl": 0, "max_lease_ttl": 0, "force_no_cache": false},
	}
	if kv {
		data["type"], data["options"] = "kv", object{"version": "2"}
	}
	return data
}

func describeMount(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		c := &x.r.Call
		if path := x.route.name; path != "" { // a path in a mount
			first, _, _ := strings.Cut(path, "/")
			switch {
			case IsKVMount(c.State, c.Caller.Account, first):
				x.route.mount = first
			case IsTransitMount(c.State, c.Caller.Account, path):
				x.route.mount = path
			case x.route.mount == "":
				x.route.mount = first
			}
		}
		kv := !IsTransitMount(c.State, c.Caller.Account, x.route.mount)
		if _, err := x.keyring(); kv && err != nil {
			return nil, err
		}
		data := showMount(kv)
		maps.Copy(data, data["config"].(object)) // as in the answer of tune
		data["path"] = x.route.mount + "/"
		x.beside = maps.Clone(data) // where MariaDB looks
		return data, nil
	}}, nil
}

// enableMount lets instructions that begin with "vault secrets enable" go on. It only checks the
// name: a transit mount comes with its first key.
func enableMount(x *exchange) (plan, error) {
	if x.params.text("type") != "transit" {
		return plan{}, invalid("only transit can be enabled: trent vault enrol makes a mount of KV")
	}
	const reason = "a mount has no settings"
	for _, name := range []string{"description", "local", "seal_wrap"} {
		x.params.refuse(name, reason)
	}
	config, err := parseParams(x.params.raw("config"), &x.secrets)
	if err != nil {
		return plan{}, err
	}
	for _, value := range config.values {
		if !empty(value) {
			return plan{}, invalid("config is not supported: %s", reason)
		}
	}
	return plan{open: true, check: x.checkTransitMount()}, nil
}

// stepsPerAlias is what looking at an alias costs of a request's budget, beside the decisions.
const stepsPerAlias = 16

// aliases yields the account's aliases that begin with a prefix, until the budget is spent.
func (x *exchange) aliases(prefix string) iter.Seq[*fsm.Alias] {
	c := &x.r.Call
	return func(yield func(*fsm.Alias) bool) {
		for a := range c.State.Aliases(c.Caller.Account, prefix) {
			if !strings.HasPrefix(a.Name, prefix) || !c.Work.Spend(stepsPerAlias) || !yield(a) {
				return
			}
		}
	}
}

// sight decides what the caller sees of a list. A decision that cannot be made fails the list.
type sight struct {
	*exchange
	// paid is the last key policy that was charged. Most keys have the same, which is compiled once.
	paid string
	err  error
}

// may reports whether the caller has a permission on the key of an alias, when it names the alias.
func (s *sight) may(permission string, a *fsm.Alias) bool {
	c := &s.r.Call
	k := c.State.Key(a.Account, a.KeyID)
	if k == nil || s.err != nil || k.Policy != s.paid && !c.Work.Spend(len(k.Policy)) {
		return false
	}
	s.paid = k.Policy
	if permission == readsKey && len(k.Materials) > 0 && k.Materials[0].Public != "" {
		permission = "GetPublicKey"
	}
	question, err := s.r.Question(&region.Target{
		Permission: permission, Key: k, Account: k.Account, ARN: s.srv.Service.KeyARN(k), RequestAlias: a.Name,
	})
	if err != nil {
		s.err = err
		return false
	}
	decision := policy.Decide(question)
	return decision.Allowed()
}

// failure says why the list is not complete.
func (s *sight) failure() error {
	err := cmp.Or(s.r.Call.Work.Err(), s.err)
	if errors.Is(err, work.ErrSpent) {
		return errTooManyKeys
	}
	return err
}

// readsKey is what reading a key needs, unless it is a key pair.
const readsKey = "DescribeKey"

var errTooManyKeys = fault.New(fault.LimitExceededException, "The account has too many keys for one list. KMS's ListAliases has pages.")

// listKeys leaves out the keys that the caller may not read, since SPIRE reads all that are listed.
// In the mount transit it does so only for enrolled clients, which can do nothing with such a key.
// Others have had all names since 0.3.0, and may count or rotate keys without the right to read.
func listKeys(x *exchange) (plan, error) {
	c := &x.r.Call
	c.Targets = append(c.Targets, region.Target{Permission: "ListAliases", ARN: "*"})
	return plan{check: x.checkTransitMount(), do: func(context.Context, any) (any, error) {
		var names []string
		enrolled := slices.ContainsFunc(c.Caller.Standing.Identity.Inline, func(p fsm.InlinePolicy) bool { return p.Name == ClientPolicy })
		all, s := x.route.mount == TransitMount && !enrolled, sight{exchange: x}
		for a := range x.aliases(AliasPrefix(x.route.mount)) {
			mount, name := keyOfAlias(a.Name)
			if mount == x.route.mount && (all || s.may(readsKey, a)) && !answer.Add(c.Work, &names, name) {
				return nil, errTooManyKeys
			}
		}
		if err := s.failure(); err != nil {
			return nil, err
		}
		slices.Sort(names)
		return listOf(names)
	}}, nil
}

// listMounts shows the mounts in which the caller may see something.
func listMounts(x *exchange) (plan, error) {
	return plan{open: true, do: func(context.Context, any) (any, error) {
		c := &x.r.Call
		transit, kv := appendJSON(nil, showMount(false)), appendJSON(nil, showMount(true))
		mounts, s := x.collect('{'), sight{exchange: x}
		add := func(mount string, data []byte) error {
			return mounts.add(appendJSON(nil, mount+"/"), []byte{':'}, data)
		}
		if err := add(TransitMount, transit); err != nil {
			return nil, err
		}
		for a := range x.aliases(keyringAliases) {
			mount := strings.ReplaceAll(strings.TrimPrefix(a.Name, keyringAliases), "/", ".")
			if KeyringAlias(mount) != a.Name || !s.may(string(secrets.ListSecrets), a) && !s.may(readsKey, a) {
				continue
			}
			if err := add(mount, kv); err != nil {
				return nil, err
			}
		}
		last := ""
		for a := range x.aliases(MountAliases) {
			mount, _ := keyOfAlias(a.Name)
			if mount == "" || mount == last || IsKVMount(c.State, c.Caller.Account, mount) || !s.may(readsKey, a) {
				continue
			}
			last = mount
			if err := add(mount, transit); err != nil {
				return nil, err
			}
		}
		if err := s.failure(); err != nil {
			return nil, err
		}
		x.twice = true // older libraries read the list at the top
		return mounts.close('}'), nil
	}}, nil
}
