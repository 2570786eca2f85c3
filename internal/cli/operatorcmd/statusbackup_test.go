package operatorcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/service/operator"
)

func TestBackupInStatus(t *testing.T) {
	t.Parallel()
	at := func(hour int) time.Time { return time.Date(2026, 6, 1, hour, 0, 0, 0, time.UTC) }
	of := func(node string, state operator.BackupState, hour int) operator.NodeBackup {
		n := operator.NodeBackup{Node: node, BackupStatus: operator.BackupStatus{State: state}}
		if hour != 0 {
			n.RestorableUpTo, n.VerifiedAt = at(hour), at(hour-1)
		}
		if state == operator.BackupFailing {
			n.Error, n.ErrorAt = "403\x1b[2J\nrisks        none", at(11)
		}
		return n
	}
	type nodes = []operator.NodeBackup
	const reach = "restorable up to 2026-06-01T09:00:00Z, verified at 2026-06-01T08:00:00Z"
	const refusal = `|error at 2026-06-01T11:00:00Z on node b: 403\u001b[2J\nrisks        none`
	for _, c := range []struct {
		nodes     nodes
		unchecked []string
		want      string
	}{
		{nil, nil, "none: no node ships backups"},
		{nil, []string{"old"}, "unknown: nodes that may ship backups do not report|not checked on old"},
		{nodes{of("a", operator.BackupVerified, 5), of("b", operator.BackupVerified, 9)}, nil, reach},
		{nodes{of("a", operator.BackupVerified, 9), of("b", operator.BackupUnverified, 0)}, nil, reach},
		{nodes{of("a", operator.BackupVerified, 9), of("b", operator.BackupFailing, 5)}, nil, "FAILING; " + reach + refusal},
		{nodes{of("b", operator.BackupFailing, 0)}, nil, "FAILING; how far it can be restored is unknown" + refusal},
		{
			nodes{of("a", operator.BackupVerified, 9)}, []string{"a"},
			"unknown: nodes that may ship backups do not report|last known: " + reach + "|not checked on a",
		},
		{nodes{of("a", operator.BackupUnknown, 0)}, nil, "unknown: the nodes cannot read the target"},
		{nodes{of("a", operator.BackupUnverified, 0)}, nil, "unverified: Trent cannot read what a backup command stores"},
	} {
		var got strings.Builder
		err := printBackupSummary(&got, operator.SummarizeBackup(c.nodes, c.unchecked))
		want := "backup       " + strings.ReplaceAll(c.want, "|", "\n             ") + "\nrecovery key no rehearsal recorded\n"
		if err != nil || got.String() != want {
			t.Errorf("the status of %+v is\n%s(%v), want\n%s", c.nodes, &got, err, want)
		}
	}
}
