package fsm

// GrantOps is a set of grant operations, one bit each. The bits are stored and never reused.
type GrantOps uint32

// Grant operations.
const (
	GrantDecrypt                             GrantOps = 1 << 0
	GrantEncrypt                             GrantOps = 1 << 1
	GrantGenerateDataKey                     GrantOps = 1 << 2
	GrantGenerateDataKeyWithoutPlaintext     GrantOps = 1 << 3
	GrantReEncryptFrom                       GrantOps = 1 << 4
	GrantReEncryptTo                         GrantOps = 1 << 5
	GrantSign                                GrantOps = 1 << 6
	GrantVerify                              GrantOps = 1 << 7
	GrantGetPublicKey                        GrantOps = 1 << 8
	GrantCreateGrant                         GrantOps = 1 << 9
	GrantRetireGrant                         GrantOps = 1 << 10
	GrantDescribeKey                         GrantOps = 1 << 11
	GrantGenerateDataKeyPair                 GrantOps = 1 << 12
	GrantGenerateDataKeyPairWithoutPlaintext GrantOps = 1 << 13
	GrantGenerateMac                         GrantOps = 1 << 14
	GrantVerifyMac                           GrantOps = 1 << 15
	GrantDeriveSharedSecret                  GrantOps = 1 << 16
	GrantEncapsulate                         GrantOps = 1 << 17 // from LevelServiceGrants on, as the next
	GrantDecapsulate                         GrantOps = 1 << 18

	// initialGrantOps are those that every version knows.
	initialGrantOps = GrantDeriveSharedSecret<<1 - 1
	keyGrantOps     = GrantDecapsulate<<1 - 1
	// GrantSecretOps are the operations on the secrets of a keyring, from LevelSecrets on.
	GrantSecretOps          = allGrantOps &^ keyGrantOps
	allGrantOps    GrantOps = 1<<len(grantOpNames) - 1
)

// grantOpNames are the operations' names in the API, in the order of their bits. It is the order in which AWS lists them.
var grantOpNames = [...]string{
	"Decrypt", "Encrypt", "GenerateDataKey", "GenerateDataKeyWithoutPlaintext", "ReEncryptFrom", "ReEncryptTo", "Sign", "Verify", "GetPublicKey",
	"CreateGrant", "RetireGrant", "DescribeKey", "GenerateDataKeyPair", "GenerateDataKeyPairWithoutPlaintext", "GenerateMac", "VerifyMac",
	"DeriveSharedSecret", "Encapsulate", "Decapsulate",
	"secrets:CreateSecret", "secrets:DescribeSecret", "secrets:DestroySecret", "secrets:GetSecretValue", "secrets:ListSecrets",
	"secrets:PutSecretValue", "secrets:UpdateSecret", "secrets:UseSecret",
}

// GrantOpNamed returns the grant operation of a name, 0 if no grant can allow it.
func GrantOpNamed(name string) GrantOps {
	for i := range grantOpNames {
		if grantOpNames[i] == name {
			return 1 << i
		}
	}
	return 0
}

// Names returns the names of the operations in the set.
func (o GrantOps) Names() []string {
	names := make([]string, 0, len(grantOpNames))
	for i, name := range grantOpNames {
		if o>>i&1 != 0 {
			names = append(names, name)
		}
	}
	return names
}
