package node

import (
	"net/http"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/acts"
)

// adminMux routes the admin API.
type adminMux struct {
	*http.ServeMux
	node *Node
}

// handle serves an act.
func (m adminMux) handle(a *acts.Act, f http.HandlerFunc) {
	m.HandleFunc(a.Pattern, m.node.final(a, f))
}

// act returns the act that a request asks for, nil if there is none at its path.
func (m adminMux) act(r *http.Request) *acts.Act {
	_, pattern := m.Handler(r)
	return acts.Of(pattern)
}

// OperatorAPI returns the admin API as listeners serve it.
func (n *Node) OperatorAPI() *api.OperatorAPI {
	m := n.adminHandler()
	return &api.OperatorAPI{Handler: m, Act: m.act, TrustRoot: n.cfg.Dev}
}
