package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"runtime"
	"strings"
	"testing"
)

// checkStored compares the stored bytes with the sum over all rows.
func checkStored(t *testing.T, s *State) {
	t.Helper()
	want, total := map[string]int64{}, int64(0)
	for _, section := range sections() {
		section.rows(s, func(row any) bool {
			if r, ok := row.(owned); ok {
				want[r.owner()] += int64(r.size())
				total += int64(r.size())
			}
			return true
		})
	}
	if got := maps.Collect(s.StoredByAccount()); !maps.Equal(got, want) || s.StoredBytes(StorageOfRegion) != total {
		t.Errorf("stored bytes = %v, in all %d; the rows have %v, in all %d", got, s.StoredBytes(StorageOfRegion), want, total)
	}
}

// largeGrant is a grant of about 8 KB on key 1.
func largeGrant(account string, n int) *CreateGrant {
	return &CreateGrant{Grant{
		ID: grantID(n), Account: account, KeyID: keyID(1), IssuingAccount: account, Operations: GrantDecrypt,
		Grantee:    GrantPrincipal{ARN: "arn:aws:iam::" + account + ":root"},
		Constraint: &GrantConstraint{ConstraintSubset, []Pair{{fmt.Sprintf("%08000d", n), "v"}}},
	}}
}

// fill adds grants, then aliases, until not even the smallest row fits.
func (l *lab) fill(account, detail string) {
	l.t.Helper()
	for _, body := range []func(int) Body{
		func(n int) Body { return largeGrant(account, n) },
		func(n int) Body { return &CreateAlias{account, fmt.Sprint("alias/", n), keyID(1)} },
	} {
		for l.do(body(int(l.index)), now0).Code == OK {
		}
		l.refused(body(int(l.index)), now0, Full, detail)
	}
}

func TestStorageQuota(t *testing.T) {
	l := newRegion(t)
	user := Identity{Account: account1, Type: IdentityUser, ID: "AIDA1", Name: "ann", Path: "/"}
	was := l.ok(&PutIdentity{Identity: user}).Index
	l.ok(newKey(account1, 1))
	l.ok(newKey(account2, 1))
	l.ok(externalKey(account1, 2))
	l.ok(imported(ref1(2), 2, MaterialCurrent, true))
	l.ok(&DeleteMaterial{ref1(2), materialID(2)})
	l.ok(largeGrant(account1, -1))
	l.ok(&SetStorageLimit{StorageOfAccounts, 1})
	l.fill(account1, AccountFull)
	if got := l.state().StoredBytes(account1); got > 1<<20 || got < 1<<20-300 {
		t.Errorf("StoredBytes of a full account = %d, want nearly 1 MiB", got)
	}
	l.ok(newKey(account2, 3))

	// A node that began with a snapshot decides as one that has replayed the log.
	for _, l := range []*lab{restoredLab(t, l.state()), l} {
		long := strings.Repeat("x", 500)
		other := user
		other.ID, other.Name = "AIDA2", "bob"
		rotate := &RotateKey{Key: ref1(1), From: materialID(1), Material: newKey(account1, 9).Key.Materials[0], Type: RotationOnDemand}
		rotate.Material.Description = long
		for _, body := range []Body{
			newKey(account1, 4), &SetDescription{ref1(1), long}, &TagKey{ref1(1), []Tag{{"k", long}}}, rotate, &PutIdentity{Identity: other},
		} {
			l.refused(body, now0, Full, AccountFull)
		}
		managed, denied := newKey(account1, 5), user
		managed.Key.Manager, denied.Inline = "AWS", []InlinePolicy{{"deny", long}}
		for _, body := range []Body{
			managed, imported(ref1(2), 2, MaterialCurrent, false), &PutKeyPolicy{Key: ref1(1), Policy: policy1 + long},
			&PutIdentity{denied, was}, &LastUsage{[]KeyUse{{Account: account1, KeyID: keyID(1), At: now0, Operation: "Encrypt"}}},
			&SetDescription{ref1(1), ""}, &SetEnabled{ref1(1), false}, &SetEnabled{ref1(1), true},
			&ScheduleDeletion{ref1(2), now0 + day, 7}, &DeleteGrant{ref1(1), grantID(-1), GrantRevoked},
			newKey(account1, 4), // the grant has made room
		} {
			l.ok(body)
		}
		checkInvariants(t, l.state())
	}

	l.ok(&SetStorageLimit{account1, 3})
	l.ok(&SetStorageLimit{StorageOfRegion, 2})
	l.ok(&SetQuotas{Quotas{100, 1000, 50, 25, 1000, 32_768}})
	l.fill(account1, RegionFull)
	l.refused(newKey(account2, 4), now0, Full, RegionFull)
	l.ok(&PutKeyPolicy{Key: KeyRef{account2, keyID(1)}, Policy: policy1 + policy1 + policy1})
	l.refused(&SetStorageLimit{"999999999999", 1}, now0, Conflict, "the account does not exist")
}

