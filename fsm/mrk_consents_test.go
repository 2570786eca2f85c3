package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// goldenConsentBodies are the golden bodies about what this region has consented to.
func goldenConsentBodies() []Body {
	return []Body{
		&RequireConsents{},
		&PutConsent{Consent{
			Account: "111122223333", ID: "mrk-1", Region: "eu-west-1", Call: "request-1", At: 1031,
			New:  &NewReplica{"{}", []PolicyPrincipal{{"arn:aws:iam::111122223333:user/u", "AIDA1"}}, "d", []Tag{{"k", "v"}}, []byte("{}")},
			Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", Term: 2, Record: []byte("{}"),
		}, true},
		&WithdrawToken{bytes.Repeat([]byte{0x36}, 32)},
	}
}

// consentBody draws a body about consents.
func (c chance) consentBody(ref KeyRef, other string) Body {
	switch c.Intn(6) {
	case 0:
		return &RequireConsents{}
	case 1:
		j := joinToken(c.Intn(3)+50, day)
		j.Token.Region = other
		return j
	case 2:
		return &WithdrawToken{tokenDigest(c.Intn(3) + 50)}
	}
	return &PutConsent{Consent: Consent{
		Account: ref.Account, ID: ref.ID, Region: other, Call: fmt.Sprint("request-", c.Intn(8)), New: &NewReplica{Policy: "{}"},
		Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
	}}
}

const (
	asking  = "eu-west-1"
	foreign = "sa-east-1"
)

// consentLab is us-east-1, federated with two regions and requiring consents, except from regions that were promised replicas before.
func consentLab(t *testing.T, promised ...string) *lab {
	l := newRegion(t)
	for _, name := range []string{asking, foreign} {
		if slices.Contains(promised, name) {
			l.ok(otherRegion(name))
		}
	}
	l.ok(&RequireConsents{})
	for _, name := range []string{asking, foreign} {
		if !slices.Contains(promised, name) {
			l.ok(otherRegion(name))
		}
	}
	return l
}

func otherRegion(name string) *PutOtherRegion {
	return &PutOtherRegion{Region: OtherRegion{
		Name: name, ClusterID: name, Incarnation: 7, CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte{1}, State: RegionFederated,
	}}
}

// replicaOf is a region's document about a key that is to have a replica here. The text is in everything that the document says about the
// replica.
func replicaOf(region, id, text string) *SyncKeys {
	return &SyncKeys{region, 7, []KeyDoc{{
		Account: account1, ID: id, Version: SetVersion{1, 2}, Primary: region, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
		Members:   []Member{{Region: region, Since: 1}, {Region: "us-east-1", Since: 2, New: &NewReplica{Policy: text, Description: text, Record: []byte("call 1")}}},
		Materials: []Material{{ID: materialID(1), State: MaterialCurrent, AddedAt: now0}},
	}}}
}

func consentTo(region, id, call string) *PutConsent {
	return &PutConsent{Consent: Consent{
		Account: account1, ID: id, Region: region, Call: call, New: &NewReplica{Policy: "own", Description: "own", Record: []byte("call 1")},
		Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
	}}
}

