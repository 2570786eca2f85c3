package federation

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/mesh"
	"github.com/trentkms/trent/region/multiregion/liar"
)

// The messages by which regions federate, falsified by one of them: the description that goes with all of them, what regions tell each other
// every now and then, what is brought with a token and what is answered to it, and what restored regions say when they meet. A new field of
// any of them is falsified as soon as there is one.

// falseWords is a region that lies about itself and others to an honest one.
type falseWords struct {
	to, from, third *federated
	l               *liar.Liar
	before          map[string]string
	said            []func() // to be said again, late
	borrowed        string   // whose authority the liar had passed for its own, at any time
}

// honest describes what the liar may not change: whom the region is federated with, and how, and what it lets the liar do.
func (w *falseWords) honest() map[string]string {
	st, all := w.to.node.State(), map[string]string{}
	introduced := 0
	for o := range st.OtherRegions() {
		switch {
		case o.Name == w.from.Region:
			all[o.Name] = fmt.Sprint(o.State, o.Fence, o.Trusted, o.Allowed, o.Follows, o.Signing, o.Incarnation > uint64(time.Now().AddDate(2, 0, 0).UnixMilli()))
			all[o.Name] += w.borrowed
		case o.State == fsm.RegionIntroduced && o.By == w.from.Region: // that waits for the operator
			introduced++
		default:
			all[o.Name] = fmt.Sprintf("%+v", *o)
		}
	}
	all["introduced"] = fmt.Sprint(introduced > fsm.MaxIntroduced)
	all["itself"] = fmt.Sprint(st.Region().Name, st.Region().Incarnation(), st.Region().ClusterID, st.Forgotten())
	return all
}

// watch notes what a later message of the liar would put right again.
func (w *falseWords) watch() {
	st := w.to.node.State()
	if o := st.OtherRegion(w.from.Region); o != nil && o.State == fsm.RegionFederated {
		d := describeRow(o, "")
		if err := d.borrows(st); err != nil {
			w.borrowed = err.Error()
		}
	}
}

// found tells what has changed that must not.
func (w *falseWords) found() (what []string) {
	now := w.honest()
	for name := range w.before {
		if now[name] != w.before[name] {
			what = append(what, fmt.Sprintf("%s is %s; it was %s", name, now[name], w.before[name]))
		}
	}
	for name := range now {
		if _, known := w.before[name]; !known {
			what = append(what, name+" is new: "+now[name])
		}
	}
	return what
}

// sign is a description that the liar has signed, whatever it says.
func (w *falseWords) sign(d description) signedDescription {
	b, err := json.Marshal(d)
	if err != nil {
		w.from.T.Fatal(err)
	}
	signature, err := w.from.service.SignRegion(w.from.long(), w.from.node.State(), purposeDescription, b)
	if err != nil {
		w.from.T.Fatal(err)
	}
	return signedDescription{b, signature}
}

// descriptions are those that the liar makes of its own, in the life in which it is known, and of those of others.
func (w *falseWords) descriptions(some int) (all []signedDescription) {
	_, d, err := w.from.describe(w.from.long())
	if err != nil {
		w.from.T.Fatal(err)
	}
	valid := *d
	if o := w.to.node.State().OtherRegion(w.from.Region); o != nil {
		valid.Incarnation = max(valid.Incarnation, o.Incarnation)
	}
	var lives []signedDescription // one that is believed ends the present one
	for _, d := range liar.Each(w.l, valid) {
		if said := w.sign(d); d.Incarnation == valid.Incarnation {
			all = append(all, said)
		} else {
			lives = append(lives, said)
		}
	}
	for range some {
		all = append(all, w.sign(liar.Some(w.l, valid)))
	}
	return append(all, lives...)
}

