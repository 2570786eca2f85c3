package multiregion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/trentkms/trent/fsm"
)

// tended is what a leader has looked at of the keys that it looks after.
type tended struct {
	// position is where the feed was, others what the regions were known to know, when all keys were looked at that wait for something.
	position uint64
	others   string
	// asked is, by region, the last key that it was asked for.
	asked map[string]fsm.KeyRef
}

// queue is what a region is to be asked for: what comes after the last key that it was asked for, and then from the beginning. A key that
// waits for ever does not block those behind it.
type queue struct{ from, after []fsm.KeyRef }

func (q *queue) add(ref, asked fsm.KeyRef) {
	part := &q.after
	if compareRefs(ref, asked) <= 0 {
		part = &q.from
	}
	if len(*part) < maxWanted {
		*part = append(*part, ref)
	}
}

func (q *queue) refs() []fsm.KeyRef {
	all := append(q.after, q.from...)
	return all[:min(len(all), maxWanted)]
}

// known is what of the other regions' rows decides what is owed to a key that has not changed.
func known(st *fsm.State) string {
	b := fmt.Appendf(nil, "%d %v", st.Region().Incarnation(), st.Unheard())
	for o := range st.OtherRegions() {
		b = fmt.Appendf(b, "|%s %d %d %d %d %v %d", o.Name, o.State, o.Incarnation, o.Fence, o.Forgets, o.Forgotten, o.Trusted)
	}
	return string(b)
}

// tend does what this region owes its sets and, when it is due, asks the regions on which something waits: most of them tell by
// themselves, by a poke. It looks at what has changed, when it is due at all keys that are known to wait for something, and with all, or
// when it has become known of a region what decides about others, at every key.
func (e *Engine) tend(ctx context.Context, seen *tended, all, due bool) error {
	st := e.cfg.Cluster.State()
	if st.Region() == nil || st.Region().Reborn {
		return nil
	}
	asking := &e.peer(st.Region().Name).telling // no region tells itself anything: its own flag is free for this
	position, others := st.LastSetChange(), known(st)
	rows := st.SetChanges(seen.position, fsm.KeyRef{})
	if all = all || others != seen.others || due && !asking.Load() && e.missed.Swap(false); all {
		rows = st.SetChanges(0, fsm.KeyRef{})
	} else if due {
		rows = st.Unsettled(fsm.KeyRef{})
	}
	var owed, inherited []fsm.KeyRef // inherited are those that this region would take over from a lost primary
	waiting := map[string]*queue{}   // by the region that has to be asked
	for k := range rows {
		if !all && !k.Unsettled() {
			continue
		}
		ref := fsm.KeyRef{Account: k.Account, ID: k.ID}
		switch {
		case !st.Owes(k):
		case k.Replica():
			inherited = append(inherited, ref)
		default:
			owed = append(owed, ref)
		}
		if !due {
			continue
		}
		for _, name := range waitsFor(st, k) {
			if waiting[name] == nil {
				waiting[name] = &queue{}
			}
			waiting[name].add(ref, seen.asked[name])
		}
	}
	if len(inherited) > 0 {
		if !e.once(asking, func() { e.quietly(ctx, e.tendKeys(ctx, e.unopposed(ctx, st, inherited))) }) {
			e.missed.Store(true)
		}
	} else if ref := e.unasked.Load(); due && ref != nil {
		e.once(asking, func() { e.askAgain(ctx, *ref) })
	}
	if err := e.tendKeys(ctx, owed); err != nil {
		return err
	}
	for name, q := range waiting {
		refs := q.refs()
		seen.asked[name] = refs[len(refs)-1]
		e.once(&e.peer(name).telling, func() { e.quietly(ctx, e.tell(ctx, name, refs)) })
	}
	seen.position, seen.others = position, others
	if all {
		e.once(&e.peer(st.Region().Name).ending, func() { e.quietly(ctx, e.dropEnds(ctx)) })
	}
	return nil
}

// tendKeys does what this region owes the sets of some keys.
func (e *Engine) tendKeys(ctx context.Context, keys []fsm.KeyRef) error {
	slices.SortFunc(keys, compareRefs)
	for part := range slices.Chunk(keys, fsm.MaxSyncKeys) {
		if err := e.propose(ctx, &fsm.TendKeys{Keys: part}); err != nil {
			return err
		}
		e.Changed()
	}
	return nil
}

// unopposed returns those of keys, whose primary is lost, that this region can take over. A set may have gone on without this region. Only its
// members know that, so every region is asked first. All have forgotten the lost region by now: nobody will learn more of it.
func (e *Engine) unopposed(ctx context.Context, st *fsm.State, keys []fsm.KeyRef) []fsm.KeyRef {
	newest := make(map[fsm.KeyRef]fsm.SetVersion) // that others tell of
	left := make(map[fsm.KeyRef]string)           // to regions that lead these keys instead
	one := keys[0]
	e.unasked.Store(&one)
	for _, name := range st.FederatedRegions() {
		docs, err := e.ask(ctx, name, st.OtherRegion(name).Incarnation, keys, true)
		if err != nil {
			e.quietly(ctx, err)
			return nil
		}
		for i := range docs {
			ref := fsm.KeyRef{Account: docs[i].Account, ID: docs[i].ID}
			if docs[i].Version.Compare(newest[ref]) > 0 {
				newest[ref] = docs[i].Version
			}
			if k := st.Key(ref.Account, ref.ID); k != nil && st.LeavesTo(k, name, &docs[i]) {
				left[ref] = name
			}
		}
	}
	now := e.cfg.Cluster.State()
	if !slices.Equal(now.Lives(), st.Lives()) { // one of them may be about to lead the same keys
		return nil
	}
	e.unasked.Store(nil)
	var doubted, elsewhere []fsm.KeyRef
	keys = slices.DeleteFunc(keys, func(ref fsm.KeyRef) bool {
		k := now.Key(ref.Account, ref.ID)
		if k == nil || !now.Owes(k) {
			return true
		}
		switch {
		case newest[ref].Compare(k.Set.Version) > 0:
			doubted = append(doubted, ref)
		case left[ref] != "":
			elsewhere = append(elsewhere, ref)
		default:
			return false
		}
		return true
	})
	if len(elsewhere) > 0 {
		e.log.Info("multi-Region keys: another region, whose incarnation is older, will become the primary of the keys that lost theirs",
			"keys", len(elsewhere), "first", elsewhere[0].ID, "region", left[elsewhere[0]])
	}
	if len(doubted) > 0 {
		e.log.Warn("multi-Region keys: this region will not become the primary of keys that lost theirs, "+
			"because a peer reports newer versions without a signature; "+
			"start a new incarnation to decide whether to trust that peer",
			"keys", len(doubted), "first", doubted[0].ID, "command", "trent operator region renew")
	}
	return keys
}

