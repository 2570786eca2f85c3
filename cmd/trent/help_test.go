package main

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// eachCommand calls f for cmd and all commands below it that help lists.
func eachCommand(cmd *cobra.Command, f func(*cobra.Command)) {
	f(cmd)
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			eachCommand(sub, f)
		}
	}
}

var (
	// exemplified matches a call of this program in an example, up to what the shell does with its output.
	exemplified = regexp.MustCompile(`(?m)(?:^ *|\$\(|-- |\| )trent ([^|&<>#)\n]*)`)
	// shellWord matches an argument, which may have parts in quotation marks.
	shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"'])+`)
)

// TestEveryCommandHasAnExample also parses each example against the real commands and flags.
func TestEveryCommandHasAnExample(t *testing.T) {
	t.Parallel()
	eachCommand(root(), func(cmd *cobra.Command) {
		own := false
		for _, call := range exemplified.FindAllStringSubmatch(strings.ReplaceAll(cmd.Example, "\\\n", " "), -1) {
			args := shellWord.FindAllString(call[1], -1)
			for i := range args {
				args[i] = strings.NewReplacer(`"`, "", `'`, "").Replace(args[i])
			}
			found, rest, err := root().Find(args)
			if err == nil {
				err = cmp.Or(found.ParseFlags(rest), found.ValidateArgs(found.Flags().Args()), found.ValidateRequiredFlags())
			}
			if err != nil {
				t.Errorf("example of %s: trent %s: %v", cmd.CommandPath(), call[1], err)
			}
			own = own || strings.HasPrefix(found.CommandPath()+" ", cmd.CommandPath()+" ")
		}
		if !own {
			t.Errorf("%s has the examples %q, want one that runs it", cmd.CommandPath(), cmd.Example)
		}
	})
}

// privateWords maps words that help must not use to the usual terms.
var privateWords = map[string]string{
	`acts?`:                   "operation",
	`life|lives`:              "TTL or incarnation",
	`fences?`:                 "what it means: late changes are ignored",
	`reviv\w*`:                "restore deleted keys",
	`trails?`:                 "audit log",
	`authority|authorities`:   "CA",
	`mend\w*`:                 "fix",
	`is well`:                 "is healthy",
	`in step`:                 "in sync",
	`heard (everything|from)`: "synced with",
	`lost majority`:           "loss of quorum",
	`for good`:                "permanently",
	`changeover`:              "rotation",
	`(public|private) half`:   "public key, private key",
	`doors?`:                  "listener",
	`upkeep`:                  "maintenance",
	`vouch\w*`:                "sign, verify",
	`(of|in) (the|its) set`:   "related keys",
	`federate (token|accept)`: "region token create, region join",
	`unfederate\w*`:           "region remove",
}

func TestHelpUsesTheUsualTerms(t *testing.T) {
	t.Parallel()
	banned := map[*regexp.Regexp]string{}
	for word, usual := range privateWords {
		banned[regexp.MustCompile(`(?i)\b(`+word+`)\b`)] = usual
	}
	eachCommand(root(), func(cmd *cobra.Command) {
		help := strings.Join(strings.Fields(cmd.Use+" "+cmd.Short+" "+cmd.Long+" "+cmd.Example+" "+cmd.LocalFlags().FlagUsages()), " ")
		for word, usual := range banned {
			if found := word.FindString(help); found != "" {
				t.Errorf("the help of %s says %q, want: %s", cmd.CommandPath(), found, usual)
			}
		}
	})
}
