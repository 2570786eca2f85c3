package region

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
)

// WaitingAct is an act that waits for a second operator.
type WaitingAct struct {
	ID          string    `json:"id"`
	Action      string    `json:"action"`
	Path        string    `json:"path"`
	Request     string    `json:"request"`
	RequestedBy string    `json:"requestedBy"`
	RequestedAt time.Time `json:"requestedAt"`
	Until       time.Time `json:"until"`
	// ConfirmedBy confirmed an act that then failed. He can confirm it again.
	ConfirmedBy string `json:"confirmedBy,omitempty"`
}

// Errors about confirmations.
var (
	ErrWaits     = errkind.Conflict.New("the operation waits for a second operator")
	ErrNoSuchAct = errkind.NotFound.New("no such operation waits for a second operator")
	ErrSecond    = errkind.Forbidden.New("confirming requires a named operator, over the operator API, other than the one who made the request")
)

// RequireConfirmations decides whether acts that cannot be undone wait for a second operator.
// Once all nodes know how, the rule that it turns on also covers admitting nodes and regions.
func (s *Service) RequireConfirmations(ctx context.Context, required bool) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	var body fsm.Body = &fsm.RequireConfirmations{Required: required}
	notes := []Note{{"required", fmt.Sprint(required)}}
	if required && st.FeatureLevel() >= fsm.LevelAdmissions {
		body = &fsm.ConfirmAdmissions{}
		notes = append(notes, Note{"coversAdmissions", "true"})
	}
	return s.ProposeOperator(ctx, st, body, s.confirmationEvent(ctx, "RequireConfirmations", notes...))
}

// HoldAct makes an act wait for a second operator. Its error tells the first operator so.
func (s *Service) HoldAct(ctx context.Context, st *fsm.State, action, method, path string, body []byte) error {
	by := AskerOf(ctx).By
	if byPolicy(by) {
		// The state knows only the total, so these are counted and stored one at a time, whether or not the
		// client waits. Other nodes can add one each.
		s.holding.Lock()
		defer s.holding.Unlock()
		var err error
		if st, err = s.View(ctx); err != nil {
			return err
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
	}
	if err := s.checkWaitingShare(st, by); err != nil {
		return err
	}
	var random [8]byte
	if err := s.cfg.HSM.Random(ctx, random[:]); err != nil {
		return err
	}
	act := fsm.ActRequest{ID: fmt.Sprintf("act-%x", random), Method: method, Path: path, Body: body, Action: action, RequestedBy: by}
	if err := s.ProposeOperator(ctx, st, &fsm.PutPendingAct{Act: act}, s.confirmationEvent(ctx, "RequestConfirmation", actNotes(&act)...)); err != nil {
		return err
	}
	return fmt.Errorf("%w: within %v, another named operator has to run 'trent operator confirmations confirm %s'", ErrWaits, actLife, act.ID)
}

const actLife = fsm.PendingActLife * time.Millisecond

// WaitingActs lists what waits for a second operator.
func (s *Service) WaitingActs(ctx context.Context) ([]WaitingAct, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	return s.waitingActs(st), nil
}

// CountWaitingActs is how many wait, as far as this node knows.
func (s *Service) CountWaitingActs() int { return len(s.waitingActs(s.State())) }

func (s *Service) waitingActs(st *fsm.State) []WaitingAct {
	all := []WaitingAct{}
	for a := range st.PendingActs() {
		r, at := &a.Request, Millis(a.RequestedAt)
		if until := at.Add(actLife); s.Now().Before(until) {
			all = append(all, WaitingAct{r.ID, r.Action, r.Path, string(r.Body), r.RequestedBy, at, until, a.ConfirmedBy})
		}
	}
	return all
}

// ConfirmAct confirms an act on behalf of the calling named operator, and returns the request to perform now.
func (s *Service) ConfirmAct(ctx context.Context, id string) (*fsm.ActRequest, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	a, who := st.PendingAct(id), AskerOf(ctx)
	if a == nil {
		return nil, ErrNoSuchAct
	}
	if st.OperatorKey(who.AccessKeyID) == nil || a.Request.RequestedBy == who.By {
		return nil, ErrSecond
	}
	if s.requesterGone(st, a) {
		return nil, errkind.Conflict.New("%s was removed, or lost the access key that it used, after making the request: "+
			"withdraw it, and request it again if it is still wanted", a.Request.RequestedBy)
	}
	notes := append(actNotes(&a.Request), Note{"confirmedBy", who.By})
	err = s.ProposeOperator(ctx, st, &fsm.ConfirmPendingAct{ID: id, AccessKeyID: who.AccessKeyID, By: who.By}, s.confirmationEvent(ctx, "ConfirmAct", notes...))
	return &a.Request, err
}

// EndAct forgets an act that is done or withdrawn.
func (s *Service) EndAct(ctx context.Context, id, event string) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	a := st.PendingAct(id)
	if a == nil {
		return ErrNoSuchAct
	}
	return s.ProposeOperator(ctx, st, &fsm.DropPendingAct{ID: id}, s.confirmationEvent(ctx, event, actNotes(&a.Request)...))
}

// actNotes returns what audit records say about an act.
func actNotes(a *fsm.ActRequest) []Note {
	return []Note{{"actId", a.ID}, {"action", a.Action}, {"path", a.Path}, {"request", strings.ToValidUTF8(string(a.Body), "")}, {"requestedBy", a.RequestedBy}}
}

func (s *Service) confirmationEvent(ctx context.Context, name string, details ...Note) OperatorEvent {
	return OperatorEvent{Name: name, At: s.Now(), Details: append(details, Note{"by", AskerOf(ctx).By})}
}

// AskerOf returns the operator who asks, or the node itself.
func AskerOf(ctx context.Context) Asker {
	if a, ok := ctx.Value(askerKey{}).(*Asker); ok {
		return *a
	}
	return Asker{By: "node"}
}
