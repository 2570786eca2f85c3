package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/region/federation"
)

func regionRenewCommand() *cobra.Command {
	var in operator.IncarnationRequest
	cmd := admin.Command(&cobra.Command{
		Use: "renew", Short: "Begin a new incarnation of this region, which others have forgotten", Args: cli.Arguments(cobra.NoArgs),
		Long: "Begin a new incarnation of this region, as a restore does. With it, a region that was forgotten elsewhere comes back without a\n" +
			"restore: it then federates again. 'region join' says when this is needed, and the lowest incarnation that the other region\n" +
			"accepts. Until this region has heard everything from all regions that it is federated with, it is the primary of no multi-Region\n" +
			"key, and the keys that it shares with them do not encrypt here.",
	}, operator.BeginIncarnation, func([]string) operator.IncarnationRequest { return in }, printRenewal)
	cmd.Flags().Uint64Var(&in.AtLeast, "at-least", 0, "lowest incarnation that another region accepts, as its message says")
	return cmd
}

func printRenewal(w io.Writer, r *federation.Renewal) error {
	_, err := fmt.Fprintf(w, "Region %s has begun incarnation %d.\n", r.Region, r.Incarnation)
	if err == nil && r.IdentityHome != "" {
		_, err = fmt.Fprintf(w, "Identities are decided in region %[2]s: until this region has heard from it, it answers requests with ServiceUnavailable.\n"+
			"If %[2]s has forgotten this region, federate again, and share the identities there:\n\n  trent operator region share %[1]s\n\n"+
			"Or let this region decide about them itself:\n\n  trent operator region home %[1]s\n", r.Region, r.IdentityHome)
	}
	return err
}
