// Package operatorcmd has the commands of trent operator, which set up and manage nodes and
// regions.
package operatorcmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/terminal"
)

// Command returns trent operator.
func Command() *cobra.Command {
	return cli.Group("operator", "Set up and manage a node", initCommand(), accountCommand(), joinCommand(), joinTokenCommand(), envCommand(), checkCommand(), membersCommand(), nodesCommand(), removeCommand(), stepDownCommand(),
		setBackTimeCommand(), statusCommand(), snapshotCommand(), hsmCommand(), quotasCommand(), guardrailCommand(), rotateCommand(), recoveryKeyCommand(), operatorsCommand(), confirmationsCommand(), xksCommand(), recoverCommand(), debugCommand(),
		federateCommand(), unfederateCommand(), regionsCommand(), regionCommand(), podCommand())
}

// initResult is the output of operator init. The secret is shown once and stored sealed.
type initResult struct {
	ClusterID       string `json:"clusterId"`
	NodeID          string `json:"nodeId"`
	Region          string `json:"region"`
	Account         string `json:"account"`
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}

func initCommand() *cobra.Command {
	var (
		path, credentials string
		form              cli.Format
		ifNew             bool
	)
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a new region on this node: domain key, first account, root credentials",
		Long: "Create a new region on this node. This makes the region's domain key inside the HSM and the root credentials of\n" +
			"the first account, which are printed once. The server must not be running.",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			if ifNew {
				if exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft")); err != nil || exists {
					return err
				}
			}
			if credentials != "" {
				return initInto(cmd.Context(), cfg, credentials)
			}
			return runInit(cmd.Context(), cfg, cmd.OutOrStdout(), form)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cmd.Flags().BoolVar(&ifNew, "if-new", false, "do nothing if the data directory already contains a node")
	cmd.Flags().StringVar(&credentials, "credentials-file", "", "write the result to this file as JSON, readable by its owner only, instead of printing it")
	cli.FormatFlag(cmd, &form)
	return cmd
}

// initInto creates the region and writes the output of init to a file. Standard output, which may be logged, then contains no secret.
func initInto(ctx context.Context, cfg *config.File, file string) error {
	var out bytes.Buffer
	defer func() { clear(out.Bytes()) }()
	if err := runInit(ctx, cfg, &out, cli.FormatJSON); err != nil {
		return err
	}
	return durable.WriteFile(file, out.Bytes())
}

func runInit(ctx context.Context, cfg *config.File, out io.Writer, form cli.Format) error {
	if err := cli.ProtectProcess(); err != nil {
		return err
	}
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	if c, err := net.Dial("unix", cfg.AdminSocket); exists && err == nil {
		_ = c.Close()
		return exit.Held(fmt.Errorf("a node runs with %s, so region %s exists already: 'trent operator status' shows the node. Further nodes join the region: "+
			"'trent operator join-token create' on this one makes a token for 'trent operator join' on the other; another region needs a data_dir of its own",
			cfg.DataDir, cfg.Region))

	}
	n, err := node.Open(cfg, terminal.NewLoggerFrom("error", cfg.Log), !exists)
	if err != nil {
		return err
	}
	defer n.Close(context.Background())
	ctx, cancel := context.WithTimeout(ctx, node.StartTimeout)
	defer cancel()
	if err := n.Readable(ctx); err != nil {
		return err
	}
	st, err := n.Service().View(ctx)
	if err != nil {
		return err
	}
	if r := st.Region(); r != nil {
		return exit.Held(fmt.Errorf("%s already holds region %s (cluster %s): start it with 'trent server', or set data_dir to a new directory for another region",
			cfg.DataDir, r.Name, r.ClusterID))

	}
	id, secret := node.NewCredentials()
	defer clear(secret)
	if err := n.Initialize(ctx, cfg.Account, id, secret); err != nil {
		return err
	}
	ids := n.Cluster().Identity()
	warnOfOwner(cfg, terminal.NewLogger(cfg.Log))
	return printInit(out, form, initResult{ids.ClusterID, ids.NodeID, cfg.Region, cfg.Account, id, string(secret)})
}

// startHint says how a new node starts.
const startHint = "Start the node with 'systemctl enable --now trent' if a package installed it, otherwise with 'trent server' and the same --config."

func printInit(out io.Writer, form cli.Format, r initResult) error {
	if form == cli.FormatJSON {
		return json.NewEncoder(out).Encode(r)
	}
	_, err := fmt.Fprintf(out, `Region %s was created. This node is %s of cluster %s.

Root credentials of account %s. They are shown once; keep them safe:

  AWS_ACCESS_KEY_ID=%s
  AWS_SECRET_ACCESS_KEY=%s

%s
`, r.Region, r.NodeID, r.ClusterID, r.Account, r.AccessKeyID, r.SecretAccessKey, startHint)
	return err
}

func hsmCommand() *cobra.Command {
	var (
		path string
		form cli.Format
	)
	cmd := &cobra.Command{
		Use:   "hsm",
		Short: "Show what the node's HSM can do",
		Args:  cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			m, err := node.OpenHSM(cfg, false, terminal.NewLoggerFrom("warn", cfg.Log))
			if err != nil {
				return err
			}
			defer func() { _ = m.Close() }()
			return printHSM(cmd.OutOrStdout(), form, m)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cli.FormatFlag(cmd, &form)
	return cmd
}

// hsmReport is the output of operator hsm.
type hsmReport struct {
	hsm.Info
	Keys    []string `json:"keys"`
	Missing []string `json:"missing"`
}

func printHSM(out io.Writer, form cli.Format, m hsm.Module) error {
	caps := m.Capabilities()
	r := hsmReport{Info: m.Info(), Missing: caps.Gaps()}
	for use, algorithms := range caps.Keys {
		names := make([]string, len(algorithms))
		for i, a := range algorithms {
			names[i] = a.String()
		}
		r.Keys = append(r.Keys, fmt.Sprintf("%s %s: %s", use.Type, use.Usage, strings.Join(names, ", ")))
	}
	slices.Sort(r.Keys)
	if form == cli.FormatJSON {
		return json.NewEncoder(out).Encode(r)
	}
	_, err := fmt.Fprintf(out, "%s HSM %s %s, firmware %s, serial %s, token %q, FIPS %s\n\nkeys:\n  %s\n",
		r.Kind, r.Manufacturer, r.Model, r.Firmware, r.Serial, r.Label, r.FIPS, strings.Join(r.Keys, "\n  "))
	if len(r.Missing) > 0 {
		_, e := fmt.Fprintf(out, "\nnot available (such operations answer UnsupportedOperationException):\n  %s\n", strings.Join(r.Missing, "\n  "))
		err = errors.Join(err, e)
	}
	return err
}
