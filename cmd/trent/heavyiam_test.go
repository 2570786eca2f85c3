package main

import (
	"crypto/ed25519"
	"fmt"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/clientcert"
)

// identity is an input of IAM. A value with a name in braces stands for something new, or that the lab has made: {user}, {role}, {group},
// {provider} and {managed} are new and as large as they may be, {policy} and {name} as they are in the lab.
func identity(action string, values ...string) heavy {
	return heavy{body: func(l *heavyLab) string {
		filled := make([]string, len(values))
		for i, v := range values {
			if makes := anew[v]; makes != nil {
				v = makes(l)
			}
			filled[i] = v
		}
		return form("2010-05-08", action, filled...)
	}}
}

// anew makes what an input is about.
var anew = map[string]func(*heavyLab) string{
	"{name}":   func(l *heavyLab) string { return l.unique(64) },
	"{policy}": func(l *heavyLab) string { return l.made["policy"] },
	"{user}": func(l *heavyLab) string {
		name := l.unique(64)
		l.iam("CreateUser", append([]string{"UserName", name, "Path", longPath}, tags("Tags", 50)...)...)
		return name
	},
	"{bare user}": func(l *heavyLab) string {
		name := l.unique(64)
		l.iam("CreateUser", "UserName", name)
		return name
	},
	"{role}": func(l *heavyLab) string {
		name := l.unique(64)
		l.iam("CreateRole", append([]string{"RoleName", name, "AssumeRolePolicyDocument", trust}, tags("Tags", 50)...)...)
		return name
	},
	"{group}": func(l *heavyLab) string {
		name := l.unique(128)
		l.iam("CreateGroup", "GroupName", name, "Path", longPath)
		return name
	},
	"{profile}": func(l *heavyLab) string {
		name := l.unique(128)
		l.iam("CreateInstanceProfile", "InstanceProfileName", name, "Path", longPath)
		return name
	},
	"{provider}": (*heavyLab).provider,
	"{managed}": func(l *heavyLab) string {
		return fromXML(l.iam("CreatePolicy", append([]string{"PolicyName", l.unique(128), "PolicyDocument", spacious}, tags("Tags", 50)...)...), "Arn")
	},
}

var (
	longPath = "/" + strings.Repeat("p", 510) + "/"
	// spacious is a policy of the largest size that a request may have.
	spacious = managedPolicy(1) + strings.Repeat(" ", 32<<10-len(managedPolicy(1)))
	// dense has as many values as an inline policy of a role may have.
	dense = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":[` + strings.Repeat(`"a:b",`, 1600) + `"a:b"],"Resource":"*"}}`
	// trusting has as many principals as a trust policy may have.
	trusting = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":["` + strings.Repeat(`111122223333","`, 120) + `111122223333"]},"Action":"sts:AssumeRole"}}`
)

func with(in heavy, before func(l *heavyLab, body string)) heavy {
	return heavy{body: func(l *heavyLab) string {
		body := in.body(l)
		before(l, body)
		return body
	}, refused: in.refused}
}

// first sends another action with the members of the input, so that there is something to take away.
func first(action, more string) func(*heavyLab, string) {
	return func(l *heavyLab, body string) {
		fields := strings.Split(body, "&")
		for i, f := range fields {
			if strings.HasPrefix(f, "Action=") {
				fields[i] = "Action=" + action
			}
		}
		l.must("iam", action, strings.Join(fields, "&")+more)
	}
}

func manyTags(action string, values ...string) heavy {
	return identity(action, append(values, tags("Tags", 50)...)...)
}

func noTags(action string, values ...string) heavy {
	var keys []string
	for i := range 50 {
		keys = append(keys, fmt.Sprintf("k%d", i))
	}
	return identity(action, append(values, strs("TagKeys", keys...)...)...)
}

