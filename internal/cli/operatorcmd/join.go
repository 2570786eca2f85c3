package operatorcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/setup"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region/membership"
)

func joinCommand() *cobra.Command {
	var path, token, tokenFile, via string
	var mixed, unusable, ifNew bool
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Make this node a node of an existing region",
		Long: "Make this node a node of an existing region. It needs a token of 'trent operator join-token create' and the cluster\n" +
			"address of any node of the region, or of a TCP load balancer before them. Start the node with 'trent server' afterwards:\n" +
			"it catches up and gets its vote by itself.",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			defer setup.KeepOwner(cfg, terminal.NewLogger(cfg.Log))()
			if ifNew {
				if exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft")); err != nil || exists {
					return err
				}
			}
			t, err := readToken(token, tokenFile, cmd.InOrStdin())
			if err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			if err := setup.Join(cmd.Context(), cfg, membership.Joining{Token: t, Via: via, AllowMixed: mixed, AcceptUnusable: unusable}); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "This node belongs to region %s now. %s\n", cfg.Region, startHint)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&path, "config", "", config.Usage)
	f.StringVar(&token, "token", "", "the join token; others can see it in the list of processes, so prefer --token-file")
	f.StringVar(&tokenFile, "token-file", "", "file with the join token, - for standard input")
	f.StringVar(&via, "via", "", "cluster address of a node of the region, host:port")
	f.BoolVar(&ifNew, "if-new", false, "do nothing if the data directory holds a node")
	f.BoolVar(&mixed, "allow-mixed-hsm", false, "join although the HSM is of another kind than those of the region (a migration)")
	f.BoolVar(&unusable, "accept-unusable-keys", false, "join although the HSM cannot serve every key of the region")
	_ = cmd.MarkFlagRequired("via") // fails for unknown flags only
	return cmd
}

func readToken(token, file string, stdin io.Reader) (t transport.JoinToken, err error) {
	if (token == "") == (file == "") {
		return t, errors.New("give the join token with exactly one of --token and --token-file; 'trent operator join-token create' on a node of the region prints one")
	}
	b := []byte(token)
	switch {
	case file == "-":
		b, err = io.ReadAll(io.LimitReader(stdin, 4096))
	case file != "":
		b, err = os.ReadFile(file)
	}
	if err != nil {
		return t, fmt.Errorf("read the join token: %w", err)
	}
	defer clear(b)
	text, err := textfile.Decode(b)
	if err != nil {
		return t, fmt.Errorf("the join token: %w", err)
	}
	defer clear(text)
	return transport.ParseJoinToken(string(bytes.TrimSpace(text)))
}
