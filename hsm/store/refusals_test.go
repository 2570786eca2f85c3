package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/internal/testing/testutil"
)

type (
	handle = pkcs11.SessionHandle
	object = pkcs11.ObjectHandle
	codes  map[string]pkcs11.Error
)

// refusing is a library that does nothing but note its calls and refuse some. With the code "empty" it finds no key.
type refusing struct {
	codes codes
	calls []string
	once  bool // each code is returned only once
}

func (k *refusing) call(name string) error {
	k.calls = append(k.calls, name)
	if code, ok := k.codes[name]; ok {
		if k.once {
			delete(k.codes, name)
		}
		return code
	}
	return nil
}

func (k *refusing) Initialize(...pkcs11.InitializeOption) error           { return k.call("init") }
func (k *refusing) Finalize() error                                       { return k.call("final") }
func (k *refusing) GetSlotList(bool) ([]uint, error)                      { return []uint{0, 1, 2}, k.call("slots") }
func (k *refusing) OpenSession(uint, uint) (handle, error)                { return 1, k.call("open") }
func (k *refusing) CloseSession(handle) error                             { return k.call("close") }
func (k *refusing) Login(handle, uint, string) error                      { return k.call("login") }
func (k *refusing) SetPIN(handle, string, string) error                   { return k.call("pin") }
func (k *refusing) GenerateRandom(handle, int) ([]byte, error)            { return nil, k.call("random") }
func (k *refusing) DestroyObject(handle, object) error                    { return k.call("destroy") }
func (k *refusing) FindObjectsInit(handle, []*pkcs11.Attribute) error     { return k.call("find") }
func (k *refusing) FindObjectsFinal(handle) error                         { return nil }
func (k *refusing) EncryptInit(handle, []*pkcs11.Mechanism, object) error { return k.call("begin") }
func (k *refusing) DecryptInit(handle, []*pkcs11.Mechanism, object) error { return k.call("begin") }
func (k *refusing) Encrypt(handle, []byte) ([]byte, error)                { return nil, k.call("gcm") }
func (k *refusing) Decrypt(handle, []byte) ([]byte, error)                { return nil, k.call("gcm") }
func (k *refusing) GenerateKey(handle, []*pkcs11.Mechanism, []*pkcs11.Attribute) (object, error) {
	return 1, k.call("generate")
}

func (k *refusing) GetTokenInfo(slot uint) (pkcs11.TokenInfo, error) {
	return pkcs11.TokenInfo{Label: fmt.Sprint("l", slot), SerialNumber: fmt.Sprint("s", slot), MaxPinLen: slot, Flags: min(slot, 1) * pkcs11.CKF_TOKEN_INITIALIZED}, k.call("token")
}

func (k *refusing) FindObjects(handle, int) ([]object, bool, error) {
	if _, empty := k.codes["empty"]; empty {
		if k.once {
			delete(k.codes, "empty")
		}
		return nil, false, nil
	}
	return []object{1}, false, nil
}

