package kmipcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/protocol/kmip"
)

type exporting struct {
	certificate, key, pfxPasswordFile string
	user, passwordFile                string
	caFile, serverName, version       string
	legacy                            bool

	warnings []string // about the files
}

func exportCommand() *cobra.Command {
	var e exporting
	cmd := &cobra.Command{
		Use: "export SERVER [ID...]", Short: "Fetch the objects of another KMIP server, for 'trent secret import'",
		Long: "Fetch the objects of another KMIP server with their IDs, names and attributes, and print them for\n" +
			"'trent secret import'. The output has the keys in plaintext: pipe it. Use the certificate of the client that\n" +
			"owns them. Without IDs it takes all that the server lists. Nothing is changed there.",
		Example: "  trent kmip export old.example.com --certificate nas.pem --key nas.key --ca-file old-ca.pem |\n" +
			"    trent secret import alias/kmip/nas -",
		Args: cli.Arguments(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return e.run(cmd, withPort(args[0]), args[1:]) },
	}
	f := cmd.Flags()
	f.StringVar(&e.certificate, "certificate", "", "file with a client certificate that the server knows")
	f.StringVar(&e.key, "key", "", "file with its key, unless the first has it")
	f.StringVar(&e.pfxPasswordFile, "pfx-password-file", "", pfxPasswordUsage)
	f.StringVar(&e.user, "user", "", "user name to send with each request")
	f.StringVar(&e.passwordFile, "password-file", "", "file with that user's password")
	f.BoolVar(&e.legacy, "tls-legacy", false, "also offer RSA key exchange, for an old server; needs GODEBUG=fips140=off")
	f.StringVar(&e.caFile, "ca-file", "", "file with the server's CA, or its own certificate (default: the system's)")
	f.StringVar(&e.serverName, "server-name", "", "name in the server's certificate (default: the host of SERVER)")
	f.StringVar(&e.version, "kmip-version", "1.4", "version to speak, 1.0 to 1.4")
	return cmd
}

func (e *exporting) run(cmd *cobra.Command, server string, ids []string) error {
	minor := slices.Index([]string{"1.0", "1.1", "1.2", "1.3", "1.4"}, e.version)
	if minor < 0 {
		return exit.Usage(errors.New("--kmip-version is 1.0 to 1.4"))
	}
	if e.passwordFile != "" && e.user == "" {
		return exit.Usage(errors.New("--password-file goes with --user"))
	}
	password, err := readPassword(e.passwordFile)
	if err != nil {
		return exit.Usage(err)
	}
	cfg, err := e.tls(server)
	if err != nil {
		return exit.Usage(err)
	}
	_ = warn(cmd.ErrOrStderr(), e.warnings...) // no reason to give up the export
	conn, err := e.dial(cmd.Context(), server, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(cmd.Context(), func() { _ = conn.Close() })()
	source := &kmip.Source{Conn: conn, Minor: int64(minor), User: e.user, Password: password}
	if len(ids) == 0 {
		if ids, err = source.IDs(); err != nil {
			return errors.New(terminal.InLine(err.Error()))
		}
	}
	all, destroyed := []*kmip.Exported{}, 0
	defer func() {
		for _, o := range all {
			clear(o.Value)
		}
	}()
	for _, id := range ids {
		switch o, err := source.Export(id); {
		case err == nil:
			all = append(all, o)
		case errors.Is(err, kmip.ErrDestroyed):
			destroyed++
		case kmip.Refused(err):
			_ = terminal.Say(cmd.ErrOrStderr(), "%s: %s\n", id, err.Error()) // the exit code tells too
		default:
			return fmt.Errorf("object %q: %w; nothing was printed", id, err)
		}
	}
	if err := json.NewEncoder(cmd.OutOrStdout()).Encode(all); err != nil {
		return err
	}
	_ = terminal.Say(cmd.ErrOrStderr(), "%d fetched, %d destroyed and left out. Compare that with what the client has.\n", len(all), destroyed)
	if missing := len(ids) - len(all) - destroyed; missing > 0 {
		return fmt.Errorf("%s not fetched", cli.Count(missing, "object"))
	}
	return nil
}
