//go:build cgo

package node

import (
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/pkcs11"
)

// openToken opens a PKCS#11 token. It does not present a PIN file that the token has refused before.
func openToken(cfg *config.File, log *slog.Logger) (hsm.Module, error) {
	var pin refusedPIN
	if cfg.HSM.PINFile != "" {
		var err error
		if pin, err = describePIN(cfg.HSM); err != nil {
			return nil, err
		}
		if err := checkPIN(cfg.DataDir, pin); err != nil {
			return nil, err
		}
	}
	var presented atomic.Bool
	m, err := pkcs11.Open(pkcs11.Config{
		Module: cfg.HSM.Module, TokenLabel: cfg.HSM.Token, PIN: func() ([]byte, error) {
			b, err := ReadPIN(cfg.HSM)
			presented.Store(err == nil)
			return b, err
		},
		PoolSize: cfg.HSM.Sessions, AllowHostUnwrap: cfg.HSM.AllowHostUnwrap,
		AllowOAEPSHA1Transport: cfg.HSM.AllowOAEPSHA1Transport, Serial: cfg.HSM.Serial, Logger: log,
	})
	if refused := errors.Is(err, pkcs11.ErrPIN); pin.File != "" && presented.Load() && (err == nil || refused) {
		if err := noteRefusal(cfg.DataDir, pin, refused); err != nil {
			log.Warn("could not store whether the HSM accepted the PIN", "error", err)
		}
	}
	if err != nil {
		return nil, err // m may hold a nil pointer
	}
	return m, nil
}
