package operatorcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

func switchoverCommand() *cobra.Command {
	var in operator.SwitchoverRequest
	cmd := admin.Command(&cobra.Command{
		Use: "switchover SITE...", Short: "Move the votes to another site while both are up", Args: cli.Arguments(cobra.MinimumNArgs(1)),
		Long: "Give the nodes of SITE their votes, move leadership there, and make all other nodes standby nodes.\n" +
			"Every node keeps serving, and no change is lost. With several sites, all of them vote.\n\n" +
			"It is refused unless every node there is up, in sync and fit to lead. If the command is interrupted,\n" +
			"the leader goes on: repeat the command to wait for the end, or name the former site to go back.",
		Example: "  trent operator switchover dc2 --dry-run\n" +
			"  trent operator switchover dc2",
	}, operator.Switchover, func(args []string) operator.SwitchoverRequest {
		in.Sites = args
		return in
	}, printSwitchover)
	cmd.Flags().BoolVar(&in.DryRun, "dry-run", false, "check whether the switchover is possible, without beginning it")
	cmd.Flags().BoolVar(&in.AcceptFewerVoters, "accept-fewer-voters", false, "switch although fewer than three voters will be left")
	return cmd
}

func printSwitchover(w io.Writer, s membership.Switchover) error {
	text := "The votes are at %s.\nvoters   %s\nstandby  %s\n"
	if s.DryRun {
		text = "The votes would be at %s. Nothing was done.\nvoters   %s\nstandby  %s\n"
	}
	return terminal.Say(w, text, strings.Join(s.Sites, ", "), strings.Join(s.Voters, ", "), cmp.Or(strings.Join(s.Standby, ", "), "none"))
}

// placeCells returns the columns NAME and SITE, which a node of an earlier release lacks.
func placeCells(p membership.Place) (name, site string) {
	return cmp.Or(p.Name, "-"), cmp.Or(p.Site, "-")
}

// printSites says where the node is, and which sites the region can do without.
func printSites(w io.Writer, s *operator.Status) error {
	if s.Name == "" { // a node of an earlier release
		return nil
	}
	err := terminal.Say(w, "name         %s, at site %s\n", s.Name, s.Site)
	if s.Sites == nil {
		return cmp.Or(err, terminal.Say(w, "sites        unknown until all nodes run 0.4.0 or later and have reported theirs\n"))
	}
	heading := "sites"
	switching := slices.ContainsFunc(s.Sites, func(site membership.Site) bool { return site.Standby && site.Voters > 0 })
	for _, site := range s.Sites {
		err = cmp.Or(err, terminal.Say(w, "%-12s %s: %s\n", heading, site.Name, describeSite(site, switching)))
		heading = ""
	}
	return err
}

func describeSite(s membership.Site, switching bool) string {
	nodes := cli.Count(s.Voters, "voter")
	switch others := s.Nodes - s.Voters; {
	case s.Standby && s.Voters == 0:
		nodes = cli.Count(others, "standby node")
	case others > 0:
		nodes += fmt.Sprintf(", %d without a vote", others)
	}
	if switching {
		return nodes + "; a switchover is under way"
	}
	if s.MayBeLost {
		return nodes + "; may be lost without harm"
	}
	return nodes + "; its loss stops the region"
}
