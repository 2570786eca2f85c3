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
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/protocol/auditsearch"
	"github.com/trentkms/trent/internal/server/node"
)

// Command returns trent audit.
func Command() *cobra.Command {
	return cli.Group("audit", "Search and verify audit logs", auditVerifyCommand(), auditSearchCommand(), auditLookupCommand(), auditUsesCommand(), auditTailCommand(),
		auditEventsCommand(), auditUsageCommand())
}

// verified is the result of a verification with --format json.
type verified struct {
	audit.Report
	Intact bool `json:"intact"`
}

// errFindings is the error of a verification that found something.
var errFindings = errors.New("the audit log was modified, truncated or corrupted; see the findings")

func auditVerifyCommand() *cobra.Command {
	var (
		form      cli.Format
		key, head string
		verbose   bool
	)
	cmd := &cobra.Command{
		Use:     "verify DIRECTORY",
		Short:   "Verify an audit log's hash chain and signatures, offline",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent audit verify /var/log/trent",
		RunE: func(cmd *cobra.Command, args []string) error {
			check, err := node.AuditVerifier(key, args[0])
			if err != nil {
				return exit.Usage(err)
			}
			heads, err := node.CommittedHeads(head, args[0])
			if err != nil {
				return exit.Usage(err)
			}
			progress := cli.NewProgress(cmd)
			r, err := audit.Verify(cmd.Context(), args[0], audit.VerifyOptions{VerifyHead: check, Heads: heads, Progress: func(done, total int) {
				progress.Show("Verifying file %d of %d", done+1, total)
			}})
			progress.Clear()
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
				fmt.Fprintln(cmd.ErrOrStderr(), "truncation would not be detected: there is no "+node.AuditHeadFile+" next to the log; give it with --audit-head")
			}
			if form == cli.FormatJSON {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(verified{r, r.OK()})
			} else {
				err = printReport(cmd.OutOrStdout(), &r, verbose)
			}
			if err == nil && !r.OK() {
				err = errFindings
			}
			return err
		},
	}
	cli.FormatFlag(cmd, &form)
	cli.VerboseFlag(cmd, &verbose, "the numbers of files, heads and signatures")
	cmd.Flags().StringVar(&key, "audit-key", "", "public key that verifies the audit log's signatures (default: "+node.AuditKeyFile+" next to DIRECTORY)")
	cmd.Flags().StringVar(&head, "audit-head", "", "the node's latest committed head, which reveals truncation (default: "+node.AuditHeadFile+" next to DIRECTORY)")
	return cmd
}

func auditSearchCommand() *cobra.Command {
	var f audit.Filter
	cmd := &cobra.Command{
		Use:     "search DIRECTORY",
		Short:   "Search an audit log directory offline; prints one JSON record per line, newest first",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent audit search /var/log/trent --event ScheduleKeyDeletion",
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.Limit < 1 {
				return exit.Usage(fmt.Errorf("--limit is %d; it must be at least 1", f.Limit))
			}
			if end, err := audit.End(args[0]); err != nil || end == (audit.Position{}) {
				return errors.Join(err, node.NoLogError(args[0]))
			}
			names := auditsearch.Resolver{Find: auditsearch.InDirectory(args[0]), Pages: math.MaxInt}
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
func printReport(out io.Writer, r *audit.Report, verbose bool) error {
	var err error
	if verbose || !r.OK() {
		err = terminal.Say(out, "node %s: %s, %s (%d to %d), %s and %s checked, signed up to %d\n", r.Node, cli.Count(r.Segments, "file"),
			cli.Count(int(r.Records), "record"), r.FirstSeq, r.LastSeq, cli.Count(r.HeadsChecked, "head"), cli.Count(r.SignaturesChecked, "signature"), r.SealedSeq)
	}
	for _, f := range r.Findings {
		err = errors.Join(err, terminal.Say(out, "finding: %s\n", f))
	}
	for _, name := range r.TornFiles {
		err = errors.Join(err, terminal.Say(out, "set aside by a recovery: %s\n", name))
	}
	if r.OK() {
		signed := "all signed" // anybody who can write to the folder can rewrite the rest of the chain
		switch {
		case r.SealedSeq < max(r.FirstSeq, 1):
			signed = "none signed yet"
		case r.SealedSeq < r.LastSeq:
			signed = fmt.Sprintf("the last %d not signed yet", r.LastSeq-r.SealedSeq)
		}
		if r.SealedSeq > 0 && r.SignaturesChecked == 0 {
			signed += " (signatures not checked)"
		}
		err = errors.Join(err, terminal.Say(out, "Audit log of node %s: %s, chain intact, %s.\n", cmp.Or(r.Node, "unknown"),
			cli.Count(int(r.Records), "record"), signed))
	}
	return err
}
