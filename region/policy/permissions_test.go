package policy

import (
	"slices"
	"strings"
	"testing"
)

// reference is the permissions reference in words: action, policy type, cross-account, resource, grant, condition keys. The
// letters are the reference's groups.
const reference = `
CancelKeyDeletion                   Key No  key   -  K
ConnectCustomKeyStore               IAM No  *     -  A
CreateAlias                         IAM No  alias -  A ViaService
CreateAlias                         Key No  key   -  K
CreateCustomKeyStore                IAM No  *     -  A
CreateGrant                         Key Yes key   G  E K GrantConstraintType GranteePrincipal GrantIsForAWSResource GrantOperations RetiringPrincipal GrantConstraintSourceArn GranteeServicePrincipal RetiringServicePrincipal
CreateKey                           IAM No  *     -  A T BypassPolicyLockoutSafetyCheck KeySpec KeyUsage KeyOrigin MultiRegion MultiRegionKeyType ViaService ResourceTag
Decapsulate Key Yes key G K RequestAlias
Encapsulate Key Yes key G K RequestAlias
Decrypt                             Key Yes key   G  C E K R
DeleteAlias                         IAM No  alias -  A ViaService
DeleteAlias                         Key No  key   -  K
DeleteCustomKeyStore                IAM No  *     -  A
DeleteImportedKeyMaterial           Key No  key   -  K
DeriveSharedSecret                  Key Yes key   G  K KeyAgreementAlgorithm RequestAlias R
DescribeCustomKeyStores             IAM No  *     -  A
DescribeKey                         Key Yes key   G  K RequestAlias
DisableKey                          Key No  key   -  K TrailingDaysWithoutKeyUsage
DisableKeyRotation                  Key No  key   -  K
DisconnectCustomKeyStore            IAM No  *     -  A
EnableKey                           Key No  key   -  K
EnableKeyRotation                   Key No  key   -  K RotationPeriodInDays
Encrypt                             Key Yes key   G  C E K
GenerateDataKey                     Key Yes key   G  C E K R
GenerateDataKeyPair                 Key Yes key   G  C E K R DataKeyPairSpec
GenerateDataKeyPairWithoutPlaintext Key Yes key   G  C E K DataKeyPairSpec
GenerateDataKeyWithoutPlaintext     Key Yes key   G  C E K
GenerateMac                         Key Yes key   G  K MacAlgorithm RequestAlias
GenerateRandom                      IAM No  *     -  R
GetKeyLastUsage                     Key No  key   -  K
GetKeyPolicy                        Key No  key   -  K PolicyName
GetKeyRotationStatus                Key Yes key   -  K
GetParametersForImport              Key No  key   -  K WrappingAlgorithm WrappingKeySpec
GetPublicKey                        Key Yes key   G  K RequestAlias
ImportKeyMaterial                   Key No  key   -  K ExpirationModel ValidTo
ListAliases                         IAM No  *     -
ListGrants                          Key Yes key   -  K GrantIsForAWSResource
ListKeyPolicies                     Key No  key   -  K
ListKeyRotations                    Key No  key   -  K
ListKeys                            IAM No  *     -
ListResourceTags                    Key No  key   -  K
ListRetirableGrants                 IAM No  *     -
MoveTransitKey                      Key No  key   -  K
PutKeyPolicy                        Key No  key   -  K BypassPolicyLockoutSafetyCheck PolicyName
ReEncryptFrom                       Key Yes key   G  C E K ReEncryptOnSameKey
ReEncryptTo                         Key Yes key   G  C E K ReEncryptOnSameKey
ReplicateKey                        Key No  key   -  K ReplicaRegion
RetireGrant                         IAM Yes key   G  E A ResourceAliases ResourceTag GrantConstraintType ViaService
RevokeGrant                         Key Yes key   -  K GrantIsForAWSResource
RotateKeyOnDemand                   Key No  key   -  K
ScheduleKeyDeletion                 Key No  key   -  K ScheduleKeyDeletionPendingWindowInDays TrailingDaysWithoutKeyUsage
Sign                                Key Yes key   G  K MessageType RequestAlias SigningAlgorithm
SynchronizeMultiRegionKey           IAM No  key   -  KeySpec KeyUsage KeyOrigin MultiRegion MultiRegionKeyType ResourceAliases ResourceTag
TagResource                         Key No  key   -  K T
TagResource                         IAM No  new   -  K T
UntagResource                       Key No  key   -  K T
UpdateAlias                         IAM No  alias -  A ViaService
UpdateAlias                         Key No  key   -  K
UpdateCustomKeyStore                IAM No  *     -  A
UpdateKeyDescription                Key No  key   -  K
UpdatePrimaryRegion                 Key No  key   -  K PrimaryRegion
Verify                              Key Yes key   G  K MessageType RequestAlias SigningAlgorithm
VerifyMac                           Key Yes key   G  K MacAlgorithm RequestAlias`

