package facts

import (
	"strings"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// Varies reports whether two calls of the same principal for the same permission and resource can have
// different values of a key. For all other keys [Conditions.Lookup] needs no request.
func (c *Conditions) Varies(k *policy.Key) bool {
	caller, action := c.Call.Caller, c.Target.Permission
	ofIAM := strings.HasPrefix(action, "iam:") || strings.HasPrefix(action, "sts:")
	if ofIAM && strings.HasPrefix(k.Name, "kms:") {
		return false
	}
	// A session brings its own name and tags, and may come from a provider.
	session := caller.Kind == region.PrincipalRoleSession || caller.Kind == region.PrincipalFederatedUser
	switch k.ID {
	case policy.KeyKeySpec, policy.KeyKeyUsage, policy.KeyKeyOrigin, policy.KeyMultiRegion, policy.KeyMultiRegionKeyType,
		policy.KeyResourceAliases, policy.KeyResourceTag, policy.KeyResourceAccount,
		policy.KeyCallerAccount, policy.KeyPrincipalAccount, policy.KeyPrincipalArn, policy.KeyPrincipalType, policy.KeyUsername,
		policy.KeyPrincipalIsAWSService, policy.KeyPrincipalServiceName, policy.KeyPrincipalServiceNamesList:
		return false
	case policy.KeyPrincipalOrgID, policy.KeyPrincipalOrgPaths, policy.KeyResourceOrgID, policy.KeyResourceOrgPaths,
		policy.KeySourceOrgID, policy.KeySourceOrgPaths, policy.KeyVpceOrgPaths, policy.KeyMultiFactorAuthAge:
		return false // no request has them
	case policy.KeyRequestedRegion:
		return ofIAM
	case policy.KeySourceArn, policy.KeySourceAccount:
		return caller.Kind == region.PrincipalService
	case policy.KeyViaService, policy.KeyViaAWSService, policy.KeyGrantIsForAWSResource, policy.KeyCalledVia, policy.KeyCalledViaFirst,
		policy.KeyCalledViaLast:
		return caller.Kind != region.PrincipalService
	case policy.KeyUserID, policy.KeyPrincipalTag, policy.KeyFederatedProvider:
		return session || caller.Kind == region.PrincipalWebIdentity
	case policy.KeyUnknown:
		own := strings.HasPrefix(k.Name, "aws:") || strings.HasPrefix(k.Name, "kms:") || strings.HasPrefix(k.Name, "iam:resourcetag/")
		return !own && (session || ofIAM)
	}
	return true
}
