// Package vaultcmd has the commands of trent vault, which manage the clients of Vault's API.
package vaultcmd

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clientcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/protocol/enrolment"
)

// Command returns trent vault.
func Command() *cobra.Command {
	cmd := cli.Group("vault", "Manage the clients of Vault's API", enrolCommand(), clientcmd.List(enrolment.Vault), tokensCommand(),
		revokeCommand(), clientcmd.Remove(enrolment.Vault, "mariadb"), copyCommand())
	cmd.Long = cmd.Short + ". The commands read the environment of the AWS CLI:\n" +
		"AWS_ENDPOINT_URL_IAM, AWS_REGION, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_CA_BUNDLE."
	return cmd
}

func command(use string, arguments int, short, example string, do func(context.Context, *awsclient.Client, []string, io.Writer) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: "  " + example, Args: cli.Arguments(cobra.ExactArgs(arguments)),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := awsclient.FromEnvironment()
			if err != nil {
				return err
			}
			return do(cmd.Context(), c, args, cmd.OutOrStdout())
		},
	}
}

func enrolCommand() *cobra.Command {
	var (
		client  vaultenrol.Client
		login   vaultenrol.Login
		address string
		appRole bool
	)
	cmd := command("enrol NAME", 1, "Make a client's user or role, policy and keyrings, and print its settings",
		"trent vault enrol mariadb --kv db --address https://kms.example.internal:8200\n"+
			"  trent vault enrol api --transit orders --issuer https://kubernetes.example --subject system:serviceaccount:prod:api",
		func(ctx context.Context, c *awsclient.Client, args []string, out io.Writer) error {
			client.User = args[0]
			made, err := client.Request(ctx, c, login)
			if err != nil {
				return err
			}
			defer made.Token.Wipe()
			text, listener := listenerOf(address, made.Address)
			settings := [][2]string{{"VAULT_ADDR", listener}, {"VAULT_CACERT", os.Getenv("AWS_CA_BUNDLE")}}
			if made.LoginMount != "" {
				text = "# The client logs in with its JWT and this role, at auth/" + made.LoginMount + "/login.\n" + text
				settings = append(settings, [2]string{"VAULT_AUTH_MOUNT", made.LoginMount}, [2]string{"VAULT_ROLE", client.User})
			} else {
				text = "# The secret is shown only now. To revoke it: trent vault revoke " + client.User + " " + made.TokenID + "\n" + text
				if len(client.Mounts)+len(client.Keys) == 0 || client.ExistingUser {
					text = "# The token has all permissions of the user " + client.User + ", whatever they are.\n" + text
				}
				if token := string(made.Token.Bytes()); appRole {
					settings = append(settings, [2]string{"VAULT_ROLE_ID", client.User}, [2]string{"VAULT_SECRET_ID", token})
				} else {
					settings = append(settings, [2]string{"VAULT_TOKEN", token})
				}
			}
			for _, v := range settings {
				if v[1] != "" {
					text += fmt.Sprintf("export %s=%s\n", v[0], clientenv.ShellQuote(v[1]))
				}
			}
			_, err = io.WriteString(out, text)
			return err
		})
	cmd.Long = cmd.Short + ".\n--kv and --transit replace what the client may use in this region. Without them the command only adds a\n" +
		"token to a user who exists. Earlier tokens stay valid."
	f := cmd.Flags()
	f.StringArrayVar(&client.Mounts, "kv", nil, "a KV mount that the client may read, made if it is missing; can be repeated")
	f.StringArrayVar(&client.Keys, "transit", nil, "a transit key that the client may use, as NAME or MOUNT/NAME, with * for any text; can be repeated")
	f.BoolVar(&client.Write, "write", false, "also allow storing and deleting secrets, and creating, rotating and deleting keys")
	f.IntVar(&client.Days, "days", 0, "days until the token expires; 0 for never")
	f.StringVar(&address, "address", "", "URL of the vault listener, to be printed (default: that of the node which answers)")
	f.BoolVar(&client.ExistingUser, "existing-user", false, "use a user that enrolment has not made; the token has all its permissions")
	f.BoolVar(&appRole, "approle", false, "print the token as the role ID and secret ID of an AppRole login")
	f.StringVar(&login.Issuer, "issuer", "", "make a role for Kubernetes or JWT logins with tokens of this OpenID Connect provider")
	f.StringArrayVar(&login.Subjects, "subject", nil, "with --issuer: a subject that may log in, with * for any text; can be repeated")
	f.StringVar(&login.Mount, "mount", "", "with --issuer: name of the provider's login mount, if it has none (default jwt)")
	cmd.MarkFlagsMutuallyExclusive("approle", "issuer")
	return cmd
}

// listenerOf returns the address to export, or a comment. Scripts that have set VAULT_ADDR, as to a
// load balancer, must keep it when they read the settings.
func listenerOf(given, ofNode string) (comment, address string) {
	switch set := os.Getenv("VAULT_ADDR"); {
	case given != "":
		return "", given
	case ofNode == "":
		return "# This node has no listener for Vault's API. Add one, or set VAULT_ADDR to another node's.\n", ""
	case set != "" && set != ofNode:
		return "# VAULT_ADDR is left as it is. This node serves Vault's API at " + terminal.InLine(ofNode) + "\n", ""
	}
	return "", ofNode
}

func tokensCommand() *cobra.Command {
	return command("tokens USER", 1, "List a user's tokens", "trent vault tokens mariadb",
		func(ctx context.Context, c *awsclient.Client, args []string, out io.Writer) error {
			var list struct {
				Tokens []awsclient.Credential `xml:"ServiceSpecificCredentials>member"`
			}
			// One page holds more than a user can have.
			if err := c.IAM(ctx, "ListServiceSpecificCredentials", url.Values{"UserName": {args[0]}}, &list); err != nil {
				return err
			}
			t := cli.NewTable(out, "ID\tCREATED\tEXPIRES\tLAST USE")
			for _, token := range list.Tokens {
				expires := "never"
				if !token.Expires.IsZero() {
					expires = token.Expires.Format(time.RFC3339)
				}
				t.Row("%s\t%s\t%s\t%s", token.ID, token.Created.Format(time.RFC3339), expires, token.LastUsed())
			}
			return t.Flush()
		})
}

func revokeCommand() *cobra.Command {
	return command("revoke USER ID", 2, "Revoke a token on all nodes at once", "trent vault revoke mariadb ACCAN5XW6ZLYMFWXA3DF",
		func(ctx context.Context, c *awsclient.Client, args []string, out io.Writer) error {
			in := url.Values{"UserName": {args[0]}, "ServiceSpecificCredentialId": {args[1]}}
			if err := c.IAM(ctx, "DeleteServiceSpecificCredential", in, nil); err != nil {
				return err
			}
			return terminal.Say(out, "The token is revoked. Keys that the client has already fetched stay with it.\n")
		})
}
