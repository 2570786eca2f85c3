package federation

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/region/membership"
)

// TestTokenBounds: what the text of a federation token may say.
func TestTokenBounds(t *testing.T) {
	good := federationToken{From: "us-east-1", For: "eu-west-1", Pin: make([]byte, 32), Addresses: []string{"a:1"}, Secret: make([]byte, federationSecretSize)}
	for what, c := range map[string]struct {
		change func(*federationToken)
		good   bool
	}{
		"a token":                   {func(*federationToken) {}, true},
		"a pin of 31 bytes":         {func(t *federationToken) { t.Pin = t.Pin[1:] }, false},
		"a secret of 31 bytes":      {func(t *federationToken) { t.Secret = t.Secret[1:] }, false},
		"no region that made it":    {func(t *federationToken) { t.From = "" }, false},
		"no region that it is for":  {func(t *federationToken) { t.For = "x" }, false},
		"no address":                {func(t *federationToken) { t.Addresses = nil }, false},
		"32 addresses":              {func(t *federationToken) { t.Addresses = slices.Repeat(t.Addresses, maxRegionAddresses) }, true},
		"33 addresses":              {func(t *federationToken) { t.Addresses = slices.Repeat(t.Addresses, maxRegionAddresses+1) }, false},
		"an address without a port": {func(t *federationToken) { t.Addresses = []string{"a:1", "a"} }, false},
		"more than a token has": {func(t *federationToken) {
			t.Addresses = []string{"a:1", strings.Repeat("a", maxFederationToken) + ":1"}
		}, false},
	} {
		tok := good
		c.change(&tok)
		text, err := tok.reveal()
		if err != nil {
			t.Fatal(err)
		}
		back, err := parseFederationToken(text)
		if (err == nil) != c.good || c.good && !reflect.DeepEqual(*back, tok) {
			t.Errorf("%s: %+v, %v", what, back, err)
		}
		if _, err := parseFederationToken(strings.TrimPrefix(text, federationTokenPrefix)); err == nil {
			t.Errorf("%s is taken without what tells that it is one", what)
		}
	}
}

// TestDescriptionIsARow: a region's row has all that the region has said of itself, and another word of it is news.
func TestDescriptionIsARow(t *testing.T) {
	d := description{Name: "eu-west-1", Partition: "aws", ClusterID: "c", Incarnation: 5, CA: []byte{1}, Addresses: []string{"a:1"}, Transport: []byte{2}, Mechanism: 3, Signing: []byte{4}}
	row := d.row(fsm.RegionFederated, 9)
	if back := describeRow(&row, "aws"); !reflect.DeepEqual(back, d) || row.State != fsm.RegionFederated || row.CreatedAt != 9 {
		t.Errorf("%+v is kept as %+v", d, row)
	}
	if d.tells(&row) {
		t.Error("what is known is news")
	}
	for what, change := range map[string]func(*description){
		"cluster": func(d *description) { d.ClusterID = "d" }, "authority": func(d *description) { d.CA = nil }, "address": func(d *description) { d.Addresses = nil },
		"transport key": func(d *description) { d.Transport = nil }, "mechanism": func(d *description) { d.Mechanism++ }, "later life": func(d *description) { d.Incarnation++ },
	} {
		other := d
		if change(&other); !other.tells(&row) {
			t.Errorf("another %s is no news", what)
		}
	}
	if d.Incarnation--; d.tells(&row) {
		t.Error("an earlier life is news")
	}

	// What only synchronization writes starts over when a region is consented to.
	full := reflect.New(reflect.TypeFor[fsm.OtherRegion]()).Elem()
	for i := range full.NumField() {
		switch f := full.Field(i); f.Kind() {
		case reflect.String:
			f.SetString("x")
		case reflect.Slice:
			f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		case reflect.Bool:
			f.SetBool(true)
		case reflect.Uint64, reflect.Uint8:
			f.SetUint(1)
		case reflect.Int64, reflect.Int:
			f.SetInt(1)
		default:
			t.Fatalf("%s of %s", full.Type().Field(i).Name, f.Kind())
		}
	}
	clearSynchronized(full.Addr().Interface().(*fsm.OtherRegion))
	var kept []string
	for i := range full.NumField() {
		if !full.Field(i).IsZero() {
			kept = append(kept, full.Type().Field(i).Name)
		}
	}
	if want := "Name ClusterID Incarnation CA Addresses Transport Mechanism Signing State CreatedAt By Sessions Follows Allowed"; strings.Join(kept, " ") != want {
		t.Errorf("kept: %v", kept)
	}
}

