// Package accesscmd has trent access, which tells who can use a key, and trent inventory.
package accesscmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/access"
)

// Command returns trent access.
func Command() *cobra.Command {
	cmd := cli.Group("access", "Show who can use a key, what a new policy would change, and why a call was denied",
		whoCommand(), diffCommand(), whyCommand(), checkCommand())
	cmd.Long = cmd.Short + ".\n\nThe commands use the AWS CLI's environment variables. They exit with 3 if they find what --fail-on\n" +
		"names, and with 1 if they fail or an answer is unknown."
	return cmd
}

// request has the members of an operation's input.
type request map[string]any

// pages calls an operation until its answer ends. each takes a page and returns how it goes on.
func pages[Out any](ctx context.Context, operation string, in request, each func(*Out) access.Page) error {
	c, err := awsclient.New(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_KMS"), os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ENDPOINT_URL_IAM")))
	if err != nil {
		return err
	}
	for shape := awsjson.Compile[Out](); ; {
		body, err := json.Marshal(in)
		if err != nil {
			return err
		}
		if body, err = c.JSON(ctx, "kms", "TrentService."+operation, body); err != nil {
			return explained(err)
		}
		out := new(Out)
		if _, err := shape.Decode(body, out); err != nil { // values that only a newer node knows are no error
			return fmt.Errorf("reading the answer of %s: %w", operation, err)
		}
		page := each(out)
		if !page.Truncated {
			return nil
		}
		in["Marker"] = page.NextMarker.Value
	}
}

func explained(err error) error {
	switch {
	case awsclient.IsCode(err, "UnknownOperationException"):
		return fmt.Errorf("the node runs a version that is too old for this command: %w", err)
	case awsclient.IsCode(err, "ValidationException"), awsclient.IsCode(err, "MalformedPolicyDocumentException"):
		return exit.Usage(err)
	}
	return err
}

// show prints an answer as the API words it, or as text.
func show[Out any](w io.Writer, as cli.Format, out *Out, text func(*printer)) error {
	if as != "json" {
		p := printer{w: w}
		text(&p)
		return p.err
	}
	var b bytes.Buffer
	if err := json.Indent(&b, awsjson.Compile[Out]().Append(nil, out), "", "  "); err != nil {
		return err
	}
	_, err := fmt.Fprintln(w, b.String())
	return err
}

// printer escapes the values that it prints, and keeps the first error.
type printer struct {
	w   io.Writer
	err error
}

func (p *printer) line(format string, values ...any) {
	if p.err == nil {
		p.err = terminal.Say(p.w, format+"\n", values...)
	}
}

func (p *printer) warnings(all []access.Warning) {
	for _, w := range all {
		p.line("Warning (%s): %s", w.Code, w.Message)
	}
}

func (p *printer) principal(who *access.Principal) {
	switch who.Type {
	case access.Anyone, access.AnyService:
		p.line("\n%s", who.Name)
	case access.Account:
		p.line("\nany principal of account %s", who.Account)
	default:
		p.line("\n%s", who.ARN)
	}
}

// sources prints the statements and grants behind a verdict.
func (p *printer) sources(indent string, v *access.Verdict) {
	var seen []string
	for _, c := range slices.Concat(v.Ways, v.Unless) {
		for _, s := range c.Sources {
			if v.Answer != "No" && !slices.Contains(seen, s.Text) {
				seen = append(seen, s.Text)
				p.line(indent+"by %s", s.Text)
			}
		}
	}
}

func (p *printer) assumptions(all []string) {
	p.line("")
	for _, a := range all {
		p.line("Note: %s", a)
	}
}

func actionList(actions []string) string {
	return strings.ReplaceAll(strings.Join(actions, ", "), "kms:", "")
}

// findings is the flag --fail-on, and what was found of the things that it names.
type findings struct {
	failOn, found []string
	unknown       bool
}

var warningCodes = []string{
	"Public", "CrossAccount", "Lockout", "CallerLockout", "UnknownAction", "UnknownConditionKey", "UnknownPrincipal", "NoEffect",
	"SecretsOpen", "KeyringOpenToAccount", "KeyringUnguarded", "TransitReachesKeyrings", "TransitReachesMounts",
}

// addFlag adds --fail-on, which knows warnings and some other things. The first of these is a default too.
func (f *findings) addFlag(cmd *cobra.Command, others ...string) {
	known := slices.Concat(others, []string{"warnings", "none"}, warningCodes)
	cmd.Flags().StringSliceVar(&f.failOn, "fail-on", append(slices.Clone(others[:min(len(others), 1)]), "warnings"),
		"exit with 3 if any of these is found: "+strings.Join(known, ", "))
	cmd.PreRunE = func(*cobra.Command, []string) error {
		for _, name := range f.failOn {
			if !slices.Contains(known, name) {
				return exit.Usage(fmt.Errorf("--fail-on: unknown value %q; use %s", name, strings.Join(known, ", ")))
			}
		}
		return nil
	}
}

