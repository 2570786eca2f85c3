//go:build !linux

package setup

import "github.com/trentkms/trent/cmd/trent/config"

// AsOwner only runs do: on this system KeepOwner has to hand the files back.
func AsOwner(_ *config.File, do func() error) error { return do() }
