package node

import (
	"crypto/tls"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/protocol/kmip"
)

// openKMIP opens a listener with the places, certificate and PROXY protocol of any other, but for KMIP.
func (n *Node) openKMIP(l *config.Listener) (*Listener, error) {
	opened, err := n.OpenAddress(*l, nil)
	if err != nil {
		return nil, err
	}
	cfg := kmip.Config{
		Service: n.service, Pipeline: n.server.Pipeline(), Authn: n.server.Authenticator(), Charge: n.server.Charge,
		Logger: n.log.With("listener", l.Name), Certificate: opened.certs.get,
		Draining: func() bool { return n.draining.Load() || n.leaving.Load() > 0 },
	}
	if l.MinVersion == "1.3" {
		cfg.MinVersion = tls.VersionTLS13
	}
	opened.server = kmip.NewServer(cfg)
	return opened, nil
}

// Authorities returns in PEM what clients trust of listeners whose certificates the region issues.
func (n *Node) Authorities() string { return encodePEM(n.members.Authorities()) }
