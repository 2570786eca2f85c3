// Package seal keeps the PIN of the embedded HSM's token file away from the disk: in a TPM, under a
// key of a PKCS#11 token, or with a program.
//
// The package guarantees:
//   - a token is sealed only after the seal has shown that it gives the PIN back;
//   - a token's PIN and the seal's record of it change in one write, so after a crash either the old
//     seal or the new one opens the token;
//   - no call waits longer than its seal's time-out, and no error contains a PIN.
package seal

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/trentkms/trent/hsm/soft"
)

// Errors that waiting does not fix.
var (
	// ErrLost reports a seal that answers, but no longer has the token's PIN.
	ErrLost = errors.New("the seal does not open this token")
	// ErrOtherSeal reports a token that is protected in another way than it was asked to open with.
	ErrOtherSeal = errors.New("the token is not protected as the configuration says")
)

// A Seal keeps a token's PIN. The caller wipes the PINs that it returns.
type Seal interface {
	// keeps returns the kind of its records, "" if it has none.
	keeps() string
	// create returns a PIN for a token, and the record that open needs.
	create(ctx context.Context) (pin []byte, r record, err error)
	open(ctx context.Context, r record) (pin []byte, err error)
}

// record is what a token file stores of its seal, as JSON. It holds no secret, and has at most one
// member. The token's encryption authenticates it.
type record struct {
	TPM    *tpmRecord   `json:"tpm,omitempty"`
	PKCS11 *tokenRecord `json:"pkcs11,omitempty"`
}

func (r record) kind() string {
	switch {
	case r.TPM != nil:
		return "tpm"
	case r.PKCS11 != nil:
		return "pkcs11"
	}
	return ""
}

func parseRecord(b []byte) (r record, err error) {
	if b != nil && (json.Unmarshal(b, &r) != nil || r.kind() == "") {
		return r, fmt.Errorf("%w: its seal is unknown to this version of Trent", ErrOtherSeal)
	}
	return r, nil
}

// Open opens the token at opts.Path with a seal. With opts.Create it makes a token that is missing.
func Open(ctx context.Context, s Seal, opts soft.Options) (m *soft.Module, err error) {
	token, err := soft.Read(opts.Path)
	if errors.Is(err, soft.ErrNoToken) && opts.Create {
		opts.PIN, opts.Record, err = newPIN(ctx, s)
		if err != nil {
			return nil, err
		}
		defer clear(opts.PIN)
		return soft.Open(opts)
	}
	if err != nil {
		return nil, err
	}
	opts.Create = false
	err = withPIN(ctx, s, token, func(pin []byte) (err error) {
		opts.PIN = pin
		m, err = soft.Open(opts)
		return err
	})
	return m, err
}

// Check returns what would keep Open from opening the token, even while a node has it open. If there
// is no token yet, it checks that one could be sealed.
func Check(ctx context.Context, s Seal, path string) error {
	token, err := soft.Read(path)
	if errors.Is(err, soft.ErrNoToken) {
		pin, _, err := newPIN(ctx, s)
		if clear(pin); errors.Is(err, errNoKeyYet) {
			return nil
		}
		return err
	}
	if err != nil {
		return err
	}
	return withPIN(ctx, s, token, token.Try)
}

// Change seals an open token anew. It does not need the old seal.
func Change(ctx context.Context, m *soft.Module, to Seal) error {
	pin, record, err := newPIN(ctx, to)
	if err != nil {
		return fmt.Errorf("%w (the token is unchanged)", err)
	}
	defer clear(pin)
	return m.Reseal(ctx, pin, record)
}

// withPIN calls open with the token's PIN. A PIN that a person has written is tried in several
// spellings: the embedded HSM does not count wrong ones.
func withPIN(ctx context.Context, s Seal, token *soft.Locked, open func(pin []byte) error) error {
	if written, ok := s.(PIN); ok && token.Record == nil {
		return written.try(open)
	}
	pin, err := pinOf(ctx, s, token)
	if err != nil {
		return err
	}
	defer clear(pin)
	return open(pin)
}

func pinOf(ctx context.Context, s Seal, token *soft.Locked) ([]byte, error) {
	r, err := parseRecord(token.Record)
	if err != nil {
		return nil, err
	}
	switch r.kind() {
	case s.keeps():
		return s.open(ctx, r)
	case "":
		return nil, fmt.Errorf("%w: it has a PIN", ErrOtherSeal)
	}
	return nil, fmt.Errorf("%w: it has a %s seal", ErrOtherSeal, r.kind())
}

// newPIN makes a PIN and gets it back once: a token whose PIN does not come back is lost.
func newPIN(ctx context.Context, s Seal) (pin, encoded []byte, err error) {
	pin, r, err := s.create(ctx)
	if err != nil {
		return nil, nil, err
	}
	back, err := s.open(ctx, r)
	defer clear(back)
	switch {
	case err != nil:
	case subtle.ConstantTimeCompare(pin, back) != 1:
		err = errors.New("the seal gave two different secrets; it has to give the same one every time")
	case len(pin) < soft.MinPIN || len(pin) > soft.MaxPIN:
		err = fmt.Errorf("embedded HSM: the PIN must have %d to %d bytes", soft.MinPIN, soft.MaxPIN)
	case r.kind() != "":
		encoded, err = json.Marshal(r)
	}
	if err != nil {
		clear(pin)
		return nil, nil, err
	}
	return pin, encoded, nil
}

func randomPIN() []byte {
	pin := make([]byte, 32)
	_, _ = rand.Read(pin) // never fails
	return pin
}

// within runs f, which may hang in a driver or a library, and waits for it no longer than limit. A PIN
// that comes too late is wiped.
func within(ctx context.Context, limit time.Duration, f func(context.Context) ([]byte, record, error)) ([]byte, record, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %v (timeout in the seal block)", limit))
	defer cancel()
	type result struct {
		pin []byte
		r   record
		err error
	}
	done := make(chan result)
	go func() {
		pin, r, err := f(ctx)
		select {
		case done <- result{pin, r, err}:
		case <-ctx.Done():
			clear(pin)
		}
	}()
	select {
	case res := <-done:
		if res.err == nil || ctx.Err() == nil {
			return res.pin, res.r, res.err
		}
	case <-ctx.Done():
	}
	return nil, record{}, context.Cause(ctx)
}
