package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/policy"
)

// keyOperations make, describe, name, switch and delete keys.
func keyOperations() []*Operation {
	return []*Operation{
		repeatable(define(Row{
			Name: "CancelKeyDeletion", Class: Write, Effects: effect.Rescues,
			States: keystate.PendingDeletion, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:   ofKey,
			Request:  []string{"KeyId"},
			Response: RespondKeyARN,
		}, service.CancelKeyDeletion), service.KeyOutputAgain),
		define(Row{
			Name: "CreateAlias", Class: Write, Effects: effect.GrantsRights, Lead: effect.ByAliases,
			States: keystate.NotPendingDeletion, Rate: 5, Conditions: "OfKey", Further: ofAlias,
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.AlreadyExistsException, fault.NotFoundException, fault.InvalidAliasNameException,
				fault.KMSInternalException, fault.LimitExceededException, fault.KMSInvalidStateException,
			},
			Request:  []string{"AliasName", "TargetKeyId"},
			Response: RespondKeyARN,
		}, service.CreateAlias),
		repeatable(define(Row{
			Name: "CreateKey", Class: Write, Effects: effect.AddsMaterial,
			States: keystate.Keyless, Rate: 5, Conditions: "OfTags OfNewKey",
			Errors: []fault.Code{
				fault.MalformedPolicyDocumentException, fault.DependencyTimeoutException, fault.InvalidArnException,
				fault.UnsupportedOperationException, fault.KMSInternalException, fault.LimitExceededException, fault.TagException,
				fault.CustomKeyStoreNotFoundException, fault.CustomKeyStoreInvalidStateException,
				fault.CloudHsmClusterInvalidConfigurationException, fault.XksKeyInvalidConfigurationException,
				fault.XksKeyAlreadyInUseException, fault.XksKeyNotFoundException,
			},
			Request: []string{
				"Policy", "Description", "KeyUsage", "CustomerMasterKeySpec", "KeySpec", "Origin", "CustomKeyStoreId",
				"BypassPolicyLockoutSafetyCheck", "Tags", "MultiRegion", "XksKeyId",
			},
			Response: RespondOutput, Output: []string{"KeyMetadata"},
			Differs: "A retry of the same SDK call gets the first answer, and no second key: the SDK's invocation id tells a retry.",
		}, service.CreateKey), service.CreateKeyAgain),
		define(Row{
			Name: "DeleteAlias", Class: Write, Effects: effect.ChangesRights, Lead: effect.ByAliases,
			States: keystate.Always, Rate: 15, Conditions: "OfKey", Further: ofAlias,
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.NotFoundException, fault.KMSInternalException, fault.KMSInvalidStateException,
			},
			Request:  []string{"AliasName"},
			Response: RespondKeyARN,
		}, service.DeleteAlias),
		define(Row{
			Name: "DescribeKey", Class: Read, Aliases: true, CrossAccount: true,
			Effects: effect.ReadsMetadata,
			States:  keystate.Always, Rate: 2000, Conditions: "OfKey RequestAlias",
			Errors: []fault.Code{
				fault.NotFoundException, fault.InvalidArnException, fault.DependencyTimeoutException, fault.KMSInternalException,
			},
			Request: []string{"KeyId"},
		}, service.DescribeKey),
		define(Row{
			Name: "DisableKey", Class: Write, Effects: effect.RevokesRights,
			States: keystate.Switchable, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey TrailingDaysWithoutKeyUsage",
			Errors:   ofKey,
			Request:  []string{"KeyId"},
			Response: RespondKeyARN,
		}, service.DisableKey),
		define(Row{
			Name: "EnableKey", Class: Write, Effects: effect.GrantsRights, Lead: effect.Nowhere,
			States: keystate.Switchable, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:   also(ofKey, fault.LimitExceededException),
			Request:  []string{"KeyId"},
			Response: RespondKeyARN,
		}, service.EnableKey),
		define(Row{
			Name: "GetKeyLastUsage", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Always, Rate: 100, Conditions: "OfKey",
			Errors: []fault.Code{
				fault.NotFoundException, fault.InvalidArnException, fault.DependencyTimeoutException, fault.KMSInternalException,
			},
			Request: []string{"KeyId"},
		}, service.GetKeyLastUsage),
		define(Row{
			Name: "ListAliases", Class: Read,
			Effects: effect.ReadsMetadata,
			States:  keystate.Always, Rate: 500,
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.InvalidMarkerException, fault.KMSInternalException, fault.InvalidArnException,
				fault.NotFoundException,
			},
			Request: []string{"KeyId", "Limit", "Marker"},
		}, service.ListAliases),
		define(Row{
			Name: "ListKeys", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Keyless, Rate: 500,
			Errors:  []fault.Code{fault.DependencyTimeoutException, fault.KMSInternalException, fault.InvalidMarkerException},
			Request: []string{"Limit", "Marker", "ResourceOwners"},
			Differs: "`OTHER_ACCOUNTS_VIA_RAM` lists none: accounts share keys by policies and grants here.",
		}, service.ListKeys),
		define(Row{
			Name: "ListResourceTags", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.Always, Rate: 2000, Conditions: "OfKey",
			Errors: []fault.Code{
				fault.KMSInternalException, fault.NotFoundException, fault.InvalidArnException, fault.InvalidMarkerException,
			},
			Request: []string{"KeyId", "Limit", "Marker"},
		}, service.ListResourceTags),
		repeatable(define(Row{
			Name: "ReplicateKey", Class: Write, Effects: effect.Exports | effect.GrantsRights, Lead: effect.NotAnalyzed,
			States: keystate.Replicable, Rate: 5, Conditions: "OfKey ReplicaRegion",
			// The region needs this permission, not the client: its role for multi-Region keys brings changes to the replicas.
			Further: []Permission{{Name: "SynchronizeMultiRegionKey", Resource: policy.ResourceKey, Conditions: "OfReplica"}},
			Errors: []fault.Code{
				fault.AlreadyExistsException, fault.DisabledException, fault.InvalidArnException, fault.KMSInvalidStateException,
				fault.KMSInternalException, fault.LimitExceededException, fault.MalformedPolicyDocumentException,
				fault.NotFoundException, fault.TagException, fault.UnsupportedOperationException,
			},
			Request:  []string{"KeyId", "ReplicaRegion", "Policy", "BypassPolicyLockoutSafetyCheck", "Description", "Tags"},
			Response: RespondOutput, Output: []string{"ReplicaKeyMetadata", "ReplicaPolicy", "ReplicaTags"},
		}, service.ReplicateKey), service.ReplicateKeyAgain),
		repeatable(define(Row{
			Name: "ScheduleKeyDeletion", Class: Write, Effects: effect.Destroys,
			States: keystate.Deletable, Rate: 15, Quota: QuotaOfChanges, Conditions: "OfKey ScheduleKeyDeletionPendingWindowInDays TrailingDaysWithoutKeyUsage",
			Errors:   ofKey,
			Request:  []string{"KeyId", "PendingWindowInDays"},
			Response: RespondOutput, Output: []string{"KeyId", "DeletionDate", "KeyState", "PendingWindowInDays"},
			Differs: "The key is deleted within seconds of the end of the waiting period, never early; AWS takes up to 24 hours.",
		}, service.ScheduleKeyDeletion), service.ScheduleKeyDeletionAgain),
		define(Row{
			Name: "TagResource", Class: Write, Effects: effect.ChangesRights, Lead: effect.ByKeyTags,
			States: keystate.NotPendingDeletion, Rate: 10, Quota: QuotaOfChanges, Conditions: "OfKey OfTags",
			Further: []Permission{{Resource: policy.ResourceNewKey, Conditions: "OfKey OfTags"}}, // of CreateKey with tags
			Errors: []fault.Code{
				fault.KMSInternalException, fault.NotFoundException, fault.InvalidArnException, fault.KMSInvalidStateException,
				fault.LimitExceededException, fault.TagException,
			},
			Request:  []string{"KeyId", "Tags"},
			Response: RespondKeyARN,
		}, service.TagResource),
		define(Row{
			Name: "UntagResource", Class: Write, Effects: effect.ChangesRights, Lead: effect.ByKeyTags,
			States: keystate.NotPendingDeletion, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey OfTags",
			Errors: []fault.Code{
				fault.KMSInternalException, fault.NotFoundException, fault.InvalidArnException, fault.KMSInvalidStateException,
				fault.TagException,
			},
			Request:  []string{"KeyId", "TagKeys"},
			Response: RespondKeyARN,
		}, service.UntagResource),
		define(Row{
			Name: "UpdateAlias", Class: Write, StateOfFirst: true,
			Effects: effect.ChangesRights, Lead: effect.ByAliases,
			States: keystate.NotPendingDeletion, Rate: 5, Conditions: "OfKey", Further: ofAlias,
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.NotFoundException, fault.KMSInternalException, fault.LimitExceededException,
				fault.KMSInvalidStateException,
			},
			Request:  []string{"AliasName", "TargetKeyId"},
			Response: RespondKeyARN,
		}, service.UpdateAlias),
		define(Row{
			Name: "UpdateKeyDescription", Class: Write, Effects: effect.Changes,
			States: keystate.NotPendingDeletion, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:  ofKey,
			Request: []string{"KeyId", "Description"},
		}, service.UpdateKeyDescription),
		define(Row{
			Name: "UpdatePrimaryRegion", Class: Write, Effects: effect.Changes,
			States: keystate.PrimaryMovable, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey PrimaryRegion",
			Errors: []fault.Code{
				fault.DisabledException, fault.InvalidArnException, fault.KMSInvalidStateException, fault.KMSInternalException,
				fault.NotFoundException, fault.UnsupportedOperationException,
			},
			Request:  []string{"KeyId", "PrimaryRegion"},
			Response: RespondKeyARN,
		}, service.UpdatePrimaryRegion),
	}
}
