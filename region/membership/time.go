package membership

import (
	"context"
	"errors"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// ErrTimeRight says that region time is not ahead of the nodes' clocks, so that there is nothing to set back.
var ErrTimeRight = errkind.Conflict.New("region time agrees with the clocks of a majority of the nodes: there is nothing to set back")

// TimeChange says how region time is set back, or would be.
type TimeChange struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Done bool      `json:"done"`
}

// OnlyTold reports whether it was a dry run.
func (c TimeChange) OnlyTold() bool { return !c.Done }

// SetBackTime makes the leader set region time back to the clocks of a majority of the voters. With dryRun it only reports the difference.
// It returns ErrTimeRight unless region time is more than cluster.MaxClockOff ahead of them: a smaller difference disappears by itself.
func (m *Members) SetBackTime(ctx context.Context, dryRun bool) (c TimeChange, err error) {
	return c, m.atLeader(ctx, methodSetBack, dryRun, &c)
}

func (m *Members) setBackTime(ctx context.Context, dryRun bool) (c TimeChange, err error) {
	m.one.Lock()
	defer m.one.Unlock()
	st, err := m.service.View(ctx)
	if err != nil {
		return c, err
	}
	to, ok := m.node.Clocks()
	switch {
	case st.Region() == nil:
		return c, errors.New("the region is not initialized")
	case !ok:
		return c, cluster.ErrNoQuorum
	case m.node.TimeAhead() <= cluster.MaxClockOff:
		return c, ErrTimeRight
	}
	c = TimeChange{From: m.node.Now().UTC(), To: to.UTC()}
	if dryRun {
		return c, nil
	}
	back := &fsm.SetBackTime{To: to.UnixMilli(), Ages: st.FeatureLevel() >= fsm.LevelAges}
	err = m.service.ProposeOperator(ctx, st, back, region.OperatorEvent{Name: "SetBackTime", At: c.To, Details: []region.Note{
		{Name: "from", Value: c.From.Format(time.RFC3339)}, {Name: "to", Value: c.To.Format(time.RFC3339)},
	}})
	if c.Done = err == nil; c.Done {
		m.log.Warn("region time was set back", "from", c.From, "to", c.To)
	}
	return c, err
}