func (f *findings) saw(what, class string) {
	if (slices.Contains(f.failOn, what) || slices.Contains(f.failOn, class)) && !slices.Contains(f.found, what) {
		f.found = append(f.found, what)
	}
}

func (f *findings) sawWarnings(all []access.Warning) {
	for _, w := range all {
		if w.Code == "Incomplete" {
			f.unknown = true
		} else {
			f.saw(w.Code, "warnings")
		}
	}
}

var errUnknown = errors.New("the answer is incomplete")

func (f *findings) err() error {
	switch {
	case len(f.found) > 0:
		return exit.Held(fmt.Errorf("found: %s", strings.Join(f.found, ", ")))
	case f.unknown:
		return errUnknown
	}
	return nil
}

func readPolicy(path string) (string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return "", exit.Usage(err)
	}
	return string(text), nil
}

const actionUsage = "only this action, such as kms:Decrypt or 'kms:ReEncrypt*' (repeatable)"

func whoCommand() *cobra.Command {
	var as cli.Format
	var f findings
	var actions []string
	var principal string
	var all bool
	cmd := &cobra.Command{
		Use: "who KEY", Short: "List who can use a key, under which conditions and by which statements", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent access who alias/orders --action kms:Decrypt",
		RunE: func(cmd *cobra.Command, args []string) error {
			var out *access.GetKeyAccessOutput
			in := request{"KeyId": args[0], "Actions": actions, "Principal": principal, "IncludeNoAccess": all, "Limit": 1000}
			err := pages(cmd.Context(), "GetKeyAccess", in, func(page *access.GetKeyAccessOutput) access.Page {
				if out == nil {
					out = page
				} else {
					out.Principals, out.Page = append(out.Principals, page.Principals...), page.Page
				}
				return page.Page
			})
			if err != nil {
				return err
			}
			f.sawWarnings(out.Warnings)
			for i := range out.Principals {
				f.sawAccess(&out.Principals[i])
			}
			return cmp.Or(show(cmd.OutOrStdout(), as, out, func(p *printer) { p.who(out, all || principal != "") }), f.err())
		},
	}
	cmd.Flags().StringSliceVar(&actions, "action", nil, actionUsage)
	cmd.Flags().StringVar(&principal, "principal", "", "only this user or role, by name or ARN")
	cmd.Flags().BoolVar(&all, "all", false, "also show what is not allowed, and why")
	f.addFlag(cmd)
	cli.FormatFlag(cmd, &as)
	return cmd
}

// sawAccess notes a verdict that is unknown, direct or indirect.
func (f *findings) sawAccess(row *access.PrincipalAccess) {
	f.unknown = f.unknown ||
		slices.ContainsFunc(row.Access, func(a access.ActionAccess) bool { return a.Answer == "Unknown" }) ||
		slices.ContainsFunc(row.Indirect, func(p access.Path) bool { return p.Answer == "Unknown" })
}

func (p *printer) who(out *access.GetKeyAccessOutput, refusals bool) {
	p.line("Key %s", out.KeyARN)
	p.warnings(out.Warnings)
	if len(out.Principals) == 0 {
		p.line("\nNobody has access.")
	}
	for _, row := range out.Principals {
		p.principal(&row.Principal)
		for _, a := range row.Access {
			names := actionList(a.Actions)
			if len(a.Actions) == len(out.Actions) && len(a.Actions) > 5 {
				names = "all actions"
			}
			if a.Answer != "No" || refusals {
				p.line("  %s: %s", names, a.Text)
				p.sources("    ", &a.Verdict)
			}
		}
		for _, path := range row.Indirect {
			if via := strings.Join(path.Via, ", then "); via == out.KeyARN {
				p.line("  can give access by %s: %s", path.Action, path.Text)
			} else {
				p.line("  can get access by %s on %s: %s", path.Action, via, path.Text)
			}
		}
		if row.MoreIndirect {
			p.line("  more indirect paths are not shown")
		}
	}
	p.assumptions(out.Assumptions)
}

