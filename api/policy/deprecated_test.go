package policy

import "testing"

// TestProgramOfTheFirstRelease uses the engine by the names of release 0.1.0.
func TestProgramOfTheFirstRelease(t *testing.T) {
	const document = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:Decrypt","Resource":"*"}]}`
	if _, err := Parse(document, IdentityPolicy); err != nil {
		t.Errorf("Parse(an identity policy) = %v, want no error", err)
	}
	set, err := ParseGrantOperations([]string{"Decrypt", "Sign"})
	if err != nil || !set.Has(GrantDecrypt) || !set.Has(GrantSign) || set.Has(GrantEncrypt) {
		t.Errorf("ParseGrantOperations(Decrypt, Sign) = %v, %v; want exactly these two", set.Names(), err)
	}
}
