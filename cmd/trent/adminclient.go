package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/node"
	"github.com/trentkms/trent/region/membership"
)

// adminFlags are the flags of every command that talks to a running node.
type adminFlags struct {
	config, socket, endpoint string
	format                   format
	// local marks commands that only the socket serves: they have no --endpoint and ignore the environment's.
	local bool
}

func (f *adminFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.config, "config", "", config.Usage)
	cmd.Flags().StringVar(&f.socket, "socket", "", "the node's admin socket (default: the configuration's)")
	if !f.local {
		cmd.Flags().StringVar(&f.endpoint, "endpoint", "", "URL of any node's API, instead of this machine's socket; signs with the environment's credentials ("+endpointEnv+")")
	}
	formatFlag(cmd, &f.format)
}

// path returns the path of the admin socket.
func (f *adminFlags) path() (string, error) {
	if f.socket != "" {
		return f.socket, nil
	}
	cfg, err := config.Load(f.config)
	if errors.Is(err, config.ErrNone) {
		err = fmt.Errorf("%w, the node's socket with --socket (that of trent dev is trent-data/admin.sock), or its API with --endpoint", err)
	}
	if err != nil {
		return "", exit.Usage(err)
	}
	return cfg.AdminSocket, nil
}

// open sends a request to the node, by method and path, and returns the answer if it succeeded. The caller must close it.
func (f *adminFlags) open(ctx context.Context, request string, body any) (io.ReadCloser, error) {
	method, path, _ := strings.Cut(request, " ")
	var send bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&send).Encode(body); err != nil {
			return nil, err
		}
	}
	if url := f.remote(); url != "" {
		return openRemote(ctx, url, method, path, send.Bytes())
	}
	socket, err := f.path()
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://node"+path, &send)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	resp, err := client.Do(r)
	if err != nil {
		return nil, fmt.Errorf("the node does not answer on %s; is it running, and do you have the permissions of its user? %w", socket, err)
	}
	return adminAnswer(resp)
}

// adminAnswer returns the body of a successful answer, or the node's error.
func adminAnswer(resp *http.Response) (io.ReadCloser, error) {
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	var failure node.AdminError
	if err := json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&failure); err != nil || failure.Error == "" {
		return nil, fmt.Errorf("the node answered %s", resp.Status)
	}
	if resp.StatusCode == http.StatusConflict {
		return nil, exit.Held(errors.New(failure.Error))
	}
	return nil, errors.New(failure.Error)
}

// call sends a request and decodes the answer.
func (f *adminFlags) call(ctx context.Context, request string, body, out any) error {
	from, err := f.open(ctx, request, body)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	return json.NewDecoder(from).Decode(out)
}

// print writes the answer as JSON, or as text for people.
func (f *adminFlags) print(w io.Writer, v any, text func(io.Writer) error) error {
	if f.format == formatJSON {
		return json.NewEncoder(w).Encode(v)
	}
	return text(w)
}

// showing completes a command that requests something from the node and prints it, without changing anything.
func showing[T any](cmd *cobra.Command, act *acts.Act, text func(io.Writer, T) error) *cobra.Command {
	var f adminFlags
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var v T
		if err := f.call(cmd.Context(), act.Pattern, nil, &v); err != nil {
			return err
		}
		return f.print(cmd.OutOrStdout(), v, func(w io.Writer) error { return text(w, v) })
	}
	f.add(cmd)
	return cmd
}

// table prints columns under their headings; tabs separate columns in both. Flush returns the first error of any write.
type table struct{ *tabwriter.Writer }

func newTable(out io.Writer, headings string) table {
	t := table{tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)}
	t.row(headings)
	return t
}

// row prints values in the columns of format. A value cannot leave its column.
func (t table) row(format string, a ...any) { _ = say(t, format+"\n", a...) }

func joinTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "join-token", Short: "Tokens with which nodes join the region"}
	var f adminFlags
	var life time.Duration
	create := &cobra.Command{
		Use: "create", Short: "Create a token with which one node can join, once", Args: arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkLife(life); err != nil {
				return err
			}
			var given node.JoinTokenGiven
			if err := f.call(cmd.Context(), acts.CreateJoinToken.Pattern, node.JoinTokenWish{Life: life.String()}, &given); err != nil {
				return err
			}
			return f.print(cmd.OutOrStdout(), given, func(w io.Writer) error {
				_, err := fmt.Fprintln(w, given.Token)
				return err
			})
		},
	}
	f.add(create)
	create.Flags().DurationVar(&life, "life", membership.DefaultTokenLife, "how long the token is valid")
	cmd.AddCommand(create)
	return cmd
}

// checkLife refuses an invalid --life as a mistake in the command line. The node enforces the upper limit.
func checkLife(life time.Duration) error {
	if life <= 0 {
		return exit.Usage(fmt.Errorf("--life %s is not a duration such as 30m", life))
	}
	return nil
}

