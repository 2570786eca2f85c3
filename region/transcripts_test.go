package region_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

const day = 24 * time.Hour

// TestKeysTranscript: the life of keys, their aliases, tags and policies.
func TestKeysTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.call(`
		CreateKey {"Description":"orders","Tags":[{"TagKey":"team","TagValue":"blue"},{"TagKey":"cost","TagValue":"7"}]}
		CreateKey {"KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY"}
		CreateKey {"CustomerMasterKeySpec":"HMAC_256","KeyUsage":"GENERATE_VERIFY_MAC","MultiRegion":true}
		444455556666 CreateKey {"Origin":"EXTERNAL"}
		CreateKey {"CustomerMasterKeySpec":"HMAC_256","KeySpec":"HMAC_256","KeyUsage":"GENERATE_VERIFY_MAC"}
		CreateKey {"KeySpec":"HMAC_256"}
		CreateKey {"Tags":[{"TagKey":"a","TagValue":""},{"TagKey":"a","TagValue":""}]}
		CreateKey {"Tags":[{"TagKey":"AWS:a","TagValue":""}]}
		CreateKey {"Policy":"{}"}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE"}
		CreateKey {"XksKeyId":"a"}
		CreateKey {"CustomKeyStoreId":"cks-0123456789abcdef0"}
		CreateKey {"CustomKeyStoreId":"cks-0123456789abcdef0","Origin":"EXTERNAL_KEY_STORE"}
		CreateKey {"CustomKeyStoreId":"cks-0123456789abcdef0","Origin":"EXTERNAL_KEY_STORE","XksKeyId":"a"}
		DescribeKey {"KeyId":"id-1"}
		DescribeKey {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-2"}
		444455556666 DescribeKey {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-2"}
		444455556666 DescribeKey {"KeyId":"id-2"}
		ListKeys {"Limit":1000}

		# aliases
		CreateAlias {"AliasName":"alias/orders","TargetKeyId":"id-1"}
		CreateAlias {"AliasName":"alias/orders","TargetKeyId":"id-2"}
		CreateAlias {"AliasName":"alias/aws/orders","TargetKeyId":"id-2"}
		CreateAlias {"AliasName":"alias/signs","TargetKeyId":"arn:aws:kms:us-east-1:111122223333:key/id-2"}
		DescribeKey {"KeyId":"alias/orders"}
		DescribeKey {"KeyId":"alias/nothing"}
		UpdateAlias {"AliasName":"alias/orders","TargetKeyId":"id-2"}
		UpdateAlias {"AliasName":"alias/nothing","TargetKeyId":"id-2"}
		CreateKey {}
		UpdateAlias {"AliasName":"alias/orders","TargetKeyId":"id-6"}
		UpdateAlias {"AliasName":"alias/orders","TargetKeyId":"id-6"}
		UpdateAlias {"AliasName":"alias/orders","TargetKeyId":"11111111-2222-3333-4444-555555555555"}
		ListAliases {"KeyId":"id-6"}
		ListAliases {"KeyId":"id-1"}
		ListAliases {"KeyId":"11111111-2222-3333-4444-555555555555"}
		ListAliases {"Limit":3}
		ListAliases {"Limit":3,"Marker":"$NextMarker"}
		ListAliases {"Marker":"AAAA"}
		ListKeys {"Marker":"AAAA"}
		ListResourceTags {"KeyId":"id-1","Marker":"AAAA"}
		ListKeyRotations {"KeyId":"id-1","Marker":"AAAA"}
		DescribeCustomKeyStores {"Marker":"AAAA"}
		444455556666 ListRetirableGrants {"RetiringPrincipal":"arn:aws:iam::444455556666:root","Marker":"AAAA"}
		DeleteAlias {"AliasName":"alias/signs"}
		DeleteAlias {"AliasName":"alias/signs"}

		# tags
		TagResource {"KeyId":"id-1","Tags":[{"TagKey":"team","TagValue":"red"},{"TagKey":"zone","TagValue":"1"}]}
		TagResource {"KeyId":"id-1","Tags":[]}
		ListResourceTags {"KeyId":"id-1","Limit":2}
		ListResourceTags {"KeyId":"id-1"}
		UntagResource {"KeyId":"id-1","TagKeys":["cost","nothing"]}
		UntagResource {"KeyId":"id-1","TagKeys":["aws:a"]}
		UntagResource {"KeyId":"id-1","TagKeys":[]}
		ListResourceTags {"KeyId":"id-1"}

		# policies
		GetKeyPolicy {"KeyId":"id-1"}
		GetKeyPolicy {"KeyId":"id-1","PolicyName":"other"}
		PutKeyPolicy {"KeyId":"id-1","Policy":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::111122223333:root\"},\"Action\":\"kms:*\",\"Resource\":\"*\"}}"}
		PutKeyPolicy {"KeyId":"id-1","Policy":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::444455556666:root\"},\"Action\":\"kms:*\",\"Resource\":\"*\"}}"}
		PutKeyPolicy {"KeyId":"id-1","Policy":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::111122223333:user/nobody\"},\"Action\":\"kms:*\",\"Resource\":\"*\"}}"}
		PutKeyPolicy {"KeyId":"id-1","Policy":"{}","PolicyName":"AWS_RAM"}
		PutKeyPolicy {"KeyId":"id-1","Policy":"{}","PolicyName":"other"}
		GetKeyPolicy {"KeyId":"id-1"}
		ListKeyPolicies {"KeyId":"id-1"}
		ListKeyPolicies {"KeyId":"id-1","Marker":"x"}

		# states
		UpdateKeyDescription {"KeyId":"id-1","Description":"all orders"}
		DisableKey {"KeyId":"id-1"}
		Encrypt {"KeyId":"id-1","Plaintext":"aGVsbG8="}
		DescribeKey {"KeyId":"id-1"}
		EnableKey {"KeyId":"id-1"}
		ScheduleKeyDeletion {"KeyId":"id-1","PendingWindowInDays":6}
		ScheduleKeyDeletion {"KeyId":"id-1","PendingWindowInDays":7}
		ScheduleKeyDeletion {"KeyId":"id-1"}
		DescribeKey {"KeyId":"id-1"}
		EnableKey {"KeyId":"id-1"}
		CancelKeyDeletion {"KeyId":"id-1"}
		CancelKeyDeletion {"KeyId":"id-1"}
		DescribeKey {"KeyId":"id-1"}
		ScheduleKeyDeletion {"KeyId":"id-1"}
		Encrypt {"KeyId":"id-6","Plaintext":"aGVsbG8="}
		ScheduleKeyDeletion {"KeyId":"id-6","PendingWindowInDays":7}
	`)
	l.pass(8 * day)
	l.call(`
		Decrypt {"CiphertextBlob":"$CiphertextBlob"}
		444455556666 Decrypt {"CiphertextBlob":"$CiphertextBlob","KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-6"}
		DescribeKey {"KeyId":"id-6"}
		ListAliases {"Limit":100}
		ListKeys {}
	`)
	l.inSteps = true // the key, then its alias
	l.call(`DescribeKey {"KeyId":"alias/aws/s3"}`)
	l.hold("keys")
}

