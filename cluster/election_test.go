package cluster

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// mute cuts the links from one node to others.
func (c *sim) mute(from string, to ...string) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, id := range to {
		c.net.cut[[2]string{from, id}] = true
	}
}

// others are the nodes but those named.
func (c *sim) others(but ...string) []string {
	return slices.DeleteFunc(slices.Clone(c.ids), func(id string) bool { return slices.Contains(but, id) })
}

// must ends the test on an error, after the nodes have been stopped.
func (c *sim) must(what string, err error) {
	c.t.Helper()
	if err != nil {
		c.end()
		c.t.Fatalf("%s: %v", what, err)
	}
}

// wantService requires that the nodes named elect a leader by themselves, write, and read all that
// was acknowledged. It ends the simulation.
func (c *sim) wantService(ids ...string) {
	c.t.Helper()
	c.net.heal()
	for _, id := range ids {
		n := c.net.nodes[id].up()
		err := c.propose(n, "after", time.Second)
		for end := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(end); {
			time.Sleep(50 * time.Millisecond)
			err = c.propose(n, "after", time.Second)
		}
		if err == nil {
			_, err = c.read(n)
		}
		if err != nil {
			c.fail("%s does not serve after 10 s, although %v run: %v", id, ids, err)
			break
		}
	}
	if stale := c.tally.stale.Load(); stale > 0 {
		c.fail("%d reads were stale, want none", stale)
	}
	for _, e := range c.end() {
		c.t.Error(e)
	}
}

// interruption is a change of the configuration during which the leader dies.
type interruption struct {
	change        string
	before, after int  // voters
	told          int  // how many of the bystanders, the other voters, get the entry
	subjectTold   bool // the node that the change is about gets it
	dead          int  // how many bystanders without the entry die with the leader
}

// survivable says whether Raft can elect a leader: the survivors are a majority of the newest
// configuration that one of them can have.
func (i interruption) survivable() bool {
	alive := max(i.before, i.after) - 1 - i.dead // the subject included
	switch {
	case i.after > i.before && i.told == 0 && !i.subjectTold:
		return alive-1 > i.before/2
	case i.after < i.before && i.told > 0:
		return alive-1 > i.after/2
	}
	return alive > max(i.before, i.after)/2
}

func (i interruption) run(t *testing.T) {
	nodes := max(i.before, i.after)
	c := newSim(t, uint64(i.told+i.dead), nodes, nil) // with and without pipelines
	c.boot(i.before)
	l := c.awaitLeader("")
	lead, rest := l.up(), c.others(l.id)
	subject, bystanders := rest[len(rest)-1], rest[:len(rest)-1]
	id, address := raft.ServerID(subject), raft.ServerAddress(subject)
	if i.change == "promotion" {
		c.must("AddNonvoter", lead.AddNonvoter(seconds(t, 5), subject, subject))
	}
	c.must("Propose", c.propose(lead, "before", time.Second))
	time.Sleep(50 * time.Millisecond)

	c.mute(l.id, bystanders[i.told:]...)
	if !i.subjectTold {
		c.mute(l.id, subject)
	}
	switch i.change { // nobody waits: a killed node never answers
	case "promotion":
		lead.raft.AddVoter(id, address, 0, 0)
	case "demotion":
		lead.raft.DemoteVoter(id, 0, 0)
	case "removal":
		lead.raft.RemoveServer(id, 0, 0)
	case "move":
		c.net.mu.Lock()
		c.net.nodes["elsewhere"] = c.net.nodes[subject]
		c.net.cut[[2]string{l.id, "elsewhere"}] = !i.subjectTold
		c.net.mu.Unlock()
		for _, o := range c.others(subject) {
			c.net.nodes[o].trans.InmemTransport.Connect("elsewhere", c.net.nodes[subject].trans.InmemTransport)
		}
		lead.raft.AddVoter(id, "elsewhere", 0, 0)
	}
	time.Sleep(30 * time.Millisecond)
	c.kill(l.id)
	alive := bystanders[:len(bystanders)-i.dead]
	for _, id := range bystanders[len(alive):] {
		c.kill(id)
	}
	c.wantService(alive...)
}

