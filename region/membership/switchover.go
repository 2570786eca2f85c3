package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// A switchover is one command that says which sites vote. Whichever node leads then brings the
// Raft configuration into line with the state, so nothing is lost with a leader or with the caller.

const (
	methodSwitchover = "switchover"
	methodSwitching  = "switchover-progress"
	// methodMayVote is served by every node.
	methodMayVote = "may-vote"

	// switchoverWait keeps a switchover within the time of one operation of the operator API.
	switchoverWait = 45 * time.Second
	// switchTimeout bounds one question or one step of a switchover.
	switchTimeout = 5 * time.Second
	// sitesEvery is how often the leader looks at the standby nodes.
	sitesEvery = time.Second
	// safeVoters is how many voters it takes to tolerate a failure.
	safeVoters = 3
)

// SwitchoverRequest asks for a switchover.
type SwitchoverRequest struct {
	// Sites are to vote; all others become standby sites.
	Sites []string `json:"sites"`
	// AcceptFewerVoters allows a region that tolerates no failure of a voter afterwards.
	AcceptFewerVoters bool `json:"acceptFewerVoters,omitempty"`
	DryRun            bool `json:"dryRun,omitempty"`
}

// Switchover says which nodes vote after a switchover, or would.
type Switchover struct {
	Sites []string `json:"sites"`
	// Voters and Standby have the nodes' names.
	Voters  []string `json:"voters"`
	Standby []string `json:"standby"`
	DryRun  bool     `json:"dryRun,omitempty"`
}

// OnlyTold reports whether it was a dry run.
func (s Switchover) OnlyTold() bool { return s.DryRun }

// switchoverBegun is the leader's answer. An error would lose its kind between the nodes.
type switchoverBegun struct {
	Switchover
	Refused string `json:"refused,omitempty"`
}

// switchoverProgress is what the leader knows of a switchover to some sites.
type switchoverProgress struct {
	Replaced bool   `json:"replaced,omitempty"` // by one to other sites
	Waiting  string `json:"waiting,omitempty"`  // "" once it is done
}

// Switchover moves the votes to some sites, and returns when they are there. If it gives up
// waiting, the leader goes on. Repeating it is harmless, and one to other sites replaces it.
func (m *Members) Switchover(ctx context.Context, in SwitchoverRequest) (Switchover, error) {
	if !m.knowsSites() {
		return Switchover{}, errkind.Conflict.New("a switchover needs release 0.4.0 or later on every node: upgrade the region first")
	}
	ctx, cancel := context.WithTimeout(ctx, switchoverWait)
	defer cancel()
	in.Sites = slices.Compact(slices.Sorted(slices.Values(in.Sites)))
	var begun switchoverBegun
	if err := m.atLeader(ctx, methodSwitchover, in, &begun); err != nil {
		return Switchover{}, fmt.Errorf("the switchover may or may not have begun; repeat it: %w", err)
	}
	if begun.Refused != "" {
		return Switchover{}, errkind.Conflict.New("the switchover is refused, and nothing was changed: %s", begun.Refused)
	}
	if in.DryRun {
		return begun.Switchover, nil
	}
	return begun.Switchover, m.awaitSwitchover(ctx, in.Sites)
}

func (m *Members) awaitSwitchover(ctx context.Context, sites []string) error {
	waiting := "the leader does not answer"
	for {
		var p switchoverProgress
		limit, cancel := context.WithTimeout(ctx, switchTimeout)
		err := m.atLeader(limit, methodSwitching, sites, &p)
		cancel()
		switch {
		case err != nil:
			if ctx.Err() == nil {
				waiting = err.Error()
			}
		case p.Replaced:
			return errors.New("a switchover to other sites has replaced this one; see 'trent operator status'")
		case p.Waiting == "":
			return nil
		default:
			waiting = p.Waiting
		}
		select {
		case <-time.After(hopPause):
		case <-ctx.Done():
			return fmt.Errorf("the switchover has begun, and goes on by itself once this is fixed: %s. "+
				"Repeat it to wait again, or switch back to the former site", waiting)
		}
	}
}