// TestCryptographyTranscript: what clients do with keys.
func TestCryptographyTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.call(`
		CreateKey {}
		CreateKey {}
		Encrypt {"KeyId":"id-1","Plaintext":"aGVsbG8=","EncryptionContext":{"tenant":"acme"}}
		Encrypt {"KeyId":"id-1","Plaintext":"aGVsbG8=","EncryptionAlgorithm":"RSAES_OAEP_SHA_256"}
		Encrypt {"KeyId":"id-1","Plaintext":"aGVsbG8=","DryRun":true}
		Decrypt {"CiphertextBlob":"$CiphertextBlob","EncryptionContext":{"tenant":"acme"}}
		Decrypt {"CiphertextBlob":"$CiphertextBlob","EncryptionContext":{"tenant":"acme"},"KeyId":"id-1"}
		Decrypt {"CiphertextBlob":"$CiphertextBlob","EncryptionContext":{"tenant":"acme"},"KeyId":"id-2"}
		Decrypt {"CiphertextBlob":"$CiphertextBlob","EncryptionContext":{"tenant":"acme"},"DryRun":true}
		Decrypt {"CiphertextBlob":"$CiphertextBlob"}
		444455556666 Decrypt {"CiphertextBlob":"$CiphertextBlob","EncryptionContext":{"tenant":"acme"}}
		Decrypt {"CiphertextBlob":"aGVsbG8="}
		Decrypt {}
		Decrypt {"KeyId":"id-1","DryRun":true}
		Decrypt {"DryRun":true}
		Decrypt {"CiphertextBlob":"aGVsbG8=","EncryptionAlgorithm":"RSAES_OAEP_SHA_256"}
		Decrypt {"CiphertextBlob":"aGVsbG8=","KeyId":"id-1","EncryptionAlgorithm":"RSAES_OAEP_SHA_256","EncryptionContext":{"a":"b"}}
		ReEncrypt {"CiphertextBlob":"$CiphertextBlob","SourceEncryptionContext":{"tenant":"acme"},"DestinationKeyId":"id-2","DestinationEncryptionContext":{"a":"b"}}
		ReEncrypt {"CiphertextBlob":"$CiphertextBlob","SourceEncryptionContext":{"tenant":"acme"},"DestinationKeyId":"id-1","SourceKeyId":"id-1"}
		ReEncrypt {"CiphertextBlob":"$CiphertextBlob","SourceEncryptionContext":{"tenant":"other"},"DestinationKeyId":"id-2"}
		ReEncrypt {"SourceKeyId":"id-1","DestinationKeyId":"id-2","DryRun":true}
		ReEncrypt {"DestinationKeyId":"id-2"}
		GenerateDataKey {"KeyId":"id-1","KeySpec":"AES_256","EncryptionContext":{"tenant":"acme"}}
		GenerateDataKey {"KeyId":"id-1","NumberOfBytes":24}
		GenerateDataKey {"KeyId":"id-1","NumberOfBytes":24,"KeySpec":"AES_128"}
		GenerateDataKey {"KeyId":"id-1"}
		GenerateDataKeyWithoutPlaintext {"KeyId":"id-1","KeySpec":"AES_128"}
		GenerateDataKeyPair {"KeyId":"id-1","KeyPairSpec":"ECC_NIST_P256"}
		GenerateDataKeyPair {"KeyId":"id-1","KeyPairSpec":"ECC_NIST_P521"}
		GenerateDataKeyPairWithoutPlaintext {"KeyId":"id-1","KeyPairSpec":"ECC_NIST_P384"}
		GenerateRandom {"NumberOfBytes":32}
		GenerateRandom {}
		GenerateRandom {"NumberOfBytes":32,"Recipient":{"KeyEncryptionAlgorithm":"RSAES_OAEP_SHA_256","AttestationDocument":"aGVsbG8="}}

		# RSA
		CreateKey {"KeySpec":"RSA_2048","KeyUsage":"ENCRYPT_DECRYPT"}
		GetPublicKey {"KeyId":"id-3"}
		Encrypt {"KeyId":"id-3","Plaintext":"aGVsbG8=","EncryptionAlgorithm":"RSAES_OAEP_SHA_256"}
		Decrypt {"KeyId":"id-3","CiphertextBlob":"$CiphertextBlob","EncryptionAlgorithm":"RSAES_OAEP_SHA_256"}
		Encrypt {"KeyId":"id-3","Plaintext":"aGVsbG8="}
		Encrypt {"KeyId":"id-3","Plaintext":"aGVsbG8=","EncryptionAlgorithm":"RSAES_OAEP_SHA_256","EncryptionContext":{"a":"b"}}
		Decrypt {"KeyId":"id-3","CiphertextBlob":"aGVsbG8=","EncryptionAlgorithm":"RSAES_OAEP_SHA_256"}
		GenerateDataKey {"KeyId":"id-3","KeySpec":"AES_256"}

		# signatures
		CreateKey {"KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY"}
		GetPublicKey {"KeyId":"id-4"}
		Sign {"KeyId":"id-4","Message":"aGVsbG8=","SigningAlgorithm":"ECDSA_SHA_256"}
		Verify {"KeyId":"id-4","Message":"aGVsbG8=","SigningAlgorithm":"ECDSA_SHA_256","Signature":"$Signature"}
		Verify {"KeyId":"id-4","Message":"aGVsbG9v","SigningAlgorithm":"ECDSA_SHA_256","Signature":"$Signature"}
		Verify {"KeyId":"id-4","Message":"aGVsbG8=","SigningAlgorithm":"ECDSA_SHA_384","Signature":"$Signature"}
		Sign {"KeyId":"id-4","Message":"aGVsbG8=","MessageType":"DIGEST","SigningAlgorithm":"ECDSA_SHA_256"}
		Sign {"KeyId":"id-4","Message":"aGVsbG8=","SigningAlgorithm":"ECDSA_SHA_384"}
		Encrypt {"KeyId":"id-4","Plaintext":"aGVsbG8="}
		GetPublicKey {"KeyId":"id-1"}

		# message authentication codes
		CreateKey {"KeySpec":"HMAC_256","KeyUsage":"GENERATE_VERIFY_MAC"}
		GenerateMac {"KeyId":"id-5","Message":"aGVsbG8=","MacAlgorithm":"HMAC_SHA_256"}
		GenerateMac {"KeyId":"id-5","Message":"aGVsbG8=","MacAlgorithm":"HMAC_SHA_512"}
		VerifyMac {"KeyId":"id-5","Message":"aGVsbG8=","MacAlgorithm":"HMAC_SHA_256","Mac":"aGVsbG8="}
		VerifyMac {"KeyId":"id-5","Message":"aGVsbG8=","MacAlgorithm":"HMAC_SHA_256","Mac":"$Mac"}

		# agreement and encapsulation
		CreateKey {"KeySpec":"ECC_NIST_P256","KeyUsage":"KEY_AGREEMENT"}
		GetPublicKey {"KeyId":"id-6"}
		DeriveSharedSecret {"KeyId":"id-6","KeyAgreementAlgorithm":"ECDH","PublicKey":"$PublicKey"}
		DeriveSharedSecret {"KeyId":"id-6","KeyAgreementAlgorithm":"ECDH","PublicKey":"aGVsbG8="}
		CreateKey {"KeySpec":"ML_KEM_768","KeyUsage":"ENCAPSULATE_DECAPSULATE"}
		Encapsulate {"KeyId":"id-7","EncapsulationAlgorithm":"ML_KEM"}
		Decapsulate {"KeyId":"id-7","EncapsulationAlgorithm":"ML_KEM","SharedSecretCiphertextBlob":"$SharedSecretCiphertextBlob"}
		Decapsulate {"KeyId":"id-7","EncapsulationAlgorithm":"ML_KEM","SharedSecretCiphertextBlob":"aGVsbG8="}
	`)
	l.call(`
		GetKeyLastUsage {"KeyId":"id-1"}
		GetKeyLastUsage {"KeyId":"id-7"}
		GenerateRandom {"NumberOfBytes":32,"CustomKeyStoreId":"cks-0123456789abcdef0"}
	`)
	l.hold("cryptography")
}

