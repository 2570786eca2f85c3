package dev

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/server/node"
)

// handler is all that a node serves on the address of its API.
func (o *Options) handler(n *node.Node) http.Handler {
	if o.Vault {
		return n.WithVault(n.DevHandler(o.door))
	}
	return n.DevHandler(o.door)
}

// enrolVault adds a token to env. The region keeps only its hash, so a file keeps it for the next start.
func (o *Options) enrolVault(ctx context.Context, env *clientenv.Env, api *node.Listener, n *node.Node) error {
	if !o.Vault {
		return nil
	}
	path := filepath.Join(n.Config().DataDir, "vault-token")
	kept, _ := os.ReadFile(path) //nolint:gosec // without it there is a new token
	kept = bytes.TrimSpace(kept)
	digest := sha256.Sum256(kept)
	if user, _ := n.Service().State().CredentialHolder(fsm.CredentialToken, digest[:]); user != nil {
		env.VaultToken = string(kept)
		return nil
	}
	api.Start()
	c, err := awsclient.At(env.Endpoint, env.Region, sigv4.Credentials{AccessKeyID: env.KeyID, SecretAccessKey: env.Secret}, env.CAFile)
	if err != nil {
		return fmt.Errorf("--vault: %w", err)
	}
	defer c.HTTP.CloseIdleConnections()
	c.HTTP.Transport.(*http.Transport).Proxy = nil
	client := vaultenrol.Client{User: "vault-dev", Mounts: []string{"secret"}, Keys: []string{"*", "*/*"}, Write: true}
	token, err := client.Enrol(ctx, c)
	if err != nil {
		return fmt.Errorf("--vault: %w", err)
	}
	env.VaultToken = token.Secret
	return durable.WriteFile(path, []byte(token.Secret+"\n"))
}
