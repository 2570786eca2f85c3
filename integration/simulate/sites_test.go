package simulate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// The two sites, and the round trip between them.
const (
	firstSite, secondSite = membership.DefaultSite, "dc2"
	betweenSites          = 30 * time.Millisecond
)

// addStandbys joins standby nodes at the second site.
func (l *life) addStandbys(count int) {
	r := l.region
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for range count {
		m := r.standbyMachine()
		r.machines = append(r.machines, m)
		r.join(ctx, m)
	}
}

func (r *simRegion) standbyMachine() *machine {
	first := r.machines[0].host
	m := r.machine(first.network, int(first.ip.As4()[1]), len(r.machines))
	m.site, m.cfg.Site = secondSite, secondSite
	first.moveAway(m.host.ip)
	return m
}

// at returns the machines of a site.
func (r *simRegion) at(site string) []*machine {
	return slices.DeleteFunc(slices.Clone(r.machines), func(m *machine) bool { return (m.site == secondSite) != (site == secondSite) })
}

func (l *life) hasSites() bool { return len(l.region.at(secondSite)) > 0 }

// linkSites cuts the line between the sites, or repairs it.
func (l *life) linkSites(whole bool) {
	for _, a := range l.region.at(firstSite) {
		for _, b := range l.region.at(secondSite) {
			l.network.link(a.host.ip, b.host.ip, whole)
			l.network.link(b.host.ip, a.host.ip, whole)
		}
	}
}

func switchover(ctx context.Context, m *machine, sites ...string) error {
	n := m.door.Load()
	if n == nil {
		return errors.New("the node does not serve")
	}
	_, err := n.Members().Switchover(ctx, membership.SwitchoverRequest{Sites: sites})
	return err
}

// siteHappenings strike a region with two sites, beside all other faults. The operator waits only
// for a while, and may then ask for the opposite.
var siteHappenings = []happening{
	{"switchover", 3, func(l *life, r *rand.Rand, m *machine, long time.Duration) {
		ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond+long)
		defer cancel()
		to := []string{firstSite, secondSite}[r.IntN(2)]
		l.note("to %s: %v", to, switchover(ctx, m, to))
	}},
	{"sites-apart", 1, func(l *life, _ *rand.Rand, _ *machine, long time.Duration) {
		l.linkSites(false)
		time.Sleep(long)
		l.linkSites(true)
	}},
}

// votingSite waits until all nodes of one site vote, and no others, and returns that site.
func (l *life) votingSite() (site string) {
	l.soon("one site has all the votes", func() error {
		n := l.region.machines[0].up()
		if _, err := n.Service().View(context.Background()); err != nil {
			return err
		}
		sites := n.Members().Sites(nil)
		for _, s := range sites {
			if s.Standby && s.Voters > 0 || !s.Standby && s.Voters < s.Nodes {
				return fmt.Errorf("the sites are %+v", sites)
			}
			if !s.Standby {
				site = s.Name
			}
		}
		return nil
	})
	return site
}

// withSites runs f on a region with three voters and three standby nodes.
func withSites(t *testing.T, f func(t *testing.T, l *life, r *rand.Rand)) {
	inWorld(t, func(w *world) {
		r := rand.New(rand.NewPCG(1, 1))
		l := w.newLife(r, 1, 3, "us-east-1")
		if l.region.level() < fsm.LevelSites {
			t.Fatal("the seed gives a region of an earlier version")
		}
		l.addStandbys(3)
		f(w.t.(*testing.T), l, r)
	})
}

// TestLifeWithSites has switchovers and cut lines at any moment, among all other faults.
func TestLifeWithSites(t *testing.T) {
	t.Parallel()
	var sum counts
	for _, a := range live(t, plan{seed: 24, rounds: 1, long: 12 * time.Second, sites: true, mild: true}, &sum) {
		t.Error(a)
	}
	t.Log("faults: ", &sum.faults)
	if sum.faults.of["switchover"] == 0 {
		t.Errorf("the faults were %v, want a switchover among them", &sum.faults)
	}
}

