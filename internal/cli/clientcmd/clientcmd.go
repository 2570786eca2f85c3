// Package clientcmd has the commands that trent kmip and trent vault share: list and remove.
package clientcmd

import (
	"cmp"
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/protocol/enrolment"
)

// shown is a client in JSON.
type shown struct {
	Name     string    `json:"name"`
	ARN      string    `json:"arn"`
	Role     bool      `json:"role,omitempty"`
	Keyring  string    `json:"keyring,omitempty"`
	Working  int32     `json:"workingCredentials"`
	Expires  time.Time `json:"expires,omitzero"`
	LastUsed time.Time `json:"lastUsed,omitzero"`
}

// List returns the command that lists the clients of a protocol.
func List(protocol string) *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use: "list", Short: "List the clients, with their last use in this region and their expiry",
		Example: "  trent " + protocol + " list", Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, err := awsclient.FromEnvironment()
			if err != nil {
				return err
			}
			clients, err := enrolapi.List(cmd.Context(), api, protocol)
			if err != nil {
				return err
			}
			all := []shown{}
			for _, c := range clients {
				all = append(all, shown{c.Name, c.ARN, c.Role, c.Keyring, c.Working, c.Expires.Value.UTC(), c.LastUsed.Value.UTC()})
			}
			if format == cli.FormatJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(all)
			}
			return printTable(cmd.OutOrStdout(), protocol, all)
		},
	}
	cli.FormatFlag(cmd, &format)
	return cmd
}

func printTable(out io.Writer, protocol string, all []shown) error {
	headings := "NAME\tTOKENS\tLAST USE\tEXPIRES\tKIND"
	if protocol == enrolment.KMIP {
		headings = "NAME\tCERTIFICATES\tLAST USE\tEXPIRES\tKEYRING"
	}
	t := cli.NewTable(out, headings)
	for _, c := range all {
		working, last := strconv.Itoa(int(c.Working)), "user"
		if c.Role {
			working, last = "-", "role"
		} else if protocol == enrolment.KMIP {
			last = cmp.Or(c.Keyring, "none in this region")
		}
		noEnd := "-"
		if c.Working > 0 {
			noEnd = "never"
		}
		t.Row("%s\t%s\t%s\t%s\t%s", c.Name, working, timeOr(c.LastUsed, "not recorded"), timeOr(c.Expires, noEnd), last)
	}
	return t.Flush()
}

func timeOr(t time.Time, none string) string {
	if t.IsZero() {
		return none
	}
	return t.Format(time.RFC3339)
}

// Remove returns the command that removes a client of a protocol.
func Remove(protocol, example string) *cobra.Command {
	in := enrolment.RemoveInput{Protocol: protocol}
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a client in all regions; its keyrings and keys stay",
		Example: "  trent " + protocol + " remove " + example, Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := awsclient.FromEnvironment()
			if err != nil {
				return err
			}
			in.Name = args[0]
			out, err := enrolapi.Call[enrolment.RemoveOutput](cmd.Context(), api, "RemoveEnrolledClient", in)
			if err != nil {
				return err
			}
			fate := "is deleted"
			if !out.Deleted {
				fate = "stays: enrolment has not made it, or it has other credentials, policies or groups"
			}
			return terminal.Say(cmd.OutOrStdout(), "The client is removed. %s %s.\n"+
				"Its keyrings stay, and keys that it has already fetched stay with it.\n", out.ARN, fate)
		},
	}
	if protocol == enrolment.Vault {
		cmd.Flags().BoolVar(&in.Role, "role", false, "the client is a role for Kubernetes or JWT logins")
	}
	return cmd
}
