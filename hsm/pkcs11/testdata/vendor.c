/* SoftHSM2 (REAL) with the numbers and the refusals of other modules, as their documents have them. KWP is the number of AES key wrap with
   padding, where PKCS #11's are refused. With PICKY, templates name only attributes that the type of key has, all objects are private, and
   ECDH goes through a key derivation function. With TOKEN_ONLY there are no session objects. */
#define CK_PTR *
#define CK_DECLARE_FUNCTION(type, name) type name
#define CK_DECLARE_FUNCTION_POINTER(type, name) type (*name)
#define CK_CALLBACK_FUNCTION(type, name) type (*name)
#define NULL_PTR 0
#include <dlfcn.h>
#include <string.h>
#include "pkcs11.h"

static CK_FUNCTION_LIST list;
static CK_FUNCTION_LIST_PTR real;

static CK_ATTRIBUTE *find(CK_ATTRIBUTE_PTR t, CK_ULONG n, CK_ATTRIBUTE_TYPE type) {
	for (CK_ULONG i = 0; i < n; i++)
		if (t[i].type == type)
			return &t[i];
	return 0;
}

static int truth(CK_ATTRIBUTE *a) { return a && a->ulValueLen == 1 && *(CK_BBOOL *)a->pValue; }

static CK_ULONG number(CK_ATTRIBUTE_PTR t, CK_ULONG n, CK_ATTRIBUTE_TYPE type) {
	CK_ATTRIBUTE *a = find(t, n, type);
	return a && a->ulValueLen == sizeof(CK_ULONG) ? *(CK_ULONG *)a->pValue : 0;
}

/* has says whether keys of the class and type have a right. */
static int has(CK_OBJECT_CLASS class, CK_KEY_TYPE type, CK_ATTRIBUTE_TYPE right) {
	int rsa = type == CKK_RSA, aes = type == CKK_AES;
	switch (right) {
	case CKA_DERIVE: return 1;
	case CKA_SIGN: return class != CKO_PUBLIC_KEY;
	case CKA_VERIFY: return class != CKO_PRIVATE_KEY;
	case CKA_ENCRYPT: case CKA_WRAP: return class == CKO_SECRET_KEY ? aes : class == CKO_PUBLIC_KEY && rsa;
	case CKA_DECRYPT: case CKA_UNWRAP: return class == CKO_SECRET_KEY ? aes : class == CKO_PRIVATE_KEY && rsa;
	case CKA_SIGN_RECOVER: case CKA_VERIFY_RECOVER: return 0;
	}
	return 1;
}

static CK_RV check(CK_OBJECT_CLASS class, CK_KEY_TYPE type, CK_ATTRIBUTE_PTR t, CK_ULONG n) {
#ifdef TOKEN_ONLY
	if (!truth(find(t, n, CKA_TOKEN)))
		return CKR_ATTRIBUTE_VALUE_INVALID;
#endif
#ifdef PICKY
	if (find(t, n, CKA_PRIVATE) && !truth(find(t, n, CKA_PRIVATE)))
		return CKR_ATTRIBUTE_VALUE_INVALID;
	for (CK_ULONG i = 0; i < n; i++)
		if (!has(class, type, t[i].type))
			return CKR_ATTRIBUTE_TYPE_INVALID;
#endif
	return CKR_OK;
}

static CK_RV checked(CK_ATTRIBUTE_PTR t, CK_ULONG n) { return check(number(t, n, CKA_CLASS), number(t, n, CKA_KEY_TYPE), t, n); }

static CK_RV create(CK_SESSION_HANDLE s, CK_ATTRIBUTE_PTR t, CK_ULONG n, CK_OBJECT_HANDLE_PTR o) {
	CK_RV rv = checked(t, n);
	return rv ? rv : real->C_CreateObject(s, t, n, o);
}

static CK_RV generate(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR t, CK_ULONG n, CK_OBJECT_HANDLE_PTR o) {
	CK_RV rv = checked(t, n);
	return rv ? rv : real->C_GenerateKey(s, m, t, n, o);
}

