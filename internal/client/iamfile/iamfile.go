// Package iamfile exports an account's identities to a JSON file without secrets, and imports
// such a file. An import adds and replaces; it removes nothing.
package iamfile

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/client/awsclient"
)

// identityFile is what trent iam export writes and import reads: an account's identities without secrets.
type identityFile struct {
	// Account is the account that the file comes from; import puts the account of its credentials in the place of it in ARNs
	// of policies and in the trust policies of roles.
	Account string `json:"account"`
	// Providers are those of OpenID Connect.
	Providers []fileProvider `json:"providers,omitempty"`
	Policies  []filePolicy   `json:"policies,omitempty"`
	Groups    []fileIdentity `json:"groups,omitempty"`
	Roles     []fileIdentity `json:"roles,omitempty"`
	Users     []fileIdentity `json:"users,omitempty"`
	// Credentials are client certificates and tokens. An import names them, so that their clients are enrolled again.
	Credentials []awsclient.Credential `json:"credentials,omitempty"`
	// Omissions say what could not be exported, and why.
	Omissions []string `json:"omissions,omitempty"`
}

type filePolicy struct {
	Name        string            `json:"name"`
	Path        string            `json:"path"`
	Description string            `json:"description,omitempty"`
	Document    json.RawMessage   `json:"document"`
	Tags        map[string]string `json:"tags,omitempty"`
}

type fileIdentity struct {
	Name  string          `json:"name"`
	Path  string          `json:"path"`
	Trust json.RawMessage `json:"trust,omitempty"` // roles
	// Description and MaxSession (seconds) are those of roles.
	Description string                     `json:"description,omitempty"`
	MaxSession  int                        `json:"maxSession,omitempty"`
	Inline      map[string]json.RawMessage `json:"inline,omitempty"`
	Attached    []string                   `json:"attached,omitempty"` // ARNs
	Boundary    string                     `json:"boundary,omitempty"` // ARN
	Groups      []string                   `json:"groups,omitempty"`   // users
	Tags        map[string]string          `json:"tags,omitempty"`
}

// Export writes the account's identities as JSON.
func Export(ctx context.Context, c *awsclient.Client, out io.Writer) error {
	account, err := c.Account(ctx)
	if err != nil {
		return err
	}
	all, err := c.Details(ctx)
	if err != nil {
		return err
	}
	f := identityFile{Account: account}
	for _, p := range all.Policies {
		i := slices.IndexFunc(p.Versions, func(v awsclient.PolicyVersion) bool { return v.IsDefault })
		if i < 0 {
			return fmt.Errorf("policy %s has no default version", p.ARN)
		}
		tags, err := policyTags(ctx, c, p.ARN)
		if awsclient.IsCode(err, "AccessDenied") { // earlier releases exported without this permission
			f.Omissions = append(f.Omissions, fmt.Sprintf("tags of the policy %s: %v", p.Name, err))
		} else if err != nil {
			return err
		}
		document := json.RawMessage(p.Versions[i].Document)
		f.Policies = append(f.Policies, filePolicy{p.Name, p.Path, p.Description, document, tags})
	}
	for _, list := range []struct {
		from []awsclient.IdentityDetail
		to   *[]fileIdentity
	}{{all.Groups, &f.Groups}, {all.Roles, &f.Roles}, {all.Users, &f.Users}} {
		for i := range list.from {
			*list.to = append(*list.to, fileOf(&list.from[i]))
		}
	}
	for i := range f.Roles {
		if err := describeRole(ctx, c, &f.Roles[i]); err != nil {
			return err
		}
	}
	providers, err := c.Providers(ctx)
	if err != nil {
		return err
	}
	for i := range providers {
		f.Providers = append(f.Providers, fileOfProvider(&providers[i]))
	}
	// An import needs no credentials, so the export does not fail for them: its caller may lack the permissions.
	if f.Credentials, err = c.UserCredentials(ctx); ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		f.Omissions = append(f.Omissions, "client certificates and tokens: "+err.Error())
	}
	for i := range f.Credentials {
		f.Credentials[i].Use = awsclient.Use{} // the same identities give the same file
	}
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(f)
}