// The leader dies when it writes the first change of a switchover, in the next switchover at the
// second change, and so on. The next leader finishes each, while clients work at all nodes.
func TestLeaderDiesInASwitchover(t *testing.T) {
	t.Parallel()
	withSites(t, func(t *testing.T, l *life, _ *rand.Rand) {
		const changes = 6
		for step := range changes {
			to := []string{secondSite, firstSite}[step%2]
			l.quit = make(chan struct{})
			for client := range 6 {
				r := rand.New(rand.NewPCG(uint64(step), uint64(client)))
				l.work.Go(func() { l.useRegion(r) })
			}
			victim := l.killLeaderAt(step + 1)
			if err := switchover(t.Context(), l.region.at(to)[0], to); err != nil {
				l.note("the switchover to %s: %v", to, err)
			}
			dead := <-victim
			if dead.site != l.region.at(to)[0].site {
				l.soon("the switchover ends without the dead node", func() error { return switchover(t.Context(), l.region.at(to)[0], to) })
			}
			dead.boot()
			close(l.quit)
			l.work.Wait()
			l.world.settle()
			if got := l.votingSite(); got != to {
				t.Fatalf("after the leader's death at change %d the votes are at %q, want %q", step+1, got, to)
			}
		}
		l.openEverything()
	})
}

// killLeaderAt kills the leader shortly after it has begun to write the nth change of the
// configuration: its own site has the entry by then, and the other one has not.
func (l *life) killLeaderAt(nth int) <-chan *machine {
	victim := make(chan *machine, 1)
	var seen atomic.Int64
	for _, m := range l.region.machines {
		n := m.up()
		tell := func(raft.Configuration) {
			if _, leads := n.Cluster().Leading(); leads && seen.Add(1) == int64(nth) {
				time.AfterFunc(betweenSites/6, func() {
					m.kill()
					victim <- m
				})
			}
		}
		m.onChange.Store(&tell)
	}
	return victim
}

func wantRefusal(t *testing.T, what string, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s = %v, want an error with %q", what, err, text)
	}
}

// risks returns the names of the risks that a node exports.
func risks(t *testing.T, m *machine) (names []string) {
	for _, family := range testutil.Must(m.up().Metrics().Gather())(t) {
		for _, series := range family.GetMetric() {
			if family.GetName() == "trent_risk" && series.GetGauge().GetValue() == 1 {
				names = append(names, series.GetLabel()[0].GetValue())
			}
		}
	}
	return names
}

func TestSwitchover(t *testing.T) {
	t.Parallel()
	withSites(t, func(t *testing.T, l *life, _ *rand.Rand) {
		ctx := t.Context()
		here, there := l.region.at(firstSite), l.region.at(secondSite)
		wantSites := func(after string, down []string, want string) {
			t.Helper()
			testutil.Must(here[0].up().Service().View(ctx))(t)
			if got := fmt.Sprint(here[0].up().Members().Sites(down)); got != want {
				t.Errorf("Sites after %s = %s, want %s", after, got, want)
			}
		}
		const before = "[{dc2 3 0 true true} {default 3 3 false false}]"
		time.Sleep(time.Minute)
		wantSites("a minute", nil, before)
		wantSites("the loss of two voters", []string{here[0].id(), here[1].id()}, "[{dc2 3 0 true false} {default 3 3 false false}]")

		err := switchover(ctx, there[0], "dc3")
		wantRefusal(t, "a switchover to an unknown site", err, "the sites are: dc2, default")
		if errkind.Status(err) != http.StatusConflict {
			t.Errorf("a refusal has status %d at a follower, want 409", errkind.Status(err))
		}
		there[1].hsm.Inject(hsmtest.Fault{})
		down := there[2].id()
		there[2].kill()
		err = switchover(ctx, here[0], secondSite)
		wantRefusal(t, "a switchover to a node whose HSM fails", err, there[1].id()+") is not ready to vote")
		wantRefusal(t, "a switchover to a node that is down", err, down+") is not ready to vote: it cannot be reached")
		there[1].hsm.Heal()
		there[2].boot()
		l.settle()
		time.Sleep(10 * time.Second) // for the node to see that its HSM is back
		dry := membership.SwitchoverRequest{Sites: []string{secondSite}, DryRun: true}
		if plan, err := here[0].up().Members().Switchover(ctx, dry); err != nil || len(plan.Voters) != 3 || len(plan.Standby) != 3 {
			t.Errorf("a dry run = %+v, %v, want three voters and three standby nodes", plan, err)
		}
		wantSites("refusals and a dry run", nil, before)

		// A client that makes three attempts, as the SDKs do, sees no failure at any node.
		var clients sync.WaitGroup
		var done atomic.Bool
		for _, m := range l.region.machines {
			clients.Go(func() {
				for i := 0; !done.Load(); i++ {
					root := l.region.root
					root.invocation = fmt.Sprint(m.name, i)
					a := new(answer)
					for ; a.lost() && root.attempt < 3; time.Sleep(50 * time.Millisecond) {
						root.attempt++
						a = call(m.up(), root, "UpdateKeyDescription", object{"KeyId": l.keys[0].id, "Description": root.invocation})
					}
					if a.status != http.StatusOK {
						t.Errorf("UpdateKeyDescription at %s = %d %s %s, want 200", m.name, a.status, a.code, a.text)
					}
				}
			})
		}
		for _, c := range [][2]string{
			{secondSite, "[{dc2 3 3 false false} {default 3 0 true true}]"},
			{secondSite, "[{dc2 3 3 false false} {default 3 0 true true}]"},
			{secondSite + " " + firstSite, "[{dc2 3 3 false false} {default 3 3 false false}]"},
			{firstSite, before},
		} {
			if err := switchover(ctx, here[1], strings.Fields(c[0])...); err != nil {
				t.Errorf("a switchover to %s: %v", c[0], err)
			}
			wantSites("a switchover to "+c[0], nil, c[1])
		}
		done.Store(true)
		clients.Wait()

		// An edited configuration gives no vote.
		there[0].stop()
		there[0].cfg.Site = firstSite
		there[0].begin(ctx)
		time.Sleep(time.Minute)
		wantSites("a standby node has named the voters' site", nil, before)
		if got := risks(t, there[0]); !slices.Contains(got, "site_refused") {
			t.Errorf("its risks = %v, want site_refused", got)
		}
		if err := here[0].up().Members().Remove(ctx, there[0].id()); err != nil {
			t.Errorf("Remove of a standby node: %v", err)
		}
		wantRefusal(t, "a switchover to two nodes", switchover(ctx, here[0], secondSite), "from 3 voters to 2")

		for _, m := range here[1:] {
			if err := here[0].up().Members().Remove(ctx, m.id()); err != nil {
				t.Errorf("Remove of a voter: %v", err)
			}
		}
		wantRefusal(t, "Remove of the last voter", here[0].up().Members().Remove(ctx, here[0].id()), "only standby nodes would be left")
	})
}

