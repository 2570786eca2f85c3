package region

import (
	"context"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/policy"
)

// Who stands behind the requests that wait for a second operator.

// The shares of the 32 slots for waiting requests. The admin socket has no limit of its own.
const (
	waitingPerOperator = 16
	// waitingByPolicy is for all IAM principals together, since an administrator can create any number.
	waitingByPolicy = 8
)

// byPolicy reports whether a requester is an IAM principal, and not a named operator or the socket.
func byPolicy(requester string) bool {
	a, ok := arn.Parse(requester)
	return ok && a.Service != "trent"
}

// checkWaitingShare refuses a request whose caller has used up their share of the slots.
func (s *Service) checkWaitingShare(st *fsm.State, requester string) error {
	if _, remote := arn.Parse(requester); !remote {
		return nil
	}
	share, whose := waitingPerOperator, requester
	if byPolicy(requester) {
		share, whose = waitingByPolicy, "IAM principals"
	}
	n := 0
	for _, a := range s.waitingActs(st) {
		if a.RequestedBy == requester || byPolicy(a.RequestedBy) && byPolicy(requester) {
			n++
		}
	}
	if n < share {
		return nil
	}
	return errkind.Conflict.New("%d requests of %s wait for a second operator already: a named operator has to confirm or withdraw one "+
		"('trent operator confirmations list')", n, whose)
}

// requesterGone reports whether the caller of a waiting request was removed since. A new operator,
// user or role of the same name is somebody else. So is an operator who has only newer access keys: the
// old one may have been removed because it was stolen.
func (s *Service) requesterGone(st *fsm.State, a *fsm.PendingAct) bool {
	by := a.Request.RequestedBy
	if byPolicy(by) {
		ref, err := policy.ParsePrincipal(by)
		if err != nil || !s.nameable(st, ref) {
			return true
		}
		i := s.named(st, ref)
		return i != nil && i.CreatedAt > a.RequestedAt
	}
	_, named := arn.Parse(by)
	return named && !slices.ContainsFunc(slices.Collect(st.OperatorKeys()), func(k *fsm.OperatorKey) bool {
		return k.AccessKey.CreatedAt <= a.RequestedAt && s.NamedOperatorARN(s.OperatorAccount(st), OperatorOf(k)) == by
	})
}

// withdrawOrphans frees the slots of requests that nobody can confirm any more. It is only tidying:
// ConfirmAct refuses them anyway.
func (s *Service) withdrawOrphans(ctx context.Context) {
	st := s.State()
	for a := range st.PendingActs() {
		if !s.requesterGone(st, a) {
			continue
		}
		if err := s.EndAct(ctx, a.Request.ID, "WithdrawAct"); err != nil {
			s.log.Warn("a removed caller's request is still listed; withdraw it", "act", a.Request.ID, "error", err)
		}
	}
}
