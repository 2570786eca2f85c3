package multiregion

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
)

// TestWhoIsNotFederated: a region that was forgotten, that is unknown, or that only one side has consented to learns nothing and changes
// nothing, whatever it sends. Federated regions may do no more than docs/reference/security.md says.
func TestWhoIsNotFederated(t *testing.T) {
	l := newScaleLab(t, "eu-west-1", regionThere, 3)
	asked := 0
	e := New(Config{Cluster: l, Link: l, Ask: func(context.Context, string, []byte) ([]byte, error) { asked++; return nil, nil }})
	other := func(name string, state fsm.RegionState, by string) {
		l.propose(&fsm.PutOtherRegion{Region: fsm.OtherRegion{
			Name: name, ClusterID: "d", Incarnation: 7, CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte{1}, State: state, By: by,
		}})
	}
	other("sa-east-1", fsm.RegionPending, "")
	other("af-south-1", fsm.RegionIntroduced, regionThere)
	l.propose(&fsm.ForgetRegion{Name: regionThere, Fence: 5})
	doc := fsm.KeyDoc{
		Account: account, ID: "mrk-new", Version: fsm.SetVersion{Term: 9, Index: 9}, Primary: regionThere, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT",
		Origin: "AWS_KMS", Members: []fsm.Member{{Region: "eu-west-1", New: &fsm.NewReplica{Policy: "{}"}}, {Region: regionThere}}, Current: -1,
	}
	before := fsm.Hash(l.State())
	for _, from := range []string{regionThere, "sa-east-1", "af-south-1", "ca-west-1"} {
		for k := range 256 {
			b, err := encode(&request{
				Version: version, Kind: kind(k), Incarnation: 1 << 60, Buckets: make([]uint64, bucketCount), Nonce: make([]byte, nonceSize),
				Docs: []fsm.KeyDoc{doc}, Keys: []fsm.KeyRef{{Account: account, ID: fmt.Sprintf("mrk-%032x", 1)}}, Question: []byte("{}"), Home: "eu-west-1",
			})
			if err != nil {
				t.Fatal(err)
			}
			if a, err := e.Serve(t.Context(), from, b); err == nil || !strings.Contains(err.Error(), "not federated") {
				t.Fatalf("%s, a request of kind %d: %q, %v", from, k, a, err)
			}
		}
	}
	if asked > 0 || fsm.Hash(l.State()) != before {
		t.Error("what a region that is not federated has sent had an effect")
	}
}

// TestWhoHasNoReplica: a federated region that is in no set, and that no operator has allowed to follow identities, learns of no key and of
// no principal, and makes no key by naming this region in a set of its own.
func TestWhoHasNoReplica(t *testing.T) {
	const stranger = "sa-east-1"
	l := newScaleLab(t, "eu-west-1", regionThere, 3)
	l.propose(&fsm.RequireConsents{}) // before the stranger is there: it was promised nothing
	l.propose(&fsm.PutOtherRegion{Region: fsm.OtherRegion{
		Name: stranger, ClusterID: "d", Incarnation: 7, CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte{1}, State: fsm.RegionFederated,
	}})
	e := New(Config{Cluster: l, Link: l, Decide: func(context.Context, string, []byte) ([]byte, error) {
		t.Error("the region decides about identities for a stranger")
		return nil, nil
	}})
	before := fsm.Hash(l.State())
	known := []fsm.KeyRef{{Account: account, ID: fmt.Sprintf("mrk-%032x", 1)}}
	for _, c := range []struct {
		r       request
		refused string
	}{
		{request{Kind: kindPoke}, ""},
		{request{Kind: kindPull}, ""},
		{request{Kind: kindCompare, Buckets: make([]uint64, bucketCount)}, ""},
		{request{Kind: kindTell, Keys: known}, ""},
		{request{Kind: kindIdentities, Nonce: make([]byte, nonceSize), Home: "eu-west-1"}, "has not shared its identities with region sa-east-1"},
		{request{Kind: kindDecide, Question: []byte("{}"), Home: "eu-west-1"}, "may not have the identities"},
	} {
		c.r.Version, c.r.Incarnation = version, 7
		b, err := encode(&c.r)
		if err != nil {
			t.Fatal(err)
		}
		b, err = e.Serve(t.Context(), stranger, b)
		if c.refused != "" {
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("kind %d: %v", c.r.Kind, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("kind %d: %v", c.r.Kind, err)
		}
		a, err := decodeAnswer(b)
		if err != nil || len(a.Docs)+len(a.Entries)+len(a.Told) > 0 {
			t.Errorf("kind %d: %+v, %v", c.r.Kind, a, err)
		}
	}
	if fsm.Hash(l.State()) != before {
		t.Error("what a stranger has asked has changed something")
	}
	b, err := encode(&request{Version: version, Kind: kindTell, Incarnation: 7, Docs: []fsm.KeyDoc{{
		Account: account, ID: "mrk-new", Version: fsm.SetVersion{Term: 1, Index: 2}, Primary: stranger, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT",
		Origin: "AWS_KMS", Members: []fsm.Member{{Region: "eu-west-1", Since: 2, New: &fsm.NewReplica{Policy: "{}"}}, {Region: stranger, Since: 1}}, Current: -1,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.Serve(t.Context(), stranger, b); err != nil {
		t.Fatal(err)
	}
	if k := l.State().Key(account, "mrk-new"); k != nil {
		t.Errorf("a key that nobody has asked for: %+v", k)
	}
}

// partingCluster ends the federation with a region at the moment at which the region begins a new incarnation, or to follow this one.
type partingCluster struct{ *scaleLab }

func (c partingCluster) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	switch body := cmd.Body.(type) {
	case *fsm.MarkFeed:
		c.propose(&fsm.DropRegion{Name: body.Region})
	case *fsm.PutFollower:
		c.propose(&fsm.DropRegion{Name: body.Region})
	}
	return c.scaleLab.Propose(ctx, cmd)
}

// TestPartedWhileServed: the federation with a region ends while its request is served. The region gets no answer, and the node goes on.
func TestPartedWhileServed(t *testing.T) {
	for _, r := range []request{{Kind: kindPull, Incarnation: 1}, {Kind: kindIdentities, Full: true, Nonce: make([]byte, nonceSize), Home: "eu-west-1"}} {
		l := newScaleLab(t, "eu-west-1", regionThere, 0)
		l.propose(&fsm.AllowFollower{Region: regionThere, Allow: true})
		e := New(Config{Cluster: partingCluster{l}, Link: l})
		r.Version, r.Incarnation = version, r.Incarnation+l.State().OtherRegion(regionThere).Incarnation
		b, err := encode(&r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := e.Serve(t.Context(), regionThere, b); err == nil || !strings.Contains(err.Error(), "not federated") {
			t.Errorf("kind %d: the answer is %v", r.Kind, err)
		}
	}
}
