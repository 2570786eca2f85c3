package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/service/operator"
)

// wantBackup checks the backup in a node's status, and that the node's metrics say the same.
func wantBackup(t *testing.T, n *node.Node, state operator.BackupState, inError string) *operator.BackupSummary {
	t.Helper()
	w := httptest.NewRecorder()
	n.OperatorAPI().Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/v1/status", nil))
	var s operator.Status
	if err := json.Unmarshal(w.Body.Bytes(), &s); err != nil {
		t.Fatal(err)
	}
	b := s.Backup
	if b.State != state || !strings.Contains(b.Error, inError) || (b.Error == "") != (inError == "") {
		t.Errorf("the status has the backup %+v, want the state %s and the error %q", b, state, inError)
	}
	w = httptest.NewRecorder()
	n.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	lines := []string{fmt.Sprintf("trent_backup_state{state=%q} 1", state)}
	for name, at := range map[string]time.Time{"restorable": b.RestorableUpTo, "verified": b.VerifiedAt, "error": b.ErrorAt} {
		lines = append(lines, fmt.Sprintf("trent_backup_%s_timestamp_seconds %g", name, float64(max(at.Unix(), 0))))
	}
	for _, line := range lines {
		if !strings.Contains(w.Body.String(), line+"\n") {
			t.Errorf("GET /metrics has no %q", line)
		}
	}
	return b
}

// TestStoppedWorkIsFailing: no error is needed for a backup to stop being green.
func TestStoppedWorkIsFailing(t *testing.T) {
	t.Parallel()
	now, b := time.Now(), &config.Backup{Interval: 6 * time.Hour, VerifyEvery: time.Hour}
	for _, c := range []struct {
		state            operator.BackupState
		since, unshipped time.Duration
		want             operator.BackupState
	}{
		{operator.BackupVerified, 2 * time.Hour, time.Minute, operator.BackupVerified},
		{operator.BackupVerified, 3 * time.Hour, 0, operator.BackupFailing},
		{operator.BackupVerified, -30 * 24 * time.Hour, 0, operator.BackupFailing},
		{operator.BackupVerified, 0, 5 * time.Minute, operator.BackupFailing},
		{operator.BackupUnverified, 3 * time.Hour, 0, operator.BackupUnverified},
		{operator.BackupUnknown, 0, 5 * time.Minute, operator.BackupFailing},
	} {
		at := now.Add(-c.since)
		got := node.Overdue(operator.BackupStatus{State: c.state, VerifiedAt: at, RestorableUpTo: at}, now, c.unshipped, b)
		if got.State != c.want || (got.Error != "") != (c.want == operator.BackupFailing) {
			t.Errorf("%+v is reported as %+v", c, got)
		}
	}
	for age, want := range map[time.Duration]operator.BackupState{
		8 * time.Hour: operator.BackupVerified, 24 * time.Hour: operator.BackupFailing,
	} {
		s := operator.BackupStatus{State: operator.BackupVerified, VerifiedAt: now, RestorableUpTo: now.Add(-age)}
		if got := node.Overdue(s, now, 0, b); got.State != want {
			t.Errorf("a verified snapshot of %v ago is reported as %s, want %s", age, got.State, want)
		}
	}
}
