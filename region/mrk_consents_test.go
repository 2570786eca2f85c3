package region

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// records are audit records by region, with the events behind the records of what operators, or a region by itself, did.
type records struct {
	sync.Mutex
	of     map[string][]string
	events map[string][]OperatorEvent
}

// recorder renders the operators' events of a region.
func (r *records) recorder(region string) func(OperatorEvent) []byte {
	return func(ev OperatorEvent) []byte {
		r.Lock()
		defer r.Unlock()
		r.events[region] = append(r.events[region], ev)
		return []byte(`{}`)
	}
}

// told returns a region's events so far: those of its operators, or its own.
func (r *records) told(region string, internal bool) []OperatorEvent {
	r.Lock()
	defer r.Unlock()
	return slices.DeleteFunc(slices.Clone(r.events[region]), func(ev OperatorEvent) bool { return ev.Internal != internal })
}

func (r *records) add(region string, audit []byte) {
	r.Lock()
	defer r.Unlock()
	r.of[region] = append(r.of[region], strings.Split(string(audit), "\n")...)
}

func (r *records) has(region, text string) bool {
	r.Lock()
	defer r.Unlock()
	return slices.ContainsFunc(r.of[region], func(s string) bool { return strings.Contains(s, text) })
}

// created is the content of the lab's record of a replica's creation (regionsLab.answer).
func created(id string) string { return `"CreateKey","keyId":"` + id }

// addUnasked makes a region add another one to the set of a new key without asking it. The other region may have agreed when it kept no
// consents, or never.
func (f *regionsLab) addUnasked(from, to string) (id string) {
	f.t.Helper()
	id = f.labs[from].createKey(multi).KeyID
	f.propose(from, &fsm.AddReplica{Key: fsm.KeyRef{Account: labAccount, ID: id}, Region: to, New: fsm.NewReplica{
		Policy: `{"Id":"a policy of the other region"}`, Record: []byte(`{"eventName":"a text of the other region"}`),
	}})
	return id
}

// uninvited: if a region adds another one to a key's set without asking it, no key is made there, and nothing is written into the other
// region's audit log.
func (f *regionsLab) uninvited(t *testing.T) {
	id := f.addUnasked(regionC, regionA)
	f.await(regionC, id, "settled", func(k *fsm.Key) bool { return !k.Unsettled() && k.Set != nil })
	if k := f.labs[regionA].node.State().Key(labAccount, id); k != nil {
		t.Errorf("a key that nobody asked for, with the key policy %s", k.Policy)
	}
	if f.recorded.has(regionA, "a text of the other region") {
		t.Error("the audit log has what another region has written")
	}
}

// handOuts: a region that hands out secrets records which region got them in which incarnation and, for key material, the keys.
func (f *regionsLab) handOuts(t *testing.T) {
	a := f.labs[regionA].service
	id := f.labs[regionA].createKey(multi).KeyID
	out, err := f.replicate(regionA, id, regionB)
	testutil.Must(out, err)(f.labs[regionA].t)
	f.awaitEnabled(regionB, id)
	st := f.labs[regionA].node.State()
	if _, err := a.HandOutSessionKeys(t.Context(), st, st.OtherRegion(regionB), make([]byte, 32)); err != nil {
		t.Fatal(err)
	}
	told := f.recorded.told(regionA, true)
	life := strconv.FormatUint(f.labs[regionB].node.State().Region().Incarnation(), 10)
	for event, keys := range map[string][]Resource{"HandOutKeyMaterial": {{labAccount, a.names.Key(labAccount, id)}}, "HandOutSessionKeys": nil} {
		if !slices.ContainsFunc(told, func(ev OperatorEvent) bool {
			return ev.Name == event && ev.Account == labAccount && slices.Equal(ev.Details, []Note{{"region", regionB}, {"incarnation", life}}) && slices.Equal(ev.Resources, keys)
		}) {
			t.Errorf("%s is not in %+v", event, told)
		}
	}
}

// TestPromisesOfBefore: a replica that was under way when a region began to require consents is made, however long the cut; later ones need
// a consent.
func TestPromisesOfBefore(t *testing.T) {
	f := newRegionsLabOf(t, false, regionA, regionB)
	f.net.Isolate(regionB, true)
	id := f.addUnasked(regionA, regionB)
	b := f.labs[regionB]
	if err := b.service.RunDue(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r := b.node.State().Region().Consents; r == nil || !slices.Equal(r.Promised, []string{regionA}) {
		t.Fatalf("all nodes know consents, and the region wants %+v", r)
	}
	b.pass(5 * day)
	f.net.Isolate(regionB, false)
	f.awaitEnabled(regionB, id)
	f.await(regionB, id, "has heard all promises", func(*fsm.Key) bool {
		if err := f.engines[regionB].Pull(t.Context(), regionA, true); err != nil {
			t.Log(err)
		}
		return len(b.node.State().Region().Consents.Promised) == 0
	})
	id = f.addUnasked(regionA, regionB)
	f.await(regionA, id, "settled", func(k *fsm.Key) bool { return !k.Unsettled() && k.Set != nil })
	if b.node.State().Key(labAccount, id) != nil {
		t.Error("a later replica was made without a consent")
	}
}
