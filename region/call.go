package region

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// PrincipalKind is the kind of an authenticated caller.
type PrincipalKind uint8

// Principal kinds.
const (
	PrincipalRoot PrincipalKind = iota + 1
	PrincipalUser
	PrincipalRoleSession
	PrincipalFederatedUser
	PrincipalService
	// PrincipalWebIdentity is the bearer of a provider's token. It has no permissions of its own: it assumes a role.
	PrincipalWebIdentity
	// PrincipalOperator is a named operator (NamedOperator), who calls the operator API alone.
	PrincipalOperator
)

// Caller is an authenticated principal. It is made once per access key and shared between requests; it is never changed.
type Caller struct {
	Kind        PrincipalKind
	Account     string // 12 digits
	ARN         string // arn:aws:iam::<account>:root, …:user/<path><name>, arn:aws:sts::…:assumed-role/<role>/<session>
	PrincipalID string // the account id for root, else the unique id
	UserName    string // users and named operators only
	AccessKeyID string
	// ServiceNames are all names of the caller if it is a service principal.
	ServiceNames []string
	// Standing is what decides what a user or role session may do, nil for the root user.
	Standing *Standing
	// Session is set for temporary credentials.
	Session *Session
	// Web is set for PrincipalWebIdentity.
	Web *WebIdentity
	// Deprecated: Engine is not used. Callers share their compiled policies.
	Engine atomic.Value
	// Reads are the documents that this identity was read from, with their versions.
	Reads []fsm.Read

	notedAt atomic.Int64 // the second in which NoteCaller took it last
}

// Resource is an entry of an audit record's resources.
type Resource struct {
	Account string
	ARN     string
}

// Conditions are the request's values of the kms: and aws: condition keys that depend on the operation. Zero values are absent.
type Conditions struct {
	EncryptionContext     shape.EncryptionContext
	EncryptionAlgorithm   string
	SigningAlgorithm      string
	MacAlgorithm          string
	MessageType           string
	KeyAgreementAlgorithm string
	DataKeyPairSpec       string
	WrappingAlgorithm     string
	WrappingKeySpec       string
	ExpirationModel       string
	ValidTo               time.Time
	// KeySpec, KeyUsage, KeyOrigin, MultiRegion are CreateKey's; on an operation with a key they are the key's own.
	KeySpec, KeyUsage, KeyOrigin string
	MultiRegion                  shape.Opt[bool]
	// Replica says that the new key is a replica.
	Replica                      bool
	RequestTags                  []fsm.Tag
	TagKeys                      []string
	PendingWindowDays            int32
	RotationPeriodDays           int32
	ReplicaRegion, PrimaryRegion string
	BypassLockout                shape.Opt[bool]
	PolicyName                   string
	ReEncryptOnSameKey           shape.Opt[bool]
	// IAM are those of IAM and STS operations, nil for others.
	IAM *IAMConditions
	// Recipient is the enclave that the answer of an attested call is for, nil for other calls.
	Recipient *attest.Document
}

// Target is one permission on one resource that a call needs. All targets of a call must be allowed.
type Target struct {
	// Permission is the action: of KMS without the prefix kms:, of IAM and STS with theirs.
	Permission string
	// Key is the key, nil for aliases, for operations without a key, and for a foreign key that does not exist.
	Key *fsm.Key
	// Account owns the resource; "" for operations without one.
	Account string
	// ARN is the resource's ARN, or "*".
	ARN string
	// Alias says that the resource is an alias, NewKey that it is the key that CreateKey is about to make.
	Alias, NewKey bool
	// RequestAlias is the alias name (alias/…) by which the request named the key, "" if it did not.
	RequestAlias string
	// FromCiphertext says that the key was found in the ciphertext, not named by the caller: the refusal must not reveal whether it exists.
	FromCiphertext bool
	// Grant is the grant that CreateGrant is about to make, as far as the request says, or that RetireGrant is to end. For RetireGrant the
	// grant decides, not the key policy. It is nil for all other operations.
	Grant *fsm.Grant
	// Principal says that the resource is a principal, which only ListRetirableGrants has.
	Principal bool
	// Identity is the user, group or role, and Policy the customer managed policy, that an IAM or STS operation is about; nil
	// if there is none of that name.
	Identity *fsm.Identity
	Policy   *fsm.ManagedPolicy
	// Provider is the OpenID Connect provider that an IAM operation is about, nil if there is none.
	Provider *fsm.OIDCProvider
	// Assumed says that Identity is the role to be assumed, whose trust policy decides too.
	Assumed    bool
	Conditions Conditions
}

// Decision is one allowed target: who decided, and the documents the decision was based on. Package api's authorizer makes
// it; an operation cannot run without one for each of its targets.
type Decision struct {
	// Policy names the policy type that allowed ("key policy", "identity policy", "grant", "root").
	Policy string
	Reads  []fsm.Read
	// Grant is the id of the grant that allowed, "" if a policy did.
	Grant string
}

