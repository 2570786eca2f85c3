// Package policy is where release 0.1.0 had the policy engine.
//
// Deprecated: import github.com/trentkms/trent/region/policy.
package policy

import "github.com/trentkms/trent/region/policy"

type (
	CharactersError = policy.CharactersError
	ConditionResult = policy.ConditionResult
	Constraint      = policy.Constraint
	ConstraintType  = policy.ConstraintType
	Context         = policy.Context
	Decision        = policy.Decision
	Display         = policy.Display
	Effect          = policy.Effect
	Explanation     = policy.Explanation
	Grant           = policy.Grant
	GrantOperation  = policy.GrantOperation
	GrantOperations = policy.GrantOperations
	GrantPrincipal  = policy.GrantPrincipal
	GrantResult     = policy.GrantResult
	InvalidARNError = policy.InvalidARNError
	Key             = policy.Key
	KeyID           = policy.KeyID
	KeySet          = policy.KeySet
	Kind            = policy.Kind
	MalformedError  = policy.MalformedError
	ManagedPolicy   = policy.ManagedPolicy
	MapContext      = policy.MapContext
	Outcome         = policy.Outcome
	Pairs           = policy.Pairs
	Permission      = policy.Permission
	Policy          = policy.Policy
	PolicyType      = policy.PolicyType
	Principal       = policy.Principal
	PrincipalKind   = policy.PrincipalKind
	PrincipalRef    = policy.PrincipalRef
	PrincipalType   = policy.PrincipalType
	Refusal         = policy.Refusal
	Request         = policy.Request
	Resource        = policy.Resource
	ResourceType    = policy.ResourceType
	StatementResult = policy.StatementResult
	Step            = policy.Step
	TooLargeError   = policy.TooLargeError
	Values          = policy.Values
)

