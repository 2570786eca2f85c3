// Package wrapkey calls C_WrapKey with a buffer of the caller's size. The PKCS#11 binding always asks
// the library for the length first, and NSS's softoken answers that too short for AES key wrap with
// padding.
package wrapkey

/*
#cgo linux LDFLAGS: -ldl
#define CKR_GENERAL_ERROR 0x5
#define CKR_FUNCTION_NOT_SUPPORTED 0x54
#include <stdlib.h>
typedef unsigned long ulong_t;

#ifdef _WIN32
static ulong_t wrap(char *path, ulong_t session, ulong_t mechanism, ulong_t wrapping, ulong_t key, void *out, ulong_t *n) {
	return CKR_FUNCTION_NOT_SUPPORTED;
}
#else
#include <dlfcn.h>

// CK_MECHANISM, and CK_FUNCTION_LIST as far as C_WrapKey, its 61st function.
struct mechanism { ulong_t type; void *parameter; ulong_t length; };
struct functions {
	unsigned char version[2];
	void *before[60];
	ulong_t (*wrapKey)(ulong_t, struct mechanism *, ulong_t, ulong_t, void *, ulong_t *);
};

static ulong_t wrap(char *path, ulong_t session, ulong_t mechanism, ulong_t wrapping, ulong_t key, void *out, ulong_t *n) {
	void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);
	if (!library)
		return CKR_GENERAL_ERROR;
	ulong_t (*list)(struct functions **) = dlsym(library, "C_GetFunctionList");
	struct functions *f;
	struct mechanism m = {mechanism, NULL, 0};
	ulong_t rv = list ? list(&f) : CKR_GENERAL_ERROR;
	if (!rv)
		rv = f->wrapKey(session, &m, wrapping, key, out, n);
	dlclose(library);
	return rv;
}
#endif
*/
import "C"

import (
	"bytes"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// Call wraps key with a mechanism that has no parameter, into at most size bytes. The library at path
// must be loaded and stay so.
func Call(path string, session pkcs11.SessionHandle, mechanism uint, wrapping, key pkcs11.ObjectHandle, size uint) ([]byte, error) {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))
	out, n := make([]byte, size), C.ulong_t(size)
	rv := C.wrap(name, C.ulong_t(session), C.ulong_t(mechanism), C.ulong_t(wrapping), C.ulong_t(key), unsafe.Pointer(&out[0]), &n)
	if rv != pkcs11.CKR_OK {
		return nil, pkcs11.Error(rv)
	}
	if uint(n) > size {
		return nil, pkcs11.Error(pkcs11.CKR_BUFFER_TOO_SMALL)
	}
	return bytes.Clone(out[:n]), nil
}
