package iam_test

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/regiontest"
	"github.com/trentkms/trent/region/shape"
)

const account = "111122223333"

// edge is what operations need of the edge.
type edge struct{ region.Edge }

func (edge) Record(*region.Call, any) []byte { return []byte("{}") }

// script performs operations of IAM one after the other, and writes down what each answers.
type script struct {
	t      *testing.T
	s      iam.Service
	caller *region.Caller
	said   strings.Builder
}

// perform runs an operation as the edge does, without authorization.
func perform[In, Out any, P interface {
	*In
	region.Input
}](l *script, do func(iam.Service, context.Context, *region.Call, *In) (*Out, error), in P) *Out {
	l.t.Helper()
	st, err := l.s.View(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	c := &region.Call{State: st, Caller: l.caller, Now: l.s.Now(), Attempt: 1, Edge: edge{}}
	_, _ = rand.Read(c.CommandID[:])
	r := l.s.NewResolver(c, "", false, false)
	var out *Out
	if err = in.Resolve(&r); err == nil {
		c.Decisions = make([]region.Decision, len(c.Targets))
		out, err = do(l.s, l.t.Context(), c, in)
	}
	answer := "refused: " + shorten(fmt.Sprint(err))
	if err == nil {
		answer = show(reflect.ValueOf(out))
	}
	input := strings.NewReplacer("*iam.", "", "github.com/trentkms/trent/region/iam.", "").Replace(reflect.TypeOf(in).String())
	_, _ = fmt.Fprintf(&l.said, "%s %s\n\t%s\n", input, show(reflect.ValueOf(in)), answer)
	return out
}

// show writes a value without what is absent, and without what differs each time.
func show(v reflect.Value) string {
	switch v := v.Interface().(type) {
	case time.Time:
		return "some time"
	case shape.Secret:
		return "a secret"
	case iam.Document:
		return "[" + string(v) + "]"
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "none"
		}
		return show(v.Elem())
	case reflect.Slice:
		var all []string
		for i := range v.Len() {
			all = append(all, show(v.Index(i)))
		}
		return "[" + strings.Join(all, " ") + "]"
	case reflect.Struct:
		if set := v.FieldByName("Set"); set.IsValid() && v.NumField() == 2 { // shape.Opt
			return show(v.FieldByName("Value"))
		}
		var all []string
		for i := range v.NumField() {
			switch f := v.Type().Field(i); {
			case !f.IsExported() || v.Field(i).IsZero():
			case f.Name == "Marker" || f.Name == "SessionToken":
				all = append(all, f.Name)
			default:
				all = append(all, f.Name+"="+show(v.Field(i)))
			}
		}
		return "{" + strings.Join(all, " ") + "}"
	}
	return shorten(fmt.Sprint(v.Interface()))
}

func shorten(s string) string {
	s = taskID.ReplaceAllString(s, "/…")
	return padding.ReplaceAllString(unique.ReplaceAllString(s, "$1…"), "x…")
}

var taskID = regexp.MustCompile(`/[0-9a-f-]{36}\b`)

var padding = regexp.MustCompile(`x{9,}`)

var unique = regexp.MustCompile(`\b(AIDA|AGPA|AROA|ANPA|AKIA|ASIA|OIDC)[A-Z0-9]{8,}`)

func some[T any](v T) shape.Opt[T] { return shape.Some(v) }

var writeAnswers = flag.Bool("write-answers", false, "write testdata/account.txt anew, to be read before it is committed")

