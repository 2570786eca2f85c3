// Package iam is the table of the IAM operations that Trent performs (API version 2010-05-08). What they do is in package region/iam,
// how they are served in package api; only the policy simulator is here, since it asks the policy engine.
package iam

import (
	"sync"

	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/iam"
)

// service abbreviates the receiver of the operations' functions.
type service = iam.Service

// API returns the table.
func API() *query.API { return table() }

// table is built when the first server starts.
var table = sync.OnceValue(func() *query.API { return query.NewAPI("iam", "2010-05-08", operations()) })

func operations() []*query.Operation {
	return []*query.Operation{
		query.Define(query.Row{Name: "AddClientIDToOpenIDConnectProvider", Write: true, Effects: effect.GrantsRights, Lead: effect.ByProvider, Request: []string{"OpenIDConnectProviderArn", "ClientID"}}, service.AddClientID),
		query.Define(query.Row{Name: "AddRoleToInstanceProfile", Write: true, Effects: effect.GrantsRights, Lead: effect.Nowhere, Request: []string{"InstanceProfileName", "RoleName"}}, service.AddRoleToProfile),
		query.Define(query.Row{Name: "AddUserToGroup", Write: true, Effects: effect.ChangesRights, Lead: effect.ByMembership, Request: []string{"GroupName", "UserName"}}, service.AddUserToGroup),
		query.Define(query.Row{Name: "AttachGroupPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByGroupPolicy, Request: []string{"GroupName", "PolicyArn"}}, iam.AttachPolicy[iam.OfGroup]),
		query.Define(query.Row{Name: "AttachRolePolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRolePolicy, Bounded: true, Request: []string{"RoleName", "PolicyArn"}}, iam.AttachPolicy[iam.OfRole]),
		query.Define(query.Row{Name: "AttachUserPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserPolicy, Bounded: true, Request: []string{"UserName", "PolicyArn"}}, iam.AttachPolicy[iam.OfUser]),
		query.Recorded(query.Define(query.Row{Name: "CreateAccessKey", Write: true, Effects: effect.ReturnsCredential | effect.Changes, Lead: effect.ByAccessKey, Request: []string{"UserName"}}, service.CreateAccessKey), shownKey, "AccessKey"),
		query.Repeatable(query.Row{Name: "CreateGroup", Write: true, Effects: effect.Changes, Request: []string{"Path", "GroupName"}, Response: []string{"Group"}}, service.CreateGroup, service.CreateGroupAgain),
		query.Repeatable(query.Row{Name: "CreateInstanceProfile", Write: true, Effects: effect.Changes, Request: []string{"InstanceProfileName", "Path", "Tags"}, Response: []string{"InstanceProfile"}}, service.CreateProfile, service.CreateProfileAgain),
		query.Repeatable(query.Row{Name: "CreateOpenIDConnectProvider", Write: true, Effects: effect.GrantsRights, Lead: effect.ByNewProvider, Request: []string{"Url", "ClientIDList", "ThumbprintList", "Tags"}, Response: []string{"OpenIDConnectProviderArn"}}, service.CreateProvider, service.CreateProviderAgain),
		query.Repeatable(query.Row{Name: "CreatePolicy", Write: true, Effects: effect.Changes, Request: []string{"PolicyName", "Path", "PolicyDocument", "Description", "Tags"}, Response: []string{"Policy"}}, service.CreatePolicy, service.CreatePolicyAgain),
		query.Repeatable(query.Row{Name: "CreatePolicyVersion", Write: true, Effects: effect.ChangesRights, Lead: effect.ByManagedPolicy, Request: []string{"PolicyArn", "PolicyDocument", "SetAsDefault"}, Response: []string{"PolicyVersion"}}, service.CreatePolicyVersion, service.CreatePolicyVersionAgain),
		query.Repeatable(query.Row{Name: "CreateRole", Write: true, Effects: effect.GrantsRights, Lead: effect.NotAnalyzed, Request: []string{"Path", "RoleName", "AssumeRolePolicyDocument", "Description", "MaxSessionDuration", "PermissionsBoundary", "Tags"}, Response: []string{"Role"}}, service.CreateRole, service.CreateRoleAgain),
		query.Repeatable(query.Row{Name: "CreateServiceLinkedRole", Write: true, Effects: effect.GrantsRights, Lead: effect.Nowhere, Request: []string{"AWSServiceName", "Description", "CustomSuffix"}, Response: []string{"Role"}}, service.CreateServiceLinkedRole, service.CreateServiceLinkedRoleAgain),
		query.Recorded(query.Define(query.Row{Name: "CreateServiceSpecificCredential", Write: true, Effects: effect.ReturnsCredential | effect.Changes, Lead: effect.ByToken, Request: []string{"UserName", "ServiceName", "CredentialAgeDays"}}, service.CreateToken), shownToken, "ServiceSpecificCredential"),
		query.Repeatable(query.Row{Name: "CreateUser", Write: true, Effects: effect.Changes, Request: []string{"Path", "UserName", "PermissionsBoundary", "Tags"}, Response: []string{"User"}}, service.CreateUser, service.CreateUserAgain),
		query.Define(query.Row{Name: "DeleteAccessKey", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"UserName", "AccessKeyId"}}, service.DeleteAccessKey),
		query.Define(query.Row{Name: "DeleteGroup", Write: true, Effects: effect.Destroys, Request: []string{"GroupName"}}, service.DeleteGroup),
		query.Define(query.Row{Name: "DeleteGroupPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByGroupLimit, Request: []string{"GroupName", "PolicyName"}}, iam.DeleteInlinePolicy[iam.OfGroup]),
		query.Define(query.Row{Name: "DeleteInstanceProfile", Write: true, Effects: effect.Destroys, Request: []string{"InstanceProfileName"}}, service.DeleteProfile),
		query.Define(query.Row{Name: "DeleteLoginProfile", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"UserName"}}, service.DeleteLoginProfile),
		query.Define(query.Row{Name: "DeleteOpenIDConnectProvider", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"OpenIDConnectProviderArn"}}, service.DeleteProvider),
		query.Define(query.Row{Name: "DeletePolicy", Write: true, Effects: effect.Destroys, Request: []string{"PolicyArn"}}, service.DeletePolicy),
		query.Define(query.Row{Name: "DeletePolicyVersion", Write: true, Effects: effect.Destroys, Request: []string{"PolicyArn", "VersionId"}}, service.DeletePolicyVersion),
		query.Define(query.Row{Name: "DeleteRole", Write: true, Effects: effect.RevokesRights | effect.Destroys, Bounded: true, Request: []string{"RoleName"}}, service.DeleteRole),
		query.Define(query.Row{Name: "DeleteRolePermissionsBoundary", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRoleLimit, Bounded: true, Request: []string{"RoleName"}}, iam.DeleteBoundary[iam.OfRole]),
		query.Define(query.Row{Name: "DeleteRolePolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRoleLimit, Bounded: true, Request: []string{"RoleName", "PolicyName"}}, iam.DeleteInlinePolicy[iam.OfRole]),
		query.Repeatable(query.Row{Name: "DeleteServiceLinkedRole", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"RoleName"}, Response: []string{"DeletionTaskId"}}, service.DeleteServiceLinkedRole, service.DeleteServiceLinkedRoleAgain),
		query.Define(query.Row{Name: "DeleteServiceSpecificCredential", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"UserName", "ServiceSpecificCredentialId"}}, service.DeleteToken),
		query.Define(query.Row{Name: "DeleteSigningCertificate", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"UserName", "CertificateId"}}, service.DeleteSigningCertificate),
		query.Define(query.Row{Name: "DeleteUser", Write: true, Effects: effect.RevokesRights | effect.Destroys, Request: []string{"UserName"}}, service.DeleteUser),
		query.Define(query.Row{Name: "DeleteUserPermissionsBoundary", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserLimit, Bounded: true, Request: []string{"UserName"}}, iam.DeleteBoundary[iam.OfUser]),
		query.Define(query.Row{Name: "DeleteUserPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserLimit, Bounded: true, Request: []string{"UserName", "PolicyName"}}, iam.DeleteInlinePolicy[iam.OfUser]),
		query.Define(query.Row{Name: "DetachGroupPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByGroupLimit, Request: []string{"GroupName", "PolicyArn"}}, iam.DetachPolicy[iam.OfGroup]),
		query.Define(query.Row{Name: "DetachRolePolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRoleLimit, Bounded: true, Request: []string{"RoleName", "PolicyArn"}}, iam.DetachPolicy[iam.OfRole]),
		query.Define(query.Row{Name: "DetachUserPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserLimit, Bounded: true, Request: []string{"UserName", "PolicyArn"}}, iam.DetachPolicy[iam.OfUser]),
		query.Define(query.Row{Name: "GetAccessKeyLastUsed", Effects: effect.ReadsMetadata, Request: []string{"AccessKeyId"}}, service.GetAccessKeyLastUsed),
		query.Define(query.Row{Name: "GetAccountAuthorizationDetails", Effects: effect.ReadsMetadata, Request: []string{"Filter", "MaxItems", "Marker"}}, service.GetAccountAuthorizationDetails),
		query.Define(query.Row{Name: "GetAccountPasswordPolicy", Effects: effect.ReadsMetadata}, service.GetAccountPasswordPolicy),
		query.Define(query.Row{Name: "GetAccountSummary", Effects: effect.ReadsMetadata}, service.GetAccountSummary),
		query.Define(query.Row{Name: "GetGroup", Effects: effect.ReadsMetadata, Request: []string{"GroupName", "Marker", "MaxItems"}}, service.GetGroup),
		query.Define(query.Row{Name: "GetGroupPolicy", Effects: effect.ReadsMetadata, Request: []string{"GroupName", "PolicyName"}}, iam.GetInlinePolicy[iam.OfGroup]),
		query.Define(query.Row{Name: "GetInstanceProfile", Effects: effect.ReadsMetadata, Request: []string{"InstanceProfileName"}}, service.GetProfile),
		query.Define(query.Row{Name: "GetLoginProfile", Effects: effect.ReadsMetadata, Request: []string{"UserName"}}, service.GetLoginProfile),
		query.Define(query.Row{Name: "GetOpenIDConnectProvider", Effects: effect.ReadsMetadata, Request: []string{"OpenIDConnectProviderArn"}}, service.GetProvider),
		query.Define(query.Row{Name: "GetPolicy", Effects: effect.ReadsMetadata, Request: []string{"PolicyArn"}}, service.GetPolicy),
		query.Define(query.Row{Name: "GetPolicyVersion", Effects: effect.ReadsMetadata, Request: []string{"PolicyArn", "VersionId"}}, service.GetPolicyVersion),
		query.Define(query.Row{Name: "GetRole", Effects: effect.ReadsMetadata, Bounded: true, Request: []string{"RoleName"}}, service.GetRole),
		query.Define(query.Row{Name: "GetRolePolicy", Effects: effect.ReadsMetadata, Request: []string{"RoleName", "PolicyName"}}, iam.GetInlinePolicy[iam.OfRole]),
		query.Define(query.Row{Name: "GetServiceLinkedRoleDeletionStatus", Effects: effect.ReadsMetadata, Request: []string{"DeletionTaskId"}}, service.GetServiceLinkedRoleDeletionStatus),
		query.Define(query.Row{Name: "GetUser", Effects: effect.ReadsMetadata, Request: []string{"UserName"}}, service.GetUser),
		query.Define(query.Row{Name: "GetUserPolicy", Effects: effect.ReadsMetadata, Request: []string{"UserName", "PolicyName"}}, iam.GetInlinePolicy[iam.OfUser]),
		query.Define(query.Row{Name: "ListAccessKeys", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, service.ListAccessKeys),
		query.Define(query.Row{Name: "ListAccountAliases", Effects: effect.ReadsMetadata, Request: []string{"Marker", "MaxItems"}}, service.ListAccountAliases),
		query.Define(query.Row{Name: "ListAttachedGroupPolicies", Effects: effect.ReadsMetadata, Request: []string{"GroupName", "PathPrefix", "Marker", "MaxItems"}}, iam.ListAttachedPolicies[iam.OfGroup]),
		query.Define(query.Row{Name: "ListAttachedRolePolicies", Effects: effect.ReadsMetadata, Request: []string{"RoleName", "PathPrefix", "Marker", "MaxItems"}}, iam.ListAttachedPolicies[iam.OfRole]),
		query.Define(query.Row{Name: "ListAttachedUserPolicies", Effects: effect.ReadsMetadata, Request: []string{"UserName", "PathPrefix", "Marker", "MaxItems"}}, iam.ListAttachedPolicies[iam.OfUser]),
		query.Define(query.Row{Name: "ListEntitiesForPolicy", Effects: effect.ReadsMetadata, Request: []string{"PolicyArn", "EntityFilter", "PathPrefix", "PolicyUsageFilter", "Marker", "MaxItems"}}, service.ListEntitiesForPolicy),
		query.Define(query.Row{Name: "ListGroupPolicies", Effects: effect.ReadsMetadata, Request: []string{"GroupName", "Marker", "MaxItems"}}, iam.ListInlinePolicies[iam.OfGroup]),
		query.Define(query.Row{Name: "ListGroups", Effects: effect.ReadsMetadata, Request: []string{"PathPrefix", "Marker", "MaxItems"}}, service.ListGroups),
		query.Define(query.Row{Name: "ListGroupsForUser", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, service.ListGroupsForUser),
		query.Define(query.Row{Name: "ListInstanceProfileTags", Effects: effect.ReadsMetadata, Request: []string{"InstanceProfileName", "Marker", "MaxItems"}}, iam.ListIdentityTags[iam.OfProfile]),
		query.Define(query.Row{Name: "ListInstanceProfiles", Effects: effect.ReadsMetadata, Request: []string{"PathPrefix", "Marker", "MaxItems"}}, service.ListProfiles),
		query.Define(query.Row{Name: "ListInstanceProfilesForRole", Effects: effect.ReadsMetadata, Request: []string{"RoleName", "Marker", "MaxItems"}}, service.ListProfilesOfRole),
		query.Define(query.Row{Name: "ListMFADevices", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, service.ListMFADevices),
		query.Define(query.Row{Name: "ListOpenIDConnectProviderTags", Effects: effect.ReadsMetadata, Request: []string{"OpenIDConnectProviderArn", "Marker", "MaxItems"}}, service.ListProviderTags),
		query.Define(query.Row{Name: "ListOpenIDConnectProviders", Effects: effect.ReadsMetadata}, service.ListProviders),
		query.Define(query.Row{Name: "ListPolicies", Effects: effect.ReadsMetadata, Request: []string{"Scope", "OnlyAttached", "PathPrefix", "PolicyUsageFilter", "Marker", "MaxItems"}}, service.ListPolicies),
		query.Define(query.Row{Name: "ListPolicyTags", Effects: effect.ReadsMetadata, Request: []string{"PolicyArn", "Marker", "MaxItems"}}, service.ListPolicyTags),
		query.Define(query.Row{Name: "ListPolicyVersions", Effects: effect.ReadsMetadata, Request: []string{"PolicyArn", "Marker", "MaxItems"}}, service.ListPolicyVersions),
		query.Define(query.Row{Name: "ListRolePolicies", Effects: effect.ReadsMetadata, Request: []string{"RoleName", "Marker", "MaxItems"}}, iam.ListInlinePolicies[iam.OfRole]),
		query.Define(query.Row{Name: "ListRoleTags", Effects: effect.ReadsMetadata, Request: []string{"RoleName", "Marker", "MaxItems"}}, iam.ListIdentityTags[iam.OfRole]),
		query.Define(query.Row{Name: "ListRoles", Effects: effect.ReadsMetadata, Request: []string{"PathPrefix", "Marker", "MaxItems"}}, service.ListRoles),
		query.Define(query.Row{Name: "ListSSHPublicKeys", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, service.ListSSHPublicKeys),
		query.Define(query.Row{Name: "ListServiceSpecificCredentials", Effects: effect.ReadsMetadata, Request: []string{"UserName", "ServiceName", "AllUsers", "Marker", "MaxItems"}}, service.ListTokens),
		query.Define(query.Row{Name: "ListSigningCertificates", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, service.ListCertificates),
		query.Define(query.Row{Name: "ListUserPolicies", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, iam.ListInlinePolicies[iam.OfUser]),
		query.Define(query.Row{Name: "ListUserTags", Effects: effect.ReadsMetadata, Request: []string{"UserName", "Marker", "MaxItems"}}, iam.ListIdentityTags[iam.OfUser]),
		query.Define(query.Row{Name: "ListUsers", Effects: effect.ReadsMetadata, Request: []string{"PathPrefix", "Marker", "MaxItems"}}, service.ListUsers),
		query.Define(query.Row{Name: "ListVirtualMFADevices", Effects: effect.ReadsMetadata, Request: []string{"AssignmentStatus", "Marker", "MaxItems"}}, service.ListVirtualMFADevices),
		query.Define(query.Row{Name: "PutGroupPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByGroupPolicy, Request: []string{"GroupName", "PolicyName", "PolicyDocument"}}, iam.PutInlinePolicy[iam.OfGroup]),
		query.Define(query.Row{Name: "PutOpenIDConnectProviderKeys", Write: true, Effects: effect.AcceptsCredential | effect.RevokesRights, Lead: effect.ByProvider, Request: []string{"OpenIDConnectProviderArn", "KeySet"}}, service.PutProviderKeys), // an addition of this service
		query.Define(query.Row{Name: "PutRolePermissionsBoundary", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRoleLimit, Request: []string{"RoleName", "PermissionsBoundary"}}, iam.PutBoundary[iam.OfRole]),
		query.Define(query.Row{Name: "PutRolePolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByRolePolicy, Bounded: true, Request: []string{"RoleName", "PolicyName", "PolicyDocument"}}, iam.PutInlinePolicy[iam.OfRole]),
		query.Define(query.Row{Name: "PutUserPermissionsBoundary", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserLimit, Request: []string{"UserName", "PermissionsBoundary"}}, iam.PutBoundary[iam.OfUser]),
		query.Define(query.Row{Name: "PutUserPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserPolicy, Bounded: true, Request: []string{"UserName", "PolicyName", "PolicyDocument"}}, iam.PutInlinePolicy[iam.OfUser]),
		query.Define(query.Row{Name: "RemoveClientIDFromOpenIDConnectProvider", Write: true, Effects: effect.RevokesRights, Request: []string{"OpenIDConnectProviderArn", "ClientID"}}, service.RemoveClientID),
		query.Define(query.Row{Name: "RemoveRoleFromInstanceProfile", Write: true, Effects: effect.RevokesRights, Request: []string{"InstanceProfileName", "RoleName"}}, service.RemoveRoleFromProfile),
		query.Define(query.Row{Name: "RemoveUserFromGroup", Write: true, Effects: effect.ChangesRights, Lead: effect.ByGroupLimit, Request: []string{"GroupName", "UserName"}}, service.RemoveUserFromGroup),
		query.Define(query.Row{Name: "SetDefaultPolicyVersion", Write: true, Effects: effect.ChangesRights, Lead: effect.ByManagedPolicy, Request: []string{"PolicyArn", "VersionId"}}, service.SetDefaultPolicyVersion),
		query.Define(query.Row{Name: "SimulateCustomPolicy", Effects: effect.ReadsMetadata, Request: []string{"ActionNames", "ResourceArns"}}, simulateCustom),
		query.Define(query.Row{Name: "SimulatePrincipalPolicy", Effects: effect.ReadsMetadata, Request: []string{"PolicySourceArn", "ActionNames", "ResourceArns"}}, simulatePrincipal),
		query.Define(query.Row{Name: "TagInstanceProfile", Write: true, Effects: effect.ChangesRights, Lead: effect.Nowhere, Request: []string{"InstanceProfileName", "Tags"}}, iam.TagIdentity[iam.OfProfile]),
		query.Define(query.Row{Name: "TagOpenIDConnectProvider", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"OpenIDConnectProviderArn", "Tags"}}, service.TagProvider),
		query.Define(query.Row{Name: "TagPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"PolicyArn", "Tags"}}, service.TagPolicy),
		query.Define(query.Row{Name: "TagRole", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"RoleName", "Tags"}}, iam.TagIdentity[iam.OfRole]),
		query.Define(query.Row{Name: "TagUser", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserTags, Request: []string{"UserName", "Tags"}}, iam.TagIdentity[iam.OfUser]),
		query.Define(query.Row{Name: "UntagInstanceProfile", Write: true, Effects: effect.ChangesRights, Lead: effect.Nowhere, Request: []string{"InstanceProfileName", "TagKeys"}}, iam.UntagIdentity[iam.OfProfile]),
		query.Define(query.Row{Name: "UntagOpenIDConnectProvider", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"OpenIDConnectProviderArn", "TagKeys"}}, service.UntagProvider),
		query.Define(query.Row{Name: "UntagPolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"PolicyArn", "TagKeys"}}, service.UntagPolicy),
		query.Define(query.Row{Name: "UntagRole", Write: true, Effects: effect.ChangesRights, Lead: effect.NotAnalyzed, Request: []string{"RoleName", "TagKeys"}}, iam.UntagIdentity[iam.OfRole]),
		query.Define(query.Row{Name: "UntagUser", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserTags, Request: []string{"UserName", "TagKeys"}}, iam.UntagIdentity[iam.OfUser]),
		query.Define(query.Row{Name: "UpdateAccessKey", Write: true, Effects: effect.ChangesRights, Lead: effect.ByAccessKeyStatus, Request: []string{"UserName", "AccessKeyId", "Status"}}, service.UpdateAccessKey),
		query.Define(query.Row{Name: "UpdateAssumeRolePolicy", Write: true, Effects: effect.ChangesRights, Lead: effect.ByTrustPolicy, Bounded: true, Request: []string{"RoleName", "PolicyDocument"}}, service.UpdateAssumeRolePolicy),
		query.Define(query.Row{Name: "UpdateGroup", Write: true, Effects: effect.Changes, Request: []string{"GroupName", "NewPath", "NewGroupName"}}, service.UpdateGroup),
		query.Define(query.Row{Name: "UpdateOpenIDConnectProviderThumbprint", Write: true, Effects: effect.ChangesRights, Lead: effect.ByProvider, Request: []string{"OpenIDConnectProviderArn", "ThumbprintList"}}, service.UpdateThumbprint),
		query.Repeatable(query.Row{Name: "UpdateRole", Write: true, Effects: effect.ChangesRights, Lead: effect.Nowhere, Bounded: true, Request: []string{"RoleName", "Description", "MaxSessionDuration"}}, service.UpdateRole, service.UpdateRoleAgain),
		query.Repeatable(query.Row{Name: "UpdateRoleDescription", Write: true, Effects: effect.Changes, Bounded: true, Request: []string{"RoleName", "Description"}, Response: []string{"Role"}}, service.UpdateRoleDescription, service.UpdateRoleDescriptionAgain),
		query.Define(query.Row{Name: "UpdateSigningCertificate", Write: true, Effects: effect.ChangesRights, Lead: effect.ByCertificateStatus, Request: []string{"UserName", "CertificateId", "Status"}}, service.UpdateSigningCertificate),
		query.Define(query.Row{Name: "UpdateUser", Write: true, Effects: effect.ChangesRights, Lead: effect.ByUserName, Request: []string{"UserName", "NewPath", "NewUserName"}}, service.UpdateUser),
		query.Repeatable(query.Row{Name: "UploadSigningCertificate", Write: true, Effects: effect.AcceptsCredential, Lead: effect.ByCertificate, Request: []string{"UserName"}, Response: []string{"Certificate"}}, service.UploadSigningCertificate, service.UploadSigningCertificateAgain),
	}
}

// shownKey is what the record of CreateAccessKey shows: all but the secret.
func shownKey(out *iam.CreateAccessKeyOutput) *iam.AccessKeyRecord {
	k := out.AccessKey
	return &iam.AccessKeyRecord{AccessKey: iam.AccessKeyMetadata{
		UserName: k.UserName, AccessKeyID: k.AccessKeyID, Status: k.Status, CreateDate: k.CreateDate,
	}}
}

// shownToken is what the record of CreateServiceSpecificCredential shows: all but the secret.
func shownToken(out *iam.CreateTokenOutput) *iam.TokenRecord {
	return &iam.TokenRecord{Token: out.Token.Token}
}
