package pkcs11

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// inOpenCryptoki says that the process runs with a slot daemon of its own.
const inOpenCryptoki = "TRENT_TEST_OPENCRYPTOKI"

// openCryptokiSetup starts the slot daemon with its software token on empty directories that only it sees, since their paths are fixed.
const openCryptokiSetup = `set -e
mount --make-rprivate /
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib/opencryptoki
mkdir -p /run/lock/opencryptoki/swtok /var/lib/opencryptoki/swtok/TOK_OBJ
chgrp -R pkcs11 /run/lock/opencryptoki /var/lib/opencryptoki
chmod -R 770 /run/lock/opencryptoki /var/lib/opencryptoki
printf 'version opencryptoki-3.1\nslot 0\n{\nstdll = libpkcs11_sw.so\n}\n' > /run/opencryptoki.conf
mount --bind /run/opencryptoki.conf /etc/opencryptoki/opencryptoki.conf
pkcsslotd
until [ -S /run/pkcsslotd.socket ]; do sleep 0.02; done
exec "$@"`

// TestOpenCryptokiIsRefused: the software token of Debian's openCryptoki has no AES key wrap. The test runs itself again in namespaces of its own.
func TestOpenCryptokiIsRefused(t *testing.T) {
	testutil.NotQuick(t)
	const module = "/usr/lib/x86_64-linux-gnu/pkcs11/libopencryptoki.so"
	if os.Getenv(inOpenCryptoki) == "" {
		if _, err := os.Stat(module); err != nil || os.Getuid() != 0 {
			t.Skip("openCryptoki is not installed, or this is not root, whom its daemon needs")
		}
		cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc",
			"sh", "-c", openCryptokiSetup, "sh", os.Args[0], "-test.run=^TestOpenCryptokiIsRefused$", "-test.v")
		cmd.Env = append(os.Environ(), inOpenCryptoki+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
		out, err := cmd.CombinedOutput()
		if strings.Contains(string(out), "unshare failed") {
			t.Skipf("no namespaces here: %s", out)
		}
		if err != nil || !strings.Contains(string(out), "--- PASS: TestOpenCryptokiIsRefused") {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	ctx := pkcs11.New(module)
	if ctx == nil {
		t.Fatalf("cannot load %s", module)
	}
	lib, err := newLibrary(module, ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	const officer, pin = "87654321", "12345678"
	if err := ctx.InitToken(0, officer, "trent"); err != nil {
		t.Fatal(err)
	}
	initPIN(t, ctx, 0, officer, pin)
	_, err = lib.Open(Config{TokenLabel: "trent", PIN: fixedPIN(pin)})
	if !errors.Is(err, hsm.ErrUnsupported) || !strings.Contains(err.Error(), "no AES key wrap with padding (RFC 5649)") {
		t.Errorf("refused with %v", err)
	}
	found := surveyed(t, lib, Config{TokenLabel: "trent", PIN: fixedPIN(pin)})
	if !slices.Contains(found.Required, "AES key wrap with padding (RFC 5649)") || !found.CanSeal {
		t.Errorf("Survey() = %+v, want a seal that lacks AES key wrap", found)
	}
}

// initPIN lets a token's security officer set the user's PIN.
func initPIN(t *testing.T, ctx *pkcs11.Ctx, slot uint, officer, pin string) {
	t.Helper()
	s, err := ctx.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(ctx.Login(s, pkcs11.CKU_SO, officer), ctx.InitPIN(s, pin), ctx.Logout(s), ctx.CloseSession(s)); err != nil {
		t.Fatal(err)
	}
}
