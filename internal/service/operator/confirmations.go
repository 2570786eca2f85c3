package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// The two-person rule.
var (
	ListConfirmations = row("GET /v1/confirmations", "ListConfirmations", Policy,
		effect.ReadsMetadata, "operator confirmations list",
		func(ctx context.Context, b *Backend, _ None) ([]region.WaitingAct, error) {
			return b.Service.WaitingActs(ctx)
		})
	RequireConfirmations = row("PUT /v1/confirmations", "RequireConfirmations", Named,
		effect.ChangesRights, "operator confirmations require",
		func(ctx context.Context, b *Backend, in ConfirmationRule) (None, error) {
			if b.Service.State().FeatureLevel() < fsm.LevelConfirmations {
				return None{}, errors.New("not all nodes support confirmations yet; upgrade them first")
			}
			return None{}, b.Service.RequireConfirmations(ctx, in.Required)
		}).irreversibleIf(always)
	ConfirmAct = row("POST /v1/confirmations/{id}", "ConfirmAct", Named,
		effect.Changes, "operator confirmations confirm", confirm)
	WithdrawAct = row("DELETE /v1/confirmations/{id}", "WithdrawAct", Named,
		effect.RevokesRights, "operator confirmations withdraw",
		func(ctx context.Context, b *Backend, in ByID) (None, error) {
			return None{}, b.Service.EndAct(ctx, in.ID, "WithdrawAct")
		})
)

// ConfirmationRule is the request of RequireConfirmations.
type ConfirmationRule struct {
	Required bool `json:"required"`
}

// ByID is a request about what has an id.
type ByID struct {
	ID string `json:"-" path:"id"`
}

// maxWaiting bounds the body of a request that waits for a second operator, in bytes.
const maxWaiting = 16 << 10

// confirmedKey marks the context of a request that a second operator has confirmed.
type confirmedKey struct{}

func confirmed(ctx context.Context) bool { return ctx.Value(confirmedKey{}) != nil }

// awaitSecondOperator returns nil if an irreversible request may proceed. Under the two-person rule
// it stores the request, and returns the refusal that says how to confirm it.
func (b *Backend) awaitSecondOperator(ctx context.Context, o *Operation, r *http.Request, body []byte) error {
	st, err := b.Service.View(ctx)
	if err != nil || !st.ConfirmationsRequired() {
		return err
	}
	if len(body) > maxWaiting {
		return fmt.Errorf("the request has %d bytes; at most %d can be held for a second operator", len(body), maxWaiting)
	}
	return b.Service.HoldAct(ctx, st, o.Action, r.Method, r.URL.RequestURI(), bytes.Clone(body))
}

// confirm performs a waiting request for the operator who made it, and gives its response to the one
// who confirms. A request that fails can be confirmed again.
func confirm(ctx context.Context, b *Backend, in ByID) (json.RawMessage, error) {
	waiting, err := b.Service.ConfirmAct(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	asFirst := context.WithValue(region.WithAsker(ctx, region.Asker{By: waiting.RequestedBy}), confirmedKey{}, true)
	r, err := http.NewRequestWithContext(asFirst, waiting.Method, waiting.Path, bytes.NewReader(waiting.Body))
	if err != nil {
		return nil, err
	}
	o := Find(r)
	if o == nil {
		return nil, errkind.NotFound.New("this node's version does not have %s; confirm at a node that has been upgraded", waiting.Action)
	}
	out, err := b.perform(o, r)
	if err != nil {
		return nil, err
	}
	if err := b.Service.EndAct(context.WithoutCancel(ctx), in.ID, "CompleteAct"); err != nil {
		b.Log.Error("an operation ran but is still listed as awaiting confirmation; withdraw it", "act", in.ID, "error", err)
	}
	return json.Marshal(out)
}
