package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// ConfirmationRule is the body of PUT /v1/confirmations.
type ConfirmationRule struct {
	Required bool `json:"required"`
}

// maxFinalAct bounds the request of an act that cannot be undone, in bytes.
const maxFinalAct = 16 << 10

// confirmedKey marks the context of an act that a second operator has confirmed.
type confirmedKey struct{}

// final makes an act that cannot be undone wait for a second operator, if the region requires that.
func (n *Node) final(a *acts.Act, f http.HandlerFunc) http.HandlerFunc {
	if !a.CanBeFinal() {
		return f
	}
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := readAdmin(r, maxAdminBody)
		if err == nil && r.Context().Value(confirmedKey{}) == nil && a.Final(body) {
			err = n.hold(r, a, body)
		}
		if err != nil {
			n.admin(func(context.Context, *http.Request) (any, error) { return nil, err })(w, r)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		f(w, r)
	}
}

// hold returns nil if the act may proceed.
func (n *Node) hold(r *http.Request, a *acts.Act, body []byte) error {
	ctx, cancel := context.WithTimeout(r.Context(), adminTimeout)
	defer cancel()
	st, err := n.service.View(ctx)
	if err != nil || !st.ConfirmationsRequired() {
		return err
	}
	if len(body) > maxFinalAct {
		return fmt.Errorf("the request has %d bytes; at most %d can wait for a second operator", len(body), maxFinalAct)
	}
	return n.service.HoldAct(ctx, st, a.Action, r.Method, r.URL.RequestURI(), body)
}

// routeConfirmations adds the admin API's part about acts that wait for a second operator.
func (n *Node) routeConfirmations(mux adminMux) {
	mux.handle(acts.ListConfirmations, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.service.WaitingActs(ctx) }))
	mux.handle(acts.RequireConfirmations, n.admin(taking(func(ctx context.Context, rule ConfirmationRule) (any, error) {
		if n.cluster.State().FeatureLevel() < fsm.LevelConfirmations {
			return nil, errors.New("not all nodes support confirmations yet; upgrade them first")
		}
		return struct{}{}, n.service.RequireConfirmations(ctx, rule.Required)
	})))
	mux.handle(acts.WithdrawAct, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return struct{}{}, n.service.EndAct(ctx, r.PathValue("id"), "WithdrawAct")
	}))
	mux.handle(acts.ConfirmAct, func(w http.ResponseWriter, r *http.Request) {
		act, err := n.service.ConfirmAct(r.Context(), r.PathValue("id"))
		if err != nil {
			n.admin(func(context.Context, *http.Request) (any, error) { return nil, err })(w, r)
			return
		}
		n.noteAdmin(r, nil, nil)
		n.perform(mux, w, r, act)
	})
}

// perform carries out the act for the operator who requested it, and answers the one who confirmed it. A failed act can be confirmed again.
func (n *Node) perform(mux adminMux, w http.ResponseWriter, r *http.Request, act *fsm.ActRequest) {
	ctx := context.WithValue(region.WithAsker(r.Context(), region.Asker{By: act.RequestedBy}), confirmedKey{}, true)
	q, err := http.NewRequestWithContext(ctx, act.Method, act.Path, bytes.NewReader(act.Body))
	if err != nil {
		n.admin(func(context.Context, *http.Request) (any, error) { return nil, err })(w, r)
		return
	}
	answer := &statusWriter{ResponseWriter: w, status: http.StatusOK}
	mux.ServeHTTP(answer, q)
	if answer.status < http.StatusBadRequest {
		if err := n.service.EndAct(context.WithoutCancel(r.Context()), act.ID, "CompleteAct"); err != nil {
			n.log.Error("an act was carried out but still waits for a second operator; withdraw it", "act", act.ID, "error", err)
		}
	}
}

// statusWriter records the status of an answer.
type statusWriter struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (s *statusWriter) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

// confirmationStatusCode returns the HTTP status for an error about confirmations, 0 for other errors.
func confirmationStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrWaits), errors.Is(err, errBlocked):
		return http.StatusConflict
	case errors.Is(err, region.ErrNoSuchAct):
		return http.StatusNotFound
	case errors.Is(err, region.ErrSecond):
		return http.StatusForbidden
	}
	return 0
}
