package operatorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/restore"
	"github.com/trentkms/trent/internal/setup"
	"github.com/trentkms/trent/internal/terminal"
)

func recoverCommand() *cobra.Command {
	return cli.Group("recover", "Recover from a lost majority or lost root credentials, on the node's own machine", recoverQuorumCommand(), recoverRootCommand())
}

func recoverQuorumCommand() *cobra.Command {
	var path string
	var form cli.Format
	var dryRun, yes, newCA bool
	cmd := &cobra.Command{
		Use: "quorum", Short: "Begin a new cluster with what this node has, when the majority is lost for good", Args: cli.Arguments(cobra.NoArgs),
		Long: "Begin a new cluster of the region with what this node has, when the majority of the nodes is lost for good. The server must not\n" +
			"be running, and no other node of the old cluster may ever run again. Once this node serves, move their data directories\n" +
			"aside, keep them, and join the machines as new nodes.\n\n" +
			"Run it with --dry-run on every node that is left and take the one with the highest term and, among those, last index. Changes\n" +
			"that only lost nodes had are lost, acknowledged or not; a change that this node had and that was never acknowledged counts.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			defer setup.KeepOwner(cfg, terminal.NewLogger(cfg.Log))()
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			r, err := restore.Quorum(cmd.Context(), cfg, dryRun, yes, newCA)
			if err != nil {
				return err
			}
			if form == cli.FormatJSON {
				return encode(cmd.OutOrStdout(), r)
			}
			return printQuorum(cmd.OutOrStdout(), r)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "say what this node has and do nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the other nodes never run again")
	newCAFlag(cmd, &newCA)
	cli.FormatFlag(cmd, &form)
	return cmd
}

func printQuorum(out io.Writer, r *restore.QuorumReport) error {
	_, err := fmt.Fprintf(out, "region %s, cluster %s\nnode %s: term %d, last index %d; %s, %s\nother nodes of the old cluster: %s\n",
		r.Region, r.OldCluster, r.NodeID, r.Term, r.LastIndex, cli.Count(r.Accounts, "account"), cli.Count(r.Keys, "key"), cmp.Or(strings.Join(r.Left, ", "), "none"))
	if r.DryRun {
		_, e := fmt.Fprintln(out, "nothing was done")
		return errors.Join(err, e)
	}
	_, e := fmt.Fprintf(out, "This node is the one node of cluster %s now; the old state is in %s.\nStart it with 'trent server', and join further nodes as new ones.\n%s\n",
		r.ClusterID, r.Kept, newAuthority(r.Reissued))
	return errors.Join(err, e)
}

func newCAFlag(cmd *cobra.Command, on *bool) {
	cmd.Flags().BoolVar(on, "new-ca", false, "replace the certificate authority that clients trust too, as after a break-in")
}

// newAuthority says what the certificate authority of a new cluster means for clients.
func newAuthority(reissued []string) string {
	if len(reissued) == 0 {
		return "The nodes have a new certificate authority. Clients need nothing new."
	}
	return fmt.Sprintf("The region has a new certificate authority, which issues the certificates of these listeners: %s.\n"+
		"Clients that trusted the old one need what 'trent operator env' prints once the node runs.", strings.Join(reissued, ", "))
}

func recoverRootCommand() *cobra.Command {
	var f admin.Flags
	var in operator.RootRequest
	var dryRun bool
	cmd := &cobra.Command{
		Use: "root-credentials", Short: "Make new root credentials of an account, over the node's own socket", Args: cli.Arguments(cobra.NoArgs),
		Long: "Make new root credentials of an account, over the socket of the node on this machine, which only its user and root can open.\n" +
			"It is audited. With --revoke-old the root user's other access keys are deleted.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dryRun {
				return f.Print(cmd.OutOrStdout(), map[string]any{"account": in.Account, "revokeOld": in.RevokeOld, "dryRun": true}, func(w io.Writer) error {
					what := "would make an access key of the root user"
					if in.RevokeOld {
						what += " and delete all its other access keys"
					}
					_, err := fmt.Fprintln(w, what+"; nothing was done")
					return err
				})
			}
			f.Local = f.Endpoint == "" // the environment's endpoint is not for what only the socket does
			given, err := operator.RecoverRootCredentials.Call(cmd.Context(), &f, in)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), given, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "Root credentials of account %s. They are shown once:\n\n  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n", given.Account, given.AccessKeyID, given.SecretAccessKey)
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&in.Account, "account", "", "account, that of the configuration if empty")
	cmd.Flags().BoolVar(&in.RevokeOld, "revoke-old", false, "delete the root user's other access keys")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "do nothing")
	return cmd
}
