// Package sized calls C_Sign and C_WrapKey with a buffer of its own. The PKCS#11 binding always asks
// the library for the length first. That is one more round trip to an HSM on a network, and NSS's
// softoken answers it too short for AES key wrap with padding.
//
//nolint:gosec // C takes pointers
package sized

/*
#cgo linux LDFLAGS: -ldl
#include <stdlib.h>
typedef unsigned long ulong_t;

// CK_MECHANISM, and CK_FUNCTION_LIST as far as C_Sign, its 44th function, and C_WrapKey, its 61st.
struct mechanism { ulong_t type; void *parameter; ulong_t length; };
struct functions {
	unsigned char version[2];
	void *before[43];
	ulong_t (*sign)(ulong_t, void *, ulong_t, void *, ulong_t *);
	void *between[16];
	ulong_t (*wrapKey)(ulong_t, struct mechanism *, ulong_t, ulong_t, void *, ulong_t *);
};

#ifdef _WIN32
static struct functions *find(char *path) { return NULL; }
#else
#include <dlfcn.h>

static struct functions *find(char *path) {
	void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);
	ulong_t (*list)(struct functions **) = library ? dlsym(library, "C_GetFunctionList") : NULL;
	struct functions *f;
	return list && !list(&f) ? f : NULL;
}
#endif

static ulong_t sign(struct functions *f, ulong_t session, void *in, ulong_t length, void *out, ulong_t *n) {
	return f->sign(session, in, length, out, n);
}

static ulong_t wrap(struct functions *f, ulong_t session, ulong_t mechanism, ulong_t wrapping, ulong_t key, void *out, ulong_t *n) {
	struct mechanism m = {mechanism, NULL, 0};
	return f->wrapKey(session, &m, wrapping, key, out, n);
}
*/
import "C"

import (
	"bytes"
	"sync"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// Library is a PKCS#11 library, which stays loaded.
type Library struct{ f *C.struct_functions }

// Find returns the library that was loaded from path, nil if this system cannot.
func Find(path string) *Library {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	if f := C.find(name); f != nil {
		return &Library{f}
	}
	return nil
}

// Sign is C_Sign of a message that is not empty.
func (l *Library) Sign(session pkcs11.SessionHandle, message []byte) ([]byte, error) {
	return output(func(out unsafe.Pointer, n *C.ulong_t) C.ulong_t {
		return C.sign(l.f, C.ulong_t(session), unsafe.Pointer(&message[0]), C.ulong_t(len(message)), out, n)
	})
}

// WrapKey is C_WrapKey with a mechanism that has no parameter.
func (l *Library) WrapKey(session pkcs11.SessionHandle, mechanism uint, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	return output(func(out unsafe.Pointer, n *C.ulong_t) C.ulong_t {
		return C.wrap(l.f, C.ulong_t(session), C.ulong_t(mechanism), C.ulong_t(wrapping), C.ulong_t(key), out, n)
	})
}

// room holds the longest signature and the longest private key, those of ML-DSA-87 with 5 KiB.
const room = 8 << 10

var buffers = sync.Pool{New: func() any { return new([room]byte) }}

// output returns what call has written, and leaves none of it in the buffer: a MAC may be a key.
func output(call func(out unsafe.Pointer, n *C.ulong_t) C.ulong_t) ([]byte, error) {
	buf, n := buffers.Get().(*[room]byte), C.ulong_t(room)
	defer buffers.Put(buf)
	defer clear(buf[:])
	if rv := call(unsafe.Pointer(buf), &n); rv != pkcs11.CKR_OK {
		return nil, pkcs11.Error(rv)
	}
	if n > room {
		return nil, pkcs11.Error(pkcs11.CKR_BUFFER_TOO_SMALL)
	}
	return bytes.Clone(buf[:n]), nil
}
