package stack

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/internal/client/awsclient"
)

// madeUpName is the name of a resource that has none. It is the same in every run, and differs between
// regions, which may share their identities.
func (r *run) madeUpName(id string) string {
	name := r.Name + "-" + id
	return name[:min(len(name), 51)] + "-" + strings.ToUpper(hash(r.Client.Region, r.Name, id)[:12])
}

func (r *run) iamARN(kind, path, name string) string {
	return "arn:" + r.partition + ":iam::" + r.account + ":" + kind + path + name
}

func (r *run) iamChange(operation string, in url.Values) func() error {
	return func() error { return r.changeIAM(operation, in) }
}

func (r *run) role(id string, p *properties) (map[string]string, error) {
	name, path, trust := p.text("RoleName", r.madeUpName(id)), p.text("Path", "/"), p.policy("AssumeRolePolicyDocument", nil)
	description, boundary, tags := p.text("Description", ""), p.text("PermissionsBoundary", ""), p.tags()
	duration, attached := strconv.Itoa(p.number("MaxSessionDuration", 3600, 3600, 43200)), p.list("ManagedPolicyArns")
	var inline [][2]string
	p.each("Policies", func(p *properties) {
		inline = append(inline, [2]string{p.required("PolicyName"), p.policy("PolicyDocument", nil)})
	})
	m, old, err := r.newMark(id, kindRole, hash(path, trust, description, boundary, tags, duration), name)
	if err := cmp.Or(p.done(), err); err != nil {
		return nil, err
	}
	m.on = holder{kindRole, name}
	var now struct {
		Role struct {
			ID                              string `xml:"RoleId"`
			Description, MaxSessionDuration string
		}
	}
	now.Role.ID = "new-role-" + id
	switch live, namesake := r.roles[name], r.roleLike(name); {
	case live == nil && namesake != "":
		err = errFixed("the role "+name, field{name: "RoleName", have: namesake})
	case live == nil:
		r.say("create", &m, "role %s", name)
		r.claimed[m.key] = m.on
		in := form("RoleName", name, "Path", path, "AssumeRolePolicyDocument", trust, "Description", description, "MaxSessionDuration", duration)
		if boundary != "" {
			in.Set("PermissionsBoundary", boundary)
		}
		if r.apply {
			err = r.Client.IAM(r.ctx, "CreateRole", withTags(in, m.among(tags)), &now)
		}
	case old == nil:
		err = errForeign("the role " + name)
	default:
		if err := r.Client.IAM(r.ctx, "GetRole", m.on.iamName(), &now); err != nil {
			return nil, err
		}
		setBoundary := r.iamChange("PutRolePermissionsBoundary", form("RoleName", name, "PermissionsBoundary", boundary))
		if boundary == "" {
			setBoundary = r.iamChange("DeleteRolePermissionsBoundary", m.on.iamName())
		}
		settings := r.iamChange("UpdateRole", form("RoleName", name, "Description", description, "MaxSessionDuration", duration))
		err = r.update(&m, old, "the role "+name, field{"Path", live.Path, path, nil},
			field{"PermissionsBoundary", live.Boundary, boundary, setBoundary},
			field{"AssumeRolePolicyDocument", r.canonical(string(live.Trust)), r.canonical(trust),
				r.iamChange("UpdateAssumeRolePolicy", form("RoleName", name, "PolicyDocument", trust))},
			field{"Description", now.Role.Description, description, settings},
			field{"MaxSessionDuration", now.Role.MaxSessionDuration, duration, settings}, r.tagsField(m.on, tags))
	}
	for i := 0; i < len(inline) && err == nil; i++ {
		err = r.inline(id, name, inline[i][0], inline[i][1])
	}
	for i := 0; i < len(attached) && err == nil; i++ {
		err = r.attach(id, name, attached[i])
	}
	return map[string]string{"": name, "Arn": r.iamARN("role", path, name), "RoleId": now.Role.ID}, err
}

func (r *run) policy(id string, p *properties) (map[string]string, error) {
	name, document, roles := p.required("PolicyName"), p.policy("PolicyDocument", nil), p.list("Roles")
	if len(roles) == 0 {
		p.fail("Roles is missing")
	}
	err := p.done()
	for i := 0; i < len(roles) && err == nil; i++ {
		err = r.inline(id, roles[i], name, document)
	}
	return map[string]string{"": name}, err
}

func (r *run) rolePolicy(id string, p *properties) (map[string]string, error) {
	name, document, role := p.required("PolicyName"), p.policy("PolicyDocument", nil), p.required("RoleName")
	if err := p.done(); err != nil {
		return nil, err
	}
	return map[string]string{"": name + "|" + role}, r.inline(id, role, name, document)
}

// roleNamed returns a role as it was when the run began; one that the template makes has nothing yet.
func (r *run) roleNamed(name string) (*awsclient.IdentityDetail, error) {
	if live := r.roles[name]; live != nil {
		return live, nil
	}
	if _, made := r.claimed[r.markKey(kindRole, name)]; !made {
		return nil, fmt.Errorf("there is no role %s; if the template has it, name it with Ref", name)
	}
	return &awsclient.IdentityDetail{}, nil
}

// addToRole marks a role, and then gives it what the mark stands for.
func (r *run) addToRole(m *mark, add func() error) error {
	r.claimed[m.key] = m.on
	if err := r.tag(m.on, m.tag()); err != nil {
		return err
	}
	return add()
}

