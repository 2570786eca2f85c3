package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// materialOperations rotate, import and delete key material.
func materialOperations() []*Operation {
	return []*Operation{
		repeatable(define(Row{
			Name: "DeleteImportedKeyMaterial", Class: Write, Effects: effect.Destroys,
			States: keystate.MaterialDeletable, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:   also(ofKey, fault.UnsupportedOperationException),
			Request:  []string{"KeyId", "KeyMaterialId"},
			Response: RespondOutput, Output: []string{"KeyId", "KeyMaterialId"},
		}, service.DeleteImportedKeyMaterial), service.DeleteImportedKeyMaterialAgain),
		define(Row{
			Name: "DisableKeyRotation", Class: Write, Effects: effect.Changes,
			States: keystate.RotationStops, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:  ofRotation,
			Request: []string{"KeyId"},
		}, service.DisableKeyRotation),
		define(Row{
			Name: "EnableKeyRotation", Class: Write, Effects: effect.Changes,
			States: keystate.RotatesAutomatically, Rate: 15, Quota: QuotaOfChanges, Conditions: "OfKey RotationPeriodInDays",
			Errors:   ofRotation,
			Request:  []string{"KeyId", "RotationPeriodInDays"},
			Response: RespondKeyARN,
		}, service.EnableKeyRotation),
		define(Row{
			Name: "GetKeyRotationStatus", Class: Read, CrossAccount: true,
			Effects: effect.ReadsMetadata,
			States:  keystate.RotationKnown, Rate: 1000, Conditions: "OfKey",
			Errors:  also(ofKey, fault.UnsupportedOperationException),
			Request: []string{"KeyId"},
		}, service.GetKeyRotationStatus),
		define(Row{
			Name: "GetParametersForImport", Class: Crypto, Effects: effect.ReadsMetadata,
			States: keystate.AwaitsImport, Rate: 0.25, Conditions: "OfKey WrappingAlgorithm WrappingKeySpec",
			Errors:  also(ofKey, fault.UnsupportedOperationException),
			Request: []string{"KeyId", "WrappingAlgorithm", "WrappingKeySpec"},
		}, service.GetParametersForImport),
		repeatable(define(Row{
			Name: "ImportKeyMaterial", Class: Write, Effects: effect.AddsMaterial, Lead: effect.NotAnalyzed,
			States: keystate.Importable, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey ExpirationModel ValidTo",
			Errors: also(
				ofKey, fault.UnsupportedOperationException, fault.InvalidCiphertextException, fault.IncorrectKeyMaterialException,
				fault.ExpiredImportTokenException, fault.InvalidImportTokenException,
			),
			Request:  []string{"KeyId", "ValidTo", "ExpirationModel", "ImportType", "KeyMaterialDescription", "KeyMaterialId"},
			Response: RespondOutput, Output: []string{"KeyId", "KeyMaterialId"},
			Differs: "`KeyMaterialId` is a one-way function of the material and the key, so that the same material is recognized again.",
		}, service.ImportKeyMaterial), service.ImportKeyMaterialAgain),
		define(Row{
			Name: "ListKeyRotations", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.RotationsListed, Rate: 100, Conditions: "OfKey",
			Errors: []fault.Code{
				fault.NotFoundException, fault.InvalidArnException, fault.InvalidMarkerException, fault.KMSInternalException,
				fault.KMSInvalidStateException, fault.UnsupportedOperationException,
			},
			Request: []string{"KeyId", "IncludeKeyMaterial", "Limit", "Marker"},
		}, service.ListKeyRotations),
		repeatable(define(Row{
			Name: "RotateKeyOnDemand", Class: Write, Effects: effect.AddsMaterial,
			States: keystate.RotatesOnDemand, Rate: 5, Quota: QuotaOfChanges, Conditions: "OfKey",
			Errors:   also(ofRotation, fault.LimitExceededException, fault.ConflictException),
			Request:  []string{"KeyId"},
			Response: RespondKeyARN,
			Differs:  "The new material is current when the call is answered, and `OnDemandRotationStartDate` never appears, unless the key has replicas.",
		}, service.RotateKeyOnDemand), service.KeyOutputAgain),
	}
}
