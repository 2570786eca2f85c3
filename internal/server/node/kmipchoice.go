package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/region/membership"
)

// kmipChoice has the certificates of a KMIP listener. Clients get the region's, unless they could
// not accept it.
type kmipChoice struct {
	members *membership.Members
	names   []string // the listener's
	// own is the node's ECDSA certificate. It is issued when a client first needs it.
	own certificate
	// extended is the region's certificate with the names that it lacks, nil if it lacks none.
	extended atomic.Pointer[tls.Certificate]
	loading  sync.Mutex // so that extended never goes back to a replaced key
}

// load returns the region's certificate, and extends it.
func (k *kmipChoice) load(ctx context.Context) (*tls.Certificate, error) {
	k.loading.Lock()
	defer k.loading.Unlock()
	lasting, err := k.members.KMIPCertificate(ctx)
	if err != nil {
		return nil, err
	}
	var extended *tls.Certificate
	if missing := namesMissingIn(lasting.Leaf, uniqueNames(k.names)); len(missing) > 0 {
		extended, err = k.members.ExtendKMIPCertificate(ctx, lasting, missing)
		if err != nil {
			return nil, err
		}
	}
	k.extended.Store(extended)
	return lasting, nil
}

// choose returns what to show a client in place of usual, which is most often usual itself.
func (k *kmipChoice) choose(hello *tls.ClientHelloInfo, usual *tls.Certificate) *tls.Certificate {
	if usual.Leaf.PublicKeyAlgorithm != x509.RSA { // the region has none yet
		return usual
	}
	if !supportsKey(hello, usual) {
		if own, err := k.own.issued(false); err == nil && supportsKey(hello, own) {
			return own
		}
	}
	if extended := k.extended.Load(); extended != nil {
		name := askedName(hello)
		if usual.Leaf.VerifyHostname(name) != nil && extended.Leaf.VerifyHostname(name) == nil {
			return extended
		}
	}
	return usual
}

// supportsKey is SupportsCertificate without the check of the name.
func supportsKey(hello *tls.ClientHelloInfo, c *tls.Certificate) bool {
	nameless := *hello
	nameless.ServerName = ""
	return nameless.SupportsCertificate(c) == nil
}

// askedName returns the name under which a client has reached the node, "" if that is unknown. TLS
// carries no IP address, so the connection's stands in, unless a load balancer has made it.
func askedName(hello *tls.ClientHelloInfo) string {
	if hello.ServerName != "" {
		return hello.ServerName
	}
	socket := hello.Conn
	for {
		wrapper, ok := socket.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		socket = wrapper.NetConn()
	}
	if socket.RemoteAddr().String() != hello.Conn.RemoteAddr().String() { // the PROXY protocol
		return ""
	}
	host, _, _ := net.SplitHostPort(socket.LocalAddr().String())
	return host
}

func namesMissingIn(leaf *x509.Certificate, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return leaf.VerifyHostname(name) == nil })
}