// TestStorageAndReplicas: a full account gets no consent to a new replica, but may still become a primary.
func TestStorageAndReplicas(t *testing.T) {
	l := newRegion(t)
	l.ok(new(world).federate("b-1", 1))
	l.ok(newKey(account1, 1))
	l.ok(&SetStorageLimit{StorageOfAccounts, 1})
	l.fill(account1, AccountFull)
	primary := Consent{Account: account1, ID: keyID(2), Region: "b-1", Call: "call-1", Term: 2}
	replica := primary
	replica.Term, replica.New = 0, &NewReplica{Policy: policy1}
	replica.Spec, replica.Usage, replica.Origin = "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT", "AWS_KMS"
	l.refused(&PutConsent{Consent: replica}, now0, Full, AccountFull)
	l.ok(&PutConsent{Consent: primary})
	for _, body := range []Body{&SyncKeys{}, &SyncIdentities{}, &TendKeys{}, &Rewrap{}, &RotateKey{Type: RotationAutomatic}} {
		if claimOf(body) != exempt {
			t.Errorf("%v can be refused by a storage limit", body.Kind())
		}
	}
}

// TestPolicyReserve: policies can grow in an account that is far beyond its quota, but not without end.
func TestPolicyReserve(t *testing.T) {
	l := newRegion(t)
	const keys = 2 * PolicyReserve / 32_000
	for n := range keys {
		l.ok(newKey(account1, n))
	}
	l.ok(&SetStorageLimit{StorageOfAccounts, 1})
	before, long := l.state().StoredBytes(account1), strings.Repeat("x", 32_000)
	n := 0
	for ; n < keys && l.do(&PutKeyPolicy{Key: ref1(n), Policy: long}, now0).Code == OK; n++ {
	}
	if grown := l.state().StoredBytes(account1) - before; grown > PolicyReserve || grown < PolicyReserve-32_000 {
		t.Fatalf("policies have added %d bytes, want nearly %d", grown, PolicyReserve)
	}
	l = restoredLab(t, l.state())
	l.refused(&PutKeyPolicy{Key: ref1(n), Policy: long}, now0, Full, AccountFull)
	l.ok(&PutKeyPolicy{Key: ref1(0), Policy: policy1})
	l.ok(&PutKeyPolicy{Key: ref1(n), Policy: long})
}

// ordinaryKey adds a key with three tags, an alias, a grant and a last use.
func (l *lab) ordinaryKey(n int) {
	k := newKey(account1, n)
	k.Key.Description = fmt.Sprintf("Volumes of the service number %06d", n)
	k.Key.Policy = fmt.Sprintf("%0300d", n)
	k.Key.Tags = []Tag{{"team", "payments"}, {"environment", "production"}, {"cost-center", "12345"}}
	g := largeGrant(account1, n)
	g.Grant.KeyID, g.Grant.Constraint.Pairs = keyID(n), []Pair{{"aws:ebs:id", fmt.Sprintf("vol-%017d", n)}}
	g.Grant.Grantee.ARN = fmt.Sprintf("arn:aws:iam::%s:role/service-%06d", account1, n)
	id := keyID(n)
	for _, body := range []Body{
		k, &CreateAlias{account1, fmt.Sprintf("alias/service-%06d", n), id}, g,
		&LastUsage{[]KeyUse{{account1, id, now0, "Decrypt", id, id}}},
	} {
		l.ok(body)
	}
}

// TestSizes holds the sizes, which are part of the log's format, and that 100,000 ordinary keys fit
// into 256 MiB.
func TestSizes(t *testing.T) {
	l := newRegion(t)
	before := l.state().StoredBytes(account1)
	l.ordinaryKey(1)
	if got := l.state().StoredBytes(account1) - before; got != 2362 || got*100_000 > 256<<20 {
		t.Errorf("an ordinary key counts as %d bytes, want 2362", got)
	}
	var got []int
	for _, c := range goldenCommands() {
		switch c := c.Body.(type) {
		case *CreateKey:
			got = append(got, c.Key.size())
		case *CreateGrant:
			got = append(got, c.Grant.size())
		case *PutAccessKey:
			got = append(got, c.AccessKey.size())
		case *PutIdentity:
			got = append(got, c.Identity.size())
		case *PutManagedPolicy:
			got = append(got, c.Policy.size())
		case *PutOIDCProvider:
			got = append(got, c.Provider.size())
		case *PutConsent:
			got = append(got, c.Consent.size())
		}
	}
	if want := "[512 947 1045 988 602 703 1150]"; fmt.Sprint(got) != want {
		t.Errorf("sizes of the golden rows = %v, want %s", got, want)
	}
}

// BenchmarkStoredBytes reports how much of the heap a stored byte takes.
func BenchmarkStoredBytes(b *testing.B) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for name, add := range map[string]func(l *lab, n int){
		"ordinary keys": (*lab).ordinaryKey,
		"large grants":  func(l *lab, n int) { l.ok(largeGrant(account1, n)) },
		"many tags": func(l *lab, n int) {
			k := newKey(account1, n)
			for i := range 50 {
				k.Key.Tags = append(k.Key.Tags, Tag{fmt.Sprintf("%017d", n*50+i), fmt.Sprintf("%033d", i)})
			}
			l.ok(k)
		},
	} {
		b.Run(name, func(b *testing.B) {
			l := newRegion(b)
			l.ok(newKey(account1, 1))
			for n := range 5_000 {
				add(l, n+2)
			}
			s := *l.state()
			s.repeats = emptyState().repeats
			snapshot := snapshotOf(b, &s)
			for b.Loop() {
				before := heap()
				loaded, err := ReadSnapshot(bytes.NewReader(snapshot))
				if err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(heap()-before)/float64(loaded.StoredBytes(StorageOfRegion)), "heap/stored")
			}
			runtime.KeepAlive(l)
			runtime.KeepAlive(snapshot)
		})
	}
}
