package shares

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/trentkms/trent/internal/base/terminal"
)

// Console asks on a terminal without echo. From any other input it takes one line for each answer.
type Console struct {
	Context context.Context
	In      io.Reader
	Out     io.Writer
}

const maxPassphrase = 1 << 10

func (c Console) terminal() (fd int, ok bool) {
	f, ok := c.In.(*os.File)
	if !ok {
		return 0, false
	}
	fd = int(f.Fd()) //nolint:gosec // a file descriptor
	return fd, term.IsTerminal(fd)
}

// Again lets a person at a terminal try until they interrupt: the other custodians have typed already.
func (c Console) Again(mistake string) bool {
	_, ok := c.terminal()
	if ok {
		_, _ = fmt.Fprintln(c.Out, mistake)
	}
	return ok
}

// Ask implements Prompter.
func (c Console) Ask(prompt string) ([]byte, error) {
	read := c.readLine
	if fd, ok := c.terminal(); ok {
		before, err := term.GetState(fd)
		if err != nil {
			return nil, err
		}
		defer func() { // after an interrupt, the echo is still off
			_ = term.Restore(fd, before)
			_, _ = fmt.Fprintln(c.Out)
		}()
		_, _ = fmt.Fprint(c.Out, terminal.InLine(prompt))
		read = func() ([]byte, error) { return term.ReadPassword(fd) }
	}
	var answer []byte
	done := make(chan error, 1)
	go func() {
		var err error
		answer, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return answer, err
	case <-c.Context.Done():
		return nil, errors.New("interrupted")
	}
}

// readLine reads no further than the line's end: the rest belongs to the next question.
func (c Console) readLine() ([]byte, error) {
	line := make([]byte, maxPassphrase)
	for n := range line {
		_, err := io.ReadFull(c.In, line[n:n+1])
		switch {
		case err == nil && line[n] == '\n', err == io.EOF && n > 0:
			return bytes.TrimSuffix(line[:n], []byte("\r")), nil
		case err != nil:
			clear(line)
			return nil, fmt.Errorf("a passphrase is needed, from a terminal or as a line of standard input: %w", err)
		}
	}
	clear(line)
	return nil, fmt.Errorf("a passphrase has less than %d bytes", maxPassphrase)
}
