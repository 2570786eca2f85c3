//go:build cgo

package store

import (
	"crypto/rand"
	"errors"
	"sync"
	"time"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// cryptoki is the part of Cryptoki that a worker calls. *pkcs11.Ctx implements it; tests put faults in between.
type cryptoki interface {
	Initialize(opts ...pkcs11.InitializeOption) error
	Finalize() error
	GetSlotList(tokenPresent bool) ([]uint, error)
	GetTokenInfo(slot uint) (pkcs11.TokenInfo, error)
	OpenSession(slot uint, flags uint) (pkcs11.SessionHandle, error)
	CloseSession(s pkcs11.SessionHandle) error
	Login(s pkcs11.SessionHandle, user uint, pin string) error
	SetPIN(s pkcs11.SessionHandle, old, next string) error
	GenerateRandom(s pkcs11.SessionHandle, n int) ([]byte, error)
	GenerateKey(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, t []*pkcs11.Attribute) (pkcs11.ObjectHandle, error)
	DestroyObject(s pkcs11.SessionHandle, o pkcs11.ObjectHandle) error
	FindObjectsInit(s pkcs11.SessionHandle, t []*pkcs11.Attribute) error
	FindObjects(s pkcs11.SessionHandle, most int) ([]pkcs11.ObjectHandle, bool, error)
	FindObjectsFinal(s pkcs11.SessionHandle) error
	EncryptInit(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, o pkcs11.ObjectHandle) error
	Encrypt(s pkcs11.SessionHandle, in []byte) ([]byte, error)
	DecryptInit(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, o pkcs11.ObjectHandle) error
	Decrypt(s pkcs11.SessionHandle, in []byte) ([]byte, error)
}

// token is a worker's token. It does not recover from errors: a call that finds the token gone says so, and the worker is replaced.
type token struct {
	ck   cryptoki
	slot uint
	// anchor keeps the login alive. Apart from that it only serves answers, one at a time: Cryptoki allows no more on one session.
	anchor pkcs11.SessionHandle
	asking sync.Mutex

	// objects is held while sessions or objects are created, destroyed or searched for, since not every library is thread-safe there.
	objects sync.Mutex
	idle    []pkcs11.SessionHandle         // guarded by objects
	keys    map[string]pkcs11.ObjectHandle // by CKA_ID; guarded by objects
}

// openToken initializes the library and finds the token, without logging in.
func openToken(ck cryptoki, want *Token) (t *token, longest int, err error) {
	for tries := 1; ; tries++ {
		if err := ck.Initialize(); err != nil {
			return nil, 0, failure(Unreachable, "C_Initialize: %v", err)
		}
		if t, longest, err = findToken(ck, want); CauseOf(err) != NoToken || tries == 3 {
			return t, longest, err
		}
		// SoftHSM2 writes a token anew at each login. It does not see the token meanwhile, nor later, until it is initialized again.
		if err := ck.Finalize(); err != nil {
			return nil, 0, failure(Unreachable, "C_Finalize: %v", err)
		}
		time.Sleep(time.Duration(tries) * 20 * time.Millisecond)
	}
}

func findToken(ck cryptoki, want *Token) (*token, int, error) {
	slots, err := ck.GetSlotList(true)
	if err != nil {
		return nil, 0, failure(Unreachable, "C_GetSlotList: %v", err)
	}
	t := &token{ck: ck, keys: make(map[string]pkcs11.ObjectHandle)}
	found, longest := 0, 0
	for _, slot := range slots {
		info, err := ck.GetTokenInfo(slot)
		if err != nil || info.Flags&pkcs11.CKF_TOKEN_INITIALIZED == 0 || want.Label != "" && want.Label != info.Label || want.Serial != "" && want.Serial != info.SerialNumber {
			continue
		}
		found++
		t.slot, longest = slot, int(min(info.MaxPinLen, 1<<10))
	}
	if found != 1 {
		return nil, 0, failure(NoToken, "%d tokens match label %q and serial %q", found, want.Label, want.Serial)
	}
	return t, longest, nil
}

// text returns a string that shares b's memory, so that wiping b leaves no copy. Nobody keeps the string.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// login presents a PIN, once.
func (t *token) login(pin []byte) error {
	t.objects.Lock()
	defer t.objects.Unlock()
	if t.anchor == 0 {
		s, err := t.ck.OpenSession(t.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
		if err != nil {
			return said("C_OpenSession", err)
		}
		t.anchor = s
	}
	for tries := 1; ; tries++ {
		err := t.ck.Login(t.anchor, pkcs11.CKU_USER, text(pin))
		if err == nil || is(err, pkcs11.CKR_USER_ALREADY_LOGGED_IN) {
			return nil
		}
		e, vague := said("C_Login", err), is(err, pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_FUNCTION_FAILED)
		switch {
		case vague && t.warns():
			return refusal{failure(WrongPassword, "C_Login: %v", err), err}
		case CauseOf(e) == Failed:
			return refusal{failure(LoginRefused, "C_Login: %v", err), err}
		case !vague || tries == 5:
			return e
		}
		// The nodes of a region log in at one moment, and a token that keeps files can fail then. It says nothing about the PIN.
		time.Sleep(time.Duration(tries) * 20 * time.Millisecond)
	}
}

// warns reports whether the token has counted a wrong PIN since the last login. Some tokens do not say it in the return value.
func (t *token) warns() bool {
	info, err := t.ck.GetTokenInfo(t.slot)
	return err == nil && info.Flags&(pkcs11.CKF_USER_PIN_COUNT_LOW|pkcs11.CKF_USER_PIN_FINAL_TRY) != 0
}

func (t *token) setPIN(old, next []byte) error {
	t.objects.Lock()
	defer t.objects.Unlock()
	return said("C_SetPIN", t.ck.SetPIN(t.anchor, text(old), text(next)))
}

// doubtful is the error of a call after which the token answered. It may have been away for just
// that call: the error only holds if the call meets it again.
type doubtful struct{ error }

func (d doubtful) Unwrap() error { return d.error }

// session runs f with a session that nobody else uses, and once more if its error is doubtful.
func (t *token) session(f func(s pkcs11.SessionHandle) error) error {
	err := t.try(f)
	if _, again := errors.AsType[doubtful](err); again {
		err = t.try(f)
	}
	return err
}

func (t *token) try(f func(s pkcs11.SessionHandle) error) (err error) {
	var s pkcs11.SessionHandle
	t.objects.Lock()
	if n := len(t.idle); n > 0 {
		s, t.idle = t.idle[n-1], t.idle[:n-1]
	} else {
		s, err = t.ck.OpenSession(t.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	}
	t.objects.Unlock()
	if err != nil {
		return t.judge("C_OpenSession", err)
	}
	err = f(s)
	t.objects.Lock()
	defer t.objects.Unlock()
	if err == nil {
		t.idle = append(t.idle, s)
		return nil
	}
	_ = t.ck.CloseSession(s) // an operation may be left open in it
	return err
}

// judge finds out what an error means. Tokens use the general return values for refusals too, so it asks the token itself.
func (t *token) judge(call string, err error) error {
	if err == nil {
		return nil
	}
	e := said(call, err)
	if CauseOf(e) != Unreachable || !t.answers() {
		return e
	}
	// The other return values say that token, session or login are lost, which only a new worker mends.
	if is(err, pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_FUNCTION_FAILED, pkcs11.CKR_DEVICE_ERROR, pkcs11.CKR_DEVICE_MEMORY, pkcs11.CKR_HOST_MEMORY) {
		e = refusal{failure(Failed, "%s: %v", call, err), err}
	}
	return doubtful{e}
}

// answers reports whether the token is there and lets its user work.
func (t *token) answers() bool {
	if _, err := t.ck.GetTokenInfo(t.slot); err != nil {
		return false
	}
	t.asking.Lock()
	defer t.asking.Unlock()
	_, err := t.ck.GenerateRandom(t.anchor, 1)
	return err == nil
}

func (t *token) random(n int) (out []byte, err error) {
	err = t.session(func(s pkcs11.SessionHandle) error {
		out, err = t.ck.GenerateRandom(s, n)
		return t.judge("C_GenerateRandom", err)
	})
	return out, err
}

// generate makes the key with an id unless it exists: an HSM that failed may have made it before.
func (t *token) generate(id []byte, label string) error {
	return t.session(func(s pkcs11.SessionHandle) error {
		if _, err := t.find(s, id); !errors.Is(err, &Error{Cause: KeyMissing}) {
			return err
		}
		t.objects.Lock()
		defer t.objects.Unlock()
		_, err := t.ck.GenerateKey(s, []*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_AES_KEY_GEN, nil)}, []*pkcs11.Attribute{
			pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), pkcs11.NewAttribute(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_AES),
			pkcs11.NewAttribute(pkcs11.CKA_VALUE_LEN, 32), pkcs11.NewAttribute(pkcs11.CKA_TOKEN, true), pkcs11.NewAttribute(pkcs11.CKA_PRIVATE, true),
			pkcs11.NewAttribute(pkcs11.CKA_SENSITIVE, true), pkcs11.NewAttribute(pkcs11.CKA_EXTRACTABLE, false),
			pkcs11.NewAttribute(pkcs11.CKA_ENCRYPT, true), pkcs11.NewAttribute(pkcs11.CKA_DECRYPT, true),
			pkcs11.NewAttribute(pkcs11.CKA_ID, id), pkcs11.NewAttribute(pkcs11.CKA_LABEL, label),
		})
		return t.judge("C_GenerateKey", err)
	})
}

