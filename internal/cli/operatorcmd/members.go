package operatorcmd

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region/membership"
)

// ttlFlag adds --ttl to a command that creates a token.
func ttlFlag(cmd *cobra.Command, ttl *time.Duration) {
	cmd.Flags().DurationVar(ttl, "ttl", membership.DefaultTokenLife, "how long the token is valid")
	cli.RenamedFlag(cmd, "life", "ttl")
}

// checkLife refuses an invalid --ttl as a mistake in the command line. The node enforces the upper limit.
func checkLife(life time.Duration) error {
	if life <= 0 {
		return exit.Usage(fmt.Errorf("--ttl %s is not a duration such as 30m", life))
	}
	return nil
}

func membersCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "members", Short: "List the nodes of the region as its leader sees them", Args: cli.Arguments(cobra.NoArgs),
	}, operator.ListMembers, nil, printMembers)
}

func printMembers(out io.Writer, all []membership.MemberInfo) error {
	t := cli.NewTable(out, "NODE\tADDRESS\tROLE\tAPPLIED\tLAST CONTACT\tLEVEL\tJOINED")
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
		t.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s", m.ID, address, memberRole(&m), applied, contact, level, joined)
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
	var f admin.Flags
	var done removal
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Remove a node from the region for good", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Remove a node from the region for good: its id is never used again. This is refused if the remaining nodes would have no\n" +
			"majority. A node that runs is drained first, for its drain_delay. The node's HSM still holds the region's domain key.",
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if done.Node, err = memberID(cmd.Context(), &f, args[0]); err != nil {
				return err
			}
			text := "Node %s was removed. " + node.RemovedHSM + ".\n"
			if done.DryRun {
				text = "Node %s would be removed for good. Its HSM would still hold the domain key. Nothing was done.\n"
			}
			if err := operator.RemoveMember.Do(cmd.Context(), &f, operator.RemoveMemberRequest{ID: done.Node, DryRun: done.DryRun}); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), done, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, text, done.Node)
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&done.DryRun, "dry-run", false, "show whether the removal would be refused, and do nothing")
	return cmd
}

func stepDownCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "step-down", Short: "Make the leader hand leadership to another node", Args: cli.Arguments(cobra.NoArgs),
	}, operator.StepDown, nil, nil)
}

func statusCommand() *cobra.Command {
	var digest bool
	cmd := admin.Command(&cobra.Command{
		Use: "status", Short: "Show the condition of the node on this machine, and the region's risks", Args: cli.Arguments(cobra.NoArgs),
	}, operator.GetStatus, func([]string) operator.StatusRequest { return operator.StatusRequest{Digest: digest} }, func(w io.Writer, s operator.Status) error { return printStatus(w, &s) })
	cmd.Flags().BoolVar(&digest, "digest", false, "add the digest of the state, which is the same on all nodes that have applied the same index")
	return cmd
}

func printStatus(w io.Writer, s *operator.Status) error {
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
`, s.Region, s.NodeID, s.ClusterID, s.Version, s.State, s.Term, vote, cli.Count(s.Voters, "voter"), cmp.Or(s.LeaderID, "none"), s.AppliedIndex, s.LastIndex,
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
	if err == nil && s.Risks != nil {
		err = printRisks(w, s)
	}
	return err
}

func printRisks(w io.Writer, s *operator.Status) error {
	count := "none"
	if len(s.Risks) > 0 {
		count = strconv.Itoa(len(s.Risks))
	}
	if len(s.RisksUnchecked) > 0 {
		count += "; not checked on " + strings.Join(s.RisksUnchecked, ", ")
	}
	err := terminal.Say(w, "risks        %s\n", count)
	for _, r := range s.Risks {
		if r.Node != "" {
			r.Name += " on node " + r.Node
		}
		err = cmp.Or(err, terminal.Say(w, "  %s: %s\n    %s\n", r.Name, r.Finding, r.Remedy))
	}
	return err
}
