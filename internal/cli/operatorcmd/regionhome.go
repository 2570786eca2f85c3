package operatorcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func regionHomeCommand() *cobra.Command {
	var in operator.HomeRequest
	cmd := admin.Command(&cobra.Command{
		Use: "home REGION", Short: "Set this region's identity home", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Make another region this region's identity home. This region then syncs its accounts, users, groups,\n" +
			"roles, policies, providers, access keys and services from there. Keys, grants and aliases are not\n" +
			"affected.\n\n" +
			"Identities that the home does not have are removed: list them with --dry-run and confirm with\n" +
			"--replace. Name this region to make it its own home again; it keeps the identities it has.",
		Example: "  trent operator region home us-east-1 --dry-run\n" +
			"  trent operator region home us-east-1 --replace",
	}, operator.SetHomeRegion, func(args []string) operator.HomeRequest {
		in.Name = args[0]
		return in
	}, printHomeChange)
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "show what would happen, without changing anything")
	cmd.Flags().BoolVar(&in.Replace, "replace", false, "remove the identities that the home does not have")
	return cmd
}

func printHomeChange(w io.Writer, c *region.HomeChange) error {
	verb := "Identities are now managed in region %s.\n"
	if c.DryRun {
		verb = "Identities would be managed in region %s; nothing is changed.\n"
	}
	_, err := fmt.Fprintf(w, verb, c.Home)
	if err == nil && c.Rows > 0 {
		_, err = fmt.Fprintf(w, "synced               %d\n", c.Rows)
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
		Use: "share REGION", Short: "Allow a federated region to use this one as its identity home", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Allow a federated region to use this one as its identity home. Its operator can then run 'trent\n" +
			"operator region home'. It receives all identities, including secret access keys (wrapped for its\n" +
			"HSM), and its operators can create accounts and services here. After --stop it receives no more\n" +
			"changes, but keeps what it has.",
		Example: "  trent operator region share eu-west-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			op, verb := operator.ShareIdentities, "may now use this region as its identity home."
			if stop {
				op, verb = operator.UnshareIdentities, "no longer receives identity changes from this region."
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
	cmd.Flags().BoolVar(&stop, "stop", false, "stop sharing identities")
	return cmd
}
