package api

import (
	"net/http"

	//lint:ignore SA1019 OperatorAPI.Act of release 0.2.0 has its type from there
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/operator"
)

// find returns the operation that a request is for, or nil. It honours the deprecated field Act.
func (o *OperatorAPI) find(r *http.Request) *operator.Operation {
	if o.Act == nil {
		return operator.Find(r)
	}
	a := o.Act(r)
	if a == nil {
		return nil
	}
	return &operator.Operation{
		Pattern: a.Pattern, Action: a.Action, Level: operator.Level(a.Reach),
		Effects: effect.OfAction(operator.ActionPrefix + a.Action),
		Escalates: func(path string, body []byte, st *fsm.State) bool {
			return a.Beyond(&acts.Request{Path: path, Body: body, State: st})
		},
	}
}
