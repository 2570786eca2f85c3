// Package kubecmd has the command trent kubernetes-kms.
package kubecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/kmsplugin"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
)

// pluginSocket is where API servers look for the plugin by default. It has a directory of its own that containers can mount.
const pluginSocket = "/run/trent-kms/kms.sock"

// Command returns trent kubernetes-kms.
func Command() *cobra.Command {
	var (
		p                        kmsplugin.Plugin
		socket, endpoint, region string
		log                      = cli.FormatText
	)
	cmd := &cobra.Command{
		Use: "kubernetes-kms", Short: "Run the KMS v2 plugin that encrypts Kubernetes secrets", Args: cli.Arguments(cobra.NoArgs),
		Long: "Run the KMS v2 plugin that encrypts Kubernetes secrets with a KMS key. API servers call it over a\n" +
			"Unix socket. It finds credentials as the AWS SDKs do, and needs kms:Encrypt and kms:Decrypt. See\n" +
			"docs/guides/kubernetes.md.",
		Example: "  trent kubernetes-kms --key alias/kubernetes --endpoint https://kms.example.internal:7600 --region eu-central-1",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if p.Key == "" { // usually because a variable is not set
				return exit.Usage(errors.New("--key is empty: give the id, ARN or alias of the key"))
			}
			p.Log = node.NewLogger(&config.Log{Level: "info", Format: string(log)})
			client, err := kmsplugin.NewClient(cmd.Context(), endpoint, region)
			if err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			p.Service = client
			return runPlugin(cmd.Context(), &p, socket)
		},
	}
	f := cmd.Flags()
	f.StringVar(&p.Key, "key", "", "id, ARN or alias of the key")
	f.StringVar(&endpoint, "endpoint", "", "URL of the key service (default: AWS_ENDPOINT_URL_KMS, or the profile's)")
	f.StringVar(&region, "region", "", "region of the key (default: AWS_REGION, or the profile's)")
	f.StringToStringVar(&p.Context, "encryption-context", nil, "encryption context, NAME=VALUE: for policies and the audit log; it can be changed later")
	f.DurationVar(&p.Patience, "grace-period", time.Hour, "how long to keep reporting healthy while the key service is unreachable")
	cli.RenamedFlag(cmd, "patience", "grace-period")
	f.Var(&log, "log-format", "text or json")
	_ = cmd.MarkFlagRequired("key") // fails for unknown flags only
	cmd.PersistentFlags().StringVar(&socket, "socket", pluginSocket, "the Unix socket that API servers connect to")
	cmd.AddCommand(pluginStatusCommand(&socket))
	return cmd
}

// runPlugin opens the socket after testing the key, so that an API server started afterwards finds a plugin that is ready. If the key
// service does not answer, it opens the socket all the same: the API server then learns why it must wait.
func runPlugin(ctx context.Context, p *kmsplugin.Plugin, socket string) error {
	_ = p.Check(ctx) // the log has the cause
	l, err := kmsplugin.Listen(socket)
	if err != nil {
		return fmt.Errorf("socket: %w", err)
	}
	go p.Follow(ctx)
	p.Log.Info("API servers can connect", "socket", socket)
	if err := tellSystemd("READY=1"); err != nil {
		p.Log.Warn("could not tell systemd that the plugin is ready", "error", err)
	}
	return p.Serve(ctx, l)
}

// tellSystemd sends a message to the service manager, if one waits for it (sd_notify).
func tellSystemd(message string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}
	c, err := net.Dial("unixgram", path)
	if err != nil {
		return err
	}
	_, err = c.Write([]byte(message))
	return errors.Join(err, c.Close())
}

// pluginStatusCommand is for probes and people.
func pluginStatusCommand(socket *string) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Check the plugin's health as an API server does", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent kubernetes-kms status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), 3*time.Second)
			defer cancel()
			s, err := kmsplugin.Ask(ctx, *socket)
			if err != nil {
				return err
			}
			if s.Healthz != "ok" {
				return errors.New(s.Healthz)
			}
			return terminal.Say(cmd.OutOrStdout(), "ok, key id %s\n", s.KeyId)
		},
	}
}
