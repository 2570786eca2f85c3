// A PKCS#11 library that makes SoftHSM2 behave like an HSM on a network: every call takes 2 ms
// longer, and calls wait side by side. DISTANT_MODULE is the path of SoftHSM2.

#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

typedef unsigned long word;
// No function of PKCS#11 has more than eight arguments, and each is a word.
typedef word (*function)(word, word, word, word, word, word, word, word);
enum { get_info = 2, functions = 68, general_error = 5 };
struct list { unsigned char version[2]; function f[functions]; };
struct info { unsigned char version[2]; char manufacturer[32]; word flags; char description[32]; };

static struct list *real;
static pthread_mutex_t alone = PTHREAD_MUTEX_INITIALIZER;

static word call(int n, word a, word b, word c, word d, word e, word f, word g, word h) {
	struct timespec rest = {0, 2000000};
	while (nanosleep(&rest, &rest))
		;
	// Trent makes objects one at a time in a library that is called SoftHSM, which would include the
	// wait. So this one has no name, and takes the lock itself.
	pthread_mutex_lock(&alone);
	word rv = real->f[n](a, b, c, d, e, f, g, h);
	pthread_mutex_unlock(&alone);
	if (n == get_info && !rv) {
		memset(((struct info *)a)->manufacturer, ' ', 32);
		memset(((struct info *)a)->description, ' ', 32);
	}
	return rv;
}

#define EIGHT(m, t) m(t, 0) m(t, 1) m(t, 2) m(t, 3) m(t, 4) m(t, 5) m(t, 6) m(t, 7)
#define SIXTY_FOUR(m) EIGHT(m, 0) EIGHT(m, 1) EIGHT(m, 2) EIGHT(m, 3) EIGHT(m, 4) EIGHT(m, 5) EIGHT(m, 6) EIGHT(m, 7)
#define ALL(m) SIXTY_FOUR(m) m(8, 0) m(8, 1) m(8, 2) m(8, 3)
#define DEFINE(t, u) \
	static word f##t##u(word a, word b, word c, word d, word e, word f, word g, word h) { \
		return call(8 * t + u, a, b, c, d, e, f, g, h); \
	}
#define NAME(t, u) f##t##u,

ALL(DEFINE)
static struct list own = {{2, 40}, {ALL(NAME)}};

word C_GetFunctionList(struct list **list) {
	void *library = dlopen(getenv("DISTANT_MODULE"), RTLD_NOW);
	word (*get)(struct list **) = library ? dlsym(library, "C_GetFunctionList") : NULL;
	*list = &own;
	return get ? get(&real) : general_error;
}
