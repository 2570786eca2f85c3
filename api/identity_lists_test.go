package api_test

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// ask calls an operation of IAM as the owner's root user, with parameters in the form of a query, and returns the answer.
func (l *grantLab) ask(call string) string {
	l.t.Helper()
	return l.raw(l.root(owner), "iam", now(), "", "Version=2010-05-08&Action="+call)
}

// listed returns the content of all elements of a name in a list, over all of its pages.
func (l *grantLab) listed(call, element string, items int) string {
	l.t.Helper()
	var all []string
	for marker := ""; ; {
		answer := l.ask(fmt.Sprintf("%s&MaxItems=%d%s", call, items, marker))
		found := regexp.MustCompile("<"+element+">(.*?)</"+element+">").FindAllStringSubmatch(answer, -1)
		for _, m := range found {
			all = append(all, m[1])
		}
		next := regexp.MustCompile("<Marker>(.*?)</Marker>").FindStringSubmatch(answer)
		if !strings.HasPrefix(answer, "200") || len(found) > items || (next != nil) != strings.Contains(answer, "<IsTruncated>true") {
			l.t.Errorf("%s: %s", call, answer)
			return ""
		}
		if next == nil {
			return strings.Join(all, " ")
		}
		marker = "&Marker=" + url.QueryEscape(next[1])
	}
}

