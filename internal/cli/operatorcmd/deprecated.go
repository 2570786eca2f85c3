package operatorcmd

import (
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
)

// formerCommands returns the commands of release 0.2.0 that have moved to trent operator region.
func formerCommands() []*cobra.Command {
	const region = "trent operator region"
	token := cli.Renamed("token", region+" token create", regionTokenCreateCommand())
	accept := cli.Renamed("accept", region+" join", regionJoinCommand())
	token.Hidden, accept.Hidden = false, false // their group is hidden, and its help lists them
	return []*cobra.Command{
		cli.Renamed("federate", region, cli.Group("federate", "Federate with another region", token, accept, regionConfirmCommand())),
		cli.Renamed("unfederate", region+" remove", regionRemoveCommand()),
		cli.Renamed("regions", region+" list", regionListCommand()),
	}
}