// TestConsents: which regions can make this one create a replica, and what the replica begins with.
func TestConsents(t *testing.T) {
	const id = "mrk-1"
	for _, c := range []struct {
		name     string
		promised []string
		before   func(l *lab)
		// key is the key policy of the replica that is made, "" if none is; end says why there is none, "" if this is not decided.
		key, end string
	}{
		{"nobody has asked", nil, func(*lab) {}, "", RefusedConsent},
		{"consented", nil, func(l *lab) { l.ok(consentTo(asking, id, "1")) }, "own", ""},
		{"consented, after another region has told of such a replica", nil, func(l *lab) {
			other := replicaOf(foreign, id, "told")
			other.Docs[0].Members[1].Since = 1 << 60
			l.ok(other)
			l.ok(consentTo(asking, id, "1"))
		}, "own", ""},
		{"the account has all the keys that it may", nil, func(l *lab) {
			l.ok(consentTo(asking, id, "1"))
			l.ok(newKey(account1, 1))
			l.ok(quotas(func(q *Quotas) { q.KeysPerAccount = 1 }))
		}, "", RefusedQuota},
		{"another region has asked", nil, func(l *lab) { l.ok(consentTo(foreign, id, "1")) }, "", ""},
		{"another region has asked for something else", nil, func(l *lab) {
			c := consentTo(foreign, id, "2")
			c.Consent.New.Record = []byte("call 2")
			l.ok(c)
		}, "", RefusedConsent},
		{"the region that has asked was parted with", nil, func(l *lab) {
			l.ok(consentTo(foreign, id, "1"))
			l.ok(&ForgetRegion{foreign, 5})
		}, "", RefusedConsent},
		{"for another key", nil, func(l *lab) { l.ok(consentTo(asking, "mrk-2", "1")) }, "", RefusedConsent},
		{"for another kind of key", nil, func(l *lab) {
			c := consentTo(asking, id, "1")
			c.Consent.Spec = "HMAC_256"
			l.ok(c)
		}, "", RefusedConsent},
		{"for another call", nil, func(l *lab) {
			c := consentTo(asking, id, "1")
			c.Consent.New.Record = []byte("call 2")
			l.ok(c)
		}, "", RefusedConsent},
		{"for another call too", nil, func(l *lab) {
			for n := range consentsPerKey {
				c := consentTo(asking, id, fmt.Sprint(n))
				c.Consent.New.Record = fmt.Append(nil, "call ", n)
				l.ok(c)
			}
		}, "own", ""},
		{"to a change of the primary", nil, func(l *lab) {
			l.ok(&PutConsent{Consent: Consent{Account: account1, ID: id, Region: asking, Call: "1", Term: 1, Record: []byte("call 1")}})
		}, "", RefusedConsent},
		{"after a long cut", nil, func(l *lab) {
			l.ok(consentTo(asking, id, "1"))
			l.walk(now0 + ConsentLife - 1)
		}, "own", ""},
		{"expired", nil, func(l *lab) {
			l.ok(consentTo(asking, id, "1"))
			l.walk(now0 + ConsentLife + holdAfter)
		}, "", RefusedConsent},
		{"promised before", []string{asking}, func(*lab) {}, "told", ""},
		{"promised before, by whatever region tells it", []string{foreign}, func(*lab) {}, "", ""},
		{"promised before, and told of everything since", []string{asking}, func(l *lab) {
			heard := &MarkFeed{Region: asking, Incarnation: 7, Position: 5, Heard: true, HeardIn: uint64(now0)}
			l.ok(heard) // too early to count as having told everything
			if !l.state().Region().Consents.promised(asking, now0) {
				t.Error("a promise can be under way still")
			}
			if r := l.do(heard, now0+promiseCalls); r.Code != OK {
				t.Error(r)
			}
		}, "", RefusedConsent},
		{"promised too long ago", []string{asking}, func(l *lab) { l.walk(now0 + promiseLife + holdAfter) }, "", RefusedConsent},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := consentLab(t, c.promised...)
			c.before(l)
			told := replicaOf(asking, id, "told")
			record := l.state().ConsentRecord(asking, 7, &told.Docs[0])
			r := l.do(told, max(now0, l.state().Now()))
			k, end := l.state().Key(account1, id), l.state().ReplicaEnd(account1, id)
			if (r.Code == OK) != (k != nil || end != nil) || (k != nil) != (len(record) > 0) {
				t.Errorf("%+v, record %q", r, record)
			}
			if k != nil && (k.Policy != c.key || k.Description != c.key) || k == nil && c.key != "" {
				t.Errorf("the replica is %+v", k)
			}
			if end != nil && end.Refused != c.end || end == nil && c.end != "" {
				t.Errorf("the end is %+v", end)
			}
			if k != nil || c.end == RefusedQuota {
				for c := range l.state().Consents(account1, id) {
					t.Errorf("what was used is kept: %+v", c)
				}
			}
		})
	}
}

// TestEndsAreOfTheirSet: regions that wait for the end of a replica are told the end of the right one, whatever others have said about the
// key.
func TestEndsAreOfTheirSet(t *testing.T) {
	l := consentLab(t)
	l.ok(replicaOf(asking, "mrk-1", "told"))
	later := replicaOf(foreign, "mrk-1", "told")
	later.Docs[0].Version, later.Docs[0].Members[1].Since = SetVersion{9, 9}, 9
	l.refused(later, now0, Conflict, "nothing new")
	if end := l.state().ReplicaEnd(account1, "mrk-1"); end.Since != 2 || end.Seen != (SetVersion{1, 2}) || !slices.Contains(end.Members, asking) {
		t.Errorf("the end is %+v", end)
	}
	l.ok(&PutConsent{Consent: Consent{Account: account1, ID: "mrk-1", Region: foreign, Call: "1", New: &NewReplica{Policy: "{}", Record: []byte("call 2")}, Spec: "-", Usage: "-", Origin: "-"}})
	l.ok(later)
	if end := l.state().ReplicaEnd(account1, "mrk-1"); end.Since != 9 {
		t.Errorf("what a region is told that was given a consent, to something else: %+v", end)
	}
}

