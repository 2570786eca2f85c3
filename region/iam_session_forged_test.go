package region

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
)

// counted is a second node's service on the lab's state, whose calls of the HSM are counted.
func (l *clockLab) counted() (*Service, *hsmtest.Faulty) {
	l.t.Helper()
	module := hsmtest.NewFaulty(l.service.cfg.HSM)
	s := New(Config{Partition: "aws", Region: "us-east-1", Cluster: l.node, HSM: module, Record: l.record})
	if err := s.Unlock(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
	return s, module
}

// asked returns how many calls of the HSM there were that a token can cause.
func asked(m *hsmtest.Faulty) int {
	return m.Calls("DomainPRF") + m.Calls("Load") + m.Calls("Key.DeriveKey") + m.Calls("Key.Sign") + m.Calls("Key.Verify") + m.Calls("HasDomain")
}

// session seals a session of the root user, as a node of an earlier version does if it has no mark.
func (l *clockLab) session(marked bool) *SessionCredentials {
	l.t.Helper()
	now := l.service.Now()
	st := l.node.State()
	cred, _, err := l.service.SealSession(l.t.Context(), st, &Session{
		Kind: PrincipalRoot, Account: labAccount, Principal: RootPrincipal, Parent: "AKIAIOSFODNN7EXAMPLE", Issued: now, Expires: now.Add(time.Hour),
	})
	if err != nil {
		l.t.Fatal(err)
	}
	if marked {
		return cred
	}
	raw, err := base64.StdEncoding.DecodeString(cred.SessionToken)
	if err != nil {
		l.t.Fatal(err)
	}
	head, d, binding := len(sessionMagic)+1+len("us-east-1")+4, st.ActiveDomainKey(), sessionBinding("us-east-1", cred.AccessKeyID)
	claims, err := envelope.OpenSecret(l.t.Context(), l.service.sessionPRF(d), binding, raw[head:])
	if err != nil {
		l.t.Fatal(err)
	}
	sealed, err := envelope.SealSecret(l.t.Context(), l.service.sessionPRF(d), binding, claims)
	if err != nil {
		l.t.Fatal(err)
	}
	cred.SessionToken = base64.StdEncoding.EncodeToString(append(raw[:head:head], sealed...))
	return cred
}

// tolerated is how many calls beyond the first the HSM may have had since then: now and then a token without a mark gets there.
func tolerated(since time.Time) int { return int(time.Since(since) / derivePause) }

// invented is a session token of the right form that nobody has made.
func invented(magic string, version uint32, n int) string {
	token := append([]byte(magic), "\x09us-east-1"...)
	token = binary.BigEndian.AppendUint32(token, version)
	sealed := fmt.Appendf([]byte("TRS\x01"), "%016d%0200d", n, n)
	return base64.StdEncoding.EncodeToString(append(token, sealed...))
}

// TestInventedSessionTokens: a client without credentials cannot make the HSM work, whatever version and key its tokens name.
func TestInventedSessionTokens(t *testing.T) {
	l := newClockLab(t)
	s, module := l.counted()
	st, before, since := l.node.State(), asked(module), time.Now()
	var all sync.WaitGroup
	for i := range 1000 {
		all.Go(func() {
			token := invented(sessionMagic, uint32(i%4), i) // version 1 exists
			if i%8 > 3 {
				token = invented(sessionMagic2, uint32(i%4), i)
			}
			if _, _, err := s.OpenSession(t.Context(), st, "ASIAIOSFODNN7EXAMPLE", token); !errors.Is(err, ErrSessionToken) && !errors.Is(err, fault.ServiceUnavailable) {
				t.Errorf("%d: %v", i, err)
			}
		})
	}
	all.Wait()
	if n := asked(module) - before; n > 1+tolerated(since) {
		t.Errorf("1,000 invented tokens made the HSM work %d times", n)
	}
}

// TestChangedSessionTokens: a client with a token can make the HSM derive its key once, whatever it changes in the rest of the token.
func TestChangedSessionTokens(t *testing.T) {
	l := newClockLab(t)
	s, module := l.counted()
	cred, st := l.session(true), l.node.State()
	raw, err := base64.StdEncoding.DecodeString(cred.SessionToken)
	if err != nil {
		t.Fatal(err)
	}
	before, since := asked(module), time.Now()
	for i := range raw {
		raw[i] ^= 1
		if _, _, err := s.OpenSession(t.Context(), st, cred.AccessKeyID, base64.StdEncoding.EncodeToString(raw)); err == nil {
			t.Errorf("byte %d can be changed", i)
		}
		raw[i] ^= 1
	}
	if _, _, err := s.OpenSession(t.Context(), st, cred.AccessKeyID, cred.SessionToken); err != nil {
		t.Errorf("the token as it was made: %v", err)
	}
	if n := asked(module) - before; n > 2+tolerated(since) { // its own key, and one for a nonce without mark
		t.Errorf("%d changes of a token made the HSM work %d times", len(raw), n)
	}
}

// TestUnmarkedSessionTokens: tokens of a node of an earlier version open, however many come at once, and even while others are invented.
func TestUnmarkedSessionTokens(t *testing.T) {
	l := newClockLab(t)
	s, _ := l.counted()
	st := l.node.State()
	open := func(c *SessionCredentials) error {
		_, secret, err := s.OpenSession(t.Context(), st, c.AccessKeyID, c.SessionToken)
		if err == nil && string(secret.Bytes()) != string(c.SecretAccessKey.Bytes()) {
			t.Error("another secret")
		}
		return err
	}
	var old []*SessionCredentials
	for range 50 {
		old = append(old, l.session(false))
	}
	var all sync.WaitGroup
	for _, c := range old {
		all.Go(func() {
			if err := open(c); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	late, forged := l.session(false), &SessionCredentials{AccessKeyID: "ASIA", SessionToken: invented(sessionMagic, 1, 1)}
	for range 3 {
		if err := open(forged); !errors.Is(err, ErrSessionToken) {
			t.Errorf("an invented token: %v", err)
		}
	}
	if err := open(old[0]); err != nil {
		t.Errorf("a token that is known, after an invented one: %v", err)
	}
	if err := open(late); err == nil {
		t.Error("nobody waits after an invented token")
	}
	for deadline := time.Now().Add(5 * derivePause); open(late) != nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("a token of an earlier version does not open any more")
		}
	}
}

// TestDerivedKeysFail: while the HSM fails it is asked once a second, and its answer is not kept for ever.
func TestDerivedKeysFail(t *testing.T) {
	l := newClockLab(t)
	_, module := l.counted()
	s := New(Config{Partition: "aws", Region: "us-east-1", Cluster: l.node, HSM: module, Record: l.record})
	d := l.node.State().ActiveDomainKey()
	module.Inject(hsmtest.Fault{Method: "DomainPRF"})
	before, since := asked(module), time.Now()
	for range 100 {
		if _, err := s.purposeKey(t.Context(), d, grantTokenLabel); err == nil {
			t.Fatal("a key without HSM")
		}
	}
	if n := asked(module) - before; n > 1+tolerated(since) {
		t.Errorf("asked %d times", n)
	}
	module.Heal()
	for deadline := time.Now().Add(5 * derivePause); ; time.Sleep(10 * time.Millisecond) {
		if _, err := s.purposeKey(t.Context(), d, grantTokenLabel); err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the HSM is not asked again")
		}
	}
}
