package store

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	keyID = bytes.Repeat([]byte{7}, 32)
	aad   = []byte("whose it is")
)

func want(t *testing.T, what string, err error, cause Cause) {
	t.Helper()
	if !errors.Is(err, &Error{Cause: cause}) {
		t.Errorf("%s: %v, want %v", what, err, cause)
	}
}

func (l *lab) open(password string) *Session {
	s := l.Open(func(context.Context) ([]byte, error) { return []byte(password), nil })
	l.t.Cleanup(s.Close)
	return s
}

// until repeats a call until it succeeds, since it is not known when HSMs come back.
func until(t *testing.T, what string, call func() error) {
	t.Helper()
	var err error
	for begun := time.Now(); time.Since(begun) < 30*time.Second; time.Sleep(20 * time.Millisecond) {
		if err = call(); err == nil {
			return
		}
	}
	t.Fatalf("%s: %v", what, err)
}

// TestCluster makes a key, uses it while one HSM after the other is lost, and destroys it.
func TestCluster(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	if a, err := l.Probe(ctx); err != nil || a.HSMs != 2 || a.Zones != 2 || a.LongestPassword < 32 {
		t.Fatalf("%+v, %v", a, err)
	}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { _, _ = l.Probe(ctx) })
	}
	all.Wait()
	if b, err := os.ReadFile(filepath.Join(l.fault[0], "initialized")); err != nil || len(b) > 6 {
		t.Errorf("%d workers for nine callers, %v", len(b), err)
	}
	s := l.open(firstPassword)
	if err := s.Generate(ctx, keyID, "arn:key"); err != nil {
		t.Fatal(err)
	}
	secret := []byte("a secret")
	iv, ct, err := s.Encrypt(ctx, keyID, aad, secret)
	if err != nil {
		t.Fatal(err)
	}
	decrypt := func() error {
		got, err := s.Decrypt(ctx, keyID, aad, iv, ct)
		if err == nil && !bytes.Equal(got, secret) {
			return errors.New("another plaintext")
		}
		return err
	}
	if err := decrypt(); err != nil {
		t.Error(err)
	}
	if iv2, ct2, err := s.Encrypt(ctx, keyID, aad, secret); err != nil || bytes.Equal(iv, iv2) || bytes.Equal(ct, ct2) {
		t.Errorf("two ciphertexts are one: %v", err)
	}
	_, err = s.Decrypt(ctx, keyID, []byte("another's"), iv, ct)
	want(t, "other associated data", err, InvalidCiphertext)
	_, err = s.Decrypt(ctx, keyID, aad, iv, append(bytes.Clone(ct[:len(ct)-1]), ct[len(ct)-1]^1))
	want(t, "another tag", err, InvalidCiphertext)
	_, _, err = s.Encrypt(ctx, aad, aad, secret)
	want(t, "an unknown key", err, KeyMissing)
	if r, err := s.Random(ctx, 1024); err != nil || len(r) != 1024 || bytes.Count(r, []byte{0}) > 100 {
		t.Errorf("random bytes: %v", err)
	}

	for range 40 {
		all.Go(func() {
			for range 5 {
				if err := decrypt(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()

	// One HSM's library crashes: the other serves. Then one's hangs.
	l.plant(0, "crashes")
	for range 4 {
		if _, _, err := s.Encrypt(ctx, keyID, aad, secret); err != nil {
			t.Errorf("with one HSM: %v", err)
		}
	}
	l.mend(0, "crashes")
	until(t, "a crashed worker does not come back", func() error {
		if a := s.Active(ctx); a.Zones != 2 {
			return errors.New("one HSM")
		}
		return nil
	})

	// A path is cut: keys are used, and none can be made.
	if err := os.Rename(l.paths[1], l.paths[1]+"-cut"); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		if err := decrypt(); err != nil {
			t.Errorf("with one path: %v", err)
		}
	}
	until(t, "a lost HSM counts as active", func() error {
		if s.Active(ctx).HSMs != 1 {
			return errors.New("two HSMs")
		}
		return nil
	})
	want(t, "a new key with one HSM", s.Generate(ctx, []byte("second"), "arn:second"), TooFewHSMs)
	if err := os.Rename(l.paths[0], l.paths[0]+"-cut"); err != nil {
		t.Fatal(err)
	}
	until(t, "no HSM is left", func() error {
		if err := decrypt(); err == nil || CauseOf(err) != Unreachable && CauseOf(err) != NoToken {
			return errors.New("the answer is another one")
		}
		return nil
	})
	for _, path := range l.paths {
		if err := os.Rename(path+"-cut", path); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the cluster does not come back", decrypt)
	// While one HSM is still away, the store cannot know that a key is missing.
	until(t, "an HSM does not come back", func() error {
		if s.Active(ctx).HSMs != 2 {
			return errors.New("one HSM")
		}
		return nil
	})
	if err := s.Destroy(ctx, keyID); err != nil {
		t.Error(err)
	}
	want(t, "a key that was destroyed", decrypt(), KeyMissing)
	if n := l.refused(); n != 0 {
		t.Errorf("%d wrong passwords", n)
	}
}

// TestHangingLibrary: nobody waits for a hanging library, and another HSM serves.
func TestHangingLibrary(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	s := l.open(firstPassword)
	if err := s.Generate(ctx, keyID, "arn:key"); err != nil {
		t.Fatal(err)
	}
	l.plant(0, "hangs")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if _, _, err := s.Encrypt(ctx, keyID, aad, aad); err != nil {
				t.Errorf("beside an HSM that hangs: %v", err)
			}
		})
	}
	all.Wait()
	l.mend(0, "hangs")
	l.plant(0, "busy")
	l.plant(1, "busy")
	_, _, err := s.Encrypt(ctx, keyID, aad, aad)
	want(t, "no free session", err, NoSession)
}

// TestPasswords: the password is changed whatever happens on the way, and a wrong one is presented as rarely as possible.
func TestPasswords(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	first, second, third := []byte(firstPassword), []byte("second22"), []byte("third333")
	change := func(password, next []byte, doubt bool) error {
		_, err := l.ChangePassword(ctx, password, next, doubt)
		return err
	}
	want(t, "a wrong password", change([]byte("wrong000"), second, false), WrongPassword)
	if n := l.refused(); n != 2 {
		t.Errorf("%d wrong passwords were presented to two HSMs", n)
	}
	// The worker dies when the password is changed and nobody knows: the next attempt finds out.
	l.plant(0, "dies-after-set-pin")
	l.plant(1, "locked")
	if doubtful, err := l.ChangePassword(ctx, first, second, false); err == nil || !doubtful {
		t.Fatalf("%v, doubtful: %v", err, doubtful)
	}
	l.mend(0, "dies-after-set-pin")
	l.mend(1, "locked")
	if err := change(first, second, true); err != nil {
		t.Fatal(err)
	}
	if err := change(second, third, true); err != nil { // doubt without a cause
		t.Fatal(err)
	}
	s := l.open(string(third))
	if _, err := s.Random(ctx, 1); err != nil {
		t.Error(err)
	}

	s.Close()

	// Neither password is right: HSMs that count together do not lock the user out yet, also if they only say that they have failed.
	for _, fault := range []string{"", "vague"} {
		if fault != "" {
			l.plant(0, fault)
			l.plant(1, fault)
		}
		before := l.refused()
		want(t, "two wrong passwords", change(first, second, true), WrongPassword)
		if n := l.refused() - before; n > 4 {
			t.Errorf("%d wrong passwords were presented %s", n, fault)
		}
	}
	l.mend(0, "vague")
	l.mend(1, "vague")

	// Somebody else changes the password: each HSM refuses the old one once.
	before := l.refused()
	l.officer("--init-token", "--token", "tenant", "--label", "tenant", "--pin", "another1", "--so-pin", "officer1")
	late := l.open(string(third))
	_, err := late.Random(ctx, 1)
	want(t, "a password that was changed elsewhere", err, WrongPassword)
	time.Sleep(3 * firstPause)
	_, err = late.Random(ctx, 1)
	want(t, "the same again", err, WrongPassword)
	if n := l.refused() - before; n != 2 {
		t.Errorf("%d wrong passwords were presented to two HSMs", n)
	}
	for fault, cause := range map[string]Cause{"locked": LockedOut, "elsewhere": LoggedInElsewhere, "unknown": NoUser} {
		l.plant(0, fault)
		l.plant(1, fault)
		want(t, fault, change([]byte("another1"), second, false), cause)
		l.mend(0, fault)
		l.mend(1, fault)
	}
}

// FuzzAnswers: whatever a worker answers, the node gets an answer of the right form or an error.
func FuzzAnswers(f *testing.F) {
	for _, a := range []*answer{{ID: 1, Data: make([]byte, 20), IV: make([]byte, 12)}, {ID: 1, Cause: Unreachable, Detail: "gone"}, {ID: 2, Cause: 99}} {
		var b bytes.Buffer
		if err := writeMessage(&b, a); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		a := new(answer)
		if readMessage(bytes.NewReader(b), a) != nil {
			return
		}
		r := &request{Operation: opEncrypt, Data: []byte("four")}
		if a.check(r) == nil && a.Cause == 0 && (len(a.Data) != 20 || len(a.IV) != 12) {
			t.Errorf("%+v passes for a ciphertext", a)
		}
		r = &request{Operation: opDecrypt, Data: make([]byte, 20)}
		if a.check(r) == nil && a.Cause == 0 && len(a.Data) != 4 {
			t.Errorf("%+v passes for a plaintext", a)
		}
	})
}