// TestIdentityLists: each list of IAM has what its filters ask for, in its order and once, however many pages it takes.
func TestIdentityLists(t *testing.T) {
	l := newGrantLab(t)
	ctx, c := t.Context(), l.root(owner).iam
	const viewer, admin = "arn:aws:iam::aws:policy/AWSKeyManagementServicePowerUser", "arn:aws:iam::aws:policy/AdministratorAccess"
	mine := "arn:aws:iam::" + owner + ":policy"
	tags := []iamtypes.Tag{{Key: aws.String("b"), Value: aws.String("1")}, {Key: aws.String("a"), Value: aws.String("2")}, {Key: aws.String("c"), Value: aws.String("")}}
	var policies []*string
	for _, name := range []string{"/x/p1", "/x/y/p2", "/p3"} {
		at := strings.LastIndex(name, "/") + 1
		policies = append(policies, testutil.Must(c.CreatePolicy(ctx, &iam.CreatePolicyInput{
			PolicyName: aws.String(name[at:]), Path: aws.String(name[:at]), PolicyDocument: aws.String(emptyPolicy), Tags: tags,
		}))(t).Policy.Arn)
	}
	for _, name := range []string{"/a/ann", "/a/b/bea", "/cid"} {
		at := strings.LastIndex(name, "/") + 1
		testutil.Must(c.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String(name[at:]), Path: aws.String(name[:at]), Tags: tags}))(t)
		testutil.Must(c.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: aws.String("g" + name[at:]), Path: aws.String(name[:at])}))(t)
		testutil.Must(c.CreateRole(ctx, &iam.CreateRoleInput{RoleName: aws.String("r" + name[at:]), Path: aws.String(name[:at]), Tags: tags,
			AssumeRolePolicyDocument: aws.String(statement("Allow", "sts:AssumeRole", "", `"Principal":{"AWS":"`+rootOf(owner)+`"}`))}))(t)
	}
	ann, gann, rann := aws.String("ann"), aws.String("gann"), aws.String("rann")
	for _, arn := range []*string{policies[0], policies[1], aws.String(viewer)} {
		testutil.Must(c.AttachUserPolicy(ctx, &iam.AttachUserPolicyInput{UserName: ann, PolicyArn: arn}))(t)
	}
	testutil.Must(c.AttachGroupPolicy(ctx, &iam.AttachGroupPolicyInput{GroupName: gann, PolicyArn: policies[0]}))(t)
	testutil.Must(c.AttachRolePolicy(ctx, &iam.AttachRolePolicyInput{RoleName: rann, PolicyArn: policies[0]}))(t)
	testutil.Must(c.PutUserPermissionsBoundary(ctx, &iam.PutUserPermissionsBoundaryInput{UserName: aws.String("bea"), PermissionsBoundary: policies[0]}))(t)
	testutil.Must(c.PutUserPermissionsBoundary(ctx, &iam.PutUserPermissionsBoundaryInput{UserName: ann, PermissionsBoundary: policies[2]}))(t)
	testutil.Must(c.PutRolePermissionsBoundary(ctx, &iam.PutRolePermissionsBoundaryInput{RoleName: rann, PermissionsBoundary: aws.String(admin)}))(t)
	for _, user := range []string{"cid", "ann"} {
		testutil.Must(c.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: gann, UserName: &user}))(t)
	}
	testutil.Must(c.AddUserToGroup(ctx, &iam.AddUserToGroupInput{GroupName: aws.String("gcid"), UserName: ann}))(t)
	for _, name := range []string{"two", "one", "three"} {
		testutil.Must(c.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: ann, PolicyName: &name, PolicyDocument: aws.String(emptyPolicy)}))(t)
	}
	for range 2 {
		testutil.Must(c.CreatePolicyVersion(ctx, &iam.CreatePolicyVersionInput{PolicyArn: policies[0], PolicyDocument: aws.String(emptyPolicy)}))(t)
	}

	everybody := ""
	for _, kind := range []string{"user/%s%s", "group/%sg%s", "role/%sr%s"} {
		for _, name := range [][2]string{{"a/", "ann"}, {"a/b/", "bea"}, {"", "cid"}} {
			everybody += " arn:aws:iam::" + owner + ":" + fmt.Sprintf(kind, name[0], name[1])
		}
	}
	using := "ListEntitiesForPolicy&PolicyArn=" + *policies[0]
	for _, list := range []struct{ call, element, want string }{
		{"ListUsers", "UserName", "ann bea cid"},
		{"ListUsers&PathPrefix=/a/", "UserName", "ann bea"},
		{"ListGroups&PathPrefix=/a/b", "GroupName", "gbea"},
		{"ListRoles&PathPrefix=/a/", "RoleName", "rann rbea"},
		{"GetGroup&GroupName=gann", "UserName", "ann cid"},
		{"ListUserTags&UserName=ann", "Key", "a b c"},
		{"ListRoleTags&RoleName=rann", "Key", "a b c"},
		{"ListPolicyTags&PolicyArn=" + *policies[0], "Key", "a b c"},
		{"ListUserPolicies&UserName=ann", "member", "one three two"},
		{"ListPolicyVersions&PolicyArn=" + *policies[0], "VersionId", "v3 v2 v1"},
		{"ListAttachedUserPolicies&UserName=ann", "PolicyArn", mine + "/x/p1 " + mine + "/x/y/p2 " + viewer},
		{"ListAttachedUserPolicies&UserName=ann&PathPrefix=/x/", "PolicyName", "p1 p2"},
		{"ListAttachedUserPolicies&UserName=ann&PathPrefix=/x/y/", "PolicyName", "p2"},
		{"ListPolicies&Scope=Local", "PolicyName", "p1 p2 p3"},
		{"ListPolicies&Scope=Local&PathPrefix=/x/", "PolicyName", "p1 p2"},
		{"ListPolicies&OnlyAttached=true", "PolicyName", "AWSKeyManagementServicePowerUser AdministratorAccess p1 p2 p3"},
		{"ListPolicies&OnlyAttached=true&Scope=AWS", "PolicyName", "AWSKeyManagementServicePowerUser AdministratorAccess"},
		{"ListPolicies&PolicyUsageFilter=PermissionsPolicy", "PolicyName", "AWSKeyManagementServicePowerUser p1 p2"},
		{"ListPolicies&PolicyUsageFilter=PermissionsBoundary", "PolicyName", "AdministratorAccess p1 p3"},
		{"ListPolicies&Scope=Local&OnlyAttached=true", "AttachmentCount", "3 1 0"},
		{"ListPolicies&OnlyAttached=true", "PermissionsBoundaryUsageCount", "0 1 1 0 1"},
		{"GetAccountAuthorizationDetails&Filter.member.1=User&Filter.member.2=Group&Filter.member.3=Role", "Arn", everybody[1:]},
		{"GetAccountAuthorizationDetails&Filter.member.1=LocalManagedPolicy", "PolicyName", "p1 p2 p3"},
		{"GetAccountAuthorizationDetails&Filter.member.1=AWSManagedPolicy", "PolicyName", "AWSKeyManagementServicePowerUser AdministratorAccess"},
		// In the order of unique ids, so sorted here:
		{"ListGroupsForUser&UserName=ann", "GroupName", "gann gcid"},
		{using, "UserName", "ann bea"},
		{using + "&PathPrefix=/a/b/", "UserName", "bea"},
		{using + "&PolicyUsageFilter=PermissionsPolicy", "UserName", "ann"},
		{using + "&PolicyUsageFilter=PermissionsBoundary", "UserName", "bea"},
		{using + "&EntityFilter=User", "UserName", "ann bea"},
		{using + "&EntityFilter=User", "GroupName", ""},
		{using + "&EntityFilter=Group", "GroupName", "gann"},
		{using, "RoleName", "rann"},
	} {
		for _, items := range []int{2, 1000} {
			got := l.listed(list.call, list.element, items)
			if strings.HasPrefix(list.call, using) || strings.HasPrefix(list.call, "ListGroupsForUser") {
				names := strings.Fields(got)
				slices.Sort(names)
				got = strings.Join(names, " ")
			}
			if got != list.want {
				t.Errorf("%s by %d\ngot  %s\nwant %s", list.call, items, got, list.want)
			}
		}
	}
	// As in AWS, an operation without an output answers without a result.
	for call, result := range map[string]bool{"CreateGroup&GroupName=new": true, "UpdateGroup&GroupName=gcid&NewPath=/a/": false} {
		if answer := l.ask(call); !strings.HasPrefix(answer, "200") || strings.Contains(answer, "Result>") != result {
			t.Errorf("%s: %s", call, answer)
		}
	}
}
