package cli

import (
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
)

// table prints columns under their headings; tabs separate columns in both. Flush returns the first error of any write.
type table struct{ *tabwriter.Writer }

// NewTable begins a table with its headings.
func NewTable(out io.Writer, headings string) table {
	t := table{tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)}
	t.Row(headings)
	return t
}

// Row prints values in the columns of format. A value cannot leave its column.
func (t table) Row(format string, a ...any) { _ = terminal.Say(t, format+"\n", a...) }

// Count formats a number of things.
func Count(n int, of string) string {
	if n != 1 {
		of += "s"
	}
	return fmt.Sprintf("%d %s", n, of)
}

// Format is the flag --format: text for people, json for programs.
type Format string

// The values of --format.
const (
	FormatText Format = "text"
	FormatJSON Format = "json"
)

// FormatFlag adds --format to a command.
func FormatFlag(cmd *cobra.Command, f *Format) {
	*f = FormatText
	cmd.Flags().Var(f, "format", "text or json")
}

// VerboseFlag adds --verbose to a command whose text output leaves out internals.
func VerboseFlag(cmd *cobra.Command, verbose *bool, what string) {
	cmd.Flags().BoolVarP(verbose, "verbose", "v", false, "also show "+what)
}

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *Format) Type() string { return "string" }

// Set implements pflag.Value.
func (f *Format) Set(v string) error {
	if *f = Format(v); *f != FormatText && *f != FormatJSON {
		return errors.New("it must be text or json")
	}
	return nil
}
