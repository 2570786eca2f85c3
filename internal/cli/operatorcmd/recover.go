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
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/internal/service/operator"
)

func recoverCommand() *cobra.Command {
	return cli.Group("recover", "Recover from loss of quorum or lost root credentials", recoverQuorumCommand(), recoverRootCommand())
}

func recoverQuorumCommand() *cobra.Command {
	var path string
	var form cli.Format
	var dryRun, yes, newCA bool
	cmd := &cobra.Command{
		Use: "quorum", Short: "Start a new cluster from this node's data after a permanent loss of quorum", Args: cli.Arguments(cobra.NoArgs),
		Long: "Start a new cluster from this node's data after a permanent loss of quorum. Stop all nodes first,\n" +
			"and never start the other old nodes again. Once this node is serving, move their data directories\n" +
			"aside, keep them, and join the machines as new nodes.\n\n" +
			"Run it with --dry-run on every surviving node, and choose the one with the highest term and then the\n" +
			"highest last index. Changes that only the lost nodes had are lost, even if they were acknowledged.\n" +
			"Unacknowledged changes on this node take effect.",
		Example: "  trent operator recover quorum --dry-run\n" +
			"  trent operator recover quorum --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			defer setup.KeepOwner(cfg, node.NewLogger(cfg.Log))()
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
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show this node's term and last index, without changing anything")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the other nodes will never run again")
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
	_, e := fmt.Fprintf(out, "This node is now the only node of cluster %s; the old state is in %s.\nStart it with 'trent server', and join the other nodes as new ones.\n%s\n",
		r.ClusterID, r.Kept, newAuthority(r.Reissued))
	return errors.Join(err, e)
}

func newCAFlag(cmd *cobra.Command, on *bool) {
	cmd.Flags().BoolVar(on, "new-ca", false, "also replace the CA that clients trust, for example after a compromise")
}

// newAuthority says what the certificate authority of a new cluster means for clients.
func newAuthority(reissued []string) string {
	if len(reissued) == 0 {
		return "The nodes have a new CA. Clients need no change."
	}
	return fmt.Sprintf("The region has a new CA, which issues the certificates of these listeners: %s.\n"+
		"Once the node is running, give clients the new CA certificate from 'trent operator env'.", strings.Join(reissued, ", "))
}

func recoverRootCommand() *cobra.Command {
	var f admin.Flags
	var in operator.RootRequest
	var dryRun bool
	cmd := &cobra.Command{
		Use: "root-credentials", Short: "Create new root credentials for an account", Args: cli.Arguments(cobra.NoArgs),
		Long: "Create new root credentials for an account. Run it on a node, as the node's user or root: it works\n" +
			"only over the admin socket, and is recorded in the audit log. --revoke-old deletes the root user's\n" +
			"other access keys.",
		Example: "  trent operator recover root-credentials --account 111122223333 --revoke-old",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dryRun {
				return f.Print(cmd.OutOrStdout(), map[string]any{"account": in.Account, "revokeOld": in.RevokeOld, "dryRun": true}, func(w io.Writer) error {
					what := "would create an access key for the root user"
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
	cmd.Flags().StringVar(&in.Account, "account", "", "account ID (default: the one in the configuration)")
	cmd.Flags().BoolVar(&in.RevokeOld, "revoke-old", false, "delete the root user's other access keys")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would happen, without changing anything")
	return cmd
}
