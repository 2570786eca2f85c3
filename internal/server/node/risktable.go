package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
)

// riskTable lists what can stand between a region and production, the gravest first. A row is all
// that a risk needs: trent operator status, the operator API and the metric trent_risk read it.
// docs/operations/risks.md has a line for each.
var riskTable = []risk{
	{"rehearsal", ofRegion, (*Node).isRehearsal,
		"Keep production's clients away from it. To run the region here, restore its backup again with --rehearsal=false."},
	{"no_recovery_key", ofRegion, (*Node).noRecoveryKey,
		"Create and register one ('trent operator recovery-key --help'), keep it offline, then save a new snapshot."},
	{"seal_fails", ofNode, (*Node).sealFails,
		"Do not restart it. 'trent operator nodes' has the cause; 'trent operator seal change' reseals the token."},
	{"backup_failing", ofRegion, (*Node).backupFailing,
		"Fix the cause that the backup's error names; the node then catches up by itself. Leave the target's files alone."},
	{"no_recent_backup", ofAllNodes, (*Node).noRecentBackup,
		"Give at least one node a backup block. If one has it, its log says why saving or uploading fails."},
	{"backup_not_shipped", ofAllNodes, (*Node).backupNotShipped,
		"Set target in a node's backup block to a bucket or a directory at another site, or else a command. If one is set, the node's log says why it fails."},
	{"backup_not_verified", ofRegion, (*Node).backupNotVerified,
		"Set target in a node's backup block, with credentials that may list and read it. Start shipping nodes that are down."},
	{"backup_not_versioned", ofNode, (*Node).backupNotVersioned,
		"Turn on the bucket's versioning, and allow the node s3:GetBucketVersioning. For a directory, keep snapshots of its file system."},
	{"dead_voter", ofRegion, (*Node).deadVoters,
		"Start the node again. If its machine is lost, run 'trent operator remove' and then join a new node."},
	{"too_few_voters", ofRegion, (*Node).tooFewVoters,
		"Add nodes until there are three: 'trent operator join-token create', then 'trent operator join' on each."},
	{"even_voters", ofRegion, (*Node).evenVoters,
		"Add a node: 'trent operator join-token create', then 'trent operator join' on the new one."},
	{"switchover_unfinished", ofRegion, (*Node).unfinishedSwitchover,
		"Repeat 'trent operator switchover', which says what it waits for, or switch back to the former site."},
	{"vital_site", ofRegion, (*Node).vitalSites,
		"Spread the voters over three sites, none with half of them. With two sites, rehearse 'trent operator recover quorum' on a standby node."},
	{"dead_standby", ofRegion, (*Node).deadStandbys,
		"Start the node again, or repair the line to its site. If its machine is lost, run 'trent operator remove' and then join a new node."},
	{"site_refused", ofNode, (*Node).siteRefused,
		"Correct site in its configuration and restart it. To move it between a voting and a standby site, replace it by a new node there."},
	{"no_storage_limit", ofRegion, (*Node).noStorageLimit,
		"Set both quotas with 'trent operator quotas set'. Nodes need three times the region's limit in memory, plus 512 MiB."},
	{"one_operator_admits", ofRegion, (*Node).oneOperatorAdmits,
		"Once all nodes run 0.4.0 or later, run 'trent operator confirmations require' again and have it confirmed."},
	{"pin_beside_token", ofNode, (*Node).pinBesideToken,
		"Seal the node with its TPM ('trent operator seal change'), or keep a copy of the PIN elsewhere and supply it from another file system."},
	{"plain_http", ofNode, (*Node).plainHTTP,
		"Remove plain_http from the listener, or set tls_terminated if TLS ends at a load balancer."},
	{"legacy_tls", ofNode, (*Node).legacyTLS,
		"Update the clients that need it. Then take tls_legacy out of the listener, and turn FIPS mode on again."},
	{"open_route", ofNode, (*Node).openRoutes,
		"Set accounts in the route block to those that may use it, on every node."},
	{"guardrail_omits_secrets", ofRegion, (*Node).guardrailsOpenToSecrets,
		"Add secrets:* beside the kms: actions, and put it again. 'trent access check --type Guardrail FILE' names the statement."},
	{"endpoint_omits_secrets", ofNode, (*Node).endpointsOpenToSecrets,
		"Add secrets:* beside the kms: actions; no restart is needed. 'trent access check --type EndpointPolicy FILE' names the statement."},
	{"certificate_expiring", ofNode, (*Node).expiringCertificates,
		"Replace a listener's certificate files; no restart is needed. For the region's KMIP certificate, run " +
			"'trent operator kmip-certificate replace'. Trent renews its others: the node's log says why it could not."},
	{"client_certificate_expiring", ofRegion, (*Node).expiringClientCertificates,
		"In the client's account, run 'trent kmip renew', install the new certificate, then run 'trent kmip retire'."},
	{"kmip_certificate_temporary", ofNode, (*Node).temporaryKMIPCertificates,
		"Upgrade all nodes to 0.4.0 or later; the region then makes a lasting one. If they are, the node's log says why it could not."},
	{"kmip_name_missing", ofNode, (*Node).missingKMIPNames,
		"Once all nodes have joined, run 'trent operator kmip-certificate replace'. Clients that pin the certificate must then trust the new one."},
	{"kmip_key_on_removed_node", ofNode, (*Node).kmipKeyOnRemovedNodes,
		"Run 'trent operator kmip-certificate replace'. Clients that pin the certificate must then trust the new one. " +
			"This risk does not cover the domain key: if such a node's HSM may be in the wrong hands, rotate that first."},
}