// largestSimulation is the largest simulation: thousands of statements on as many actions and resources as there may be.
func largestSimulation(action string, values ...string) heavy {
	var actions, resources []string
	for i := range 100 {
		actions = append(actions, fmt.Sprintf("kms:Encrypt%d", i))
		resources = append(resources, fmt.Sprintf("arn:aws:kms:us-east-1:111122223333:key/%d", i))
	}
	document := `{"Version":"2012-10-17","Statement":[` + strings.Repeat(allowAll+",", 1999) + allowAll + `]}`
	values = append(values, "PolicyInputList.member.1", document)
	return identity(action, append(append(values, strs("ActionNames", actions...)...), strs("ResourceArns", resources...)...)...)
}

const all = "1000"

var heavyIAM = map[string]heavy{
	"AddClientIDToOpenIDConnectProvider": identity("AddClientIDToOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}", "ClientID", strings.Repeat("c", 255)),
	"AddUserToGroup":                     identity("AddUserToGroup", "GroupName", "{group}", "UserName", "{user}"),
	"AttachGroupPolicy":                  identity("AttachGroupPolicy", "GroupName", "{group}", "PolicyArn", "{managed}"),
	"AttachRolePolicy":                   identity("AttachRolePolicy", "RoleName", "{role}", "PolicyArn", "{managed}"),
	"AttachUserPolicy":                   identity("AttachUserPolicy", "UserName", "{user}", "PolicyArn", "{managed}"),
	"CreateAccessKey":                    identity("CreateAccessKey", "UserName", "{user}"),
	"CreateGroup":                        identity("CreateGroup", "GroupName", "{name}", "Path", longPath),
	"CreateOpenIDConnectProvider": identity("CreateOpenIDConnectProvider", append(append([]string{"Url", "https://example.com/" + strings.Repeat("u", 230)},
		strs("ThumbprintList", strings.Repeat("a", 40), strings.Repeat("b", 40))...), tags("Tags", 50)...)...),
	"CreatePolicy":                  manyTags("CreatePolicy", "PolicyName", "{name}", "PolicyDocument", spacious, "Description", strings.Repeat("d", 1000)),
	"CreatePolicyVersion":           identity("CreatePolicyVersion", "PolicyArn", "{managed}", "PolicyDocument", spacious),
	"CreateRole":                    manyTags("CreateRole", "RoleName", "{name}", "Path", longPath, "AssumeRolePolicyDocument", trusting, "Description", strings.Repeat("d", 1000)),
	"CreateUser":                    manyTags("CreateUser", "UserName", "{name}", "Path", longPath, "PermissionsBoundary", "{managed}"),
	"DeleteAccessKey":               {body: func(l *heavyLab) string { return l.accessKey("DeleteAccessKey") }},
	"DeleteGroup":                   identity("DeleteGroup", "GroupName", "{group}"),
	"DeleteGroupPolicy":             with(identity("DeleteGroupPolicy", "GroupName", "{group}", "PolicyName", "p"), first("PutGroupPolicy", "&PolicyDocument="+inline)),
	"DeleteOpenIDConnectProvider":   identity("DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}"),
	"DeletePolicy":                  identity("DeletePolicy", "PolicyArn", "{managed}"),
	"DeletePolicyVersion":           with(identity("DeletePolicyVersion", "PolicyArn", "{managed}", "VersionId", "v2"), first("CreatePolicyVersion", "&PolicyDocument="+inline)),
	"DeleteRole":                    identity("DeleteRole", "RoleName", "{role}"),
	"DeleteRolePermissionsBoundary": with(identity("DeleteRolePermissionsBoundary", "RoleName", "{role}"), first("PutRolePermissionsBoundary", "&PermissionsBoundary=arn:aws:iam::111122223333:policy/p0")),
	"DeleteRolePolicy":              with(identity("DeleteRolePolicy", "RoleName", "{role}", "PolicyName", "p"), first("PutRolePolicy", "&PolicyDocument="+inline)),
	"DeleteSigningCertificate":      {body: func(l *heavyLab) string { return l.certificate("DeleteSigningCertificate") }},

	"CreateServiceSpecificCredential": identity("CreateServiceSpecificCredential", "UserName", "{user}", "ServiceName", "vault"),
	"DeleteServiceSpecificCredential": {body: func(l *heavyLab) string {
		user := anew["{user}"](l)
		id := fromXML(l.iam("CreateServiceSpecificCredential", "UserName", user, "ServiceName", "vault"), "ServiceSpecificCredentialId")
		return form("2010-05-08", "DeleteServiceSpecificCredential", "UserName", user, "ServiceSpecificCredentialId", id)
	}},

	"DeleteUser":                    identity("DeleteUser", "UserName", "{user}"),
	"DeleteUserPermissionsBoundary": with(identity("DeleteUserPermissionsBoundary", "UserName", "{user}"), first("PutUserPermissionsBoundary", "&PermissionsBoundary=arn:aws:iam::111122223333:policy/p0")),
	"DeleteUserPolicy":              with(identity("DeleteUserPolicy", "UserName", "{user}", "PolicyName", "p"), first("PutUserPolicy", "&PolicyDocument="+inline)),
	"DetachGroupPolicy":             with(identity("DetachGroupPolicy", "GroupName", "{group}", "PolicyArn", "{managed}"), first("AttachGroupPolicy", "")),
	"DetachRolePolicy":              with(identity("DetachRolePolicy", "RoleName", "{role}", "PolicyArn", "{managed}"), first("AttachRolePolicy", "")),
	"DetachUserPolicy":              with(identity("DetachUserPolicy", "UserName", "{user}", "PolicyArn", "{managed}"), first("AttachUserPolicy", "")),

	"GetAccountAuthorizationDetails": identity("GetAccountAuthorizationDetails", "MaxItems", all),
	"GetAccountSummary":              identity("GetAccountSummary"),
	"GetGroup":                       identity("GetGroup", "GroupName", "g", "MaxItems", all),
	"GetGroupPolicy":                 identity("GetGroupPolicy", "GroupName", "g", "PolicyName", "p"),
	"GetOpenIDConnectProvider":       identity("GetOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}"),
	"GetPolicy":                      identity("GetPolicy", "PolicyArn", "{managed}"),
	"GetPolicyVersion":               identity("GetPolicyVersion", "PolicyArn", "{managed}", "VersionId", "v1"),
	"GetRole":                        identity("GetRole", "RoleName", "{role}"),
	"GetRolePolicy":                  identity("GetRolePolicy", "RoleName", "r00", "PolicyName", "p"),
	"GetUser":                        identity("GetUser", "UserName", "{user}"),
	"GetUserPolicy":                  identity("GetUserPolicy", "UserName", "heavy", "PolicyName", "p"),

	"ListAccessKeys":                identity("ListAccessKeys", "UserName", "heavy", "MaxItems", all),
	"ListAttachedGroupPolicies":     identity("ListAttachedGroupPolicies", "GroupName", "g", "MaxItems", all),
	"ListAttachedRolePolicies":      identity("ListAttachedRolePolicies", "RoleName", "r00", "MaxItems", all),
	"ListAttachedUserPolicies":      identity("ListAttachedUserPolicies", "UserName", "heavy", "MaxItems", all),
	"ListEntitiesForPolicy":         identity("ListEntitiesForPolicy", "PolicyArn", "{policy}", "MaxItems", all),
	"ListGroupPolicies":             identity("ListGroupPolicies", "GroupName", "g", "MaxItems", all),
	"ListGroups":                    identity("ListGroups", "MaxItems", all),
	"ListGroupsForUser":             identity("ListGroupsForUser", "UserName", "heavy", "MaxItems", all),
	"ListInstanceProfilesForRole":   identity("ListInstanceProfilesForRole", "RoleName", "r00", "MaxItems", all),
	"ListOpenIDConnectProviderTags": identity("ListOpenIDConnectProviderTags", "OpenIDConnectProviderArn", "{provider}", "MaxItems", all),
	"ListOpenIDConnectProviders":    identity("ListOpenIDConnectProviders"),
	"ListPolicies":                  identity("ListPolicies", "MaxItems", all),
	"ListPolicyTags":                identity("ListPolicyTags", "PolicyArn", "{managed}", "MaxItems", all),
	"ListPolicyVersions":            identity("ListPolicyVersions", "PolicyArn", "{managed}", "MaxItems", all),
	"ListRolePolicies":              identity("ListRolePolicies", "RoleName", "r00", "MaxItems", all),
	"ListRoleTags":                  identity("ListRoleTags", "RoleName", "r00", "MaxItems", all),
	"ListRoles":                     identity("ListRoles", "MaxItems", all),
	"ListUserPolicies":              identity("ListUserPolicies", "UserName", "heavy", "MaxItems", all),
	"ListUserTags":                  identity("ListUserTags", "UserName", "heavy", "MaxItems", all),
	"ListUsers":                     identity("ListUsers", "MaxItems", all),

	"CreateServiceLinkedRole": {body: func(l *heavyLab) string {
		return form("2010-05-08", "CreateServiceLinkedRole", "AWSServiceName", "autoscaling.amazonaws.com", "CustomSuffix", l.unique(30), "Description", strings.Repeat("d", 1000))
	}},
	"DeleteServiceLinkedRole": {body: func(l *heavyLab) string {
		role := l.iam("CreateServiceLinkedRole", "AWSServiceName", "autoscaling.amazonaws.com", "CustomSuffix", l.unique(30))
		return form("2010-05-08", "DeleteServiceLinkedRole", "RoleName", fromXML(role, "RoleName"))
	}},
	"GetServiceLinkedRoleDeletionStatus": identity("GetServiceLinkedRoleDeletionStatus", "DeletionTaskId",
		"task/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling/AROA"+strings.Repeat("A", 900)),

	"AddRoleToInstanceProfile": identity("AddRoleToInstanceProfile", "InstanceProfileName", "{profile}", "RoleName", "{role}"),
	"CreateInstanceProfile":    manyTags("CreateInstanceProfile", "InstanceProfileName", "{name}", "Path", longPath),
	"DeleteInstanceProfile":    identity("DeleteInstanceProfile", "InstanceProfileName", "{profile}"),
	"GetInstanceProfile":       identity("GetInstanceProfile", "InstanceProfileName", "{profile}"),
	"ListInstanceProfileTags":  identity("ListInstanceProfileTags", "InstanceProfileName", "{profile}"),
	"ListInstanceProfiles":     identity("ListInstanceProfiles", "MaxItems", all),
	"RemoveRoleFromInstanceProfile": with(identity("RemoveRoleFromInstanceProfile", "InstanceProfileName", "{profile}", "RoleName", "{role}"),
		first("AddRoleToInstanceProfile", "")),
	"TagInstanceProfile":   manyTags("TagInstanceProfile", "InstanceProfileName", "{profile}"),
	"UntagInstanceProfile": identity("UntagInstanceProfile", "InstanceProfileName", "{profile}", "TagKeys.member.1", "k"),

	// Of what nobody has here.
	"DeleteLoginProfile":             refusedAs("NoSuchEntity", identity("DeleteLoginProfile", "UserName", "{user}")),
	"GetAccessKeyLastUsed":           {body: func(l *heavyLab) string { return l.accessKey("GetAccessKeyLastUsed") }},
	"GetAccountPasswordPolicy":       refusedAs("NoSuchEntity", identity("GetAccountPasswordPolicy")),
	"GetLoginProfile":                refusedAs("NoSuchEntity", identity("GetLoginProfile", "UserName", "{user}")),
	"ListAccountAliases":             identity("ListAccountAliases", "MaxItems", all),
	"ListMFADevices":                 identity("ListMFADevices", "UserName", "heavy", "MaxItems", all),
	"ListSSHPublicKeys":              identity("ListSSHPublicKeys", "UserName", "heavy", "MaxItems", all),
	"ListServiceSpecificCredentials": identity("ListServiceSpecificCredentials", "UserName", "heavy", "MaxItems", all),
	"ListSigningCertificates":        identity("ListSigningCertificates", "UserName", "heavy", "MaxItems", all),
	"ListVirtualMFADevices":          identity("ListVirtualMFADevices", "MaxItems", all),

	"PutGroupPolicy":               identity("PutGroupPolicy", "GroupName", "{group}", "PolicyName", "p", "PolicyDocument", inline),
	"PutOpenIDConnectProviderKeys": identity("PutOpenIDConnectProviderKeys", "OpenIDConnectProviderArn", "{provider}", "KeySet", keySet()),
	"PutRolePermissionsBoundary":   identity("PutRolePermissionsBoundary", "RoleName", "{role}", "PermissionsBoundary", "{managed}"),
	"PutRolePolicy":                identity("PutRolePolicy", "RoleName", "{role}", "PolicyName", "p", "PolicyDocument", dense),
	"PutUserPermissionsBoundary":   identity("PutUserPermissionsBoundary", "UserName", "{user}", "PermissionsBoundary", "{managed}"),
	"PutUserPolicy":                identity("PutUserPolicy", "UserName", "{user}", "PolicyName", "p", "PolicyDocument", inline+strings.Repeat(" ", 90_000)),
	"RemoveClientIDFromOpenIDConnectProvider": with(identity("RemoveClientIDFromOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}", "ClientID", "c"),
		first("AddClientIDToOpenIDConnectProvider", "")),
	"RemoveUserFromGroup":                   with(identity("RemoveUserFromGroup", "GroupName", "{group}", "UserName", "{user}"), first("AddUserToGroup", "")),
	"SetDefaultPolicyVersion":               identity("SetDefaultPolicyVersion", "PolicyArn", "{managed}", "VersionId", "v1"),
	"SimulateCustomPolicy":                  largestSimulation("SimulateCustomPolicy"),
	"SimulatePrincipalPolicy":               largestSimulation("SimulatePrincipalPolicy", "PolicySourceArn", "arn:aws:iam::111122223333:user/heavy"),
	"TagOpenIDConnectProvider":              manyTags("TagOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}"),
	"TagPolicy":                             manyTags("TagPolicy", "PolicyArn", "{managed}"),
	"TagRole":                               manyTags("TagRole", "RoleName", "{role}"),
	"TagUser":                               manyTags("TagUser", "UserName", "{user}"),
	"UntagOpenIDConnectProvider":            noTags("UntagOpenIDConnectProvider", "OpenIDConnectProviderArn", "{provider}"),
	"UntagPolicy":                           noTags("UntagPolicy", "PolicyArn", "{managed}"),
	"UntagRole":                             noTags("UntagRole", "RoleName", "{role}"),
	"UntagUser":                             noTags("UntagUser", "UserName", "{user}"),
	"UpdateAccessKey":                       {body: func(l *heavyLab) string { return l.accessKey("UpdateAccessKey") + "&Status=Inactive" }},
	"UpdateAssumeRolePolicy":                identity("UpdateAssumeRolePolicy", "RoleName", "{role}", "PolicyDocument", trusting),
	"UpdateGroup":                           identity("UpdateGroup", "GroupName", "{group}", "NewGroupName", "{name}", "NewPath", longPath),
	"UpdateOpenIDConnectProviderThumbprint": identity("UpdateOpenIDConnectProviderThumbprint", "OpenIDConnectProviderArn", "{provider}", "ThumbprintList.member.1", strings.Repeat("c", 40)),
	"UpdateRole":                            identity("UpdateRole", "RoleName", "{role}", "Description", strings.Repeat("d", 1000)),
	"UpdateRoleDescription":                 identity("UpdateRoleDescription", "RoleName", "{role}", "Description", strings.Repeat("d", 1000)),
	"UpdateSigningCertificate":              {body: func(l *heavyLab) string { return l.certificate("UpdateSigningCertificate") + "&Status=Inactive" }},
	"UploadSigningCertificate":              identity("UploadSigningCertificate", "UserName", "{user}", "CertificateBody", longCertificate()),
	"UpdateUser":                            identity("UpdateUser", "UserName", "{user}", "NewUserName", "{name}", "NewPath", longPath),
}

