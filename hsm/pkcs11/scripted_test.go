package pkcs11

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

type (
	session    = pkcs11.SessionHandle
	object     = pkcs11.ObjectHandle
	mechanisms = []*pkcs11.Mechanism
	attributes = []*pkcs11.Attribute
)

// script says what calls return, an error or a result: "Sign" for all of that name, "Sign#2" for the second one. A func() error is called.
// Reading an attribute goes by the attribute's name.
type script map[string]any

// scripted is a token that keeps objects and sessions but computes nothing: its results are zeros of the right length. It gives the answers
// that SoftHSM2 cannot be made to give.
type scripted struct {
	mu       sync.Mutex
	script   script
	calls    []string // numbered as in a script
	counts   map[string]int
	last     uint
	objects  map[object]attrs
	sessions map[session][]object // with the objects that end with them
	sumSize  int
	found    []object
}

// play starts a script, and returns the calls since the last one.
func (k *scripted) play(s script) (calls []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	calls, k.script, k.calls, k.counts = k.calls, s, nil, map[string]int{}
	return calls
}

func reply[T any](k *scripted, name string, usual T) (out T, err error) {
	k.mu.Lock()
	k.counts[name]++
	call := fmt.Sprint(name, "#", k.counts[name])
	k.calls = append(k.calls, call)
	v, ok := k.script[call]
	if !ok {
		v = k.script[name]
	}
	k.mu.Unlock()
	switch v := v.(type) {
	case nil:
		return usual, nil
	case error:
		return out, v
	case func() error:
		return usual, v()
	case []byte:
		return any(bytes.Clone(v)).(T), nil
	}
	return v.(T), nil
}

func zeros(n int) []byte  { return make([]byte, n) }
func number(n int) []byte { return pkcs11.NewAttribute(0, n).Value }

func (k *scripted) call(name string) error { return testutil.ErrOf(reply(k, name, 0)) }

func (k *scripted) add(name string, s session, a attrs) (object, error) {
	if err := k.call(name); err != nil {
		return 0, err
	}
	return k.put(s, a), nil
}

func (k *scripted) put(s session, a attrs) object {
	k.last++
	k.objects[object(k.last)] = a
	if !bytes.Equal(valueOf(a, pkcs11.CKA_TOKEN), []byte{1}) {
		k.sessions[s] = append(k.sessions[s], object(k.last))
	}
	return object(k.last)
}

func (k *scripted) Initialize(...pkcs11.InitializeOption) error   { return k.call("Initialize") }
func (k *scripted) Finalize() error                               { return k.call("Finalize") }
func (k *scripted) GetInfo() (pkcs11.Info, error)                 { return reply(k, "Info", pkcs11.Info{}) }
func (k *scripted) GetSlotList(bool) ([]uint, error)              { return reply(k, "Slots", []uint{1}) }
func (k *scripted) Login(session, uint, string) error             { return k.call("Login") }
func (k *scripted) FindObjectsFinal(session) error                { return nil }
func (k *scripted) EncryptInit(session, mechanisms, object) error { return nil }
func (k *scripted) DecryptInit(session, mechanisms, object) error { return nil }
func (k *scripted) VerifyInit(session, mechanisms, object) error  { return nil }
func (k *scripted) Encrypt(_ session, b []byte) ([]byte, error)   { return reply(k, "Encrypt", b) }
func (k *scripted) Decrypt(_ session, b []byte) ([]byte, error)   { return reply(k, "Decrypt", b) }
func (k *scripted) Sign(session, []byte) ([]byte, error)          { return reply(k, "Sign", zeros(k.sumSize)) }
func (k *scripted) Verify(session, []byte, []byte) error          { return k.call("Verify") }
func (k *scripted) GenerateRandom(_ session, n int) ([]byte, error) {
	return reply(k, "Random", zeros(n))
}
func (k *scripted) CreateObject(s session, a attributes) (object, error) {
	return k.add("Create", s, a)
}
func (k *scripted) GenerateKey(s session, _ mechanisms, a attributes) (object, error) {
	return k.add("Generate", s, a)
}
func (k *scripted) DeriveKey(s session, _ mechanisms, _ object, a attributes) (object, error) {
	return k.add("Derive", s, a)
}
func (k *scripted) UnwrapKey(s session, _ mechanisms, _ object, _ []byte, a attributes) (object, error) {
	return k.add("Unwrap", s, a)
}
func (k *scripted) GetTokenInfo(uint) (pkcs11.TokenInfo, error) {
	return reply(k, "Token", tokenInfo("s"))
}
func (k *scripted) GetMechanismInfo(uint, mechanisms) (pkcs11.MechanismInfo, error) {
	return reply(k, "Sizes", pkcs11.MechanismInfo{})
}
func (k *scripted) GetSessionInfo(session) (pkcs11.SessionInfo, error) {
	return reply(k, "Alive", pkcs11.SessionInfo{State: stateRWUser})
}
func (k *scripted) GetMechanismList(uint) (mechanisms, error) { return reply(k, "List", allBut()) }