// TestMaterialTranscript: rotation and imported material.
func TestMaterialTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.call(`
		CreateKey {}
		GetKeyRotationStatus {"KeyId":"id-1"}
		EnableKeyRotation {"KeyId":"id-1","RotationPeriodInDays":90}
		GetKeyRotationStatus {"KeyId":"id-1"}
		RotateKeyOnDemand {"KeyId":"id-1"}
		DescribeKey {"KeyId":"id-1"}
		ListKeyRotations {"KeyId":"id-1"}
		ListKeyRotations {"KeyId":"id-1","IncludeKeyMaterial":"ALL_KEY_MATERIAL","Limit":1}
	`)
	l.pass(30 * day)
	l.call(`
		EnableKeyRotation {"KeyId":"id-1","RotationPeriodInDays":90}
		GetKeyRotationStatus {"KeyId":"id-1"}
		EnableKeyRotation {"KeyId":"id-1"}
		GetKeyRotationStatus {"KeyId":"id-1"}
		EnableKeyRotation {"KeyId":"id-1","RotationPeriodInDays":90}
		DisableKeyRotation {"KeyId":"id-1"}
		DisableKeyRotation {"KeyId":"id-1"}
		GetKeyRotationStatus {"KeyId":"id-1"}
		EnableKeyRotation {"KeyId":"id-1","RotationPeriodInDays":90}
	`)
	l.pass(91 * day)
	l.call(`
		ListKeyRotations {"KeyId":"id-1"}
		GetKeyRotationStatus {"KeyId":"id-1"}

		# imported material
		CreateKey {"Origin":"EXTERNAL"}
		Encrypt {"KeyId":"id-2","Plaintext":"aGVsbG8="}
		ListKeyRotations {"KeyId":"id-2","IncludeKeyMaterial":"ALL_KEY_MATERIAL"}
		GetParametersForImport {"KeyId":"id-1","WrappingAlgorithm":"RSAES_OAEP_SHA_256","WrappingKeySpec":"RSA_2048"}
		GetParametersForImport {"KeyId":"id-2","WrappingAlgorithm":"RSAES_OAEP_SHA_256","WrappingKeySpec":"RSA_2048"}
	`)
	token, public := l.last["ImportToken"], l.last["PublicKey"]
	old := l.wrapped(public, []byte("the first material of 32 bytes.."))
	next := l.wrapped(public, []byte("the other material of 32 bytes.."))
	use := func(text string) {
		l.t.Helper()
		l.call(strings.NewReplacer("$token", token, "$old", old, "$next", next).Replace(text))
	}
	use(`
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE","ValidTo":4000000000}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ValidTo":1000000000}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ValidTo":4000000000}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"aGVsbG8=","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"aGVsbG8=","EncryptedKeyMaterial":"$old","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE","ImportType":"EXISTING_KEY_MATERIAL"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE","KeyMaterialDescription":"from the safe"}
		DescribeKey {"KeyId":"id-2"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$next","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$old","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE","ImportType":"NEW_KEY_MATERIAL"}
		RotateKeyOnDemand {"KeyId":"id-2"}
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$next","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE","ImportType":"NEW_KEY_MATERIAL"}
		ListKeyRotations {"KeyId":"id-2","IncludeKeyMaterial":"ALL_KEY_MATERIAL"}
		RotateKeyOnDemand {"KeyId":"id-2"}
		ListKeyRotations {"KeyId":"id-2"}
		DeleteImportedKeyMaterial {"KeyId":"id-2"}
		DeleteImportedKeyMaterial {"KeyId":"id-2"}
		DeleteImportedKeyMaterial {"KeyId":"id-2","KeyMaterialId":"0000000000000000000000000000000000000000000000000000000000000000"}
		DescribeKey {"KeyId":"id-2"}
		ListKeyRotations {"KeyId":"id-2","IncludeKeyMaterial":"ALL_KEY_MATERIAL"}
	`)
	l.pass(2 * day)
	use(`
		ImportKeyMaterial {"KeyId":"id-2","ImportToken":"$token","EncryptedKeyMaterial":"$next","ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE"}
	`)
	l.hold("material")
}

