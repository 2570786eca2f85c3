package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cluster/notify"
)

// certificate is a listener's certificate. It is read again when its file changes, or issued again before it expires, so that certificates
// renew without a restart.
type certificate struct {
	cert, key string
	// issue makes a certificate that has no files.
	issue func(context.Context) (*tls.Certificate, error)
	// lasting is set for KMIP. It returns the certificate that the region keeps, DER, or nil while
	// there is none. issue returns that one then, which may lack some of the names in needs.
	lasting func() []byte
	needs   []string
	// choice is set with lasting.
	choice *kmipChoice

	mu      sync.Mutex
	loaded  *tls.Certificate
	changed time.Time
	looked  time.Time
	failure error // why the files could not be used, nil if they could
}

// certificateEvery is how often the files are checked.
const certificateEvery = 10 * time.Second

// get implements tls.Config.GetCertificate. If a renewed file cannot be read, the old certificate stays in use.
func (c *certificate) get(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if c.issue != nil {
		usual, err := c.issued(hello != nil)
		if err == nil && c.choice != nil && hello != nil && hello.Conn != nil {
			return c.choice.choose(hello, usual), nil
		}
		return usual, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loaded != nil && time.Since(c.looked) < certificateEvery {
		return c.loaded, nil
	}
	c.looked = time.Now()
	info, err := os.Stat(c.cert)
	if err == nil && c.loaded != nil && c.failure == nil && info.ModTime().Equal(c.changed) {
		return c.loaded, nil
	}
	pair, loadErr := tls.LoadX509KeyPair(c.cert, c.key)
	if c.failure = errors.Join(err, loadErr); c.failure != nil {
		if c.loaded != nil {
			return c.loaded, nil
		}
		return nil, fmt.Errorf("certificate: %w", c.failure)
	}
	c.loaded, c.changed = &pair, info.ModTime()
	return c.loaded, nil
}

// issueTimeout bounds the issuing of a certificate.
const issueTimeout = 10 * time.Second

// issued is get for a certificate without files.
func (c *certificate) issued(handshake bool) (*tls.Certificate, error) {
	c.mu.Lock()
	have, failed := c.loaded, c.failure != nil
	c.mu.Unlock()
	if have != nil && !c.outdated(have.Leaf, handshake, failed) {
		return have, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), issueTimeout)
	defer cancel()
	made, err := c.issue(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure = err; err == nil {
		c.loaded = made
	}
	if c.loaded == nil {
		return nil, fmt.Errorf("certificate from the region's CA: %w", err)
	}
	return c.loaded, nil
}

// outdated reports whether to call issue. No handshake waits for a renewal. One does wait for the
// region's new certificate, so that all nodes change together, unless that has failed already.
func (c *certificate) outdated(leaf *x509.Certificate, handshake, failed bool) bool {
	if kept := c.kept(); kept != nil {
		return !bytes.Equal(kept, leaf.Raw) && (!handshake || !failed)
	}
	return !handshake && renewalDue(leaf, time.Now())
}

// kept returns the certificate that the region keeps for the listener, nil if it keeps none.
func (c *certificate) kept() []byte {
	if c.lasting == nil {
		return nil
	}
	return c.lasting()
}

// leaf returns the certificate that the next handshake shows, unless its key cannot be opened.
func (c *certificate) leaf() *x509.Certificate {
	c.mu.Lock()
	leaf := c.loaded.Leaf
	c.mu.Unlock()
	if kept := c.kept(); kept != nil && !bytes.Equal(kept, leaf.Raw) {
		if next, err := x509.ParseCertificate(kept); err == nil {
			return next
		}
	}
	return leaf
}

// issuers returns the certificates that are sent after the leaf, in DER.
func (c *certificate) issuers() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loaded.Certificate[1:]
}

// missingNames returns the listener's names that the region's certificate lacks.
func (c *certificate) missingNames() []string {
	if c.kept() == nil {
		return nil
	}
	return namesMissingIn(c.leaf(), c.needs)
}

// renewalDue is true after a third of a certificate's life. It is also true of one that was issued
// while the clock was ahead.
func renewalDue(leaf *x509.Certificate, now time.Time) bool {
	age := now.Sub(leaf.NotBefore)
	return age < 0 || age >= leaf.NotAfter.Sub(leaf.NotBefore)/3
}

// readAgain makes the next check read the files.
func (c *certificate) readAgain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.looked = time.Time{}
}

// expires returns when the certificate in use expires.
func (c *certificate) expires() time.Time { return c.leaf().NotAfter }

// lastingNotice is how long before its end the region's KMIP certificate needs attention.
const lastingNotice = 180 * 24 * time.Hour

