package pkcs11

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// staged runs f with a clock of its own.
func staged(t *testing.T, f func(t *testing.T, s *stage)) {
	synctest.Test(t, func(t *testing.T) { f(t, newStage(t)) })
}

func lasts(d time.Duration) func() error { return func() error { time.Sleep(d); return nil } }

// TestWhatIsRepeated: only a stale session or handle earns a second attempt, and only a stale session costs the idle ones.
func TestWhatIsRepeated(t *testing.T) {
	for _, c := range []struct {
		code, want error
		calls      string
	}{
		{errSwept, errSwept, "Sign Close"},
		{errMechanism, hsm.ErrUnsupported, "Sign Close"},
		{pkcs11.Error(pkcs11.CKR_VENDOR_DEFINED), hsm.ErrUnavailable, "Sign Close Alive Token"},
		{context.Canceled, hsm.ErrUnavailable, "Sign Close"},
		{context.DeadlineExceeded, hsm.ErrUnavailable, "Sign Close"},
		{errSession, nil, "Sign Close Alive Token Close Open Sign"},
		{errHandle, nil, "Sign Close Alive Token Find ID Find ID SENSITIVE SENSITIVE Sign Unwrap Sign"},
	} {
		s := newStage(t)
		k := s.key(hsm.HMAC256, hsm.UseMAC)
		s.m.returnSession(s.conn, 100, false)
		s.m.returnSession(s.conn, 101, false)
		s.called("Close") // the pool holds two
		s.token.play(script{"Sign#1": c.code})
		expect(t, c.code, testutil.ErrOf(k.MAC(t.Context(), nil)), c.want)
		s.called(c.calls)
	}
}

// TestObjectsOfDestroyedKeys: each is destroyed once, by a later call if need be.
func TestObjectsOfDestroyedKeys(t *testing.T) {
	for calls, answers := range map[string]script{
		"Open Destroy Destroy Random":                    {"Destroy": errHandle},
		"Open Destroy Destroy Destroy Close Open Random": {"Destroy#1": errSwept},
		"Open Open Random Destroy Destroy":               {"Open#1": errSwept},
	} {
		s := newStage(t)
		k := s.key(hsm.P256, hsm.UseSign)
		s.sure(testutil.ErrOf(k.publicHandle(s.lease)))
		s.sure(testutil.ErrOf(k.publicHandle(s.lease)))
		s.m.closeIdle(s.conn)
		s.called("Create Close")
		s.token.play(answers)
		k.Destroy()
		k.Destroy()
		k.retire()
		s.sure(s.m.Random(t.Context(), zeros(1)))
		s.called(calls)
	}
	s := newStage(t)
	s.keep(100)
	s.spoiled = true
	s.sure(s.refresh())
	s.sure(s.refresh())
	s.keep(101)
	s.drop()
	s.drop()
	s.called("Open Close Destroy") // the first handle may be somebody else's by now
	s.key(hsm.HMAC256, hsm.UseMAC).retire()
	s.sweep()
	s.sweep()
	s.called("Destroy")
}

// TestPaceOfRecovery: pauses double, also from one loss to the next, until a minute has been calm. Another token of the same label does not end them.
func TestPaceOfRecovery(t *testing.T) {
	staged(t, func(t *testing.T, s *stage) {
		lib := s.m.lib
		lose := func(after time.Duration, answers script, want time.Duration) {
			t.Helper()
			time.Sleep(after)
			s.token.play(answers)
			begun := time.Now()
			lib.lost(lib.generation(), errDevice)
			for synctest.Wait(); lib.condition() != nil && time.Since(begun) < time.Minute; synctest.Wait() {
				expect(t, "health", s.m.Health(t.Context()), "is being recovered: ")
				expect(t, "cause", must(errors.Is(lib.condition(), errDevice) || answers["Token#1"] != nil, nil), nil)
				lib.lost(lib.generation(), errSwept) // it is known
				time.Sleep(minBackoff)
			}
			if took := time.Since(begun); took != want {
				t.Errorf("back after %v, want %v", took, want)
			}
		}
		lose(0, script{"Finalize#1": errDevice, "Initialize#1": errDevice}, 3*minBackoff)
		lose(calmTime, nil, 4*minBackoff)
		lose(calmTime+1, script{"Finalize": pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)}, 0)
		lose(calmTime+1, script{"Token#1": tokenInfo("another")}, minBackoff)
		lib.lost(1, errDevice)
		expect(t, "a late report", lib.condition(), nil)

		s.token.play(script{"Initialize": errDevice})
		lib.lost(lib.generation(), errDevice)
		time.Sleep(time.Second)
		synctest.Wait()
		expect(t, "a call", s.m.Random(t.Context(), zeros(1)), "C_Initialize")
		expect(t, "Open", testutil.ErrOf(lib.Open(s.m.cfg)), "C_Initialize")
		s.sure(s.m.Close())
		s.sure(lib.Close())
		time.Sleep(time.Hour)
		s.called("Finalize Initialize Finalize")
		expect(t, "closed", lib.condition(), hsm.ErrClosed)
	})
}

