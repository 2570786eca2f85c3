package node

import (
	"net/http"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/internal/operator"
)

// OperatorAPI returns the operator API as listeners serve it. It is a method of release 0.2.0.
func (n *Node) OperatorAPI() *api.OperatorAPI {
	return &api.OperatorAPI{Handler: n.adminHandler(), TrustRoot: n.cfg.Dev, Act: func(r *http.Request) *acts.Act {
		if o := operator.Find(r); o != nil {
			return acts.Of(o.Pattern)
		}
		return nil
	}}
}
