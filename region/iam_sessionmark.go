package region

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"sync"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
)

// A session token of version 1 opens with a key that the HSM derives for this token alone. Clients without credentials could keep the HSM
// busy with invented tokens. So half of the sealed claims' nonce is a mark: a MAC over the other half and what the token is bound to, under
// a key that every node derives once. Nodes of earlier versions take the mark for a part of an ordinary nonce. Their own tokens have no
// mark, and live for 36 hours at most. Tokens without a mark go to the HSM one after the other, and after an invented one the next has to
// wait.

const (
	sessionMarkLabel = "trent/session-mark/1"
	// markSize is the length of the mark in bytes. It follows as many random bytes.
	markSize = envelope.NonceSize / 2
	// maxUnmarked bounds the tokens without mark that are remembered.
	maxUnmarked = 4096
)

func (s *Service) sessionMark(ctx context.Context, d *fsm.DomainKey, binding, random []byte) (mark []byte, err error) {
	key, err := s.purposeKey(ctx, d, sessionMarkLabel)
	if err != nil {
		return nil, err
	}
	sum := macOf(&key, random, binding)
	return sum[:markSize], nil
}

// markedNonce draws the nonce for sealing claims.
func (s *Service) markedNonce(ctx context.Context, d *fsm.DomainKey, binding []byte) (nonce [envelope.NonceSize]byte, err error) {
	rand.Read(nonce[:markSize])
	mark, err := s.sessionMark(ctx, d, binding, nonce[:markSize])
	copy(nonce[markSize:], mark)
	return nonce, err
}

// openMarked opens the claims of a token of version 1.
func (s *Service) openMarked(ctx context.Context, t *sealedToken, binding []byte) ([]byte, error) {
	nonce := envelope.SecretNonce(t.sealed)
	if nonce == nil {
		return nil, envelope.ErrInvalid
	}
	mark, err := s.sessionMark(ctx, t.domain, binding, nonce[:markSize])
	if err != nil {
		return nil, err
	}
	open := func() ([]byte, error) { return envelope.OpenSecret(ctx, t.prf, binding, t.sealed) }
	if subtle.ConstantTimeCompare(mark, nonce[markSize:]) == 1 {
		return open()
	}
	sum := sha256.New()
	sum.Write(binding)
	sum.Write(t.sealed)
	return s.unmarked.open(ctx, t.domain.ID, [sha256.Size]byte(sum.Sum(nil)), open)
}

// unmarkedTokens decides which tokens without a mark go to the HSM.
type unmarkedTokens struct {
	mu sync.Mutex
	// turns has a turn for each domain key version, by its id. The holder may ask the HSM about a token under that version.
	turns map[string]chan struct{}
	// failed is when the last token turned out to be invented, by the same id.
	failed map[string]time.Time
	// known says of tokens that went to the HSM whether they are genuine.
	known map[[sha256.Size]byte]bool
}

func newUnmarkedTokens() unmarkedTokens {
	return unmarkedTokens{turns: map[string]chan struct{}{}, failed: map[string]time.Time{}, known: map[[sha256.Size]byte]bool{}}
}

// open opens a token. For a while after an invented one, it refuses unknown tokens without asking the HSM.
func (u *unmarkedTokens) open(ctx context.Context, domain string, token [sha256.Size]byte, open func() ([]byte, error)) ([]byte, error) {
	turn, err := u.judge(domain, token)
	switch {
	case err != nil:
		return nil, err
	case turn == nil:
		return open()
	}
	select {
	case turn <- struct{}{}:
		defer func() { <-turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	unknown, err := u.judge(domain, token)
	if err != nil { // another token was refused in the meantime
		return nil, err
	}
	plain, err := open()
	if unknown != nil {
		u.note(domain, token, err)
	}
	return plain, err
}

// judge decides on a token by what is known about it. It returns an error if the token must not be opened, and no turn if it needs none.
func (u *unmarkedTokens) judge(domain string, token [sha256.Size]byte) (turn chan struct{}, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch genuine, known := u.known[token]; {
	case genuine:
		return nil, nil
	case known:
		return nil, envelope.ErrInvalid
	case time.Since(u.failed[domain]) < derivePause:
		return nil, fault.Unavailable(errUnmarked)
	}
	if turn = u.turns[domain]; turn == nil {
		turn = make(chan struct{}, 1)
		u.turns[domain] = turn
	}
	return turn, nil
}

// note remembers whether a token was genuine.
func (u *unmarkedTokens) note(domain string, token [sha256.Size]byte, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err != nil {
		u.failed[domain] = time.Now()
	}
	if err != nil && !errors.Is(err, envelope.ErrInvalid) {
		return
	}
	if len(u.known) >= maxUnmarked {
		for other := range u.known { // any one
			delete(u.known, other)
			break
		}
	}
	u.known[token] = err == nil
}

// forget drops what is remembered about a domain key version that is destroyed.
func (u *unmarkedTokens) forget(domain string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.turns, domain)
	delete(u.failed, domain)
}

var errUnmarked = errors.New("a session token of an earlier version has to wait, since others were invented a moment ago")