// TestOneRegionAmongMany: what a region says to its operator of tokens and of regions that it only knows from its state, and what it refuses.
func TestOneRegionAmongMany(t *testing.T) {
	a := newSigner(t, "us-east-1", "cluster-a")
	ctx := a.long()
	if err := a.Regions.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	for life, good := range map[time.Duration]bool{time.Second - 1: false, time.Second: true, membership.MaxTokenLife: true, membership.MaxTokenLife + 1: false} {
		text, expires, err := a.NewToken(ctx, "eu-west-1", life)
		if (err == nil) != good || (text != "") != good || good && time.Until(expires).Round(time.Minute) != life.Round(time.Minute) {
			t.Errorf("a token for %v: until %v, %v", life, expires, err)
		}
	}
	for name, want := range map[string]string{"": "is not a valid region name", a.Region: "cannot federate with itself"} {
		if _, _, err := a.NewToken(ctx, name, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("a token for %q: %v", name, err)
		}
	}
	module := a.Nodes[0].Module.(*hsmtest.Faulty)
	module.Inject(hsmtest.Fault{Method: "Random"})
	if text, _, err := a.NewToken(ctx, "eu-west-1", 0); err == nil {
		t.Errorf("a token that anybody could guess: %s", text)
	}
	module.Heal()
	a.signed.Store(nil)
	module.Inject(hsmtest.Fault{Method: "Load"})
	if _, _, err := a.NewToken(ctx, "eu-west-1", 0); err == nil {
		t.Error("a token of a region that cannot sign what it says of itself")
	}
	module.Heal()

	// It is federated with two regions, one of which is the home of its identities. Both are away.
	st := a.node.State()
	keys, at := st.RegionKeys(), a.service.Now().UnixMilli()
	put := func(name string, state fsm.RegionState) {
		t.Helper()
		if err := a.service.ProposeSetup(ctx, &fsm.PutOtherRegion{Region: fsm.OtherRegion{
			Name: name, ClusterID: name, Incarnation: 7, CA: st.Authority().Cert, Transport: keys.Transport.Public, Mechanism: keys.Mechanism, Signing: keys.Signing.Public, State: state,
		}}); err != nil {
			t.Fatal(err)
		}
	}
	put("eu-west-1", fsm.RegionFederated)
	put("eu-west-2", fsm.RegionFederated)
	put("eu-west-3", fsm.RegionPending)
	if err := a.service.ProposeSetup(ctx, &fsm.AllowFollower{Region: "eu-west-2", Allow: true}); err != nil {
		t.Fatal(err)
	}
	if err := a.service.ProposeSetup(ctx, &fsm.PutFollower{Region: "eu-west-2", Incarnation: 7, Follows: true}); err != nil {
		t.Fatal(err)
	}
	if err := a.Unfederate(ctx, "eu-west-2"); err == nil || !strings.Contains(err.Error(), "trent operator region share eu-west-2 --stop") {
		t.Errorf("a region that follows is left alone: %v", err)
	}
	a.SetLag(func() map[string]Lag {
		return map[string]Lag{"eu-west-1": {Behind: time.Second, Delay: 2 * time.Second, Missing: 3, Untaken: 4, UntakenAge: 5 * time.Second, Pending: 6}}
	})
	list := func() map[string]string {
		t.Helper()
		all, err := a.List(ctx)
		if err != nil {
			t.Fatal(err)
		}
		said := map[string]string{}
		for _, r := range all {
			r.Authority, r.Addresses, r.LastContact, r.Problem, r.Incarnation = "", nil, time.Time{}, "", 0
			b, err := json.Marshal(r)
			if err != nil {
				t.Fatal(err)
			}
			said[r.Region] = string(b)
		}
		return said
	}
	want := map[string]string{
		"us-east-1": `{"region":"us-east-1","state":"self","clusterId":"cluster-a","incarnation":0,"authority":"","members":1,"reachable":true,"keysShared":0}`,
		"eu-west-1": `{"region":"eu-west-1","state":"federated","clusterId":"eu-west-1","incarnation":0,"authority":"","members":0,"reachable":false,"lagSeconds":1,"lastDelaySeconds":2,"missingChanges":3,"untakenChanges":4,"untakenSeconds":5,"pendingChanges":6,"keysShared":0}`,
		"eu-west-2": `{"region":"eu-west-2","state":"federated","clusterId":"eu-west-2","incarnation":0,"authority":"","members":0,"reachable":false,"keysShared":0,"followsIdentitiesHere":true,"sessionsAccepted":true}`,
		"eu-west-3": `{"region":"eu-west-3","state":"pending","clusterId":"eu-west-3","incarnation":0,"authority":"","members":0,"reachable":false,"keysShared":0}`,
	}
	a.Until("the node is a member of the pool", func() bool { return a.wire.Members()[a.Region] == 1 })
	if got := list(); !maps.Equal(got, want) {
		t.Errorf("%v\nwant %v", got, want)
	}
	if err := a.service.ProposeSetup(ctx, &fsm.PutFollower{Region: "eu-west-2", Incarnation: 7}); err != nil {
		t.Fatal(err)
	}
	if err := a.service.ProposeSetup(ctx, &fsm.AdoptHome{Replace: true, Sync: fsm.SyncIdentities{
		Home: "eu-west-1", Incarnation: 7, Position: 100, Full: true, Operator: "111122223333", CurrentAt: at, Parts: 1,
		Rows: fsm.IdentityRows{Accounts: []fsm.Account{{ID: "111122223333", CreatedAt: at, Version: 50}}},
	}}); err != nil {
		t.Fatal(err)
	}
	if got := list()[a.Region]; !strings.Contains(got, `"identityHome":"eu-west-1","identityStalenessSeconds":`) {
		t.Errorf("the region with a home is %s", got)
	}

	// Others tell what they have forgotten. The highest fence counts, but for one of a far future.
	tell := func(by string, all ...Forgotten) { a.hearForgotten(a.node.State(), by, all) }
	announced := func() string {
		o := a.node.State().OtherRegion("eu-west-1")
		f, ok := a.forgottenElsewhere(o)
		return fmt.Sprint(f.Region, " ", f.Fence, " ", ok)
	}
	now := uint64(a.service.Now().UnixMilli())
	day := uint64(fenceAhead.Milliseconds())
	for i, step := range []struct {
		by   string
		all  []Forgotten
		want string
	}{
		{"eu-west-2", nil, " 0 false"},
		{"eu-west-2", []Forgotten{{"eu-west-1", now}}, fmt.Sprint("eu-west-2 ", now, " true")},
		{"eu-west-3", []Forgotten{{"eu-west-1", now - 1}}, fmt.Sprint("eu-west-2 ", now, " true")},
		{"eu-west-3", []Forgotten{{"eu-west-1", now + 1}}, fmt.Sprint("eu-west-3 ", now+1, " true")},
		{"eu-west-3", []Forgotten{{"sa-east-1", now + 1}}, " 0 false"}, // it has accepted the region again
		{"eu-west-2", []Forgotten{{"eu-west-1", now + 2*day}}, "eu-west-2 0 true"},
		{"eu-west-2", nil, " 0 false"},
	} {
		if tell(step.by, step.all...); announced() != step.want {
			t.Errorf("step %d: %s, want %s", i, announced(), step.want)
		}
	}
	tell("eu-west-2", Forgotten{"eu-west-1", now})
	out, err := a.ForgetRegion(ctx, "eu-west-1", true, false)
	if want := (&Forgetting{Region: "eu-west-1", Fence: now, Elsewhere: nil, IdentityHome: true, DryRun: true}); err != nil || !reflect.DeepEqual(out, want) {
		t.Errorf("%+v, %v, want %+v", out, err, want)
	}
	if _, err := a.ForgetRegion(ctx, "eu-west-3", true, false); err == nil || !strings.Contains(err.Error(), "there is nothing to forget") {
		t.Errorf("a region that is pending is forgotten: %v", err)
	}

	// The addresses of nodes that were removed are told to nobody.
	a.mu.Lock()
	a.known["n9"] = "127.0.0.1:1"
	a.mu.Unlock()
	if got := a.addresses(a.node.State()); len(got) != 1 || got[0] != a.address() {
		t.Errorf("addresses %v", got)
	}
}

