package region

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
)

// OperatorEvent is something that an operator did to the region, for the audit.
type OperatorEvent struct {
	Name    string // RotateDomainKey, RestoreSnapshot, …
	Account string // whose log it is in: the region's first account if empty
	At      time.Time
	Details []Note
	// Internal says that the region did it by itself, because of another region.
	Internal bool
	// Resources are the keys that it is about.
	Resources []Resource
	// Command is the change that commits the event. It tells two equal events apart: region time can stand still between them.
	Command fsm.CommandID
	// RequestID is that of the operator's call, whose own record has it too.
	RequestID string
}

// ProposeOperator proposes what an operator does, with its audit record.
func (s *Service) ProposeOperator(ctx context.Context, st *fsm.State, body fsm.Body, ev OperatorEvent) error {
	ev.Account = cmp.Or(ev.Account, s.OperatorAccount(st))
	if a := AskerOf(ctx); a.RequestID != "" {
		ev.RequestID = a.RequestID
		// Only the node that served the call has its record, and that node may be lost.
		if !slices.ContainsFunc(ev.Details, func(n Note) bool { return n.Name == "requestedBy" }) {
			ev.Details = append(slices.Clip(ev.Details), Note{"requestedBy", a.By})
		}
	}
	if err := s.cfg.HSM.Random(ctx, ev.Command[:]); err != nil {
		return err
	}
	cmd := fsm.Command{ID: ev.Command, Attempt: 1, Time: ev.At.UnixMilli(), Body: body}
	if s.cfg.RecordOperator != nil {
		cmd.Audit = s.cfg.RecordOperator(ev)
	}
	res, err := s.cfg.Cluster.Propose(ctx, cmd)
	if err == nil && res.Code != fsm.OK {
		err = StateRefused(res)
	}
	return err
}

// RecordEvent commits the record of something that an operator did and that changes nothing in the state by itself.
func (s *Service) RecordEvent(ctx context.Context, ev OperatorEvent) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	if st.Region() == nil {
		return errors.New("the region is not initialized")
	}
	ev.At = s.Now()
	return s.ProposeOperator(ctx, st, &fsm.OperatorEvent{Name: ev.Name}, ev)
}
