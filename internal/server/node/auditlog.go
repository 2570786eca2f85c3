package node

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
)

// openAudit opens the node's audit log. Heads are signed in the HSM and committed to the replicated state.
func (n *Node) openAudit(nodeID string) (*audit.Log, error) {
	return audit.Open(audit.Config{
		Dir: n.cfg.Audit.Dir, NodeID: nodeID, Fsync: audit.FsyncMode(n.cfg.Audit.Fsync), Interval: n.cfg.Audit.SyncInterval,
		SegmentSize: n.cfg.Audit.SegmentSize, SegmentAge: n.cfg.Audit.MaxAge, Signer: headSigner{n}, OnHead: n.commitHead, Fatal: n.fatal, Logger: n.log,
		KeepFor: time.Duration(n.cfg.Audit.KeepDays) * 24 * time.Hour, KeepSize: n.cfg.Audit.KeepSize, Compress: n.cfg.Audit.Compress,
		Zstd: n.cfg.Audit.Zstd, Hold: n.eventsHold, AgeAt: n.auditAgeAt, AdminReserve: operator.SocketReserve,
	})
}

// auditAgeAt returns the time by which audit records expire. Like keys, they go by region time,
// and stay during the hold after a jump.
func (n *Node) auditAgeAt() time.Time {
	select {
	case <-n.opened:
	default:
		return time.Time{}
	}
	st := n.cluster.State()
	if st.Region() == nil || st.Now() < st.Region().HoldUntil {
		return time.Time{}
	}
	return time.UnixMilli(min(st.Now(), time.Now().UnixMilli()))
}

// eventsHold returns the oldest segment of the audit log that still has events to deliver.
func (n *Node) eventsHold() uint64 {
	oldest := uint64(math.MaxUint64)
	for _, c := range n.cfg.Events {
		b, err := os.ReadFile(n.eventPosition(c))
		if errors.Is(err, os.ErrNotExist) {
			continue // a new target begins with the next event
		}
		at, posErr := audit.ParsePosition(strings.TrimSpace(string(b)))
		if err != nil || posErr != nil {
			return 0
		}
		oldest = min(oldest, at.Segment)
	}
	return oldest
}

var errStopping = errors.New("the node is stopping")

// headSigner signs audit heads with the region's key, as soon as the state that names the key can be read.
type headSigner struct{ n *Node }

// Sign implements audit.Signer.
func (s headSigner) Sign(ctx context.Context, digest []byte) (string, []byte, error) {
	if err := s.n.awaitState(ctx); err != nil {
		return "", nil, err
	}
	return s.n.service.SignAudit(ctx, digest)
}

// awaitState waits until the node is open and its state can be read. A node that is stopping does not wait.
func (n *Node) awaitState(ctx context.Context) error {
	select {
	case <-n.opened:
	case <-ctx.Done():
		return fmt.Errorf("the node has not started: %w", ctx.Err())
	}
	if n.stopping.Load() {
		return nil
	}
	return n.Readable(ctx)
}

// commitHead commits a signed head, so that a truncated audit log is detected even if the whole directory is replaced. A node that is
// stopping commits nothing more: its next start announces the newest head again.
func (n *Node) commitHead(ctx context.Context, h audit.Head) error {
	if n.stopping.Load() {
		return nil
	}
	if err := n.awaitState(ctx); err != nil {
		return err
	}
	chain, err := hex.DecodeString(h.Chain)
	if err != nil {
		return err
	}
	sig, err := base64.StdEncoding.DecodeString(h.Signature)
	if err != nil {
		return err
	}
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if err := n.service.PutAuditHead(ctx, fsm.AuditHead{
		NodeID: h.Node, Segment: h.Segment, LastSeq: h.LastSeq, Chain: chain, KeyID: h.KeyID, Sig: sig,
		At: n.service.Now().UnixMilli(), Closed: !h.Open, Head: text,
	}); err != nil {
		return err
	}
	return n.writeAuditHead(n.cluster.State())
}

// writeAuditHead writes the newest head that this node has committed into the data directory, for 'trent audit verify'. Only this file
// shows that records were removed together with their heads.
func (n *Node) writeAuditHead(st *fsm.State) error {
	h := n.committedHead(st)
	if h == nil {
		return nil
	}
	return durable.WriteFile(filepath.Join(n.cfg.DataDir, AuditHeadFile), append(bytes.Clone(h.Head), '\n'))
}

func (n *Node) committedHead(st *fsm.State) *fsm.AuditHead {
	for h := range st.AuditHeads() {
		if h.NodeID == n.cluster.Identity().NodeID {
			return h
		}
	}
	return nil
}

// checkAuditEnd logs an error if the log ends before the newest committed head. The node continues: the records are gone either way, and
// stopping would let whoever removed them stop the region too.
func (n *Node) checkAuditEnd(st *fsm.State) {
	end := n.audit.Status().LastSeq
	if h := n.committedHead(st); h != nil && h.LastSeq > end {
		n.log.Error("the audit log was truncated or replaced: it ends before the head that this node has committed; run 'trent audit verify'",
			"lastRecord", end, "committedRecord", h.LastSeq, "segment", h.Segment)
	}
}
