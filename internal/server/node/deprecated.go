package node

import (
	"net/http"

	"github.com/trentkms/trent/api"
	//lint:ignore SA1019 OperatorAPI.Act of release 0.2.0 has its type from there
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/internal/service/operator"
)

// OperatorAPI returns the operator API as listeners serve it. It is a method of release 0.2.0.
func (n *Node) OperatorAPI() *api.OperatorAPI {
	//lint:ignore SA1019 callers of this method may read the field
	return &api.OperatorAPI{Handler: n.adminHandler(), TrustRoot: n.cfg.Dev, Act: func(r *http.Request) *acts.Act {
		if o := operator.Find(r); o != nil {
			return acts.Of(o.Pattern)
		}
		return nil
	}}
}
