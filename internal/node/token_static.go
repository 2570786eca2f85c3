//go:build !cgo

package node

import (
	"errors"
	"log/slog"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
)

// openToken returns an error: without cgo the program cannot load a shared library, and so no PKCS#11 module.
func openToken(*config.File, *slog.Logger) (hsm.Module, error) {
	return nil, exit.Usage(errors.New("this program is built without cgo and supports only the embedded HSM: " +
		"for PKCS#11 use the .deb, the .rpm or the image with pkcs11 in its name, or build it with CGO_ENABLED=1"))

}
