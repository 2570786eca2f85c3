package main

import (
	"crypto/aes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/hsm/kwp"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// members are the members of a KMS input.
type members = map[string]any

// on is an input about the key whose lists and documents are large.
func on(more ...any) func(*heavyLab) string {
	return func(l *heavyLab) string { return l.about(l.made["key"], more...) }
}

// about is an input about a key, with more members, each a name and a value.
func (l *heavyLab) about(key string, more ...any) string {
	in := members{"KeyId": key}
	for i := 0; i < len(more); i += 2 {
		in[more[i].(string)] = more[i+1]
	}
	return jsonOf(in)
}

// fresh is an input about a new key.
func fresh(in members, more ...any) func(*heavyLab) string {
	return func(l *heavyLab) string { return l.about(l.key(in), more...) }
}

// output reads a blob or text of an answer.
func output[T any](answer, name string) T {
	var all map[string]json.RawMessage
	var v T
	if json.Unmarshal([]byte(answer), &all) != nil || json.Unmarshal(all[name], &v) != nil {
		panic("no " + name + " in " + answer)
	}
	return v
}

var (
	message  = []byte(strings.Repeat("m", 4096))
	signing  = members{"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}
	agreeing = members{"KeySpec": "ECC_NIST_P256", "KeyUsage": "KEY_AGREEMENT"}
	kem      = members{"KeySpec": "ML_KEM_1024", "KeyUsage": "ENCAPSULATE_DECAPSULATE"}
	macs     = members{"KeySpec": "HMAC_512", "KeyUsage": "GENERATE_VERIFY_MAC"}
	external = members{"Origin": "EXTERNAL"}
)

// noStore is an input about a custom key store. To have one takes a proxy, whose answers are bounded by package xks.
func noStore() heavy {
	return heavy{body: func(*heavyLab) string { return jsonOf(members{"CustomKeyStoreId": strings.Repeat("c", 64)}) }, refused: "CustomKeyStoreNotFoundException"}
}

// largeSecret is the input of a secret whose value and attributes are as large as they can be.
func (l *heavyLab) largeSecret(keyring, id string) string {
	attributes := slices.Repeat([]members{{"Name": "a", "Value": strings.Repeat("\x01", 255)}}, 256)
	return l.about(keyring, "SecretId", id, "Value", make([]byte, 64<<10), "Attributes", attributes)
}

// keyring makes a keyring with n large secrets, whose IDs count from 0.
func (l *heavyLab) keyring(n int) string {
	key := l.key(members{"Policy": `{"Statement":{"Effect":"Allow","Principal":"*","Action":["kms:*","secrets:*"],"Resource":"*"}}`})
	for i := range n {
		l.must("kms", "CreateSecret", l.largeSecret(key, strconv.Itoa(i)))
	}
	return key
}

// onSecret is an input about a large secret.
func onSecret(more ...any) heavy {
	return heavy{body: func(l *heavyLab) string { return l.about(l.keyring(1), append(more, "SecretId", "0")...) }}
}

var heavyKMS = map[string]heavy{
	"CreateSecret":   {body: func(l *heavyLab) string { return l.largeSecret(l.keyring(0), "0") }},
	"DescribeSecret": onSecret(),
	"DestroySecret":  onSecret(),
	"GetSecretValue": onSecret(),
	"GuardKeyring":   {body: func(l *heavyLab) string { return l.about(l.keyring(1)) }},
	"ListSecrets":    {body: func(l *heavyLab) string { return l.about(l.keyring(20), "Limit", 1000) }},
	"PutSecretValue": onSecret("Value", make([]byte, 64<<10)),
	"UndeleteSecret": onSecret("VersionNumber", 1),
	"UpdateSecret":   onSecret("State", "Compromised", "RemoveNames", slices.Repeat([]string{strings.Repeat("n", 512)}, 16)),

	"CompareSecretValue": onSecret("Value", slices.Repeat([]byte("a"), 64<<10)),

	"ConnectCustomKeyStore":    noStore(),
	"DeleteCustomKeyStore":     noStore(),
	"DisconnectCustomKeyStore": noStore(),
	"UpdateCustomKeyStore":     noStore(),
	"DescribeCustomKeyStores":  {body: func(*heavyLab) string { return jsonOf(members{"Limit": 1000}) }},
	"CreateCustomKeyStore": {body: func(*heavyLab) string {
		return jsonOf(members{"CustomKeyStoreName": strings.Repeat("é", 256), "CloudHsmClusterId": "cluster-2abcdefghijk", "KeyStorePassword": "kmsPswd1", "TrustAnchorCertificate": strings.Repeat("c", 5000)})
	}, refused: "CloudHsmClusterNotFoundException"},
	"CancelKeyDeletion": {body: func(l *heavyLab) string {
		key := l.key(members{})
		l.must("kms", "ScheduleKeyDeletion", l.about(key))
		return l.about(key)
	}},
	"CreateAlias": {body: func(l *heavyLab) string {
		return jsonOf(members{"AliasName": "alias/" + l.unique(250), "TargetKeyId": l.made["key"]})
	}},
	"CreateGrant": {body: func(l *heavyLab) string { return l.grant(l.made["key"]) }},
	"CreateKey": {body: func(l *heavyLab) string {
		return jsonOf(members{"Policy": keyPolicy(), "Description": strings.Repeat("é", 8192), "Tags": kmsTags()})
	}},
	"Decrypt": {body: func(l *heavyLab) string {
		pairs := collisions(380)
		blob := output[[]byte](l.must("kms", "Encrypt", l.about(l.made["key"], "Plaintext", message, "EncryptionContext", pairs)), "CiphertextBlob")
		return l.about(l.made["key"], "CiphertextBlob", blob, "EncryptionContext", pairs)
	}},
	"DeleteAlias": {body: func(l *heavyLab) string {
		name := "alias/" + l.unique(250)
		l.must("kms", "CreateAlias", jsonOf(members{"AliasName": name, "TargetKeyId": l.made["key"]}))
		return jsonOf(members{"AliasName": name})
	}},
	"DeleteImportedKeyMaterial": {body: func(l *heavyLab) string {
		key, in := l.material()
		l.must("kms", "ImportKeyMaterial", in)
		return l.about(key)
	}},
	"Decapsulate": {body: func(l *heavyLab) string {
		key := l.key(kem)
		blob := output[[]byte](l.must("kms", "Encapsulate", l.about(key, "EncapsulationAlgorithm", "ML_KEM")), "SharedSecretCiphertextBlob")
		return l.about(key, "EncapsulationAlgorithm", "ML_KEM", "SharedSecretCiphertextBlob", blob)
	}},
	"Encapsulate": {body: fresh(kem, "EncapsulationAlgorithm", "ML_KEM")},
	"DeriveSharedSecret": {body: func(l *heavyLab) string {
		key := l.key(agreeing)
		public := output[[]byte](l.must("kms", "GetPublicKey", l.about(key)), "PublicKey")
		return l.about(key, "KeyAgreementAlgorithm", "ECDH", "PublicKey", public)
	}},
	"DescribeKey":                         {body: on()},
	"DisableKey":                          {body: fresh(members{})},
	"DisableKeyRotation":                  {body: fresh(members{})},
	"EnableKey":                           {body: fresh(members{})},
	"EnableKeyRotation":                   {body: fresh(members{})},
	"Encrypt":                             {body: on("Plaintext", message, "EncryptionContext", collisions(380))},
	"GenerateDataKey":                     {body: on("NumberOfBytes", 1024, "EncryptionContext", collisions(380))},
	"GenerateDataKeyPair":                 {body: on("KeyPairSpec", "ECC_NIST_P521", "EncryptionContext", collisions(380))},
	"GenerateDataKeyPairWithoutPlaintext": {body: on("KeyPairSpec", "ECC_NIST_P521", "EncryptionContext", collisions(380))},
	"GenerateDataKeyWithoutPlaintext":     {body: on("NumberOfBytes", 1024, "EncryptionContext", collisions(380))},
	"GenerateMac":                         {body: fresh(macs, "MacAlgorithm", "HMAC_SHA_512", "Message", message)},
	"GenerateRandom":                      {body: func(*heavyLab) string { return jsonOf(members{"NumberOfBytes": 1024}) }},
	"GetKeyAccess":                        {body: on("IncludeNoAccess", true, "Limit", 1000)},
	"CompareKeyPolicies":                  {body: on("Policy", misspelt, "Limit", 1000)},
	"CheckPolicy":                         {body: func(*heavyLab) string { return jsonOf(members{"Policy": misspelt, "PolicyType": "KeyPolicy"}) }},
	"CheckKeyrings":                       {body: func(*heavyLab) string { return jsonOf(members{"Limit": 1000}) }},
	"ListKeyInventory":                    {body: func(*heavyLab) string { return jsonOf(members{"Limit": 1000}) }},
	"GetKeyLastUsage":                     {body: on()},
	"GetKeyPolicy":                        {body: on()},
	"GetKeyRotationStatus":                {body: on()},
	"GetParametersForImport":              {body: fresh(external, "WrappingAlgorithm", "RSAES_OAEP_SHA_256", "WrappingKeySpec", "RSA_2048")},
	"GetPublicKey":                        {body: fresh(signing)},
	"ImportKeyMaterial": {body: func(l *heavyLab) string {
		_, in := l.material()
		return in
	}},
	"GetParametersForTransitImport": {body: func(*heavyLab) string { return "{}" }},
	"ImportTransitVersion":          {body: func(l *heavyLab) string { return jsonOf(l.transitVersion()) }},
	"CheckTransitKey": {body: func(l *heavyLab) string {
		in := l.transitVersion()
		for n := range 20 {
			in["VersionNumber"] = n + 1
			l.must("kms", "ImportTransitVersion", jsonOf(in))
		}
		return jsonOf(in)
	}},
	"ListAliases":         {body: func(*heavyLab) string { return jsonOf(members{"Limit": 100}) }},
	"ListGrants":          {body: on("Limit", 100)},
	"ListKeyPolicies":     {body: on("Limit", 1000)},
	"ListKeyRotations":    {body: on("Limit", 1000)},
	"ListKeys":            {body: func(*heavyLab) string { return jsonOf(members{"Limit": 1000}) }},
	"ListResourceTags":    {body: on("Limit", 50)},
	"ListRetirableGrants": {body: func(*heavyLab) string { return jsonOf(members{"Limit": 100, "RetiringPrincipal": tenantRoot}) }},
	"PutKeyPolicy":        {body: on("Policy", keyPolicy())},
	"ReEncrypt": {body: func(l *heavyLab) string {
		pairs := collisions(380)
		blob := output[[]byte](l.must("kms", "Encrypt", l.about(l.made["key"], "Plaintext", message, "EncryptionContext", pairs)), "CiphertextBlob")
		return jsonOf(members{"CiphertextBlob": blob, "SourceEncryptionContext": pairs, "DestinationEncryptionContext": pairs, "DestinationKeyId": l.made["key"]})
	}},
	"ReplicateKey":      {body: fresh(members{"MultiRegion": true}, "ReplicaRegion", "eu-west-1", "Policy", keyPolicy(), "Tags", kmsTags()), refused: "Exception"},
	"RetireGrant":       {body: func(l *heavyLab) string { return l.about(l.arn(), "GrantId", l.granted()) }},
	"RevokeGrant":       {body: func(l *heavyLab) string { return l.about(l.made["key"], "GrantId", l.granted()) }},
	"RotateKeyOnDemand": {body: fresh(members{})},
	"SearchKeys": {body: func(*heavyLab) string {
		var filters []members
		for range 10 {
			filters = append(filters, members{"Name": "Tag", "Key": strings.Repeat("k", 128), "Value": strings.Repeat("é", 256)})
		}
		return jsonOf(members{"MatchAny": true, "Limit": 1000, "Filters": append(filters[1:], members{"Name": "KeyManager", "Value": "CUSTOMER"})})
	}},
	"ScheduleKeyDeletion": {body: fresh(members{})},
	"Sign":                {body: fresh(signing, "Message", message, "SigningAlgorithm", "ECDSA_SHA_256")},
	"TagResource":         {body: fresh(members{}, "Tags", kmsTags())},
	"UntagResource":       {body: fresh(members{"Tags": kmsTags()}, "TagKeys", tagKeys())},
	"UpdateAlias": {body: func(l *heavyLab) string {
		name := "alias/" + l.unique(250)
		l.must("kms", "CreateAlias", jsonOf(members{"AliasName": name, "TargetKeyId": l.made["key"]}))
		return jsonOf(members{"AliasName": name, "TargetKeyId": l.key(members{})})
	}},
	"UpdateKeyDescription": {body: on("Description", strings.Repeat("é", 8192))},
	"UpdatePrimaryRegion":  {body: fresh(members{"MultiRegion": true}, "PrimaryRegion", "eu-west-1"), refused: "Exception"},
	"Verify": {body: func(l *heavyLab) string {
		key := l.key(signing)
		signature := output[[]byte](l.must("kms", "Sign", l.about(key, "Message", message, "SigningAlgorithm", "ECDSA_SHA_256")), "Signature")
		return l.about(key, "Message", message, "SigningAlgorithm", "ECDSA_SHA_256", "Signature", signature)
	}},
	"VerifyMac": {body: func(l *heavyLab) string {
		key := l.key(macs)
		mac := output[[]byte](l.must("kms", "GenerateMac", l.about(key, "Message", message, "MacAlgorithm", "HMAC_SHA_512")), "Mac")
		return l.about(key, "Message", message, "MacAlgorithm", "HMAC_SHA_512", "Mac", mac)
	}},
}

func tagKeys() (keys []string) {
	for _, t := range kmsTags() {
		keys = append(keys, t["TagKey"])
	}
	return keys
}

// granted makes a grant and returns its id.
func (l *heavyLab) granted() string {
	return output[string](l.must("kms", "CreateGrant", l.grant(l.made["key"])), "GrantId")
}

// arn is the ARN of the key whose lists are large.
func (l *heavyLab) arn() string {
	return "arn:aws:kms:" + l.File.Region + ":" + l.File.Account + ":key/" + l.made["key"]
}

// material makes a key for imported material, and the input that imports it.
func (l *heavyLab) material() (key, in string) {
	key = l.key(external)
	got := l.must("kms", "GetParametersForImport", l.about(key, "WrappingAlgorithm", "RSAES_OAEP_SHA_256", "WrappingKeySpec", "RSA_2048"))
	public, err := x509.ParsePKIXPublicKey(output[[]byte](got, "PublicKey"))
	if err != nil {
		l.T.Fatal(err)
	}
	wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), make([]byte, 32), nil)
	if err != nil {
		l.T.Fatal(err)
	}
	return key, l.about(key, "ImportToken", output[[]byte](got, "ImportToken"), "EncryptedKeyMaterial", wrapped, "ExpirationModel", "KEY_MATERIAL_DOES_NOT_EXPIRE")
}

// transitVersion is the input that makes a new key with a version of Vault.
func (l *heavyLab) transitVersion() members {
	got := l.must("kms", "GetParametersForTransitImport", "{}")
	public := testutil.Must(x509.ParsePKIXPublicKey(output[[]byte](got, "PublicKey")))(l.T)
	key := make([]byte, 32)
	head := testutil.Must(rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), key, nil))(l.T)
	tail := testutil.Must(kwp.Wrap(testutil.Must(aes.NewCipher(key))(l.T), key))(l.T)
	return members{
		"AliasName": "alias/" + rand.Text(), "KeySpec": "SYMMETRIC_DEFAULT", "Cipher": "aes256-gcm96", "Tags": kmsTags()[:16],
		"ImportToken": output[[]byte](got, "ImportToken"), "EncryptedKeyMaterial": append(head, tail...),
	}
}

// misspelt is a public key policy that is full of actions that do not exist.
var misspelt = `{"Statement":{"Effect":"Allow","Principal":"*","Resource":"*","Action":[` + strings.Repeat(`"kms:*x*q",`, 2900) + `"kms:*"]}}`
