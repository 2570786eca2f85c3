package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/xksproxy"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
)

// openExternalStores makes the client for the keys of external key stores.
func (n *Node) openExternalStores() (*xks.Client, error) {
	routes := make(map[string]*xks.Route, len(n.cfg.Routes))
	for i := range n.cfg.Routes {
		r, err := openRoute(&n.cfg.Routes[i])
		if err != nil {
			return nil, fmt.Errorf("route %q: %w", n.cfg.Routes[i].Host, err)
		}
		routes[n.cfg.Routes[i].Host] = r
	}
	region := n.cfg.Region
	m := newStoreMetrics(n.usage, func() *fsm.State {
		if n.cluster == nil {
			return nil
		}
		return n.cluster.State()
	})
	m.register(n.metrics)
	return xks.NewClient(xks.Config{
		Routes: routes, Observe: m.observe,
		Signer: func(id string, secret []byte) (xks.Signer, error) {
			return sigv4.NewSigner(sigv4.Credentials{AccessKeyID: id, SecretAccessKey: secret}, region, xks.Service)
		},
	}), nil
}

func openRoute(c *config.Route) (*xks.Route, error) {
	r := &xks.Route{Address: c.Address, Service: c.ServiceName, Owner: c.ServiceOwner, Accounts: c.Accounts}
	var err error
	if c.CAFile != "" {
		if r.Roots, err = certificatePool(c.CAFile); err != nil {
			return nil, err
		}
	}
	if c.CertFile != "" {
		cert, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, err
		}
		r.Certificate = &cert
	}
	return r, nil
}

// certificatePool reads the authorities in a PEM file.
func certificatePool(path string) (*x509.CertPool, error) {
	pem, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s contains no PEM certificate", path)
	}
	return pool, nil
}

// clientCertificates makes a listener refuse clients that have no certificate of the authorities for one of the names.
func clientCertificates(cfg *tls.Config, l *config.Listener) error {
	if l.ClientCAFile == "" {
		return nil
	}
	var err error
	if cfg.ClientCAs, err = certificatePool(l.ClientCAFile); err != nil {
		return fmt.Errorf("client_ca_file: %w", err)
	}
	cfg.ClientAuth = tls.RequireAndVerifyClientCert
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if slices.Contains(l.ClientNames, s.PeerCertificates[0].Subject.CommonName) {
			return nil
		}
		return errors.New("the client's certificate has none of the names that may connect")
	}
	return nil
}

// openProxy makes the server that serves keys to the external key stores of others.
func (n *Node) openProxy() *xksproxy.Server {
	m := xksproxy.NewMetrics()
	m.Register(n.metrics)
	return xksproxy.New(xksproxy.Config{
		Service: n.service, Audit: n.audit, Usage: n.usage, Logger: n.log, Metrics: m, Version: Version, Fleet: n.fleet,
		Limits: n.limits.Limits,
		Ready:  func() bool { return !n.draining.Load() && n.cluster.Healthy() == nil },
	})
}

// fleetWithin is how long the other nodes have to answer. Callers wait for 250 ms in all.
const fleetWithin = 100 * time.Millisecond

// fleet describes the HSMs of the region's nodes to external key stores. An HSM is considered as healthy as its node.
func (n *Node) fleet(ctx context.Context) (int, []xks.EKMDetails) {
	ctx, cancel := context.WithTimeout(ctx, fleetWithin)
	defer cancel()
	info := n.module.Info()
	model := fmt.Sprintf("%s %s %s", info.Manufacturer, info.Model, info.Firmware)
	here := n.cluster.Status().NodeID
	hsms := []xks.EKMDetails{{ID: here, Model: model, Status: xks.Active}} // this node has just proved that it works
	all := n.cluster.Members(ctx)
	for _, m := range all {
		if m.ID == here || len(hsms) == 10 {
			continue
		}
		e := xks.EKMDetails{ID: m.ID, Model: model, Status: xks.Active}
		if !m.Reachable {
			e.Status = xks.Unavailable
		}
		hsms = append(hsms, e)
	}
	return len(all), hsms
}

// withProxy serves the external key stores of others in addition to another API.
func (n *Node) withProxy(other http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if xksproxy.Serves(r) {
			n.proxy.ServeHTTP(w, r)
			return
		}
		other.ServeHTTP(w, r)
	})
}
