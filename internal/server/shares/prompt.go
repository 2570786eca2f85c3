package shares

import (
	"bytes"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/base/passphrase"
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

// IsTerminal reports whether a person types the answers.
func (c Console) IsTerminal() bool {
	_, ok := c.terminal()
	return ok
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

// AskNew has a new passphrase typed twice. The caller wipes it.
func AskNew(prompt Prompter, choose, repeat string) ([]byte, error) {
	for {
		text, mistake, err := askTwice(prompt, choose, repeat)
		if mistake == "" {
			return text, err
		}
		if !prompt.Again("Not accepted: " + mistake + ".") {
			return nil, errors.New(mistake)
		}
	}
}

// askTwice returns the passphrase, or the mistake that a person can correct.
func askTwice(prompt Prompter, choose, repeat string) (_ []byte, mistake string, _ error) {
	first, err := prompt.Ask(choose)
	if err != nil {
		return nil, "", err
	}
	defer clear(first)
	text, err := passphrase.Text(first)
	defer clear(text)
	if err != nil && len(first) > 0 {
		return nil, "the passphrase cannot be used: " + err.Error(), nil
	}
	if utf8.RuneCount(text) < recovery.MinPassphrase {
		return nil, fmt.Sprintf("a passphrase has at least %d characters", recovery.MinPassphrase), nil
	}
	second, err := prompt.Ask(repeat)
	if err != nil {
		return nil, "", err
	}
	defer clear(second)
	again, _ := passphrase.Text(second) // nothing, if it is no text
	defer clear(again)
	if subtle.ConstantTimeCompare(text, again) != 1 {
		return nil, "the two passphrases differ", nil
	}
	return bytes.Clone(text), "", nil
}