// find returns the key with an id. If there is none, it checks that the token still answers.
func (t *token) find(s pkcs11.SessionHandle, id []byte) (pkcs11.ObjectHandle, error) {
	t.objects.Lock()
	defer t.objects.Unlock()
	if o, ok := t.keys[string(id)]; ok {
		return o, nil
	}
	found, err := t.search(s, id)
	switch {
	case err != nil:
		return 0, t.judge("C_FindObjects", err)
	case len(found) == 0 && !t.answers():
		return 0, failure(Unreachable, "the token finds nothing and does not answer")
	case len(found) == 0:
		return 0, doubtful{&Error{Cause: KeyMissing}}
	}
	if len(t.keys) >= maxHandles {
		for other := range t.keys { // any one
			delete(t.keys, other)
			break
		}
	}
	t.keys[string(id)] = found[0]
	return found[0], nil
}

// maxHandles bounds the handles that a worker remembers.
const maxHandles = 100_000

func (t *token) search(s pkcs11.SessionHandle, id []byte) ([]pkcs11.ObjectHandle, error) {
	if err := t.ck.FindObjectsInit(s, []*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY), pkcs11.NewAttribute(pkcs11.CKA_ID, id)}); err != nil {
		return nil, err
	}
	found, _, err := t.ck.FindObjects(s, 2)
	return found, errors.Join(err, t.ck.FindObjectsFinal(s))
}

