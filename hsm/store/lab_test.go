package store

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// workerEnv makes the test binary act as a worker. Its value is a directory whose files plant faults.
const workerEnv = "TRENT_TEST_STORE_WORKER"

func TestMain(m *testing.M) {
	if script, ok := os.LookupEnv(scriptEnv); ok {
		followScript(script)
		return
	}
	faults, worker := os.LookupEnv(workerEnv)
	if !worker {
		os.Exit(m.Run())
	}
	fmt.Println("a word of the library's") // which goes nowhere
	err := work(os.Stdin, Answers(), func(module string) cryptoki { return &planted{cryptoki: pkcs11.New(module), dir: faults} })
	if err != nil {
		fmt.Fprintln(os.Stderr, "trent:", err)
		os.Exit(1)
	}
}

// planted behaves like a failing library as long as a file with the fault's name exists.
type planted struct {
	cryptoki
	dir string
}

func (p *planted) has(fault string) bool {
	_, err := os.Stat(filepath.Join(p.dir, fault))
	return err == nil
}

func (p *planted) Initialize(opts ...pkcs11.InitializeOption) error {
	p.note("initialized")
	return p.cryptoki.Initialize(opts...)
}

func (p *planted) Login(s pkcs11.SessionHandle, user uint, pin string) error {
	for fault, code := range map[string]pkcs11.Error{
		"locked": pkcs11.CKR_PIN_LOCKED, "elsewhere": pkcs11.CKR_USER_ANOTHER_ALREADY_LOGGED_IN, "unknown": pkcs11.CKR_USER_PIN_NOT_INITIALIZED,
	} {
		if p.has(fault) {
			return code
		}
	}
	if p.has("slow-login") {
		p.note("logging-in")
		time.Sleep(50 * time.Millisecond)
		defer os.Remove(filepath.Join(p.dir, "logging-in"))
	}
	err := p.cryptoki.Login(s, user, pin)
	if is(err, pkcs11.CKR_PIN_INCORRECT) { // counted, as a token does
		p.note("refused")
		if p.has("vague") {
			return pkcs11.Error(pkcs11.CKR_FUNCTION_FAILED)
		}
	}
	return err
}

func (p *planted) GenerateKey(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, t []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	if p.has("slow-generate") {
		p.note("generating")
		time.Sleep(100 * time.Millisecond)
		defer p.note("generated")
	}
	return p.cryptoki.GenerateKey(s, m, t)
}

// note adds a letter to a file, which tells the test what happened.
func (p *planted) note(what string) {
	f, _ := os.OpenFile(filepath.Join(p.dir, what), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	_, _ = f.WriteString("x")
	_ = f.Close()
}

func (p *planted) Finalize() error {
	if p.has("logging-in") {
		p.note("finalized-too-early")
	}
	return p.cryptoki.Finalize()
}

func (p *planted) SetPIN(s pkcs11.SessionHandle, old, next string) error {
	err := p.cryptoki.SetPIN(s, old, next)
	if p.has("dies-after-set-pin") {
		os.Exit(3)
	}
	return err
}

func (p *planted) EncryptInit(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, o pkcs11.ObjectHandle) error {
	if p.has("hangs") {
		select {}
	}
	if p.has("crashes") {
		panic("a crash of the library")
	}
	if p.has("busy") {
		return pkcs11.Error(pkcs11.CKR_SESSION_COUNT)
	}
	return p.cryptoki.EncryptInit(s, m, o)
}

// lab is a SoftHSM2 token with two paths to it; each stands for an HSM in a zone of its own.
type lab struct {
	*Cluster
	t     *testing.T
	paths []string // remove or rename one to cut it
	fault []string // directories of planted faults, by HSM
}

const firstPassword = "kmsPswd1"

func newLab(t *testing.T) *lab {
	t.Helper()
	testutil.NotQuick(t)
	module, err := softhsm.Module()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	tokens := filepath.Join(dir, "tokens")
	if err := os.Mkdir(tokens, 0o700); err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t, Cluster: &Cluster{ID: "cluster-2a23b4cdefg", Command: []string{os.Args[0]}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}}
	for i, name := range []string{"a", "b"} {
		path := filepath.Join(dir, "path-"+name)
		if err := os.Symlink(tokens, path); err != nil {
			t.Fatal(err)
		}
		conf := filepath.Join(dir, name+".conf")
		if err := softhsm.Configure(conf, path); err != nil {
			t.Fatal(err)
		}
		faults := filepath.Join(dir, "faults-"+name)
		if err := os.Mkdir(faults, 0o700); err != nil {
			t.Fatal(err)
		}
		l.paths, l.fault = append(l.paths, path), append(l.fault, faults)
		l.HSMs = append(l.HSMs, HSM{Name: name, Zone: "zone-" + name, Token: Token{Module: module, Label: "tenant"}, Env: map[string]string{"SOFTHSM2_CONF": conf, workerEnv: faults}})
		if i == 0 {
			l.officer("--init-token", "--free", "--label", "tenant", "--pin", firstPassword, "--so-pin", "officer1")
		}
	}
	return l
}

// officer is the customer's security officer, who changes the token with its own tool.
func (l *lab) officer(args ...string) {
	l.t.Helper()
	if err := softhsm.Officer(l.t.Context(), l.HSMs[0].Env["SOFTHSM2_CONF"], args...); err != nil {
		l.t.Fatal(err)
	}
}

// plant begins a fault of an HSM, mend ends it.
func (l *lab) plant(hsm int, fault string) {
	l.t.Helper()
	if err := os.WriteFile(filepath.Join(l.fault[hsm], fault), nil, 0o600); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) mend(hsm int, fault string) {
	l.t.Helper()
	if err := os.Remove(filepath.Join(l.fault[hsm], fault)); err != nil {
		l.t.Fatal(err)
	}
}

// refused counts the wrong passwords that were presented.
func (l *lab) refused() (n int) {
	for _, dir := range l.fault {
		b, _ := os.ReadFile(filepath.Join(dir, "refused"))
		n += strings.Count(string(b), "x")
	}
	return n
}