// TestWorkerCauses: which calls the requests cost, and what cause the last one gets when the library refuses.
func TestWorkerCauses(t *testing.T) {
	const vague, refused, stale = pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_FUNCTION_REJECTED, pkcs11.CKR_KEY_HANDLE_INVALID
	type ops []operation
	for _, c := range []struct {
		ops   ops
		codes codes
		cause Cause
		calls string
	}{
		{ops{opOpen}, nil, Failed, ""},
		{ops{opLogin}, codes{"open": pkcs11.CKR_SESSION_COUNT}, NoSession, "open"},
		{ops{opLogin, opLogin}, codes{"login": pkcs11.CKR_USER_ALREADY_LOGGED_IN}, 0, "open login login"},
		{ops{opLogin}, codes{"login": refused}, LoginRefused, "open login"},
		{ops{opLogin}, codes{"login": vague}, Unreachable, "open" + strings.Repeat(" login token", 5)},
		{ops{opRandom}, codes{"open": vague}, Failed, "open token random open token random"},
		{ops{opEncrypt}, codes{"begin": pkcs11.CKR_USER_NOT_LOGGED_IN}, Unreachable, "open find begin token random close open begin token random close"},
		{ops{opDecrypt}, codes{"gcm": vague}, InvalidCiphertext, "open find begin gcm token random close open begin gcm token random close"},
		{ops{opFind}, codes{"empty": 0}, KeyMissing, "open find token random close open find token random close"},
		{ops{opRandom, opRandom}, codes{"random": vague, "token": vague}, Unreachable, "open random token close open random token close"},
		{ops{opHealth}, codes{"random": vague}, Unreachable, "token random"},
		{ops{opGenerate, opEncrypt, opFind, opDestroy, opDecrypt}, nil, 0, "open find begin gcm find find destroy find begin gcm"},
		{ops{opGenerate}, codes{"empty": 0, "token": vague}, Unreachable, "open find token close"},
		{ops{opDestroy}, codes{"find": refused}, Failed, "open find close"},
		{ops{opEncrypt}, codes{"begin": stale}, Failed, "open find begin close open find begin close"},
		{ops{opDecrypt}, codes{"begin": refused}, Failed, "open find begin close"},
		{ops{opDecrypt}, codes{"gcm": ckrAEADDecryptFailed}, InvalidCiphertext, "open find begin gcm close"},
		{ops{opDecrypt}, codes{"gcm": vague, "token": vague}, Unreachable, "open find begin gcm token close"},
	} {
		synctest.Test(t, func(t *testing.T) {
			k, w, begun := &refusing{codes: c.codes}, new(worker), time.Now()
			w.token.Store(&token{ck: k, keys: map[string]object{}})
			var a *answer
			for _, op := range c.ops {
				a = w.do(&request{Operation: op, Token: new(Token), Key: keyID, IV: make([]byte, ivSize)})
			}
			if calls := strings.Join(k.calls, " "); a.Cause != c.cause || calls != c.calls || (time.Since(begun) > 0) != (c.codes["login"] == vague) {
				t.Errorf("%v with %v: %v after %q in %v", c.ops, c.codes, a.Cause, calls, time.Since(begun))
			}
		})
	}
	for _, c := range []struct {
		token *Token
		codes codes
		want  string
	}{
		{nil, nil, "0s 0 no token is open"},
		{&Token{Module: "none"}, nil, "0s 0 none is not a Cryptoki library"},
		{&Token{Label: "l1"}, nil, "0s 1 "},
		{&Token{Serial: "s2"}, nil, "0s 2 "},
		{&Token{Label: "l1", Serial: "s2"}, nil, "60ms 0 0 tokens"},
		{&Token{Label: "l1"}, codes{"token": vague}, "60ms 0 0 tokens"},
		{&Token{}, nil, "60ms 0 2 tokens"},
		{&Token{}, codes{"init": vague}, "0s 0 C_Initialize"},
		{&Token{}, codes{"slots": vague}, "0s 0 C_GetSlotList"},
		{&Token{}, codes{"final": vague}, "0s 0 C_Finalize"},
	} {
		synctest.Test(t, func(t *testing.T) {
			k, begun := &refusing{codes: c.codes}, time.Now()
			w := worker{load: func(module string) cryptoki { return map[string]cryptoki{"": k}[module] }}
			a := w.do(&request{Operation: opOpen, Token: c.token})
			k.calls = nil
			w.finish()
			if got := fmt.Sprint(time.Since(begun), a.MaxPIN, " ", a.Detail); !strings.HasPrefix(got, c.want) || (len(k.calls) == 1) != (a.Cause == 0) {
				t.Errorf("%q, then %v; want %q", got, k.calls, c.want)
			}
		})
	}
}

// TestTokenAwayForOneCall: a token that is back when the worker asks it has refused nothing.
func TestTokenAwayForOneCall(t *testing.T) {
	for _, call := range []string{"open", "find", "empty", "begin", "gcm"} {
		for _, code := range []pkcs11.Error{pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_TOKEN_NOT_RECOGNIZED, pkcs11.CKR_SESSION_HANDLE_INVALID} {
			for _, op := range []operation{opEncrypt, opDecrypt} {
				w := new(worker)
				w.token.Store(&token{ck: &refusing{codes: codes{call: code}, once: true}, keys: map[string]object{}})
				if a := w.do(&request{Operation: op, Key: keyID, IV: make([]byte, ivSize)}); a.Cause != 0 {
					t.Errorf("operation %d with one %v at %q: %v (%s), want success", op, code, call, a.Cause, a.Detail)
				}
			}
		}
	}
}