// refusedAs is an input that a service which does all of the work still refuses.
func refusedAs(code string, in heavy) heavy {
	in.refused = code
	return in
}

// accessKey is an input about a new access key of a new user.
func (l *heavyLab) accessKey(action string) string {
	user := anew["{user}"](l)
	id := fromXML(l.iam("CreateAccessKey", "UserName", user), "AccessKeyId")
	return form("2010-05-08", action, "UserName", user, "AccessKeyId", id)
}

// certificate is an input about a new certificate of a new user.
func (l *heavyLab) certificate(action string) string {
	user := anew["{user}"](l)
	id := fromXML(l.iam("UploadSigningCertificate", "UserName", user, "CertificateBody", longCertificate()), "CertificateId")
	return form("2010-05-08", action, "UserName", user, "CertificateId", id)
}

// longCertificate is nearly as long as one may be.
func longCertificate() string {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, _ := clientcert.SelfSigned(key, strings.Repeat("n", 5500), time.Now().Add(24*time.Hour)) // the upload shows a failure
	body, _ := clientcert.Body(der, nil, "")
	return body
}

// keySet is a key set with as many keys as it may have.
func keySet() string {
	var keys []string
	for i := range 20 {
		keys = append(keys, fmt.Sprintf(`{"kty":"EC","crv":"P-256","use":"sig","kid":"%d","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU","y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}`, i))
	}
	return `{"keys":[` + strings.Join(keys, ",") + `]}`
}

