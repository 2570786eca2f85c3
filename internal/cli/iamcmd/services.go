package iamcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func iamServiceCommand() *cobra.Command {
	cmd := cli.Group("service", "Manage services that call KMS on behalf of others", serviceCreateCommand(), serviceListCommand(), serviceDeleteCommand())
	cmd.Long = cmd.Short + ".\n\n" +
		"A registered service has its own access key and may state whom it calls for, so that kms:ViaService,\n" +
		"aws:SourceArn and similar condition keys can be\n" +
		"trusted. The commands use the admin socket, or --endpoint with credentials."
	return cmd
}

func serviceCreateCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "create NAME", Short: "Register a service, or add a second access key for rotation; the secret is shown once",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent iam service create s3",
	}, operator.CreateService, func(args []string) operator.NameRequest { return operator.NameRequest{Name: args[0]} }, func(w io.Writer, s *region.RegisteredService) error {
		k := s.AccessKeys[0]
		_, err := fmt.Fprintf(w, "%s is registered. Its access key is shown once:\n\n  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n",
			s.Principal, k.AccessKeyID, k.SecretAccessKey)
		return err
	})
}

func serviceListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the registered services with their access keys", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent iam service list",
	}, operator.ListServices, nil, func(out io.Writer, all []region.RegisteredService) error {
		t := cli.NewTable(out, "SERVICE\tPRINCIPAL\tACCESS KEYS")
		for _, s := range all {
			var keys []string
			for _, k := range s.AccessKeys {
				keys = append(keys, k.AccessKeyID)
			}
			t.Row("%s\t%s\t%s", s.Name, s.Principal, strings.Join(keys, ", "))
		}
		return t.Flush()
	})
}

func serviceDeleteCommand() *cobra.Command {
	var id string
	cmd := admin.Command(&cobra.Command{
		Use: "delete NAME", Short: "Delete a service or one of its access keys, effective immediately", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent iam service delete s3",
	}, operator.DeleteService, func(args []string) operator.ByAccessKey {
		return operator.ByAccessKey{Name: args[0], AccessKeyID: id}
	}, nil)
	cmd.Flags().StringVar(&id, "access-key-id", "", "delete only this access key")
	return cmd
}
