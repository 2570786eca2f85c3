package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region/federation"
)

func regionRenewCommand() *cobra.Command {
	var f admin.Flags
	var wish node.RegionRenewWish
	cmd := &cobra.Command{
		Use: "renew", Short: "Begin a new incarnation of this region, which others have forgotten", Args: cli.Arguments(cobra.NoArgs),
		Long: "Begin a new incarnation of this region, as a restore does. With it, a region that was forgotten elsewhere comes back without a\n" +
			"restore: it then federates again. 'federate accept' says when this is needed, and the lowest incarnation that the other region\n" +
			"accepts. Until this region has heard everything from all regions that it is federated with, it is the primary of no multi-Region\n" +
			"key, and the keys that it shares with them do not encrypt here.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var out federation.Renewal
			if err := f.Call(cmd.Context(), acts.BeginIncarnation.Pattern, wish, &out); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error { return printRenewal(w, &out) })
		},
	}
	f.Add(cmd)
	cmd.Flags().Uint64Var(&wish.AtLeast, "at-least", 0, "lowest incarnation that another region accepts, as its message says")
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