var referenceGroups = map[string]string{
	"K": "kms:CallerAccount kms:KeySpec kms:KeyUsage kms:KeyOrigin kms:MultiRegion kms:MultiRegionKeyType kms:ResourceAliases aws:ResourceTag/k kms:ViaService",
	"A": "kms:CallerAccount", "C": "kms:EncryptionAlgorithm kms:RequestAlias", "E": "kms:EncryptionContext:k kms:EncryptionContextKeys",
	"R": "kms:RecipientAttestation:ImageSha384 kms:RecipientAttestation:PCR0 kms:RecipientAttestation:NitroTPMPCR0",
	"T": "aws:RequestTag/k aws:TagKeys", "ResourceTag": "aws:ResourceTag/k",
}

// TestPermissions compares the table with the reference, row by row.
func TestPermissions(t *testing.T) {
	rows := strings.Split(strings.TrimSpace(reference), "\n")
	if ofKMS := slices.DeleteFunc(Permissions(), func(p Permission) bool { return OnSecrets(p.Action) }); len(rows) != len(ofKMS) {
		t.Errorf("the reference has %d rows, the table %d", len(rows), len(ofKMS))
	}
	for _, row := range rows {
		f := strings.Fields(row)
		action := "kms:" + f[0]
		resource := map[string]ResourceType{"key": ResourceKey, "alias": ResourceAlias, "*": ResourceNone, "new": ResourceNewKey}[f[3]]
		p, ok := PermissionFor(action, resource)
		if !ok {
			t.Errorf("%s on %s is not in the table", action, f[3])
			continue
		}
		if p.KeyPolicy != (f[1] == "Key") || p.CrossAccount != (f[2] == "Yes") || p.Grant != (f[4] == "G") {
			t.Errorf("%s on %s: %+v", action, f[3], p)
		}
		var want KeySet
		for _, name := range f[5:] {
			full, ok := referenceGroups[name]
			if !ok {
				full = "kms:" + name
			}
			for _, key := range strings.Fields(full) {
				id := newKey(key).ID
				if id == KeyUnknown || id >= endOfRestricted {
					t.Fatalf("%s is no restricted key", key)
				}
				want |= 1 << id
			}
		}
		if p.Keys != want {
			t.Errorf("%s on %s: keys %b, want %b", action, f[3], p.Keys, want)
		}
	}
}

func TestPermissionTable(t *testing.T) {
	if !slices.IsSortedFunc(permissions[:], func(a, b Permission) int { return strings.Compare(a.Action, b.Action) }) {
		t.Error("the table is not sorted")
	}
	if _, ok := PermissionFor("kms:ReEncrypt", ResourceKey); ok {
		t.Error("kms:ReEncrypt is a permission")
	}
	if _, ok := PermissionFor("kms:Encrypt", ResourceAlias); ok {
		t.Error("Encrypt applies to an alias")
	}
	if p, ok := PermissionFor("kms:ListRetirableGrants", ResourceGrantee); !ok || p.Resource != ResourceNone {
		t.Error("ListRetirableGrants does not apply to a grantee")
	}
	if n := len(Permissions()); n != len(permissions) {
		t.Errorf("%d rows", n)
	}
	if !slices.IsSortedFunc(keyRows[:], func(a, b keyRow) int { return strings.Compare(a.name, b.name) }) {
		t.Error("the condition keys are not sorted")
	}
	// Every restricted key belongs to some operation, or no policy could ever use it.
	var used KeySet
	for _, p := range permissions {
		used |= p.Keys
	}
	for id := KeyID(1); id < endOfRestricted; id++ {
		if !used.Has(id) {
			t.Errorf("no operation has the key %d", id)
		}
	}
}

