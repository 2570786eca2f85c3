package policy

// ResourceType is what a permission applies to.
type ResourceType uint8

// Resource types.
const (
	ResourceNone    ResourceType = iota + 1 // no particular resource: only a Resource of "*" or "arn:…:*" covers it
	ResourceKey                             // a KMS key; has a key policy and grants
	ResourceAlias                           // an alias
	ResourceNewKey                          // the key that CreateKey is about to make: it has an ARN, its policy does not count yet
	ResourceGrantee                         // the principal that ListRetirableGrants names; "*" or a pattern of its ARN covers it
	ResourceRole                            // an IAM role that is being assumed; has a trust policy
	ResourceOther                           // anything else with an ARN, without a policy of its own
)

// Permission is one row of the permissions reference: an action on one type of resource. The rows are in permissiontable.go, which is written
// from the operations' declarations in package api.
type Permission struct {
	Action   string // "kms:" and the operation's name; ReEncrypt has two, ReEncryptFrom and ReEncryptTo. Or one on secrets
	Resource ResourceType
	// KeyPolicy says that the action takes effect in a key policy. If not, only identity policies can allow it.
	KeyPolicy bool
	// CrossAccount says that it is effective on the resources of another account.
	CrossAccount bool
	// Grant says that a grant can convey it.
	Grant bool
	// Keys are the restricted condition keys that exist in its context. Global keys always may.
	Keys KeySet
}

// Groups of condition keys as the reference names them. The declarations of operations use them by name.
const (
	keysOfCaller = 1<<KeyCallerAccount | 1<<KeyViaService
	keysOfKey    = keysOfCaller | 1<<KeyKeySpec | 1<<KeyKeyUsage | 1<<KeyKeyOrigin | 1<<KeyMultiRegion | 1<<KeyMultiRegionKeyType |
		1<<KeyResourceAliases | 1<<KeyResourceTag
	keysOfReplica     = keysOfKey &^ keysOfCaller
	keysOfCrypto      = 1<<KeyEncryptionAlgorithm | 1<<KeyRequestAlias
	keysOfContext     = 1<<KeyEncryptionContext | 1<<KeyEncryptionContextKeys
	keysOfAttestation = 1<<KeyRecipientImageSha384 | 1<<KeyRecipientPCR | 1<<KeyRecipientNitroTPMPCR
	keysOfTags        = 1<<KeyRequestTag | 1<<KeyTagKeys
	keysOfNewGrant    = 1<<KeyGrantConstraintType | 1<<KeyGranteePrincipal | 1<<KeyGrantIsForAWSResource | 1<<KeyGrantOperations |
		1<<KeyRetiringPrincipal | 1<<KeyGrantConstraintSourceArn | 1<<KeyGranteeServicePrincipal | 1<<KeyRetiringServicePrincipal
	keysOfNewKey = keysOfCaller | 1<<KeyBypassPolicyLockoutSafetyCheck | 1<<KeyKeySpec | 1<<KeyKeyUsage | 1<<KeyKeyOrigin |
		1<<KeyMultiRegion | 1<<KeyMultiRegionKeyType | 1<<KeyResourceTag
	keysOfSigning = 1<<KeyMessageType | 1<<KeyRequestAlias | 1<<KeySigningAlgorithm
	keysOfData    = keysOfCrypto | keysOfContext | keysOfKey
)

// Permissions returns the permissions reference, sorted by action.
func Permissions() []Permission { return append([]Permission(nil), permissions[:]...) }

// PermissionFor returns the row of an action, written as in the table, on a type of resource.
func PermissionFor(action string, t ResourceType) (Permission, bool) {
	first := findPermission(action)
	if first < 0 {
		return Permission{}, false
	}
	i := permissionRow(first, t)
	return permissions[i], permissions[i].Resource == t || t == ResourceGrantee && permissions[i].Resource == ResourceNone
}

// findPermission returns the index of an action's first row, -1 if the table has none. It compares exactly: a request's
// action is Trent's own text.
func findPermission(action string) int {
	low, high := 0, len(permissions)
	for low < high {
		middle := int(uint(low+high) >> 1)
		if permissions[middle].Action < action {
			low = middle + 1
		} else {
			high = middle
		}
	}
	if low < len(permissions) && permissions[low].Action == action {
		return low
	}
	return -1
}

// permissionRow returns the row for a type of resource among the rows of one action, or the action's first row if it has
// none for that type.
func permissionRow(first int, t ResourceType) int {
	if t == ResourceGrantee {
		t = ResourceNone
	}
	for i := first; i < len(permissions) && permissions[i].Action == permissions[first].Action; i++ {
		if permissions[i].Resource == t {
			return i
		}
	}
	return first
}

// actionBits is a set of rows of the table.
type actionBits [2]uint64

// The table must fit into actionBits: this fails to compile once it does not.
const _ = uint(64*len(actionBits{}) - len(permissions))

func (b *actionBits) add(i int)      { b[i>>6] |= 1 << (i & 63) }
func (b *actionBits) has(i int) bool { return b[i>>6]>>(i&63)&1 != 0 }
