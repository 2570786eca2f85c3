package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/federation"
)

func regionRenewCommand() *cobra.Command {
	var in operator.IncarnationRequest
	cmd := admin.Command(&cobra.Command{
		Use: "renew", Short: "Start a new incarnation, to rejoin regions that have forgotten this one", Args: cli.Arguments(cobra.NoArgs),
		Long: "Start a new incarnation of this region, as a restore does. A region that its peers have forgotten\n" +
			"needs one before it can federate again; 'trent operator region join' says so and names the lowest\n" +
			"incarnation that the peer accepts.\n\n" +
			"Until it has synced with all peers, this region is not the primary of any multi-Region key, and\n" +
			"shared keys only decrypt here.",
		Example: "  trent operator region renew --at-least 1797946380001",
	}, operator.BeginIncarnation, func([]string) operator.IncarnationRequest { return in }, printRenewal)
	cmd.Flags().Uint64Var(&in.AtLeast, "at-least", 0, "lowest incarnation that the peer accepts, from its error message")
	return cmd
}

func printRenewal(w io.Writer, r *federation.Renewal) error {
	_, err := fmt.Fprintf(w, "Region %s has begun incarnation %d.\n", r.Region, r.Incarnation)
	if err == nil && r.IdentityHome != "" {
		_, err = fmt.Fprintf(w, "Identities are managed in region %[2]s: until this region has synced with it, it answers requests with ServiceUnavailable.\n"+
			"If %[2]s has forgotten this region, federate again, and share the identities there:\n\n  trent operator region share %[1]s\n\n"+
			"Or make this region its own identity home:\n\n  trent operator region home %[1]s\n", r.Region, r.IdentityHome)
	}
	return err
}