func (r *run) inline(id, role, name, document string) error {
	m, old, err := r.newMark(id, kindInline, hash(document), role, name)
	live, missing := r.roleNamed(role)
	if err := cmp.Or(err, missing); err != nil {
		return err
	}
	m.on = holder{kindRole, role}
	what := fmt.Sprintf("the policy %s of the role %s", name, role)
	put := r.iamChange("PutRolePolicy", form("RoleName", role, "PolicyName", name, "PolicyDocument", document))
	for _, now := range live.RoleInline {
		if !strings.EqualFold(now.Name, name) {
			continue
		}
		if old == nil {
			return errForeign(what)
		}
		return r.update(&m, old, what, field{"PolicyDocument", r.canonical(string(now.Document)), r.canonical(document), put})
	}
	r.say("create", &m, "%s", what)
	return r.addToRole(&m, put)
}

func (r *run) attach(id, role, policy string) error {
	if _, both := r.claimed[r.markKey(kindAttachment, role, policy)]; both {
		return nil // the role and the policy name each other
	}
	m, old, err := r.newMark(id, kindAttachment, "-", role, policy)
	live, missing := r.roleNamed(role)
	if err := cmp.Or(err, missing); err != nil {
		return err
	}
	m.on = holder{kindRole, role}
	switch {
	case !slices.Contains(live.Attached, policy):
		r.say("attach", &m, "%s to the role %s", policy, role)
		return r.addToRole(&m, r.iamChange("AttachRolePolicy", form("RoleName", role, "PolicyArn", policy)))
	case old == nil:
		return nil // somebody else has attached it, and decides when that ends
	}
	return r.update(&m, old, policy)
}

func (r *run) managedPolicy(id string, p *properties) (map[string]string, error) {
	name, path, description := p.text("ManagedPolicyName", r.madeUpName(id)), p.text("Path", "/"), p.text("Description", "")
	document, roles, arn := p.policy("PolicyDocument", nil), p.list("Roles"), r.iamARN("policy", path, name)
	m, old, err := r.newMark(id, kindPolicy, hash(document, description), arn)
	if err := cmp.Or(p.done(), err); err != nil {
		return nil, err
	}
	m.on = holder{kindPolicy, arn}
	switch live, namesake := r.policies[arn], r.policyNamed(name); {
	case live == nil && namesake != nil && namesake.Name != name:
		err = errFixed("the policy "+name, field{name: "ManagedPolicyName", have: namesake.Name})
	case live == nil && namesake != nil:
		err = errFixed("the policy "+name, field{name: "Path", have: namesake.Path})
	case live == nil:
		r.say("create", &m, "policy %s", name)
		r.claimed[m.key] = m.on
		err = r.changeIAM("CreatePolicy", withTags(form("PolicyName", name, "Path", path, "Description", description, "PolicyDocument", document), m.tag()))
	case old == nil:
		err = errForeign("the policy " + name)
	default:
		var now string
		for _, v := range live.Versions {
			if v.IsDefault {
				now = string(v.Document)
			}
		}
		err = r.update(&m, old, "the policy "+name, field{"Description", live.Description, description, nil},
			field{"PolicyDocument", r.canonical(now), r.canonical(document), func() error {
				if err := r.dropVersions(live); err != nil {
					return err
				}
				return r.changeIAM("CreatePolicyVersion", form("PolicyArn", arn, "PolicyDocument", document, "SetAsDefault", "true"))
			}})
	}
	for i := 0; i < len(roles) && err == nil; i++ {
		err = r.attach(id, roles[i], arn)
	}
	return map[string]string{"": arn, "PolicyArn": arn}, err
}

// roleLike returns the name of the role that takes a name, in whichever case, or "".
func (r *run) roleLike(name string) string {
	for have := range r.roles {
		if strings.EqualFold(have, name) {
			return have
		}
	}
	return ""
}

// policyNamed returns the policy that takes a name, in whichever case and with whichever path.
func (r *run) policyNamed(name string) *awsclient.PolicyDetail {
	for _, p := range r.policies {
		if strings.EqualFold(p.Name, name) {
			return p
		}
	}
	return nil
}

// dropVersions deletes the versions that are not in force, since a policy has room for five.
func (r *run) dropVersions(policy *awsclient.PolicyDetail) error {
	for _, v := range policy.Versions {
		if v.IsDefault {
			continue
		}
		if err := r.changeIAM("DeletePolicyVersion", form("PolicyArn", policy.ARN, "VersionId", v.ID)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) removeIAM(m *mark) error {
	name := m.on.id
	if m.kind == m.on.kind {
		r.say("delete", m, "%s %s", strings.ToLower(string(m.kind)), name)
		if m.kind == kindPolicy {
			if err := r.dropVersions(r.policies[name]); err != nil {
				return err
			}
		}
		return r.changeIAM("Delete"+string(m.kind), m.on.iamName())
	}
	var err error
	said := len(r.lines)
	for _, p := range r.roles[name].RoleInline {
		if r.markKey(kindInline, name, p.Name) == m.key {
			r.say("delete", m, "the policy %s of the role %s", p.Name, name)
			err = r.changeIAM("DeleteRolePolicy", form("RoleName", name, "PolicyName", p.Name))
		}
	}
	for _, arn := range r.roles[name].Attached {
		if r.markKey(kindAttachment, name, arn) == m.key {
			r.say("detach", m, "%s from the role %s", arn, name)
			err = r.changeIAM("DetachRolePolicy", form("RoleName", name, "PolicyArn", arn))
		}
	}
	if err != nil {
		return err
	}
	if said == len(r.lines) {
		r.say("forget", m, "the role %s no longer has this policy", name)
	}
	return r.untag(m.on, m.key)
}