// Edge is what an operation needs from package api during a call, because it depends on the request.
type Edge interface {
	// Allows reports whether the caller has another permission on a key of its account. Answers that list keys show only what the caller may see of
	// each.
	Allows(c *Call, k *fsm.Key, permission string) bool
	// CheckLockout returns policy.ErrLockout if the caller could not change the policy of the key any more once it is doc. The key has the
	// principals of doc already.
	CheckLockout(c *Call, key *fsm.Key, doc *policy.Policy) error
	// Suits reports whether an operation, named by its permission, works with keys of a spec and usage.
	Suits(operation string, spec shape.KeySpec, usage shape.KeyUsageType) bool
	// Claim describes the caller to another region.
	Claim(c *Call) Claim
	// Record renders the audit record of a change that will have succeeded with output out (nil if the operation has none).
	Record(c *Call, out any) []byte
}

// Call is one authenticated and authorized request. It belongs to one goroutine.
type Call struct {
	Operation string
	State     *fsm.State
	Caller    *Caller
	// Now is region time at the start of the call.
	Now       time.Time
	RequestID string
	EventID   string
	// SourceVpc and SourceVpce are the private endpoint that the request came over, "" for a public listener.
	SourceVpc, SourceVpce string
	DryRun                bool
	Targets               []Target
	Decisions             []Decision
	Resources             []Resource
	// The identity of a change: a retry with the same one is harmless.
	CommandID fsm.CommandID
	Attempt   int
	Signature [16]byte
	Edge      Edge
	// Work is how much work the call may still cause; nil for the region's own work.
	Work *work.Budget
	// Also are events of the region's own that belong to the change and are recorded with it.
	Also []InternalEvent
	// Gate is the hold under which a call that was refused twice proposes (Service.Hold), zero before.
	Gate cluster.Gate
	// Objects are the ids that the first attempt of a repeated change made.
	Objects []string
	// Service is set by the edge alone for calls that a registered service signed, nil for all others.
	Service *ServiceFacts
	// TokenGrants are the ids of the grants that the request's grant tokens were given out for.
	TokenGrants []string

	// notes are additionalEventData, in the order in which they were noted. They begin in noted, so a Call must not be copied.
	notes []Note
	noted [1]Note
	// proposed says that apply writes the record of the change, not the edge.
	proposed bool
	// repeat says that the change had taken effect before; the edge records it.
	repeat bool
}

// Note is one member of additionalEventData.
type Note struct{ Name, Value string }

// Note adds a member to the record's additionalEventData.
func (c *Call) Note(name, value string) {
	if c.notes == nil {
		c.notes = c.noted[:0]
	}
	c.notes = append(c.notes, Note{name, value})
}

// NoteMaterial adds the id of the material that was used, and returns it as the answer's KeyMaterialId. Only symmetric encryption keys have one.
func (c *Call) NoteMaterial(name string, k *fsm.Key, m *fsm.Material) shape.Opt[string] {
	if k.Spec != string(shape.KeySpecSymmetricDefault) || k.Store != "" {
		return shape.Opt[string]{}
	}
	id := hexID(m)
	c.Note(name, id)
	return shape.Some(id)
}

// Notes returns the members of additionalEventData.
func (c *Call) Notes() []Note { return c.notes }

// Proposed reports whether a change was proposed and took effect, or may have. Then apply writes its record on every node,
// and the edge must not write another.
func (c *Call) Proposed() bool { return c.proposed && !c.repeat }

// Made is the id of the object that the first attempt of a repeated change made.
func (c *Call) Made() (id string, err error) {
	if len(c.Objects) != 1 {
		return "", fault.Internal(fmt.Errorf("a remembered %s names %d objects", c.Operation, len(c.Objects)))
	}
	return c.Objects[0], nil
}

// Key is the key of the first target.
func (c *Call) Key() *fsm.Key { return c.Targets[0].Key }

// Millis is Now in the unit of the state.
func (c *Call) Millis() int64 { return c.Now.UnixMilli() }

// reads returns the documents that all decisions of the call and the caller's identity were based on.
func (c *Call) reads() []fsm.Read {
	n := len(c.Caller.Reads)
	if c.Service != nil {
		n += len(c.Service.Reads)
	}
	for i := range c.Decisions {
		n += len(c.Decisions[i].Reads)
	}
	all := append(make([]fsm.Read, 0, n+1), c.Caller.Reads...)
	if c.Caller.Account != "" && c.State.FeatureLevel() >= fsm.LevelAccountLimits {
		limits := fsm.Read{Doc: fsm.DocAccountLimits, Account: c.Caller.Account} // the account's guard rails
		limits.Version = c.State.Version(limits)
		all = append(all, limits)
	}
	if c.Service != nil {
		all = append(all, c.Service.Reads...)
	}
	for i := range c.Decisions {
		all = append(all, c.Decisions[i].Reads...)
	}
	return all
}
