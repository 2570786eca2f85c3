package node

import (
	"crypto/fips140"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/protocol/kmip"
)

// openKMIP opens a listener with the places, certificate and PROXY protocol of any other, but for KMIP.
func (n *Node) openKMIP(l *config.Listener) (*Listener, error) {
	if err := CheckLegacyTLS(l); err != nil {
		return nil, fmt.Errorf("listener %q: %w", l.Name, err)
	}
	opened, err := n.OpenAddress(*l, nil)
	if err != nil {
		return nil, err
	}
	cfg := kmip.Config{
		Service: n.service, Pipeline: n.server.Pipeline(), Authn: n.server.Authenticator(), Charge: n.server.Charge,
		Logger: n.log.With("listener", l.Name), Certificate: opened.certs.get,
		Legacy: l.LegacyTLS, Draining: opened.gate.left, Refusing: opened.gate.troubled,
	}
	if l.MinVersion == "1.3" {
		cfg.MinVersion = tls.VersionTLS13
	}
	opened.server = kmipServer{kmip.NewServer(cfg), opened.gate}
	go opened.gate.follow(n.life, n.cannotServe)
	return opened, nil
}

// kmipServer serves as usual during a drain's delay. KMIP cannot announce the end of a connection,
// so ending one after each answer would fail every client that has two requests.
type kmipServer struct {
	*kmip.Server
	gate *gate
}

// SetKeepAlivesEnabled also refuses new connections while they are off.
func (s kmipServer) SetKeepAlivesEnabled(on bool) {
	s.gate.update(func() { s.gate.leaving = !on })
	s.Server.SetKeepAlivesEnabled(on)
}

// CheckLegacyTLS refuses tls_legacy in FIPS mode, which forbids what it is for. Reading a
// configuration does not check this, since most commands read it outside the node's environment.
func CheckLegacyTLS(l *config.Listener) error {
	if l.LegacyTLS && fips140.Enabled() {
		return errors.New("tls_legacy is ruled out by FIPS mode. To turn the mode off for the whole node, run it, " +
			"and 'trent operator check', with GODEBUG=fips140=off in the environment (systemd: Environment=GODEBUG=fips140=off)")
	}
	return nil
}

func (n *Node) legacyTLS() string {
	var names []string
	for i := range n.cfg.Listeners {
		if l := &n.cfg.Listeners[i]; l.LegacyTLS {
			names = append(names, l.Name)
		}
	}
	return listOf("Listeners that send keys over TLS without forward secrecy or Extended Master Secret", names)
}

// Authorities returns in PEM what clients trust of listeners whose certificates the region issues.
func (n *Node) Authorities() string { return encodePEM(n.members.Authorities()) }