// TestConsentsAreBounded: a region that asks without end cannot fill this one's memory, nor take room from others.
func TestConsentsAreBounded(t *testing.T) {
	l := consentLab(t)
	for n := range 3 * consentsPerKey {
		l.ok(consentTo(asking, "mrk-1", fmt.Sprint(n)))
		l.do(&TermStart{"node-1"}, l.state().Now()+1)
	}
	var calls []string
	for c := range l.state().Consents(account1, "mrk-1") {
		calls = append(calls, c.Call)
	}
	if want := []string{"10", "11", "8", "9"}; !slices.Equal(calls, want) {
		t.Errorf("of one key the consents to the calls %v are kept, want %v", calls, want)
	}
	for n := range maxConsents - consentsPerKey {
		l.ok(consentTo(asking, fmt.Sprint("mrk-1", n), "1"))
	}
	now := l.state().Now()
	l.refused(consentTo(asking, "mrk-2", "1"), now, Conflict, "region eu-west-1 has not made use of 1024 consents")
	l.ok(consentTo(foreign, "mrk-2", "1"))
	l.walk(now + ConsentLife + 2*holdAfter)
	l.ok(consentTo(asking, "mrk-2", "1")) // those that have expired do not count
	left := 0
	for range l.state().consentsOf(asking) {
		left++
	}
	if left != maxConsents+1-sweptConsents {
		t.Errorf("%d consents are left after one that removes expired ones", left)
	}
}

// TestTakingOverThePrimary: the audit record of the change is this region's own, and is written once.
func TestTakingOverThePrimary(t *testing.T) {
	l := consentLab(t)
	l.ok(consentTo(asking, "mrk-1", "1"))
	l.ok(replicaOf(asking, "mrk-1", "told"))
	over := replicaOf(asking, "mrk-1", "told").Docs[0]
	over.Primary, over.Version, over.Handover = "us-east-1", SetVersion{2, 3}, []byte("call 2")
	if r := l.state().ConsentRecord(asking, 7, &over); r != nil {
		t.Errorf("without a consent: %s", r)
	}
	l.ok(&PutConsent{Consent: Consent{Account: account1, ID: "mrk-1", Region: asking, Call: "2", Term: 2, Record: []byte("call 2")}})
	if r := l.state().ConsentRecord(asking, 7, &over); string(r) != "call 2" {
		t.Errorf("with a consent: %s", r)
	}
	for _, change := range []func(d *KeyDoc){func(d *KeyDoc) { d.Version.Term = 3 }, func(d *KeyDoc) { d.Handover = []byte("another text") }} {
		other := over
		change(&other)
		if r := l.state().ConsentRecord(asking, 7, &other); r != nil {
			t.Errorf("%+v: %s", other, r)
		}
	}
}

func TestRegionTokens(t *testing.T) {
	l := consentLab(t)
	l.ok(joinToken(1, day))
	token := joinToken(2, day)
	token.Token.Region = foreign
	l.ok(token)
	listed := func(s *State) (names []string) {
		for j := range s.RegionTokens() {
			names = append(names, j.Region)
		}
		return names
	}
	rest := newLab(t)
	if err := rest.fsm.Restore(reader(snapshotOf(t, l.state()))); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{l.state(), rest.state()} {
		if got := listed(s); !slices.Equal(got, []string{foreign}) {
			t.Errorf("tokens for %v", got)
		}
	}
	l.refused(&WithdrawToken{tokenDigest(1)}, now0, Conflict, "there is no such token")
	l.ok(&WithdrawToken{tokenDigest(2)})
	if got := listed(l.state()); got != nil || l.state().JoinToken(tokenDigest(1)) == nil {
		t.Errorf("after it was withdrawn: %v", got)
	}
}

// TestEndsAreBounded: if a region reports ever new replicas without a consent, this one records a bounded number of ends, and other regions
// lose no room.
func TestEndsAreBounded(t *testing.T) {
	l := newRegion(t)
	l.ok(&RequireConsents{})
	for _, name := range []string{"eu-west-1", "ap-south-1"} {
		l.ok(&PutOtherRegion{Region: OtherRegion{
			Name: name, ClusterID: "c", Incarnation: 7, CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte{1}, State: RegionFederated,
		}})
	}
	tell := func(from string, first, n int) *SyncKeys {
		b := &SyncKeys{Region: from, Incarnation: 7}
		for i := range n {
			b.Docs = append(b.Docs, KeyDoc{
				Account: account1, ID: fmt.Sprintf("mrk-%s-%06d", from, first+i), Version: SetVersion{1, 2}, Primary: from, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT",
				Origin: "AWS_KMS", Current: -1, Members: []Member{{Region: from, Since: 1}, {Region: "us-east-1", Since: 2, New: &NewReplica{Policy: policy1}}},
			})
		}
		return b
	}
	for i := range 4 {
		l.do(tell("eu-west-1", i*MaxSyncKeys, MaxSyncKeys), now0)
	}
	count := func() (n int) {
		for range l.state().ReplicaEnds() {
			n++
		}
		return n
	}
	if n := count(); n != maxEnds {
		t.Errorf("%d refused replicas of one region are remembered, %d may be", n, maxEnds)
	}
	l.ok(tell("ap-south-1", 0, 1))
	if n := count(); n != maxEnds+1 {
		t.Error("another region is in the way of one that has told of too many")
	}
}