// TestGrantsTranscript: grants from their creation to their end.
func TestGrantsTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.call(`
		CreateKey {}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Decrypt","Encrypt","Encrypt"],"Name":"first"}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Encrypt","Decrypt"],"Name":"first"}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","RetiringPrincipal":"arn:aws:iam::444455556666:root","Operations":["GenerateDataKey"],"Constraints":{"EncryptionContextSubset":{"b":"2","a":"1"}}}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::111122223333:root","Operations":["GenerateDataKey"],"Constraints":{"EncryptionContextEquals":{"a":"1"},"SourceArn":"arn:aws:s3:::bucket"}}
		CreateGrant {"KeyId":"id-1","GranteeServicePrincipal":"s3.amazonaws.com","RetiringServicePrincipal":"s3.amazonaws.com","Operations":["Decrypt"],"Constraints":{"SourceArn":"arn:aws:s3:::bucket"}}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Encrypt"],"DryRun":true}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":[]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["CreateGrant"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Sign"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:user/nobody","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","RetiringPrincipal":"arn:aws:iam::444455556666:user/nobody","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:group/some","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","GranteeServicePrincipal":"s3.amazonaws.com","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteeServicePrincipal":"s3.amazonaws.com","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteeServicePrincipal":"s3.amazonaws.com","RetiringServicePrincipal":"s3.amazonaws.com","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Encrypt"],"Constraints":{"EncryptionContextEquals":{"a":"1"},"EncryptionContextSubset":{"a":"1"}}}
		ListGrants {"KeyId":"id-1"}
		ListGrants {"KeyId":"id-1","GrantId":"hex-2"}
		ListGrants {"KeyId":"id-1","GrantId":"hex-2","GranteePrincipal":"arn:aws:iam::111122223333:root"}
		ListGrants {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::111122223333:root"}
		ListGrants {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::111122223333:root","GranteeServicePrincipal":"s3.amazonaws.com"}
		ListGrants {"KeyId":"id-1","GranteeServicePrincipal":"s3.amazonaws.com"}
		ListGrants {"KeyId":"id-1","GrantId":"hex"}
		ListGrants {"KeyId":"id-1","Limit":2}
		ListGrants {"KeyId":"id-1","Marker":"AAAA"}
		444455556666 ListRetirableGrants {"RetiringPrincipal":"arn:aws:iam::444455556666:root"}
		ListRetirableGrants {"RetiringServicePrincipal":"s3.amazonaws.com"}
		ListRetirableGrants {}

		# their use
		444455556666 Encrypt {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","Plaintext":"aGVsbG8="}
		444455556666 GenerateDataKey {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","KeySpec":"AES_128","EncryptionContext":{"a":"1","b":"2","c":"3"}}
		444455556666 GenerateDataKey {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","KeySpec":"AES_128","EncryptionContext":{"a":"1"}}
		444455556666 Encrypt {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","Plaintext":"aGVsbG8=","GrantTokens":["AAAA"]}

		# their end
		RetireGrant {"GrantToken":"AAAA"}
		RetireGrant {"KeyId":"id-1"}
		RetireGrant {"KeyId":"id-1","GrantId":"hex"}
		RetireGrant {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","GrantId":"0000000000000000000000000000000000000000000000000000000000000000"}
		444455556666 RetireGrant {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","GrantId":"hex-2","DryRun":true}
		444455556666 RetireGrant {"KeyId":"arn:aws:kms:us-east-1:111122223333:key/id-1","GrantId":"hex-2"}
		RevokeGrant {"KeyId":"id-1","GrantId":"hex-2"}
		RevokeGrant {"KeyId":"id-1","GrantId":"hex-1","DryRun":true}
		RevokeGrant {"KeyId":"id-1","GrantId":"hex-1"}
		ListGrants {"KeyId":"id-1"}
	`)
	l.hold("grants")
}

