package multiregion

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/link"
)

// TestCursorBounds: a cursor that this region has not made says nothing.
func TestCursorBounds(t *testing.T) {
	good := cursor(1, true, 2, account, strings.Repeat("k", 64))
	for what, c := range map[string]struct {
		change func([]byte) []byte
		good   bool
	}{
		"as made":                  {func(b []byte) []byte { return b }, true},
		"an id of one character":   {func(b []byte) []byte { return b[:len(b)-63] }, true},
		"no id":                    {func(b []byte) []byte { return b[:len(b)-64] }, false},
		"an id of 65 characters":   {func(b []byte) []byte { return append(b, 'k') }, false},
		"neither keys nor ends":    {func(b []byte) []byte { b[8] = 2; return b }, false},
		"a longer account":         {func(b []byte) []byte { b[8+1+8+12] = '1'; return b }, false},
		"nothing":                  {func([]byte) []byte { return nil }, false},
		"of another kind, in full": {func([]byte) []byte { return make([]byte, 24) }, false},
	} {
		if _, _, _, _, ok := parseCursor(c.change(bytes.Clone(good))); ok != c.good {
			t.Errorf("%s: %t", what, ok)
		}
	}
}

// TestWhatIsTold: what a home may say of its identities, and how much.
func TestWhatIsTold(t *testing.T) {
	key := fsm.AccessKey{ID: "AKIA0000000000000000", Account: account, Principal: "root", CreatedAt: 1, Version: 1}
	for what, c := range map[string]struct {
		told told
		good bool
	}{
		"nothing":                   {told{Position: 1}, true},
		"no position":               {told{}, false},
		"a key":                     {told{Position: 1, Rows: fsm.IdentityRows{AccessKeys: []fsm.AccessKey{key}}, Secrets: [][]byte{{1}}}, true},
		"a key without its secret":  {told{Position: 1, Rows: fsm.IdentityRows{AccessKeys: []fsm.AccessKey{key}}}, false},
		"a secret without its key":  {told{Position: 1, Secrets: [][]byte{{1}}}, false},
		"an account without its id": {told{Position: 1, Rows: fsm.IdentityRows{Accounts: []fsm.Account{{Version: 1}}}}, false},
		"a follower without a key":  {told{Position: 1, Followers: []fsm.Follower{{Name: "sa-east-1"}}}, false},
	} {
		b, err := encode(&c.told)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := decodeTold(b); (err == nil) != c.good {
			t.Errorf("%s: %v", what, err)
		}
	}
	first := fsm.SyncIdentities{Home: followed, Incarnation: 1, Position: 2, Full: true, Operator: account}
	for what, change := range map[string]func(*fsm.SyncIdentities){
		"incarnation": func(c *fsm.SyncIdentities) { c.Incarnation++ }, "position": func(c *fsm.SyncIdentities) { c.Position++ },
		"extent": func(c *fsm.SyncIdentities) { c.Full = false }, "operator": func(c *fsm.SyncIdentities) { c.Operator = "" },
		"followers": func(c *fsm.SyncIdentities) { c.Followers = []fsm.Follower{{Name: "a"}} },
	} {
		next, f := first, &fetched{}
		if err := f.add(&first, 1); err != nil {
			t.Fatal(err)
		}
		if change(&next); f.add(&next, 1) == nil {
			t.Errorf("parts with another %s belong together", what)
		}
	}
	row := fsm.SyncIdentities{Rows: fsm.IdentityRows{Accounts: make([]fsm.Account, 1)}}
	if f := (&fetched{rows: maxTold - 1, bytes: maxToldBytes - 1}); f.add(&row, 1) != nil || f.add(&fsm.SyncIdentities{}, 1) == nil {
		t.Error("the bytes have another bound")
	}
	if f := (&fetched{rows: maxTold - 1}); f.add(&row, 1) != nil || f.add(&row, 1) == nil {
		t.Error("the rows have another bound")
	}
}

