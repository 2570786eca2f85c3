package operatorcmd

import (
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
)

func backupCommand() *cobra.Command {
	return cli.Group("backup", "Manage the backups in a target",
		backupListCommand(),
		backupPruneCommand(),
		backupRemoveClusterCommand(),
		backupVerifyCommand(),
		bringBackCommand(),
	)
}
