package node

// Appliances pin the server's certificate, so the KMIP listeners of all nodes show one that the
// region keeps. The first node with such a listener makes it, and only an operator replaces it.

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

const (
	// methodKMIPNames is the call by which a node says under which names it serves KMIP.
	methodKMIPNames = "kmip-names"
	// kmipKeyBits is the size that every appliance takes.
	kmipKeyBits = 2048
	// maxKMIPNameBytes keeps a certificate within what the state stores.
	maxKMIPNameBytes   = 6 << 10
	maxKMIPNameChanges = 100
)

// kmipCertificate returns the certificate of a KMIP listener that has no files. Until the region
// has one, which takes all nodes to be upgraded, the listener has its own like any other.
func (n *Node) kmipCertificate(l *config.Listener) *certificate {
	names := clientNames(n.cfg, l)
	n.makeKMIPCertificate(names)
	choice := &kmipChoice{members: n.members, names: names}
	choice.own.issue = func(ctx context.Context) (*tls.Certificate, error) { return n.members.ListenerCertificate(ctx, names) }
	return &certificate{
		needs: configuredNames(n.cfg, l), choice: choice,
		lasting: func() []byte {
			if row := n.cluster.State().KMIPCertificate(); row != nil {
				return row.Cert
			}
			return nil
		},
		issue: func(ctx context.Context) (*tls.Certificate, error) {
			if n.cluster.State().KMIPCertificate() != nil {
				return choice.load(ctx)
			}
			return choice.own.issue(ctx)
		},
	}
}

// makeKMIPCertificate makes the region's certificate if there is none. If that is not possible now,
// it goes on trying in the background.
func (n *Node) makeKMIPCertificate(own []string) {
	key, said := sync.OnceValues(newKMIPKey), ""
	try := func() (exists bool) {
		if n.cluster.State().KMIPCertificate() != nil {
			return true
		}
		if n.cluster.FeatureLevel() < fsm.LevelKMIPCertificate {
			return false
		}
		err := n.firstKMIPCertificate(key, own)
		if err != nil && n.life.Err() == nil && notify.Changed(&said, err.Error()) {
			n.log.Warn("the region's KMIP certificate could not be made yet; this node shows a temporary one", "error", err)
		}
		return err == nil
	}
	if try() {
		return
	}
	go func() {
		for n.life.Err() == nil && !try() {
			pauseFor(n.life, time.Second)
		}
	}()
}

func (n *Node) firstKMIPCertificate(newKey func() (*rsa.PrivateKey, error), own []string) error {
	key, err := newKey()
	if err != nil {
		return err
	}
	others, _ := n.allKMIPNames(n.life) // a risk shows what a silent node misses
	ctx, cancel := context.WithTimeout(n.life, issueTimeout)
	defer cancel()
	if err := n.members.PutKMIPCertificate(ctx, nil, key, uniqueNames(own, others)); err != nil && !region.Outdated(err) {
		return err
	}
	_, err = n.service.View(ctx) // so that this node's state has it, whichever node came first
	return err
}

func newKMIPKey() (*rsa.PrivateKey, error) {
	if generateRSA != nil {
		return generateRSA(kmipKeyBits)
	}
	return rsa.GenerateKey(rand.Reader, kmipKeyBits)
}

func showsKMIPCertificate(l *config.Listener) bool { return l.Serves == config.ServesKMIP && l.Issued }

// serveKMIPNames answers from the configuration too, since a node that is starting has no open
// listener yet.
func (n *Node) serveKMIPNames() {
	n.members.ServeAtNode(methodKMIPNames, func(context.Context, string, []byte) ([]byte, error) {
		listeners := slices.Clone(n.cfg.Listeners)
		for _, l := range n.addresses.Range {
			listeners = append(listeners, l.(*openAddress).Listener)
		}
		var names []string
		for _, l := range listeners {
			if showsKMIPCertificate(&l) {
				names = uniqueNames(names, clientNames(n.cfg, &l))
			}
		}
		return json.Marshal(names)
	})
}