// TestMessages: their limit, and the forms that a caller relies on.
func TestMessages(t *testing.T) {
	var b bytes.Buffer
	longest := make([]byte, maxMessage-3) // behind the head of a byte string
	if err := errors.Join(writeMessage(&b, longest), readMessage(&b, &longest)); err != nil || writeMessage(&b, append(longest, 0)) == nil || writeMessage(&b, func() {}) == nil {
		t.Errorf("the longest message is another: %v", err)
	}
	for in, text := range map[string]string{"\x00\x00\x80\x01": "a message of 32769 bytes", "\x00\x00\x00\x02\xa0": io.ErrUnexpectedEOF.Error()} {
		if err := readMessage(strings.NewReader(in), new(answer)); fmt.Sprint(err) != text {
			t.Errorf("%q: %v", in, err)
		}
	}
	for op, answers := range map[operation][]answer{opRandom: {{Data: aad}, {Cause: 99}}, opEncrypt: {{IV: keyID[:ivSize]}, {Data: keyID[:tagSize]}}, opDecrypt: {{}}} {
		for _, a := range answers {
			want(t, "an answer of the wrong form", a.check(&request{Operation: op}), Unreachable)
		}
	}
	if a := (answer{Cause: Failed, Detail: string(longest)}); a.check(nil) != nil || len(a.Detail) != maxDetail {
		t.Errorf("%d bytes of detail", len(a.Detail))
	}
	if got := fmt.Sprint(errClosed, failure(99, "why")); got != "HSM cluster: the connection was closed HSM cluster: cause 99: why" {
		t.Error(got)
	}
	c := &crash{log: slog.New(slog.NewTextHandler(&b, nil))}
	fmt.Fprint(c, "PIN 1234\n", strings.Repeat("SIG"+strings.Repeat("x", 300)+"\n", 4))
	if log := b.String(); strings.Count(log, "\n") != 3 || strings.Count(log, "=SIG"+strings.Repeat("x", 197)+"\n") != 3 {
		t.Errorf("the log of a crash: %s", log)
	}
}

// scriptEnv makes the test binary a worker without a library. Its value has a letter for each answer; the rest succeed.
const scriptEnv = "TRENT_TEST_STORE_SCRIPT"