// votingAt reports whether the state gives the votes to exactly these sites.
func votingAt(st *fsm.State, sites []string) bool {
	for n := range st.Nodes() {
		if n.Placement != nil && n.Standby() == slices.Contains(sites, n.Placement.Site) {
			return false
		}
	}
	return true
}

func (m *Members) beginSwitchover(ctx context.Context, in SwitchoverRequest) (out switchoverBegun, err error) {
	m.one.Lock()
	defer m.one.Unlock()
	st, err := m.service.View(ctx)
	if err != nil {
		return out, err
	}
	out.Switchover = Switchover{Sites: in.Sites, Voters: []string{}, Standby: []string{}, DryRun: in.DryRun}
	var voters []string
	for _, id := range m.Nodes() {
		if p := m.PlaceOf(id); slices.Contains(in.Sites, p.Site) {
			voters, out.Voters = append(voters, id), append(out.Voters, p.Name)
		} else {
			out.Standby = append(out.Standby, p.Name)
		}
	}
	slices.Sort(out.Voters)
	slices.Sort(out.Standby)
	out.Refused = m.unknownSites(st, in.Sites)
	if out.Refused != "" || votingAt(st, in.Sites) {
		return out, nil
	}
	out.Refused = m.unsafeSwitchover(ctx, st, voters, in.AcceptFewerVoters)
	if out.Refused != "" || in.DryRun {
		return out, nil
	}
	sites := strings.Join(in.Sites, ", ")
	ev := region.OperatorEvent{Name: "SetVotingSites", At: m.service.Now(), Details: []region.Note{{Name: "sites", Value: sites}}}
	if err := m.service.ProposeOperator(ctx, st, &fsm.SetVotingSites{Sites: in.Sites}, ev); err != nil {
		return out, err
	}
	m.log.Warn("a switchover has begun", "sites", sites)
	m.switchWaiting.Store(nil)
	m.sitesWake.Wake()
	return out, nil
}

// unknownSites says which of the sites has no node, or which node has no site; "" if none.
func (m *Members) unknownSites(st *fsm.State, sites []string) string {
	if err := checkPlaced(st); err != nil {
		return err.Error()
	}
	var known []string
	for _, s := range m.Sites(nil) {
		known = append(known, s.Name)
	}
	for _, site := range sites {
		if !slices.Contains(known, site) {
			return fmt.Sprintf("no node is at site %q; the sites are: %s", site, strings.Join(known, ", "))
		}
	}
	return ""
}

// unsafeSwitchover says why these nodes should not become the only voters, "" if they can.
func (m *Members) unsafeSwitchover(ctx context.Context, st *fsm.State, voters []string, acceptFewer bool) string {
	now := len(slices.DeleteFunc(m.Nodes(), func(id string) bool { return st.Node(id).Standby() }))
	if len(voters) < min(now, safeVoters) && !acceptFewer {
		return fmt.Sprintf("the region would go from %d voters to %d, and stop when one fails; add nodes there, or give --accept-fewer-voters",
			now, len(voters))
	}
	if err := m.askMayVote(ctx, voters); err != nil {
		return err.Error() + ". Fix or remove such a node first"
	}
	return ""
}

// askMayVote asks nodes whether they are ready to vote and to lead, and names those that are not.
func (m *Members) askMayVote(ctx context.Context, ids []string) error {
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	failed := make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			_, err := m.AskNode(ctx, id, methodMayVote, []byte("{}"))
			if errors.Is(err, cluster.ErrNoLeader) { // what any unreachable node gives
				err = errors.New("it cannot be reached")
			}
			if err != nil {
				failed[i] = fmt.Errorf("node %s is not ready to vote: %w", m.describe(id), err)
			}
		})
	}
	asking.Wait()
	return errors.Join(failed...)
}

// describe names a node for an operator.
func (m *Members) describe(id string) string {
	if name := m.PlaceOf(id).Name; name != "" {
		return fmt.Sprintf("%s (%s)", name, id)
	}
	return id
}

