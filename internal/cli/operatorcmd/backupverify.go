package operatorcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func backupVerifyCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "verify", Short: "Check that a node's backup target restores to the region's state", Args: cli.Arguments(cobra.NoArgs),
		Long: "Check that a node's backup target restores to the region's state. The node reads the newest\n" +
			"snapshot and the segments after it, replays them in memory, and compares the result with its own\n" +
			"state. It needs no recovery key, and does the same by itself every hour.",
		Example: "  trent operator backup verify",
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := verifyBackup(cmd, &f)
			if err != nil {
				return err
			}
			if err := f.Print(cmd.OutOrStdout(), v, func(w io.Writer) error { return printVerification(w, v) }); err != nil {
				return err
			}
			return verificationError(v)
		},
	}
	f.Add(cmd)
	return cmd
}

func verifyBackup(cmd *cobra.Command, f *admin.Flags) (v *operator.BackupVerification, err error) {
	progress := cli.NewProgress(cmd)
	progress.Show("Verifying the backup")
	defer progress.Clear()
	from, err := operator.VerifyBackup.Open(cmd.Context(), f, operator.None{})
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }()
	v = &operator.BackupVerification{}
	if err := json.NewDecoder(from).Decode(v); err != nil {
		return nil, fmt.Errorf("the node's answer broke off; 'trent operator status' will show the result: %w", err)
	}
	return v, nil
}

func printVerification(w io.Writer, v *operator.BackupVerification) error {
	if !v.Passed {
		return nil
	}
	s := &v.Status
	lines := []string{
		fmt.Sprintf("%s: restorable up to %s, verified at %s", s.Target, s.RestorableUpTo.Format(time.RFC3339), s.VerifiedAt.Format(time.RFC3339)),
		"A restore begins with " + s.Snapshot + ".",
	}
	for _, d := range s.Destroyed {
		lines = append(lines, fmt.Sprintf("Under the destroyed domain key version %d: %s, with %s.",
			d.DomainKeyVersion, strings.Join(d.Snapshots, ", "), cli.Count(d.Segments, "segment")))
	}
	for _, note := range s.Notes {
		lines = append(lines, "Note: "+note+".")
	}
	if v.Heals {
		lines = append(lines, "The node's newest snapshot is missing from the target. The node will ship a new one.")
	}
	for _, line := range lines {
		if err := terminal.Say(w, "%s\n", line); err != nil {
			return err
		}
	}
	return nil
}

func verificationError(v *operator.BackupVerification) error {
	switch {
	case v.Passed:
		return nil
	case v.Status.State == operator.BackupUnknown:
		return fmt.Errorf("unknown whether %s can be restored, since the node may not read it: %s", v.Status.Target, v.Error)
	case v.Heals:
		return fmt.Errorf("%s is not verified: %s\nThe node will ship a new snapshot and verify again: see 'trent operator status'", v.Status.Target, v.Error)
	}
	return fmt.Errorf("%s is not verified: %s", v.Status.Target, v.Error)
}
