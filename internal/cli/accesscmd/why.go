package accesscmd

import (
	"cmp"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/service/access"
)

func whyCommand() *cobra.Command {
	var as cli.Format
	cmd := &cobra.Command{
		Use: "why EVENT-ID", Short: "Explain a denied call from the audit log; exits with 0 if it would be allowed now",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent access why 1b4e28ba-2fa1-41d2-883f-0016d3cca427",
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := call[access.ExplainRefusalOutput](cmd.Context(), "ExplainRefusal", request{"EventId": args[0]})
			if err != nil {
				return err
			}
			switch out.Today.Answer {
			case "No":
				err = exit.Held(errors.New("the call would be refused again"))
			case "OnlyIf":
				err = exit.Held(errors.New("the call may be refused again"))
			case "Unknown":
				err = errUnknown
			}
			return cmp.Or(show(cmd.OutOrStdout(), as, out, func(p *printer) { p.why(out) }), err)
		},
	}
	cli.FormatFlag(cmd, &as)
	return cmd
}

func (p *printer) why(out *access.ExplainRefusalOutput) {
	p.line("At %s, %s was refused %s on %s", out.EventTime.UTC().Format(time.RFC3339), out.Principal.ARN, out.Action, cmp.Or(out.Resource, "a key"))
	p.line("It was told: %s\n\nAllowed today: %s", out.Message, out.Today.Text)
	p.sources("  ", &out.Today)
	p.line("Policies changed since: %s", map[string]string{"Yes": "yes", "No": "no", "Unknown": "perhaps"}[out.Changed])
	for _, c := range out.Changes {
		p.line("  %s %s by %s", c.EventTime.UTC().Format(time.RFC3339), c.EventName, c.By)
	}
	p.assumptions(out.Assumptions)
}