// forget drops a handle that may no longer belong to the key.
func (t *token) forget(id []byte) {
	t.objects.Lock()
	delete(t.keys, string(id))
	t.objects.Unlock()
}

// has looks for a key on the token itself.
func (t *token) has(id []byte) error {
	t.forget(id)
	return t.session(func(s pkcs11.SessionHandle) error {
		_, err := t.find(s, id)
		return err
	})
}

func (t *token) destroy(id []byte) error {
	t.forget(id)
	return t.session(func(s pkcs11.SessionHandle) error {
		o, err := t.find(s, id)
		if err != nil {
			return err
		}
		t.forget(id)
		t.objects.Lock()
		defer t.objects.Unlock()
		return t.judge("C_DestroyObject", t.ck.DestroyObject(s, o))
	})
}

// use runs f with the key with an id, and repeats it if the handle was stale.
func (t *token) use(id []byte, f func(s pkcs11.SessionHandle, key pkcs11.ObjectHandle) error) error {
	for again := false; ; again = true {
		stale := false
		err := t.session(func(s pkcs11.SessionHandle) error {
			key, err := t.find(s, id)
			if err != nil {
				return err
			}
			err = f(s, key)
			stale = is(err, pkcs11.CKR_KEY_HANDLE_INVALID, pkcs11.CKR_OBJECT_HANDLE_INVALID)
			return err
		})
		if !stale || again {
			return err
		}
		t.forget(id)
	}
}

// gcm runs f with the mechanism. The parameters outlive f, because some tokens write the vector that they have used into them.
func gcm(iv, aad []byte, f func(m []*pkcs11.Mechanism) error) ([]byte, error) {
	p := pkcs11.NewGCMParams(iv, aad, 8*tagSize)
	defer p.Free()
	err := f([]*pkcs11.Mechanism{pkcs11.NewMechanism(pkcs11.CKM_AES_GCM, p)})
	if err != nil {
		return nil, err
	}
	return p.IV(), nil
}