// askAgain asks the regions about one of the keys about which not all have answered. The others are looked at again only when all answer: a region
// can be away for long, and the keys can be many.
func (e *Engine) askAgain(ctx context.Context, ref fsm.KeyRef) {
	st := e.cfg.Cluster.State()
	for _, name := range st.FederatedRegions() {
		if _, err := e.ask(ctx, name, st.OtherRegion(name).Incarnation, []fsm.KeyRef{ref}, true); err != nil {
			e.quietly(ctx, err)
			return
		}
	}
	e.unasked.Store(nil)
	e.missed.Store(true)
}

// quietly logs an error of something that is retried anyway.
func (e *Engine) quietly(ctx context.Context, err error) {
	if ctx.Err() == nil && err != nil {
		e.log.Debug("multi-Region keys: a pending change is waiting for an unreachable region", "error", err)
	}
}

func compareRefs(a, b fsm.KeyRef) int {
	return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.ID, b.ID))
}

// waitsFor are the regions on which something about a key waits.
func waitsFor(st *fsm.State, k *fsm.Key) (names []string) {
	s, home := k.Set, st.Region().Name
	add := func(name string) {
		if o := st.OtherRegion(name); o != nil && o.State == fsm.RegionFederated && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	switch {
	case s.Updating != "":
		add(s.Updating)
	case s.Creating:
		add(s.Primary)
	case s.Replica:
	case k.PendingWindowDays != 0 && k.DeletionAt == 0:
		for i := range s.Members {
			add(s.Members[i].Region)
		}
	default:
		for i := range s.Members {
			m := &s.Members[i]
			if m.Region != home && (m.New != nil || k.Unsettled() && !m.Gone) {
				add(m.Region)
			}
		}
	}
	return names
}

// tell sends a region the state of keys here and takes over their state there.
func (e *Engine) tell(ctx context.Context, region string, refs []fsm.KeyRef) error {
	st := e.cfg.Cluster.State()
	var p part
	for _, ref := range refs {
		if k := st.Key(ref.Account, ref.ID); k != nil && k.Set != nil && !st.Held(k) {
			if d := st.Doc(k); !d.Creating || d.Version.Index > 0 {
				p.add(d)
			}
		}
		if p.full() {
			break
		}
	}
	a, err := e.call(ctx, region, &request{Kind: kindTell, Docs: p.docs, Keys: refs})
	if err != nil {
		return err
	}
	return e.take(ctx, region, a.Incarnation, a.Docs)
}

// dropEnds forgets the ends of replicas that no other region has in the set any more. A region that does not answer holds up only the ends
// of sets that it is in.
func (e *Engine) dropEnds(ctx context.Context) error {
	st := e.cfg.Cluster.State()
	var drop []fsm.EndRef
	silent := make(map[string]error)
	for end := range st.ReplicaEnds() {
		if len(drop) == fsm.MaxSyncKeys {
			break
		}
		if e.endIsOver(ctx, st, end, silent) {
			drop = append(drop, fsm.EndRef{Account: end.Account, ID: end.ID, ChangedAt: end.ChangedAt})
		}
	}
	err := errors.Join(slices.Collect(maps.Values(silent))...)
	if len(drop) > 0 {
		err = errors.Join(err, e.propose(ctx, &fsm.DropEnds{Ends: drop}))
	}
	return err
}

// endIsOver asks the regions of the set. It adds those that fail to silent, and asks none of those there.
func (e *Engine) endIsOver(ctx context.Context, st *fsm.State, end *fsm.ReplicaEnd, silent map[string]error) bool {
	home := st.Region().Name
	ref := fsm.KeyRef{Account: end.Account, ID: end.ID}
	if slices.ContainsFunc(end.Members, func(name string) bool { return silent[name] != nil }) {
		return false
	}
	for _, name := range end.Members {
		o := st.OtherRegion(name)
		if name == home || o == nil || o.State != fsm.RegionFederated {
			continue
		}
		a, err := e.call(ctx, name, &request{Kind: kindTell, Keys: []fsm.KeyRef{ref}, Docs: []fsm.KeyDoc{*st.EndDoc(end)}})
		if err != nil {
			silent[name] = fmt.Errorf("asking region %s for keys that were deleted: %w", name, err)
			return false
		}
		if slices.ContainsFunc(a.Docs, func(d fsm.KeyDoc) bool { return d.ID == end.ID && d.Has(home) }) {
			if err := e.take(ctx, name, a.Incarnation, a.Docs); err != nil {
				silent[name] = err
			}
			return false
		}
	}
	return true
}
