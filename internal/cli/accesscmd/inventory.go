package accesscmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/inventory"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/service/operator"
)

// InventoryCommand returns trent inventory.
func InventoryCommand() *cobra.Command {
	var format string
	var nodes bool
	var node admin.Flags
	cmd := &cobra.Command{
		Use: "inventory", Short: "Export keys and client credentials as CSV, JSON or a CycloneDX bill of materials",
		Args:    cli.Arguments(cobra.NoArgs),
		Example: "  trent inventory > keys.csv\n  trent inventory --format cyclonedx --nodes > cbom.json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			write := map[string]func(*inventory.Report, io.Writer) error{
				"csv": (*inventory.Report).CSV, "json": (*inventory.Report).JSON, "cyclonedx": (*inventory.Report).CycloneDX,
			}[format]
			if write == nil {
				return exit.Usage(fmt.Errorf("--format is %q; use csv, json or cyclonedx", format))
			}
			r := inventory.New(time.Now())
			if nodes {
				facts, err := operator.ListNodes.Call(cmd.Context(), &node, operator.None{})
				if err != nil {
					return err
				}
				status, err := operator.GetStatus.Call(cmd.Context(), &node, operator.StatusRequest{})
				if err != nil {
					return err
				}
				r.AddNodes(facts, &status)
			}
			progress := cli.NewProgress(cmd)
			err := pages(cmd.Context(), "ListKeyInventory", request{"Limit": 1000}, func(page *access.ListKeyInventoryOutput) access.Page {
				r.AddKeys(page.Keys)
				progress.Show("Read %d of %d keys", len(r.Keys), page.KeyCount)
				return page.Page
			})
			progress.Clear()
			if err != nil {
				return err
			}
			c, err := awsclient.FromEnvironment()
			if err == nil {
				err = r.AddCredentials(c.UserCredentials(cmd.Context()))
			}
			if err != nil {
				return err
			}
			out := bufio.NewWriter(cmd.OutOrStdout())
			if err := cmp.Or(write(r, out), out.Flush()); err != nil {
				return err
			}
			omissions, notes := r.Omissions(), printer{w: cmd.ErrOrStderr()}
			for _, o := range omissions {
				notes.line("Left out: %s", o)
			}
			if len(omissions) > 0 {
				return errors.New("the inventory is incomplete")
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&format, "format", "csv", "csv, json or cyclonedx")
	f.BoolVar(&nodes, "nodes", false, "for operators: add the nodes' HSMs and certificates")
	f.StringVar(&node.Socket, "socket", "", "with --nodes: the node's admin socket (default: the operator API at "+admin.EndpointEnv+")")
	return cmd
}
