// Package auditcmd has the commands of trent audit, which read and verify audit logs.
package auditcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/auditsearch"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/terminal"
)

// Command returns trent audit.
func Command() *cobra.Command {
	return cli.Group("audit", "Read and verify audit logs", auditVerifyCommand(), auditSearchCommand(), auditLookupCommand(), auditUsesCommand(), auditTailCommand(),
		auditEventsCommand(), auditUsageCommand())
}

// verified is the result of a verification with --format json.
type verified struct {
	audit.Report
	Intact bool `json:"intact"`
}

// errFindings is the error of a verification that found something.
var errFindings = errors.New("the audit log was changed, cut off or damaged; see the findings")

func auditVerifyCommand() *cobra.Command {
	var (
		form      cli.Format
		key, head string
	)
	cmd := &cobra.Command{
		Use:   "verify DIRECTORY",
		Short: "Verify the hash chain and the signed heads of an audit log, offline",
		Args:  cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			check, err := node.AuditVerifier(key, args[0])
			if err != nil {
				return exit.Usage(err)
			}
			heads, err := node.CommittedHeads(head, args[0])
			if err != nil {
				return exit.Usage(err)
			}
			r, err := audit.Verify(cmd.Context(), args[0], audit.VerifyOptions{VerifyHead: check, Heads: heads})
			if err != nil {
				return err
			}
			if r.Segments == 0 && r.OK() { // and no head says that there should be any
				return node.NoLogError(args[0])
			}
			if check == nil && r.HeadsChecked > 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "signatures were not checked: there is no "+node.AuditKeyFile+" next to the log; give it with --audit-key")
			}
			if heads == nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "a missing end would not be detected: there is no "+node.AuditHeadFile+" next to the log; give it with --audit-head")
			}
			if form == cli.FormatJSON {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(verified{r, r.OK()})
			} else {
				err = printReport(cmd.OutOrStdout(), &r)
			}
			if err == nil && !r.OK() {
				err = errFindings
			}
			return err
		},
	}
	cli.FormatFlag(cmd, &form)
	cmd.Flags().StringVar(&key, "audit-key", "", "public key of the region's audit heads (default: "+node.AuditKeyFile+" next to DIRECTORY)")
	cmd.Flags().StringVar(&head, "audit-head", "", "newest head that the node has committed; reveals a missing end (default: "+node.AuditHeadFile+" next to DIRECTORY)")
	return cmd
}

func auditSearchCommand() *cobra.Command {
	var f audit.Filter
	cmd := &cobra.Command{
		Use:   "search DIRECTORY",
		Short: "Find records by key, event, principal or id; newest first, one JSON record per line",
		Args:  cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.Limit < 1 {
				return exit.Usage(fmt.Errorf("--limit is %d; it is at least 1", f.Limit))
			}
			if end, err := audit.End(args[0]); err != nil || end == (audit.Position{}) {
				return errors.Join(err, node.NoLogError(args[0]))
			}
			names := auditsearch.Resolver{Events: node.EventNames(), Find: auditsearch.InDirectory(args[0]), Pages: math.MaxInt}
			resolved, err := names.Resolve(cmd.Context(), f)
			if err != nil {
				return err
			}
			page, err := audit.Search(cmd.Context(), args[0], resolved)
			if err != nil {
				return err
			}
			gaps, err := audit.Gaps(args[0])
			if err != nil {
				return err
			}
			told := notes{to: cmd.ErrOrStderr()}
			told.resolved(f.Key, resolved.Key)
			told.resolved(f.Principal, resolved.Principal)
			defer told.limited(page.Next != "")
			defer told.gaps(gaps, nil)
			for _, e := range page.Entries {
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", e.Line); err != nil {
					return err
				}
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.Key, "key", "", keyHelp)
	flags.StringVar(&f.EventName, "event", "", eventHelp)
	flags.StringVar(&f.Principal, "principal", "", principalHelp)
	flags.StringVar(&f.EventID, "event-id", "", "event id")
	flags.IntVar(&f.Limit, "limit", 50, "maximum number of records")
	return cmd
}

// printReport prints a verification for people. Its last line is the verdict, or with findings the command's error.
func printReport(out io.Writer, r *audit.Report) error {
	err := terminal.Say(out, "node %s: %s, %s (%d to %d), %s and %s checked, sealed up to %d\n", r.Node, cli.Count(r.Segments, "segment"),
		cli.Count(int(r.Records), "record"), r.FirstSeq, r.LastSeq, cli.Count(r.HeadsChecked, "head"), cli.Count(r.SignaturesChecked, "signature"), r.SealedSeq)
	for _, f := range r.Findings {
		err = errors.Join(err, terminal.Say(out, "finding: %s\n", f))
	}
	for _, name := range r.TornFiles {
		err = errors.Join(err, terminal.Say(out, "set aside by a recovery: %s\n", name))
	}
	if r.OK() {
		chained := "" // anybody who can write to the folder can rewrite the chain
		if r.SealedSeq < r.LastSeq {
			chained = fmt.Sprintf("; the hash chain alone vouches for records %d to %d", max(r.SealedSeq+1, r.FirstSeq), r.LastSeq)
		}
		err = errors.Join(err, terminal.Say(out, "The log of node %s is intact: %s, %s, %s%s.\n", cmp.Or(r.Node, "unknown"),
			cli.Count(r.Segments, "file"), cli.Count(int(r.Records), "record"), cli.Count(r.HeadsChecked, "head"), chained))
	}
	return err
}