func diffCommand() *cobra.Command {
	var as cli.Format
	var f findings
	var actions []string
	var old string
	cmd := &cobra.Command{
		Use: "diff KEY FILE", Short: "Show who would gain or lose access under a new key policy", Args: cli.Arguments(cobra.ExactArgs(2)),
		Example: "  trent access diff alias/orders new-policy.json --fail-on Public,Lockout",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			in := request{"KeyId": args[0], "Actions": actions, "Limit": 1000}
			if in["Policy"], err = readPolicy(args[1]); err == nil && old != "" {
				in["OldPolicy"], err = readPolicy(old)
			}
			if err != nil {
				return err
			}
			var out *access.CompareKeyPoliciesOutput
			err = pages(cmd.Context(), "CompareKeyPolicies", in, func(page *access.CompareKeyPoliciesOutput) access.Page {
				if out == nil {
					out = page
				} else {
					out.Principals, out.Page = append(out.Principals, page.Principals...), page.Page
				}
				return page.Page
			})
			if err != nil {
				return err
			}
			f.sawWarnings(out.Warnings)
			for _, row := range out.Principals {
				for _, c := range row.Changes {
					f.sawChange(c.Change)
				}
			}
			return cmp.Or(show(cmd.OutOrStdout(), as, out, func(p *printer) { p.diff(out) }), f.err())
		},
	}
	cmd.Flags().StringSliceVar(&actions, "action", nil, actionUsage)
	cmd.Flags().StringVar(&old, "old", "", "compare with the policy in this file instead of the current one")
	f.addFlag(cmd, "gains", "losses")
	cli.FormatFlag(cmd, &as)
	return cmd
}

func (f *findings) sawChange(change string) {
	if change == "Gains" || change == "Changes" {
		f.saw("gains", "")
	}
	if change == "Loses" || change == "Changes" {
		f.saw("losses", "")
	}
	f.unknown = f.unknown || change == "Unknown"
}

func (p *printer) diff(out *access.CompareKeyPoliciesOutput) {
	p.line("Key %s", out.KeyARN)
	p.warnings(out.Warnings)
	if len(out.Principals) == 0 {
		p.line("\nNobody gains or loses anything.")
	}
	for _, row := range out.Principals {
		p.principal(&row.Principal)
		for _, c := range row.Changes {
			p.line("  %s %s\n    before: %s\n    after:  %s", strings.ToLower(c.Change), actionList(c.Actions), c.Before.Text, c.After.Text)
		}
	}
	p.assumptions(out.Assumptions)
}

func checkCommand() *cobra.Command {
	var as cli.Format
	var f findings
	var kind string
	cmd := &cobra.Command{
		Use: "check [FILE]", Short: "Check a policy for mistakes or, without a file, the account's keyrings and Vault clients",
		Args:    cli.Arguments(cobra.MaximumNArgs(1)),
		Example: "  trent access check --type Guardrail no-deletion.json\n  trent access check",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var out *access.CheckPolicyOutput
			switch {
			case len(args) == 1:
				out, err = checkFile(cmd.Context(), args[0], kind)
			case cmd.Flags().Changed("type"):
				err = exit.Usage(errors.New("--type needs a FILE"))
			default:
				out, err = checkKeyrings(cmd.Context())
			}
			if err != nil {
				return err
			}
			f.sawWarnings(out.Warnings)
			return cmp.Or(show(cmd.OutOrStdout(), as, out, func(p *printer) {
				if p.warnings(out.Warnings); len(out.Warnings) == 0 {
					p.line("No warnings.")
				}
			}), f.err())
		},
	}
	cmd.Flags().StringVar(&kind, "type", "KeyPolicy", "KeyPolicy, IdentityPolicy, TrustPolicy, Boundary, Guardrail or EndpointPolicy")
	f.addFlag(cmd)
	cli.FormatFlag(cmd, &as)
	return cmd
}

func checkFile(ctx context.Context, path, kind string) (*access.CheckPolicyOutput, error) {
	text, err := readPolicy(path)
	if err != nil {
		return nil, err
	}
	return call[access.CheckPolicyOutput](ctx, "CheckPolicy", request{"Policy": text, "PolicyType": kind})
}

func checkKeyrings(ctx context.Context) (*access.CheckPolicyOutput, error) {
	out := &access.CheckPolicyOutput{Warnings: []access.Warning{}}
	err := pages(ctx, "CheckKeyrings", request{}, func(page *access.CheckKeyringsOutput) access.Page {
		out.Warnings = append(out.Warnings, page.Warnings...)
		return page.Page
	})
	return out, err
}

// call calls an operation whose answer has one page.
func call[Out any](ctx context.Context, operation string, in request) (out *Out, err error) {
	err = pages(ctx, operation, in, func(page *Out) access.Page {
		out = page
		return access.Page{}
	})
	return out, err
}
