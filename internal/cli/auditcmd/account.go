package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/auditsearch"
	"github.com/trentkms/trent/region/shape"
)

// call calls an operation with the environment's credentials. It returns the answer in JSON too.
func call[Out, In any](ctx context.Context, target string, in *In) (out Out, body []byte, err error) {
	c, err := awsclient.FromEnvironment()
	if err != nil {
		return out, nil, err
	}
	if body, err = c.JSON(ctx, auditsearch.Service, target, awsjson.Compile[In]().Append(nil, in)); err == nil {
		_, err = awsjson.Compile[Out]().Decode(body, &out)
	}
	return out, body, err
}

// textValue is a flag for an optional member.
type textValue struct{ to *shape.Opt[string] }

func (f textValue) String() string { return "" }
func (f textValue) Type() string   { return "string" }
func (f textValue) Set(v string) error {
	*f.to = shape.Some(v)
	return nil
}

const timeHelp = " (2026-01-31T12:00:00Z, 2026-01-31, or how long ago: 90m, 7d)"

// timeValue is a flag for a time, a date, or how long ago.
type timeValue struct{ to *shape.Opt[time.Time] }

func (timeValue) String() string { return "" }
func (timeValue) Type() string   { return "time" }
func (f timeValue) Set(v string) error {
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, v); err == nil {
			*f.to = shape.Some(t)
			return nil
		}
	}
	ago, err := parseLength(v)
	if err != nil {
		return errors.New("it is not a time" + timeHelp)
	}
	*f.to = shape.Some(time.Now().Add(-ago))
	return nil
}

// timeText is a timeValue for the operator API, which takes RFC 3339. Empty means no limit.
type timeText struct{ to *string }

func (f timeText) String() string { return *f.to }
func (timeText) Type() string     { return "time" }
func (f timeText) Set(v string) error {
	if *f.to = ""; v == "" {
		return nil
	}
	var t shape.Opt[time.Time]
	if err := (timeValue{&t}).Set(v); err != nil {
		return err
	}
	*f.to = t.Value.UTC().Format(time.RFC3339Nano)
	return nil
}

// parseLength reads a positive duration, which may be in days.
func parseLength(v string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(v, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		if err != nil {
			return 0, err
		}
		v = fmt.Sprint(n*24, "h")
	}
	d, err := time.ParseDuration(v)
	if err == nil && d <= 0 {
		err = errors.New("it is not positive")
	}
	return d, err
}

func auditEventsCommand() *cobra.Command {
	var (
		in    auditsearch.SearchEventsInput
		limit int
	)
	cmd := &cobra.Command{
		Use: "events", Short: "Search your account's audit log; prints one JSON record per line, newest first", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent audit events --key alias/orders --event decrypt --from 7d",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 {
				return exit.Usage(fmt.Errorf("--limit is %d; it must be at least 1", limit))
			}
			told := notes{to: cmd.ErrOrStderr()}
			for {
				in.MaxResults = shape.Some(int32(min(limit, 200) & 0xff))
				page, _, err := call[auditsearch.SearchEventsOutput](cmd.Context(), auditsearch.SearchTarget+"SearchEvents", &in)
				if err != nil {
					return err
				}
				told.resolved(in.KeyID.Value, page.KeyID.Value)
				told.resolved(in.Principal.Value, page.Principal.Value)
				for _, r := range page.Events {
					if _, err := fmt.Fprintln(cmd.OutOrStdout(), r); err != nil {
						return err
					}
				}
				told.accountGaps(page.Gaps)
				if limit -= len(page.Events); limit <= 0 || !page.NextToken.Set {
					told.limited(page.NextToken.Set)
					return told.err()
				}
				in.NextToken = page.NextToken
			}
		},
	}
	flags := cmd.Flags()
	flags.Var(textValue{&in.KeyID}, "key", keyHelp)
	flags.Var(textValue{&in.EventName}, "event", eventHelp)
	flags.Var(textValue{&in.EventSource}, "source", "event source, such as kms")
	flags.Var(textValue{&in.EventID}, "event-id", "event id")
	flags.Var(textValue{&in.Principal}, "principal", principalHelp)
	flags.Var(textValue{&in.UserName}, "user", "user name, session name, or root")
	flags.Var(textValue{&in.AccessKeyID}, "access-key-id", "access key id of the caller")
	flags.Var(textValue{&in.ErrorCode}, "error", "error code, such as AccessDenied")
	flags.Var(timeValue{&in.StartTime}, "from", "not before this time"+timeHelp)
	flags.Var(timeValue{&in.EndTime}, "to", "before this time")
	flags.IntVar(&limit, "limit", 50, "maximum number of records")
	return cmd
}