const (
	AccountPrincipal                          = policy.AccountPrincipal
	Allow                                     = policy.Allow
	Allowed                                   = policy.Allowed
	Boundary                                  = policy.Boundary
	DefaultEndpointPolicy                     = policy.DefaultEndpointPolicy
	Deny                                      = policy.Deny
	EncryptionContextEquals                   = policy.EncryptionContextEquals
	EncryptionContextSubset                   = policy.EncryptionContextSubset
	EndpointPolicy                            = policy.EndpointPolicy
	EndpointPolicyLimit                       = policy.EndpointPolicyLimit
	ExplicitDeny                              = policy.ExplicitDeny
	FederatedUser                             = policy.FederatedUser
	FederatedUserPrincipal                    = policy.FederatedUserPrincipal
	GrantPolicy                               = policy.GrantPolicy
	GroupInlineLimit                          = policy.GroupInlineLimit
	Guardrail                                 = policy.Guardrail
	GuardrailLimit                            = policy.GuardrailLimit
	IdentityBasedPolicy                       = policy.IdentityBasedPolicy
	IdentityPolicy                            = policy.IdentityPolicy
	ImplicitDeny                              = policy.ImplicitDeny
	KeyBypassPolicyLockoutSafetyCheck         = policy.KeyBypassPolicyLockoutSafetyCheck
	KeyCalledVia                              = policy.KeyCalledVia
	KeyCalledViaFirst                         = policy.KeyCalledViaFirst
	KeyCalledViaLast                          = policy.KeyCalledViaLast
	KeyCallerAccount                          = policy.KeyCallerAccount
	KeyCurrentTime                            = policy.KeyCurrentTime
	KeyDataKeyPairSpec                        = policy.KeyDataKeyPairSpec
	KeyEncryptionAlgorithm                    = policy.KeyEncryptionAlgorithm
	KeyEncryptionContext                      = policy.KeyEncryptionContext
	KeyEncryptionContextKeys                  = policy.KeyEncryptionContextKeys
	KeyEpochTime                              = policy.KeyEpochTime
	KeyExpirationModel                        = policy.KeyExpirationModel
	KeyFederatedProvider                      = policy.KeyFederatedProvider
	KeyGrantConstraintSourceArn               = policy.KeyGrantConstraintSourceArn
	KeyGrantConstraintType                    = policy.KeyGrantConstraintType
	KeyGrantIsForAWSResource                  = policy.KeyGrantIsForAWSResource
	KeyGrantOperations                        = policy.KeyGrantOperations
	KeyGranteePrincipal                       = policy.KeyGranteePrincipal
	KeyGranteeServicePrincipal                = policy.KeyGranteeServicePrincipal
	KeyKeyAgreementAlgorithm                  = policy.KeyKeyAgreementAlgorithm
	KeyKeyOrigin                              = policy.KeyKeyOrigin
	KeyKeySpec                                = policy.KeyKeySpec
	KeyKeyUsage                               = policy.KeyKeyUsage
	KeyMacAlgorithm                           = policy.KeyMacAlgorithm
	KeyMessageType                            = policy.KeyMessageType
	KeyMultiFactorAuthAge                     = policy.KeyMultiFactorAuthAge
	KeyMultiFactorAuthPresent                 = policy.KeyMultiFactorAuthPresent
	KeyMultiRegion                            = policy.KeyMultiRegion
	KeyMultiRegionKeyType                     = policy.KeyMultiRegionKeyType
	KeyPolicy                                 = policy.KeyPolicy
	KeyPolicyLimit                            = policy.KeyPolicyLimit
	KeyPrimaryRegion                          = policy.KeyPrimaryRegion
	KeyPrincipalAccount                       = policy.KeyPrincipalAccount
	KeyPrincipalArn                           = policy.KeyPrincipalArn
	KeyPrincipalIsAWSService                  = policy.KeyPrincipalIsAWSService
	KeyPrincipalOrgID                         = policy.KeyPrincipalOrgID
	KeyPrincipalOrgPaths                      = policy.KeyPrincipalOrgPaths
	KeyPrincipalServiceName                   = policy.KeyPrincipalServiceName
	KeyPrincipalServiceNamesList              = policy.KeyPrincipalServiceNamesList
	KeyPrincipalTag                           = policy.KeyPrincipalTag
	KeyPrincipalType                          = policy.KeyPrincipalType
	KeyReEncryptOnSameKey                     = policy.KeyReEncryptOnSameKey
	KeyRecipientImageSha384                   = policy.KeyRecipientImageSha384
	KeyRecipientNitroTPMPCR                   = policy.KeyRecipientNitroTPMPCR
	KeyRecipientPCR                           = policy.KeyRecipientPCR
	KeyReferer                                = policy.KeyReferer
	KeyReplicaRegion                          = policy.KeyReplicaRegion
	KeyRequestAlias                           = policy.KeyRequestAlias
	KeyRequestTag                             = policy.KeyRequestTag
	KeyRequestedRegion                        = policy.KeyRequestedRegion
	KeyResourceAccount                        = policy.KeyResourceAccount
	KeyResourceAliases                        = policy.KeyResourceAliases
	KeyResourceOrgID                          = policy.KeyResourceOrgID
	KeyResourceOrgPaths                       = policy.KeyResourceOrgPaths
	KeyResourceTag                            = policy.KeyResourceTag
	KeyRetiringPrincipal                      = policy.KeyRetiringPrincipal
	KeyRetiringServicePrincipal               = policy.KeyRetiringServicePrincipal
	KeyRotationPeriodInDays                   = policy.KeyRotationPeriodInDays
	KeySTSExternalID                          = policy.KeySTSExternalID
	KeySTSRoleSessionName                     = policy.KeySTSRoleSessionName
	KeySTSTransitiveTagKeys                   = policy.KeySTSTransitiveTagKeys
	KeyScheduleKeyDeletionPendingWindowInDays = policy.KeyScheduleKeyDeletionPendingWindowInDays
	KeySecureTransport                        = policy.KeySecureTransport
	KeySigningAlgorithm                       = policy.KeySigningAlgorithm
	KeySourceAccount                          = policy.KeySourceAccount
	KeySourceArn                              = policy.KeySourceArn
	KeySourceIP                               = policy.KeySourceIP
	KeySourceIdentity                         = policy.KeySourceIdentity
	KeySourceOrgID                            = policy.KeySourceOrgID
	KeySourceOrgPaths                         = policy.KeySourceOrgPaths
	KeySourceVpc                              = policy.KeySourceVpc
	KeySourceVpce                             = policy.KeySourceVpce
	KeyTagKeys                                = policy.KeyTagKeys
	KeyTokenIssueTime                         = policy.KeyTokenIssueTime
	KeyTrailingDaysWithoutKeyUsage            = policy.KeyTrailingDaysWithoutKeyUsage
	KeyUnknown                                = policy.KeyUnknown
	KeyUserAgent                              = policy.KeyUserAgent
	KeyUserID                                 = policy.KeyUserID
	KeyUsername                               = policy.KeyUsername
	KeyValidTo                                = policy.KeyValidTo
	KeyViaAWSService                          = policy.KeyViaAWSService
	KeyViaService                             = policy.KeyViaService
	KeyVpcSourceIP                            = policy.KeyVpcSourceIP
	KeyVpceOrgPaths                           = policy.KeyVpceOrgPaths
	KeyWrappingAlgorithm                      = policy.KeyWrappingAlgorithm
	KeyWrappingKeySpec                        = policy.KeyWrappingKeySpec
	ManagedPolicyLimit                        = policy.ManagedPolicyLimit
	NoConstraint                              = policy.NoConstraint
	NoPolicy                                  = policy.NoPolicy
	PermissionsBoundary                       = policy.PermissionsBoundary
	ProviderPrincipal                         = policy.ProviderPrincipal
	ResourceAlias                             = policy.ResourceAlias
	ResourceBasedPolicy                       = policy.ResourceBasedPolicy
	ResourceGrantee                           = policy.ResourceGrantee
	ResourceKey                               = policy.ResourceKey
	ResourceNewKey                            = policy.ResourceNewKey
	ResourceNone                              = policy.ResourceNone
	ResourceOther                             = policy.ResourceOther
	ResourceRole                              = policy.ResourceRole
	RoleInlineLimit                           = policy.RoleInlineLimit
	RolePrincipal                             = policy.RolePrincipal
	RoleSession                               = policy.RoleSession
	Root                                      = policy.Root
	RootUser                                  = policy.RootUser
	Service                                   = policy.Service
	ServiceControlPolicy                      = policy.ServiceControlPolicy
	ServicePrincipal                          = policy.ServicePrincipal
	SessionBasedPolicy                        = policy.SessionBasedPolicy
	SessionPolicy                             = policy.SessionPolicy
	SessionPolicyLimit                        = policy.SessionPolicyLimit
	SessionPrincipal                          = policy.SessionPrincipal
	TrustPolicy                               = policy.TrustPolicy
	TrustPolicyLimit                          = policy.TrustPolicyLimit
	UniqueIDPrincipal                         = policy.UniqueIDPrincipal
	User                                      = policy.User
	UserInlineLimit                           = policy.UserInlineLimit
	UserPrincipal                             = policy.UserPrincipal
	VPCEndpointPolicy                         = policy.VPCEndpointPolicy
	WebIdentity                               = policy.WebIdentity
)

