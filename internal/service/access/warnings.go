package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// CheckPolicyInput asks for the warnings about a document that belongs to nothing yet.
type CheckPolicyInput struct {
	Policy     string `wire:"Policy,required" is:"PolicyType"`
	PolicyType string `wire:"PolicyType,required" pattern:"KeyPolicy|IdentityPolicy|TrustPolicy|Boundary|Guardrail|EndpointPolicy"`
}

// Resolve implements region.Input: a caller who may simulate documents may check them.
func (*CheckPolicyInput) Resolve(r *region.Resolver) error {
	r.Call.Targets = append(r.Call.Targets, region.Target{Permission: "iam:SimulateCustomPolicy", ARN: "*"})
	return nil
}

// CheckPolicyOutput has the warnings.
type CheckPolicyOutput struct {
	Warnings []Warning `wire:"Warnings"`
}

var policyTypes = map[string]policy.Kind{
	"KeyPolicy": policy.KeyPolicy, "IdentityPolicy": policy.IdentityPolicy, "TrustPolicy": policy.TrustPolicy,
	"Boundary": policy.Boundary, "Guardrail": policy.Guardrail, "EndpointPolicy": policy.EndpointPolicy,
}

// CheckPolicy returns the warnings that need neither a key nor the account's IAM policies. A key policy
// is read as that of a new symmetric key.
func CheckPolicy(svc *region.Service, _ context.Context, c *region.Call, in *CheckPolicyInput) (*CheckPolicyOutput, error) {
	doc, err := parse(c, in.Policy, policyTypes[in.PolicyType])
	if err != nil {
		return nil, err
	}
	out, s := &CheckPolicyOutput{Lint(c.Work, doc, "")}, newStudy(svc, c)
	if doc.Kind() == policy.KeyPolicy {
		s.about(&fsm.Key{
			Account: s.account, ID: "00000000-0000-0000-0000-000000000000", Spec: string(shape.KeySpecSymmetricDefault),
			Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
		})
		s.note(doc, nil)
		out.Warnings = append(out.Warnings, s.exposure(doc)...)
	}
	if s.spent() {
		out.Warnings = append(out.Warnings, incomplete)
	}
	return out, s.failure()
}

var incomplete = Warning{Code: "Incomplete", Message: "The policies are too large to check completely: warnings may be missing."}

var knownActions = sync.OnceValue(KnownActions)

// maxWarnings is how many of one sort an answer lists.
const maxWarnings = 100

// Lint returns the warnings that follow from a document alone. keyARN is the key of a key policy, if known.
func Lint(budget *work.Budget, doc *policy.Policy, keyARN string) []Warning {
	all := []Warning{}
	for _, f := range doc.Lint(budget, knownActions(), keyARN) {
		all = append(all, Warning{f.Code, f.Message, int32(f.Statement)}) //nolint:gosec // some thousand at most
	}
	return bounded(all)
}

func bounded(all []Warning) []Warning {
	if n := len(all) - maxWarnings; n > 0 {
		return append(all[:maxWarnings], Warning{Code: "Incomplete", Message: fmt.Sprintf("%d more warnings are not shown.", n)})
	}
	return all
}

// warnings are those about a policy of the key.
func (s *study) warnings(doc *policy.Policy) []Warning {
	if doc == nil {
		return []Warning{incomplete}
	}
	all := slices.Concat(s.exposure(doc), s.lockout(doc), Lint(s.call.Work, doc, s.keyARN))
	if s.spent() {
		all = append(all, incomplete)
	}
	return all
}

// outsider is a principal of another account, or a service, that has access.
type outsider struct {
	Principal
	// public says that it stands for anybody, and that no condition names who may call.
	public bool
	// source is a statement or grant that lets it in; nil if the analysis is unknown.
	source *policy.Source
}

// keyActions are all actions on keys but RetireGrant, which gives nothing.
var keyActions = sync.OnceValue(func() (all []string) {
	for _, p := range policy.Permissions() {
		if p.Resource == policy.ResourceKey && p.KeyPolicy {
			all = append(all, p.Action)
		}
	}
	return all
})

