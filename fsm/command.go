package fsm

// Kind names a kind of command. The numbers are in every log and are never reused.
type Kind uint16

// Command kinds.
const (
	KindTermStart        Kind = 1 // first entry of every leader's term; moves region time
	KindInitRegion       Kind = 2
	KindSetQuotas        Kind = 3
	KindPutAccount       Kind = 4
	KindPutAccessKey     Kind = 5
	KindDeleteAccessKey  Kind = 6
	KindPutDomainKey     Kind = 7
	KindAuditHead        Kind = 8
	KindCreateKey        Kind = 20
	KindSetDescription   Kind = 21
	KindSetEnabled       Kind = 22
	KindScheduleDeletion Kind = 23
	KindCancelDeletion   Kind = 24
	KindDeleteKey        Kind = 25
	KindPutKeyPolicy     Kind = 26
	KindTagKey           Kind = 27
	KindUntagKey         Kind = 28
	KindCreateAlias      Kind = 30
	KindUpdateAlias      Kind = 31
	KindDeleteAlias      Kind = 32
	KindSetRotation      Kind = 40
	KindRotateKey        Kind = 41
	KindImportMaterial   Kind = 42
	KindDeleteMaterial   Kind = 43
	KindExpireMaterial   Kind = 44
	KindRewrapMaterial   Kind = 45
	KindLastUsage        Kind = 46
	KindCreateGrant      Kind = 50
	KindDeleteGrant      Kind = 51
	KindPurgeGrants      Kind = 52

	KindPutIdentity         Kind = 60
	KindDeleteIdentity      Kind = 61
	KindPutManagedPolicy    Kind = 62
	KindDeleteManagedPolicy Kind = 63
	KindSetAccessKeyStatus  Kind = 64
	KindPutOIDCProvider     Kind = 65
	KindDeleteOIDCProvider  Kind = 66
)

// CommandID makes a retry harmless: the same call proposed again has the same id.
type CommandID [16]byte

// Command is one change as it is proposed. Its outcome depends only on the command and the state.
type Command struct {
	ID CommandID
	// Attempt is the SDK's attempt number (amz-sdk-request), 1 if it is not known.
	Attempt int
	// Settles says that this command, if it takes effect, settles its whole call: an earlier attempt that was delayed and is applied
	// later counts as a repeat, not as another call. It is set for attempts after the first, from LevelSettles on.
	Settles bool
	// Signature is a digest of the request's signature: the very same request again is a repeat at any attempt.
	Signature [16]byte
	// Time is the proposer's region time, milliseconds. Region time in the state never runs backwards, except by SetBackTime.
	Time int64
	// Era is that of Time (State.Era), of which the log keeps the lowest six bits.
	Era uint32
	// Reads are the documents the decision was based on; a changed one refuses the command (Stale).
	Reads []Read
	// Body is one of the command bodies of this package.
	Body Body
	// Audit is the change's audit record, worded for success, handed to the sink if the command takes effect.
	Audit []byte
}

// Body is the kind-specific part of a command.
type Body interface{ Kind() Kind }

// Doc is a kind of document that a decision can be based on.
type Doc uint8

// Documents with versions of their own.
const (
	DocKeyPolicy Doc = 1 // Account, Name = key id
	DocKeyTags   Doc = 2
	DocKeyAlias  Doc = 3 // the set of aliases of a key
	DocAlias     Doc = 4 // Account, Name = alias name
	DocAccessKey Doc = 5 // Name = access key id
	DocAccount   Doc = 6 // Account (identity part, not its counters)
	DocKey       Doc = 7 // the whole row
	DocGrant     Doc = 8 // Name = grant id
	DocIdentity  Doc = 9 // Name = unique id of a user, group or role: all that is attached to it
	// DocManagedPolicy is a customer managed policy; Name = unique id.
	DocManagedPolicy Doc = 10
	// DocOIDCProvider is an OpenID Connect provider; Account, Name = URL.
	DocOIDCProvider Doc = 11
	// DocAccountLimits is what an operator has set for an Account; in read sets from LevelAccountLimits on.
	DocAccountLimits Doc = 12
	// DocLogin is a login; Name = its hash. In read sets from LevelLogins on.
	DocLogin Doc = 13
)

// Read is one document of a read set with the version it had, 0 if it was absent.
type Read struct {
	Doc     Doc    `cbor:"1,keyasint"`
	Account string `cbor:"2,keyasint,omitempty"`
	Name    string `cbor:"3,keyasint,omitempty"`
	Version uint64 `cbor:"4,keyasint"`
}

// Code is the outcome of a command. The numbers travel between nodes and are never reused.
type Code uint16

// Result codes.
const (
	OK Code = 0
	// Stale: a document of the read set has changed, or a condition at apply no longer holds (name taken, state
	// changed, count reached). The proposer waits for the result's index and decides again.
	Stale Code = 1
	// Conflict: like Stale, for a condition on the object itself; Detail says which, for logs.
	Conflict Code = 2
	// NotReady: the region is not initialized, or already is (InitRegion).
	NotReady Code = 3
	// Full: the command would take stored bytes beyond a limit. Detail is AccountFull or RegionFull.
	Full Code = 4
)

// Result is the outcome of one command. It is the same on every node.
type Result struct {
	Code Code
	// Index is the Raft index of the command.
	Index uint64
	// Objects are the ids of what the command made, for the answer to a repeat. At most 128 bytes in all.
	Objects []string
	// Repeat says that the command had taken effect before; Index and Objects are those of the first time.
	Repeat bool
	// Detail names the refused condition, for the operator's log.
	Detail string
}