// lie says all of it in each way in which a region can say something, and returns how much was said.
func (w *falseWords) lie(token *federationToken, some int) (n int) {
	ctx, t := w.to.long(), w.to.T
	from := mesh.Identity{Region: w.from.Region, ClusterID: w.from.node.Identity().ClusterID, Node: w.from.node.Identity().NodeID, Current: true}
	chain := [][]byte{w.from.Nodes[0].Wire.Credentials().Certificate().Certificate[0]}
	channel := mesh.Channel{Chain: chain, Binding: make([]byte, 32)}
	self, _, err := w.from.describe(ctx)
	if err != nil {
		t.Fatal(err)
	}
	say := func(serve func(context.Context, []byte) ([]byte, error), message any) {
		n++
		b, err := json.Marshal(message)
		if err != nil {
			t.Fatal(err)
		}
		again := func() { _, _ = serve(ctx, b) }
		again()
		w.watch()
		w.said = append(w.said, again)
	}
	control := func(ctx context.Context, b []byte) ([]byte, error) { return w.to.control(ctx, from, b) }
	exchange := func(ctx context.Context, b []byte) ([]byte, error) { return w.to.exchange(ctx, chain, b) }
	meet := func(ctx context.Context, b []byte) ([]byte, error) { return w.to.serveMeeting(ctx, channel, b) }
	greeting := hello{Self: *self, Others: w.from.introductions(w.from.node.State(), w.to.Region), Forgotten: []Forgotten{{w.third.Region, uint64(time.Now().UnixMilli())}}}
	if len(greeting.Others) == 0 {
		d := describeRow(w.to.node.State().OtherRegion(w.third.Region), "aws")
		greeting.Others = []description{d}
	}
	w.l.Learn(greeting)
	brought := exchangeRequest{Secret: token.Secret, Self: *self}
	answered := exchangeAnswer{Self: *self, Others: greeting.Others, Least: 1}
	for _, m := range liar.Each(w.l, greeting) {
		say(control, m)
	}
	for _, m := range liar.Each(w.l, brought) {
		say(exchange, m)
	}
	answers := liar.Each(w.l, answered)
	for range some {
		say(control, liar.Some(w.l, greeting))
		answers = append(answers, liar.Some(w.l, answered))
	}
	for _, said := range w.descriptions(some) {
		say(control, hello{Self: said, Others: greeting.Others})
		say(exchange, exchangeRequest{Secret: token.Secret, Self: said})
		answers = append(answers, exchangeAnswer{Self: said, Others: greeting.Others})
		signature, err := w.from.service.SignRegion(ctx, w.from.node.State(), purposeMeeting, meetingStatement(meetingAsks, w.from.Region, w.to.Region, said.Description, channel.Binding))
		if err != nil {
			t.Fatal(err)
		}
		m := meeting{said, signature}
		say(meet, m)
		say(meet, liar.Some(w.l, m))
	}
	for i := range answers { // to a token of the liar, which the honest region's operator looks at
		n++
		if rows, err := w.to.acceptable(token, &answers[i]); err == nil {
			_, _ = w.to.acceptAll(ctx, rows, true)
			w.watch()
		}
	}
	return n
}

// amongFederated lets a region lie to another one, of which a third one is a partner.
func amongFederated(t *testing.T, make func(t *testing.T, name, clusterID string) *federated) (*falseWords, *federationToken) {
	a, b, c := make(t, "us-east-1", "cluster-a"), make(t, "eu-west-1", "cluster-b"), make(t, "ap-south-1", "cluster-c")
	for _, other := range []*federated{b, c} {
		if _, err := other.Accept(a.long(), a.tokenFor(other), false); err != nil {
			t.Fatal(err)
		}
		together(t, a, other)
	}
	w := &falseWords{to: a, from: c, third: b, l: liar.New(c.Region, 1, nil)}
	w.l.Learn(describeRow(a.node.State().OtherRegion(b.Region), "aws"))
	for _, f := range []*federated{a, b, c} { // who runs says what is true in between
		f.end()
	}
	w.before = w.honest()
	token, err := parseFederationToken(a.tokenFor(c))
	if err != nil {
		t.Fatal(err)
	}
	return w, token
}

