package node

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/soft"
)

// OpenHSM opens the node's module. With create it may make the embedded module's token file.
func OpenHSM(cfg *config.File, create bool, log *slog.Logger) (hsm.Module, error) {
	if info, err := os.Stat(cfg.HSM.PINFile); err == nil && info.Mode()&0o004 != 0 {
		log.Warn("every user of this machine can read the HSM's PIN; run chmod 600 on its file", "file", cfg.HSM.PINFile)
	}
	if cfg.HSM.Kind == "pkcs11" {
		return openToken(cfg, log)
	}
	pin, err := ReadPIN(cfg.HSM)
	if err != nil {
		return nil, err
	}
	defer clear(pin)
	dir := filepath.Join(cfg.DataDir, "hsm")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("embedded HSM: %w", err)
	}
	if generateRSA != nil {
		log.Warn("embedded HSM: this build is for tests only: its RSA keys are published and known to everybody")
	}
	return soft.Open(soft.Options{
		Path: filepath.Join(dir, "token"), PIN: pin, Create: create, Label: "trent",
		AllowSHA1Transport: cfg.HSM.AllowOAEPSHA1Transport, GenerateRSA: generateRSA,
	})
}

// ReadPIN reads the PIN from its source. The caller must wipe it.
func ReadPIN(c config.HSM) ([]byte, error) {
	if c.PINEnv != "" {
		v := os.Getenv(c.PINEnv)
		if v == "" {
			return nil, exit.Usage(fmt.Errorf("the environment variable %s, which should hold the HSM's PIN, is empty", c.PINEnv))
		}
		return []byte(v), nil
	}
	b, err := os.ReadFile(c.PINFile)
	if err != nil {
		return nil, fmt.Errorf("read the HSM's PIN: %w", err)
	}
	pin := bytes.Clone(bytes.TrimSpace(b))
	clear(b)
	if len(pin) == 0 {
		return nil, exit.Usage(fmt.Errorf("the PIN file %s is empty", c.PINFile))
	}
	return pin, nil
}

// MakePINFile writes a random PIN for an embedded HSM that has none yet. If the PIN were lost, so would be the token and all keys, so the
// PIN is on the disk before the token is.
func MakePINFile(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	var random [16]byte
	_, _ = rand.Read(random[:]) // never fails
	return durable.WriteFile(path, []byte(hex.EncodeToString(random[:])+"\n"))
}