// allKMIPNames returns the names of all nodes' KMIP listeners. A node that is silent or has none
// may get one soon, so the host of its cluster address stands in.
func (n *Node) allKMIPNames(ctx context.Context) (names, unasked []string) {
	asked := toAll(n, struct{}{})
	answers, silent := askNodes[[]string](ctx, n, factsTimeout, methodKMIPNames, asked)
	for _, id := range slices.Sorted(maps.Keys(asked)) {
		names = append(names, answers[id]...)
		if row := n.cluster.State().Node(id); row != nil && len(answers[id]) == 0 {
			host, _, _ := net.SplitHostPort(row.Address)
			names = append(names, host)
		}
	}
	return slices.DeleteFunc(names, notAName), slices.Sorted(maps.Keys(silent))
}

func notAName(name string) bool { return net.ParseIP(name) == nil && !config.HostName(name) }

// unreachable recognizes what no client can connect to: an address of no single host, or a mistyped
// address, which has the form of a DNS name.
func unreachable(name string) bool {
	if ip := net.ParseIP(name); ip != nil {
		return ip.IsUnspecified() || ip.IsMulticast() || ip.Equal(net.IPv4bcast)
	}
	return strings.Trim(name, "0123456789.*") == ""
}

// uniqueNames joins lists, and keeps the first of the names that mean the same.
func uniqueNames(lists ...[]string) (names []string) {
	seen := make(map[string]bool)
	for _, name := range slices.Concat(lists...) {
		name = canonicalName(name)
		if !seen[name] {
			names, seen[name] = append(names, name), true
		}
	}
	return names
}

func canonicalName(name string) string {
	if ip := net.ParseIP(name); ip != nil {
		return ip.String()
	}
	return strings.ToLower(name)
}

// namesOf returns the names of a certificate, the subject first.
func namesOf(leaf *x509.Certificate) []string {
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	if subject := leaf.Subject.CommonName; slices.Contains(names, subject) {
		return uniqueNames([]string{subject}, names)
	}
	return names
}

// storedKMIPCertificate returns the region's certificate as it is now.
func (n *Node) storedKMIPCertificate(ctx context.Context) (*fsm.KMIPCertificate, *x509.Certificate, error) {
	st, err := n.service.View(ctx)
	if err != nil {
		return nil, nil, err
	}
	row := st.KMIPCertificate()
	if row == nil {
		return nil, nil, errkind.NotFound.New("the region has no KMIP certificate: it is made once all nodes run 0.4.0 or later, " +
			"and one has a KMIP listener without tls_cert_file")
	}
	leaf, err := x509.ParseCertificate(row.Cert)
	return row, leaf, err
}

// KMIPCertificate describes the region's certificate.
func (n backend) KMIPCertificate(ctx context.Context) (*operator.KMIPCertificate, error) {
	_, leaf, err := n.storedKMIPCertificate(ctx)
	if err != nil {
		return nil, err
	}
	return &operator.KMIPCertificate{
		Names: namesOf(leaf), Fingerprint: clientcert.Fingerprint(leaf.Raw), Expires: leaf.NotAfter.UTC(),
		Certificate: encodePEM([][]byte{leaf.Raw}), CA: n.Authorities(),
	}, nil
}

