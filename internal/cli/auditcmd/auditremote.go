package auditcmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

// auditFlags are the flags that select records.
type auditFlags struct {
	admin admin.Flags
	query operator.AuditQuery
}

func (f *auditFlags) add(cmd *cobra.Command) {
	f.admin.Add(cmd)
	_ = cmd.Flags().MarkHidden("format") // records are JSON, one per line
	flags := cmd.Flags()
	flags.StringVar(&f.query.Key, "key", "", keyHelp)
	flags.StringVar(&f.query.EventName, "event", "", eventHelp)
	flags.StringVar(&f.query.EventSource, "source", "", "event source, such as kms.amazonaws.com")
	flags.StringVar(&f.query.EventID, "event-id", "", "event id")
	flags.StringVar(&f.query.Principal, "principal", "", principalHelp)
	flags.StringVar(&f.query.UserName, "user", "", "user name, session name, or root")
	flags.StringVar(&f.query.AccessKeyID, "access-key-id", "", "access key id of the caller")
	flags.StringVar(&f.query.AccountID, "account", "", "account that the record belongs to")
	flags.StringVar(&f.query.ErrorCode, "error", "", "error code, such as AccessDenied")
	flags.Var(timeText{&f.query.From}, "from", "not before this time"+timeHelp)
	flags.Var(timeText{&f.query.To}, "to", "before this time")
}

func auditLookupCommand() *cobra.Command {
	var (
		f     auditFlags
		limit int
	)
	cmd := &cobra.Command{
		Use: "lookup", Short: "Search the audit logs of all nodes; prints one JSON record per line, newest first", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent audit lookup --key alias/orders --event Decrypt --from 7d",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return exit.Usage(fmt.Errorf("--limit is %d; it must be at least 1", limit))
			}
			told := notes{to: cmd.ErrOrStderr()}
			for {
				f.query.Limit = strconv.Itoa(min(limit, 100))
				page, err := operator.LookupEvents.Call(cmd.Context(), &f.admin, f.query)
				if err != nil {
					return err
				}
				told.resolved(f.query.Key, page.Key)
				told.resolved(f.query.Principal, page.Principal)
				for _, r := range page.Records {
					if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", r); err != nil {
						return err
					}
				}
				told.gaps(page.Gaps, page.Silent)
				if limit -= len(page.Records); limit <= 0 || page.Next == "" {
					told.limited(page.Next != "")
					return told.err()
				}
				f.query.Cursor = page.Next
			}
		},
	}
	f.add(cmd)
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of records")
	return cmd
}

func auditTailCommand() *cobra.Command {
	var (
		f      auditFlags
		oldest bool
	)
	cmd := &cobra.Command{
		Use: "tail", Short: "Follow the audit logs of all nodes; prints one JSON record per line", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent audit tail --error AccessDenied",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if oldest {
				f.query.Begin = "oldest"
			}
			f.query.WithGaps = true
			from, err := operator.TailEvents.Open(cmd.Context(), &f.admin, f.query)
			if err != nil {
				return err
			}
			defer func() { _ = from.Close() }()
			err = follow(bufio.NewReader(from), cmd.OutOrStdout(), cmd.ErrOrStderr())
			if cmd.Context().Err() != nil || errors.Is(err, context.Canceled) {
				return nil // the reader has stopped
			}
			return errors.Join(errors.New("the node closed the stream; connect to another node"), err)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&oldest, "oldest", false, "start with the oldest record instead of the next new one")
	return cmd
}

// follow copies the records of a tail to out, and tells of its gaps on notes.
func follow(from *bufio.Reader, out, notes io.Writer) error {
	for {
		line, err := from.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		var note struct{ Gap audit.Gap }
		switch {
		case err != nil:
		case !bytes.HasPrefix(line, []byte(`{"gap":`)) || json.Unmarshal(line, &note) != nil:
			_, err = out.Write(line)
		case note.Gap.Reason == audit.GapUnreachable:
			err = terminal.Say(notes, "Node %s is unreachable. Its records will follow when it is back.\n", note.Gap.Node)
		default:
			err = terminal.Say(notes, "%s\n", note.Gap.String())
		}
		if err != nil {
			return err
		}
	}
}
