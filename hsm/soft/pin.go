package soft

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/trentkms/trent/hsm"
)

// ChangePIN seals the token file under another PIN, with a fresh salt. ErrUnsupported for a token in memory,
// ErrInvalidInput for a PIN that is too short or too long. After ErrUnavailable either PIN may open the file: repeat the
// call.
func (m *Module) ChangePIN(ctx context.Context, pin []byte) error { return m.Reseal(ctx, pin, nil) }

// Reseal is ChangePIN for a PIN that a seal keeps. The record changes in the same write.
func (m *Module) Reseal(ctx context.Context, pin, record []byte) error {
	if m.file == nil {
		return unsupported("a token in memory has no PIN")
	}
	if err := checkPIN(pin); err != nil {
		return fmt.Errorf("%w: %v", hsm.ErrInvalidInput, err)
	}
	next, err := newSeal(pin, record)
	if err != nil {
		return err
	}
	return m.change(ctx, func(st *state) error {
		st.seal = next
		return nil
	})
}

func checkPIN(pin []byte) error {
	if len(pin) < MinPIN || len(pin) > MaxPIN {
		return fmt.Errorf("embedded HSM: the PIN must have %d to %d bytes", MinPIN, MaxPIN)
	}
	return nil
}

// Locked is a token file that was read but not opened. Reading takes no lock, so it works while a node
// has the token open.
type Locked struct {
	// Record is the seal's, nil if the token has a plain PIN.
	Record []byte
	raw    []byte
}

// Read reads a token file. ErrNoToken or ErrCorrupt.
func Read(path string) (*Locked, error) {
	raw, err := (&tokenFile{path: path}).read()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w at %s: check the path, or create a token there", ErrNoToken, path)
	}
	if err != nil {
		return nil, err
	}
	header, _, err := splitFile(raw)
	if err != nil {
		return nil, err
	}
	l := &Locked{raw: raw}
	if len(header) > headerSize {
		l.Record = header[headerSize+2:]
	}
	return l, nil
}

// Try returns ErrPIN unless pin opens the token. Nothing counts wrong PINs.
func (l *Locked) Try(pin []byte) error {
	_, plain, err := openSeal(l.raw, pin)
	clear(plain)
	return err
}
