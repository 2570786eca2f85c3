package fsm

import "testing"

// TestGrantOpNames: every bit has its operation's name, and no name is without a bit.
func TestGrantOpNames(t *testing.T) {
	if 1<<len(grantOpNames)-1 != allGrantOps {
		t.Errorf("%d names for the bits %b", len(grantOpNames), allGrantOps)
	}
	for op, name := range map[GrantOps]string{
		GrantDecrypt: "Decrypt", GrantReEncryptTo: "ReEncryptTo", GrantCreateGrant: "CreateGrant", GrantRetireGrant: "RetireGrant",
		GrantDescribeKey: "DescribeKey", GrantVerifyMac: "VerifyMac", GrantDeriveSharedSecret: "DeriveSharedSecret", GrantDecapsulate: "Decapsulate",
	} {
		if got := GrantOpNamed(name); got != op {
			t.Errorf("%s has the bit %b, want %b", name, got, op)
		}
	}
	if GrantOpNamed("ReEncrypt") != 0 {
		t.Error("ReEncrypt is no operation of grants")
	}
}
