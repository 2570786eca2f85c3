package api

import (
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/shape"
)

// attestedHere is the manual's note on operations that answer enclaves.
const attestedHere = "`Recipient` takes [attestation documents](../guides/enclaves.md) of the CAs that the operator trusts; without any it is refused with ValidationException."

// cryptoOperations use keys.
func cryptoOperations() []*Operation {
	return []*Operation{
		define(Row{
			Name: "Decapsulate", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageEncapsulate, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey RequestAlias",
			Errors:  also(ofUse, fault.InvalidCiphertextException),
			Request: []string{"KeyId", "EncapsulationAlgorithm", "DryRun"},
		}, service.Decapsulate),
		define(Row{
			Name: "Decrypt", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageEncryptDecrypt, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfData OfAttestation",
			Errors:  also(ofUse, fault.InvalidCiphertextException, fault.IncorrectKeyException),
			Request: []string{"EncryptionContext", "KeyId", "EncryptionAlgorithm", "DryRun", "DryRunModifiers"},
			Differs: attestedHere,
		}, service.Decrypt),
		define(Row{
			Name: "DeriveSharedSecret", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageKeyAgreement, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey OfAttestation KeyAgreementAlgorithm RequestAlias",
			Errors:  ofUse,
			Request: []string{"KeyId", "KeyAgreementAlgorithm", "DryRun"},
			Differs: attestedHere,
		}, service.DeriveSharedSecret),
		define(Row{
			Name: "Encapsulate", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageEncapsulate, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey RequestAlias",
			Errors:  ofUse,
			Request: []string{"KeyId", "EncapsulationAlgorithm", "DryRun"},
		}, service.Encapsulate),
		define(Row{
			Name: "Encrypt", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageEncryptDecrypt, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfData",
			Errors:  ofUse,
			Request: []string{"KeyId", "EncryptionContext", "EncryptionAlgorithm", "DryRun"},
		}, service.Encrypt),
		define(Row{
			Name: "GenerateDataKey", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageEncryptDecrypt, Kind: keyspec.Symmetric, States: keystate.UsableForDataKeys, Quota: QuotaOfKeys, Conditions: "OfData OfAttestation",
			Errors:  ofUse,
			Request: []string{"KeyId", "EncryptionContext", "NumberOfBytes", "KeySpec", "DryRun"},
			Differs: attestedHere,
		}, service.GenerateDataKey),
		define(Row{
			Name: "GenerateDataKeyPair", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey | effect.ReleasesPlaintext,
			Usage:   shape.KeyUsageEncryptDecrypt, Kind: keyspec.Symmetric, States: keystate.UsableForDataKeyPairs, Quota: QuotaOfPair, Conditions: "OfData OfAttestation DataKeyPairSpec",
			Errors:  also(ofUse, fault.UnsupportedOperationException),
			Request: []string{"EncryptionContext", "KeyId", "KeyPairSpec", "DryRun"},
			Differs: attestedHere,
		}, service.GenerateDataKeyPair),
		define(Row{
			Name: "GenerateDataKeyPairWithoutPlaintext", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageEncryptDecrypt, Kind: keyspec.Symmetric, States: keystate.UsableForDataKeyPairs, Quota: QuotaOfPair, Conditions: "OfData DataKeyPairSpec",
			Errors:  also(ofUse, fault.UnsupportedOperationException),
			Request: []string{"EncryptionContext", "KeyId", "KeyPairSpec", "DryRun"},
		}, service.GenerateDataKeyPairWithoutPlaintext),
		define(Row{
			Name: "GenerateDataKeyWithoutPlaintext", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageEncryptDecrypt, Kind: keyspec.Symmetric, States: keystate.UsableForDataKeys, Quota: QuotaOfKeys, Conditions: "OfData",
			Errors:  ofUse,
			Request: []string{"KeyId", "EncryptionContext", "KeySpec", "NumberOfBytes", "DryRun"},
		}, service.GenerateDataKeyWithoutPlaintext),
		define(Row{
			Name: "GenerateMac", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageGenerateVerifyMac, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey MacAlgorithm RequestAlias",
			Errors: []fault.Code{
				fault.NotFoundException, fault.DisabledException, fault.KeyUnavailableException, fault.InvalidKeyUsageException,
				fault.InvalidGrantTokenException, fault.KMSInternalException, fault.KMSInvalidStateException,
				fault.DryRunOperationException,
			},
			Request: []string{"KeyId", "MacAlgorithm", "DryRun"},
		}, service.GenerateMac),
		define(Row{
			Name: "GenerateRandom", Class: Crypto, Effects: effect.UsesKey,
			States: keystate.Keyless, Quota: QuotaOfSymmetric, Conditions: "OfAttestation",
			Errors: []fault.Code{
				fault.DependencyTimeoutException, fault.KMSInternalException, fault.UnsupportedOperationException,
				fault.CustomKeyStoreNotFoundException, fault.CustomKeyStoreInvalidStateException,
			},
			Differs: attestedHere,
		}, service.GenerateRandom),
		define(Row{
			Name: "GetPublicKey", Class: Read, Aliases: true, CrossAccount: true,
			Effects: effect.ReadsMetadata,
			Kind:    keyspec.Asymmetric, States: keystate.PublicKeyKnown, Rate: 2000, Conditions: "OfKey RequestAlias",
			Errors:  also(ofKey, fault.DisabledException, fault.UnsupportedOperationException, fault.KeyUnavailableException, fault.InvalidGrantTokenException, fault.InvalidKeyUsageException),
			Request: []string{"KeyId"},
		}, service.GetPublicKey),
		define(Row{
			Name: "ReEncrypt", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey, Lead: effect.ByReEncryption,
			Usage: shape.KeyUsageEncryptDecrypt, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfData ReEncryptOnSameKey",
			Permissions: []string{"ReEncryptFrom", "ReEncryptTo"},
			Errors:      also(ofUse, fault.InvalidCiphertextException, fault.IncorrectKeyException),
			Request: []string{
				"SourceEncryptionContext", "SourceKeyId", "DestinationKeyId", "DestinationEncryptionContext",
				"SourceEncryptionAlgorithm", "DestinationEncryptionAlgorithm", "DryRun", "DryRunModifiers",
			},
		}, service.ReEncrypt),
		define(Row{
			Name: "Sign", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageSignVerify, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey OfSigning",
			Errors:  ofUse,
			Request: []string{"KeyId", "MessageType", "SigningAlgorithm", "DryRun"},
		}, service.Sign),
		define(Row{
			Name: "Verify", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageSignVerify, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey OfSigning",
			Errors:  also(ofUse, fault.KMSInvalidSignatureException),
			Request: []string{"KeyId", "MessageType", "SigningAlgorithm", "DryRun"},
		}, service.Verify),
		define(Row{
			Name: "VerifyMac", Class: Crypto, Aliases: true, CrossAccount: true,
			Effects: effect.UsesKey,
			Usage:   shape.KeyUsageGenerateVerifyMac, States: keystate.Usable, Quota: QuotaOfKeys, Conditions: "OfKey MacAlgorithm RequestAlias",
			Errors: []fault.Code{
				fault.NotFoundException, fault.DisabledException, fault.KeyUnavailableException, fault.InvalidKeyUsageException,
				fault.InvalidGrantTokenException, fault.KMSInternalException, fault.KMSInvalidMacException,
				fault.KMSInvalidStateException, fault.DryRunOperationException,
			},
			Request: []string{"KeyId", "MacAlgorithm", "DryRun"},
		}, service.VerifyMac),
	}
}
