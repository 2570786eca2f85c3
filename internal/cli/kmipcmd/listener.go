package kmipcmd

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/clientcert"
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
		p.authority, err = readCA(bundle)
		if err != nil {
			return exit.Usage(err)
		}
	}
	return nil
}

func readCA(file string) ([]*x509.Certificate, error) {
	f, err := certfile.Read(file, "")
	if err != nil {
		return nil, err
	}
	if f.Certificates == nil {
		return nil, fmt.Errorf("%s has no certificate", file)
	}
	return f.Certificates, nil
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

// warnOfName says if the client would refuse the listener under the address that it is given.
// A CA from a file suggests another listener than the one that the node has described.
func (p *pinning) warnOfName(out io.Writer) error {
	cert, _, unknown := clientcert.Parse([]byte(p.listener.ServerCertificate))
	host, _, _ := net.SplitHostPort(p.server)
	if unknown == nil && p.caFile == "" && cert.VerifyHostname(host) != nil {
		return terminal.Say(out, "\nThe certificate of this node's listener lacks the name %s, so the client may refuse it.\n"+
			"An operator adds names with 'trent operator kmip-certificate replace', or to the listener's own files.\n", host)
	}
	return nil
}