// TestOpeningAndClosingFail: the error comes back, and neither sessions nor modules stay behind.
func TestOpeningAndClosingFail(t *testing.T) {
	open := func(s *stage) error { return testutil.ErrOf(s.m.lib.Open(s.m.cfg)) }
	load := func(s *stage) error { return testutil.ErrOf(newLibrary("", s.token, nil)) }
	closes := func(s *stage) error {
		s.m.ownsLibrary = true
		s.m.returnSession(s.conn, 100, false)
		return errors.Join(s.m.Close(), s.m.Close())
	}
	tries := func(s *stage) error { clear(s.m.lib.profiles); return open(s) }
	for i, c := range []struct {
		run     func(*stage) error
		answers script
		want    any
		calls   string
	}{
		{load, script{"Initialize": errDevice}, errDevice, "Initialize"},
		{load, script{"Info": errDevice}, errDevice, "Initialize Info Finalize"},
		{open, script{"Slots": []uint{1, 2}}, "2 tokens match", "Slots Token Token"},
		{open, script{"Login": lasts(time.Hour)}, "no answer from scripted.so", "Slots Token Open Login Close"},
		{tries, script{"Open#3": errSwept}, errSwept, "Slots Token Open Login Open Open Close Close"},
		{closes, script{"Close": errDevice}, errDevice, "Close Close Finalize"},
		{closes, script{"Finalize": errDevice}, errDevice, "Close Close Finalize"},
		{closes, script{"Close": errSession, "Finalize": pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)}, nil, "Close Close Finalize"},
		{func(s *stage) error { s.m.lib.gate.enter(); s.m.stuck.Add(1); return closes(s) }, nil, "1 calls hang in scripted.so", ""},
		{func(s *stage) error {
			s.sure(s.m.lib.administer(s.t.Context()))
			return errors.Join(open(s), s.m.lib.reinitialize(), closes(s))
		}, nil, "opening, closing or recovery hangs", ""},
	} {
		staged(t, func(t *testing.T, s *stage) {
			s.token.play(c.answers)
			expect(t, i, c.run(s), c.want)
			time.Sleep(2 * time.Hour)
			synctest.Wait()
			s.called(c.calls)
			expect(t, fmt.Sprint(i, ", afterwards"), errors.Join(s.m.Close(), s.m.lib.Close()), nil)
		})
	}
}

// TestSlowGeneration: only RSA pairs may take longer than other calls.
func TestSlowGeneration(t *testing.T) {
	for kt, want := range map[hsm.KeyType]error{hsm.RSA2048: nil, hsm.P256: hsm.ErrUnavailable} {
		staged(t, func(t *testing.T, s *stage) {
			s.can(kt, hsm.UseSign)
			s.token.play(script{"Pair": lasts(DefaultCallTimeout + 1)})
			expect(t, kt, testutil.ErrOf(s.m.Generate(t.Context(), testDomain, kt, hsm.UseSign, nil)), want)
			time.Sleep(time.Minute)
		})
	}
}

// TestAbandonedCallFails: a call that fails after its caller has left has no result to wipe.
func TestAbandonedCallFails(t *testing.T) {
	staged(t, func(t *testing.T, s *stage) {
		k := s.key(hsm.Symmetric, hsm.UseDerive)
		s.m.closeIdle(s.conn)
		s.token.play(script{"Open#1": func() error { time.Sleep(DefaultCallTimeout + 1); return errDevice }})
		expect(t, "late", k.DeriveKey(t.Context(), nil, new([32]byte)), hsm.ErrUnavailable)
		time.Sleep(time.Minute)
		expect(t, "afterwards", k.DeriveKey(t.Context(), nil, new([32]byte)), nil)
	})
}
