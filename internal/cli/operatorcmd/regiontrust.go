package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
)

func regionTrustCommand() *cobra.Command {
	var f admin.Flags
	var stop bool
	cmd := &cobra.Command{
		Use: "trust REGION", Short: "Make this region, after a restore, trust another one on multi-Region keys", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Make this region, which was restored from an older state, trust another one on the multi-Region keys that both share. Do this\n" +
			"only if the log asks for it: the other region reports newer versions without the signature of a region that was primary when\n" +
			"this region's snapshot was saved, because regions did not sign then, or because this region was forgotten since. The other\n" +
			"region could make itself the primary of these keys. The trust ends when everything was taken over, or with --stop.",
		RunE: func(cmd *cobra.Command, args []string) error {
			op, text := operator.TrustRegion, "Region %s is trusted until all that it reports about shared keys is taken over.\n"
			if stop {
				op, text = operator.DistrustRegion, "Region %s is trusted no more than any other.\n"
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
	cmd.Flags().BoolVar(&stop, "stop", false, "end the trust")
	return cmd
}