// encrypt returns the vector, and the ciphertext with its tag.
func (t *token) encrypt(id, aad, plaintext []byte) (iv, out []byte, err error) {
	err = t.use(id, func(s pkcs11.SessionHandle, key pkcs11.ObjectHandle) error {
		fresh := make([]byte, ivSize)
		_, _ = rand.Read(fresh) // never fails
		iv, err = gcm(fresh, aad, func(m []*pkcs11.Mechanism) error {
			if err := t.ck.EncryptInit(s, m, key); err != nil {
				return t.judge("C_EncryptInit", err)
			}
			out, err = t.ck.Encrypt(s, plaintext)
			return t.judge("C_Encrypt", err)
		})
		return err
	})
	return iv, out, err
}

func (t *token) decrypt(id, aad, iv, ciphertext []byte) (out []byte, err error) {
	err = t.use(id, func(s pkcs11.SessionHandle, key pkcs11.ObjectHandle) error {
		_, err := gcm(iv, aad, func(m []*pkcs11.Mechanism) error {
			if err := t.ck.DecryptInit(s, m, key); err != nil {
				return t.judge("C_DecryptInit", err)
			}
			out, err = t.ck.Decrypt(s, ciphertext)
			// How a token says that the tag is wrong differs from vendor to vendor.
			if is(err, pkcs11.CKR_ENCRYPTED_DATA_INVALID, pkcs11.CKR_ENCRYPTED_DATA_LEN_RANGE, ckrAEADDecryptFailed, pkcs11.CKR_DATA_INVALID) {
				return failure(InvalidCiphertext, "C_Decrypt: %v", err)
			}
			if is(err, pkcs11.CKR_GENERAL_ERROR, pkcs11.CKR_FUNCTION_FAILED) {
				if !t.answers() {
					return said("C_Decrypt", err)
				}
				return doubtful{failure(InvalidCiphertext, "C_Decrypt: %v", err)}
			}
			return t.judge("C_Decrypt", err)
		})
		return err
	})
	return out, err
}

// ckrAEADDecryptFailed is of PKCS #11 3.0, which the binding lacks.
const ckrAEADDecryptFailed = 0x42

func is(err error, codes ...pkcs11.Error) bool {
	code, ok := errors.AsType[pkcs11.Error](err)
	for _, c := range codes {
		if ok && code == c {
			return true
		}
	}
	return false
}

// refusal keeps the return value with the cause, for callers in the worker.
type refusal struct {
	told *Error
	code error
}

func (r refusal) Error() string   { return r.told.Error() }
func (r refusal) Unwrap() []error { return []error{r.told, r.code} }

// said translates a return value into an error with a cause.
func said(call string, err error) error {
	if err == nil {
		return nil
	}
	var known *Error
	if errors.As(err, &known) {
		return err
	}
	cause := Failed
	switch {
	case is(err, pkcs11.CKR_PIN_INCORRECT, pkcs11.CKR_PIN_INVALID, pkcs11.CKR_PIN_LEN_RANGE, pkcs11.CKR_PIN_EXPIRED):
		cause = WrongPassword
	case is(err, pkcs11.CKR_PIN_LOCKED):
		cause = LockedOut
	case is(err, pkcs11.CKR_USER_ANOTHER_ALREADY_LOGGED_IN, pkcs11.CKR_USER_TOO_MANY_TYPES):
		cause = LoggedInElsewhere
	case is(err, pkcs11.CKR_USER_PIN_NOT_INITIALIZED, pkcs11.CKR_USER_TYPE_INVALID):
		cause = NoUser
	case is(err, pkcs11.CKR_SESSION_COUNT):
		cause = NoSession
	case is(err, pkcs11.CKR_TOKEN_NOT_PRESENT, pkcs11.CKR_TOKEN_NOT_RECOGNIZED, pkcs11.CKR_SLOT_ID_INVALID, pkcs11.CKR_GENERAL_ERROR,
		pkcs11.CKR_FUNCTION_FAILED, pkcs11.CKR_HOST_MEMORY, pkcs11.CKR_DEVICE_ERROR, pkcs11.CKR_DEVICE_MEMORY, pkcs11.CKR_DEVICE_REMOVED,
		pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED, pkcs11.CKR_USER_NOT_LOGGED_IN, pkcs11.CKR_SESSION_CLOSED, pkcs11.CKR_SESSION_HANDLE_INVALID):
		cause = Unreachable
	}
	return refusal{failure(cause, "%s: %v", call, err), err}
}