// TestStoresTranscript: external key stores, from both sides.
func TestStoresTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.act("ServeStore", "stores", "")
	l.act("ServeStore", "stores", "/other/kms/xks/v1")
	l.act("ServeStore", "other", "/stores/kms/xks/v1")
	l.act("ServeStore", "Other", "")
	l.act("ServeStore", "other", "/other")
	l.call(`
		CreateKey {"Description":"served"}
		CreateKey {"KeySpec":"HMAC_256","KeyUsage":"GENERATE_VERIFY_MAC"}
		CreateAlias {"AliasName":"alias/served","TargetKeyId":"id-1"}
	`)
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "alias/served", ID: "a"})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-1", ID: "b", Use: &[]string{"ENCRYPT"}})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-1", ID: "b", Use: &[]string{"SIGN"}})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-1", ID: "b/c"})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-1"})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-2", ID: "c"})
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "alias/nothing"})
	l.act("ServeKey", "other", region.ServedKeyWish{Key: "alias/served"})
	l.act("SetServedPolicy", "stores", `{"Statement":[{"Effect":"Allow","Operation":["*"]}]}`)
	l.act("SetServedPolicy", "stores", `{"Statement":[]}`)
	l.act("AddServedCredential", "stores")
	l.act("AddServedCredential", "stores")
	l.act("ServedStores")

	// The other side.
	const wrong = `"XksProxyAuthenticationCredential":{"AccessKeyId":"blob-1:24","RawSecretAccessKey":"0123456789012345678901234567890123456789012"}`
	const right = `"XksProxyAuthenticationCredential":{"AccessKeyId":"blob-1:24","RawSecretAccessKey":"blob-2"}`
	const store = `"CustomKeyStoreType":"EXTERNAL_KEY_STORE","XksProxyConnectivity":"PUBLIC_ENDPOINT","XksProxyUriEndpoint":"https://example.com","XksProxyUriPath":"/stores/kms/xks/v1"`
	l.call(`
		CreateCustomKeyStore {"CustomKeyStoreName":"mine",` + store + `,` + wrong + `}
		CreateCustomKeyStore {"CustomKeyStoreName":"mine",` + store + `,` + right + `}
		CreateCustomKeyStore {"CustomKeyStoreName":"mine",` + store + `,` + right + `}
		CreateCustomKeyStore {"CustomKeyStoreName":"other",` + store + `,` + right + `}
		CreateCustomKeyStore {"CustomKeyStoreName":"mine","CloudHsmClusterId":"cluster-2a23b4cdefg","TrustAnchorCertificate":"x","KeyStorePassword":"kmsPswd1"}
		DescribeCustomKeyStores {}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"id-3","XksKeyId":"a"}
		ConnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
		ConnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3","NewCustomKeyStoreName":"other"}
	`)
	l.tend()
	l.call(`
		DescribeCustomKeyStores {"CustomKeyStoreName":"mine"}
		DescribeCustomKeyStores {"CustomKeyStoreName":"other"}
		DescribeCustomKeyStores {"CustomKeyStoreName":"mine","CustomKeyStoreId":"id-3"}
		CreateKey {"Origin":"AWS_CLOUDHSM","CustomKeyStoreId":"id-3"}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"id-3","XksKeyId":"nothing"}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"id-3","XksKeyId":"b"}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"id-3","XksKeyId":"a"}
		CreateKey {"Origin":"EXTERNAL_KEY_STORE","CustomKeyStoreId":"id-3","XksKeyId":"a"}
		DescribeKey {"KeyId":"id-4"}
		Encrypt {"KeyId":"id-4","Plaintext":"aGVsbG8=","EncryptionContext":{"a":"b"}}
		Encrypt {"KeyId":"id-4","Plaintext":"aGVsbG8=","DryRun":true}
	`)
	blob := l.last["CiphertextBlob"]
	l.call(strings.ReplaceAll(`
		Decrypt {"CiphertextBlob":"$","EncryptionContext":{"a":"b"}}
		Decrypt {"CiphertextBlob":"$","EncryptionContext":{"a":"c"}}
		Decrypt {"CiphertextBlob":"$","EncryptionContext":{"a":"b"},"DryRun":true}
		ReEncrypt {"CiphertextBlob":"$","SourceEncryptionContext":{"a":"b"},"DestinationKeyId":"id-1"}
		GenerateDataKey {"KeyId":"id-4","KeySpec":"AES_256"}
		GenerateRandom {"NumberOfBytes":32,"CustomKeyStoreId":"id-3"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3","NewCustomKeyStoreName":"ours"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3","XksProxyUriEndpoint":"https://example.org"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3","XksProxyConnectivity":"PUBLIC_ENDPOINT"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3","KeyStorePassword":"kmsPswd1"}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3",`+wrong+`}
		UpdateCustomKeyStore {"CustomKeyStoreId":"id-3",`+right+`}
		DeleteCustomKeyStore {"CustomKeyStoreId":"id-3"}
	`, "$", blob))
	l.act("BlockServedStore", "stores", true)
	l.call(strings.ReplaceAll(`
		Decrypt {"CiphertextBlob":"$","EncryptionContext":{"a":"b"}}
		ScheduleKeyDeletion {"KeyId":"id-4","PendingWindowInDays":7}
		DisconnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
		DisconnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
		DescribeCustomKeyStores {"CustomKeyStoreId":"id-3"}
	`, "$", blob))
	l.tend()
	l.call(`
		ConnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
	`)
	l.tend()
	l.call(`
		DescribeCustomKeyStores {"CustomKeyStoreId":"id-3"}
		ConnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
		DisconnectCustomKeyStore {"CustomKeyStoreId":"id-3"}
	`)
	l.pass(8 * day)
	l.call(`
		DeleteCustomKeyStore {"CustomKeyStoreId":"id-3"}
		DescribeCustomKeyStores {"CustomKeyStoreId":"id-3"}
	`)

	l.act("BlockServedStore", "stores", true)
	l.act("BlockServedStore", "stores", false)
	l.act("BlockServedStore", "other", false)
	l.act("StopServingKey", "stores", "a")
	l.act("StopServingKey", "stores", "a")
	l.act("ServeKey", "stores", region.ServedKeyWish{Key: "id-1", ID: "a", Use: &[]string{"DECRYPT"}})
	l.inSteps = true // the key, then its place in the store
	l.act("ServeKey", "stores", region.ServedKeyWish{ID: "new", Use: &[]string{"ENCRYPT"}})
	l.inSteps = false
	l.act("RemoveServedCredential", "stores", "blob-1:24")
	l.act("RemoveServedCredential", "stores", "blob-1:24")
	l.act("SetServedPolicy", "stores", "")
	l.act("ServedHealth")
	l.act("ServedStores")
	l.act("DeleteServedStore", "stores")
	l.act("DeleteServedStore", "stores")
	l.hold("stores")
}