// The leader dies during a change of the configuration, whose entry has reached any part of the
// group. Whenever a majority is left, it goes on by itself.
func TestLeaderDiesDuringAChange(t *testing.T) {
	changes := []interruption{
		{change: "promotion", before: 2, after: 3},
		{change: "promotion", before: 3, after: 4},
		{change: "promotion", before: 4, after: 5},
		{change: "removal", before: 5, after: 4},
		{change: "removal", before: 4, after: 3},
		{change: "removal", before: 3, after: 2},
		{change: "promotion", before: 5, after: 6},
		{change: "demotion", before: 6, after: 5},
		{change: "demotion", before: 5, after: 4},
		{change: "demotion", before: 4, after: 3},
	}
	if !testing.Short() { // under the race detector, for the reason that transport.TestAddressesChange gives
		changes = append(changes, interruption{change: "move", before: 3, after: 3})
	}
	for _, i := range changes {
		bystanders := max(i.before, i.after) - 2
		for i.told = 0; i.told <= bystanders; i.told++ {
			for i.dead = 0; i.told+i.dead <= bystanders; i.dead++ {
				for _, i.subjectTold = range []bool{false, true} {
					if i.survivable() {
						t.Run(fmt.Sprintf("%+v", i), func(t *testing.T) { inBubble(t, i.run) })
					}
				}
			}
		}
	}
}

// Two voters need each other, so the leader has to come back. It then leads again, whether or not
// the second node has heard of its vote.
func TestLeaderRestartsWhileGrowingToTwo(t *testing.T) {
	for _, told := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			c := newSim(t, 1, 2, nil)
			c.boot(1)
			lead := c.awaitLeader("").up()
			c.must("AddNonvoter", lead.AddNonvoter(seconds(t, 5), "n1", "n1"))
			time.Sleep(50 * time.Millisecond)
			if !told {
				c.mute("n0", "n1")
			}
			lead.raft.AddVoter("n1", "n1", 0, 0)
			time.Sleep(30 * time.Millisecond)
			c.kill("n0")
			c.start("n0")
			c.wantService("n0", "n1")
		})
	}
}

// A voter was down while another one was replaced. When the leader dies, it has to vote for a node
// that it has never heard of.
func TestVoteForAnUnknownNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSim(t, 1, 4, nil)
		c.boot(3)
		l := c.awaitLeader("")
		lead, ctx, rest := l.up(), seconds(t, 10), c.others(l.id)
		absent, replaced := rest[0], rest[1]
		c.kill(absent)
		c.must("AddNonvoter", lead.AddNonvoter(ctx, "n3", "n3"))
		time.Sleep(100 * time.Millisecond)
		c.must("Promote", lead.Promote(ctx, "n3"))
		c.must("Remove", lead.Remove(ctx, replaced))
		c.must("Propose", c.propose(lead, "before", time.Second))
		c.kill(replaced)
		c.kill(l.id)
		c.start(absent)
		c.wantService(absent, "n3")
	})
}

// One leader's promotion stays in its own log. The next leader reaches only the node that was to be
// promoted, and dies. The first leader now needs the vote of that node, which would refuse it and
// not stand itself if it had the second leader's entries.
func TestAbandonedPromotion(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var c *sim
		var armed atomic.Bool
		deaf := func(cfg *Config) { // the second leader reaches no voter with its entries
			open := cfg.Transport
			cfg.Transport = func(id Identity) (raft.Transport, error) {
				inner, err := open(id)
				return &afterVote{inner.(*simTransport), func(from string) {
					if armed.CompareAndSwap(true, false) {
						c.mute(from, c.others(from, "n3")...)
					}
				}}, err
			}
		}
		c = newSim(t, 1, 4, deaf)
		c.boot(3)
		first := c.awaitLeader("")
		c.must("AddNonvoter", first.up().AddNonvoter(seconds(t, 5), "n3", "n3"))
		time.Sleep(50 * time.Millisecond)
		c.mute(first.id, c.others(first.id)...)
		first.up().raft.AddVoter("n3", "n3", 0, 0)
		time.Sleep(10 * time.Millisecond)
		c.kill(first.id)
		armed.Store(true)
		for c.leader() == nil {
			time.Sleep(time.Millisecond)
		}
		second := c.leader()
		time.Sleep(30 * time.Millisecond)
		c.kill(second.id)
		c.start(first.id)
		c.wantService(c.others(second.id, "n3")...)
	})
}

// afterVote is a transport that tells of each vote that its node gets, before the node knows.
type afterVote struct {
	*simTransport
	granted func(candidate string)
}

func (t *afterVote) RequestVote(id raft.ServerID, to raft.ServerAddress, r *raft.RequestVoteRequest, out *raft.RequestVoteResponse) error {
	err := t.simTransport.RequestVote(id, to, r, out)
	if err == nil && out.Granted {
		t.granted(t.id)
	}
	return err
}
