package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/trentkms/trent/integration/chaos/check"
	"github.com/trentkms/trent/integration/chaos/history"
)

// auditLogs makes no traffic: it compares what the other workloads did with what the nodes recorded.
type auditLogs struct{}

// Audit is W9: every answered call has its record in the union of the nodes' audit logs, no record is of a call that never happened, copies are
// equal, and every log verifies.
func Audit() Workload { return auditLogs{} }

func (auditLogs) Name() string { return check.AuditName }

func (auditLogs) Setup(context.Context, *Target) error { return nil }

func (auditLogs) Run(context.Context, int, *rand.Rand, *Target, func(history.Op)) {}

// Check reads the nodes' logs and joins them with the history of all workloads. It need not wait: a call is recorded before it is answered.
func (w auditLogs) Check(ctx context.Context, t *Target, ops []history.Op) []check.Anomaly {
	if len(t.Regions) == 0 {
		return nil // a stored history
	}
	var (
		records   []check.Record
		anomalies []check.Anomaly
	)
	lost := make(map[string]bool)
	for _, r := range t.Regions {
		for _, n := range r.Nodes {
			if n.LostDisk || t.PowerCut {
				lost[n.Name] = true
			}
			some, err := readAudit(n)
			if err != nil {
				anomalies = append(anomalies, check.Anomaly{Workload: w.Name(), Text: fmt.Sprintf("the audit log of %s: %v", n.Name, err)})
			}
			records = append(records, some...)
			if err := verifyAudit(ctx, t, n); err != nil && !n.LostDisk {
				anomalies = append(anomalies, check.Anomaly{Workload: w.Name(), Text: fmt.Sprintf("the audit log of %s does not verify: %v", n.Name, err)})
			}
		}
	}
	for node := range absent(t, ops) {
		lost[node] = true
	}
	return append(anomalies, check.Audit(ops, records, lost)...)
}

// absent returns the nodes that answered and are no longer members: their logs are gone.
func absent(t *Target, ops []history.Op) map[string]bool {
	gone := make(map[string]bool)
	for i := range ops {
		gone[ops[i].Node] = true
	}
	for _, r := range t.Regions {
		for _, n := range r.doors() {
			delete(gone, n.Name)
		}
	}
	delete(gone, everyNode)
	return gone
}

// readAudit reads a node's log, and those of its predecessors if it was replaced: an operator keeps
// them, and once all nodes have been replaced no other log covers the time before.
func readAudit(n Node) ([]check.Record, error) {
	records, err := readLog(n.Name, n.AuditDir)
	former, _ := filepath.Glob(n.AuditDir + ".*") // the pattern is valid
	for _, dir := range former {
		// After a restore a node may record again what it did in a former life, so each has its own name.
		// Nothing repaired these logs after the node's last fault: a segment that cannot be read is
		// skipped, and its records are missed if no other log has them.
		some, _ := readLog(n.Name+" before, "+filepath.Base(dir), dir)
		records = append(records, some...)
	}
	return records, err
}

// readLog returns the records of the segments that it can read, and an error for the others. In place
// of a segment that the harness has damaged it reads the copy from before.
func readLog(node, dir string) (records []check.Record, err error) {
	segments, _ := filepath.Glob(filepath.Join(dir, "*.jsonl")) // the patterns are valid
	intact, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"+check.IntactSuffix))
	if len(segments) == 0 {
		err = fmt.Errorf("no segment in %s", dir)
	}
	read := func(node, file string) {
		some, failed := readSegment(node, file)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", file, failed))
			return
		}
		records = append(records, some...)
	}
	for _, file := range segments {
		if !slices.Contains(intact, file+check.IntactSuffix) {
			read(node, file)
		}
	}
	for _, file := range intact {
		read(node+", before the damage", file) // the node may have recorded again what it lost
	}
	return records, err
}

func readSegment(node, file string) ([]check.Record, error) {
	segment, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return check.ParseLog(node, segment)
}

// verifyAudit runs the operator's verification. The node writes meanwhile, so a segment may end or begin between two reads: only a finding that
// persists counts.
func verifyAudit(ctx context.Context, t *Target, n Node) (err error) {
	if t.Binary == "" {
		return nil
	}
	for range 3 {
		var out []byte
		if out, err = exec.CommandContext(ctx, t.Binary, "audit", "verify", n.AuditDir).CombinedOutput(); err == nil {
			return nil
		}
		err = fmt.Errorf("%w: %s", err, out)
		select {
		case <-ctx.Done():
			return err
		case <-time.After(500 * time.Millisecond):
		}
	}
	return err
}
