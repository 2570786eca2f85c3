package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// firewall stops the questions and writes that nodes send to others, and lets Raft's messages pass.
type firewall struct {
	Peers
	Forwarder
	from    string
	blocked *sync.Map // by [2]string{from, to}
}

func (f firewall) blocks(to raft.Server) bool {
	_, ok := f.blocked.Load([2]string{f.from, string(to.ID)})
	return ok
}

func (f firewall) LastIndex(ctx context.Context, to raft.Server, cluster string) (Answer, error) {
	if f.blocks(to) {
		return Answer{}, errCut
	}
	return f.Peers.LastIndex(ctx, to, cluster)
}

func (f firewall) Forward(ctx context.Context, to raft.Server, gate Gate, cmd fsm.Command) (fsm.Result, error) {
	if f.blocks(to) {
		return fsm.Result{}, ErrNoLeader
	}
	return f.Forwarder.Forward(ctx, to, gate, cmd)
}

func behindFirewalls(t *testing.T, f func(t *testing.T, c *sim, blocked *sync.Map)) {
	blocked := new(sync.Map)
	inGroup(t, func(cfg *Config) {
		w := firewall{cfg.Peers, cfg.Forwarder, cfg.Peers.(simPeers).id, blocked}
		cfg.Peers, cfg.Forwarder, cfg.CommitTimeout = w, w, 50*time.Millisecond
	}, func(t *testing.T, c *sim) { f(t, c, blocked) })
}

func TestLeaderThatNobodyReachesGivesWay(t *testing.T) {
	behindFirewalls(t, func(t *testing.T, c *sim, blocked *sync.Map) {
		l := c.awaitLeader("")
		time.Sleep(2 * cutOffAfter * time.Second)
		if now := c.leader(); now != l {
			t.Error("a leader that all reach has given way")
		}
		for _, p := range c.followers(l) {
			blocked.Store([2]string{p.id, l.id}, true)
		}
		time.Sleep((deafAfter + 2) * time.Second)
		for _, p := range c.followers(l) {
			if err := errors.Join(c.propose(p.up(), "x", time.Second), p.up().Healthy()); err != nil {
				t.Errorf("a write at %s: %v, want it to succeed under another leader", p.id, err)
			}
			if got := p.up().Status().Unreachable; got != 1 {
				t.Errorf("%s counts %d unreachable voters, want 1", p.id, got)
			}
		}
	})
}

func TestFollowerThatCannotReachItsLeaderIsUnhealthy(t *testing.T) {
	behindFirewalls(t, func(t *testing.T, c *sim, blocked *sync.Map) {
		l := c.awaitLeader("")
		cut := c.followers(l)[0]
		blocked.Store([2]string{cut.id, l.id}, true)
		time.Sleep((cutOffAfter + 4) * time.Second)
		began := time.Now()
		err := c.propose(cut.up(), "x", 30*time.Second)
		if !errors.Is(err, ErrLeaderUnreachable) || !NotWritten(err) || time.Since(began) > 0 {
			t.Errorf("a write = %v after %v, want ErrLeaderUnreachable at once", err, time.Since(began))
		}
		unhealthy := func() []string {
			return slices.DeleteFunc(slices.Clone(c.ids), func(id string) bool { return c.net.nodes[id].up().Healthy() == nil })
		}
		if got := unhealthy(); !slices.Equal(got, []string{cut.id}) || c.leader() != l {
			t.Errorf("unhealthy are %v, want only %s and the same leader", got, cut.id)
		}
		blocked.Clear()
		time.Sleep(2 * time.Second)
		if err := c.propose(cut.up(), "y", time.Second); err != nil || len(unhealthy()) > 0 || cut.up().Status().Unreachable > 0 {
			t.Errorf("with the port open again a write = %v, and %v are unhealthy", err, unhealthy())
		}
	})
}
