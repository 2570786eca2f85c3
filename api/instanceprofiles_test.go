package api_test

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestInstanceProfiles(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	c, web, role := l.root(owner).iam, aws.String("web"), aws.String("app")
	arn := l.newRole(owner, "app", rootOf(owner), "")
	create := &iam.CreateInstanceProfileInput{InstanceProfileName: web, Path: aws.String("/a/")}
	made := testutil.Must(c.CreateInstanceProfile(ctx, create))(t).InstanceProfile
	if want := "arn:aws:iam::" + owner + ":instance-profile/a/web"; *made.Arn != want || (*made.InstanceProfileId)[:4] != "AIPA" {
		t.Errorf("CreateInstanceProfile = %s, %s; want %s, AIPA…", *made.Arn, *made.InstanceProfileId, want)
	}
	_, err := c.CreateInstanceProfile(ctx, create)
	wantFailure(t, "the same name again", err, "EntityAlreadyExists: Instance Profile web already exists.")
	_, err = l.root(partner).iam.GetInstanceProfile(ctx, &iam.GetInstanceProfileInput{InstanceProfileName: web})
	wantFailure(t, "another account", err, "NoSuchEntity: Instance Profile web cannot be found.")

	add := &iam.AddRoleToInstanceProfileInput{InstanceProfileName: web, RoleName: role}
	user := l.newUser(owner, "ann", statement("Allow", "iam:AddRoleToInstanceProfile", "*"))
	if _, err = user.iam.AddRoleToInstanceProfile(ctx, add); !contains(failure(err), "iam:PassRole on resource: ") {
		t.Errorf("AddRoleToInstanceProfile without iam:PassRole = %v, want a refusal that names it", err)
	}
	l.putUserPolicy(owner, "ann", keyPolicy(`{"Effect":"Allow","Action":"iam:AddRoleToInstanceProfile","Resource":"`+*made.Arn+`"}`,
		`{"Effect":"Allow","Action":"iam:PassRole","Resource":"`+arn+`","Condition":{"StringEquals":{"iam:PassedToService":"ec2.amazonaws.com"}}}`))
	testutil.Must(user.iam.AddRoleToInstanceProfile(ctx, add))(t)
	_, err = c.AddRoleToInstanceProfile(ctx, add)
	wantFailure(t, "a second role", err, "LimitExceeded: Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1")

	testutil.Must(c.CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: aws.String("empty")}))(t)
	testutil.Must(c.UpdateRole(ctx, &iam.UpdateRoleInput{RoleName: role, Description: aws.String("keeps its profile")}))(t)
	of := testutil.Must(c.ListInstanceProfilesForRole(ctx, &iam.ListInstanceProfilesForRoleInput{RoleName: role}))(t).InstanceProfiles
	if len(of) != 1 || len(of[0].Roles) != 1 || *of[0].Roles[0].Arn != arn {
		t.Errorf("ListInstanceProfilesForRole = %+v, want web with its role", of)
	}
	var names []string
	for pages := iam.NewListInstanceProfilesPaginator(c, &iam.ListInstanceProfilesInput{MaxItems: aws.Int32(1)}); pages.HasMorePages(); {
		names = append(names, *testutil.Must(pages.NextPage(ctx))(t).InstanceProfiles[0].InstanceProfileName)
	}
	if !slices.Equal(names, []string{"empty", "web"}) {
		t.Errorf("ListInstanceProfiles = %q, want empty and web", names)
	}
	details := testutil.Must(c.GetAccountAuthorizationDetails(ctx, &iam.GetAccountAuthorizationDetailsInput{}))(t).RoleDetailList
	if len(details) != 1 || len(details[0].InstanceProfileList) != 1 {
		t.Errorf("GetAccountAuthorizationDetails has the roles %+v, want one with one instance profile", details)
	}
	if sum := testutil.Must(c.GetAccountSummary(ctx, &iam.GetAccountSummaryInput{}))(t).SummaryMap; sum["InstanceProfiles"] != 2 || sum["Roles"] != 1 {
		t.Errorf("GetAccountSummary = %v, want 2 instance profiles and 1 role", sum)
	}
	policy := keyPolicy(rootStatement, named(*made.InstanceProfileId, "kms:Decrypt"))
	_, err = l.as(owner).CreateKey(ctx, &kms.CreateKeyInput{Policy: &policy})
	wantFailure(t, "an instance profile as a principal", err, "MalformedPolicyDocumentException…")

	const inUse = "DeleteConflict: Cannot delete entity, must remove roles from instance profile first."
	_, err = c.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: role})
	wantFailure(t, "DeleteRole", err, inUse)
	_, err = c.DeleteInstanceProfile(ctx, &iam.DeleteInstanceProfileInput{InstanceProfileName: web})
	wantFailure(t, "DeleteInstanceProfile", err, inUse)
	testutil.Must(c.RemoveRoleFromInstanceProfile(ctx, &iam.RemoveRoleFromInstanceProfileInput{InstanceProfileName: web, RoleName: role}))(t)
	testutil.Must(c.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: role}))(t)
	testutil.Must(c.DeleteInstanceProfile(ctx, &iam.DeleteInstanceProfileInput{InstanceProfileName: web}))(t)
}

// TestOwnRole: an account's first multi-Region key brings the role, and so does the next one after its deletion.
func TestOwnRole(t *testing.T) {
	t.Parallel()
	l, ctx := newGrantLab(t), t.Context()
	const name = "AWSServiceRoleForKeyManagementServiceMultiRegionKeys"
	c := l.root(owner).iam
	create := func(multiRegion bool, want int) {
		t.Helper()
		l.key(func(in *kms.CreateKeyInput) { in.MultiRegion = &multiRegion })
		roles := testutil.Must(c.ListRoles(ctx, &iam.ListRolesInput{}))(t).Roles
		if len(roles) != want || want > 0 && *roles[0].Arn != "arn:aws:iam::"+owner+":role/aws-service-role/mrk.kms.amazonaws.com/"+name {
			t.Fatalf("after CreateKey with MultiRegion %t the account has the roles %+v, want %d", multiRegion, roles, want)
		}
	}
	create(false, 0)
	create(true, 1)
	create(true, 1)
	if records := l.recorded("CreateServiceLinkedRole"); len(records) != 1 || records[0]["recipientAccountId"] != owner {
		t.Errorf("the records of the role are %v, want one for its account", records)
	}
	testutil.Must(c.DeleteServiceLinkedRole(ctx, &iam.DeleteServiceLinkedRoleInput{RoleName: aws.String(name)}))(t)
	create(true, 1)
}
