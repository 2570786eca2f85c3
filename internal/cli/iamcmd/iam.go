// Package iamcmd has the commands of trent iam, which list, move and simulate identities.
package iamcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/iamfile"
	"github.com/trentkms/trent/region/policy"
)

// Command returns trent iam.
func Command() *cobra.Command {
	cmd := cli.Group("iam", "List, export and import IAM identities, and simulate policies",
		iamUsersCommand(), iamKeysCommand(), iamProvidersCommand(), iamProviderKeysCommand(), iamServiceCommand(), iamExportCommand(), iamImportCommand(),
		iamSimulateCommand())
	cmd.Long = cmd.Short + ". The commands call the same API\n" +
		"as the AWS CLI and read the same environment: AWS_ENDPOINT_URL_IAM, AWS_REGION, AWS_ACCESS_KEY_ID,\n" +
		"AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_CA_BUNDLE."
	return cmd
}

// withIAM runs a command with the client that the environment describes.
func withIAM(run func(context.Context, *awsclient.Client, io.Writer) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		c, err := awsclient.FromEnvironment()
		if err != nil {
			return err
		}
		return run(cmd.Context(), c, cmd.OutOrStdout())
	}
}

func iamUsersCommand() *cobra.Command {
	return &cobra.Command{
		Use: "users", Short: "List the users with their groups, policies and boundaries", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent iam users",
		RunE: withIAM(func(ctx context.Context, c *awsclient.Client, out io.Writer) error {
			all, err := c.Details(ctx)
			if err != nil {
				return err
			}
			t := cli.NewTable(out, "USER\tGROUPS\tPOLICIES\tBOUNDARY")
			for _, u := range all.Users {
				var policies []string
				for _, p := range u.UserInline {
					policies = append(policies, p.Name+" (inline)")
				}
				for _, p := range u.Attached {
					policies = append(policies, p[strings.LastIndexByte(p, '/')+1:])
				}
				t.Row("%s%s\t%s\t%s\t%s", u.Path[1:], u.UserName, list(u.Groups), list(policies), list(nonEmpty(u.Boundary)))
			}
			return t.Flush()
		}),
	}
}

func list(items []string) string {
	if len(items) == 0 {
		return "-"
	}
	return strings.Join(items, ", ")
}

func nonEmpty(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}

func iamKeysCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keys", Short: "List the access keys of all users", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent iam keys",
		RunE: withIAM(func(ctx context.Context, c *awsclient.Client, out io.Writer) error {
			all, err := c.Details(ctx)
			if err != nil {
				return err
			}
			t := cli.NewTable(out, "USER\tACCESS KEY\tSTATUS\tCREATED")
			for _, u := range all.Users {
				var page struct {
					Keys []struct{ AccessKeyId, Status, CreateDate string } `xml:"AccessKeyMetadata>member"`
				}
				if err := c.IAM(ctx, "ListAccessKeys", url.Values{"UserName": {u.UserName}}, &page); err != nil {
					return err
				}
				for _, k := range page.Keys {
					t.Row("%s\t%s\t%s\t%s", u.UserName, k.AccessKeyId, k.Status, k.CreateDate)
				}
			}
			return t.Flush()
		}),
	}
}

func iamExportCommand() *cobra.Command {
	return &cobra.Command{
		Use: "export", Short: "Export users, groups, roles, policies and providers as JSON, without credentials", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent iam export > identities.json",
		RunE:    withIAM(iamfile.Export),
	}
}

func iamImportCommand() *cobra.Command {
	return &cobra.Command{
		Use: "import FILE", Short: "Import a file written by trent iam export; nothing is removed",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent iam import identities.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := textfile.Read(args[0])
			if err != nil {
				return exit.Usage(err)
			}
			return withIAM(func(ctx context.Context, c *awsclient.Client, out io.Writer) error {
				return iamfile.Import(ctx, c, text, out)
			})(cmd, nil)
		},
	}
}

// simulated is the answer of SimulatePrincipalPolicy.
type simulated struct {
	Results []simulatedResult `xml:"EvaluationResults>member" json:"results"`
	More    bool              `xml:"IsTruncated" json:"-"`
	Marker  string            `xml:"Marker" json:"-"`
}

type simulatedResult struct {
	Action     string             `xml:"EvalActionName" json:"action"`
	Resource   string             `xml:"EvalResourceName" json:"resource"`
	Decision   string             `xml:"EvalDecision" json:"decision"`
	Statements []matchedStatement `xml:"MatchedStatements>member" json:"statements"`
	Missing    []string           `xml:"MissingContextValues>member" json:"missingContextKeys"`
	Steps      []simulatedStep    `xml:"EvalSteps>member" json:"steps"`
}

type matchedStatement struct {
	Policy string `xml:"SourcePolicyId" json:"policy"`
	Effect string `xml:"Effect" json:"effect"`
	Sid    string `xml:"Sid" json:"sid,omitempty"`
}

