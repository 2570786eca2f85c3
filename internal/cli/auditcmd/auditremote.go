package auditcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/terminal"
)

// auditFlags are the flags that select records.
type auditFlags struct {
	admin    admin.Flags
	filter   audit.Filter
	from, to string
}

func (f *auditFlags) add(cmd *cobra.Command) {
	f.admin.Add(cmd)
	_ = cmd.Flags().MarkHidden("format") // records are JSON, one per line
	flags := cmd.Flags()
	flags.StringVar(&f.filter.Key, "key", "", "key id or key ARN")
	flags.StringVar(&f.filter.EventName, "event", "", "event name, such as Decrypt")
	flags.StringVar(&f.filter.EventSource, "source", "", "event source, such as kms.amazonaws.com")
	flags.StringVar(&f.filter.EventID, "event-id", "", "event id")
	flags.StringVar(&f.filter.Principal, "principal", "", "ARN of the caller, or of the role behind a session")
	flags.StringVar(&f.filter.UserName, "user", "", "user name, session name, or root")
	flags.StringVar(&f.filter.AccessKeyID, "access-key-id", "", "access key id of the caller")
	flags.StringVar(&f.filter.AccountID, "account", "", "account that the record belongs to")
	flags.StringVar(&f.filter.ErrorCode, "error", "", "error code, such as AccessDenied")
	flags.StringVar(&f.from, "from", "", "not before this time (2026-01-31T12:00:00Z)")
	flags.StringVar(&f.to, "to", "", "before this time")
}

func auditLookupCommand() *cobra.Command {
	var (
		f     auditFlags
		limit int
	)
	cmd := &cobra.Command{
		Use: "lookup", Short: "Find records in the logs of all nodes; newest first, each once, one JSON record per line", Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return exit.Usage(fmt.Errorf("--limit is %d; it is at least 1", limit))
			}
			for cursor := ""; ; {
				var page node.FoundRecords
				query := auditQuery(&f.filter, f.from, f.to, "cursor", cursor, "limit", strconv.Itoa(min(limit, 100)))
				if err := f.admin.Call(cmd.Context(), acts.LookupEvents.Pattern+query, nil, &page); err != nil {
					return err
				}
				for _, r := range page.Records {
					if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n", r); err != nil {
						return err
					}
				}
				for id, why := range page.Silent {
					_ = terminal.Say(cmd.ErrOrStderr(), "node %s did not answer; records that only it has are missing: %s\n", id, why)
				}
				if limit -= len(page.Records); limit <= 0 || page.Next == "" {
					return nil
				}
				cursor = page.Next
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
		Use: "tail", Short: "Follow the records of all nodes as they are written, each once, one JSON record per line", Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			begin := ""
			if oldest {
				begin = "oldest"
			}
			from, err := f.admin.Open(cmd.Context(), acts.TailEvents.Pattern+auditQuery(&f.filter, f.from, f.to, "begin", begin), nil)
			if err != nil {
				return err
			}
			defer func() { _ = from.Close() }()
			_, err = io.Copy(cmd.OutOrStdout(), bufio.NewReader(from))
			if cmd.Context().Err() != nil || errors.Is(err, context.Canceled) {
				return nil // the reader has stopped
			}
			return errors.Join(errors.New("the node has ended the stream; follow another node"), err)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&oldest, "oldest", false, "begin with the oldest record instead of the next new one")
	return cmd
}

// auditQuery encodes a filter as a query.
func auditQuery(f *audit.Filter, from, to string, more ...string) string {
	q := url.Values{}
	set := func(name, value string) {
		if value != "" {
			q.Set(name, value)
		}
	}
	for name, value := range map[string]string{
		"key": f.Key, "event": f.EventName, "source": f.EventSource, "event-id": f.EventID, "principal": f.Principal, "user": f.UserName,
		"access-key-id": f.AccessKeyID, "account": f.AccountID, "error": f.ErrorCode, "from": from, "to": to,
	} {
		set(name, value)
	}
	for i := 0; i < len(more); i += 2 {
		set(more[i], more[i+1])
	}
	return strings.TrimSuffix("?"+q.Encode(), "?")
}