// policyTags returns a managed policy's tags, which the list of everything leaves out. They fit one
// page.
func policyTags(ctx context.Context, c *awsclient.Client, arn string) (map[string]string, error) {
	var out struct {
		Tags []struct{ Key, Value string } `xml:"Tags>member"`
	}
	err := c.IAM(ctx, "ListPolicyTags", url.Values{"PolicyArn": {arn}}, &out)
	tags := map[string]string{}
	for _, t := range out.Tags {
		tags[t.Key] = t.Value
	}
	return tags, err
}

// describeRole adds what the list of everything leaves out.
func describeRole(ctx context.Context, c *awsclient.Client, f *fileIdentity) error {
	var r struct {
		Description string `xml:"Role>Description"`
		MaxSession  int    `xml:"Role>MaxSessionDuration"`
	}
	err := c.IAM(ctx, "GetRole", url.Values{"RoleName": {f.Name}}, &r)
	f.Description, f.MaxSession = r.Description, r.MaxSession
	return err
}

func fileOf(d *awsclient.IdentityDetail) fileIdentity {
	f := fileIdentity{
		Name: d.UserName + d.GroupName + d.RoleName, Path: d.Path, Attached: d.Attached, Boundary: d.Boundary, Groups: d.Groups,
		Trust: json.RawMessage(d.Trust),
	}
	for _, p := range slices.Concat(d.UserInline, d.GroupInline, d.RoleInline) {
		if f.Inline == nil {
			f.Inline = make(map[string]json.RawMessage)
		}
		f.Inline[p.Name] = json.RawMessage(p.Document)
	}
	for _, t := range d.Tags {
		if f.Tags == nil {
			f.Tags = make(map[string]string)
		}
		f.Tags[t.Key] = t.Value
	}
	return f
}

// importer brings a file into an account. It adds and replaces; it removes nothing.
type importer struct {
	c             *awsclient.Client
	out           io.Writer
	from, account string
	postponed     []*fileIdentity // roles whose trust policy may name a later role
	lastRound     bool            // all roles exist, so nothing is postponed any more
}

// Import brings the text of a file into the account, and prints what it creates or changes.
func Import(ctx context.Context, c *awsclient.Client, text []byte, out io.Writer) error {
	var f identityFile
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return exit.Usage(fmt.Errorf("the file is not what trent iam export writes: %w", textfile.Place(text, err)))
	}
	account, err := c.Account(ctx)
	if err != nil {
		return err
	}
	m := &importer{c: c, out: out, from: f.Account, account: account}
	for i := range f.Providers {
		if err := m.provider(ctx, &f.Providers[i]); err != nil {
			return fmt.Errorf("provider %s: %w", f.Providers[i].URL, err)
		}
	}
	for i := range f.Policies {
		if err := m.policy(ctx, &f.Policies[i]); err != nil {
			return fmt.Errorf("policy %s: %w", f.Policies[i].Name, err)
		}
	}
	for _, list := range []struct {
		kind string
		all  []fileIdentity
	}{{"Group", f.Groups}, {"User", f.Users}, {"Role", f.Roles}} { // trust policies name users
		for i := range list.all {
			if err := m.identity(ctx, list.kind, &list.all[i]); err != nil {
				return fmt.Errorf("%s %s: %w", strings.ToLower(list.kind), list.all[i].Name, err)
			}
		}
	}
	m.lastRound = true
	for _, role := range m.postponed {
		if err := m.identity(ctx, "Role", role); err != nil {
			return fmt.Errorf("role %s: %w", role.Name, err)
		}
	}
	for _, left := range f.Credentials {
		m.say("not imported: %q of the user %q; enrol its client again, unless the user has it still", left.Kind+" "+left.ID, left.User)
	}
	return nil
}

func (m *importer) say(format string, args ...any) { _, _ = fmt.Fprintf(m.out, format+"\n", args...) }

