package api

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// TestEveryTokenIsChecked: an operation that did not show its grant tokens to the pipeline would accept forged ones.
func TestEveryTokenIsChecked(t *testing.T) {
	n := 0
	for _, op := range Operations() {
		in := op.newInput()
		field := reflect.ValueOf(in).Elem().FieldByName("GrantTokens")
		if !field.IsValid() {
			continue
		}
		n++
		field.Set(reflect.ValueOf(region.GrantTokens{List: []string{"token"}}))
		if bearer, ok := in.(region.Tokened); !ok || !slices.Equal(bearer.Tokens(), []string{"token"}) {
			t.Errorf("%s hides its grant tokens", op.Name)
		}
	}
	if n != 17 { // DeriveSharedSecret and the four data key operations included
		t.Errorf("%d operations take grant tokens", n)
	}
}

// TestGrantOperationsAgree: the state, the operations' rows and the policy engine know the same operations of grants.
func TestGrantOperationsAgree(t *testing.T) {
	for _, name := range region.GrantOperation("").Enum() {
		if names := fsm.GrantOpNamed(name).Names(); !slices.Equal(names, []string{name}) {
			t.Errorf("the state reads %s as %v", name, names)
		}
		if ops, err := policy.ParseGrantOperations([]string{name}); err != nil || !slices.Equal(ops.Names(), []string{name}) {
			t.Errorf("the policy engine reads %s as %v, %v", name, ops.Names(), err)
		}
		if byPermission()[name] == nil && !policy.OnSecrets(name) {
			t.Errorf("no operation has the permission %s", name)
		}
	}
}

// TestSuits: which operations a grant on a key can list, with the grant's split of ReEncrypt.
func TestSuits(t *testing.T) {
	always := "CreateGrant RetireGrant DescribeKey"
	for _, tt := range []struct {
		spec  shape.KeySpec
		usage shape.KeyUsageType
		ops   string
	}{
		{"SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "Encrypt Decrypt ReEncryptFrom ReEncryptTo GenerateDataKey GenerateDataKeyWithoutPlaintext GenerateDataKeyPair GenerateDataKeyPairWithoutPlaintext"},
		{"HMAC_256", "GENERATE_VERIFY_MAC", "GenerateMac VerifyMac"},
		{"RSA_2048", "ENCRYPT_DECRYPT", "Encrypt Decrypt ReEncryptFrom ReEncryptTo GetPublicKey"},
		{"RSA_2048", "SIGN_VERIFY", "Sign Verify GetPublicKey"},
		{"ML_DSA_44", "SIGN_VERIFY", "Sign Verify GetPublicKey"},
		{"ECC_NIST_P256", "KEY_AGREEMENT", "DeriveSharedSecret GetPublicKey"},
		{"ML_KEM_768", "ENCAPSULATE_DECAPSULATE", "Encapsulate Decapsulate GetPublicKey"},
	} {
		allowed := strings.Fields(tt.ops + " " + always)
		for _, op := range region.GrantOperation("").Enum() {
			if got, want := suits(op, tt.spec, tt.usage), slices.Contains(allowed, op) || policy.OnSecrets(op) && tt.spec == "SYMMETRIC_DEFAULT"; got != want {
				t.Errorf("%s %s %s: %v", tt.spec, tt.usage, op, got)
			}
		}
		if suits("Fly", tt.spec, tt.usage) {
			t.Error("an unknown operation is supported")
		}
	}
}
