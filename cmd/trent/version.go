package main

import (
	"crypto/fips140"
	"fmt"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
)

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version, the crypto module and its mode",
		Args:    cli.Arguments(cobra.NoArgs),
		Example: "  trent version",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), versionText())
			return err
		},
	}
}

func versionText() string {
	text := fmt.Sprintf("trent %s (%s)\n%s, %s/%s\ncrypto module: %s, fips140=%s\n",
		node.Version, node.Revision(), runtime.Version(), runtime.GOOS, runtime.GOARCH, node.CryptoModule(), node.FIPSMode())
	if !fips140.Enabled() {
		text += "For FIPS 140-3 build it with GOFIPS140=v1.0.0 in the environment, or set GODEBUG=fips140=on.\n"
	}
	return text
}