func tokenInfo(serial string) pkcs11.TokenInfo {
	return pkcs11.TokenInfo{Label: "l", SerialNumber: serial, Flags: pkcs11.CKF_TOKEN_INITIALIZED}
}

func allBut(lacking ...uint) (list mechanisms) {
	for _, m := range []uint{ckmAESKeyWrapKWP, pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, pkcs11.CKM_RSA_PKCS, pkcs11.CKM_RSA_PKCS_PSS, pkcs11.CKM_RSA_PKCS_OAEP, pkcs11.CKM_RSA_X_509,
		pkcs11.CKM_RSA_AES_KEY_WRAP, pkcs11.CKM_EC_KEY_PAIR_GEN, pkcs11.CKM_ECDSA, pkcs11.CKM_ECDH1_DERIVE, ckmECEdwardsKeyPairGen, ckmEDDSA, ckmMLDSAKeyPairGen, ckmMLDSA} {
		if !slices.Contains(lacking, m) {
			list = append(list, mech(m, nil)...)
		}
	}
	return list
}

func (k *scripted) SignInit(_ session, m mechanisms, _ object) error {
	k.sumSize = cmp.Or(map[uint]int{pkcs11.CKM_SHA224_HMAC: 28, pkcs11.CKM_SHA256_HMAC: 32, pkcs11.CKM_SHA384_HMAC: 48}[m[0].Mechanism], 64)
	return nil
}

func (k *scripted) WrapKey(_ session, m mechanisms, _, _ object) ([]byte, error) {
	if m[0].Mechanism == pkcs11.CKM_RSA_PKCS_OAEP {
		return reply(k, "WrapOAEP", zeros(384))
	}
	return reply(k, "Wrap", zeros(40))
}

func (k *scripted) OpenSession(uint, uint) (session, error) {
	k.last++
	return reply(k, "Open", session(k.last))
}

func (k *scripted) CloseSession(s session) error {
	for _, o := range k.sessions[s] {
		delete(k.objects, o)
	}
	return k.call("Close")
}

func (k *scripted) DestroyObject(_ session, o object) error {
	delete(k.objects, o)
	return k.call("Destroy")
}

func modulus(size int) []byte { return bytes.Repeat([]byte{0xff}, size) }

func (k *scripted) GenerateKeyPair(s session, m mechanisms, public, private attributes) (object, object, error) {
	a := attrs(public).with(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY).with(pkcs11.CKA_MODULUS, modulus(int(attrs(public).number(pkcs11.CKA_MODULUS_BITS)/8)))
	for _, f := range forms {
		switch {
		case f.generate != m[0].Mechanism:
		case f.kind == kindEd:
			a = a.with(pkcs11.CKA_EC_POINT, bytes.Repeat([]byte{9}, 32))
		case f.kind == kindEC && bytes.Equal(f.params, valueOf(a, pkcs11.CKA_EC_PARAMS)):
			a = a.with(pkcs11.CKA_EC_POINT, f.generator())
		case f.kind == kindMLDSA && f.paramSet == a.number(ckaParameterSet):
			a = a.with(pkcs11.CKA_VALUE, zeros(f.pubSize))
		}
	}
	if err := k.call("Pair"); err != nil {
		return 0, 0, err
	}
	return k.put(s, a), k.put(s, attrs(private).with(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY)), nil
}

var attributeNames = map[uint]string{pkcs11.CKA_VALUE: "VALUE", pkcs11.CKA_VALUE_LEN: "LEN", pkcs11.CKA_ID: "ID", pkcs11.CKA_SENSITIVE: "SENSITIVE", pkcs11.CKA_TRUSTED: "TRUSTED",
	pkcs11.CKA_MODULUS: "N", pkcs11.CKA_PUBLIC_EXPONENT: "E", pkcs11.CKA_EC_POINT: "POINT", pkcs11.CKA_EC_PARAMS: "CURVE", ckaPublicKeyInfo: "SPKI"}

func (k *scripted) GetAttributeValue(_ session, o object, a attributes) (attributes, error) {
	v, err := reply(k, attributeNames[a[0].Type], valueOf(k.objects[o], a[0].Type))
	return attributes{{Value: v}}, err
}