// followScript answers requests, and notes in a file what comes after the opening: the PIN of a login, or else the operation's number.
func followScript(script string) {
	out := Answers()
	notes, _ := os.OpenFile(os.Getenv("NOTES"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	for _, step := range script + strings.Repeat(".", 100) {
		var r request
		if readMessage(os.Stdin, &r) != nil {
			return
		}
		if r.Operation == opLogin {
			fmt.Fprintf(notes, "%s ", r.PIN)
		} else if r.Operation != opOpen {
			fmt.Fprint(notes, r.Operation, " ")
		}
		switch step {
		case 'x':
			return
		case '?':
			_ = writeMessage(out, "no answer")
		case '+':
			_ = writeMessage(out, &answer{ID: r.ID + 1})
		}
		_ = writeMessage(out, &answer{ID: r.ID, MaxPIN: 10 + len(script), Cause: map[rune]Cause{'w': WrongPassword, 'l': LockedOut, 'u': Unreachable, 'f': Failed, 'b': NoSession, 'k': KeyMissing}[step]})
	}
}

// scriptedCluster has an HSM for each script, in two zones by turns.
func scriptedCluster(t *testing.T, scripts string) (c *Cluster, noted func() string) {
	testutil.NotQuick(t)
	notes := filepath.Join(t.TempDir(), "notes")
	c = &Cluster{Command: []string{os.Args[0]}, Logger: slog.New(slog.DiscardHandler)}
	for i, script := range strings.Fields(scripts) {
		c.HSMs = append(c.HSMs, HSM{Name: fmt.Sprint(i), Zone: fmt.Sprint(i % 2), Env: map[string]string{scriptEnv: script, "NOTES": notes, "GORACE": "atexit_sleep_ms=0"}})
	}
	return c, func() string { b, _ := os.ReadFile(notes); return strings.TrimSpace(string(b)) }
}

// TestDoubtAboutPasswords: which passwords are presented, and whether the new one may have been set after all.
func TestDoubtAboutPasswords(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scripts         string
		doubt, doubtful bool
		cause           Cause
		noted           string
	}{
		{". .l .l .", false, false, 0, "old 3 new new new"},
		{".w .w .", false, false, WrongPassword, "old old"},
		{".ww", true, false, WrongPassword, "old new"},
		{".l u", true, true, LockedOut, "old"},
		{"u", true, true, Unreachable, ""},
		{"..f", false, false, Failed, "old 3"},
		{"..u", false, true, Unreachable, "old 3"},
		{"..w", false, true, WrongPassword, "old 3"},
	} {
		cluster, noted := scriptedCluster(t, c.scripts)
		doubtful, err := cluster.ChangePassword(t.Context(), []byte("old"), []byte("new"), c.doubt)
		if doubtful != c.doubtful || (err == nil) != (c.cause == 0) || err != nil && CauseOf(err) != c.cause || noted() != c.noted {
			t.Errorf("%s: doubtful %v, %v after %q", c.scripts, doubtful, err, noted())
		}
	}
}

// TestBrokenWorkers: one that has lost its HSM or speaks nonsense is ended, and keeps saying why.
func TestBrokenWorkers(t *testing.T) {
	t.Parallel()
	for script, why := range map[string]string{".x": "has ended", ".?": "cannot be read", ".+": "required form", ".u": "does not answer"} {
		c, _ := scriptedCluster(t, script)
		p, _, err := c.open(t.Context(), &c.HSMs[0])
		if err != nil {
			t.Fatal(err)
		}
		for range Sessions + 1 {
			if _, err := p.ask(t.Context(), time.Minute, &request{Operation: opRandom, Size: 1}); !strings.Contains(fmt.Sprint(err), why) {
				t.Errorf("%s: %v", script, err)
			}
			p.close()
		}
	}
	c, _ := scriptedCluster(t, "... u .")
	c.PINPrefix = "u:"
	if a, err := c.Probe(t.Context()); err != nil || a != (Active{HSMs: 2, Zones: 1, LongestPassword: 9}) {
		t.Errorf("%+v, %v", a, err)
	}
	for _, c.Command = range [][]string{nil, {t.TempDir()}} {
		_, err := c.count(t.Context())
		want(t, "no program", err, Failed)
	}
}

// TestRefusedKeys: a busy HSM is active and leaves the work to the next; a key that may have been made is removed from all.
func TestRefusedKeys(t *testing.T) {
	t.Parallel()
	c, noted := scriptedCluster(t, "..bbkf ..bbkk")
	s := c.Open(func(context.Context) ([]byte, error) { return nil, nil })
	want(t, "Generate", s.Generate(t.Context(), keyID, ""), NoSession)
	want(t, "Destroy", s.Destroy(t.Context(), keyID), Failed)
	if got := strings.Join(strings.Fields(noted()), " "); got != fmt.Sprint(opHealth, opHealth, opGenerate, opGenerate, opDestroy, opDestroy, opDestroy, opDestroy) {
		t.Errorf("operations %s", got)
	}
	before := s.Reached()
	s.Close()
	if got := fmt.Sprint(before, s.Reached()); got != "map[0:true 1:true] map[0:false 1:false]" {
		t.Errorf("reached, open and closed: %s", got)
	}
	want(t, "closed", s.Destroy(t.Context(), keyID), Closed)
	for iv, ciphertext := range map[int]int{ivSize: tagSize, ivSize + 1: tagSize + 1} {
		_, err := s.Decrypt(t.Context(), keyID, nil, keyID[:iv], keyID[:ciphertext])
		want(t, "Decrypt", err, InvalidCiphertext)
	}
}

// TestPaceOfAttempts: the pauses double up to their limit, and calls do not wait for them.
func TestPaceOfAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s, begun := (&Cluster{HSMs: []HSM{{}}, Logger: slog.New(slog.NewTextHandler(&log, nil))}).Open(nil), time.Now()
		want(t, "Destroy", s.Destroy(t.Context(), keyID), Failed)
		if a := s.Active(t.Context()); a.HSMs != 0 || time.Since(begun) != 0 {
			t.Errorf("%+v after %v", a, time.Since(begun))
		}
		time.Sleep(70 * time.Second)
		s.Close()
		want(t, "closed", s.Destroy(t.Context(), keyID), Closed)
		if n := strings.Count(log.String(), "again_in"); n != 9 {
			t.Errorf("%d attempts", n)
		}
	})
}

// TestCallsHastenAttempts: however long an HSM has been away, it is tried once a second while calls need it.
func TestCallsHastenAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&Cluster{HSMs: []HSM{{}}, Logger: slog.New(slog.DiscardHandler)}).Open(nil)
		defer s.Close()
		time.Sleep(70 * time.Second)
		attempts := 0
		for range 143 {
			s.mu.Lock()
			changed := s.changed
			s.mu.Unlock()
			_, err := s.Random(t.Context(), 1)
			want(t, "Random", err, Failed)
			select {
			case <-changed:
				attempts++
			case <-time.After(70 * time.Millisecond): // never at the instant of an attempt
			}
		}
		if attempts < 9 || attempts > 11 {
			t.Errorf("%d attempts during about 10 s of calls, want one a second", attempts)
		}
	})
}