// TestOperatorsTranscript: what operators do.
func TestOperatorsTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.act("ResourceQuotas", "")
	l.act("SetResourceQuota", "aliases per KMS key", 1)
	l.act("SetResourceQuota", "Tags per KMS key", 1)
	l.act("SetResourceQuota", "KMS keys", 0)
	l.act("SetResourceQuota", "KMS keys", 10_000_000)
	l.act("SetResourceQuota", "KMS keys", 10_000_001)
	l.act("SetResourceQuota", "KMS keys", 1)
	l.act("SetResourceQuota", "locks", 1)
	l.act("SetAccountQuota", owner, "KMS keys", new(2))
	l.act("SetAccountQuota", owner, "Grants per KMS key", new(1))
	l.act("SetAccountQuota", "777788889999", "KMS keys", new(2))
	l.act("SetRequestRate", owner, "Encrypt request rate", &fsm.RequestRate{Name: "Encrypt request rate", Count: 5, Interval: 1_000_000})
	l.act("SetRequestRate", owner, "Decrypt request rate", &fsm.RequestRate{Name: "Decrypt request rate"})
	l.act("ResourceQuotas", owner)
	l.act("ResourceQuotas", partner)
	l.act("ResourceQuotas", "777788889999")
	l.act("QuotaUses")
	l.call(`
		CreateKey {"Tags":[{"TagKey":"a","TagValue":"b"}]}
		CreateKey {}
		CreateKey {}
		444455556666 CreateKey {}
		444455556666 CreateKey {}
		CreateAlias {"AliasName":"alias/a","TargetKeyId":"id-2"}
		CreateAlias {"AliasName":"alias/b","TargetKeyId":"id-2"}
		CreateAlias {"AliasName":"alias/b","TargetKeyId":"id-1"}
		UpdateAlias {"AliasName":"alias/b","TargetKeyId":"id-2"}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Encrypt"]}
		CreateGrant {"KeyId":"id-1","GranteePrincipal":"arn:aws:iam::444455556666:root","Operations":["Encrypt"]}
	`)
	l.act("QuotaUses")
	l.act("SetAccountQuota", owner, "KMS keys", (*int)(nil))
	l.act("SetRequestRate", owner, "Encrypt request rate", (*fsm.RequestRate)(nil))
	l.act("ResourceQuotas", owner)

	// guard rails
	const deny = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:Encrypt","Resource":"*"}}`
	l.act("Guardrails", partner)
	l.act("Guardrails", "777788889999")
	l.act("PutGuardrail", partner, "none", deny)
	l.act("PutGuardrail", partner, "no name", deny)
	l.act("PutGuardrail", partner, "none", "")
	l.act("PutGuardrail", partner, "none", "{}")
	l.act("PutGuardrail", partner, "FullAWSAccess", deny)
	l.act("PutGuardrail", partner, "FullAWSAccess", "")
	l.act("Guardrails", partner)
	l.act("DeleteGuardrail", partner, "FullAWSAccess")
	l.act("DeleteGuardrail", partner, "FullAWSAccess")
	l.act("DeleteGuardrail", partner, "none")
	l.act("Guardrails", partner)

	// services and operators
	l.act("RegisterService", "ssm")
	l.act("RegisterService", "ssm")
	l.act("RegisterService", "ssm")
	l.act("RegisterService", "SSM")
	l.act("RegisterService", "ssm.us-east-1")
	l.act("Services")
	l.act("DeleteService", "sms", "")
	l.act("AddOperator", "ann")
	l.act("AddOperator", "ann")
	l.act("AddOperator", "ann")
	l.act("AddOperator", "bob")
	l.act("AddOperator", "b o b")
	l.act("Operators")
	l.act("RemoveOperator", "eve", "")
	l.act("RemoveOperator", "bob", "AKIAAAAAAAAAAAAAAAAA")
	l.act("RequireConfirmations", true)
	l.call(`
		SearchKeys {"WithLastUsage":true}
		SearchKeys {"SortBy":"KeyId","Descending":true,"Limit":1}
		SearchKeys {"SortBy":"KeyId","Descending":true,"Limit":1,"Marker":"$NextMarker"}
		SearchKeys {"Filters":[{"Name":"NotUsedFor","Value":"0"}]}
		SearchKeys {"Filters":[{"Name":"NotUsedFor","Value":"3651"}]}
		SearchKeys {"Filters":[{"Name":"NotUsedFor","Value":"3650"}]}
	`)
	l.asker = &region.Asker{By: "ann"}
	l.act("HoldAct", "trent:ForgetRegion", "POST", "/regions", []byte("{}"))
	l.act("WaitingActs")
	l.hold("operators")
}

