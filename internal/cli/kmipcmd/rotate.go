package kmipcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/protocol/kmip"
)

// keyChange is a call about the key that a command line names.
type keyChange struct{ name string }

func (k *keyChange) flags(cmd *cobra.Command) {
	cmd.Args = cli.Arguments(cobra.RangeArgs(1, 2))
	cmd.Flags().StringVar(&k.name, "name", "", "the key with this name, instead of an ID")
}

// call adds the key to the members of a request, and sends it.
func (k *keyChange) call(ctx context.Context, args []string, operation string, in map[string]string, out any) error {
	if (len(args) == 2) == (k.name != "") {
		return exit.Usage(errors.New("give either the key's ID or --name"))
	}
	api, err := awsclient.New(cmp.Or(os.Getenv("AWS_ENDPOINT_URL_KMS"), os.Getenv("AWS_ENDPOINT_URL"), os.Getenv("AWS_ENDPOINT_URL_IAM")))
	if err != nil {
		return err
	}
	in["KeyId"], in["SecretId"] = args[0], args[len(args)-1]
	if k.name != "" {
		in["SecretId"], err = k.find(ctx, api, args[0])
		if err != nil {
			return err
		}
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := api.JSON(ctx, kmip.Service, kmip.Target+operation, body)
	if awsclient.IsCode(err, "UnknownOperationException") {
		return enrolapi.ErrOldNode
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

// find returns the ID of the only key with the name.
func (k *keyChange) find(ctx context.Context, api *awsclient.Client, keyring string) (string, error) {
	var page struct{ Secrets []struct{ SecretID string } }
	if err := api.KMS(ctx, "ListSecrets", map[string]any{"KeyId": keyring, "Name": k.name, "Limit": 2}, &page); err != nil {
		return "", err
	}
	switch len(page.Secrets) {
	case 0:
		return "", fmt.Errorf("the keyring has no key with the name %q", k.name)
	case 1:
		return page.Secrets[0].SecretID, nil
	}
	return "", fmt.Errorf("several keys have the name %q: give an ID from 'trent secret list'", k.name)
}

func rekeyCommand() *cobra.Command {
	var k keyChange
	cmd := &cobra.Command{
		Use: "rekey KEYRING [ID]", Short: "Make a key that takes over the names of another, as KMIP's Re-key does, and print its ID",
		Example: "  trent kmip rekey alias/kmip/grid --name grid-key",
		RunE: func(cmd *cobra.Command, args []string) error {
			var out kmip.ReKeyOutput
			if err := k.call(cmd.Context(), args, "ReKey", map[string]string{}, &out); err != nil {
				return err
			}
			return terminal.Say(cmd.OutOrStdout(), "%s\n", out.SecretID)
		},
	}
	k.flags(cmd)
	return cmd
}

func revokeCommand() *cobra.Command {
	var k keyChange
	var reason, message string
	reasons := kmip.RevocationReason("").Enum()
	cmd := &cobra.Command{
		Use: "revoke KEYRING [ID]", Short: "Mark a key as deactivated or compromised, as KMIP's Revoke does; this cannot be undone",
		Example: "  trent kmip revoke alias/kmip/grid 0b9f4c1e-5d2a-4c55-9a0e-7f3d2b6c8e11 --reason superseded",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(reasons, reason) {
				return exit.Usage(fmt.Errorf("--reason is one of %s", strings.Join(reasons, ", ")))
			}
			var out kmip.RevokeOutput
			if err := k.call(cmd.Context(), args, "Revoke", map[string]string{"Reason": reason, "Message": message}, &out); err != nil {
				return err
			}
			return terminal.Say(cmd.OutOrStdout(), "%s. Clients can still fetch the key, to read old data.\n", out.State)
		},
	}
	k.flags(cmd)
	cmd.Flags().StringVar(&reason, "reason", reasons[0], strings.Join(reasons, ", "))
	cmd.Flags().StringVar(&message, "message", "", "a note that is kept with the reason")
	return cmd
}