// TestAccount: what IAM answers while an account gets its identities, changes and loses them, answer by answer.
func TestAccount(t *testing.T) {
	l := &script{t: t, s: iam.Service{Service: regiontest.New(t).Nodes[0].Service}, caller: &region.Caller{Kind: region.PrincipalRoot, Account: account, PrincipalID: account}}
	const (
		document = `{"Statement":[{"Effect":"Allow","Action":"kms:*","Resource":"*"}]}`
		trust    = `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"111122223333"},"Action":"sts:AssumeRole"}]}`
		policyA  = "arn:aws:iam::111122223333:policy/a"
	)
	ann, team, app := iam.OfUser{UserName: "ann"}, iam.OfGroup{GroupName: "team"}, iam.OfRole{RoleName: "app"}
	tags := []region.IAMTag{{Key: "b", Value: "1"}, {Key: "a", Value: "2"}}

	// Policies and their versions.
	perform(l, iam.Service.CreatePolicy, &iam.CreatePolicyInput{PolicyName: "a", Path: "/", PolicyDocument: document, Description: some("first"), Tags: tags})
	perform(l, iam.Service.CreatePolicy, &iam.CreatePolicyInput{PolicyName: "A", Path: "/", PolicyDocument: document})
	perform(l, iam.Service.CreatePolicy, &iam.CreatePolicyInput{PolicyName: "b", Path: "/", PolicyDocument: "{}"})
	perform(l, iam.Service.CreatePolicyVersion, &iam.CreatePolicyVersionInput{PolicyARN: policyA, PolicyDocument: trust})
	for range 5 {
		perform(l, iam.Service.CreatePolicyVersion, &iam.CreatePolicyVersionInput{PolicyARN: policyA, PolicyDocument: document, SetAsDefault: true})
	}
	perform(l, iam.Service.ListPolicyVersions, &iam.PolicyPageInput{PolicyARN: policyA, MaxItems: some(int32(2))})
	for _, version := range []string{"v5", "v4", "v9"} {
		perform(l, iam.Service.DeletePolicyVersion, &iam.PolicyVersionInput{PolicyARN: policyA, VersionID: version})
	}
	perform(l, iam.Service.SetDefaultPolicyVersion, &iam.PolicyVersionInput{PolicyARN: policyA, VersionID: "v2"})
	perform(l, iam.Service.GetPolicyVersion, &iam.PolicyVersionInput{PolicyARN: policyA, VersionID: "v2"})
	perform(l, iam.Service.TagPolicy, &iam.TagPolicyInput{PolicyARN: policyA, Tags: []region.IAMTag{{Key: "A", Value: "3"}, {Key: "c", Value: "4"}}})
	perform(l, iam.Service.UntagPolicy, &iam.UntagPolicyInput{PolicyARN: policyA, TagKeys: []string{"B", "z"}})
	perform(l, iam.Service.GetPolicy, &iam.PolicyARNInput{PolicyARN: policyA})

	// Users, groups and roles.
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "ann", Path: "/p/", Tags: tags, PermissionsBoundary: some(policyA)})
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "ANN", Path: "/"})
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "bob", Path: "/", Tags: []region.IAMTag{{Key: "a"}, {Key: "A"}}})
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "bob", Path: "/", Tags: []region.IAMTag{{Key: "aws:x"}}})
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "bob", Path: "/", PermissionsBoundary: some("arn:aws:iam::111122223333:policy/none")})
	perform(l, iam.Service.CreateUser, &iam.CreateUserInput{UserName: "bob", Path: "/"})
	perform(l, iam.Service.CreateGroup, &iam.CreateGroupInput{GroupName: "team", Path: "/"})
	perform(l, iam.Service.CreateRole, &iam.CreateRoleInput{RoleName: "app", Path: "/", AssumeRolePolicyDocument: trust, Description: "d", Tags: tags})
	perform(l, iam.Service.CreateRole, &iam.CreateRoleInput{RoleName: "app2", Path: "/", AssumeRolePolicyDocument: document})
	perform(l, iam.Service.UpdateRole, &iam.UpdateRoleInput{RoleName: "app", MaxSessionDuration: some(int32(7200))})
	perform(l, iam.Service.UpdateRoleDescription, &iam.UpdateRoleDescriptionInput{RoleName: "app", Description: "e"})
	perform(l, iam.Service.UpdateUser, &iam.UpdateUserInput{UserName: "ann", NewUserName: some("Ann")}) // only its case
	perform(l, iam.Service.UpdateUser, &iam.UpdateUserInput{UserName: "ann", NewUserName: some("Bob")})
	perform(l, iam.Service.ListUsers, &iam.ListUsersInput{PathPrefix: "/", MaxItems: some(int32(1))})
	perform(l, iam.Service.ListUsers, &iam.ListUsersInput{PathPrefix: "/p/"})

	// What is attached to them.
	for range 2 {
		perform(l, iam.AttachPolicy, &iam.AttachmentInput[iam.OfUser]{Of: ann, PolicyARN: policyA})
		perform(l, iam.Service.AddUserToGroup, &iam.GroupMemberInput{GroupName: "team", UserName: "ann"})
	}
	perform(l, iam.AttachPolicy, &iam.AttachmentInput[iam.OfRole]{Of: app, PolicyARN: policyA})
	perform(l, iam.PutInlinePolicy, &iam.PutInlinePolicyInput[iam.OfGroup]{Of: team, PolicyName: "i", PolicyDocument: document})
	perform(l, iam.PutInlinePolicy, &iam.PutInlinePolicyInput[iam.OfGroup]{Of: team, PolicyName: "h", PolicyDocument: strings.Replace(document, "kms:*", "kms:"+strings.Repeat("x", 5120), 1)})
	perform(l, iam.GetInlinePolicy, &iam.InlinePolicyInput[iam.OfGroup]{Of: team, PolicyName: "i"})
	perform(l, iam.GetInlinePolicy, &iam.InlinePolicyInput[iam.OfGroup]{Of: team, PolicyName: "h"})
	perform(l, iam.Service.ListGroupsForUser, &iam.PageInput[iam.OfUser]{Of: ann})
	perform(l, iam.Service.GetGroup, &iam.GetGroupInput{GroupName: "team"})
	perform(l, iam.Service.ListEntitiesForPolicy, &iam.ListEntitiesForPolicyInput{PolicyARN: policyA, PathPrefix: "/"})
	perform(l, iam.Service.ListEntitiesForPolicy, &iam.ListEntitiesForPolicyInput{PolicyARN: policyA, PathPrefix: "/", PolicyUsageFilter: some("PermissionsBoundary")})
	perform(l, iam.Service.ListEntitiesForPolicy, &iam.ListEntitiesForPolicyInput{PolicyARN: policyA, PathPrefix: "/", EntityFilter: some("Role")})
	perform(l, iam.Service.ListPolicies, &iam.ListPoliciesInput{Scope: "Local", PathPrefix: "/", OnlyAttached: true})
	perform(l, iam.Service.GetAccountAuthorizationDetails, &iam.AuthorizationDetailsInput{})
	perform(l, iam.Service.GetAccountAuthorizationDetails, &iam.AuthorizationDetailsInput{Filter: []string{"Group"}})
	for range 3 {
		perform(l, iam.Service.CreateAccessKey, &iam.CreateAccessKeyInput{UserName: some("ann")})
	}
	keys := perform(l, iam.Service.ListAccessKeys, &iam.ListAccessKeysInput{UserName: some("ann")})
	perform(l, iam.Service.UpdateAccessKey, &iam.UpdateAccessKeyInput{UserName: some("ann"), AccessKeyID: keys.AccessKeyMetadata[0].AccessKeyID, Status: "Inactive"})
	perform(l, iam.Service.UpdateAccessKey, &iam.UpdateAccessKeyInput{UserName: some("bob"), AccessKeyID: keys.AccessKeyMetadata[0].AccessKeyID, Status: "Inactive"})
	perform(l, iam.Service.ListAccessKeys, &iam.ListAccessKeysInput{UserName: some("ann"), MaxItems: some(int32(1))})
	perform(l, iam.Service.GetAccessKeyLastUsed, &iam.AccessKeyLastUsedInput{AccessKeyID: keys.AccessKeyMetadata[0].AccessKeyID})
	perform(l, iam.Service.GetAccessKeyLastUsed, &iam.AccessKeyLastUsedInput{AccessKeyID: "AKIANONE"})
	perform(l, iam.Service.GetLoginProfile, &iam.LoginProfileInput{UserName: some("ann")})
	perform(l, iam.Service.ListMFADevices, &iam.UnissuedInput{UserName: some("ann")})
	perform(l, iam.Service.ListMFADevices, &iam.UnissuedInput{UserName: some("none")})

	// Nothing is deleted that something depends on: each step takes away what the one before was refused for.
	remove := func() { perform(l, iam.Service.DeleteUser, &iam.DeleteUserInput{UserName: "ann"}) }
	remove()
	for _, k := range keys.AccessKeyMetadata {
		perform(l, iam.Service.DeleteAccessKey, &iam.DeleteAccessKeyInput{UserName: some("ann"), AccessKeyID: k.AccessKeyID})
	}
	remove()
	perform(l, iam.Service.DeleteGroup, &iam.DeleteGroupInput{GroupName: "team"})
	for range 2 {
		perform(l, iam.Service.RemoveUserFromGroup, &iam.GroupMemberInput{GroupName: "team", UserName: "ann"})
	}
	perform(l, iam.Service.DeleteGroup, &iam.DeleteGroupInput{GroupName: "team"})
	remove()
	for range 2 {
		perform(l, iam.DetachPolicy, &iam.AttachmentInput[iam.OfUser]{Of: ann, PolicyARN: policyA})
	}
	perform(l, iam.Service.DeletePolicy, &iam.PolicyARNInput{PolicyARN: policyA})
	for range 2 {
		perform(l, iam.DeleteBoundary, &iam.DeleteBoundaryInput[iam.OfUser]{Of: ann})
	}
	remove()
	remove()

	// Service-linked roles are their service's.
	for range 2 {
		perform(l, iam.Service.CreateServiceLinkedRole, &iam.CreateServiceLinkedRoleInput{AWSServiceName: "ecs.amazonaws.com"})
	}
	perform(l, iam.Service.CreateServiceLinkedRole, &iam.CreateServiceLinkedRoleInput{AWSServiceName: "nobody.amazonaws.com"})
	linked := iam.OfRole{RoleName: "AWSServiceRoleForECS"}
	perform(l, iam.AttachPolicy, &iam.AttachmentInput[iam.OfRole]{Of: linked, PolicyARN: policyA})
	perform(l, iam.Service.UpdateAssumeRolePolicy, &iam.UpdateAssumeRolePolicyInput{RoleName: linked.RoleName, PolicyDocument: trust})
	perform(l, iam.Service.DeleteRole, &iam.RoleNameInput{RoleName: linked.RoleName})
	perform(l, iam.Service.DeleteServiceLinkedRole, &iam.RoleNameInput{RoleName: "app"})
	if task := perform(l, iam.Service.DeleteServiceLinkedRole, &iam.RoleNameInput{RoleName: linked.RoleName}); task != nil {
		perform(l, iam.Service.GetServiceLinkedRoleDeletionStatus, &iam.DeletionTaskInput{DeletionTaskID: task.DeletionTaskID})
	}
	perform(l, iam.Service.GetServiceLinkedRoleDeletionStatus, &iam.DeletionTaskInput{DeletionTaskID: "task/x"})
	perform(l, iam.Service.GetAccountSummary, &iam.AccountSummaryInput{})

	// Sessions: how long they may be, and what they take along.
	role := "arn:aws:iam::111122223333:role/app"
	assume := func(kind region.PrincipalKind, from *region.Session, in iam.AssumeRoleInput) {
		l.caller = &region.Caller{Kind: kind, Account: account, AccessKeyID: "AKIA1", Session: from}
		in.RoleARN, in.RoleSessionName = role, "s1"
		perform(l, iam.Service.AssumeRole, &in)
	}
	for _, kind := range []region.PrincipalKind{region.PrincipalRoot, region.PrincipalFederatedUser, region.PrincipalUser} {
		assume(kind, nil, iam.AssumeRoleInput{})
	}
	from := &region.Session{Parent: "AKIA1", SourceIdentity: "ann", Transitive: []string{"a"}, Tags: []fsm.Tag{{Key: "a", Value: "1"}}}
	for _, seconds := range []int32{3600, 3601} {
		assume(region.PrincipalRoleSession, from, iam.AssumeRoleInput{DurationSeconds: some(seconds)})
		assume(region.PrincipalUser, nil, iam.AssumeRoleInput{DurationSeconds: some(3600 + seconds)})
	}
	assume(region.PrincipalRoleSession, from, iam.AssumeRoleInput{SourceIdentity: some("bob")})
	assume(region.PrincipalRoleSession, from, iam.AssumeRoleInput{Tags: tags})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{Tags: tags, TransitiveTagKeys: []string{"A"}, SourceIdentity: some("bob"), Policy: some(document)})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{Tags: tags, TransitiveTagKeys: []string{"z"}})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{Tags: []region.IAMTag{{Key: "aws:x"}}})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{Policy: some("{}")})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{PolicyARNs: []iam.PolicyDescriptor{{ARN: policyA}}})
	assume(region.PrincipalUser, nil, iam.AssumeRoleInput{PolicyARNs: []iam.PolicyDescriptor{{ARN: policyA + "x"}}})
	l.caller = &region.Caller{Kind: region.PrincipalRoot, Account: account, AccessKeyID: "AKIA1"}
	perform(l, iam.Service.GetFederationToken, &iam.GetFederationTokenInput{Name: "guest"})
	for seconds, length := range map[int32]time.Duration{0: time.Hour, 900: 15 * time.Minute, 3600: time.Hour, 3601: time.Hour} {
		in := &iam.GetSessionTokenInput{}
		if seconds > 0 {
			in.DurationSeconds = some(seconds)
		}
		said := l.said.String()
		out := perform(l, iam.Service.GetSessionToken, in)
		if left := time.Until(out.Credentials.Expiration).Round(time.Minute); left != length {
			t.Errorf("a root user's session of %d seconds lasts %v", seconds, left)
		}
		l.said.Reset()
		l.said.WriteString(said)
	}
	l.caller = &region.Caller{Kind: region.PrincipalUser, Account: account, Session: from}
	perform(l, iam.Service.GetSessionToken, &iam.GetSessionTokenInput{})
	perform(l, iam.Service.GetFederationToken, &iam.GetFederationTokenInput{Name: "guest"})

	got, path := l.said.String(), "testdata/account.txt"
	if *writeAnswers {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(want), "\n")
	for i, line := range strings.Split(got, "\n") {
		if i >= len(lines) || line != lines[i] {
			t.Fatalf("answer %d is\n%s\nwant\n%s", i+1, line, strings.Join(lines[min(i, len(lines)-1):min(i+1, len(lines))], ""))
		}
	}
}
