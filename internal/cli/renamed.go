package cli

import "github.com/spf13/cobra"

// Renamed returns a command under the name that it had in an earlier release, hidden from help.
// Its arguments and flags stay. now is its present path, to which its own help points.
func Renamed(name, now string, cmd *cobra.Command) *cobra.Command {
	cmd.Use = name + cmd.Use[len(cmd.Name()):]
	cmd.Long = "The former name of '" + now + "'."
	cmd.Hidden = true
	return cmd
}

// RenamedFlag keeps the name that a flag had in an earlier release, hidden from help.
func RenamedFlag(cmd *cobra.Command, former, now string) {
	f := *cmd.Flags().Lookup(now)
	f.Name, f.Hidden = former, true
	cmd.Flags().AddFlag(&f)
}
