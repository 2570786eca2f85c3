package node

import (
	"net/http"
	"strings"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/internal/protocol/vault"
)

// vault serves Vault's API on one listener.
func (n *Node) vault(via *api.Endpoint) http.Handler {
	return &vault.Server{API: n.server, Service: n.Service(), Endpoint: via, Version: Version, Ready: func(r *http.Request) bool {
		reasons, _ := n.unready(r)
		return len(reasons) == 0
	}}
}

// WithVault serves Vault's API in addition to others, since a dev node has one listener.
func (n *Node) WithVault(other http.Handler) http.Handler {
	n.vaultOnAPI.Store(true)
	own := n.vault(&api.Endpoint{})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, vault.Prefix) {
			own.ServeHTTP(w, r)
			return
		}
		other.ServeHTTP(w, r)
	})
}
