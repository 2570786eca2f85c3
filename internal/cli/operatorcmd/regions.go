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
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/terminal"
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
		Use: "create REGION", Short: "Create a token with which the region of that name can federate with this one, once", Args: cli.Arguments(cobra.ExactArgs(1)),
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
		Long: "Federate with the region that issued a token, and consent to the regions that it is federated with: they become federated\n" +
			"once their operators confirm. With --dry-run it only shows them. Other users can see a token on the command line in the list\n" +
			"of processes: prefer --token-file.",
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
	cmd.Flags().StringVar(&file, "token-file", "", "file with the token, - for standard input")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show the regions that this one would be federated with")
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
	t := cli.NewTable(out, "REGION\tSTATE\tADDRESSES\tAUTHORITY")
	for _, r := range a.Regions {
		t.Row("%s\t%s\t%s\t%s", r.Region, r.State, strings.Join(r.Addresses, " "), r.Authority)
	}
	if err := t.Flush(); err != nil || a.DryRun || !slices.ContainsFunc(a.Regions, func(r federation.AcceptedRegion) bool { return r.State == "pending" }) {
		return err
	}
	return terminal.Say(out, "\nThose that are pending must still consent; 'trent operator region list' shows the commands.\n")
}

func regionConfirmCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "confirm REGION", Short: "Consent to a region that another one has introduced", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Consent to a region that another one has introduced. 'trent operator region list' shows it with the fingerprint of its\n" +
			"authority; compare that with what the region's own operator sees before you consent.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := operator.ConfirmRegion.Do(cmd.Context(), &f, byName(args)); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), regionDone{args[0]}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "This region consents to region %s: the two are federated as soon as they connect.\n", args[0])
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
		Use: "remove REGION", Short: "End the federation with a region that no multi-Region key is shared with", Args: cli.Arguments(cobra.ExactArgs(1)),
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
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List this region and the regions that it knows", Args: cli.Arguments(cobra.NoArgs),
	}, operator.ListRegions, nil, printRegions)
}

func regionForgetCommand() *cobra.Command {
	var in operator.ForgetRequest
	forget := admin.Command(&cobra.Command{
		Use: "forget REGION", Short: "Give up a region that is lost for good", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Give up a region that is lost for good: nothing waits for it any more, and where it was primary another region of the\n" +
			"set takes over. What it alone had is lost. Do this in every remaining region: they agree on the fence by themselves. It\n" +
			"cannot be undone; the region can come back only as a new incarnation. With --dry-run it only shows what would happen.",
	}, operator.ForgetRegion, func(args []string) operator.ForgetRequest {
		in.Name = args[0]
		return in
	}, printForgetting)
	forget.Flags().BoolVar(&in.DryRun, "dry-run", false, "only show what would happen")
	forget.Flags().BoolVar(&in.Force, "force", false, "forget the region although it is reachable")
	return forget
}

func printForgetting(w io.Writer, o *federation.Forgetting) error {
	verb := "is forgotten"
	if o.DryRun {
		verb = "would be forgotten; nothing is changed"
	}
	_, err := fmt.Fprintf(w, "Region %s %s.\nfence                %d\nshared keys          %d, of which %d have their primary there\n",
		o.Region, verb, o.Fence, o.KeysShared, o.PrimariesThere)
	if err == nil && o.IdentityHome {
		_, err = fmt.Fprintln(w, "It was the home of this region's identities; from then on they are decided here, starting from the present ones.")
	}
	if err == nil && o.Reachable {
		_, err = fmt.Fprintln(w, "It is reachable, so it is not lost.")
	}
	switch {
	case err != nil:
	case len(o.Elsewhere) > 0:
		_, err = fmt.Fprintf(w, "Not done yet: it must also be forgotten in %s, by their operators:\n\n  trent operator region forget %s\n\n"+
			"Until then no region takes over the keys whose primary it was. 'trent operator region list' shows which regions are left.\n",
			strings.Join(o.Elsewhere, ", "), o.Region)
	case !o.DryRun:
		_, err = fmt.Fprintln(w, "No other region still has to forget it.")
	}
	return err
}