var heavySTS = map[string]heavy{
	"AssumeRole": {body: func(l *heavyLab) string {
		values := append([]string{
			"RoleArn", "arn:aws:iam::111122223333:role/r00", "RoleSessionName", strings.Repeat("s", 64), "SourceIdentity", strings.Repeat("i", 64),
			"Policy", inline + strings.Repeat(" ", 1000),
		}, strs("TransitiveTagKeys", "k0", "k1")...)
		return form("2011-06-15", "AssumeRole", append(values, "Tags.member.1.Key", "k0", "Tags.member.1.Value", strings.Repeat("v", 256), "Tags.member.2.Key", "k1", "Tags.member.2.Value", "v")...)
	}},
	"AssumeRoleWithWebIdentity": {body: func(*heavyLab) string {
		return form("2011-06-15", "AssumeRoleWithWebIdentity", "RoleArn", "arn:aws:iam::111122223333:role/r00", "RoleSessionName", "s1",
			"WebIdentityToken", strings.Repeat("t", 20_000), "Policy", spacious)
	}, refused: "InvalidIdentityToken"},
	"GetAccessKeyInfo": {body: func(l *heavyLab) string {
		return form("2011-06-15", "GetAccessKeyInfo", "AccessKeyId", l.user.AccessKeyID)
	}},
	"GetCallerIdentity": {body: func(*heavyLab) string { return form("2011-06-15", "GetCallerIdentity") }},
	"GetFederationToken": {body: func(*heavyLab) string {
		return form("2011-06-15", "GetFederationToken", "Name", strings.Repeat("n", 32), "Policy", inline+strings.Repeat(" ", 1000), "DurationSeconds", "129600")
	}},
	"GetSessionToken": {body: func(*heavyLab) string { return form("2011-06-15", "GetSessionToken", "DurationSeconds", "129600") }},
}
