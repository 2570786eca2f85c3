package store

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// Session is a lasting login to a cluster. Each HSM has a worker, which is started again when it ends. It is safe for concurrent use.
type Session struct {
	cluster *Cluster
	// password returns the user's password; the session wipes it.
	password func(ctx context.Context) ([]byte, error)
	links    []*link
	next     atomic.Uint32
	end      context.CancelFunc
	ended    sync.WaitGroup

	mu      sync.Mutex
	changed chan struct{} // closed when a link has changed, and replaced; guarded by mu
}

// link is the connection to one HSM.
type link struct {
	hsm *HSM
	// wanted holds an element if a call has missed the HSM since the last attempt to reach it.
	wanted chan struct{}

	// What follows is guarded by the session's mu.
	process *process // nil while the HSM is away
	err     error    // why it is, nil while the first attempt runs
}

// Open logs in to all HSMs of a cluster, in the background. The caller closes the session.
func (c *Cluster) Open(password func(ctx context.Context) ([]byte, error)) *Session {
	ctx, end := context.WithCancel(context.Background())
	s := &Session{cluster: c, password: password, end: end, changed: make(chan struct{})}
	for i := range c.HSMs {
		l := &link{hsm: &c.HSMs[i], wanted: make(chan struct{}, 1)}
		s.links = append(s.links, l)
		s.ended.Go(func() { s.keep(ctx, l) })
	}
	return s
}

// Close logs out and ends the workers. Calls under way fail.
func (s *Session) Close() {
	s.end()
	s.ended.Wait()
}

// keep keeps a worker running for an HSM until ctx ends.
func (s *Session) keep(ctx context.Context, l *link) {
	pause, early := firstPause, false
	for {
		begun := time.Now()
		select {
		case <-l.wanted:
		default:
		}
		p, err := s.connect(ctx, l)
		if err == nil {
			s.set(l, p, nil)
			early = false
			if err = s.watch(ctx, l, p); ctx.Err() != nil {
				s.set(l, nil, errClosed)
				p.close()
				return
			}
		}
		if ctx.Err() != nil {
			s.set(l, nil, errClosed)
			return
		}
		s.set(l, nil, err)
		log := s.cluster.Logger.With("cluster", s.cluster.ID, "hsm", l.hsm.Name, "error", err)
		if CauseOf(err).login() {
			log.Error("an HSM refuses the password of a custom key store; it is not presented again until the store is reconnected")
			<-ctx.Done()
			return
		}
		if time.Since(begun) > longestPause {
			pause = firstPause
		}
		if !early {
			log.Warn("an HSM of a custom key store does not answer", "again_in", pause)
		}
		early = l.rest(ctx, pause)
		pause = min(2*pause, longestPause)
	}
}