// TestGenerateWaits: an HSM that is away for a moment does not keep a key from being made.
func TestGenerateWaits(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	if err := os.Rename(l.paths[1], l.paths[1]+"-cut"); err != nil {
		t.Fatal(err)
	}
	s := l.open(firstPassword)
	if a := s.Active(t.Context()); a.Zones != 1 {
		t.Fatalf("%d zones are active", a.Zones)
	}
	if err := os.Rename(l.paths[1]+"-cut", l.paths[1]); err != nil {
		t.Fatal(err)
	}
	if err := s.Generate(t.Context(), keyID, "arn:key"); err != nil {
		t.Error(err)
	}
}

// TestCloseWhileLoggingIn: a store that is disconnected at once does not end its workers in the middle of a login, which can cost SoftHSM2 the
// token.
func TestCloseWhileLoggingIn(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.plant(0, "slow-login")
	s := l.open(firstPassword)
	until(t, "the login begins", func() error { _, err := os.Stat(filepath.Join(l.fault[0], "logging-in")); return err })
	s.Close()
	if _, err := os.Stat(filepath.Join(l.fault[0], "finalized-too-early")); err == nil {
		t.Error("the library was closed during the login")
	}
	if a, err := l.Probe(t.Context()); err != nil || a.HSMs != 2 {
		t.Errorf("%+v, %v", a, err)
	}
}

