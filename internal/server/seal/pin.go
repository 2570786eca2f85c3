package seal

import (
	"bytes"
	"context"
	"fmt"

	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/base/passphrase"
)

// PIN is no seal: the function returns the bytes of a file or of an environment variable.
type PIN func() ([]byte, error)

func (PIN) keeps() string { return "" }

func (p PIN) create(ctx context.Context) ([]byte, record, error) {
	pin, err := p.open(ctx, record{})
	return pin, record{}, err
}

func (p PIN) open(context.Context, record) ([]byte, error) {
	given, err := p()
	if err != nil {
		return nil, err
	}
	defer clear(given)
	pin, err := passphrase.Text(given)
	if err != nil {
		return nil, fmt.Errorf("embedded HSM: the new PIN is not accepted: %w", err)
	}
	return pin, nil
}

// try also opens the tokens of releases up to 0.3.0. Those trimmed a file's bytes, and took an
// environment variable's as they were.
func (p PIN) try(open func(pin []byte) error) error {
	given, err := p()
	if err != nil {
		return err
	}
	defer clear(given)
	return passphrase.Try(given, bytes.TrimSpace, soft.ErrPIN, func(pin []byte) error {
		if len(pin) < soft.MinPIN || len(pin) > soft.MaxPIN {
			return soft.ErrPIN
		}
		return open(pin)
	})
}
