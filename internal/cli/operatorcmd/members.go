package operatorcmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/service/operator"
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
		return exit.Usage(fmt.Errorf("--ttl is %s; it must be a positive duration such as 30m", life))
	}
	return nil
}

func membersCommand() *cobra.Command {
	var verbose bool
	cmd := admin.Command(&cobra.Command{
		Use: "members", Short: "List the nodes of the region and whether they are in sync", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator members",
	}, operator.ListMembers, nil, func(w io.Writer, all []membership.MemberInfo) error { return printMembers(w, all, verbose) })
	cli.VerboseFlag(cmd, &verbose, "each node's applied index, feature level and join time")
	return cmd
}

func printMembers(out io.Writer, all []membership.MemberInfo, verbose bool) error {
	var newest uint64
	voters, up := 0, 0
	for i := range all {
		m := &all[i]
		newest = max(newest, m.Applied)
		if m.Voter {
			voters++
			if m.Reachable {
				up++
			}
		}
	}
	headings := "NODE\tADDRESS\tROLE\tSTATUS"
	if verbose {
		headings += "\tAPPLIED\tLEVEL\tJOINED"
	}
	t := cli.NewTable(out, headings+"\tNAME\tSITE")
	for i := range all {
		m := &all[i]
		address, applied, level, joined := m.Address, "?", "-", "-" // a node without a cluster block has none of them
		if address == m.ID {
			address = "-"
		}
		name, site := placeCells(m.Place)
		if !verbose {
			t.Row("%s\t%s\t%s\t%s\t%s\t%s", m.ID, address, memberRole(m), memberStatus(m, newest), name, site)
			continue
		}
		if m.Reachable {
			applied = strconv.FormatUint(m.Applied, 10)
		}
		if !m.JoinedAt.IsZero() {
			level, joined = strconv.Itoa(m.FeatureLevel), m.JoinedAt.Format(time.RFC3339)
		}
		t.Row("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", m.ID, address, memberRole(m), memberStatus(m, newest), applied, level, joined, name, site)
	}
	if err := t.Flush(); err != nil || up == voters {
		return err
	}
	return terminal.Say(out, "\n%d of %d voters are up.\n", up, voters)
}

// memberStatus compares a node with the highest applied index of the region.
func memberStatus(m *membership.MemberInfo, newest uint64) string {
	switch {
	case m.Pending:
		return "not started yet"
	case !m.Reachable:
		return unreachable(m.LastContact)
	case m.Applied < newest:
		return cli.Count(int(min(newest-m.Applied, math.MaxInt32)), "change") + " behind"
	}
	return "in sync"
}

func memberRole(m *membership.MemberInfo) string {
	switch {
	case m.Pending:
		return "joining"
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	case m.Standby:
		return "standby"
	}
	return "non-voter"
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
		Use: "remove NODE", Short: "Permanently remove a node from the region", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Permanently remove a node from the region. Its ID is never reused. The removal is refused if it\n" +
			"would cause a loss of quorum. A running node is drained first, for its drain_delay. The node's HSM\n" +
			"still holds the region's domain key.",
		Example: "  trent operator remove kms3 --dry-run\n" +
			"  trent operator remove kms3",
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if done.Node, err = memberID(cmd.Context(), &f, args[0]); err != nil {
				return err
			}
			text := "Node %s was removed. " + node.RemovedHSM + ".\n"
			if done.DryRun {
				text = "Node %s would be removed permanently. Its HSM would still hold the domain key. Nothing was done.\n"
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
	cmd.Flags().BoolVar(&done.DryRun, "dry-run", false, "check whether the node can be removed, without removing it")
	return cmd
}

func stepDownCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "step-down", Short: "Transfer leadership to another node", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator step-down",
	}, operator.StepDown, nil, nil)
}

func statusCommand() *cobra.Command {
	var in operator.StatusRequest
	var verbose bool
	cmd := admin.Command(&cobra.Command{
		Use: "status", Short: "Show the health of this node and the region's risks", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator status",
	}, operator.GetStatus, func([]string) operator.StatusRequest { return in },
		func(w io.Writer, s operator.Status) error { return printStatus(w, &s, verbose || in.Digest) })
	cmd.Flags().BoolVar(&in.Digest, "digest", false, "also show a digest of the state, to compare nodes at the same applied index")
	cli.VerboseFlag(cmd, &verbose, "the cluster ID, Raft term and indexes, and region time")
	return cmd
}

func printStatus(w io.Writer, s *operator.Status, verbose bool) error {
	until, role := "none", strings.ToLower(s.State)
	if !s.Voter && s.Standby {
		role = "standby"
	} else if !s.Voter {
		role += ", not a voter yet"
	}
	if !s.CertUntil.IsZero() {
		until = "valid until " + s.CertUntil.UTC().Format(time.RFC3339)
	}
	region := s.Region
	if s.Rehearsal {
		region += " (REHEARSAL)"
	}
	_, err := fmt.Fprintf(w, `region       %s
node         %s
version      %s
health       %s
role         %s (%s in the region)
leader       %s
certificate  %s
domain key   version %d%s
`, region, s.NodeID, s.Version, s.Health, role, cli.Count(s.Voters, "voter"), cmp.Or(s.LeaderID, "none"), until,
		s.DomainKey, rotationWord(s.Rotation))
	if err == nil {
		err = printSites(w, s)
	}
	if err == nil {
		err = printBackupSummary(w, s.Backup)
	}
	if err == nil && verbose {
		_, err = fmt.Fprintf(w, "cluster      %s\nraft         term %d, applied index %d, last index %d\nregion time  %s\n",
			s.ClusterID, s.Term, s.AppliedIndex, s.LastIndex, s.RegionTime.Format(time.RFC3339Nano))
	}
	if err == nil && s.IdentityHome != "" {
		refused := ""
		if s.IdentityLimit > 0 && *s.IdentitySeconds > s.IdentityLimit {
			refused = fmt.Sprintf(": over identity_max_staleness (%.0fs), so their requests are refused", s.IdentityLimit)
		}
		_, err = fmt.Fprintf(w, "identities   synced from %s, %.0fs old%s\n", s.IdentityHome, *s.IdentitySeconds, refused)
	}
	if err == nil && len(s.Regions) > 0 {
		if _, err = fmt.Fprintln(w); err == nil {
			err = printRegions(w, s.Regions, verbose)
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
