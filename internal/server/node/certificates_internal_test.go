package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

func TestCertificateFromTheFutureIsRenewed(t *testing.T) {
	from := func(start time.Time) *tls.Certificate {
		return &tls.Certificate{Leaf: &x509.Certificate{NotBefore: start, NotAfter: start.Add(30 * 24 * time.Hour)}}
	}
	good := from(time.Now().Add(-time.Hour))
	c := &certificate{loaded: from(time.Now().Add(24 * time.Hour))}
	c.issue = func(context.Context) (*tls.Certificate, error) { return good, nil }
	if got := c.trouble(time.Now()); !strings.Contains(got, "valid only from") {
		t.Errorf("trouble = %q, want it to say that the certificate is not valid yet", got)
	}
	if got, err := c.issued(false); got != good {
		t.Errorf("issued keeps the certificate from %v (%v), want a new one", got.Leaf.NotBefore, err)
	}
}