type simulatedStep struct {
	Question string `xml:"Question" json:"question"`
	Holds    bool   `xml:"Holds" json:"holds"`
}

// ErrNotAllowed makes the exit code of a simulation tell what it found.
var ErrNotAllowed = errors.New("not everything is allowed")

func iamSimulateCommand() *cobra.Command {
	var principal string
	var as cli.Format
	var actions, resources, assumed []string
	cmd := &cobra.Command{
		Use:   "simulate",
		Short: "Explain step by step whether a user or role is allowed an action",
		Example: "  trent iam simulate --principal arn:aws:iam::111122223333:user/ann --action kms:Decrypt \\\n" +
			"    --resource arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab \\\n" +
			"    --context kms:EncryptionContext:tenant=acme",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: withIAM(func(ctx context.Context, c *awsclient.Client, out io.Writer) error {
			if principal == "" || len(actions) == 0 {
				return exit.Usage(errors.New("--principal and --action are required"))
			}
			exist, err := ActionsOf(actions)
			if err != nil {
				return exit.Usage(err)
			}
			in, err := simulation(principal, resources, assumed)
			if err != nil {
				return exit.Usage(err)
			}
			s, err := simulate(ctx, c, in, exist)
			if err != nil {
				return err
			}
			return s.print(out, as)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&principal, "principal", "", "ARN of a user, group or role")
	f.StringSliceVar(&actions, "action", nil, "action, such as kms:Decrypt, or a pattern (repeatable)")
	f.StringSliceVar(&resources, "resource", nil, "resource ARN, key ID or alias (repeatable; default: *)")
	f.StringArrayVar(&assumed, "context", nil, "condition key and value, as KEY=VALUE (repeatable)")
	cli.FormatFlag(cmd, &as)
	return cmd
}

// simulation is the question about a principal, without the actions.
func simulation(principal string, resources, assumed []string) (url.Values, error) {
	in := url.Values{"PolicySourceArn": {principal}}
	for i, r := range resources {
		in.Set(fmt.Sprint("ResourceArns.member.", i+1), r)
	}
	for i, entry := range assumed {
		key, value, ok := strings.Cut(entry, "=")
		if !ok {
			return nil, fmt.Errorf("--context %s is not KEY=VALUE", entry)
		}
		at := fmt.Sprint("ContextEntries.member.", i+1)
		in.Set(at+".ContextKeyName", key)
		in.Set(at+".ContextKeyType", "string")
		in.Set(at+".ContextKeyValues.member.1", value)
	}
	return in, nil
}

// maxSimulated is how many actions one call can ask about.
const maxSimulated = 100

// simulate asks about actions, and reads all pages: the results that are missing could be the refusals.
func simulate(ctx context.Context, c *awsclient.Client, in url.Values, actions []string) (*simulated, error) {
	all := &simulated{}
	for some := range slices.Chunk(actions, maxSimulated) {
		ask := maps.Clone(in)
		for i, action := range some {
			ask.Set(fmt.Sprint("ActionNames.member.", i+1), action)
		}
		for more := true; more; {
			var page simulated
			if err := c.IAM(ctx, "SimulatePrincipalPolicy", ask, &page); err != nil {
				return nil, err
			}
			all.Results = append(all.Results, page.Results...)
			ask.Set("Marker", page.Marker)
			more = page.More
		}
	}
	return all, nil
}

// print shows a simulation. The error tells that not everything is allowed.
func (s *simulated) print(out io.Writer, as cli.Format) (err error) {
	for _, r := range s.Results {
		if r.Decision != "allowed" {
			err = ErrNotAllowed
		}
	}
	if as == cli.FormatJSON {
		return errors.Join(json.NewEncoder(out).Encode(s), err)
	}
	for _, r := range s.Results {
		_ = terminal.Say(out, "%s on %s: %s\n", r.Action, r.Resource, r.Decision)
		for _, step := range r.Steps {
			answer := "no"
			if step.Holds {
				answer = "yes"
			}
			_ = terminal.Say(out, "  %s: %s\n", step.Question, answer)
		}
		for _, m := range r.Statements {
			_ = terminal.Say(out, "  statement: %s %s in %s\n", m.Effect, quoted(m.Sid), m.Policy)
		}
		if p, onKey := policy.PermissionFor(r.Action, policy.ResourceKey); r.Resource == "*" && r.Decision == "allowed" && onKey && p.KeyPolicy {
			_ = terminal.Say(out, "  no key policy was evaluated: name a key with --resource\n")
		}
		for _, key := range r.Missing {
			_ = terminal.Say(out, "  not known: %s (give it with --context)\n", key)
		}
	}
	return err
}

func quoted(sid string) string {
	if sid == "" {
		return "without Sid"
	}
	return fmt.Sprintf("%q", sid)
}
