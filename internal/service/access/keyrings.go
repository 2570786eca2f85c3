package access

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// CheckKeyringsInput asks which keyrings of the account lack a guard, and which clients can get
// round one.
type CheckKeyringsInput struct {
	Paging `wire:",inline"`
}

// Resolve implements region.Input. Each keyring needs the permissions to read its policy and grants
// too.
func (*CheckKeyringsInput) Resolve(r *region.Resolver) error {
	err := new(region.SearchKeysInput).Resolve(r)
	r.Call.Targets = append(r.Call.Targets, region.Target{Permission: readIAM, ARN: "*"})
	return err
}

// CheckKeyringsOutput has the warnings about some keyrings and clients.
type CheckKeyringsOutput struct {
	Warnings []Warning `wire:"Warnings"`
	Page     `wire:",inline"`
}

const (
	// These begin the aliases of the keyrings of KV mounts and KMIP clients.
	mountAliases, kmipAliases = "alias/kv/", "alias/kmip/"
	// enrolledPolicy begins the name of the inline policy that enrolment gives a client of Vault's
	// API.
	enrolledPolicy = "vault"
	// atKeyrings is the keyrings' part of the order, which users and roles follow.
	atKeyrings = "1"
)

// CheckKeyrings finds what earlier releases have left without the guards of today's enrolment.
func CheckKeyrings(svc *region.Service, _ context.Context, c *region.Call, in *CheckKeyringsInput) (*CheckKeyringsOutput, error) {
	after, err := c.OpenMarker("", in.Marker)
	if err != nil {
		return nil, err
	}
	s, out := newStudy(svc, c), &CheckKeyringsOutput{Warnings: []Warning{}}
	last := after
	for place, check := range s.newKeyringCheck().items(after) {
		out.Truncated = len(out.Warnings) >= int(in.Limit.Or(100))
		if !out.Truncated {
			name, found := check()
			out.Truncated = s.spent()
			if s.spent() {
				found = []Warning{{Code: "Incomplete", Message: "There are too many keyrings or policies to check " + name + "."}}
			}
			// What uses up the budget is left to the next page, unless it had a page to itself.
			if !s.spent() || last == after {
				out.Warnings, last = append(out.Warnings, found...), place
			}
		}
		if out.Truncated {
			out.NextMarker = shape.Some(c.SealMarker("", last))
			break
		}
	}
	return out, s.failure()
}

// keyringCheck is a study of all keyrings of the account.
type keyringCheck struct {
	*study
	// keyrings are the keys that have secrets or a keyring's alias, by ID.
	keyrings []*fsm.Key
	// aliases are those of keyrings, and one that stands for mounts to come.
	aliases []string
	// readable tells by key ID whether the caller may read the policy and the grants.
	readable map[string]bool
}

func (s *study) newKeyringCheck() *keyringCheck {
	k, st := &keyringCheck{study: s, readable: map[string]bool{}}, s.call.State
	mounted := map[string]bool{}
	for a := range st.Aliases(s.account, "alias/k") {
		if strings.HasPrefix(a.Name, mountAliases) || strings.HasPrefix(a.Name, kmipAliases) {
			k.aliases, mounted[a.KeyID] = append(k.aliases, a.Name), true
		} else if a.Name > mountAliases {
			break
		}
		s.call.Work.Spend(costLookup)
	}
	k.aliases = append(k.aliases, mountAliases+"new")
	for key := range st.Keys(s.account, "") {
		s.call.Work.Spend(costLookup)
		if mounted[key.ID] || st.Keyring(fsm.KeyRef{Account: key.Account, ID: key.ID}) != nil {
			k.keyrings = append(k.keyrings, key)
		}
	}
	return k
}

// items yields the checks after a place, each with its place. A check returns its subject's ARN
// too.
func (k *keyringCheck) items(after string) iter.Seq2[string, func() (string, []Warning)] {
	return func(yield func(string, func() (string, []Warning)) bool) {
		for _, key := range k.keyrings {
			check := func() (string, []Warning) { return k.KeyARN(key), k.keyring(key) }
			if atKeyrings+key.ID > after && !yield(atKeyrings+key.ID, check) {
				return
			}
		}
		for place, i := range k.identities(after) {
			k.call.Work.Spend(costLookup)
			enrolled := slices.ContainsFunc(i.Inline, func(p fsm.InlinePolicy) bool { return strings.HasPrefix(p.Name, enrolledPolicy) })
			check := func() (string, []Warning) { return k.IdentityARN(i), append(k.client(i), k.mounts(i)...) }
			if enrolled && !yield(place, check) {
				return
			}
		}
	}
}

// open turns the study to a keyring and returns its policy, nil if the caller may not read it.
func (k *keyringCheck) open(key *fsm.Key) *policy.Policy {
	c := k.call
	may, known := k.readable[key.ID]
	if !known {
		may = c.Edge.Allows(c, key, "GetKeyPolicy") && c.Edge.Allows(c, key, "ListGrants")
		k.readable[key.ID] = may
	}
	if !c.Work.Spend(costRow) || !may {
		return nil
	}
	k.about(key)
	return k.keyPolicy()
}

