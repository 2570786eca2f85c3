package config

import (
	"errors"
	"io/fs"
	"os"
)

// The places of the configuration if none is named, in this order.
const (
	Env    = "TRENT_CONFIG"
	here   = "trent.hcl"
	system = "/etc/trent/node.hcl"
)

// ErrNone says that no configuration is named and none of the places has one.
var ErrNone = errors.New("there is no configuration: " + Env + " is not set, and neither " + here + " nor " + system + " exists; give one with --config")

// Usage describes the flag --config. Its default is empty: Find then looks for the file.
const Usage = "configuration file (default: what " + Env + " names, " + here + ", " + system + ")"

// Find returns the path of the configuration: the named one, or the first of the places that has one.
func Find(named string) (string, error) {
	if named != "" {
		return named, nil
	}
	if path := os.Getenv(Env); path != "" {
		return path, nil
	}
	for _, path := range []string{here, system} {
		_, err := os.Stat(path)
		if path == here && errors.Is(err, fs.ErrPermission) {
			continue // runuser stays in root's home, which the node's user cannot search
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return path, nil // reading the file reports any other error
		}
	}
	return "", ErrNone
}
