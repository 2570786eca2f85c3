package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keystate"
)

// transitOperations move transit keys from Vault. Their inputs name the permissions: those of
// CreateKey and ImportKeyMaterial, and MoveTransitKey, which kms:Import* does not match.
func transitOperations() []*Operation {
	errs := also(ofKey, fault.UnsupportedOperationException, fault.AlreadyExistsException, fault.DisabledException,
		fault.KeyUnavailableException, fault.LimitExceededException, fault.TagException, fault.InvalidAliasNameException,
		fault.InvalidKeyUsageException, fault.IncorrectKeyMaterialException, fault.InvalidCiphertextException,
		fault.ExpiredImportTokenException, fault.InvalidImportTokenException)
	request := []string{"AliasName", "KeySpec", "Cipher", "Derived", "Tags", "VersionNumber"}
	return []*Operation{
		define(Row{
			Name: "CheckTransitKey", Class: Read, Effects: effect.ReadsMetadata,
			States: keystate.NotPendingDeletion, Errors: errs, Request: request,
		}, service.CheckTransitKey),
		define(Row{
			Name: "GetParametersForTransitImport", Class: Crypto, Effects: effect.ReadsMetadata,
			States: keystate.Keyless, Errors: errs,
		}, service.GetParametersForTransitImport),
		define(Row{
			Name: "ImportTransitVersion", Class: Write, Effects: effect.AddsMaterial,
			Permissions: []string{"MoveTransitKey"}, Conditions: "OfKey",
			States: keystate.NotPendingDeletion, Errors: errs, Request: request,
		}, service.ImportTransitVersion),
	}
}