// local is an ARN with this account in the place of the file's.
func (m *importer) local(arn string) string {
	return strings.Replace(arn, "::"+m.from+":", "::"+m.account+":", 1)
}

// trust is a role's trust policy with this account's principals in the place of the file's.
func (m *importer) trust(f *fileIdentity) string {
	text := strings.ReplaceAll(string(f.Trust), ":iam::"+m.from+":", ":iam::"+m.account+":")
	return awsPrincipals.ReplaceAllStringFunc(text, func(principals string) string {
		return strings.ReplaceAll(principals, `"`+m.from+`"`, `"`+m.account+`"`)
	})
}

// awsPrincipals matches the place in a policy where an account's number alone is a principal.
var awsPrincipals = regexp.MustCompile(`"AWS"\s*:\s*("[^"]*"|\[[^\]]*\])`)

// policy makes a managed policy, or puts the file's document in force if another is.
func (m *importer) policy(ctx context.Context, p *filePolicy) error {
	in := url.Values{"PolicyName": {p.Name}, "Path": {p.Path}, "PolicyDocument": {string(p.Document)}}
	if p.Description != "" {
		in.Set("Description", p.Description)
	}
	var created struct {
		ARN string `xml:"Policy>Arn"`
	}
	err := m.c.IAM(ctx, "CreatePolicy", in, &created)
	if err == nil {
		m.say("created policy %s", p.Name)
		return m.tagPolicy(ctx, created.ARN, p.Tags)
	}
	if !awsclient.IsCode(err, "EntityAlreadyExists") {
		return err
	}
	all, err := m.c.Details(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all.Policies, func(d awsclient.PolicyDetail) bool { return strings.EqualFold(d.Name, p.Name) })
	if i < 0 {
		return fmt.Errorf("it exists and is not in the list of policies")
	}
	have := &all.Policies[i]
	m.sayKept("path", "policy "+p.Name, have.Path, p.Path)
	m.sayKept("description", "policy "+p.Name, have.Description, p.Description)
	if err := m.newVersion(ctx, have, p); err != nil {
		return err
	}
	return m.tagPolicy(ctx, have.ARN, p.Tags)
}

func (m *importer) tagPolicy(ctx context.Context, arn string, tags map[string]string) error {
	if len(tags) == 0 {
		return nil
	}
	in := tagValues(tags)
	in.Set("PolicyArn", arn)
	return m.c.IAM(ctx, "TagPolicy", in, nil)
}

// sayKept reports a property of something that exists, if the file gives another value.
func (m *importer) sayKept(property, of, have, want string) {
	if want != "" && want != have {
		m.say("not imported: the %s %q of the %s, which keeps %q", property, want, of, have)
	}
}

// comparePath reports an existing identity whose path is not the file's. The import does not move
// the identity: the path is part of its ARN, so policies would allow or deny other things.
func (m *importer) comparePath(ctx context.Context, kind string, f *fileIdentity) error {
	var have struct{ Group, Role, User struct{ Path string } }
	of := strings.ToLower(kind) + " " + f.Name
	err := m.c.IAM(ctx, "Get"+kind, url.Values{kind + "Name": {f.Name}}, &have)
	if awsclient.IsCode(err, "AccessDenied") { // earlier releases imported without this permission
		m.say("not compared: the path of the %s, for lack of iam:Get%s", of, kind)
		return nil
	}
	if err != nil {
		return err
	}
	m.sayKept("path", of, have.Group.Path+have.Role.Path+have.User.Path, f.Path)
	return nil
}

func (m *importer) newVersion(ctx context.Context, have *awsclient.PolicyDetail, want *filePolicy) error {
	oldest := ""
	for _, v := range have.Versions {
		if v.IsDefault && sameJSON(string(v.Document), string(want.Document)) {
			return nil
		}
		if !v.IsDefault {
			oldest = v.ID
		}
	}
	if len(have.Versions) >= 5 {
		if err := m.c.IAM(ctx, "DeletePolicyVersion", url.Values{"PolicyArn": {have.ARN}, "VersionId": {oldest}}, nil); err != nil {
			return err
		}
	}
	in := url.Values{"PolicyArn": {have.ARN}, "PolicyDocument": {string(want.Document)}, "SetAsDefault": {"true"}}
	if err := m.c.IAM(ctx, "CreatePolicyVersion", in, nil); err != nil {
		return err
	}
	m.say("changed policy %s", have.Name)
	return nil
}

