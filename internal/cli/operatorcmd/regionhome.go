package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/region"
)

func regionHomeCommand() *cobra.Command {
	var in operator.HomeRequest
	cmd := admin.Command(&cobra.Command{
		Use: "home REGION", Short: "Set the region in which this region's identities are decided", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Make another region the home of this region's identities (accounts, users, groups, roles, policies, providers, access keys,\n" +
			"services): this region takes over those of the home and follows it. Keys, grants and aliases stay. Identities that\n" +
			"the home does not have are removed, which must be confirmed with --replace; --dry-run lists them. With the name of this\n" +
			"region, it becomes the home of its identities again and keeps those that it has.",
	}, operator.SetHomeRegion, func(args []string) operator.HomeRequest {
		in.Name = args[0]
		return in
	}, printHomeChange)
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "only show what would happen")
	cmd.Flags().BoolVar(&in.Replace, "replace", false, "remove the identities that the home does not have")
	return cmd
}

func printHomeChange(w io.Writer, c *region.HomeChange) error {
	verb := "Identities are decided in region %s from now on.\n"
	if c.DryRun {
		verb = "Identities would be decided in region %s; nothing is changed.\n"
	}
	_, err := fmt.Fprintf(w, verb, c.Home)
	if err == nil && c.Rows > 0 {
		_, err = fmt.Fprintf(w, "taken over           %d\n", c.Rows)
	}
	if err == nil && len(c.Vanish) > 0 {
		err = printVanish(w, c)
	}
	return err
}

// maxVanishShown is how many identities of each kind are printed.
const maxVanishShown = 20

// printVanish prints the identities that are removed, kind by kind.
func printVanish(w io.Writer, c *region.HomeChange) error {
	total := 0
	for _, n := range c.VanishCounts {
		total += n
	}
	_, err := fmt.Fprintf(w, "removed              %d\n", total)
	for i, n := 0, 0; i < len(c.Vanish) && err == nil; i++ {
		v := &c.Vanish[i]
		if n++; n <= maxVanishShown {
			_, err = fmt.Fprintf(w, "  %s\n", v)
		}
		if i+1 < len(c.Vanish) && c.Vanish[i+1].Kind == v.Kind {
			continue
		}
		if more := c.VanishCounts[v.Kind] - min(n, maxVanishShown); more > 0 && err == nil {
			_, err = fmt.Fprintf(w, "  %s: %d more\n", v.Kind, more)
		}
		n = 0
	}
	return err
}

// regionShared is the output of share with --format json.
type regionShared struct {
	Region string `json:"region"`
	Shared bool   `json:"shared"`
}

func regionShareCommand() *cobra.Command {
	var f admin.Flags
	var stop bool
	cmd := &cobra.Command{
		Use: "share REGION", Short: "Allow a federated region to take over the identities of this one", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Allow a federated region to take over the identities of this one: its operator can then run 'trent operator region home'. It\n" +
			"gets all of them, including the secrets of access keys, wrapped for its HSM, and its operators can create accounts and\n" +
			"services here. With --stop it receives no more changes, but keeps what it has.",
		RunE: func(cmd *cobra.Command, args []string) error {
			op, verb := operator.ShareIdentities, "may take over the identities of this one."
			if stop {
				op, verb = operator.UnshareIdentities, "receives no more changes of this one's identities."
			}
			if err := op.Do(cmd.Context(), &f, byName(args)); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), regionShared{args[0], !stop}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "Region %s %s\n", args[0], verb)
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&stop, "stop", false, "withdraw the permission")
	return cmd
}
