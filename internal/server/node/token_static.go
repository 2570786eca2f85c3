//go:build !cgo

package node

import (
	"errors"
	"log/slog"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/server/seal"
)

// errNoCgo is the answer to every use of a token: without cgo the program cannot load a shared library.
var errNoCgo = exit.Usage(errors.New("this program is built without cgo and supports only the embedded HSM: " +
	"for PKCS#11 use the .deb, the .rpm or the image with pkcs11 in its name, or build it with CGO_ENABLED=1"))

func openToken(*config.File, *slog.Logger) (hsm.Module, error) { return nil, errNoCgo }

// ExplainToken has nothing to add to errNoCgo.
func ExplainToken(*config.File, error, *slog.Logger) *UnfitToken { return nil }

func login(string, config.HSM, bool, *slog.Logger) (seal.Session, error) {
	return nil, errNoCgo
}