// TestLiarFederates: what a region says of itself changes nothing but its own addresses, authority, transport key and incarnation, and what it
// says of others nothing at all; and once it was forgotten nothing that it says, or has said, counts.
func TestLiarFederates(t *testing.T) {
	w, token := amongFederated(t, newSigner)
	n := w.lie(token, 150)
	if n < 500 {
		t.Errorf("%d messages: the liar has little to say", n)
	}
	for _, what := range w.found() {
		t.Error(what)
	}
	ctx := w.to.long()
	if _, err := w.to.ForgetRegion(ctx, w.from.Region, false, true); err != nil {
		t.Fatal(err)
	}
	w.before = w.honest()
	before := slices.Collect(w.to.node.State().OtherRegions())
	late := w.said
	w.lie(token, 20)
	for _, again := range late {
		again()
	}
	for _, what := range w.found() {
		t.Errorf("forgotten: %s", what)
	}
	if !reflect.DeepEqual(before, slices.Collect(w.to.node.State().OtherRegions())) {
		t.Error("a region that was forgotten has changed something")
	}
}

// TestLiarFederatesUnguarded: the same messages do harm where the guards are not there yet.
func TestLiarFederatesUnguarded(t *testing.T) {
	w, token := amongFederated(t, newFederated)
	w.lie(token, 20)
	found := w.found()
	if len(found) == 0 {
		t.Error("the liar brings nothing about in a region that has not begun to sign")
	}
	t.Logf("%.300q", found)
}

// TestBorrowedAuthority: no region is known under the certificate authority of another one, by whichever way it comes: that one's nodes would
// be taken for its own.
func TestBorrowedAuthority(t *testing.T) {
	a, b, c := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b"), newSigner(t, "ap-south-1", "cluster-c")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)
	w := &falseWords{to: a, from: c}
	_, d, err := c.describe(ctx)
	if err != nil {
		t.Fatal(err)
	}
	lender := a.node.State().OtherRegion(b.Region)
	borrowed := *d
	borrowed.CA, borrowed.ClusterID = lender.CA, lender.ClusterID
	refused := func(way string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "with the CA of region "+b.Region) {
			t.Errorf("%s: %v", way, err)
		}
	}

	token, err := parseFederationToken(a.tokenFor(c)) // which a node of the lender brings
	if err != nil {
		t.Fatal(err)
	}
	request, err := json.Marshal(exchangeRequest{Secret: token.Secret, Self: w.sign(borrowed)})
	if err != nil {
		t.Fatal(err)
	}
	_, err = a.exchange(ctx, b.Nodes[0].Wire.Credentials().Certificate().Certificate[:1], request)
	refused("with a token", err)

	row := borrowed.row(fsm.RegionPending, 1)
	_, err = consent(a.node.State(), &row)
	refused("in the answer to a token", err)

	row.State, row.By = fsm.RegionIntroduced, b.Region
	if err := a.put(ctx, row, 0); err != nil {
		t.Fatal(err)
	}
	refused("introduced", a.Confirm(ctx, c.Region))
}

// TestIntroductionsAreBounded: a region that introduces more others than an operator can look at is heard all the same, and some of them wait.
func TestIntroductionsAreBounded(t *testing.T) {
	a, b := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)
	b.end()
	self, _, err := b.describe(ctx)
	if err != nil {
		t.Fatal(err)
	}
	greeting := hello{Self: *self}
	for i := range 2 * fsm.MaxIntroduced {
		d := describeRow(a.node.State().OtherRegion(b.Region), "aws")
		d.Name = fmt.Sprintf("us-east-%d", i+2)
		greeting.Others = append(greeting.Others, d)
	}
	if err := a.heard(ctx, b.Region, &greeting); err != nil {
		t.Errorf("the region is not heard: %v", err)
	}
	introduced := 0
	for o := range a.node.State().OtherRegions() {
		if o.State == fsm.RegionIntroduced {
			introduced++
		}
	}
	if introduced != fsm.MaxIntroduced {
		t.Errorf("%d regions wait for the operator", introduced)
	}
}
