package operatorcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/nodeconfig"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/internal/server/shares"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

func joinTokenCommand() *cobra.Command {
	var f admin.Flags
	var ttl time.Duration
	create := &cobra.Command{
		Use: "create", Short: "Create a token with which one node can join, once", Args: cli.Arguments(cobra.NoArgs),
		Long: "Create a token with which one node can join, once. That node gets the domain key, so keep the token\n" +
			"secret. It also carries this node's address and the settings that nodes share, but never a command\n" +
			"or a setting of the HSM.",
		Example: "  trent operator join-token create --ttl 10m",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkLife(ttl); err != nil {
				return err
			}
			given, err := operator.CreateJoinToken.Call(cmd.Context(), &f, operator.JoinTokenRequest{TTL: ttl.String()})
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), given, func(w io.Writer) error {
				_, err := fmt.Fprintln(w, given.Token)
				return err
			})
		},
	}
	f.Add(create)
	ttlFlag(create, &ttl)
	return cli.Group("join-token", "Tokens with which nodes join the region", create)
}

func joinCommand() *cobra.Command {
	var (
		c                configFlags
		j                membership.Joining
		token, tokenFile string
		ifNew            bool
	)
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Add this node to an existing region",
		Long: "Add this node to an existing region, with a token from 'trent operator join-token create'. Start the\n" +
			"node afterwards: it catches up and becomes a voter by itself. With --standby, or at a site that has\n" +
			"standby nodes, it serves without a vote.\n\n" +
			"With --address, the token's settings and the flags are tested and written into the configuration\n" +
			"first, which takes root for /etc/trent/node.hcl. A token carries no backup target and no setting of\n" +
			"the HSM: repeat the flags for the seal and the backup. Without --address the file is used as it is.",
		Example: "  trent operator join --token-file - --address 10.0.0.2 \\\n" +
			"    --seal tpm --backup-target s3://example-backup/eu-central-1/",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c.given() && c.options.Address == "" {
				return exit.Usage(errors.New("flags that change the configuration need --address too: this machine's IP address or DNS name"))
			}
			if ifNew {
				if cfg, err := config.Load(c.path); err == nil {
					if exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft")); err != nil || exists {
						return err
					}
				}
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			shared, err := useToken(cmd, token, tokenFile, &j)
			if err != nil {
				return exit.Usage(err)
			}
			if shared == nil && (c.given() || j.Via == "") {
				return exit.Usage(errors.New("this token carries no settings, as in a region with a node of 0.2: write the configuration " +
					"by hand, and join without --address and with --via, the cluster address of any node"))
			}
			cfg, err := c.load(cmd, shared)
			if err != nil {
				return err
			}
			if cfg.Cluster == nil && shared != nil {
				return exit.Usage(errors.New("the configuration has no cluster block: give --address, this machine's IP address or DNS name, to have it written"))
			}
			if err := c.asNode(cfg, func() error { return setup.Join(cmd.Context(), cfg, j) }); err != nil {
				return err
			}
			if c.given() && len(shared.Omitted) > 0 {
				err = terminal.Say(cmd.OutOrStdout(), "The token does not carry these settings of its node: %s. Add those that this node needs to %s before you start it.\n",
					strings.Join(shared.Omitted, ", "), cfg.Path)
			}
			return errors.Join(err, terminal.Say(cmd.OutOrStdout(), "This node belongs to region %s now. %s\n", cfg.Region, startHint))
		},
	}
	f := cmd.Flags()
	f.StringVar(&tokenFile, "token-file", "", "file with the join token; - to paste or pipe it")
	f.StringVar(&token, "token", "", "the join token; others can see it in the list of processes, so prefer --token-file")
	f.StringVar(&j.Via, "via", "", "cluster address of any node, or of a TCP load balancer, as host:port (default: the token's)")
	c.add(cmd)
	f.BoolVar(&j.Standby, "standby", false, "serve without a vote, at a site that has no voters")
	f.BoolVar(&c.options.NoBackup, "no-backup", false, "do not copy the token's backup settings")
	f.BoolVar(&ifNew, "if-new", false, "do nothing if the data directory holds a node")
	f.BoolVar(&j.AllowMixed, "allow-mixed-hsm", false, "join although the HSM is of another kind than those of the region (a migration)")
	f.BoolVar(&j.AcceptUnusable, "accept-unusable-keys", false, "join although the HSM cannot serve every key of the region")
	return cmd
}

// useToken reads the join token into j, and returns its settings: nil if it has none.
func useToken(cmd *cobra.Command, token, file string, j *membership.Joining) (shared *nodeconfig.Shared, err error) {
	if (token == "") == (file == "") {
		return nil, errors.New("give the join token with exactly one of --token and --token-file; 'trent operator join-token create' on a node of the region prints one")
	}
	b := []byte(token)
	switch {
	case file == "-":
		b, err = readPasted(cmd)
	case file != "":
		b, err = os.ReadFile(file) //nolint:gosec // the operator's own
	}
	if err != nil {
		return nil, fmt.Errorf("read the join token: %w", err)
	}
	defer clear(b)
	text, err := textfile.Decode(b)
	if err != nil {
		return nil, fmt.Errorf("the join token: %w", err)
	}
	defer clear(text)
	token = string(bytes.TrimSpace(text))
	if j.Token, err = transport.ParseJoinToken(token); err != nil {
		return nil, err
	}
	if shared, err = nodeconfig.ReadSettings(token); shared != nil && j.Via == "" {
		j.Via = shared.Via
	}
	return shared, err
}

// readPasted reads standard input: on a terminal one line, after a prompt and without echo.
func readPasted(cmd *cobra.Command) ([]byte, error) {
	if f, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(f.Fd())) { //nolint:gosec // a file descriptor
		return shares.Console{Context: cmd.Context(), In: f, Out: cmd.ErrOrStderr()}.Ask("Join token (hidden): ")
	}
	return io.ReadAll(io.LimitReader(cmd.InOrStdin(), 2*nodeconfig.MaxToken)) // twice, for UTF-16
}
