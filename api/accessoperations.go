package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// accessOperations say who may use a key: its policy and its grants.
func accessOperations() []*Operation {
	return []*Operation{
		repeatable(define(Row{
			Name: "CreateGrant", Class: Write, CrossAccount: true,
			Effects: effect.GrantsRights, Lead: effect.ByGrant,
			States: keystate.Grantable, Rate: 50, Conditions: "OfContext OfKey OfNewGrant",
			Errors: also(
				ofKey, fault.DisabledException, fault.InvalidGrantTokenException, fault.LimitExceededException,
				fault.DryRunOperationException,
			),
			Request:  []string{"KeyId", "GranteePrincipal", "RetiringPrincipal", "Operations", "Constraints", "Name", "DryRun", "GranteeServicePrincipal", "RetiringServicePrincipal"},
			Response: RespondOutputAndKey, Output: []string{"GrantId"},
			Differs: "A grant with a `SourceArn` allows nothing to calls that do not say for which resource they are made; AWS tests only those of services. The keys of encryption contexts in constraints are case-sensitive, and have at most 2,048 characters. The stricter reading is the safe one.",
		}, service.CreateGrant), service.CreateGrantAgain),
		define(Row{
			Name: "GetKeyPolicy", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Always, Rate: 1000, Conditions: "OfKey PolicyName",
			Errors:  ofKey,
			Request: []string{"KeyId", "PolicyName"},
			Differs: "The document comes back byte for byte as it was put, and not rendered again, but for users and roles that were renamed or deleted: tools compare texts.",
		}, service.GetKeyPolicy),
		define(Row{
			Name: "ListGrants", Class: Read, CrossAccount: true,
			Effects: effect.ReadsMetadata,
			States:  keystate.Always, Rate: 100, Conditions: "OfKey GrantIsForAWSResource",
			Errors:  also(ofKey, fault.InvalidMarkerException, fault.InvalidGrantIdException),
			Request: []string{"Limit", "Marker", "KeyId", "GrantId", "GranteePrincipal", "GranteeServicePrincipal"},
			Differs: "The order is not that of creation, but stays as it is: no page costs more for the other grants on the key.",
		}, service.ListGrants),
		define(Row{
			Name: "ListKeyPolicies", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Always, Rate: 100, Conditions: "OfKey",
			Errors:  ofKey,
			Request: []string{"KeyId", "Limit", "Marker"},
		}, service.ListKeyPolicies),
		define(Row{
			Name: "ListRetirableGrants", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Keyless, Rate: 100,
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.InvalidMarkerException, fault.InvalidArnException, fault.NotFoundException,
				fault.KMSInternalException,
			},
			Request: []string{"Limit", "Marker", "RetiringPrincipal", "RetiringServicePrincipal"},
		}, service.ListRetirableGrants),
		define(Row{
			Name: "PutKeyPolicy", Class: Write, Effects: effect.ChangesRights, Lead: effect.ByKeyPolicy,
			States: keystate.Always, Rate: 15, Quota: QuotaOfChanges, Conditions: "OfKey BypassPolicyLockoutSafetyCheck PolicyName",
			Errors:  also(ofKey, fault.MalformedPolicyDocumentException, fault.UnsupportedOperationException, fault.LimitExceededException),
			Request: []string{"KeyId", "PolicyName", "Policy", "BypassPolicyLockoutSafetyCheck"},
		}, service.PutKeyPolicy),
		define(Row{
			Name: "RetireGrant", Class: Write, CrossAccount: true,
			Effects: effect.RevokesRights,
			States:  keystate.Always, Rate: 30, IdentityOnly: true,
			Conditions: "OfContext ResourceAliases ResourceTag GrantConstraintType OfCaller",
			Errors:     also(ofKey, fault.InvalidGrantTokenException, fault.InvalidGrantIdException, fault.DryRunOperationException),
		}, service.RetireGrant),
		define(Row{
			Name: "RevokeGrant", Class: Write, CrossAccount: true,
			Effects: effect.RevokesRights,
			States:  keystate.Always, Rate: 30, Conditions: "OfKey GrantIsForAWSResource",
			Errors:  also(ofKey, fault.InvalidGrantIdException, fault.DryRunOperationException),
			Request: []string{"KeyId", "GrantId", "DryRun"},
		}, service.RevokeGrant),
	}
}