// trouble returns the operator's warning about the certificate, "" if all is well. Certificates are usually renewed with a third of their
// life left, so with a fifth left something is wrong.
func (c *certificate) trouble(now time.Time) string {
	leaf, lasts := c.leaf(), c.kept() != nil
	c.mu.Lock()
	defer c.mu.Unlock()
	left, life := leaf.NotAfter.Sub(now), leaf.NotAfter.Sub(leaf.NotBefore)
	switch until := leaf.NotAfter.UTC().Format(time.RFC3339); {
	case left <= 0:
		return "it expired on " + until + ": clients refuse it"
	case now.Before(leaf.NotBefore):
		return "it is valid only from " + leaf.NotBefore.UTC().Format(time.RFC3339) + ": clients refuse it. Check the clocks"
	case c.failure != nil && lasts:
		return fmt.Sprintf("the region's new one could not be loaded; the old one stays in use: %v", c.failure)
	case c.failure != nil && c.issue != nil:
		return fmt.Sprintf("it could not be renewed; the old one stays in use until %s: %v", until, c.failure)
	case c.failure != nil:
		return fmt.Sprintf("the files changed and cannot be used; the old certificate stays in use until %s: %v", until, c.failure)
	case lasts && left < lastingNotice:
		return "it expires on " + until + ", and only an operator replaces it"
	case !lasts && left < life/5:
		return "it expires on " + until + " and was not renewed"
	}
	return ""
}

// certificates are those of a node's listeners, by listener name.
type certificates struct {
	mu  sync.Mutex
	all map[string]*certificate
}

func (a *certificates) add(listener string, c *certificate) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all == nil {
		a.all = make(map[string]*certificate)
	}
	a.all[listener] = c
}

// each calls f for every certificate.
func (a *certificates) each(f func(listener string, c *certificate)) {
	a.mu.Lock()
	all := maps.Clone(a.all)
	a.mu.Unlock()
	for name, c := range all {
		f(name, c)
	}
}

// lastingUntil returns when the region's KMIP certificate expires, the zero time if no listener
// shows it.
func (a *certificates) lastingUntil() (until time.Time) {
	a.each(func(_ string, c *certificate) {
		if c.kept() != nil {
			until = c.expires().UTC()
		}
	})
	return until
}

// follow checks the certificates until ctx ends. It logs each problem once.
func (a *certificates) follow(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(certificateEvery)
	defer tick.Stop()
	said := make(map[string]string)
	for {
		a.each(func(listener string, c *certificate) {
			_, _ = c.get(nil) // trouble reports what is wrong with a renewed file
			last, trouble := said[listener], c.trouble(time.Now())
			if missing := c.missingNames(); trouble == "" && len(missing) > 0 {
				trouble = "it lacks the names " + strings.Join(missing, ", ") + ": see 'trent operator kmip-certificate replace --help'"
			}
			if notify.Changed(&last, trouble) && trouble != "" {
				log.Warn("the certificate of a listener needs attention", "listener", listener, "file", c.cert, "trouble", trouble)
			}
			said[listener] = last
		})
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// The metrics of certificates. The region's KMIP certificate has its own too, for an earlier alert.
var (
	certificateExpiry = prometheus.NewDesc("trent_certificate_expiry_timestamp_seconds",
		"Unix time at which a listener's certificate expires.", []string{"listener"}, nil)
	kmipCertificateExpiry = prometheus.NewDesc("trent_kmip_certificate_expiry_timestamp_seconds",
		"Unix time at which the region's KMIP certificate expires.", nil, nil)
)

// Describe implements prometheus.Collector.
func (a *certificates) Describe(to chan<- *prometheus.Desc) {
	to <- certificateExpiry
	to <- kmipCertificateExpiry
}

// Collect implements prometheus.Collector.
func (a *certificates) Collect(to chan<- prometheus.Metric) {
	a.each(func(listener string, c *certificate) {
		to <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(c.expires().Unix()), listener)
	})
	if until := a.lastingUntil(); !until.IsZero() {
		to <- prometheus.MustNewConstMetric(kmipCertificateExpiry, prometheus.GaugeValue, float64(until.Unix()))
	}
}

// ReadCertificatesAt makes each SIGHUP read the certificates again while the node runs. Endpoint policies are checked every second anyway.
func (n *Node) ReadCertificatesAt(hangups <-chan os.Signal) {
	for {
		select {
		case <-hangups:
			n.certificates.each(func(_ string, c *certificate) { c.readAgain() })
			n.log.Info("SIGHUP: certificates are read again; changes of the configuration file need a restart")
		case <-n.life.Done():
			return
		}
	}
}
