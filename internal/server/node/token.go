//go:build cgo

package node

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/internal/base/passphrase"
	"github.com/trentkms/trent/internal/server/seal"
)

// openToken opens a PKCS#11 token as the node's HSM.
func openToken(cfg *config.File, log *slog.Logger) (hsm.Module, error) {
	return presentPIN(cfg.DataDir, cfg.HSM, log, func(c pkcs11.Config) (hsm.Module, error) {
		c.PoolSize, c.AllowHostUnwrap, c.AllowOAEPSHA1Transport = cfg.HSM.Sessions, cfg.HSM.AllowHostUnwrap, cfg.HSM.AllowOAEPSHA1Transport
		return pkcs11.Open(c)
	})
}

// login logs in to a token without trying what it can do.
func login(dataDir string, h config.HSM, cautious bool, log *slog.Logger) (seal.Session, error) {
	s, err := presentPIN(dataDir, h, log, func(c pkcs11.Config) (*pkcs11.Session, error) {
		c.Cautious = cautious
		return pkcs11.Login(c)
	})
	if errors.Is(err, pkcs11.ErrNotTried) {
		return nil, fmt.Errorf("the token has counted a wrong PIN: %w", ErrNotTried)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// ExplainToken says why a PKCS#11 token that OpenHSM has refused with cause cannot run a node. It
// returns nil if the trouble is not what the token can do, but reaching it or its PIN.
func ExplainToken(cfg *config.File, cause error, log *slog.Logger) *UnfitToken {
	if cfg.HSM.Kind != "pkcs11" || errors.Is(cause, pkcs11.ErrPIN) || errors.Is(cause, hsm.ErrUnavailable) {
		return nil
	}
	s, err := presentPIN(cfg.DataDir, cfg.HSM, log, func(c pkcs11.Config) (*pkcs11.Session, error) {
		c.Cautious = true
		return pkcs11.Login(c)
	})
	if err != nil {
		return nil
	}
	defer func() { _ = s.Close() }()
	found, err := s.Survey()
	if err != nil {
		log.Warn("could not list what the token lacks", "error", err)
		return nil
	}
	return &UnfitToken{Info: found.Info, Refusal: cause.Error(), Required: found.Required, Missing: found.Optional, CanSeal: found.CanSeal, Seal: found.Seal}
}

// presentPIN calls open, unless the token has refused the PIN file before.
func presentPIN[T any](dataDir string, h config.HSM, log *slog.Logger, open func(pkcs11.Config) (T, error)) (opened T, err error) {
	var pin refusedPIN
	if h.PINFile != "" {
		if pin, err = describePIN(h); err != nil {
			return opened, err
		}
		if err := checkPIN(dataDir, pin); err != nil {
			return opened, err
		}
	}
	var presented atomic.Bool
	opened, err = open(pkcs11.Config{Module: h.Module, Parameters: h.Parameters, TokenLabel: h.Token, Serial: h.Serial, Logger: log, PIN: func() ([]byte, error) {
		b, err := ReadPIN(h)
		presented.Store(err == nil)
		return b, err
	}})
	refused := errors.Is(err, pkcs11.ErrPIN)
	if pin.File != "" && presented.Load() && (err == nil || refused) {
		if err := noteRefusal(dataDir, pin, refused); err != nil {
			log.Warn("could not store whether the HSM accepted the PIN", "error", err)
		}
	}
	if refused {
		err = explainPIN(h, err)
	}
	if refused && strings.HasPrefix(h.PINFile, config.CredentialsPrefix) {
		err = exit.Held(err) // systemd writes the file anew at each start, so the next one would present it again
	}
	return opened, err
}

// explainPIN adds to a token's refusal that the PIN had more bytes than a person sees.
func explainPIN(c config.HSM, refusal error) error {
	pin, err := ReadPIN(c)
	if err != nil {
		return refusal
	}
	defer clear(pin)
	text, _ := passphrase.Text(pin) // nothing, if it is no text
	defer clear(text)
	if subtle.ConstantTimeCompare(pin, text) == 1 {
		return refusal
	}
	return fmt.Errorf("%w. The PIN in %s has invisible bytes, such as a byte-order mark or UTF-16, and a token gets it as it is: "+
		"write it as one line of plain UTF-8", refusal, cmp.Or(c.PINEnv, c.PINFile))
}