// The second site dies when the first of its nodes has a vote. The voters go on, status calls no
// site dispensable meanwhile, and the operator can turn back.
func TestTargetSiteDiesInASwitchover(t *testing.T) {
	t.Parallel()
	withSites(t, func(t *testing.T, l *life, _ *rand.Rand) {
		ctx := t.Context()
		here, there := l.region.at(firstSite), l.region.at(secondSite)
		wantSites := func(after, want string) {
			t.Helper()
			if got := fmt.Sprint(here[0].up().Members().CheckedSites(ctx)); got != want {
				t.Errorf("CheckedSites after %s = %s, want %s", after, got, want)
			}
		}
		time.Sleep(time.Minute)
		var once sync.Once
		cut := func(raft.Configuration) { once.Do(func() { l.linkSites(false) }) }
		for _, m := range here {
			m.onChange.Store(&cut)
		}
		wantRefusal(t, "the switchover", switchover(ctx, here[0], secondSite), "or switch back")
		wantSites("the loss of the second site", "[{dc2 3 1 false false} {default 3 3 true false}]")
		if err := switchover(ctx, here[1], firstSite); err != nil {
			t.Errorf("switching back without the second site: %v", err)
		}
		wantSites("switching back", "[{dc2 3 0 true true} {default 3 3 false false}]")

		l.linkSites(true)
		l.settle()
		if a := call(there[0].up(), l.region.root, "DescribeKey", object{"KeyId": l.keys[0].id}); a.status != http.StatusOK {
			t.Errorf("DescribeKey at the second site after its return = %d %s, want 200", a.status, a.code)
		}
		here[1].kill()
		here[2].kill()
		wantSites("the loss of two voters", "[{dc2 3 0 true false} {default 3 3 false false}]")
	})
}

func (m *machine) id() string { return m.up().Cluster().Identity().NodeID }

// Voters at three sites need nothing more.
func TestThreeSites(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		l := &life{world: w, region: newRegion(w.t, w.network, 1, 3, "us-east-1", w.dir, false)}
		w.lives = []*life{l}
		for i, m := range l.region.machines {
			m.stop()
			m.cfg.Site = fmt.Sprint("zone-", i)
			m.begin(context.Background())
			time.Sleep(2 * time.Second)
			if vital := slices.Contains(risks(t, m), "vital_site"); vital != (i == 0) {
				t.Errorf("with %d nodes at sites of their own, vital_site is listed: %v", i+1, vital)
			}
		}
		m := l.region.machine(w.network, 1, 3)
		wantRefusal(t, "a join without a site", l.region.admit(context.Background(), m, false), "sites are zone-0, zone-1, zone-2")
		m.cfg.Site = "zone-1"
		wantRefusal(t, "a standby among voters", l.region.admit(context.Background(), m, true), "the nodes of site zone-1 vote")
	})
}

func TestNoStandbyDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		l := &life{world: w, region: newRegion(w.t, w.network, 1, 2, "us-east-1", w.dir, true)}
		w.lives = []*life{l}
		first := l.region.machines[0]
		first.stop()
		first.level = 0
		first.begin(context.Background())
		wantRefusal(t, "a standby's join", l.region.admit(context.Background(), l.region.standbyMachine(), true), "upgrade the region first")
		wantRefusal(t, "a switchover", switchover(context.Background(), first, firstSite), "upgrade the region first")
	})
}

// While the standby site is away the voters work as before, and it serves nothing stale. When the
// voters are gone, a standby node takes over although its HSM has missed a rotation.
func TestStandbySiteIsAway(t *testing.T) {
	t.Parallel()
	withSites(t, func(t *testing.T, l *life, _ *rand.Rand) {
		ctx := t.Context()
		root, key := l.region.root, object{"KeyId": l.keys[0].id}
		leader, standby := l.region.machines[0], l.region.at(secondSite)[0]
		encrypt := func(m *machine) *answer {
			return call(m.up(), root, "Encrypt", object{"KeyId": l.keys[0].id, "Plaintext": historyText})
		}
		write := func(operation string) {
			t.Helper()
			began := time.Now()
			if a := call(leader.up(), root, operation, key); a.status != http.StatusOK || time.Since(began) >= betweenSites {
				t.Errorf("%s = %d %s after %v of virtual time, want 200 without a trip to the other site", operation, a.status, a.code, time.Since(began))
			}
		}
		lag := func() (most time.Duration) {
			for _, one := range leader.up().Members().StandbyLags() {
				most = max(most, one.Age)
			}
			return most
		}
		write("DisableKey")
		if a := encrypt(standby); a.code != "DisabledException" {
			t.Errorf("Encrypt at a standby node right after DisableKey = %d %s, want DisabledException", a.status, a.code)
		}
		write("EnableKey")

		l.linkSites(false)
		write("DisableKey")
		if a := encrypt(standby); a.status != http.StatusServiceUnavailable {
			t.Errorf("Encrypt at a standby node that is cut off = %d %s, want 503", a.status, a.code)
		}
		time.Sleep(time.Minute)
		write("EnableKey")
		got := risks(t, leader)
		if lag() < time.Minute || !slices.Contains(got, "dead_standby") || !slices.Contains(got, "vital_site") || slices.Contains(got, "dead_voter") {
			t.Errorf("after a minute the lag is %v and the risks are %v; want a minute, dead_standby and vital_site", lag(), got)
		}
		l.linkSites(true)
		l.settle()
		time.Sleep(20 * time.Second)
		if lag() > time.Second || slices.Contains(risks(t, leader), "dead_standby") {
			t.Errorf("with the line repaired the lag is %v and the risks are %v", lag(), risks(t, leader))
		}

		standby.hsm.Inject(hsmtest.Fault{Hang: true})
		(&history{life: l, t: t, desk: leader}).rotateDomainKey(false)
		sealed := encrypt(leader)
		l.settle()
		newest := hsm.DomainID(leader.up().Members().ActiveDomain())
		for _, m := range l.region.machines {
			m.kill()
		}
		standby.hsm.Heal()
		l.region.closing.Wait()
		if testutil.Must(standby.token.HasDomain(ctx, newest))(t) {
			if err := standby.token.DestroyDomain(ctx, newest); err != nil { // the hung import ended with the fault
				t.Fatal(err)
			}
		}
		st, _, err := node.LoadStopped(standby.cfg, true)
		if err != nil {
			t.Fatal(err)
		}
		b := &node.Birth{
			Config: standby.cfg, Log: slog.New(slog.DiscardHandler), State: st, OwnState: true,
			Event: region.OperatorEvent{Name: "RecoverQuorum"}, Outside: standby.outside(nil),
		}
		if err := b.Run(ctx); err != nil {
			t.Fatalf("recover quorum on a standby node: %v", err)
		}
		standby.begin(ctx)
		time.Sleep(5 * time.Second)
		if got := fmt.Sprint(standby.up().Members().Sites(nil)); got != "[{dc2 1 1 false false}]" {
			t.Errorf("Sites after the recovery = %s, want dc2 with its vote", got)
		}
		if a := call(standby.up(), root, "Decrypt", object{"CiphertextBlob": sealed.members["CiphertextBlob"]}); a.status != http.StatusOK {
			t.Errorf("Decrypt after the recovery = %d %s, want 200", a.status, a.code)
		}
	})
}