// serveMayVote checks that this node has caught up, holds the domain keys and could lead. If the
// state then says that the node is to vote, it asks for that as after a join.
func (m *Members) serveMayVote(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if !m.ready.Load() {
		return nil, errors.New("it is starting")
	}
	if err := errors.Join(m.node.Unfit(), m.holdDomains(ctx)); err != nil {
		return nil, err
	}
	m.wake.Wake()
	return []byte("{}"), nil
}

// pendingVotes compares the configuration with the state. voters are the nodes that are to vote,
// gain those of them that do not yet, and lose the standby nodes that still do.
func pendingVotes(st *fsm.State) (voters, gain, lose []string) {
	_, cfg := st.Config()
	for _, s := range cfg.Servers {
		id, votes := string(s.ID), s.Suffrage == raft.Voter
		standby := st.Node(id).Standby()
		if !standby {
			voters = append(voters, id)
		}
		switch {
		case standby && votes:
			lose = append(lose, id)
		case !standby && !votes:
			gain = append(gain, id)
		}
	}
	return voters, gain, lose
}

func (m *Members) switchoverProgress(ctx context.Context, sites []string) (p switchoverProgress, err error) {
	st, err := m.service.View(ctx)
	if err != nil {
		return p, err
	}
	p.Replaced = !votingAt(st, sites)
	_, gain, lose := pendingVotes(st)
	if p.Replaced || len(gain)+len(lose) == 0 {
		return p, nil
	}
	p.Waiting = fmt.Sprintf("%d nodes have yet to get their vote, and %d to lose it", len(gain), len(lose))
	if why := m.switchWaiting.Load(); len(lose) > 0 && why != nil && *why != "" {
		p.Waiting = *why
	} else if len(lose) == 0 { // the leader has no step to take: as after a join, the nodes ask
		if err := m.askMayVote(ctx, gain); err != nil {
			p.Waiting = err.Error()
		}
	}
	return p, nil
}

// KeepSites continues a switchover and measures the lag of the standby nodes, until ctx ends. Only
// the leader runs it, under the context of its term.
func (m *Members) KeepSites(ctx context.Context) {
	var measuring sync.WaitGroup
	defer measuring.Wait()
	measuring.Go(func() { m.measureLag(ctx) })
	m.switchWaiting.Store(nil)
	said := ""
	for {
		wait, text := sitesEvery, ""
		more, err := m.switchStep(ctx)
		if err != nil && ctx.Err() == nil {
			text = err.Error()
		}
		if more && err == nil {
			wait = hopPause
		}
		if notify.Changed(&said, text) && text != "" {
			m.log.Warn("the switchover is waiting", "cause", text)
		}
		m.switchWaiting.Store(&text)
		select {
		case <-time.After(wait):
		case <-m.sitesWake:
		case <-ctx.Done():
			return
		}
	}
}

// switchStep takes the next step of a switchover, and reports whether one is under way. All new
// voters get their votes first, then leadership moves, and then the old voters are demoted.
func (m *Members) switchStep(ctx context.Context) (underWay bool, err error) {
	_, gain, lose := pendingVotes(m.node.State())
	if len(lose) == 0 {
		return false, nil
	}
	if len(gain) > 0 { // without the lock, which their requests for a vote need
		return true, m.askMayVote(ctx, gain)
	}
	m.one.Lock()
	defer m.one.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*switchTimeout)
	defer cancel()
	st := m.node.State()
	voters, gain, lose := pendingVotes(st)
	if len(gain) > 0 || len(lose) == 0 { // another switchover has begun meanwhile
		return true, nil
	}
	if slices.Contains(lose, m.node.Identity().NodeID) {
		return true, m.node.StepDownFor(ctx, voters)
	}
	id := m.nextToDemote(ctx, lose)
	err = m.node.Demote(ctx, id)
	if !m.votes(id) {
		m.log.Info("a node has become a standby", "node", id)
		m.recordChange(ctx, m.nodeEvent("DemoteNode", st, id))
	}
	return true, err
}

// nextToDemote prefers a node that is down: its vote only raises the majority.
func (m *Members) nextToDemote(ctx context.Context, lose []string) string {
	for _, member := range m.node.Members(ctx) {
		if !member.Reachable && slices.Contains(lose, member.ID) {
			return member.ID
		}
	}
	return lose[0]
}
