package region

import (
	"context"
	"errors"

	"github.com/trentkms/trent/fsm"
)

// What operators set for one account: guard rails and quotas.

// changeLimits changes what is set for an account. It starts over on the newest state if another operator was faster.
func (s *Service) changeLimits(ctx context.Context, account, event string, details []Note, change func(*fsm.AccountLimits) error) error {
	for {
		st, err := s.View(ctx)
		if err != nil {
			return err
		}
		if st.Account(account) == nil {
			return ErrNoAccount
		}
		limits := fsm.AccountLimits{Account: account}
		if old := st.AccountLimits(account); old != nil {
			limits = *old
		}
		body := &fsm.PutAccountLimits{Was: limits.Version}
		if err := change(&limits); err != nil {
			return err
		}
		body.Limits = limits
		err = s.ProposeOperator(ctx, st, body, OperatorEvent{Name: event, At: s.Now(), Details: details})
		if refused, ok := errors.AsType[*refusedByState](err); !ok || refused.Code != fsm.Stale {
			return err
		}
	}
}
