package region

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/envelope"
)

const (
	// maxPurposeKeys and maxTokenKeys bound what is kept. There are two purposes, and few versions of a domain key.
	maxPurposeKeys = 1024
	maxTokenKeys   = 4096
	// derivePause is how long a failed derivation is not repeated: a client can cause one without credentials.
	derivePause = time.Second
	// deriveTimeout bounds one derivation. It continues when the waiting callers have left.
	deriveTimeout = 10 * time.Second
)

// derivedName names a derived key by the key in the HSM that it was derived from, and by the input.
type derivedName struct{ from, input string }

// derivedKeys keeps keys that the HSM has derived, so that it derives each once, however many ask for it. It is safe for concurrent use.
type derivedKeys struct {
	most int // any go when there are more

	mu  sync.Mutex
	all map[derivedName]*derivedKey
}

type derivedKey struct {
	ready chan struct{} // closed when the others are set
	key   [sha256.Size]byte
	err   error
	at    time.Time
}

// over says that a derivation failed a while ago.
func (d *derivedKey) over() bool {
	select {
	case <-d.ready:
		return d.err != nil && time.Since(d.at) >= derivePause
	default:
		return false
	}
}

// get returns a key, and calls derive if it is missing.
func (k *derivedKeys) get(ctx context.Context, name derivedName, derive func(context.Context) ([sha256.Size]byte, error)) ([sha256.Size]byte, error) {
	d, first := k.find(name)
	if first {
		go func() {
			limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), deriveTimeout)
			defer cancel()
			d.key, d.err = derive(limit)
			d.at = time.Now()
			close(d.ready)
		}()
	}
	select {
	case <-d.ready:
		return d.key, d.err
	case <-ctx.Done():
		return [sha256.Size]byte{}, ctx.Err()
	}
}

func (k *derivedKeys) find(name derivedName) (d *derivedKey, first bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if d = k.all[name]; d != nil && !d.over() {
		return d, false
	}
	for other := range k.all {
		if len(k.all) < k.most {
			break
		}
		delete(k.all, other)
	}
	if k.all == nil {
		k.all = map[derivedName]*derivedKey{}
	}
	d = &derivedKey{ready: make(chan struct{})}
	k.all[name] = d
	return d, true
}

// forget drops what was derived from a key that is destroyed.
func (k *derivedKeys) forget(from string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.all, func(name derivedName, _ *derivedKey) bool { return name.from == from })
}

// ForgetDomain drops what was derived from a version of the domain key that is destroyed.
func (s *Service) ForgetDomain(domain string) {
	s.purposeKeys.forget(domain)
	s.tokenKeys.forget(domain)
	s.unmarked.forget(domain)
}

// purposeKey is the key of one purpose, named by its label, that belongs to a version of the domain key.
func (s *Service) purposeKey(ctx context.Context, d *fsm.DomainKey, label string) ([sha256.Size]byte, error) {
	key, err := s.purposeKeys.get(ctx, derivedName{d.ID, label}, func(ctx context.Context) ([sha256.Size]byte, error) {
		return s.DomainPRF(d)(ctx, label, []byte(s.cfg.Region))
	})
	if err != nil {
		return key, hsmFault(err)
	}
	return key, nil
}

// remembering keeps what a pseudo-random function in the HSM computes for tokens; from names its key.
func (s *Service) remembering(from string, prf envelope.PRF) envelope.PRF {
	return func(ctx context.Context, label string, input []byte) ([sha256.Size]byte, error) {
		return s.tokenKeys.get(ctx, derivedName{from, label + "\x00" + string(input)}, func(ctx context.Context) ([sha256.Size]byte, error) {
			return prf(ctx, label, input)
		})
	}
}

// macOf is HMAC-SHA-256.
func macOf(key *[sha256.Size]byte, parts ...[]byte) (out [sha256.Size]byte) {
	mac := hmac.New(sha256.New, key[:])
	for _, p := range parts {
		mac.Write(p)
	}
	mac.Sum(out[:0])
	return out
}