// rest waits for the next attempt, and reports whether a call has brought it forward.
func (l *link) rest(ctx context.Context, pause time.Duration) (early bool) {
	var wanted chan struct{}
	for soon, due := time.After(wantedPause), time.After(pause); ; {
		select {
		case <-soon:
			wanted = l.wanted
		case <-wanted:
			return true
		case <-due:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// want says that a call has missed the HSM.
func (l *link) want() {
	select {
	case l.wanted <- struct{}{}:
	default:
	}
}

// checkEvery is how often an HSM is checked, so that the loss of one is known before it is needed.
const checkEvery = 10 * time.Second

// watch returns why a worker has ended, or the error of ctx.
func (s *Session) watch(ctx context.Context, l *link, p *process) error {
	for {
		select {
		case <-p.done:
			return p.why()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(checkEvery):
			_ = s.check(ctx, l) // which ends the worker of an HSM that is gone
		}
	}
}

// connect starts a worker that is logged in.
func (s *Session) connect(ctx context.Context, l *link) (*process, error) {
	p, _, err := s.cluster.open(ctx, l.hsm)
	if err != nil {
		return nil, err
	}
	password, err := s.password(ctx) // only now, since it may have changed meanwhile
	if err == nil {
		err = s.cluster.login(ctx, p, password)
		clear(password)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	return p, nil
}

func (s *Session) set(l *link, p *process, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l.process, l.err = p, err
	close(s.changed)
	s.changed = make(chan struct{})
}

// Reached reports of each HSM, by name, whether the session is logged in to it.
func (s *Session) Reached() map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[string]bool, len(s.links))
	for _, l := range s.links {
		all[l.hsm.Name] = l.process != nil
	}
	return all
}

// patience is how long a call waits for the first HSM to become available.
const patience = 5 * time.Second

// errWaiting is the error of an HSM while the first attempt to reach it runs.
var errWaiting error = failure(Unreachable, "the HSM has not answered yet")

// reached returns the links that are up, in rotating order. If none is, it waits for the first attempts.
func (s *Session) reached(ctx context.Context) ([]*link, error) {
	late := time.NewTimer(patience)
	defer late.Stop()
	for {
		up, trying := make([]*link, 0, len(s.links)), false
		err := errWaiting
		first := int(s.next.Add(1))
		s.mu.Lock()
		for i := range s.links {
			l := s.links[(first+i)%len(s.links)]
			switch {
			case l.process != nil:
				up = append(up, l)
			case l.err == nil:
				trying = true
			default:
				err = l.err
			}
		}
		changed := s.changed
		s.mu.Unlock()
		if len(up) > 0 {
			return up, err
		}
		for _, l := range s.links {
			l.want()
		}
		if !trying {
			return nil, err
		}
		select {
		case <-changed:
		case <-late.C:
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// ask makes one HSM carry out a request.
func (s *Session) ask(ctx context.Context, l *link, within time.Duration, r request) (*answer, error) {
	s.mu.Lock()
	p, err := l.process, l.err
	s.mu.Unlock()
	if p == nil {
		l.want()
		return nil, cmp.Or(err, errWaiting)
	}
	return p.ask(ctx, within, &r)
}

// any makes some HSM carry out a request. If one is lost on the way, or has no place for the request, it tries the next.
func (s *Session) any(ctx context.Context, within time.Duration, r request) (a *answer, by *link, err error) {
	up, err := s.reached(ctx)
	for _, l := range up {
		a, err = s.ask(ctx, l, within, r)
		if cause := CauseOf(err); err == nil || cause != Unreachable && cause != NoSession {
			return a, l, err
		}
	}
	return nil, nil, err
}

// Random returns n random bytes from the cluster.
func (s *Session) Random(ctx context.Context, n int) ([]byte, error) {
	a, _, err := s.any(ctx, callWithin, request{Operation: opRandom, Size: n})
	if err != nil {
		return nil, err
	}
	return a.Data, nil
}

// Encrypt encrypts in the cluster with AES-256-GCM, under the key with an id. The ciphertext ends with its tag.
func (s *Session) Encrypt(ctx context.Context, key, aad, plaintext []byte) (iv, ciphertext []byte, err error) {
	a, _, err := s.any(ctx, callWithin, request{Operation: opEncrypt, Key: key, AAD: aad, Data: plaintext})
	if err != nil {
		return nil, nil, err
	}
	return a.IV, a.Data, nil
}

// Decrypt opens what Encrypt made.
func (s *Session) Decrypt(ctx context.Context, key, aad, iv, ciphertext []byte) ([]byte, error) {
	if len(iv) != ivSize || len(ciphertext) <= tagSize {
		return nil, &Error{Cause: InvalidCiphertext}
	}
	a, _, err := s.any(ctx, callWithin, request{Operation: opDecrypt, Key: key, AAD: aad, IV: iv, Data: ciphertext})
	if err != nil {
		return nil, err
	}
	return a.Data, nil
}

// How long and how often a new key is looked for on a second HSM.
const (
	spreadEvery  = 100 * time.Millisecond
	spreadWithin = 10 * time.Second
)

// returnWithin is how long a new key waits for a second zone: an HSM that was away for a moment is tried again soon.
const returnWithin = time.Second

// Generate makes a key in the cluster. It succeeds when HSMs in two zones have the key; otherwise, and if the caller leaves, the key is removed
// again.
func (s *Session) Generate(ctx context.Context, key []byte, label string) error {
	made := make(chan error)
	go func() {
		lasting := context.WithoutCancel(ctx) // an HSM finishes what it has begun
		err := s.generate(lasting, key, label)
		select {
		case made <- err:
		case <-ctx.Done():
			if err == nil {
				s.Discard(lasting, key, label)
			}
		}
	}()
	select {
	case err := <-made:
		if CauseOf(err) == TooFewHSMs { // AWS's answer does not say whether they do not answer or lack the key
			s.cluster.Logger.Warn("a new key in a custom key store needs HSMs in two zones", "cluster", s.cluster.ID, "error", err)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Session) generate(ctx context.Context, key []byte, label string) error {
	a := s.Active(ctx)
	for late := time.After(returnWithin); a.Zones < 2; a = s.Active(ctx) {
		select {
		case <-time.After(spreadEvery):
			continue
		case <-late:
		}
		return failure(TooFewHSMs, "%d are active, in %d zones", a.HSMs, a.Zones)
	}
	_, by, err := s.any(ctx, generateWithin, request{Operation: opGenerate, Key: key, Label: label})
	if err == nil {
		err = s.spread(ctx, key, by.hsm.Zone)
	}
	if err != nil {
		s.Discard(ctx, key, label)
	}
	return err
}

// spread waits until the cluster has passed a new key on to another zone.
func (s *Session) spread(ctx context.Context, key []byte, from string) (err error) {
	for late := time.After(spreadWithin); ; {
		for _, l := range s.links {
			if l.hsm.Zone == from {
				continue
			}
			if _, err = s.ask(ctx, l, callWithin, request{Operation: opFind, Key: key}); err == nil {
				return nil
			}
		}
		select {
		case <-time.After(spreadEvery):
		case <-late:
			return failure(TooFewHSMs, "the new key has not reached a second zone within %v: %v", spreadWithin, err)
		}
	}
}

// Discard removes a new key that no KMS key will have, or logs how to find it.
func (s *Session) Discard(ctx context.Context, key []byte, label string) {
	if err := s.Destroy(ctx, key); err != nil {
		s.cluster.Logger.Warn("a key that belongs to no KMS key may have been left in an HSM cluster; delete it there by its CKA_ID",
			"cluster", s.cluster.ID, "cka_id", hex.EncodeToString(key), "label", label, "error", err)
	}
}

// Destroy removes a key from every HSM that answers. It succeeds if at least one answers and none of them has the key any more.
func (s *Session) Destroy(ctx context.Context, key []byte) error {
	up, err := s.reached(ctx)
	if len(up) == 0 {
		return err
	}
	var failed error
	for _, l := range up {
		if _, err := s.ask(ctx, l, generateWithin, request{Operation: opDestroy, Key: key}); err != nil && !errors.Is(err, &Error{Cause: KeyMissing}) {
			failed = err
		}
	}
	return failed
}

// Active counts the HSMs that answer now, after each was tried.
func (s *Session) Active(ctx context.Context) (a Active) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var mu sync.Mutex
	zones := map[string]bool{}
	var all sync.WaitGroup
	for _, l := range s.links {
		all.Go(func() {
			s.tried(ctx, l)
			if err := s.check(ctx, l); err == nil || CauseOf(err) == NoSession { // a busy one is active
				mu.Lock()
				defer mu.Unlock()
				a.HSMs++
				zones[l.hsm.Zone] = true
			}
		})
	}
	all.Wait()
	a.Zones = len(zones)
	return a
}

// check asks an HSM whether it is still there. Some tokens continue to work for a while after they are gone.
func (s *Session) check(ctx context.Context, l *link) error {
	_, err := s.ask(ctx, l, callWithin, request{Operation: opHealth})
	return err
}

// tried waits for the first attempt to reach an HSM.
func (s *Session) tried(ctx context.Context, l *link) {
	for {
		s.mu.Lock()
		tried, changed := l.process != nil || l.err != nil, s.changed
		s.mu.Unlock()
		if tried {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