// TestConditionKeys: a key is found by its name in any case; one of a family by what follows its name, which it must have.
func TestConditionKeys(t *testing.T) {
	for _, row := range keyRows {
		written, variable := strings.ToUpper(row.name), ""
		if row.family {
			if k := newKey(written); k.ID != KeyUnknown {
				t.Errorf("%s without a variable part is %+v", written, k)
			}
			variable = "7:a"
		} else if k := newKey(written + "x"); k.ID == row.id {
			t.Errorf("%sx is %+v", written, k)
		}
		want := Key{ID: row.id, Name: row.name + variable, Variable: variable, Multi: row.multi, written: written + strings.ToUpper(variable), iamOnly: row.iamOnly}
		for _, d := range deprecated {
			if row.name == d.old {
				want.Name = d.name
			}
		}
		if k := newKey(want.written); *k != want {
			t.Errorf("%+v, want %+v", k, want)
		}
	}
}

// TestManagedPolicies: every built-in policy can be attached as it is, and is there once.
func TestManagedPolicies(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range ManagedPolicies() {
		if _, err := ParseStored(m.Document, IdentityPolicy); err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
		path := strings.HasPrefix(m.Path, "/") && strings.HasSuffix(m.Path, "/") && !strings.Contains(m.Name, "/")
		if seen[m.Name] || !path || m.Name == "" || m.Description == "" || m.ServiceRole != (m.Path == "/aws-service-role/") {
			t.Errorf("%+v", m)
		}
		seen[m.Name] = true
	}
	if !seen["AdministratorAccess"] || !seen["AmazonS3FullAccess"] || len(seen) < 1000 {
		t.Errorf("%d policies", len(seen))
	}
	if m := fromAWS("job-function/Billing", "[]"); m.ARN("aws-cn") != "arn:aws-cn:iam::aws:policy/job-function/Billing" || !strings.Contains(m.Document, "none:null") || !strings.Contains(m.Description, "nothing") {
		t.Errorf("%+v", m)
	}
}

// TestWildcards: the wildcards of the default statements reach the operations that they reach in AWS.
func TestWildcards(t *testing.T) {
	tests := map[string][]string{
		"kms:Create*":          {"kms:CreateAlias", "kms:CreateCustomKeyStore", "kms:CreateGrant", "kms:CreateKey"},
		"kms:Describe*":        {"kms:DescribeCustomKeyStores", "kms:DescribeKey"},
		"kms:Enable*":          {"kms:EnableKey", "kms:EnableKeyRotation"},
		"kms:List*":            {"kms:ListAliases", "kms:ListGrants", "kms:ListKeyPolicies", "kms:ListKeyRotations", "kms:ListKeys", "kms:ListResourceTags", "kms:ListRetirableGrants"},
		"kms:Put*":             {"kms:PutKeyPolicy"},
		"kms:Update*":          {"kms:UpdateAlias", "kms:UpdateCustomKeyStore", "kms:UpdateKeyDescription", "kms:UpdatePrimaryRegion"},
		"kms:Revoke*":          {"kms:RevokeGrant"},
		"kms:Disable*":         {"kms:DisableKey", "kms:DisableKeyRotation"},
		"kms:Get*":             {"kms:GetKeyLastUsage", "kms:GetKeyPolicy", "kms:GetKeyRotationStatus", "kms:GetParametersForImport", "kms:GetPublicKey"},
		"kms:Delete*":          {"kms:DeleteAlias", "kms:DeleteCustomKeyStore", "kms:DeleteImportedKeyMaterial"},
		"kms:GenerateDataKey*": {"kms:GenerateDataKey", "kms:GenerateDataKeyPair", "kms:GenerateDataKeyPairWithoutPlaintext", "kms:GenerateDataKeyWithoutPlaintext"},
		"kms:ReEncrypt*":       {"kms:ReEncryptFrom", "kms:ReEncryptTo"},
	}
	for pattern, want := range tests {
		set := compileActions([]string{pattern}, false)
		var got []string
		for row, p := range permissions {
			if set.known.has(row) && !slices.Contains(got, p.Action) {
				got = append(got, p.Action)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v", pattern, got)
		}
	}
}
