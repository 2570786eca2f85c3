package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// CredentialsPrefix begins a pin_file that is among systemd's credentials. It is replaced when the
// file is read, since only the service has the variable.
const CredentialsPrefix = "$CREDENTIALS_DIRECTORY/"

// Seal opens the embedded HSM in place of a PIN file. Kind is tpm, pkcs11 or command.
type Seal struct {
	Kind string `hcl:"kind,label"`

	Device string `hcl:"device,optional"` // tpm: a device file, or an emulator's Unix socket
	PCRs   []uint `hcl:"pcrs,optional"`

	Module     string `hcl:"module,optional"` // pkcs11, as in the hsm block
	Parameters string `hcl:"parameters,optional"`
	Token      string `hcl:"token,optional"`
	Serial     string `hcl:"serial,optional"`
	PINFile    string `hcl:"pin_file,optional"`
	Key        string `hcl:"key,optional"` // label of an RSA key

	Command []string `hcl:"command,optional"`

	Timeout    string `hcl:"timeout,optional"`
	ProbeEvery string `hcl:"probe_every,optional"`
	// Limit and Interval are Timeout and ProbeEvery parsed.
	Limit, Interval time.Duration
}

// DefaultProbe is how often a node tries whether its PIN or seal still opens the embedded HSM.
const DefaultProbe = 5 * time.Minute

func (s *Seal) complete(base string) (err error) {
	for _, own := range []struct {
		kind, settings string
		set            bool
	}{
		{"tpm", "device and pcrs belong", s.Device != "" || len(s.PCRs) > 0},
		{"pkcs11", "module, parameters, token, serial, pin_file and key belong", s.Module+s.Parameters+s.Token+s.Serial+s.PINFile+s.Key != ""},
		{"command", "command belongs", len(s.Command) > 0},
	} {
		if own.set && own.kind != s.Kind {
			return fmt.Errorf("%s to kind %q", own.settings, own.kind)
		}
	}
	switch s.Kind {
	case "tpm":
		setDefault(&s.Device, "/dev/tpmrm0")
		resolve(base, &s.Device)
		slices.Sort(s.PCRs)
		if s.PCRs = slices.Compact(s.PCRs); len(s.PCRs) > 0 && slices.Max(s.PCRs) > 23 {
			return errors.New("pcrs are numbers from 0 to 23")
		}
	case "pkcs11":
		if s.Module == "" || s.Token == "" && s.Serial == "" || s.PINFile == "" {
			return errors.New("module (the shared library), token (its label) or serial, and pin_file are required")
		}
		resolvePIN(base, &s.PINFile)
	case "command":
		if len(s.Command) == 0 || s.Command[0] == "" {
			return errors.New("command names no program")
		}
		if strings.Contains(s.Command[0], "/") {
			resolve(base, &s.Command[0])
		}
	default:
		return errors.New(`the kind is "tpm", "pkcs11" or "command"`)
	}
	if s.Limit, err = duration(s.Timeout, time.Minute); err != nil || s.Limit <= 0 {
		return fmt.Errorf("timeout is %q; it is a duration, like 30s", s.Timeout)
	}
	if s.Interval, err = duration(s.ProbeEvery, DefaultProbe); err != nil || s.Interval < time.Second {
		return fmt.Errorf("probe_every is %q; it is a duration of at least a second, like 1h", s.ProbeEvery)
	}
	return nil
}

func resolvePIN(base string, path *string) {
	if !strings.HasPrefix(*path, CredentialsPrefix) {
		resolve(base, path)
	}
}
