package operatorcmd

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/terminal"
)

// The names by which restore.go, trail.go, snapshot.go and join.go know the shared packages.

type (
	format     = cli.Format
	noLogError = cli.NoLogError
	adminFlags struct{ admin.Flags }
)

const formatJSON = cli.FormatJSON

var (
	group, arguments, formatFlag  = cli.Group, cli.Arguments, cli.FormatFlag
	count, protectProcess         = cli.Count, cli.ProtectProcess
	say, newLogger, newLoggerFrom = terminal.Say, terminal.NewLogger, terminal.NewLoggerFrom
)

func (f *adminFlags) add(cmd *cobra.Command) { f.Add(cmd) }
func (f *adminFlags) remote() string         { return f.Remote() }

func (f *adminFlags) print(w io.Writer, v any, text func(io.Writer) error) error {
	return f.Print(w, v, text)
}