// ReplaceKMIPCertificate drops no name unless it is told to: a client may use any of them.
func (n backend) ReplaceKMIPCertificate(ctx context.Context, in operator.KMIPCertificateRequest) (*operator.KMIPCertificate, error) {
	if len(in.Add)+len(in.Drop) > maxKMIPNameChanges {
		return nil, errkind.Invalid.New("at most %d names can be added or dropped at once", maxKMIPNameChanges)
	}
	if i := slices.IndexFunc(in.Add, notAName); i >= 0 {
		return nil, errkind.Invalid.New("%.80q is neither a DNS name like kmip.example.internal nor an IP address", in.Add[i])
	}
	if i := slices.IndexFunc(in.Add, unreachable); i >= 0 {
		return nil, errkind.Invalid.New("%.80q is not an IP address that a client can connect to", in.Add[i])
	}
	old, leaf, err := n.storedKMIPCertificate(ctx)
	if err != nil {
		return nil, err
	}
	needed, unasked := n.allKMIPNames(ctx)
	names := uniqueNames(namesOf(leaf), in.Add, needed)
	for _, name := range uniqueNames(in.Drop) {
		if name == "localhost" {
			return nil, errkind.Invalid.New("localhost cannot be dropped: by that name nodes know that the certificate is no node's")
		}
		i := slices.Index(names, name)
		if i < 0 {
			return nil, errkind.Invalid.New("%.80q is not among the names of the certificate", name)
		}
		names = slices.Delete(names, i, i+1)
	}
	if size := len(strings.Join(names, "....")); size > maxKMIPNameBytes { // with the framing of each
		return nil, errkind.Invalid.New("the names take %d bytes, and %d are allowed: drop some", size, maxKMIPNameBytes)
	}
	warning := domainKeyWarning(n.cluster.State(), old)
	if in.DryRun {
		return &operator.KMIPCertificate{Names: names, Unasked: unasked, Warning: warning}, nil
	}
	key, err := newKMIPKey()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()
	err = n.members.PutKMIPCertificate(ctx, old, key, names)
	if region.Outdated(err) {
		return nil, errkind.Conflict.New("somebody else has just replaced the certificate: see 'trent operator kmip-certificate show'")
	}
	if err != nil {
		return nil, fmt.Errorf("%w; 'trent operator kmip-certificate show' says whether the certificate has changed", err)
	}
	made, err := n.KMIPCertificate(ctx)
	if err != nil {
		return nil, fmt.Errorf("the certificate is replaced, but cannot be shown: %w", err)
	}
	made.Unasked, made.Warning = unasked, warning
	return made, nil
}

func (n *Node) temporaryKMIPCertificates() string {
	var listeners []string
	n.certificates.each(func(listener string, c *certificate) {
		if c.lasting != nil && c.lasting() == nil {
			listeners = append(listeners, listener)
		}
	})
	return listOf("KMIP listeners whose certificate is temporary, so that clients must not pin it", listeners)
}

func (n *Node) missingKMIPNames() string {
	var names []string
	n.certificates.each(func(_ string, c *certificate) { names = append(names, c.missingNames()...) })
	return listOf("Names of this node that the KMIP certificate lacks, so that clients are shown another one under them", uniqueNames(names))
}

func (n *Node) kmipKeyOnRemovedNodes() string {
	st := n.cluster.State()
	row := st.KMIPCertificate()
	if row == nil || n.certificates.lastingUntil().IsZero() {
		return ""
	}
	return listOfFirst("Nodes that had the KMIP certificate's key and have left the region", removedSince(st, row))
}

func removedSince(st *fsm.State, row *fsm.KMIPCertificate) (removed []string) {
	for r := range st.RemovedNodes() {
		if r.Index > row.Index {
			removed = append(removed, r.ID)
		}
	}
	return removed
}

// domainKeyWarning says what a replacement of old does not cure. The operator has to compare the
// times, since the state has none for a removal and no index for a rotation.
func domainKeyWarning(st *fsm.State, old *fsm.KMIPCertificate) string {
	nodes := listOfFirst("Nodes have left the region with the domain key of their time", removedSince(st, old))
	if nodes == "" {
		return ""
	}
	made := time.UnixMilli(st.ActiveDomainKey().CreatedAt).UTC().Format(time.RFC3339)
	return nodes + " The present domain key, which seals the certificate's new key, was made at " + made + ". " +
		"If a node left after that, its HSM can read the new key from a later snapshot, like all of the region's keys. " +
		"Unless that HSM is safe or gone, run 'trent operator rotate-domain-key', and replace the certificate after that."
}