// TestSearchTranscript: what operators of the console find, in every order.
func TestSearchTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	l.call(`
		CreateKey {"Description":"All Orders","Tags":[{"TagKey":"team","TagValue":"Blue"}]}
		CreateKey {"KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY","Description":"signs"}
		CreateKey {"KeySpec":"HMAC_256","KeyUsage":"GENERATE_VERIFY_MAC","MultiRegion":true}
		CreateKey {"Origin":"EXTERNAL"}
		444455556666 CreateKey {"Description":"orders"}
		CreateAlias {"AliasName":"alias/first","TargetKeyId":"id-1"}
		CreateAlias {"AliasName":"alias/second","TargetKeyId":"id-2"}
		CreateAlias {"AliasName":"alias/third","TargetKeyId":"id-1"}
		EnableKeyRotation {"KeyId":"id-1"}
		ScheduleKeyDeletion {"KeyId":"id-4","PendingWindowInDays":7}
		Encrypt {"KeyId":"id-1","Plaintext":"aGVsbG8="}
	`)
	var calls strings.Builder
	for _, order := range []string{"Alias", "KeyId", "KeyType", "DeletionDate", "RotationDate", "ExpirationDate"} {
		for _, descending := range []string{"false", "true"} {
			fmt.Fprintf(&calls, "SearchKeys {\"SortBy\":%q,\"Descending\":%s}\n", order, descending)
		}
	}
	for _, text := range []string{"order", "FIRST", "alias/th", "id-2", "arn:aws:kms:us-east-1:111122223333:key/id-3", "arn:aws:kms:us-east-1:111122223333:alias/second", "nothing"} {
		fmt.Fprintf(&calls, "SearchKeys {\"Text\":%q}\n", text)
	}
	filters := []string{
		`"Alias","Value":"th"`, `"KeyId","Value":"id-2"`, `"KeyType","Value":"asymmetric"`, `"KeySpec","Value":"HMAC_256"`, `"KeyUsage","Value":"SIGN_VERIFY"`,
		`"KeyState","Value":"PendingDeletion"`, `"KeyManager","Value":"CUSTOMER"`, `"Origin","Value":"EXTERNAL"`, `"Regionality","Value":"Primary"`,
		`"Regionality","Value":"SingleRegion"`, `"CustomKeyStoreId","Value":"cks-0123456789abcdef0"`, `"NotUsedFor","Value":"1"`, `"Tag","Key":"Team","Value":"blue"`,
	}
	for i, f := range filters {
		fmt.Fprintf(&calls, "SearchKeys {\"Filters\":[{\"Name\":%s}]}\n", f)
		other := filters[(i+1)%len(filters)]
		fmt.Fprintf(&calls, "SearchKeys {\"Filters\":[{\"Name\":%s},{\"Name\":%s}]}\n", f, other)
		fmt.Fprintf(&calls, "SearchKeys {\"MatchAny\":true,\"Filters\":[{\"Name\":%s},{\"Name\":%s}]}\n", f, other)
	}
	l.call(calls.String())
	l.call(`
		SearchKeys {"Limit":1}
		SearchKeys {"Limit":2,"Marker":"$NextMarker"}
		SearchKeys {"Limit":2,"Marker":"$NextMarker","Text":"other"}
		SearchKeys {"SortBy":"KeyType","Limit":2}
		SearchKeys {"SortBy":"KeyType","Limit":2,"Marker":"$NextMarker"}
	`)
	l.pass(3 * day)
	l.call(`SearchKeys {"WithLastUsage":true,"Filters":[{"Name":"NotUsedFor","Value":"3"}]}`)
	l.hold("search")
}

