package access

import (
	"errors"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// study is the work of one request on one key. Once its budget is spent, every answer is Unknown.
type study struct {
	*region.Service
	call     *region.Call
	account  string
	analyzer policy.Analyzer
	// err is the first failure that is not the budget's.
	err error
	// size is about how many bytes the verdicts of the current principal take.
	size     int
	charged  map[string]bool // documents
	mayAllow map[allowance]bool

	key     *fsm.Key
	keyARN  string
	actions []string
	// named are the principals that the key's policies and grants name, by ARN and by unique ID.
	named  map[string]bool
	public bool
	// guests are those of them that are no users or roles of the account, by ARN, with their unique IDs.
	guests map[string]string
	grants map[string][]*fsm.Grant // by the principals that they concern
}

type allowance struct {
	doc      *policy.Policy
	action   string
	onOthers bool
}

// Costs in steps.
const (
	costRow    = 200 // a principal or a key that is looked at
	costLookup = 8
	// costQuestion and the analysis itself come to a step for every two bytes that they allocate.
	costQuestion = 800
)

func newStudy(svc *region.Service, c *region.Call) *study {
	return &study{Service: svc, call: c, account: c.Caller.Account, charged: map[string]bool{}, mayAllow: map[allowance]bool{}}
}

// about turns the study to a key, and indexes its grants.
func (s *study) about(key *fsm.Key) {
	s.key, s.keyARN, s.public = key, s.KeyARN(key), false
	s.named, s.guests, s.grants = map[string]bool{}, map[string]string{}, map[string][]*fsm.Grant{}
	for g := range s.call.State.GrantsOf(fsm.KeyRef{Account: key.Account, ID: key.ID}, 0) {
		s.call.Work.Spend(3 * costLookup)
		principals := []*fsm.GrantPrincipal{&g.Grantee, g.Retiring}
		if g.IssuingAccount != s.account && arn.ValidAccount(g.IssuingAccount) {
			principals = append(principals, &fsm.GrantPrincipal{ARN: arn.Root(s.Partition(), g.IssuingAccount)})
		}
		for _, p := range principals {
			if p == nil {
				continue
			}
			name := p.ARN
			if p.UniqueID != "" {
				name = p.UniqueID
			}
			if !s.named[name] {
				s.named[name] = true
				s.invite(p.ARN, p.UniqueID+p.RoleID)
			}
			if all := s.grants[name]; len(all) == 0 || all[len(all)-1] != g {
				s.grants[name] = append(all, g)
			}
		}
	}
}

// spent reports whether answers are no longer reliable.
func (s *study) spent() bool { return s.err != nil || s.call.Work.Err() != nil }

// used reports whether the request has taken more than some quarters of its budget.
func (s *study) used(quarters int) bool {
	steps, _ := s.call.Work.Spent()
	return s.spent() || steps > work.Steps/4*quarters
}

// failure is the error that ends the request; a spent budget only ends a page.
func (s *study) failure() error {
	if err := s.call.Work.Err(); s.err == nil && !errors.Is(err, work.ErrSpent) {
		return err
	}
	return s.err
}

func (s *study) fail(err error) {
	if s.err == nil && !errors.Is(err, work.ErrSpent) {
		s.err = err
	}
}

// charge pays for a document once, whether or not a cache has it: pages end alike on every node.
func (s *study) charge(text string) bool {
	if s.charged[text] {
		return s.call.Work.Spend(costLookup + len(text)/16)
	}
	s.charged[text] = true
	return s.call.Work.Spend(policy.StoredCost(text))
}

// stored compiles a document of the state. It returns nil if the study is spent.
func (s *study) stored(kind policy.Kind, text string, bound []fsm.PolicyPrincipal) *policy.Policy {
	if !s.charge(text) {
		return nil
	}
	doc, err := facts.Compile(s.call.Work, s.account, kind, text, bound)
	s.fail(err)
	return doc
}

// keyPolicy compiles the policy in force, and notes whom it names.
func (s *study) keyPolicy() *policy.Policy {
	doc := s.stored(policy.KeyPolicy, s.key.Policy, s.key.PolicyPrincipals)
	s.note(doc, s.key.PolicyPrincipals)
	return doc
}

// note adds the principals of a key policy to those that are named.
func (s *study) note(doc *policy.Policy, bound []fsm.PolicyPrincipal) {
	if doc == nil {
		return
	}
	s.public = s.public || doc.Public()
	for _, name := range s.meet(doc, bound) {
		s.named[name] = true
	}
}

// meet makes guests of a document's principals, and returns the names by which parties find it.
func (s *study) meet(doc *policy.Policy, bound []fsm.PolicyPrincipal) (names []string) {
	if doc.Public() {
		s.guests[anyone], s.guests[anyService] = "", ""
	}
	for _, ref := range doc.Principals() {
		s.call.Work.Spend(costRow)
		name, id := ref.Value, ""
		if ref.Type == policy.AccountPrincipal {
			name = arn.Root(s.Partition(), ref.Account)
		}
		if i := slices.IndexFunc(bound, func(p fsm.PolicyPrincipal) bool { return p.ARN == ref.ARN }); i >= 0 {
			id = bound[i].ID
			names = append(names, id)
		}
		names = append(names, name)
		s.invite(name, id)
	}
	return names
}

// invite adds a principal to the guests, under the name that GetKeyPolicy and ListGrants show, unless it
// is deleted or has a place among the account's root user, users and roles.
func (s *study) invite(name, id string) {
	ref, _ := policy.ParsePrincipal(name) // services and providers have no type
	if ref.Type == policy.UniqueIDPrincipal {
		id = name
	}
	switch i := s.call.State.Identity(id); {
	case id != "" && i == nil:
		return
	case ref.Type == policy.SessionPrincipal || ref.Type == policy.FederatedUserPrincipal:
	case ref.Account == s.account || i != nil && i.Account == s.account:
		return
	case i != nil && ref.Type != policy.UniqueIDPrincipal:
		name = s.IdentityARN(i)
	}
	if s.guests[name] == "" {
		s.guests[name] = id
	}
}

// question is a request as the engine takes it, with the keys that stay open.
type question struct {
	policy.Request
	facts facts.Conditions
	party *party
	// elsewhere says that the resource is of another account, and that its side is left out.
	elsewhere bool
}

// ask prepares the question whether a party may do something to a target, under its policy.
func (s *study) ask(p *party, action string, t region.Target, doc *policy.Policy) *question {
	s.call.Work.Spend(costQuestion)
	t.Permission = permissionOf(action)
	q := &question{party: p, facts: facts.Conditions{Service: s.Service, Call: &p.call, Target: &t}}
	q.Request = policy.Request{
		Principal: &p.subject.Principal, Action: action, Resource: policy.Resource{Type: policy.ResourceOther, ARN: t.ARN, Account: t.Account},
		Context: &q.facts, ResourcePolicy: doc, Identity: p.subject.Identity, Boundary: p.subject.Boundary, Session: p.subject.Session,
		Guardrails: p.guardrails, Work: s.call.Work,
	}
	switch {
	case t.Key != nil:
		q.Resource.Type, q.Grants = policy.ResourceKey, s.grantsTo(p, t.Permission)
	case t.Assumed:
		q.Resource.Type = policy.ResourceRole
	}
	return q
}

func (s *study) keyTarget() region.Target {
	return region.Target{Key: s.key, Account: s.account, ARN: s.keyARN}
}

func (s *study) identityTarget(i *fsm.Identity) region.Target {
	return region.Target{Identity: i, Account: s.account, ARN: s.IdentityARN(i)}
}

// grantsTo yields the grants that may give a party a permission.
func (s *study) grantsTo(p *party, permission string) func(func(*policy.Grant) bool) {
	op := fsm.GrantOpNamed(permission)
	if op == 0 || len(s.grants) == 0 {
		return nil
	}
	return func(yield func(*policy.Grant) bool) {
		for _, name := range p.names {
			for _, g := range s.grants[name] {
				if !s.call.Work.Spend(1) {
					return
				}
				if g.Operations&op == 0 && op != fsm.GrantRetireGrant {
					continue
				}
				if compiled := new(facts.Grants).Get(g, s.keyARN); compiled != nil && !yield(compiled) {
					return
				}
			}
		}
	}
}

// open reports whether the answer has to hold for any value of a key.
func (q *question) open(k *policy.Key) bool {
	switch t := q.party.Type; k.ID {
	case policy.KeyCallerAccount:
		return t == Anyone && q.Resource.Type == policy.ResourceKey
	case policy.KeyPrincipalAccount:
		return t == Anyone
	case policy.KeyPrincipalServiceName, policy.KeyPrincipalServiceNamesList:
		return t == AnyService
	case policy.KeyPrincipalArn, policy.KeyPrincipalType, policy.KeyUsername:
		return t == Anyone || t == Account
	case policy.KeyUserID, policy.KeyPrincipalTag, policy.KeyFederatedProvider:
		if q.party.External && t != Service {
			return true
		}
	case policy.KeyUnknown:
		if (t == Anyone || t == Account) && !strings.HasPrefix(k.Name, "aws:") && !strings.HasPrefix(k.Name, "kms:") {
			return true // a claim of a provider
		}
	}
	return q.facts.Varies(k)
}

func (s *study) analyze(q *question, open func(*policy.Key) bool) policy.Analysis {
	if s.spent() {
		return policy.Analysis{}
	}
	x := s.analyzer.Analyze(&q.Request, open)
	if x.Answer == policy.Unknown && q.Grants != nil {
		q.Grants = nil // too many to list, which does not matter if the policies allow everything
		if y := s.analyzer.Analyze(&q.Request, open); y.Answer == policy.Yes {
			return y
		}
	}
	return x
}

// onKey analyzes an action on the key, under a key policy.
func (s *study) onKey(p *party, action string, doc *policy.Policy) policy.Analysis {
	return s.onKeyIf(p, action, doc, func(q *question) func(*policy.Key) bool { return q.open })
}

// ownPoliciesMay reports whether the party's own side may allow an action at all.
func (s *study) ownPoliciesMay(p *party, action string) bool {
	return s.anyPolicy(p, allowance{action: action})
}

// ownPoliciesMayOnOthers leaves out what users may do to themselves. Many manage their own
// credentials, which gives them nothing.
func (s *study) ownPoliciesMayOnOthers(p *party, action string) bool {
	return s.anyPolicy(p, allowance{action: action, onOthers: true})
}

func (s *study) anyPolicy(p *party, a allowance) bool {
	return p.Type == Root || slices.ContainsFunc(p.subject.Identity, func(doc *policy.Policy) bool {
		a.doc = doc
		may, ok := s.mayAllow[a]
		if s.call.Work.Spend(costLookup); !ok && s.call.Work.Spend(costRow+costLookup*doc.Len()) {
			may = doc.MayAllow(a.action) && (!a.onOthers || doc.MayAllowOnOthers(a.action))
			s.mayAllow[a] = may
		}
		return may
	})
}

// possible is false if an analysis of an action on the key could only say No: a user or role that is
// not named needs an IAM policy.
func (s *study) possible(p *party, action string) bool {
	if s.public || p.External || p.Type != User && p.Type != Role || s.named[p.ARN] || s.named[p.subject.Principal.IdentityID] {
		return true
	}
	return s.ownPoliciesMay(p, action) || s.spent()
}

// hasAccess reports whether the answer for one of some actions on the key is not No.
func (s *study) hasAccess(p *party, doc *policy.Policy, actions ...string) bool {
	return slices.ContainsFunc(actions, func(a string) bool { return s.possible(p, a) && s.onKey(p, a, doc).Answer != policy.No })
}
