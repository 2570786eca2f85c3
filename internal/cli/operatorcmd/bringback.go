package operatorcmd

import (
	"errors"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/bringback"
	"github.com/trentkms/trent/internal/service/operator"
)

func bringBackCommand() *cobra.Command {
	var (
		f  admin.Flags
		in operator.BringBackRequest
	)
	cmd := &cobra.Command{
		Use: "bring-back KEY", Short: "Bring back a deleted key, a lost rotation or an erased secret into the running region",
		Long: "Bring back a key, by its ID or ARN, from the last backup that has it. It returns disabled, with its last\n" +
			"policy and without grants and aliases. If the region has the key, rotations that a restore has lost join it\n" +
			"for decryption only. Secrets return destroyed, ready for 'trent secret undelete'. Imported material never\n" +
			"returns, nor does what only a destroyed domain key version opens.\n\n" +
			"It requires the admin socket or a named operator, and falls under the two-person rule. The account's\n" +
			"audit log records it. It adds only what the region lacks, so it can be repeated.",
		Example: "  trent operator backup bring-back 1234abcd-12ab-34cd-56ef-1234567890ab --dry-run\n" +
			"  trent operator backup bring-back 1234abcd-12ab-34cd-56ef-1234567890ab --secret db/password",
		Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Key = args[0]
			if err := completeBringBack(cmd, &in, f.Remote() != ""); err != nil {
				return exit.Usage(err)
			}
			report, err := operator.BringBack.Call(cmd.Context(), &f, in)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), report, func(w io.Writer) error { return printBroughtBack(w, report) })
		},
	}
	f.Add(cmd)
	flags := cmd.Flags()
	flags.StringVar(&in.Secrets.ID, "secret", "", "bring back the secret with this ID, of which KEY is the keyring")
	flags.Int64Var(&in.Secrets.Version, "version", 0, "bring back this version of the secret")
	flags.BoolVar(&in.Secrets.All, "all-secrets", false, "bring back the key with all its secrets")
	flags.StringVar(&in.Source.Until, "until", "", "take it as it was before this time (RFC 3339); by default, as it last was")
	flags.StringVar(&in.Source.Cluster, "cluster", "", "read only this cluster's files; by default the running and earlier ones'")
	flags.StringVar(&in.Source.Path, "from", "", "a snapshot, or a copy of the target, on the node; needs the admin socket")
	flags.BoolVar(&in.DryRun, "dry-run", false, "show what would return without changing anything")
	return cmd
}

// completeBringBack refuses mistakes before a second operator is asked to confirm them.
func completeBringBack(cmd *cobra.Command, in *operator.BringBackRequest, remote bool) (err error) {
	given := cmd.Flags().Changed
	_, badTime := time.Parse(time.RFC3339, in.Source.Until)
	switch {
	case given("secret") && in.Secrets.ID == "": // an unset variable must not select the key
		return errors.New("--secret is empty")
	case given("version") && in.Secrets.Version == 0:
		return errors.New("--version is a number from 1")
	case given("until") && badTime != nil:
		return errors.New("--until must be a time with a zone, such as 2026-03-01T14:05:00Z")
	case given("from") && remote:
		return errors.New("--from names a path on the node, so it needs the admin socket")
	case given("from"):
		in.Source.Path, err = filepath.Abs(in.Source.Path)
	}
	return errors.Join(err, in.Secrets.Check())
}

func printBroughtBack(w io.Writer, r *bringback.Report) error {
	var b strings.Builder
	say := func(format string, a ...any) { _ = terminal.Say(&b, format, a...) }
	switch at := r.Time.Format(time.RFC3339); {
	case r.Empty():
		say("Nothing to bring back to %s: the search found nothing that the region lacks.\n", r.KeyARN)
		say("What is only pending deletion or destroyed is for its owner to rescue. For an earlier state, give --until.\n")
		say("To find what was erased from a keyring that stayed, give --secret, --version or --until.\n")
	case r.DryRun:
		say("Nothing was done. This would return, as cluster %s had it at %s:\n\n", r.Cluster, at)
	default:
		say("Brought back, as cluster %s had it at %s:\n\n", r.Cluster, at)
	}
	if k := r.Key; k != nil {
		say("Key %s (%s), disabled, with this policy:\n", r.KeyARN, k.Spec)
		for line := range strings.Lines(k.Policy) {
			say("  %s\n", strings.TrimRight(strings.ReplaceAll(line, "\t", "  "), "\r\n"))
		}
		if k.Grants > 0 {
			say("Without its %s.\n", cli.Count(k.Grants, "grant"))
		}
		if len(k.Aliases) > 0 {
			say("Without its aliases: %s.\n", strings.Join(k.Aliases, ", "))
		}
		if k.Secrets > 0 {
			say("Without its %s: give --all-secrets, or --secret afterwards.\n", cli.Count(int(k.Secrets), "secret"))
		}
		say("Its owner reviews the policy, then runs: aws kms enable-key --key-id %s\n", r.KeyARN)
	}
	for _, id := range r.Rotations {
		say("Rotation %s of key %s, for decryption only.\n", id, r.KeyARN)
	}
	for _, s := range r.Secrets {
		until := s.EraseAt.Format(time.RFC3339)
		switch {
		case len(s.Versions) > 0:
			say("Versions %v of secret %q, destroyed, to be erased at %s.\n", s.Versions, s.ID, until)
		case s.Taken:
			say("Secret %q, destroyed, to be erased at %s. A live secret has its ID: only one of the two can be live at a time.\n", s.ID, until)
		default:
			say("Secret %q, destroyed, to be erased at %s.\n", s.ID, until)
		}
	}
	if len(r.Secrets) > 0 {
		say("To keep one, its owner runs: trent secret undelete %s ID [--version N]\n", r.KeyARN)
	}
	for _, note := range r.Notes {
		say("Warning: %s. A later state may have been missed.\n", note)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
