package operatorcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/federation"
)

// regionDone is the output of confirm and remove with --format json.
type regionDone struct {
	Region string `json:"region"`
}

func regionCommand() *cobra.Command {
	cmd := cli.Group("region", "Federate with other regions, to share keys and identities",
		regionListCommand(), regionTokenCommand(), regionJoinCommand(), regionConfirmCommand(), regionRemoveCommand(),
		regionForgetCommand(), regionRenewCommand(), regionTrustCommand(), regionHomeCommand(), regionShareCommand())
	cmd.Long = "Federate with other regions, to share multi-Region keys and identities.\n\n" +
		"Run 'region token create' in one region and 'region join' with that token in the other. If the\n" +
		"first region already has peers, their operators accept the new one with 'region confirm'."
	cmd.Example = `  trent operator region token create us-east-1 > token
  trent operator region join --token-file token
  trent operator region list`
	return cmd
}

func regionTokenCreateCommand() *cobra.Command {
	var f admin.Flags
	var life time.Duration
	cmd := &cobra.Command{
		Use: "create REGION", Short: "Create a single-use token that lets REGION federate with this region", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator region token create us-east-1 --ttl 30m > token",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkLife(life); err != nil {
				return err
			}
			given, err := operator.CreateFederationToken.Call(cmd.Context(), &f, operator.FederationTokenRequest{Region: args[0], TTL: life.String()})
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), given, func(w io.Writer) error {
				_, err := fmt.Fprintln(w, given.Token)
				return err
			})
		},
	}
	f.Add(cmd)
	ttlFlag(cmd, &life)
	return cmd
}

func regionJoinCommand() *cobra.Command {
	var f admin.Flags
	var file string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "join [TOKEN]", Short: "Federate with the region that issued a token", Args: cli.Arguments(cobra.MaximumNArgs(1)),
		Long: "Federate with the region that issued a token. This also accepts that region's peers, which become\n" +
			"federated once their operators confirm; --dry-run lists them.\n\n" +
			"Prefer --token-file: other users can see command-line arguments in the process list.",
		Example: "  trent operator region join --token-file token --dry-run\n" +
			"  trent operator region join --token-file token",
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := regionToken(args, file, cmd.InOrStdin())
			if err != nil {
				return exit.Usage(err)
			}
			out, err := operator.FederateRegion.Call(cmd.Context(), &f, operator.FederateRequest{Token: token, DryRun: dryRun})
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error { return printAccepted(w, out) })
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&file, "token-file", "", "file with the token, or - for standard input")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the regions that this one would federate with, without changing anything")
	return cmd
}

// maxTokenFile bounds the file of a federation token, in bytes.
const maxTokenFile = 32 << 10

func regionToken(args []string, file string, stdin io.Reader) (string, error) {
	if (len(args) == 0) == (file == "") {
		return "", errors.New("give the token, or its file with --token-file")
	}
	if file == "" {
		return args[0], nil
	}
	from := stdin
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the token: %w", err)
		}
		defer func() { _ = opened.Close() }()
		from = opened
	}
	b, err := io.ReadAll(io.LimitReader(from, maxTokenFile))
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	defer clear(b)
	text, err := textfile.Decode(b)
	if err != nil {
		return "", fmt.Errorf("the token: %w", err)
	}
	defer clear(text)
	return string(bytes.TrimSpace(text)), nil
}

func printAccepted(out io.Writer, a *federation.Accepted) error {
	first := "This region is federated with:"
	if a.DryRun {
		first = "Nothing is changed. With this token the region would be federated with:"
	}
	_, _ = fmt.Fprintln(out, first)
	t := cli.NewTable(out, "REGION\tSTATE\tADDRESSES\tCA FINGERPRINT")
	for _, r := range a.Regions {
		t.Row("%s\t%s\t%s\t%s", r.Region, r.State, strings.Join(r.Addresses, " "), r.Authority)
	}
	if err := t.Flush(); err != nil || a.DryRun || !slices.ContainsFunc(a.Regions, func(r federation.AcceptedRegion) bool { return r.State == "pending" }) {
		return err
	}
	return terminal.Say(out, "\nThe operators of pending regions must still confirm; 'trent operator region list' shows the commands.\n")
}

func regionConfirmCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "confirm REGION", Short: "Accept a region that a peer has introduced", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Accept a region that a peer has introduced. First compare its CA fingerprint with the one that its\n" +
			"own operator sees: both are shown by 'trent operator region list --verbose'.",
		Example: "  trent operator region confirm ap-southeast-2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := operator.ConfirmRegion.Do(cmd.Context(), &f, byName(args)); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), regionDone{args[0]}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "Region %s is confirmed. The regions are federated as soon as they connect.\n", args[0])
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

func regionRemoveCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "remove REGION", Short: "End the federation with a region that shares no keys with this one", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator region remove us-east-1",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := operator.UnfederateRegion.Do(cmd.Context(), &f, byName(args)); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), regionDone{args[0]}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "Region %s is no longer federated with this one. Do the same there.\n", args[0])
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

func regionListCommand() *cobra.Command {
	var verbose bool
	cmd := admin.Command(&cobra.Command{
		Use: "list", Short: "List the regions and whether they are in sync", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator region list",
	}, operator.ListRegions, nil, func(w io.Writer, all []federation.RegionInfo) error { return printRegions(w, all, verbose) })
	cli.VerboseFlag(cmd, &verbose, "replication lag, incarnations and CA fingerprints")
	return cmd
}

func regionForgetCommand() *cobra.Command {
	var in operator.ForgetRequest
	forget := admin.Command(&cobra.Command{
		Use: "forget REGION", Short: "Give up a region that is permanently lost", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Give up a region that is permanently lost. Nothing waits for it any more, and another region becomes\n" +
			"the primary of its multi-Region keys. Changes that only it had are lost, and late changes from it\n" +
			"are ignored.\n\n" +
			"Run this in every remaining region. It cannot be undone: the region can return only as a new\n" +
			"incarnation.",
		Example: "  trent operator region forget us-east-1 --dry-run",
	}, operator.ForgetRegion, func(args []string) operator.ForgetRequest {
		in.Name = args[0]
		return in
	}, printForgetting)
	forget.Flags().BoolVar(&in.DryRun, "dry-run", false, "show what would happen, without changing anything")
	forget.Flags().BoolVar(&in.Force, "force", false, "forget the region even if it is reachable")
	return forget
}

func printForgetting(w io.Writer, o *federation.Forgetting) error {
	verb := "is forgotten"
	if o.DryRun {
		verb = "would be forgotten; nothing is changed"
	}
	_, err := fmt.Fprintf(w, "Region %s %s.\nshared keys          %d, of which %d have their primary there\n",
		o.Region, verb, o.KeysShared, o.PrimariesThere)
	if err == nil && o.IdentityHome {
		_, err = fmt.Fprintln(w, "It was this region's identity home. This region becomes its own home and keeps its current identities.")
	}
	if err == nil && o.Reachable {
		_, err = fmt.Fprintln(w, "It is reachable, so it is not lost.")
	}
	switch {
	case err != nil:
	case len(o.Elsewhere) > 0:
		_, err = fmt.Fprintf(w, "Not done yet: it must also be forgotten in %s, by their operators:\n\n  trent operator region forget %s\n\n"+
			"Until then its keys get no new primary. 'trent operator region list' shows which regions are left.\n",
			strings.Join(o.Elsewhere, ", "), o.Region)
	case !o.DryRun:
		_, err = fmt.Fprintln(w, "No other region still has to forget it.")
	}
	return err
}
