package operatorcmd

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/service/operator"
)

// printBackupSummary prints the lines of 'operator status' about the backup. s is nil from a node
// of 0.3.0 or earlier.
func printBackupSummary(w io.Writer, s *operator.BackupSummary) error {
	if s == nil {
		return terminal.Say(w, "backup       unknown: this node's release does not report it\n")
	}
	var err error
	line := func(label, text string) { err = cmp.Or(err, terminal.Say(w, "%-12s %s\n", label, text)) }
	at := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	var reach string
	if !s.RestorableUpTo.IsZero() {
		reach = "restorable up to " + at(s.RestorableUpTo)
		if !s.VerifiedAt.IsZero() {
			reach += ", verified at " + at(s.VerifiedAt)
		}
	}
	switch s.State {
	case operator.BackupVerified:
		line("backup", reach)
	case operator.BackupFailing:
		line("backup", "FAILING; "+cmp.Or(reach, "how far it can be restored is unknown"))
	default:
		line("backup", string(s.State)+": "+s.Reason())
		if reach != "" {
			line("", "last known: "+reach)
		}
	}
	for _, n := range s.Nodes {
		if n.Error != "" {
			line("", "error at "+at(n.ErrorAt)+" on node "+n.Node+": "+strings.TrimSpace(n.Error))
		}
	}
	if len(s.Unchecked) > 0 {
		line("", "not checked on "+strings.Join(s.Unchecked, ", "))
	}
	rehearsal := "no rehearsal recorded"
	if r := s.RecoveryKeyRehearsal; r != nil {
		rehearsal = r.RecoveryKey + " last opened a backup on " + r.At.UTC().Format(time.DateOnly)
	}
	line("recovery key", rehearsal)
	return err
}
