package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/seal"
)

// OpenHSM opens the node's module. With create it may make the embedded module's token file.
func OpenHSM(cfg *config.File, create bool, log *slog.Logger) (hsm.Module, error) {
	if info, err := os.Stat(cfg.HSM.PINFile); err == nil && info.Mode()&0o004 != 0 {
		log.Warn("the HSM's PIN file is readable by all users; run chmod 600 on it", "file", cfg.HSM.PINFile)
	}
	if cfg.HSM.Kind == "pkcs11" {
		return openToken(cfg, log)
	}
	if err := os.MkdirAll(filepath.Dir(TokenPath(cfg)), 0o700); err != nil {
		return nil, fmt.Errorf("embedded HSM: %w", err)
	}
	if generateRSA != nil {
		log.Warn("embedded HSM: this build is for tests only: its RSA keys are published and known to everybody")
	}
	if err := CheckPCRs(cfg); err != nil {
		log.Warn("embedded HSM: the seal is not as configured", "error", err)
	}
	m, err := seal.Open(context.Background(), SealOf(cfg, false, log), soft.Options{
		Path: TokenPath(cfg), Create: create, Label: "trent", AllowSHA1Transport: cfg.HSM.AllowOAEPSHA1Transport, GenerateRSA: generateRSA,
	})
	if err != nil {
		return nil, adviseOnSeal(err)
	}
	return m, nil
}

// UnfitToken describes a PKCS#11 token that cannot run a node.
type UnfitToken struct {
	hsm.Info
	// Refusal is the error with which a node refuses it.
	Refusal string `json:"refusal"`
	// Required is what it lacks for any node, Missing what it lacks for some keys or operations.
	Required []string `json:"required"`
	Missing  []string `json:"missing"`
	// CanSeal says that it has decrypted as a seal must. Seal gives the details.
	CanSeal bool   `json:"canSeal"`
	Seal    string `json:"seal"`
}

// pinPath returns the path of a PIN file, which may be one of systemd's credentials.
func pinPath(c config.HSM) (string, error) {
	name, ok := strings.CutPrefix(c.PINFile, config.CredentialsPrefix)
	if !ok {
		return c.PINFile, nil
	}
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return "", exit.Usage(fmt.Errorf("pin_file is %s, but this process has no credentials: give the unit LoadCredentialEncrypted=%s, "+
			"and run other commands through systemd-run with the same property", c.PINFile, name))
	}
	return filepath.Join(dir, name), nil
}

// ReadPIN returns the one PIN that a PKCS#11 token is offered: a second would bring it closer to
// locking. The caller must wipe it.
func ReadPIN(c config.HSM) ([]byte, error) {
	given, err := readPINSource(c)
	if err != nil || c.PINEnv != "" {
		return given, err
	}
	defer clear(given)
	return bytes.Clone(bytes.TrimSpace(given)), nil
}

// readPINSource returns the bytes of the PIN's file or environment variable. The caller must wipe
// them.
func readPINSource(c config.HSM) ([]byte, error) {
	if c.PINEnv != "" {
		v := os.Getenv(c.PINEnv)
		if v == "" {
			return nil, exit.Usage(fmt.Errorf("the environment variable %s, which should hold the HSM's PIN, is empty", c.PINEnv))
		}
		return []byte(v), nil
	}
	path, err := pinPath(c)
	if err != nil {
		return nil, err
	}
	b, err := os.ReadFile(path) //nolint:gosec // the operator's own configuration
	if err != nil {
		return nil, fmt.Errorf("read the HSM's PIN: %w", err)
	}
	if len(bytes.TrimSpace(b)) == 0 {
		return nil, exit.Usage(fmt.Errorf("the PIN file %s is empty", c.PINFile))
	}
	return b, nil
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
