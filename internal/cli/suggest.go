package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// farthest is how many letters a suggestion may differ by.
const farthest = 2

// explainArguments names the argument that is missing or too many, where cobra only counts them. After a group of commands it suggests the command
// that a word may stand for.
func explainArguments(cmd *cobra.Command, args []string, err error) error {
	names := strings.Fields(cmd.Use)[1:]
	switch {
	case len(args) < len(names):
		return fmt.Errorf("%s is missing: %s", names[len(args)], cmd.UseLine())
	case len(names) == 0 && cmd.HasAvailableSubCommands():
		cmd.SuggestionsMinimumDistance = farthest
		return meant(err, cmd.SuggestionsFor(args[0]))
	}
	return fmt.Errorf("%q is one argument too many: %s", args[len(names)], cmd.UseLine())
}

// suggestFlag says which flag may be meant by one that does not exist.
func suggestFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || len(unknown.GetSpecifiedName()) < 2 {
		return err
	}
	var near []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && levenshtein.Distance(f.Name, unknown.GetSpecifiedName(), nil) <= farthest {
			near = append(near, "--"+f.Name)
		}
	})
	return meant(err, near)
}

func meant(err error, names []string) error {
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("%w; did you mean %s?", err, strings.Join(names, " or "))
}
