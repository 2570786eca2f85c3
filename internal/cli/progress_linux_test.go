package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// progressOn returns the progress line of a command whose standard error is w.
func progressOn(w io.Writer) *Progress {
	cmd := &cobra.Command{}
	cmd.SetErr(w)
	showAll(cmd)
	return NewProgress(cmd)
}

func TestProgressOnTerminal(t *testing.T) {
	t.Setenv("TERM", "xterm")
	master := testutil.Must(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0))(t)
	defer func() { _ = master.Close() }()
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number := testutil.Must(unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN))(t)
	tty := testutil.Must(os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0))(t)
	defer time.AfterFunc(time.Minute, func() { _ = tty.Close() }).Stop() // ends a read that gets nothing
	screen := bufio.NewReader(master)

	p := progressOn(tty)
	p.Show("Verifying %s", "a\x1b[2Jb")
	if got, err := screen.ReadString('\r'); err != nil || !strings.HasPrefix(got, "\x1b[K"+`Verifying a\u001b[2Jb (`) {
		t.Errorf("Show drew %q, %v; want the escaped text and the time", got, err)
	}
	p.Clear()
	_ = tty.Close()
	if got, _ := io.ReadAll(screen); !strings.HasSuffix(string(got), "\x1b[K") { // ends with EIO
		t.Errorf("Clear wrote %q, want the line erased", got)
	}
}

func TestNoProgressInPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	p := progressOn(w)
	p.Show("Verifying")
	p.draw()
	p.Clear()
	_ = w.Close()
	if got, err := io.ReadAll(r); err != nil || len(got) > 0 {
		t.Errorf("the pipe got %q, %v; want nothing", got, err)
	}
}
