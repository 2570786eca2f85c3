package federation

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Forgetting says what forgetting a region does here.
type Forgetting struct {
	Region string `json:"region"`
	Fence  uint64 `json:"fence"`
	// KeysShared counts the multi-Region keys with a member there, PrimariesThere those whose primary is there. Another region takes over
	// these.
	KeysShared     int `json:"keysShared"`
	PrimariesThere int `json:"primariesThere"`
	// Reachable says that the region answers. Then it is not lost, and forgetting it loses what it alone has.
	Reachable bool `json:"reachable"`
	// Elsewhere are the other regions whose operators still have to forget it, as far as this region knows.
	Elsewhere []string `json:"elsewhere,omitempty"`
	// IdentityHome says that the region decides about this region's identities. Once it is forgotten, this region does.
	IdentityHome bool `json:"identityHome,omitempty"`
	DryRun       bool `json:"dryRun,omitempty"`
}

// OnlyTold reports whether it was a dry run.
func (f *Forgetting) OnlyTold() bool { return f != nil && f.DryRun }

// ForgetRegion marks a region as lost for good. The fence is the same in every region: the one that another region has announced, or a new
// one above every possible term. With dryRun it only reports what would happen. A region that is reachable is forgotten only with force.
func (r *Regions) ForgetRegion(ctx context.Context, name string, dryRun, force bool) (*Forgetting, error) {
	o, err := r.find(ctx, name)
	if err != nil {
		return nil, err
	}
	if (o.State == fsm.RegionIntroduced || o.State == fsm.RegionPending) && o.Fence == 0 {
		return nil, fmt.Errorf("region %s is %s: there is nothing to forget; 'trent operator region remove %s' takes it off the list", name, stateName(o.State), name)
	}
	defer r.unhearUnlessLeading()
	r.askForgotten(ctx, name)
	said, elsewhere := r.forgottenElsewhere(o)
	if o.Away() && !elsewhere {
		return &Forgetting{Region: name, Fence: o.Fence, Elsewhere: r.stillKnownBy(r.node.State(), o), DryRun: dryRun}, nil
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	out := &Forgetting{Region: name, Fence: max(uint64(r.service.Now().UnixMilli()), st.Fenced()+1), DryRun: dryRun}
	if elsewhere && said.Fence != 0 && (st.Signs() || said.Fence > st.Fenced()) {
		out.Fence = said.Fence
	}
	out.KeysShared, out.PrimariesThere = st.SharedWith(name)
	out.IdentityHome = st.Home() != nil && st.Home().Name == name
	for _, p := range r.wire.Peers() {
		if p.Region == name {
			out.Reachable = p.Reachable
		}
	}
	for o := range st.OtherRegions() {
		if o.State == fsm.RegionFederated && o.Name != name && !r.saidForgotten(o.Name, name, out.Fence) && r.mayKnow(o.Name, name) {
			out.Elsewhere = append(out.Elsewhere, o.Name)
		}
	}
	if dryRun {
		return out, nil
	}
	if out.Reachable && !force {
		return nil, heldError{fmt.Errorf("region %s is reachable: it is not lost. Use 'trent operator region remove', or --force to give it up anyway", name)}
	}
	err = r.commit(ctx, &fsm.ForgetRegion{Name: name, Fence: out.Fence}, "ForgetRegion", name, region.Note{Name: "fence", Value: fmt.Sprint(out.Fence)})
	return out, err
}

// askForgotten asks every reachable region what it has forgotten, so that two operators do not choose two fences.
func (r *Regions) askForgotten(ctx context.Context, name string) {
	self, _, err := r.describe(ctx)
	if err != nil {
		return
	}
	for _, p := range r.wire.Peers() {
		if p.Region == name || !p.Reachable {
			continue
		}
		limit, cancel := context.WithTimeout(ctx, 3*time.Second)
		said, err := r.hello(self, p.Region)
		if err == nil {
			err = r.greet(limit, p.Region, said)
		}
		cancel()
		if err != nil {
			r.log.Info("federation: could not ask a region what it has forgotten", "region", p.Region, "error", err)
		}
	}
}

// forgottenElsewhere returns the fence with which another region has forgotten one that is not forgotten here, or only with a lower fence:
// the highest fence counts. Fence is 0 if this region's operator has to choose one.
func (r *Regions) forgottenElsewhere(o *fsm.OtherRegion) (Forgotten, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f, ok := r.announced[o.Name]
	return f, ok && (f.Fence > o.Fence || f.Fence == 0 && o.Fence == 0)
}

// stillKnownBy returns the federated regions that have not forgotten a region that is forgotten here, as far as they have said. If a region
// only says how many it has forgotten, the order of the fences shows which. Before the synchronization has said anything, the leader may
// have heard it from the region itself.
func (r *Regions) stillKnownBy(st *fsm.State, o *fsm.OtherRegion) (names []string) {
	if !o.Away() || o.Fence == 0 {
		return nil
	}
	rank := 0
	for other := range st.OtherRegions() {
		if other.Fence != 0 && other.Fence <= o.Fence {
			rank++
		}
	}
	for other := range st.OtherRegions() {
		forgot := other.Forgets >= rank
		if st.TellsForgotten(other) {
			forgot = slices.ContainsFunc(other.Forgotten, func(f fsm.Forgot) bool { return f.Region == o.Name && f.Fence >= o.Fence })
		}
		if other.State == fsm.RegionFederated && !forgot && !r.saidForgotten(other.Name, o.Name, o.Fence) {
			names = append(names, other.Name)
		}
	}
	return names
}

// saidForgotten reports whether a region has said that it has forgotten another one, with this fence or a higher one.
func (r *Regions) saidForgotten(by, name string, fence uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.said[saying{by, name}] >= fence
}

// hearPartners notes which regions another one is federated with.
func (r *Regions) hearPartners(by string, all []description) {
	names := make([]string, 0, min(len(all), maxForgottenSaid))
	for i := range all[:cap(names)] {
		names = append(names, all[i].Name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.partnersOf[by] = names
}

// mayKnow reports whether a region may be federated with another one: it has said that it is, or has said nothing yet. If it is not, it has
// nothing to forget.
func (r *Regions) mayKnow(region, other string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	names, told := r.partnersOf[region]
	return !told || slices.Contains(names, other)
}

// saying names a forgotten region and the region that says it has forgotten it.
type saying struct{ by, forgotten string }

// Unforgotten returns, for each region that was forgotten in some region, the regions that still have to forget it. This region can be one
// of them.
func (r *Regions) Unforgotten() map[string][]string {
	st := r.node.State()
	all := map[string][]string{}
	for o := range st.OtherRegions() {
		if o.Away() {
			all[o.Name] = r.stillKnownBy(st, o)
		}
		if _, elsewhere := r.forgottenElsewhere(o); elsewhere {
			all[o.Name] = append(all[o.Name], r.service.Region())
		}
	}
	return all
}

// remindAfter is how long other regions must have kept a forgotten region before the log says so: those that forgot it earlier need a
// moment to report that.
const remindAfter = 5 * time.Second

// reminder is what the leader has logged about a region that waits for an operator.
type reminder struct {
	state   fsm.RegionState
	since   time.Time
	in      string // where, at since
	said    string
	waiting bool // something was said, and not yet that it is over
}

// remind logs which regions wait for consent, and which forgotten regions still have to be forgotten elsewhere. It logs each change once,
// and when all is done.
func (r *Regions) remind(log *slog.Logger, now time.Time, told map[string]*reminder) {
	st := r.node.State()
	for o := range st.OtherRegions() {
		if o.State != fsm.RegionIntroduced && (o.State != fsm.RegionForgotten || o.Fence == 0) {
			delete(told, o.Name)
			continue
		}
		m := told[o.Name]
		if m == nil || m.state != o.State {
			m = &reminder{state: o.State, since: now}
			told[o.Name] = m
		}
		if o.State == fsm.RegionIntroduced {
			if !m.waiting && now.Sub(m.since) >= remindAfter {
				m.waiting = true
				log.Warn("federation: a region was introduced and awaits this operator's confirmation", "region", o.Name, "by", o.By,
					"authority", fingerprint(o.CA), "command", "trent operator region confirm "+o.Name)
			}
			continue
		}
		in := strings.Join(r.stillKnownBy(st, o), ", ")
		if in != m.in {
			m.in, m.since = in, now
		}
		switch {
		case in == "" && m.waiting:
			m.waiting, m.said = false, ""
			log.Info("federation: a region was forgotten everywhere", "region", o.Name)
		case in != "" && in != m.said && now.Sub(m.since) >= remindAfter:
			m.waiting, m.said = true, in
			log.Warn("federation: a region that is forgotten here must be forgotten elsewhere too; until then no region replaces it as primary",
				"region", o.Name, "in", in, "command", "trent operator region forget "+o.Name)
		}
	}
}

// forgottenHere returns the regions that this one has forgotten.
func forgottenHere(st *fsm.State) (all []Forgotten) {
	for o := range st.OtherRegions() {
		if o.Away() {
			all = append(all, Forgotten{o.Name, o.Fence})
		}
	}
	return all
}

// maxForgottenSaid bounds how many forgotten regions are remembered for each region that names them.
const maxForgottenSaid = 64

// fenceAhead is how far apart the clocks of two regions may be. A fence is the time at which an operator forgot a region, and one that is
// further ahead is not taken over.
const fenceAhead = 24 * time.Hour

// hearForgotten notes what another region has forgotten. Only this region's operator can forget it here too.
func (r *Regions) hearForgotten(st *fsm.State, by string, all []Forgotten) {
	r.mu.Lock()
	maps.DeleteFunc(r.said, func(s saying, _ uint64) bool { return s.by == by })
	maps.DeleteFunc(r.announced, func(name string, f Forgotten) bool { // that region has accepted it again
		return f.Region == by && !slices.ContainsFunc(all, func(f Forgotten) bool { return f.Region == name })
	})
	for _, f := range all[:min(len(all), maxForgottenSaid)] {
		r.said[saying{by, f.Region}] = f.Fence
	}
	r.mu.Unlock()
	latest := uint64(r.service.Now().Add(fenceAhead).UnixMilli())
	for _, f := range all {
		if f.Fence > latest {
			f.Fence = 0 // this region's operator has to choose one
		}
		o := st.OtherRegion(f.Region)
		if o == nil || o.State != fsm.RegionFederated && (o.Fence == 0 || !st.Signs()) {
			continue
		}
		_, known := r.forgottenElsewhere(o)
		r.mu.Lock()
		if before, ok := r.announced[f.Region]; !ok || before.Fence < f.Fence {
			r.announced[f.Region] = Forgotten{by, f.Fence}
		}
		r.mu.Unlock()
		if _, news := r.forgottenElsewhere(o); !news || known {
			continue
		}
		if o.Away() {
			r.log.Warn("federation: another region forgot a lost region at a later point than this one did; "+
				"forget it here again so that both ignore the same late changes",
				"region", f.Region, "by", by, "fence", f.Fence, "command", "trent operator region forget "+f.Region)
		} else {
			r.log.Warn("federation: another region has forgotten a region that is federated here; if that is intended, forget it here too",
				"region", f.Region, "by", by, "fence", f.Fence, "command", "trent operator region forget "+f.Region)
		}
	}
}
