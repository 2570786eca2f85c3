// Package stackcmd has the commands of trent stack, which deploy CloudFormation templates.
package stackcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/stack"
)

// Command returns trent stack.
func Command() *cobra.Command {
	cmd := cli.Group("stack", "Deploy the keys, aliases, roles and policies in a CloudFormation template",
		planCommand(), deployCommand(), deleteCommand())
	cmd.Long = cmd.Short + ".\nThe commands read the environment of the AWS CLI: AWS_ENDPOINT_URL_KMS, AWS_REGION, AWS_ACCESS_KEY_ID,\n" +
		"AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_CA_BUNDLE."
	return cmd
}

// options are the flags of the commands.
type options struct {
	stack.Stack
	template, primary string
	parameters        []string
}

// command makes a command that is given a stack.
func (o *options) command(use, short, example string, do func(*cobra.Command) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: "  " + example, Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Name, o.Log = args[0], cmd.OutOrStdout()
			if cmd.Flags().Lookup("template") != nil {
				if err := o.readTemplate(); err != nil {
					return exit.Usage(err)
				}
			}
			endpoint := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_KMS"), os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ENDPOINT_URL_IAM"))
			if o.Client, err = awsclient.New(endpoint); err != nil {
				return err
			}
			if o.Primary, err = awsclient.New(cmp.Or(o.primary, endpoint)); err != nil {
				return err
			}
			return do(cmd)
		},
	}
}

func (o *options) addTemplateFlags(cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	flags.StringVar(&o.template, "template", "", "file with the template, in JSON or YAML")
	flags.StringArrayVar(&o.parameters, "parameter", nil, "NAME=VALUE of a parameter; can be repeated, and is not remembered")
	flags.BoolVar(&o.SkipUnsupported, "skip-unsupported", false, "leave out resources of other types instead of refusing the template")
	flags.StringVar(&o.primary, "primary-endpoint", "", "URL of the region that has the primary keys of replicas")
	_ = cmd.MarkFlagRequired("template") // the flag exists
	return cmd
}

func (o *options) readTemplate() error {
	text, err := textfile.Read(o.template)
	if err != nil {
		return err
	}
	if o.Template, err = stack.Parse(text); err != nil {
		return fmt.Errorf("%s: %w", o.template, err)
	}
	o.Parameters = map[string]string{}
	for _, p := range o.parameters {
		name, value, ok := strings.Cut(p, "=")
		if _, twice := o.Parameters[name]; !ok || twice {
			return errors.New("--parameter takes NAME=VALUE, once for each name")
		}
		o.Parameters[name] = value
	}
	return nil
}

func planCommand() *cobra.Command {
	var o options
	return o.addTemplateFlags(o.command("plan NAME", "Show what deploy would change, and what has drifted",
		"trent stack plan orders --template keys.yaml", func(cmd *cobra.Command) error { return o.Plan(cmd.Context()) }))
}

func deployCommand() *cobra.Command {
	var (
		o    options
		file string
	)
	cmd := o.command("deploy NAME", "Show the changes, make them, and print the outputs",
		"trent stack deploy orders --template keys.yaml --parameter Stage=prod", func(cmd *cobra.Command) error {
			outputs, err := o.Deploy(cmd.Context())
			if err != nil {
				return err
			}
			return writeOutputs(cmd.OutOrStdout(), file, outputs)
		})
	cmd.Flags().BoolVar(&o.RemoveKeys, "remove-keys", false, "let keys leave the stack: they are scheduled for deletion, unless their DeletionPolicy is Retain")
	cmd.Flags().StringVar(&file, "outputs-file", "", "also write the outputs to this file, as a JSON object")
	return o.addTemplateFlags(cmd)
}

func writeOutputs(out io.Writer, file string, outputs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(outputs)) {
		if _, err := fmt.Fprintf(out, "%s = %s\n", name, outputs[name]); err != nil {
			return err
		}
	}
	text, err := json.MarshalIndent(outputs, "", "  ")
	if err != nil || file == "" {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o600)
}

func deleteCommand() *cobra.Command {
	var o options
	cmd := o.command("delete NAME", "Delete a stack's resources, except those that their DeletionPolicy retains",
		"trent stack delete orders --remove-keys", func(cmd *cobra.Command) error {
			_, err := o.Deploy(cmd.Context())
			return err
		})
	cmd.Flags().BoolVar(&o.RemoveKeys, "remove-keys", false, "needed if the stack has keys: they are scheduled for deletion, unless their DeletionPolicy is Retain")
	return cmd
}
