package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"path/filepath"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/service/operator"
)

// What tests that run whole nodes can access.

// KeyEvent is an event as its receivers get it.
type KeyEvent = keyEvent

// Values gathers the samples of a registry.
var Values = values

// SignHead signs the digest of an audit head.
func (n *Node) SignHead(ctx context.Context, digest []byte) (keyID string, signature []byte, err error) {
	return headSigner{n}.Sign(ctx, digest)
}

// CommitHead commits an audit head.
func (n *Node) CommitHead(ctx context.Context, head audit.Head) error { return n.commitHead(ctx, head) }

// SendEvents begins to deliver events.
func (n *Node) SendEvents() { n.sendEvents() }

// DeliverFrom makes a receiver of events continue at a position, as if it had received everything before.
func (n *Node) DeliverFrom(receiver string, p audit.Position) error {
	return (&eventSender{position: filepath.Join(n.cfg.DataDir, "events-"+receiver)}).keep(p)
}

// LookAhead sends a target its notices, as if it were another time and the nodes had these facts.
func (n *Node) LookAhead(ctx context.Context, c config.Events, nodes *operator.AllFacts, now time.Time) error {
	return n.noticeSender(&eventSender{cfg: c, log: n.log}).look(ctx, n.cluster.State(), nodes, now.UnixMilli())
}

// Drain makes the node say that it is stopping, or that it no longer is.
func (n *Node) Drain(on bool) { n.draining.Store(on) }

// CannotServe returns why KMIP's listeners would refuse connections.
func (n *Node) CannotServe(ctx context.Context) []string { return n.cannotServe(ctx) }

// Proxy serves keys to the external key stores of others.
func (n *Node) Proxy() http.Handler { return n.proxy }

// SaveSnapshot saves a snapshot as the node does by itself.
func (n *Node) SaveSnapshot(ctx context.Context) error {
	s, err := n.saveOne(ctx)
	if err != nil {
		return err
	}
	return n.shipSnapshot(ctx, s)
}

// NeedsSnapshot reports whether a scheduled snapshot is due before its time.
func (n *Node) NeedsSnapshot() bool { return n.outdated(n.lastSaved().Header) }

// BackupStatus is what the node knows of its target.
func (n *Node) BackupStatus() *operator.BackupStatus { return n.backupStatus() }

// AuditAgeAt returns the time by which audit records expire.
func (n *Node) AuditAgeAt() time.Time { return n.auditAgeAt() }

// LastSaved returns the time of the last success as a node that starts finds it.
func (n *Node) LastSaved() time.Time { return n.lastSaved().Taken }

// SavedSnapshots returns the existing snapshots, and the time of the newest one by its name and by the metric.
func (n *Node) SavedSnapshots() (all []string, named, metric int64, err error) {
	if all, err = n.savedSnapshots(); err != nil || len(all) == 0 {
		return all, 0, 0, err
	}
	at, err := n.savedAt(all[len(all)-1])
	return all, at.Unix(), n.saved.Load(), err
}

// SnapshotName returns the path of a snapshot that was taken at a time.
func (n *Node) SnapshotName(taken string) string { return n.snapshotName(taken) }

// RiskNames returns the names of all risks.
func RiskNames() (names []string) {
	for _, r := range riskTable {
		names = append(names, r.name)
	}
	return names
}

// AskRisks asks the other nodes for their risks now.
func (n *Node) AskRisks(ctx context.Context) { n.askRisks(ctx) }

// AddCertificate gives the node a listener's certificate with a validity.
func (n *Node) AddCertificate(from, to time.Time) {
	n.certificates.add("api", &certificate{loaded: &tls.Certificate{Leaf: &x509.Certificate{NotBefore: from, NotAfter: to}}})
}

// AuditStatus is the state of the node's audit log.
func (n *Node) AuditStatus() audit.Status { return n.audit.Status() }

// ShareAuditLog counts a record of another account, which then has a share of the audit log.
func (n *Node) ShareAuditLog() { n.limits.audit.Wrote("444455556666", "", 1) }

// Overdue and TimeDoubted decide without a node.
var (
	Overdue     = overdue
	TimeDoubted = timeDoubted
)

// VerifyTarget and MaintainTarget do what a node that works does by itself.
func (n *Node) VerifyTarget(ctx context.Context)   { n.verifier.Verify(ctx, 0) }
func (n *Node) MaintainTarget(ctx context.Context) { n.maintainTarget(ctx) }

// OutdatePeerBackups puts the other nodes' reports into another era, as setting time back does.
func (n *Node) OutdatePeerBackups() {
	for id, peer := range n.peerRisks().backups {
		peer.era++
		n.peerRisks().backups[id] = peer
	}
}

// AgeRefusedDeletion makes the next attempt to delete due.
func (n *Node) AgeRefusedDeletion() { n.pruning.refused = n.pruning.refused.Add(-deleteAgain) }

// CertificateTrouble returns the warning about a listener's certificate at a time.
func (n *Node) CertificateTrouble(listener string, at time.Time) string {
	return n.certificates.all[listener].trouble(at)
}
