package region

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/link"
)

// Where identities are decided: in this region, or in its home.

// HomeFault is the client's error if the home of the identities, which alone can decide the request, was not reached or failed.
func HomeFault(home string, err error) error {
	return fault.Wrap(fault.ServiceUnavailable, err,
		"Identities are managed in their home Region %s, which is unavailable. The request can be retried.", home)
}

// DecideAtHome forwards a request that changes identities to their home and returns the answer once this region has the change, so that
// later reads here see it. The errors are for the client. A request with an unknown outcome can be retried: the home recognizes it.
func (s *Service) DecideAtHome(ctx context.Context, home string, request []byte) ([]byte, error) {
	if s.others == nil {
		return nil, HomeFault(home, errors.New("the node is not part of a federation"))
	}
	reply, incarnation, position, err := s.others.Decide(ctx, home, request)
	var refused *link.Refusal
	if errors.As(err, &refused) {
		return nil, HomeFault(home, fmt.Errorf("the identity home is unavailable: %w", err))
	}
	if err != nil {
		return nil, HomeFault(home, err)
	}
	if err := s.awaitHome(ctx, home, incarnation, position); err != nil {
		clear(reply)
		return nil, HomeFault(home, err)
	}
	return reply, nil
}

// awaitHome waits until this region has what its home had at a position.
func (s *Service) awaitHome(ctx context.Context, home string, incarnation, position uint64) error {
	for {
		changed := s.homeWatch.Wait()
		switch h := s.cfg.Cluster.State().Home(); {
		case h == nil || h.Name != home:
			return errors.New("the region has another home now")
		case h.Incarnation > incarnation, h.Incarnation == incarnation && h.Position >= position:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("committed in the identity home, but not yet synced here: %w", ctx.Err())
		}
	}
}

// IdentityStaleness returns for how long the home may have had other identities than this region, 0 in a home.
func (s *Service) IdentityStaleness(st *fsm.State) time.Duration {
	h := st.Home()
	if h == nil {
		return 0
	}
	return max(0, s.Now().Sub(time.UnixMilli(h.CurrentAt)))
}

// FreshIdentities refuses identities that may be too old: those that have not been compared with their home's for longer than the operator
// allows, and those of a region that was restored from an older state and has not heard from its home since, in which everything that was
// revoked meanwhile would be valid.
func (s *Service) FreshIdentities(st *fsm.State) error {
	h := st.Home()
	if h == nil || IsRehearsal(st.Region().ClusterID) { // which would wait for its home forever
		return nil
	}
	if h.HeardIn != st.Region().Incarnation() {
		return fault.Wrap(fault.ServiceUnavailable, errors.New("restored, and not yet synchronized with the home of the identities"),
			"This Region was restored and is synchronizing identities with their home Region %s. The request can be retried.", h.Name)
	}
	if limit := s.cfg.MaxIdentityStaleness; limit > 0 {
		if age := s.IdentityStaleness(st); age > limit {
			return fault.Wrap(fault.ServiceUnavailable, fmt.Errorf("identities are %v old, identity_max_staleness is %v", age.Round(time.Second), limit),
				"This Region has not synced with Region %s, its identity home, for longer than its operator allows. The request can be retried.", h.Name)
		}
	}
	return nil
}

// errDecidedAtHome tells an operator in which region to do it instead.
func errDecidedAtHome(st *fsm.State) error {
	return fmt.Errorf("identities are managed in their home region %s: make the change there, or, if it is lost, forget it first with 'trent operator region forget %s'",
		st.Home().Name, st.Home().Name)
}

// UnknownRegion is the error for the name of a region that this one does not know.
func (s *Service) UnknownRegion(name string) error {
	if name == s.cfg.Region {
		return fmt.Errorf("%w (%s is this region)", ErrUnknownRegion, name)
	}
	return fmt.Errorf("%w (%s)", ErrUnknownRegion, name)
}

// ErrUnknownRegion reports a region that this one does not know.
var ErrUnknownRegion = errkind.NotFound.New("the region is not known here; see trent operator region list")