func membersCommand() *cobra.Command {
	return showing(&cobra.Command{
		Use: "members", Short: "List the nodes of the region as its leader sees them", Args: arguments(cobra.NoArgs),
	}, acts.ListMembers, printMembers)
}

func printMembers(out io.Writer, all []membership.MemberInfo) error {
	t := newTable(out, "NODE\tADDRESS\tROLE\tAPPLIED\tLAST CONTACT\tLEVEL\tJOINED")
	for _, m := range all {
		contact, applied := "now", strconv.FormatUint(m.Applied, 10)
		if !m.Reachable {
			contact, applied = "never", "?"
			if !m.LastContact.IsZero() {
				contact = time.Since(m.LastContact).Round(time.Second).String() + " ago"
			}
		}
		address, level, joined := m.Address, "-", "-" // a node without a cluster block has none of them
		if address == m.ID {
			address = "-"
		}
		if !m.JoinedAt.IsZero() {
			level, joined = strconv.Itoa(m.FeatureLevel), m.JoinedAt.Format(time.RFC3339)
		}
		t.row("%s\t%s\t%s\t%s\t%s\t%s\t%s", m.ID, address, memberRole(&m), applied, contact, level, joined)
	}
	return t.Flush()
}

func memberRole(m *membership.MemberInfo) string {
	switch {
	case m.Pending:
		return "admitted"
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "catching up"
}

// removal describes what remove did, or would do.
type removal struct {
	Node   string `json:"node"`
	DryRun bool   `json:"dryRun,omitempty"`
}

func removeCommand() *cobra.Command {
	var f adminFlags
	var done removal
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a node from the region for good", Args: arguments(cobra.ExactArgs(1)),
		Long: "Remove a node from the region for good: its id is never used again. This is refused if the remaining nodes would have no\n" +
			"majority. The node's HSM still holds the region's domain key.",
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if done.Node, err = f.member(cmd.Context(), args[0]); err != nil {
				return err
			}
			request, text := acts.RemoveMember.For(done.Node), "Node %s was removed. "+node.RemovedHSM+".\n"
			if done.DryRun {
				request, text = request+"?dry-run=1", "Node %s would be removed for good. Its HSM would still hold the domain key. Nothing was done.\n"
			}
			if err := f.call(cmd.Context(), request, nil, &struct{}{}); err != nil {
				return err
			}
			return f.print(cmd.OutOrStdout(), done, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, text, done.Node)
				return err
			})
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&done.DryRun, "dry-run", false, "show whether the removal would be refused, and do nothing")
	return cmd
}

func stepDownCommand() *cobra.Command {
	var f adminFlags
	cmd := &cobra.Command{
		Use: "step-down", Short: "Make the leader hand leadership to another node", Args: arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.call(cmd.Context(), acts.StepDown.Pattern, nil, &struct{}{})
		},
	}
	f.add(cmd)
	return cmd
}

func statusCommand() *cobra.Command {
	var f adminFlags
	var digest bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show the condition of the node on this machine", Args: arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var s node.Status
			request := acts.GetStatus.Pattern
			if digest {
				request += "?digest=1"
			}
			if err := f.call(cmd.Context(), request, nil, &s); err != nil {
				return err
			}
			return f.print(cmd.OutOrStdout(), s, func(w io.Writer) error { return printStatus(w, &s) })
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&digest, "digest", false, "add the digest of the state, which is the same on all nodes that have applied the same index")
	return cmd
}

func printStatus(w io.Writer, s *node.Status) error {
	until, vote := "none", "no vote yet"
	if s.Voter {
		vote = "has a vote"
	}
	if !s.CertUntil.IsZero() {
		until = "until " + s.CertUntil.UTC().Format(time.RFC3339)
	}
	_, err := fmt.Fprintf(w, `region       %s
node         %s
cluster      %s
version      %s
state        %s, term %d, %s (%s in the region)
leader       %s
log          %d applied of %d
region time  %s
certificate  %s
health       %s
domain key   version %d%s
`, s.Region, s.NodeID, s.ClusterID, s.Version, s.State, s.Term, vote, count(s.Voters, "voter"), cmp.Or(s.LeaderID, "none"), s.AppliedIndex, s.LastIndex,
		s.RegionTime.Format(time.RFC3339Nano), until, s.Health, s.DomainKey, rotationWord(s.Rotation))
	if err == nil && s.IdentityHome != "" {
		refused := ""
		if s.IdentityLimit > 0 && *s.IdentitySeconds > s.IdentityLimit {
			refused = fmt.Sprintf(": over identity_max_staleness (%.0fs), so requests that they sign are refused", s.IdentityLimit)
		}
		_, err = fmt.Fprintf(w, "identities   decided in %s, %.0fs old%s\n", s.IdentityHome, *s.IdentitySeconds, refused)
	}
	if err == nil && len(s.Regions) > 0 {
		if _, err = fmt.Fprintln(w); err == nil {
			err = printRegions(w, s.Regions)
		}
	}
	if err == nil && s.Digest != "" {
		_, err = fmt.Fprintf(w, "digest       %s\n", s.Digest)
	}
	return err
}
