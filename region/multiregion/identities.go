package multiregion

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/trentkms/trent/fsm"
)

// Identities that live in a home region. A region that follows asks its home, every second and when it is notified, what has changed after
// the index that it has reached, and takes that over as one change. docs/internals/multi-region-protocol.md has the protocol.

// Identities is what an engine needs from its region for identities. *region.Service implements it.
type Identities interface {
	// HandOutSecrets wraps the secrets of access keys for another region's HSM: a fresh key, and one sealed secret for each access key.
	HandOutSecrets(ctx context.Context, st *fsm.State, to *fsm.OtherRegion, keys []fsm.AccessKey) (key []byte, sealed [][]byte, err error)
	// TakeInSecrets seals the secrets that another region has handed out under this region's domain key, and puts them into the access keys.
	TakeInSecrets(ctx context.Context, st *fsm.State, key []byte, sealed [][]byte, keys []fsm.AccessKey) error
	// SignIdentities signs what this region reports to another one in answer to a nonce, VerifyIdentities checks such a signature.
	SignIdentities(ctx context.Context, st *fsm.State, to *fsm.OtherRegion, nonce, told []byte) ([]byte, error)
	VerifyIdentities(st *fsm.State, from *fsm.OtherRegion, nonce, told, signature []byte) error
	// OperatorAccount is the account whose identities administer the region.
	OperatorAccount(st *fsm.State) string
}

// told is one part of what a home reports, in the form that is signed.
type told struct {
	Position uint64           `cbor:"1,keyasint"` // of the home's log: the same in all parts
	Full     bool             `cbor:"2,keyasint,omitempty"`
	Operator string           `cbor:"3,keyasint"`
	Rows     fsm.IdentityRows `cbor:"4,keyasint"`
	// Key is the wrapped key under which Secrets are sealed, one for each access key of the rows.
	Key     []byte   `cbor:"5,keyasint,omitempty"`
	Secrets [][]byte `cbor:"6,keyasint,omitempty"`
	// Digest is the digest of all identities at Position, if it was requested.
	Digest []byte `cbor:"7,keyasint,omitempty"`
	// Followers are all regions that follow the home at Position. They are the same in all parts, and in everything that is signed.
	Followers []fsm.Follower `cbor:"8,keyasint,omitempty"`
}

const (
	// toldBytes is the approximate size of a part before its last row. With that row it still fits into a command.
	toldBytes = 160 << 10
	toldRows  = 2048
	// maxTold bounds the rows and maxToldBytes the bytes of one synchronization: they are collected in memory before they are taken over.
	maxTold      = 2_000_000
	maxToldBytes = 512 << 20
	// noteEvery is how often the log records how current the identities are while nothing changes.
	noteEvery = 10 * time.Second
	// decideTimeout bounds a decision at the home, which commits a change, three times at most.
	decideTimeout = 10 * time.Second
	// holdFor is how long a home keeps a state that it sends in parts.
	holdFor = time.Minute
	// adoptFor is how long a region that has asked for identities in order to adopt this one counts as a follower before it says that it is
	// one.
	adoptFor = time.Minute
)

// textMode decodes what a region reports: texts from clients need not be UTF-8.
var textMode = sync.OnceValue(func() cbor.DecMode { return strictMode(cbor.UTF8DecodeInvalid) })

func decodeTold(b []byte) (*told, error) {
	var t told
	if err := textMode().Unmarshal(b, &t); err != nil {
		return nil, errors.New("multiregion: unreadable identities")
	}
	if len(t.Secrets) != len(t.Rows.AccessKeys) || t.Position == 0 {
		return nil, errors.New("multiregion: identities out of bounds")
	}
	if err := errors.Join(t.Rows.Check(), fsm.CheckFollowers(t.Followers)); err != nil {
		return nil, fmt.Errorf("multiregion: identities: %w", err)
	}
	return &t, nil
}
