package membership_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/regiontest"
)

func TestSetBackTime(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	var audited []region.OperatorEvent
	l := regiontest.NewRegionWith(t, "us-east-1", cluster.Config{ClusterID: "cluster-1", Clock: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	l.Record = func(ev region.OperatorEvent) []byte {
		if ev.Name != "CreateJoinToken" {
			audited = append(audited, ev)
		}
		return []byte("{}")
	}
	m := l.Nodes[0].Members
	if _, err := m.SetBackTime(l.Ctx(), false); !errors.Is(err, membership.ErrTimeRight) {
		t.Fatalf("with clocks that are right: %v", err)
	}
	ahead.Store(int64(time.Hour))
	if _, _, err := m.NewToken(l.Ctx(), 0); err != nil {
		t.Fatal(err)
	}
	ahead.Store(0)
	if _, _, err := m.NewToken(l.Ctx(), 0); err == nil || !strings.Contains(err.Error(), "set-back-time") {
		t.Fatalf("while region time is ahead: %v", err)
	}
	for _, dry := range []bool{true, false} {
		c, err := m.SetBackTime(l.Ctx(), dry)
		if err != nil || c.Done == dry || c.From.Sub(c.To) < 59*time.Minute {
			t.Fatalf("dry run %v: %+v, %v", dry, c, err)
		}
	}
	if _, _, err := m.NewToken(l.Ctx(), 0); err != nil {
		t.Errorf("after region time was set back: %v", err)
	}
	if len(audited) != 1 || audited[0].Name != "SetBackTime" || len(audited[0].Details) != 2 {
		t.Errorf("audited: %+v", audited)
	}
}