// outsiders returns the guests from outside the account who have access under a key policy.
func (s *study) outsiders(doc *policy.Policy) (all []outsider) {
	for _, name := range slices.Sorted(maps.Keys(s.guests)) {
		p := s.guest(name, s.guests[name])
		if s.spent() {
			break
		}
		o, found := outsider{Principal: p.Principal}, false
		for _, action := range keyActions() {
			if !p.External || o.public || found && p.Type != Anyone {
				break
			}
			x := s.onKey(p, action, doc)
			found = found || x.Answer != policy.No && !s.spent()
			o.public = p.Type == Anyone && x.Answer == policy.Unknown && !s.spent()
			for _, way := range x.Ways {
				open := p.Type == Anyone && !slices.ContainsFunc(way.Conditions, (*policy.Residual).Confines)
				if o.public = o.public || open; (open || o.source == nil) && len(way.Sources) > 0 {
					o.source = &way.Sources[0]
				}
			}
		}
		if found {
			all = append(all, o)
		}
	}
	return all
}

// exposure warns of access from outside the account.
func (s *study) exposure(doc *policy.Policy) (all []Warning) {
	public := false
	for _, o := range s.outsiders(doc) {
		w := Warning{Code: "CrossAccount", Message: "The key is open to " + o.ARN + ", which is outside this account."}
		switch {
		case o.public:
			public = true
			w = Warning{Code: "Public", Message: `The key is public: "Principal": "*" opens it to every account of the region.`}
		case o.Type == Anyone:
			w.Message = `"Principal": "*" opens the key to other accounts, as far as its conditions admit them.`
		case o.Type == AnyService && !public:
			w.Message = `"Principal": "*" opens the key to every service, as far as its conditions admit them.`
		case o.Type == AnyService, o.Type == Service:
			continue
		}
		if o.source != nil && o.source.PolicyType == policy.ResourceBasedPolicy {
			w.Statement = int32(o.source.Statement + 1) //nolint:gosec // some thousand at most
		}
		all = append(all, w)
	}
	return bounded(all)
}

// lockout warns if nobody could change the policy. Keys that a service manages are meant to be so.
func (s *study) lockout(doc *policy.Policy) []Warning {
	if s.key.Manager != "CUSTOMER" {
		return nil
	}
	for _, p := range s.parties("", "") {
		if s.used(2) {
			return []Warning{{Code: "Incomplete", Message: "There are too many principals to check whether anybody can change the key policy."}}
		}
		if s.hasAccess(p, doc, "kms:PutKeyPolicy") {
			return nil
		}
	}
	return []Warning{{Code: "Lockout", Message: "No principal may call kms:PutKeyPolicy under this key policy."}}
}

// callerLockout warns if PutKeyPolicy would refuse the policy to the caller, who may change it today.
func (s *study) callerLockout(doc *policy.Policy) []Warning {
	c := s.call
	if !c.Edge.Allows(c, s.key, "PutKeyPolicy") {
		return nil
	}
	unbound := *s.key
	unbound.PolicyPrincipals = nil
	if !errors.Is(c.Edge.CheckLockout(c, &unbound, doc), policy.ErrLockout) || s.spent() {
		return nil
	}
	return []Warning{{Code: "CallerLockout", Message: "You could no longer change the key policy. PutKeyPolicy refuses this, unless its safety check is bypassed."}}
}

// unknownPrincipals warns of users and roles of the account that do not exist.
func (s *study) unknownPrincipals(doc *policy.Policy) (all []Warning) {
	for _, ref := range doc.Principals() {
		identity := ref.Type == policy.UserPrincipal || ref.Type == policy.RolePrincipal || ref.Type == policy.SessionPrincipal
		if identity && ref.Account == s.account && s.FindIdentity(s.call.State, ref.ARN) == nil {
			all = append(all, Warning{Code: "UnknownPrincipal", Message: ref.ARN + " does not exist, so PutKeyPolicy refuses the policy."})
		}
	}
	return bounded(all)
}
