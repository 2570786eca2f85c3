package kmipcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/client/certfile"
	"github.com/trentkms/trent/internal/client/enrolapi"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/protocol/enrolment"
)

// findServer asks the node for its listener's address and CA, unless flags give them. An old node
// can renew certificates, but not tell that.
func (p *pinning) findServer(ctx context.Context) error {
	out, err := enrolapi.Call[enrolment.ListenerOutput](ctx, p.api, "GetClientListener", enrolment.ListenerInput{Protocol: enrolment.KMIP})
	switch {
	case errors.Is(err, enrolapi.ErrOldNode):
		at, err := url.Parse(p.api.Endpoint())
		if err != nil {
			return err
		}
		p.listener.Address = withPort(at.Hostname())
	case err != nil:
		return err
	default:
		p.listener = *out
	}
	p.server = cmp.Or(p.server, p.listener.Address)
	switch bundle := os.Getenv("AWS_CA_BUNDLE"); {
	case p.caFile != "":
	case p.listener.CA != "":
		told, err := certfile.Parse([]byte(p.listener.CA), "")
		if err != nil {
			return fmt.Errorf("the listener's CA: %w", err)
		}
		p.authority = told.Certificates
	case bundle != "":
		p.caFile = bundle
		if err := p.readCA(); err != nil {
			return exit.Usage(err)
		}
	}
	return nil
}

func (p *pinning) readCA() error {
	f, err := certfile.Read(p.caFile, "")
	if err != nil {
		return err
	}
	if f.Certificates == nil {
		return fmt.Errorf("%s has no certificate", p.caFile)
	}
	p.authority, p.caWarning = f.Certificates, f.Warning
	return nil
}

// writeSettings writes the CA file, and PyKMIP's settings beside a new key. For a client that has
// its own files, it writes only into a folder that was asked for. It returns what to say of the CA.
func (p *pinning) writeSettings(client *kmipenrol.Identity) (string, error) {
	const unwritten = "that of the listener's certificate"
	server := ""
	if p.written != nil && p.request == nil {
		server = p.server
	}
	if p.authority == nil {
		return unwritten, kmipenrol.WriteSettings(p.dir, server, nil)
	}
	if p.written == nil && !p.dirGiven {
		return cmp.Or(p.caFile, unwritten+"; --dir writes it"), nil
	}
	if err := os.MkdirAll(p.dir, 0o700); err != nil {
		return "", err
	}
	text, whole := client.CAFile(p.authority, p.dir)
	said := filepath.Join(p.dir, kmipenrol.AuthorityFile)
	if !whole {
		said += "; if the client verifies its own certificate with it, append the certificate of its issuer"
	}
	return said, kmipenrol.WriteSettings(p.dir, server, text)
}

// listenerWarning says if the client would refuse the node's listener. That is no error: the client
// may be meant for another listener, or for a proxy with its own certificate.
func (p *pinning) listenerWarning() string {
	chain, err := certfile.Parse([]byte(p.listener.ServerCertificate), "")
	if err != nil || chain.Certificates == nil { // the node is old, or has no listener
		return ""
	}
	cert := chain.Certificates[0]
	if p.caFile != "" && !kmipenrol.Verifies(p.authority, chain.Certificates) {
		return fmt.Sprintf("%s does not verify the certificate of this node's listener, which is from %q. The client will refuse "+
			"the server, unless it reaches another listener or a proxy. Otherwise give it the listener's CA.", p.caFile, cert.Issuer)
	}
	host, _, _ := net.SplitHostPort(p.server)
	if cert.VerifyHostname(host) != nil {
		return fmt.Sprintf("The certificate of this node's listener lacks the name %s, so the client may refuse it. "+
			"An operator adds names with 'trent operator kmip-certificate replace', or to the listener's own files.", host)
	}
	return ""
}

// warn prints the warnings that are not empty.
func warn(out io.Writer, warnings ...string) error {
	for _, text := range warnings {
		if text == "" {
			continue
		}
		if err := terminal.Say(out, "\nWARNING: %s\n", text); err != nil {
			return err
		}
	}
	return nil
}