func (k *keyringCheck) keyring(key *fsm.Key) (found []Warning) {
	warn := func(code, format string) {
		found = append(found, Warning{Code: code, Message: fmt.Sprintf(format, k.KeyARN(key))})
	}
	doc := k.open(key)
	if doc == nil {
		warn("Incomplete", "The keyring %s is left out: checking it needs kms:GetKeyPolicy and kms:ListGrants.")
		return found
	}
	if k.openToAccount(doc) {
		warn("KeyringOpenToAccount", "The policy of the keyring %s lets every user and role read its secrets whose IAM policies allow that, "+
			"such as an administrator. Allow secrets:GetSecretValue and secrets:UseSecret to its clients by name, and not to the account.")
	}
	if st := k.call.State; st.Keyring(fsm.KeyRef{Account: key.Account, ID: key.ID}) != nil && !st.Guarded(key) {
		warn("KeyringUnguarded", "The keyring %[1]s can be deleted without a secrets: permission. Run 'trent secret guard %[1]s'.")
	}
	return found
}

// openToAccount reports whether a user whom nothing names can read secrets by IAM policies alone.
func (k *keyringCheck) openToAccount(doc *policy.Policy) bool {
	user := &fsm.Identity{Account: k.account, Type: fsm.IdentityUser, ID: "AIDA", Name: "*", Path: "/"}
	p := k.withStanding(&region.Standing{Identity: user, IdentityARN: k.IdentityARN(user)}, "")
	p.subject.Identity, p.guardrails = everything(), nil
	return slices.ContainsFunc(keyActions(), func(action string) bool {
		if !policy.OnSecrets(action) || !effect.OfAction(action).Has(effect.ReleasesPlaintext) {
			return false
		}
		q := k.ask(p, action, k.keyTarget(), doc)
		q.Grants = nil
		return k.analyze(q, q.open).Answer != policy.No
	})
}

// harmfulActions returns the actions of KMS on a type of resource that no client of transit needs
// on a keyring or its alias, and that do more than show or use it.
func harmfulActions(on policy.ResourceType) func() []string {
	return sync.OnceValue(func() (all []string) {
		for _, p := range policy.Permissions() {
			harmful := effect.OfAction(p.Action).Has(effect.ReleasesPlaintext | effect.ChangesRights | effect.Destroys)
			if harmful && p.Resource == on && !policy.OnSecrets(p.Action) && (on != policy.ResourceKey || p.KeyPolicy) {
				all = append(all, p.Action)
			}
		}
		return all
	})
}

var harmfulOnKeys, harmfulOnAliases = harmfulActions(policy.ResourceKey), harmfulActions(policy.ResourceAlias)

// mounts warns of a pattern that 0.3.0 wrote for the mount transit, and that matches the aliases of
// other transit mounts too. No decision shows whether a client was meant to have those, but the
// text does: enrolment now names their aliases beside such a pattern, to allow or to exclude them.
func (k *keyringCheck) mounts(i *fsm.Identity) []Warning {
	var doc struct{ Statement []json.RawMessage }
	for _, p := range i.Inline {
		if p.Name == enrolledPolicy && k.call.Work.Spend(costLookup*len(p.Document)) {
			_ = json.Unmarshal([]byte(p.Document), &doc) // enrolment writes a list
		}
	}
	for _, statement := range doc.Statement {
		has := func(text string) bool { return strings.Contains(string(statement), text) }
		if has(`"Allow"`) && has(":kms:"+k.Region()+":") && has(`"alias/*`) && !has(`"alias/-*"`) {
			return []Warning{{Code: "TransitReachesMounts", Message: "The policy of the Vault client " + k.IdentityARN(i) +
				" has a pattern that begins with *, and so also matches keys in other mounts than transit. Enrol it again."}}
		}
	}
	return nil
}

// client warns of the first thing that an enrolled user or role may do to a keyring by KMS.
func (k *keyringCheck) client(i *fsm.Identity) []Warning {
	p := k.member(i)
	warning := func(action, resource string) []Warning {
		return []Warning{{Code: "TransitReachesKeyrings", Message: fmt.Sprintf("The Vault client %s may call %s on %s. "+
			"Enrol it again, with --transit names that match no keyring, and remove any other policy that allows this.", p.ARN, action, resource)}}
	}
	if !slices.ContainsFunc(slices.Concat(harmfulOnAliases(), harmfulOnKeys()), func(a string) bool { return k.ownPoliciesMay(p, a) }) {
		return nil // a client of KV alone
	}
	for _, action := range harmfulOnAliases() {
		for _, alias := range k.aliases {
			if !k.ownPoliciesMay(p, action) {
				break
			}
			q := k.ask(p, action, region.Target{Account: k.account, ARN: k.AliasARN(k.account, alias)}, nil)
			q.Resource.Type = policy.ResourceAlias
			if k.analyze(q, q.open).Answer != policy.No {
				return warning(action, alias)
			}
		}
	}
	for _, key := range k.keyrings {
		doc := k.open(key)
		for _, action := range harmfulOnKeys() {
			if doc != nil && k.hasAccess(p, doc, action) {
				return warning(action, "the keyring "+k.keyARN)
			}
		}
	}
	return nil
}
