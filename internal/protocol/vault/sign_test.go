package vault_test

import (
	"fmt"
	"strings"
	"testing"
)

// knownToBeFalse has what no version can have made, so that the answer needs no tag.
var knownToBeFalse = map[string][]string{
	"ed25519": {`PUT transit/verify/ed25519 {"input":"aGk=","signature":"vault:v1:AAAA"} => 200 "valid":false`},
	"hmac":    {`PUT transit/verify/hmac {"input":"aGk=","hmac":"vault:v1:AAAA"} => 200 "valid":false`},
	"rsa": {
		`PUT transit/verify/rsa {"input":"aGk=","signature":"vault:v1:AAAA"} => 200 "valid":false`,
		`PUT transit/sign/rsa {"input":"aGk="} => 200`,
		`PUT transit/verify/rsa {"input":"aG8=","signature":"$signature"} => 200 "valid":false`,
		`PUT transit/sign/rsa {"input":"aGk=","signature_algorithm":"pkcs1v15"} => 200`,
		`PUT transit/verify/rsa {"input":"aG8=","signature_algorithm":"pkcs1v15","signature":"$signature"} => 200 "valid":false`,
	},
}

// TestCannotCheck imports version 2 of Vault's keys with KMS's API. What version 1 has made is then
// no forgery, and Trent does not call it one.
func TestCannotCheck(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	admin := l.admin()
	for name, spec := range map[string]string{"rsa": "RSA_2048", "p384": "ECC_NIST_P384", "ed25519": "ECC_NIST_EDWARDS25519", "hmac": "HMAC_256"} {
		usage := map[bool]string{true: "GENERATE_VERIFY_MAC", false: "SIGN_VERIFY"}[name == "hmac"]
		id := l.callKMS("CreateKey", object{"Origin": "EXTERNAL", "KeySpec": spec, "KeyUsage": usage})["KeyMetadata"].(object)["KeyId"]
		l.callKMS("CreateAlias", object{"AliasName": "alias/" + name, "TargetKeyId": id})
		parameters := l.callKMS("GetParametersForImport", object{"KeyId": id, "WrappingAlgorithm": "RSA_AES_KEY_WRAP_SHA_256", "WrappingKeySpec": "RSA_2048"})
		l.callKMS("ImportKeyMaterial", object{
			"KeyId": id, "ImportToken": parameters["ImportToken"], "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE",
			"EncryptedKeyMaterial": wrapped(t, parameters, from.Keys[name].Material["2"]),
		})
		expect := func(version, input, want string) {
			t.Helper()
			for _, m := range of(from.Made, name) {
				if !strings.Contains(fmt.Sprint(m.Request), "vault:v"+version) {
					continue
				}
				if _, answer := admin.present("transit", m, object{"input": encoded(input)}); !strings.Contains(answer, want) {
					t.Errorf("verify/%s of %q, with version %s and %.40v, = %.200s, want %s", name, input, version, m.Request, answer, want)
				}
			}
		}
		expect("2", "hello", `"valid":true`)
		expect("1", "hello", "cannot tell")
		for _, line := range knownToBeFalse[name] {
			admin.want(line)
		}
		l.callKMS("TagResource", object{"KeyId": id, "Tags": []object{{"TagKey": "vault:version", "TagValue": "2"}}})
		expect("2", "other", `"valid":false`)
		expect("1", "hello", "too old")
	}
	admin.want(`PUT transit/sign/p384 {"input":"aGk=","marshaling_algorithm":"jws"} => 200 "vault:v2:[\w-]{128}"`)
	admin.want(`PUT transit/verify/p384 {"input":"aGk=","marshaling_algorithm":"jws","signature":"$signature"} => 200 "valid":true`)
	admin.want(`PUT transit/verify/p384 {"input":"aGk=","signature":"vault:v2:AAAA"} => 400 not ASN.1`)
	for salt, want := range map[string]string{"auto": "true", "222": "true", "hash": "false"} {
		for _, m := range of(from.Made, "rsa")[4:5] { // version 2 with Vault's defaults
			if _, answer := admin.present("transit", m, object{"salt_length": salt}); !strings.Contains(answer, `"valid":`+want) {
				t.Errorf("verify of the longest salt with salt_length=%s = %.200s, want %s", salt, answer, want)
			}
		}
	}
}
