package operator

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"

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
	// It performs the request that waits, and so has the effects of all that can wait.
	ConfirmAct = row("POST /v1/confirmations/{id}", "ConfirmAct", Named,
		effect.Exports|effect.ReturnsCredential|effect.ChangesRights|effect.Destroys|effect.Rescues|
			effect.AddsMaterial|effect.Changes,
		"operator confirmations confirm", confirm).takingLong()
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

// awaitSecondOperator returns nil if a request may proceed. One that falls under the two-person
// rule is stored, and gets the refusal that says how to confirm it. The admin socket admits by
// itself: whoever has it holds the domain key already, and pods get their tokens through it.
func (b *Backend) awaitSecondOperator(ctx context.Context, o *Operation, r *http.Request, body []byte, in any) error {
	irreversible := o.Irreversible != nil && o.Irreversible(body)
	admits := o.Admits && !overSocket(ctx) && !o.dryRun(r, body)
	if confirmed(ctx) || !irreversible && !admits {
		return nil
	}
	if request, ok := in.(interface{ check() error }); ok { // nobody is asked to confirm a mistake
		if err := request.check(); err != nil {
			return err
		}
	}
	st, err := b.Service.View(ctx)
	if err != nil || !st.ConfirmationsRequired() || !irreversible && !st.AdmissionsConfirmed() {
		return err
	}
	if o.token != nil {
		return b.awaitByDigest(ctx, st, o, r, o.token(in))
	}
	if len(body) > maxWaiting {
		return fmt.Errorf("the request has %d bytes; at most %d can be held for a second operator", len(body), maxWaiting)
	}
	return b.Service.HoldAct(ctx, st, o.Action, r.Method, r.URL.RequestURI(), bytes.Clone(body))
}

// awaitByDigest is for a request with a token, which neither the state nor the audit log may hold.
// Its digest waits in its place. Once that is confirmed, the same caller can send the request
// again, once.
func (b *Backend) awaitByDigest(ctx context.Context, st *fsm.State, o *Operation, r *http.Request, token string) error {
	digest := fmt.Sprintf(`{"tokenSha256":"%x"}`, sha256.Sum256([]byte(token)))
	waiting, err := b.Service.WaitingActs(ctx)
	if err != nil {
		return err
	}
	for _, a := range waiting {
		if a.ConfirmedBy != "" && a.Action == o.Action && a.Request == digest && a.RequestedBy == region.AskerOf(ctx).By {
			return b.Service.EndAct(ctx, a.ID, "CompleteAct")
		}
	}
	err = b.Service.HoldAct(ctx, st, o.Action, r.Method, r.URL.RequestURI(), []byte(digest))
	if errors.Is(err, region.ErrWaits) {
		return fmt.Errorf("the token is not stored, so repeat this command after the confirmation: %w", err)
	}
	return err
}

// confirm performs a waiting request for the operator who made it, and gives its response to the one
// who confirms. A request that fails can be confirmed again.
func confirm(ctx context.Context, b *Backend, in ByID) (json.RawMessage, error) {
	waiting, err := b.Service.ConfirmAct(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	first := region.Asker{By: waiting.RequestedBy, RequestID: region.AskerOf(ctx).RequestID}
	asFirst := context.WithValue(region.WithAsker(ctx, first), confirmedKey{}, true)
	r, err := http.NewRequestWithContext(asFirst, waiting.Method, waiting.Path, bytes.NewReader(waiting.Body))
	if err != nil {
		return nil, err
	}
	o := Find(r)
	if o == nil {
		return nil, errkind.NotFound.New("this node's version does not have %s; confirm at a node that has been upgraded", waiting.Action)
	}
	if o.token != nil {
		return json.Marshal(map[string]string{"toBeRepeatedBy": waiting.RequestedBy})
	}
	out, err := b.perform(o, r)
	if err != nil {
		return nil, err
	}
	if err := b.Service.EndAct(context.WithoutCancel(ctx), in.ID, "CompleteAct"); err != nil {
		if o.response == reflect.TypeFor[Token]() { // only one of several confirmations at once ends the request
			return nil, fmt.Errorf("the token is withheld, because the request could not be marked as done: %w", err)
		}
		b.Log.Error("an operation ran but is still listed as awaiting confirmation; withdraw it", "act", in.ID, "error", err)
	}
	return json.Marshal(out)
}