func (k *scripted) FindObjectsInit(_ session, template attributes) error {
	k.found = slices.DeleteFunc(slices.Sorted(maps.Keys(k.objects)), func(o object) bool {
		return slices.ContainsFunc(template, func(a *pkcs11.Attribute) bool { return !bytes.Equal(valueOf(k.objects[o], a.Type), a.Value) })
	})
	return nil
}

func (k *scripted) FindObjects(session, int) ([]object, bool, error) {
	found, err := reply(k, "Find", k.found)
	return found, false, err
}

// stage is a module on a scripted token that has a domain key, with a lease and a trial that has just begun.
type stage struct {
	*trial
	token *scripted
	t     *testing.T
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{t: t, token: &scripted{counts: map[string]int{}, objects: map[object]attrs{}, sessions: map[session][]object{}}}
	lib, err := newLibrary("scripted.so", s.token, nil)
	s.sure(err)
	lib.keepProfile(profileKey{"s", "l", true}, newProfile())
	m, err := lib.openModule(Config{TokenLabel: "l", PIN: fixedPIN(testPIN), PoolSize: 2, AllowHostUnwrap: true})
	s.sure(err)
	l := &lease{m: m, ck: m.ck, conn: m.conn.Load(), session: 1 << 20}
	s.trial = &trial{lease: l, scratch: l.scratch(), owner: 1 << 21, p: m.profile, findsPublic: map[hsm.KeyType]bool{}}
	s.sure(errors.Join(s.list(), l.addDomain(testDomain, l.generateHalf), testutil.ErrOf(l.domain(testDomain))))
	s.token.play(nil)
	return s
}

func (s *stage) sure(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// prepare runs f outside the script.
func (s *stage) prepare(f func() error) {
	s.t.Helper()
	defer s.token.play(s.token.script)
	s.token.play(nil)
	s.sure(f())
}

// key loads a key, with which the token counts as able to do the algorithms.
func (s *stage) key(kt hsm.KeyType, u hsm.Usage, algs ...hsm.Algorithm) (k *key) {
	s.can(kt, u, algs...)
	s.prepare(func() error { k = newKey(s.t, s.m, kt, u).(*key); return nil })
	return k
}

// called checks the calls of the script so far, without their numbers.
func (s *stage) called(want string) {
	s.t.Helper()
	calls := s.token.play(nil)
	for i := range calls {
		calls[i], _, _ = strings.Cut(calls[i], "#")
	}
	if got := strings.Join(calls, " "); got != want {
		s.t.Errorf("calls %q, want %q", got, want)
	}
}

// expect checks an error: want is nil, an error in its chain, or a part of its text.
func expect(t *testing.T, what any, err error, want any) {
	t.Helper()
	target, _ := want.(error)
	if text, ok := want.(string); ok && !strings.Contains(fmt.Sprint(err), text) || !ok && !errors.Is(err, target) {
		t.Errorf("%.200s: %v, want %v", fmt.Sprint(what), err, want)
	}
}

// scene runs f on a new stage, checks its error and that only loaded keys have session objects afterwards, and returns the calls.
func scene(t *testing.T, f func(*stage) error, answers script, want any) []string {
	t.Helper()
	s := newStage(t)
	s.token.play(answers)
	expect(t, slices.Sorted(maps.Keys(answers)), f(s), want)
	calls := s.token.play(nil)
	s.drop()
	for in, objects := range s.token.sessions {
		if in != s.conn.anchor && (in != s.owner || s.renewed == 0) && slices.ContainsFunc(objects, func(o object) bool { return s.token.objects[o] != nil }) {
			t.Errorf("an object is left after %v", calls)
		}
	}
	return calls
}

// scenes is scene, and then once more for each call with one of the names failing with errSwept, which must lead to broken.
func scenes(t *testing.T, f func(*stage) error, answers script, want any, names string, broken any) {
	t.Helper()
	for _, call := range scene(t, f, answers, want) {
		if name, _, _ := strings.Cut(call, "#"); slices.Contains(strings.Fields(names), name) && answers[call] == nil {
			failing := script{call: errSwept}
			maps.Copy(failing, answers)
			scene(t, f, failing, broken)
		}
	}
}

const (
	errDevice  = pkcs11.Error(pkcs11.CKR_DEVICE_ERROR)
	errHandle  = pkcs11.Error(pkcs11.CKR_OBJECT_HANDLE_INVALID)
	errSession = pkcs11.Error(pkcs11.CKR_SESSION_HANDLE_INVALID)
	errForged  = pkcs11.Error(pkcs11.CKR_SIGNATURE_INVALID)
)