func auditUsageCommand() *cobra.Command {
	var (
		in     auditsearch.GetUsageInput
		period string
		form   cli.Format
	)
	cmd := &cobra.Command{
		Use: "usage", Short: "Show calls over time for your account or a key, with the busiest keys and callers", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent audit usage\n  trent audit usage --key alias/orders --from 30d",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if period != "" {
				d, err := parseLength(period)
				if err != nil || d > 90*24*time.Hour || d%time.Minute != 0 {
					return exit.Usage(fmt.Errorf("--period is %q; it must be whole minutes up to 90 days, such as 5m, 1h or 1d", period))
				}
				in.Period = shape.Some(int32(d.Seconds()))
			}
			out, body, err := call[auditsearch.GetUsageOutput](cmd.Context(), auditsearch.UsageTarget+"GetUsage", &in)
			if err != nil {
				return err
			}
			told := notes{to: cmd.ErrOrStderr()}
			told.resolved(in.KeyID.Value, out.KeyID.Value)
			if form == cli.FormatJSON {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s\n", body)
			} else {
				err = printUsage(cmd.OutOrStdout(), &out)
			}
			told.accountGaps(out.Gaps)
			return errors.Join(err, told.err())
		},
	}
	cli.FormatFlag(cmd, &form)
	flags := cmd.Flags()
	flags.Var(textValue{&in.KeyID}, "key", keyHelp+" (default: the whole account)")
	flags.Var(timeValue{&in.StartTime}, "from", "start time (default: a day ago)"+timeHelp)
	flags.Var(timeValue{&in.EndTime}, "to", "end time (default: now)")
	flags.StringVar(&period, "period", "", "time per row, such as 5m (default: 1h within the last day, else 1d)")
	flags.StringSliceVar(&in.Operations, "event", nil, "count only these operations over time")
	return cmd
}

// shownRanks is how many of the busiest are printed as text.
const shownRanks = 10

func printUsage(w io.Writer, u *auditsearch.GetUsageOutput) error {
	var errs []error
	say := func(format string, a ...any) { errs = append(errs, terminal.Say(w, format+"\n", a...)) }
	table := func(heading string, rows []auditsearch.Tally) {
		if len(rows) == 0 {
			return
		}
		say("")
		t := cli.NewTable(w, heading+"\tSUCCEEDED\tDENIED\tTHROTTLED\tREJECTED\tFAILED")
		for _, r := range rows {
			t.Row("%s\t%d\t%d\t%d\t%d\t%d", r.Name, r.Succeeded, r.Denied, r.Throttled, r.Rejected, r.Failed)
		}
		errs = append(errs, t.Flush())
	}
	if u.KeyID.Set {
		switch l := u.LastUse; {
		case l != nil:
			say("Last used %s by %s (%s).", utc(l.Time), l.Principal, l.Operation)
		case slices.ContainsFunc(u.Gaps, func(g auditsearch.Gap) bool { return !g.EndTime.Set }):
			say("No use on the nodes that answered.")
		default:
			say("No use since %s, where the counts begin.", utc(u.CompleteSince))
		}
		if l := u.LastFailure; l != nil {
			say("Last refused %s, to %s (%s: %s).", utc(l.Time), l.Principal, l.Operation, l.ErrorCode.Value)
		}
	}
	var points []auditsearch.Tally
	for _, p := range u.Points {
		if p.Counts != (auditsearch.Counts{}) {
			points = append(points, auditsearch.Tally{Name: utc(p.Time), Counts: p.Counts})
		}
	}
	say("%s with calls between %s and %s.", cli.Count(len(points), "period"), utc(u.StartTime), utc(u.EndTime))
	table("TIME", points)
	table("OPERATION", u.Operations)
	table("BUSIEST KEYS", u.Keys[:min(len(u.Keys), shownRanks)])
	table("BUSIEST CALLERS", u.Callers[:min(len(u.Callers), shownRanks)])
	if len(u.Callers) > 0 {
		say("\nThe busiest are counted over whole days (UTC).")
	}
	if u.Approximate {
		say("There were more keys or callers than are kept, so their counts can be too low.")
	}
	return errors.Join(errs...)
}

func utc(t time.Time) string { return t.UTC().Format(time.RFC3339) }