var (
	ErrInvalidPrincipal = policy.ErrInvalidPrincipal
	ErrLockout          = policy.ErrLockout
)

func Absent() Values                                        { return policy.Absent() }
func CheckLockout(req *Request, newPolicy *Policy) error    { return policy.CheckLockout(req, newPolicy) }
func Decide(req *Request) Decision                          { return policy.Decide(req) }
func DecideEndpoint(req *Request) Decision                  { return policy.DecideEndpoint(req) }
func DecideRetireGrant(req *Request, g *Grant) Decision     { return policy.DecideRetireGrant(req, g) }
func EqualKeys(key string, variable string) bool            { return policy.EqualKeys(key, variable) }
func Explain(req *Request) Explanation                      { return policy.Explain(req) }
func ExplainRetireGrant(req *Request, g *Grant) Explanation { return policy.ExplainRetireGrant(req, g) }
func Flag(v bool) Values                                    { return policy.Flag(v) }
func Lookup(p Pairs, variable string) Values                { return policy.Lookup(p, variable) }
func ManagedPolicies() []ManagedPolicy                      { return policy.ManagedPolicies() }
func Many(v []string) Values                                { return policy.Many(v) }
func MapPairs(m map[string]string) Pairs                    { return policy.MapPairs(m) }
func NewGrantPrincipal(arn string, uniqueID string) (GrantPrincipal, error) {
	return policy.NewGrantPrincipal(arn, uniqueID)
}
func NewMapContext(values map[string][]string) MapContext { return policy.NewMapContext(values) }
func NonEmpty(v string) Values                            { return policy.NonEmpty(v) }
func One(v string) Values                                 { return policy.One(v) }
func PairKeys(p Pairs) Values                             { return policy.PairKeys(p) }
func Parse(document string, kind Kind) (*Policy, error)   { return policy.Parse(document, kind) }
func ParseGrantOperations(names []string) (GrantOperations, error) {
	return policy.ParseGrantOperations(names)
}
func ParsePrincipal(s string) (PrincipalRef, error) { return policy.ParsePrincipal(s) }
func ParseStored(document string, kind Kind) (*Policy, error) {
	return policy.ParseStored(document, kind)
}
func PermissionFor(action string, t ResourceType) (Permission, bool) {
	return policy.PermissionFor(action, t)
}
func Permissions() []Permission { return policy.Permissions() }
func Rewrite(document string, display Display) (string, error) {
	return policy.Rewrite(document, display)
}
func Size(document string) int { return policy.Size(document) }
func Void() Values             { return policy.Void() }

// The operations of grants were constants. Their bits now follow from the table of permissions.
var (
	GrantCreateGrant                         = grantOperation("CreateGrant")
	GrantDecrypt                             = grantOperation("Decrypt")
	GrantDeriveSharedSecret                  = grantOperation("DeriveSharedSecret")
	GrantDescribeKey                         = grantOperation("DescribeKey")
	GrantEncrypt                             = grantOperation("Encrypt")
	GrantGenerateDataKey                     = grantOperation("GenerateDataKey")
	GrantGenerateDataKeyPair                 = grantOperation("GenerateDataKeyPair")
	GrantGenerateDataKeyPairWithoutPlaintext = grantOperation("GenerateDataKeyPairWithoutPlaintext")
	GrantGenerateDataKeyWithoutPlaintext     = grantOperation("GenerateDataKeyWithoutPlaintext")
	GrantGenerateMac                         = grantOperation("GenerateMac")
	GrantGetPublicKey                        = grantOperation("GetPublicKey")
	GrantReEncryptFrom                       = grantOperation("ReEncryptFrom")
	GrantReEncryptTo                         = grantOperation("ReEncryptTo")
	GrantRetireGrant                         = grantOperation("RetireGrant")
	GrantSign                                = grantOperation("Sign")
	GrantVerify                              = grantOperation("Verify")
	GrantVerifyMac                           = grantOperation("VerifyMac")
)

func grantOperation(name string) GrantOperation {
	set, err := policy.ParseGrantOperations([]string{name})
	if err != nil {
		panic(err)
	}
	return GrantOperation(set)
}
