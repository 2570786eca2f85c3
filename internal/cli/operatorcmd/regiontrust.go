package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func regionTrustCommand() *cobra.Command {
	var f admin.Flags
	var stop bool
	cmd := &cobra.Command{
		Use: "trust REGION", Short: "After a restore, trust a peer's versions of shared keys", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "After a restore, trust a peer's versions of the multi-Region keys that both regions share. Do this\n" +
			"only if the log asks for it. That happens when the peer reports newer versions that no primary known\n" +
			"to the snapshot has signed, because they predate signing or because this region was forgotten since.\n\n" +
			"A trusted peer could make itself the primary of these keys. The trust ends when the regions are in\n" +
			"sync, or with --stop.",
		Example: "  trent operator region trust us-east-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			op, text := operator.TrustRegion, "Region %s is trusted until the shared keys are in sync.\n"
			if stop {
				op, text = operator.DistrustRegion, "Region %s is no longer specially trusted.\n"
			}
			out, err := op.Call(cmd.Context(), &f, byName(args))
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, text, out.Region)
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&stop, "stop", false, "stop trusting the region")
	return cmd
}
