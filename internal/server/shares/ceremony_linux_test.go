package shares

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func run(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).Output()
	if err != nil {
		t.Fatalf("%s %v: %v (make tools installs it)", program, args, err)
	}
	return out
}

func write(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func lines(t *testing.T, text string) Console {
	return Console{t.Context(), strings.NewReader(text), io.Discard}
}

// typist returns a terminal at which somebody types an answer after each prompt, once the echo is
// off. shown closes it and returns what was on the screen.
func typist(t *testing.T, answers ...string) (tty *os.File, shown func() string) {
	t.Helper()
	master := testutil.Must(os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0))(t)
	fd := int(master.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	tty = testutil.Must(os.OpenFile(fmt.Sprint("/dev/pts/", testutil.Must(unix.IoctlGetInt(fd, unix.TIOCGPTN))(t)), os.O_RDWR|syscall.O_NOCTTY, 0))(t)
	screen := make(chan string, 1)
	go func() {
		var all []byte
		for b := make([]byte, 1024); ; {
			n, err := master.Read(b)
			if err != nil {
				_ = master.Close()
				screen <- string(all)
				return
			}
			if all = append(all, b[:n]...); bytes.HasSuffix(all, []byte(": ")) && len(answers) > 0 {
				for state, err := unix.IoctlGetTermios(fd, unix.TCGETS); err == nil && state.Lflag&unix.ECHO != 0 && t.Context().Err() == nil; {
					time.Sleep(time.Millisecond)
					state, err = unix.IoctlGetTermios(fd, unix.TCGETS)
				}
				_, _ = master.WriteString(answers[0] + "\n")
				answers = answers[1:]
			}
		}
	}()
	return tty, func() string { _ = tty.Close(); return <-screen }
}

// ageTyped runs age, which takes passphrases from a terminal only.
func ageTyped(t *testing.T, answers []string, args ...string) []byte {
	t.Helper()
	tty, shown := typist(t, answers...)
	cmd := exec.CommandContext(t.Context(), "age", args...)
	cmd.Stdin, cmd.SysProcAttr = tty, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	out, err := cmd.Output()
	if screen := shown(); err != nil {
		t.Fatalf("age %v: %v\n%s", args, err, screen)
	}
	return out
}

// TestCeremonyWithAge exchanges keys and shares with the programs age and ssh-keygen.
func TestCeremonyWithAge(t *testing.T) {
	testutil.OnlyComputes(t)
	testutil.NotQuick(t)
	t.Parallel()
	const typed = "dia's long passphrase"
	dir := t.TempDir()
	ann, bob, cem, out := filepath.Join(dir, "ann"), filepath.Join(dir, "bob"), filepath.Join(dir, "cem"), filepath.Join(dir, "ceremony")
	run(t, "age-keygen", "-o", ann)
	run(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", bob)
	run(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "cem's", "-a", "1", "-f", cem)
	eli := testutil.Must(age.GenerateHybridIdentity())(t)
	c := testutil.Must(NewCeremony(3, []string{
		"Ann O'Neil=" + strings.TrimSpace(string(run(t, "age-keygen", "-y", ann))), "bob=" + bob + ".pub",
		"cem=" + string(testutil.Must(os.ReadFile(cem+".pub"))(t)), "dia=passphrase", "Élise=" + eli.Recipient().String(),
	}))(t)

	_, err := c.Hold(out, lines(t, typed+"\nanother long passphrase\n"))
	wantErr(t, "Hold(two passphrases)", err, nil, "differ")
	if left, _ := filepath.Glob(out + "*"); len(left) > 0 {
		t.Errorf("a ceremony that failed left %v, want nothing", left)
	}
	tty, shown := typist(t, "short", typed, typed)
	record := testutil.Must(c.Hold(out+"/", Console{t.Context(), tty, tty}))(t)
	if screen := shown(); strings.Contains(screen, typed) || !strings.Contains(screen, "at least 12") {
		t.Errorf("the terminal shows %q, want the short passphrase refused and none shown", screen)
	}
	_, err = c.Hold(out, nil)
	wantErr(t, "Hold(a directory that exists)", err, os.ErrExist, "")
	share := func(i int) string { return filepath.Join(out, record.Shares[i].File) }
	open := func(path, input string, identities ...string) (*Share, error) {
		o, err := NewOpener(identities, lines(t, input))
		if err != nil {
			return nil, err
		}
		return o.Open(path)
	}

	annPlain := run(t, "age", "-d", "-i", ann, share(0))
	annFile := testutil.Must(os.ReadFile(share(0)))(t)
	var all []*Share
	for name, c := range map[string]struct {
		number      int
		path, input string
		identities  []string
	}{
		"age identity":           {1, share(0), "", []string{bob, ann}},
		"locked age identity":    {1, share(0), "ann's\r\n", []string{write(t, ageTyped(t, []string{"ann's", "ann's"}, "-p", "-a", ann))}},
		"mailed":                 {1, write(t, append([]byte("\r\n"), bytes.ReplaceAll(annFile, []byte("\n"), []byte("\r\n"))...)), "", []string{ann}},
		"decrypted by age":       {1, write(t, annPlain), "", nil},
		"encrypted again by age": {1, write(t, run(t, "age", "-R", bob+".pub", write(t, annPlain))), "", []string{bob}},
		"SSH key, by age":        {2, write(t, run(t, "age", "-d", "-i", bob, share(1))), "", nil},
		"locked SSH key":         {3, share(2), "cem's\n", []string{cem}},
		"passphrase":             {4, share(3), typed, []string{ann}},
		"passphrase, by age":     {4, write(t, ageTyped(t, []string{typed}, "-d", share(3))), "", nil},
		"post-quantum":           {5, share(4), "", []string{write(t, []byte(eli.String()))}},
	} {
		s, err := open(c.path, c.input, c.identities...)
		if err != nil || s.Number != c.number || s.Check != record.Shares[c.number-1].Check {
			t.Fatalf("Open(%s) = %v, want share %d with the record's check value", name, err, c.number)
		}
		all = append(all, s)
	}
	public := testutil.Must(testutil.Must(Combine(all))(t).Public())(t)
	for _, name := range []string{PublicFile, RecordFile} {
		if got, err := recovery.ParsePublic(testutil.Must(os.ReadFile(filepath.Join(out, name)))(t)); !bytes.Equal(got, public) {
			t.Errorf("%s holds another public key than the shares give (%v)", name, err)
		}
	}
	_, err = Combine(append(stored(t), all...))
	wantErr(t, "Combine(two ceremonies)", err, ErrMixed, record.Name)

	_, err = open(share(0), "", bob)
	wantErr(t, "Open(another identity)", err, nil, "no identity opens it")
	_, err = open(share(3), "not the passphrase\n")
	wantErr(t, "Open(wrong passphrase)", err, nil, "the passphrase is wrong")
	_, err = open(share(3), "")
	wantErr(t, "Open(no input)", err, nil, "a passphrase is needed")
	_, err = open(write(t, annFile[:len(annFile)/2]), "", ann)
	wantErr(t, "Open(half a share)", err, ErrWrong, "damaged")
	_, err = open(filepath.Join(out, RecordFile), "")
	wantErr(t, "Open(the record)", err, ErrWrong, "not a share")
	_, err = open(share(0), "", bob+".pub")
	wantErr(t, "Open(a public key as identity)", err, nil, "neither")
}

func TestRefusedCeremonies(t *testing.T) {
	t.Parallel()
	id := testutil.Must(age.GenerateX25519Identity())(t)
	public := id.Recipient().String()
	for _, c := range []struct {
		threshold    int
		second, want string
	}{
		{1, "bob=passphrase", "from 2 to 2"},
		{3, "bob=passphrase", "from 2 to 2"},
		{2, "Ann=passphrase", "named twice"},
		{2, "bob=" + public, "one person would hold two shares"},
		{2, "bob=" + public[:len(public)-1], "mistyped"},
		{2, "bob=" + id.String(), "private key"},
		{2, "bob=" + write(t, []byte("# public key: "+public+"\n"+id.String())), "private key"},
		{2, id.String(), "NAME=RECIPIENT"},
		{2, "../bob=passphrase", "NAME=RECIPIENT"},
		{2, "bob=password", "the word passphrase"},
		{2, "bob=" + write(t, nil), "no recipient"},
	} {
		_, err := NewCeremony(c.threshold, []string{"ann=" + public, c.second})
		wantErr(t, "NewCeremony", err, nil, c.want)
		if err != nil && strings.Contains(err.Error(), "AGE-SECRET") {
			t.Errorf("the refusal %q quotes a private key", c.want)
		}
	}
}
