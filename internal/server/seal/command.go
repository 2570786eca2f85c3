package seal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/trentkms/trent/hsm/soft"
)

// Command is a program that prints the PIN. White space around it is dropped, as in a PIN file.
type Command struct {
	Args    []string
	Timeout time.Duration
}

func (Command) keeps() string { return "" }

func (c Command) create(ctx context.Context) ([]byte, record, error) {
	pin, err := c.open(ctx, record{})
	return pin, record{}, err
}

func (c Command) open(ctx context.Context, _ record) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	stdout, stderr := newCapped(2*soft.MaxPIN), newCapped(300)
	defer func() { clear(stdout.b); clear(stderr.b) }()
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...) //nolint:gosec // the operator's own configuration
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, stderr, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a script's children end with it
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // it has ended well, and left an agent behind that holds the pipe
	}
	pin, said := bytes.TrimSpace(stdout.b), bytes.TrimSpace(stderr.b)
	switch {
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("no answer within %v (timeout in the seal block)", c.Timeout)
	case err != nil && len(said) > 0 && len(pin) == 0: // a program that had the secret may have traced it
		err = fmt.Errorf("%w: %q", err, said)
	case err != nil:
	case stdout.full || len(pin) < soft.MinPIN || len(pin) > soft.MaxPIN:
		err = fmt.Errorf("it has to print a secret of %d to %d bytes", soft.MinPIN, soft.MaxPIN)
	default:
		return bytes.Clone(pin), nil
	}
	return nil, fmt.Errorf("seal \"command\": %s: %w", c.Args[0], err)
}

// capped keeps the beginning of what is written, in one buffer: growing would leave copies behind.
type capped struct {
	b    []byte
	full bool
}

func newCapped(size int) *capped { return &capped{b: make([]byte, 0, size)} }

func (c *capped) Write(p []byte) (int, error) {
	n := min(len(p), cap(c.b)-len(c.b))
	c.b, c.full = append(c.b, p[:n]...), c.full || n < len(p)
	return len(p), nil
}