// TestPartsOfADescription: the certificate that a region shows has to be one of the authority and the cluster that it describes.
func TestPartsOfADescription(t *testing.T) {
	a, b := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b")
	_, d, err := a.describe(a.long())
	if err != nil {
		t.Fatal(err)
	}
	own, other := a.Nodes[0].Wire.Credentials().Leaf().Raw, b.Nodes[0].Wire.Credentials().Leaf().Raw
	another := *d
	another.ClusterID = "cluster-x"
	damaged := *d
	damaged.CA = damaged.CA[1:]
	for what, c := range map[string]struct {
		d     *description
		chain [][]byte
		good  bool
	}{
		"its node": {d, [][]byte{own}, true}, "another region's node": {d, [][]byte{other}, false}, "no node": {d, nil, false}, "half a certificate": {d, [][]byte{own[:50]}, false},
		"another cluster": {&another, [][]byte{own}, false}, "half an authority": {&damaged, [][]byte{own}, false},
	} {
		if err := c.d.holds(c.chain); (err == nil) != c.good {
			t.Errorf("%s: %v", what, err)
		}
	}
	if got := fingerprint([]byte{1}); got != "unreadable" {
		t.Errorf("the fingerprint of nothing is %s", got)
	}
	if got := fingerprint(d.CA); len(got) != 71 || strings.Count(got, "-") != 7 || got[8] != '-' {
		t.Errorf("the fingerprint is %s", got)
	}
}