// listOf returns a finding about items, "" if there are none.
func listOf(what string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	slices.Sort(items)
	return what + ": " + strings.Join(items, ", ") + "."
}

// maxListed keeps a finding readable in a large region.
const maxListed = 10

// listOfFirst is listOf for what can be many.
func listOfFirst(what string, items []string) string {
	if len(items) > maxListed {
		slices.Sort(items)
		what, items = fmt.Sprintf("%s (%d of %d)", what, maxListed, len(items)), items[:maxListed]
	}
	return listOf(what, items)
}

func (n *Node) noRecoveryKey() string {
	for range n.cluster.State().RecoveryKeys() {
		return ""
	}
	return "No recovery key is registered: if the nodes' HSMs are lost, no snapshot can be decrypted."
}

func (n *Node) noRecentBackup() string {
	if b := n.cfg.Backup; b != nil && time.Since(time.Unix(n.saved.Load(), 0)) < 2*b.Interval {
		return ""
	}
	return "No node has saved a scheduled snapshot within twice its interval."
}

func (n *Node) backupNotShipped() string {
	behind := n.uploadFailure.Load() != nil || n.shipper != nil && n.shipper.Status().Unshipped > time.Minute
	if n.ships() && !behind {
		return ""
	}
	return "No node ships its backups off its machine."
}

func (n *Node) deadVoters() string { return listOf("Unreachable voters", n.peerRisks().dead) }

func (n *Node) tooFewVoters() string {
	if voters := n.cluster.Status().Voters; voters < 3 {
		return fmt.Sprintf("The region has %d of 3 voters: it stops when one node fails.", voters)
	}
	return ""
}

func (n *Node) evenVoters() string {
	if voters := n.cluster.Status().Voters; voters > 0 && voters%2 == 0 {
		return fmt.Sprintf("%d voters tolerate no more failures than %d.", voters, voters-1)
	}
	return ""
}

func (n *Node) oneOperatorAdmits() string {
	if st := n.cluster.State(); st.ConfirmationsRequired() && !st.AdmissionsConfirmed() {
		return "The two-person rule does not cover join tokens and federation: one named operator can get the domain key."
	}
	return ""
}

func (n *Node) pinBesideToken() string {
	if n.cfg.HSM.Kind != "embedded" || !sameFileSystem(n.hsmBlock().PINFile, n.cfg.DataDir) {
		return ""
	}
	return "The embedded HSM and its PIN file are on one file system: a copy of that disk opens every key."
}

func sameFileSystem(a, b string) bool {
	one, err1 := os.Stat(a)
	other, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && one.Sys().(*syscall.Stat_t).Dev == other.Sys().(*syscall.Stat_t).Dev
}

func (n *Node) plainHTTP() string {
	var names []string
	for _, l := range n.cfg.Listeners {
		if l.PlainHTTP && !l.TLSBefore && l.Serves != config.ServesOps {
			names = append(names, l.Name)
		}
	}
	return listOf("Listeners that carry plaintexts and data keys without TLS", names)
}

func (n *Node) openRoutes() string {
	var hosts []string
	for _, r := range n.cfg.Routes {
		if r.Accounts == nil {
			hosts = append(hosts, r.Host)
		}
	}
	return listOf("Routes that any account can use, locking out their owner", hosts)
}

func (n *Node) expiringCertificates() string {
	var all []string
	now := time.Now()
	n.certificates.each(func(listener string, c *certificate) {
		if trouble := c.trouble(now); trouble != "" {
			all = append(all, fmt.Sprintf("listener %s (%s)", listener, trouble))
		}
	})
	if n.wire != nil && n.wire.Credentials() != nil {
		if leaf := n.wire.Credentials().Leaf(); leaf.NotAfter.Sub(now) < leaf.NotAfter.Sub(leaf.NotBefore)/5 {
			all = append(all, "cluster port (valid until "+leaf.NotAfter.UTC().Format(time.RFC3339)+")")
		}
	}
	return listOf("Certificates that need attention", all)
}
