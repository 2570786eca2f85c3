package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/certfile"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/server/node"
)

// kmipClient is the name of the KMIP client of trent dev.
const kmipClient = "dev"

// openKMIP opens a KMIP listener on each node, none without --kmip, and enrols a client through api.
func (o *Options) openKMIP(ctx context.Context, out io.Writer, env clientenv.Env, api *node.Listener, nodes ...*node.Node) ([][]*node.Listener, error) {
	all := make([][]*node.Listener, len(nodes))
	if !o.KMIP {
		return all, nil
	}
	first, err := net.ResolveTCPAddr("tcp", o.KMIPListen)
	if err != nil {
		return nil, fmt.Errorf("--kmip-listen: %w", err)
	}
	for i, n := range nodes {
		at := *first
		if at.Port != 0 {
			at.Port += i
		}
		l, err := n.OpenListener(&config.Listener{Name: "kmip", Serves: config.ServesKMIP, Address: at.String(), Issued: true})
		if err != nil {
			return nil, fmt.Errorf("%w; choose another address with --kmip-listen", err)
		}
		all[i] = []*node.Listener{l}
	}
	_, host := endpointURL(all[0][0].Addr(), true)
	server := net.JoinHostPort(host, strconv.Itoa(all[0][0].Addr().(*net.TCPAddr).Port))
	dir := filepath.Join(nodes[0].Config().DataDir, "kmip")
	api.Start()
	identity, err := enrolClient(ctx, env, dir)
	if err != nil {
		return nil, fmt.Errorf("--kmip: %w", err)
	}
	authority, err := certfile.Parse([]byte(nodes[0].Authorities()), "")
	if err != nil {
		return nil, fmt.Errorf("--kmip: %w", err)
	}
	ca, _ := identity.CAFile(authority.Certificates, dir)
	if err := kmipenrol.WriteSettings(dir, server, ca); err != nil {
		return nil, fmt.Errorf("--kmip: %w", err)
	}
	_, _ = fmt.Fprintf(out, "KMIP is served on %s. The files of a client are in %s, and its keyring is %s.\n\n", server, dir, kmipenrol.Alias(kmipClient))
	return all, nil
}

// enrolClient enrols the client at the first start, and gives it a new certificate if its files are gone.
func enrolClient(ctx context.Context, env clientenv.Env, dir string) (*kmipenrol.Identity, error) {
	api, err := awsclient.At(env.Endpoint, env.Region, sigv4.Credentials{AccessKeyID: env.KeyID, SecretAccessKey: env.Secret}, env.CAFile)
	if err != nil {
		return nil, err
	}
	defer api.HTTP.CloseIdleConnections()
	api.HTTP.Transport.(*http.Transport).Proxy = nil
	certificate, key := filepath.Join(dir, kmipenrol.CertificateFile), filepath.Join(dir, kmipenrol.KeyFile)
	c, err := kmipenrol.Enrol(ctx, api, kmipClient, "")
	identity, unread := kmipenrol.ReadIdentity(certificate, key)
	switch {
	case errors.Is(err, kmipenrol.ErrEnrolled) && unread == nil:
		return identity, nil
	case errors.Is(err, kmipenrol.ErrEnrolled):
		_, err = c.MakeRoom(ctx)
	}
	if err == nil && unread != nil {
		_, _ = os.Remove(certificate), os.Remove(key) // MakeIdentity fails if they stay
		identity, err = kmipenrol.MakeIdentity(dir, kmipClient, kmipenrol.DefaultDays)
	}
	if err == nil {
		_, err = c.Pin(ctx, identity)
	}
	return identity, err
}