// TestWhatARegionDoesNotServe: a region without the function that a request needs refuses it, and says why.
func TestWhatARegionDoesNotServe(t *testing.T) {
	l := newScaleLab(t, "eu-west-1", regionThere, 0)
	l.propose(&fsm.AllowFollower{Region: regionThere, Allow: true})
	e := New(Config{Cluster: l, Link: l})
	ask := func(r request) string {
		t.Helper()
		r.Version, r.Incarnation = version, l.State().OtherRegion(regionThere).Incarnation
		b, err := encode(&r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = e.Serve(t.Context(), regionThere, b); err == nil {
			return ""
		}
		return err.Error()
	}
	nonce := make([]byte, nonceSize)
	for kind, want := range map[kind]string{
		kindAsk: "answers no questions", kindPassOn: "does not accept forwarded requests", kindSessions: "hands out no session keys", kindIdentities: "out of bounds",
		kindDecide: "not the home", 99: "kind 99, which this version does not know",
	} {
		if got := ask(request{Kind: kind, Nonce: nonce}); !strings.Contains(got, want) {
			t.Errorf("kind %d: %q, want %q", kind, got, want)
		}
	}
	e.cfg.Identities = plainIdentities{&faults{}}
	part := binary.BigEndian.AppendUint64(nil, l.State().Index()+7)
	for want, r := range map[string]request{
		"out of bounds": {Nonce: nonce[1:]}, "unreadable cursor": {Nonce: nonce, Cursor: []byte{1}}, "ask again from the beginning": {Nonce: nonce, Cursor: append(part, make([]byte, 16)...)},
	} {
		r.Kind, r.Full = kindIdentities, true
		if got := ask(r); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if got := ask(request{Kind: kindPull, Cursor: []byte{1}}); !strings.Contains(got, "unreadable cursor") {
		t.Errorf("a pull goes on: %q", got)
	}
}

// TestDigestWakes: what is gossiped of a region wakes who follows it only if there is something new.
func TestDigestWakes(t *testing.T) {
	l := newScaleLab(t, "eu-west-1", regionThere, 0)
	e := New(Config{Cluster: l, Link: l})
	life := l.State().OtherRegion(regionThere).Incarnation
	l.propose(&fsm.MarkFeed{Region: regionThere, Incarnation: life, Position: 5})
	digest := func(incarnation, position uint64) []byte {
		return binary.BigEndian.AppendUint64(link.AppendIncarnation(nil, incarnation), position)
	}
	for _, c := range []struct {
		from   string
		digest []byte
		wakes  bool
	}{
		{regionThere, digest(life, 5), false}, {regionThere, digest(life, 6), true}, {regionThere, digest(life-1, 9), false}, {regionThere, digest(life+1, 1), true},
		{regionThere, digest(life, 6)[:12], false}, {regionThere, append(digest(life, 6), 1), false}, {regionThere, nil, false}, {"sa-east-1", digest(life, 6), false},
	} {
		e.Digest(c.from, c.digest)
		woken := false
		select {
		case <-e.peer(c.from).wake:
			woken = true
		default:
		}
		if woken != c.wakes {
			t.Errorf("%s, %x: %t", c.from, c.digest, woken)
		}
	}
}

// TestWaitsFor: which regions are asked about a key that waits for something.
func TestWaitsFor(t *testing.T) {
	const here, there, third = "eu-west-1", regionThere, "ap-southeast-2"
	st := newScaleLab(t, here, there, 0).State()
	members := func(change func([]fsm.Member)) []fsm.Member {
		all := []fsm.Member{{Region: third}, {Region: here}, {Region: "sa-east-1"}, {Region: there}}
		if change != nil {
			change(all)
		}
		return all
	}
	for what, c := range map[string]struct {
		key  fsm.Key
		want []string
	}{
		"nothing":                    {fsm.Key{Set: &fsm.KeySet{Primary: here, Members: members(nil)}}, nil},
		"the next primary":           {fsm.Key{Set: &fsm.KeySet{Primary: here, Updating: there, Members: members(nil)}}, []string{there}},
		"material of a new replica":  {fsm.Key{Set: &fsm.KeySet{Primary: third, Replica: true, Creating: true, Members: members(nil)}}, []string{third}},
		"a replica waits for nobody": {fsm.Key{Set: &fsm.KeySet{Primary: third, Replica: true, Members: members(nil)}}, nil},
		"an unknown primary":         {fsm.Key{Set: &fsm.KeySet{Primary: "sa-east-1", Replica: true, Creating: true}}, nil},
		"the deletion of all":        {fsm.Key{PendingWindowDays: 7, Set: &fsm.KeySet{Primary: here, Members: members(nil)}}, []string{third, there}},
		"its own deletion":           {fsm.Key{PendingWindowDays: 7, DeletionAt: 1, Set: &fsm.KeySet{Primary: here, Members: members(nil)}}, nil},
		"a replica that is made":     {fsm.Key{Set: &fsm.KeySet{Primary: here, Members: members(func(m []fsm.Member) { m[3].New = &fsm.NewReplica{} })}}, []string{third, there}},
		"the others, of one gone":    {fsm.Key{Set: &fsm.KeySet{Primary: here, Members: members(func(m []fsm.Member) { m[0].Gone = true })}}, []string{there}},
	} {
		if got := waitsFor(st, &c.key); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v", what, got)
		}
	}
}

// TestTrail: the age of a change is never told too low, and hardly too high, however long the trail is.
func TestTrail(t *testing.T) {
	began := time.Now()
	at := func(position uint64) time.Time { return began.Add(time.Duration(position) * time.Second) }
	var l trail
	now := at(3 * maxTrail)
	for position := uint64(1); position <= 3*maxTrail; position++ {
		l.note(position, at(position))
		l.note(position, now) // is no news
		if len(l.moments) > maxTrail {
			t.Fatalf("%d moments", len(l.moments))
		}
	}
	for position := uint64(1); position <= 3*maxTrail; position += 7 {
		if true, told := now.Sub(at(position)), l.age(position, now); told < true || told > true+16*time.Second {
			t.Errorf("position %d is told to be %v old, not %v", position, told, true)
		}
	}
	if l.age(3*maxTrail+1, now) != 0 {
		t.Error("what was not seen yet has an age")
	}
}

// TestManyChangesAreTold: changes that take several answers all arrive, keys and ends, and how many are left is known in between.
func TestManyChangesAreTold(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	const n = maxDocs + 10
	l, e := newTwins(t, n)
	there := l.twin.cfg.Cluster.(*scaleLab)
	if err := e.Pull(t.Context(), regionThere, true); err != nil {
		t.Fatal(err)
	}
	body := &fsm.SyncKeys{Region: "ap-southeast-2", Incarnation: 1}
	for k := range there.State().SetChanges(0, fsm.KeyRef{}) {
		d := *there.State().Doc(k)
		d.Version.Index++
		d.Members = append([]fsm.Member{{Region: "af-south-1", Since: 9}}, d.Members...)
		for i := range d.Materials {
			d.Materials[i].Domain, d.Materials[i].Blob = 1, make([]byte, 80)
		}
		body.Docs = append(body.Docs, d)
	}
	for i := range n { // ends of replicas that both had
		d := sampleDoc()
		d.ID, d.Primary = fmt.Sprintf("mrk-end-%04d", i), "ap-southeast-2"
		d.Members = []fsm.Member{{Region: "ap-southeast-2", Since: 1}, {Region: "eu-west-1", Since: 2}, {Region: regionThere, Since: 3}}
		body.Docs = append(body.Docs, d)
	}
	for part := range slices.Chunk(body.Docs, fsm.MaxSyncKeys) {
		there.propose(&fsm.SyncKeys{Region: body.Region, Incarnation: 1, Docs: part})
	}
	if left, first := after(there.State(), l.name, l.State().OtherRegion(regionThere).Position); left != 2*n || first == 0 {
		t.Errorf("%d changes are left, from %d on", left, first)
	}
	var took []int
	e.cfg.TookOver = func(region string, delay time.Duration) {
		took = append(took, e.Status()[1].Missing)
		if region != regionThere || delay < 0 {
			t.Errorf("%v of %s", delay, region)
		}
	}
	if err := e.Pull(t.Context(), regionThere, false); err != nil {
		t.Fatal(err)
	}
	if want := []int{2*n - maxDocs, 2*n - 2*maxDocs, 0}; !slices.Equal(took, want) {
		t.Errorf("left after each part: %v, want %v", took, want)
	}
	for k := range l.State().SetChanges(0, fsm.KeyRef{}) {
		if k.Set.Member("af-south-1") == nil {
			t.Fatalf("key %s was not told", k.ID)
		}
	}
	if calls, _ := l.round(func() error { return e.Pull(t.Context(), regionThere, false) }); calls != 1 {
		t.Errorf("afterwards a round takes %d calls", calls)
	}
}