static CK_RV pair(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_ATTRIBUTE_PTR a, CK_ULONG an, CK_ATTRIBUTE_PTR b, CK_ULONG bn, CK_OBJECT_HANDLE_PTR x, CK_OBJECT_HANDLE_PTR y) {
	CK_KEY_TYPE type = m->mechanism == CKM_RSA_PKCS_KEY_PAIR_GEN ? CKK_RSA : CKK_EC;
	CK_RV rv = check(CKO_PUBLIC_KEY, type, a, an);
	if (!rv)
		rv = check(CKO_PRIVATE_KEY, type, b, bn);
	return rv ? rv : real->C_GenerateKeyPair(s, m, a, an, b, bn, x, y);
}

/* wrapping finds the mechanism of the real module. */
static CK_RV wrapping(CK_MECHANISM_PTR m, CK_MECHANISM *out) {
	*out = *m;
#ifdef KWP
	if (m->mechanism == CKM_AES_KEY_WRAP_PAD || m->mechanism == 0x210b)
		return CKR_MECHANISM_INVALID;
	if (m->mechanism == KWP)
		out->mechanism = CKM_AES_KEY_WRAP_PAD;
#endif
	return CKR_OK;
}

static CK_RV wrap(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE k, CK_OBJECT_HANDLE o, CK_BYTE_PTR w, CK_ULONG_PTR n) {
	CK_MECHANISM mechanism;
	CK_RV rv = wrapping(m, &mechanism);
	if (!rv)
		rv = real->C_WrapKey(s, &mechanism, k, o, w, n);
	return rv;
}

static CK_RV unwrap(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE k, CK_BYTE_PTR w, CK_ULONG n, CK_ATTRIBUTE_PTR t, CK_ULONG c, CK_OBJECT_HANDLE_PTR o) {
	CK_MECHANISM mechanism;
	CK_RV rv = wrapping(m, &mechanism);
	if (!rv)
		rv = checked(t, c);
	return rv ? rv : real->C_UnwrapKey(s, &mechanism, k, w, n, t, c, o);
}

/* derive makes a secret of another kind with a key derivation function; nobody looks at it. */
static CK_RV derive(CK_SESSION_HANDLE s, CK_MECHANISM_PTR m, CK_OBJECT_HANDLE k, CK_ATTRIBUTE_PTR t, CK_ULONG c, CK_OBJECT_HANDLE_PTR o) {
	CK_RV rv = checked(t, c);
	if (rv)
		return rv;
#ifdef PICKY
	if (m->mechanism == CKM_ECDH1_DERIVE) {
		CK_ECDH1_DERIVE_PARAMS *p = m->pParameter;
		if (p->kdf == CKD_NULL)
			return CKR_MECHANISM_PARAM_INVALID;
		p->kdf = CKD_NULL;
	}
#endif
	return real->C_DeriveKey(s, m, k, t, c, o);
}

static CK_RV mechanisms(CK_SLOT_ID slot, CK_MECHANISM_TYPE_PTR m, CK_ULONG_PTR n) {
	CK_RV rv = real->C_GetMechanismList(slot, m, n);
#ifdef KWP
	for (CK_ULONG i = 0; !rv && m && i < *n; i++)
		if (m[i] == CKM_AES_KEY_WRAP_PAD)
			m[i] = KWP;
#endif
	return rv;
}

CK_RV C_GetFunctionList(CK_FUNCTION_LIST_PTR_PTR out) {
	CK_RV (*get)(CK_FUNCTION_LIST_PTR_PTR);
	void *lib = dlopen(REAL, RTLD_NOW | RTLD_LOCAL);
	CK_RV rv;
	if (!lib || !(get = (CK_RV (*)(CK_FUNCTION_LIST_PTR_PTR))dlsym(lib, "C_GetFunctionList")))
		return CKR_GENERAL_ERROR;
	if ((rv = get(&real)) != CKR_OK)
		return rv;
	memcpy(&list, real, sizeof list);
	list.C_CreateObject = create;
	list.C_GenerateKey = generate;
	list.C_GenerateKeyPair = pair;
	list.C_WrapKey = wrap;
	list.C_UnwrapKey = unwrap;
	list.C_DeriveKey = derive;
	list.C_GetMechanismList = mechanisms;
	*out = &list;
	return CKR_OK;
}