// sameJSON compares documents without regard to white space.
func sameJSON(a, b string) bool {
	var x, y any
	if json.Unmarshal([]byte(a), &x) != nil || json.Unmarshal([]byte(b), &y) != nil {
		return false
	}
	p, _ := json.Marshal(x)
	q, _ := json.Marshal(y)
	return string(p) == string(q)
}

// identity makes a group, user or role, and gives it what the file says. The boundary comes first,
// so that an import that fails leaves nobody with more permissions than the file gives.
func (m *importer) identity(ctx context.Context, kind string, f *fileIdentity) error {
	call := func(operation string, more ...string) error {
		in := url.Values{kind + "Name": {f.Name}}
		for pair := range slices.Chunk(more, 2) {
			in.Set(pair[0], pair[1])
		}
		return m.c.IAM(ctx, operation, in, nil)
	}
	var boundary []string
	if f.Boundary != "" {
		boundary = []string{"PermissionsBoundary", m.local(f.Boundary)}
	}
	settings := []string{"Description", f.Description, "MaxSessionDuration", strconv.Itoa(max(f.MaxSession, 3600))}
	in := append([]string{"Path", f.Path}, boundary...)
	create := func(trust string) error {
		if kind != "Role" {
			return call("Create"+kind, in...)
		}
		return call("CreateRole", slices.Concat(in, settings, []string{"AssumeRolePolicyDocument", trust})...)
	}
	err := create(m.trust(f))
	// IAM refuses a trust policy that names a role that is yet to be imported. Until the last round,
	// a new role then trusts nobody, and an existing one stays as it is.
	refused := awsclient.IsCode(err, "MalformedPolicyDocument") && !m.lastRound
	if refused {
		err = create(fmt.Sprintf(trustsNobody, m.account))
	}
	exists := awsclient.IsCode(err, "EntityAlreadyExists")
	if err == nil {
		m.say("created %s %s", strings.ToLower(kind), f.Name)
	} else if !exists {
		return err
	}
	if refused {
		m.postponed = append(m.postponed, f)
		return nil
	}
	if boundary != nil {
		if err := call("Put"+kind+"PermissionsBoundary", boundary...); err != nil {
			return err
		}
	}
	if exists {
		if err := m.comparePath(ctx, kind, f); err != nil {
			return err
		}
	}
	if exists && kind == "Role" {
		err := call("UpdateAssumeRolePolicy", "PolicyDocument", m.trust(f))
		// A service-linked role always trusts its service.
		if err != nil && !awsclient.IsCode(err, "UnmodifiableEntity") {
			return err
		}
		if err := call("UpdateRole", settings...); err != nil {
			return err
		}
	}
	for policy, document := range f.Inline {
		if err := call("Put"+kind+"Policy", "PolicyName", policy, "PolicyDocument", string(document)); err != nil {
			return err
		}
	}
	for _, policy := range f.Attached {
		if err := call("Attach"+kind+"Policy", "PolicyArn", m.local(policy)); err != nil {
			return err
		}
	}
	for _, group := range f.Groups {
		if err := call("AddUserToGroup", "GroupName", group); err != nil {
			return err
		}
	}
	if len(f.Tags) == 0 {
		return nil
	}
	tags := tagValues(f.Tags)
	tags.Set(kind+"Name", f.Name)
	return m.c.IAM(ctx, "Tag"+kind, tags, nil)
}

const trustsNobody = `{"Version":"2012-10-17","Statement":[` +
	`{"Effect":"Deny","Action":"sts:AssumeRole","Principal":{"AWS":"%s"}}]}`