// TestRecoveryTranscript: what operators do on the machine of a node, and what tests ask of a region.
func TestRecoveryTranscript(t *testing.T) {
	t.Parallel()
	l := newTranscript(t)
	ctx := t.Context()
	l.act("AddOperator", "ann")
	ann := l.last["accessKeyId"]
	l.act("AddOperator", "bob")
	bob := l.last["accessKeyId"]
	l.asker = &region.Asker{By: "ann", AccessKeyID: l.names[ann]}
	l.act("HoldAct", "trent:ForgetRegion", "POST", "/regions", []byte("{}"))
	var waiting []region.WaitingAct
	l.step("WaitingActs", func() (bool, any) {
		var err error
		waiting, err = l.service.WaitingActs(ctx)
		return err == nil, waiting
	})
	l.act("ConfirmAct", "id-1")
	l.asker = &region.Asker{By: "node"}
	l.act("ConfirmAct", "id-1")
	l.asker = &region.Asker{By: "bob", AccessKeyID: l.names[bob]}
	l.act("ConfirmAct", "id-1")
	l.act("ConfirmAct", "act-0123456789abcdef")
	l.act("WaitingActs")
	l.act("EndAct", "id-1", "WithdrawAct")
	l.act("EndAct", "id-1", "WithdrawAct")
	l.act("HoldAct", "trent:ForgetRegion", "POST", "/regions", []byte("{}"))
	l.ahead.Add(int64(fsm.PendingActLife * time.Millisecond))
	l.act("WaitingActs")

	// credentials
	l.act("OperatorSession", "")
	l.act("OperatorSession", "777788889999")
	l.inSteps = true // the new key, then the end of each old one
	recoverRoot := func(account, id string, revoke bool) {
		l.t.Helper()
		l.step(fmt.Sprintf("RecoverRoot %s %s %v", account, id, revoke), func() (bool, any) {
			deleted, err := l.service.RecoverRoot(ctx, account, id, shape.NewSecret(secretOf(account)), revoke)
			if err != nil {
				return false, err.Error()
			}
			return true, deleted
		})
	}
	recoverRoot(partner, "AKIA9999", false)
	recoverRoot(partner, "AKIA"+partner, true)
	recoverRoot("777788889999", "AKIA9999", true)
	l.inSteps = false
	l.act("Accounts")

	// keys that a test wants
	const id, other = "11111111-2222-3333-4444-555555555555", "11111111-2222-3333-4444-666666666666"
	material := []byte("the first material of 32 bytes..")
	l.inSteps = true // key by key
	l.act("PlantSeed", &region.Seed{
		Account: owner, Keys: []region.SeedKey{
			{ID: id, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Tags: map[string]string{"a": "b"}, Materials: [][]byte{material, []byte("the other material of 32 bytes..")}},
			{ID: other, Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS"},
		}, Aliases: []region.SeedAlias{{Name: "alias/planted", KeyID: id}},
	})
	seed := func(k region.SeedKey) {
		l.t.Helper()
		l.act("PlantSeed", &region.Seed{Account: owner, Keys: []region.SeedKey{k}})
	}
	const third = "11111111-2222-3333-4444-777777777777"
	seed(region.SeedKey{ID: third, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Materials: [][]byte{material, material}})
	seed(region.SeedKey{ID: third, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Materials: [][]byte{material[1:]}})
	seed(region.SeedKey{ID: third, Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS", Materials: [][]byte{material, material}})
	seed(region.SeedKey{ID: third, Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS", NextRotation: time.Unix(4_000_000_000, 0)})
	seed(region.SeedKey{ID: third, Spec: "HMAC_256", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS"})
	seed(region.SeedKey{ID: third, Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS", Policy: "{}"})
	seed(region.SeedKey{ID: third, Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS", Tags: map[string]string{"aws:a": "b"}})
	seed(region.SeedKey{ID: "mrk-" + strings.ReplaceAll(third, "-", ""), Spec: "HMAC_256", Usage: "GENERATE_VERIFY_MAC", Origin: "AWS_KMS"})
	seed(region.SeedKey{ID: third, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", NextRotation: l.service.Now().Add(30 * day)})
	l.act("PlantSeed", &region.Seed{Account: owner, Aliases: []region.SeedAlias{{Name: "alias/none", KeyID: "id-9"}}})
	l.act("PlantSeed", &region.Seed{Account: owner, Aliases: []region.SeedAlias{{Name: "none", KeyID: id}}})
	l.inSteps = false
	l.call(`
		ListKeyRotations {"KeyId":"` + id + `","IncludeKeyMaterial":"ALL_KEY_MATERIAL"}
		GetKeyRotationStatus {"KeyId":"` + third + `"}
		GenerateMac {"KeyId":"` + other + `","Message":"aGVsbG8=","MacAlgorithm":"HMAC_SHA_256"}
		CreateKey {"Tags":[{"TagKey":"_custom_id_","TagValue":"11111111-2222-3333-4444-888888888888"},{"TagKey":"_custom_key_material_","TagValue":"dGhlIGZpcnN0IG1hdGVyaWFsIG9mIDMyIGJ5dGVzLi4="}]}
		CreateKey {"Tags":[{"TagKey":"_custom_id_","TagValue":"11111111-2222-3333-4444-888888888888"}]}
		CreateKey {"Tags":[{"TagKey":"_custom_id_","TagValue":"x"}]}
		CreateKey {"Tags":[{"TagKey":"_custom_id_","TagValue":"AAAAAAAA-2222-3333-4444-888888888888"}]}
		CreateKey {"Tags":[{"TagKey":"_custom_id_","TagValue":"11111111-2222-3333-4444-999999999999"}],"MultiRegion":true}
		CreateKey {"Tags":[{"TagKey":"_custom_key_material_","TagValue":"@"}]}
		CreateKey {"Tags":[{"TagKey":"_custom_key_material_","TagValue":"aGVsbG8="}]}
		ListResourceTags {"KeyId":"11111111-2222-3333-4444-888888888888"}
		Encrypt {"KeyId":"11111111-2222-3333-4444-888888888888","Plaintext":"aGVsbG8="}
	`)
	l.hold("recovery")
}