// TestSignals: a worker outlives the signals that a terminal or service manager sends to the node's whole group.
func TestSignals(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	s := l.open(firstPassword)
	until(t, "the first HSM is reached", func() error {
		_, err := s.ask(t.Context(), s.links[0], callWithin, request{Operation: opRandom, Size: 1})
		return err
	})
	s.mu.Lock()
	p := s.links[0].process
	s.mu.Unlock()
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP} {
		if err := p.cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if _, err := p.ask(t.Context(), callWithin, &request{Operation: opRandom, Size: 1}); err != nil {
			t.Errorf("after %v: %v", signal, err)
		}
	}
}

// TestAbandonedCalls: calls in an HSM count until they end, even if nobody waits for them any more.
func TestAbandonedCalls(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	s := l.open(firstPassword)
	if err := s.Generate(t.Context(), keyID, "arn:key"); err != nil {
		t.Fatal(err)
	}
	l.plant(0, "hangs")
	encrypt := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		_, err := s.ask(ctx, s.links[0], callWithin, request{Operation: opEncrypt, Key: keyID, AAD: aad, Data: aad})
		return err
	}
	var all sync.WaitGroup
	for range Sessions {
		all.Go(func() { _ = encrypt(50 * time.Millisecond) })
	}
	all.Wait()
	want(t, "one call more", encrypt(2*placeWithin), NoSession)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links[0].process.end(errClosed) // nothing else ends the calls
}

// TestAbandonedKey: a key whose creator has left does not stay in the cluster.
func TestAbandonedKey(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.plant(0, "slow-generate")
	l.plant(1, "slow-generate")
	s := l.open(firstPassword)
	noted := func(what string) error {
		_, a := os.Stat(filepath.Join(l.fault[0], what))
		_, b := os.Stat(filepath.Join(l.fault[1], what))
		if a != nil {
			return b
		}
		return nil
	}
	ctx, leave := context.WithCancel(t.Context())
	made := make(chan error)
	go func() { made <- s.Generate(ctx, keyID, "arn:key") }()
	until(t, "the key is being made", func() error { return noted("generating") })
	leave()
	if err := <-made; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	until(t, "the key is removed", func() error {
		if err := noted("generated"); err != nil {
			return err
		}
		if _, _, err := s.any(t.Context(), callWithin, request{Operation: opFind, Key: keyID}); CauseOf(err) != KeyMissing {
			return errors.New("the cluster still has the key")
		}
		return nil
	})
}
