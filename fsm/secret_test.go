package fsm

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"
)

func goldenSecretBodies() []Body {
	ref := KeyRef{"111122223333", "key-1"}
	changes := func() []SecretChange {
		return []SecretChange{{
			Secret{ref.Account, ref.ID, 1, "id", "SymmetricKey", SecretActive, []string{"n"}, []SecretAttribute{{"a", "Text", "v"}}, 1001, 1002, 3, 2, 1003, true, 4},
			[]SecretVersion{{ref.Account, ref.ID, 1, 3, 1004, 1005, 1006, []byte{0xc1}}}, []VersionMark{{2, 1007, 1008}}, true,
		}}
	}
	return []Body{
		&PutSecrets{changes()},
		&PutGuardedSecrets{changes()},
		&GuardKeyring{ref},
		&EraseSecret{ref, 1, 2, 1008},
		&PurgeSecrets{ref},
		&CreateSecretGrant{Grant{
			ID: grantID(1), Account: ref.Account, KeyID: ref.ID, Grantee: GrantPrincipal{"arn:aws:iam::111122223333:user/u", "AIDA1", "AROA1", false},
			Retiring: &GrantPrincipal{"arn:aws:iam::111122223333:user/v", "AIDA2", "AROA2", false}, Operations: GrantOpNamed("secrets:GetSecretValue"),
			Constraint: &GrantConstraint{ConstraintEquals, []Pair{{"SecretId", "id"}}}, Name: "n", IssuingAccount: ref.Account,
			CreatedAt: 1016, Parent: grantID(2), Version: 16, SourceARN: "arn:aws:s3::111122223333:b",
		}},
	}
}

// checkSecrets compares the counters and the index of names with the rows.
func checkSecrets(t *testing.T, s *State) {
	t.Helper()
	var secrets, versions, names int
	for ring := range from[Keyring](&s.view, tableKeyrings, indexID, nil) {
		ref, counted := KeyRef{ring.Account, ring.KeyID}, Keyring{}
		if ring.Deleted != (s.Key(ref.Account, ref.ID) == nil) {
			t.Errorf("keyring %+v disagrees with its key", ring)
		}
		for secret := range s.Secrets(ref, 0) {
			counted.count(secret, 1)
			n := len(slices.Collect(s.SecretVersions(secret)))
			secrets, versions, names = secrets+1, versions+n, names+len(secret.indexed())
			if int64(n) != secret.Stored || (s.Secret(ref, secret.ID) == secret) != (secret.EraseAt == 0) {
				t.Errorf("secret %+v has %d versions, or is wrong in the index of ids", secret, n)
			}
			for _, entry := range secret.indexed() {
				if !slices.Contains(slices.Collect(s.SecretsNamed(ref, entry.name, 0)), secret) {
					t.Errorf("secret %s is not found by its name %s", secret.ID, entry.name)
				}
			}
		}
		if counted.Secrets != ring.Secrets || counted.Destroyed != ring.Destroyed {
			t.Errorf("keyring %+v has %d live and %d destroyed secrets", ring, counted.Secrets, counted.Destroyed)
		}
	}
	for table, want := range map[string]int{tableSecrets: secrets, tableSecretVersions: versions, tableSecretNames: names} {
		if got := s.tables.indexes[schema().table(table).first].Len(); got != want {
			t.Errorf("table %s has %d rows, of which %d are reachable", table, got, want)
		}
	}
}

func newSecret(key int, id string, names ...string) SecretChange {
	return nextVersions(&Secret{Account: account1, KeyID: keyID(key), ID: id, Type: "SecretData", State: SecretActive, Names: names}, 1)
}

func nextVersions(s *Secret, n int) SecretChange {
	c := SecretChange{Secret: *s}
	for range n {
		c.Secret.Current++
		c.Add = append(c.Add, SecretVersion{Number: c.Secret.Current, Ciphertext: []byte("sealed")})
	}
	return c
}

func erasedAt(s *Secret, at int64) SecretChange {
	c := SecretChange{Secret: *s}
	c.Secret.EraseAt = at
	return c
}

func putSecrets(changes ...SecretChange) *PutSecrets { return &PutSecrets{changes} }

func serials(secrets iter.Seq[*Secret]) string {
	var all []int64
	for s := range secrets {
		all = append(all, s.Serial)
	}
	return fmt.Sprint(all)
}

func TestSecrets(t *testing.T) {
	l, ring := newRegion(t), ref1(1)
	l.ok(newKey(account1, 1))
	l.ok(newKey(account1, 2))
	l.ok(externalKey(account1, 3))
	l.refused(putSecrets(newSecret(3, "a")), now0, Conflict, "the key cannot hold secrets")
	l.ok(putSecrets(newSecret(2, "a", "n")))
	if r := l.ok(putSecrets(newSecret(1, "a", "n"), newSecret(1, "b", "n", "m"))); fmt.Sprint(r.Objects) != "[1.1 2.1]" {
		t.Errorf("objects = %v, want [1.1 2.1]", r.Objects)
	}
	l.refused(putSecrets(newSecret(1, "c"), newSecret(1, "a")), now0, Stale, "the id of the secret is taken")
	unique := newSecret(1, "c", "m")
	unique.UniqueNames = true
	l.refused(putSecrets(unique), now0, Stale, "the name of the secret is taken")

	grant := largeGrant(account1, 1).Grant
	grant.Operations, grant.Constraint = GrantOpNamed("secrets:GetSecretValue"), nil
	if body := NewGrant(grant); Level(body.Kind()) != LevelSecrets || l.ok(body).Objects[0] != grant.ID {
		t.Errorf("a grant on secrets is made by %v, want a command of level %d", body.Kind(), LevelSecrets)
	}

	a := l.state().Secret(ring, "a")
	l.ok(putSecrets(nextVersions(a, 1)))
	l.refused(putSecrets(nextVersions(a, 1)), now0, Stale, "the secret has changed")
	a = l.state().Secret(ring, "a")
	l.refused(putSecrets(SecretChange{Secret: *a, Add: []SecretVersion{{Number: 2, Ciphertext: []byte("x")}}}), now0, Stale, "the version number is taken")
	l.ok(&SetEnabled{ring, false})
	l.refused(putSecrets(nextVersions(a, 1)), now0, Stale, "the key is disabled or pending deletion")
	l.ok(putSecrets(erasedAt(a, now0+day)))
	l.ok(&SetEnabled{ring, true})
	l.ok(putSecrets(newSecret(1, "a"))) // the id is free again
	a = l.state().SecretAt(ring, 1)
	l.refused(putSecrets(erasedAt(a, 0)), now0, Stale, "the id of the secret is taken")

	s := restoredLab(t, l.state()).state()
	for what, c := range map[string][2]string{
		"Secrets":          {serials(s.Secrets(ring, 0)), "[3 2 1]"},
		"Secrets before 3": {serials(s.Secrets(ring, 3)), "[2 1]"},
		"SecretsNamed":     {serials(s.SecretsNamed(ring, "n", 0)), "[2]"},
		"SecretsByID":      {serials(s.SecretsByID(ring, "", "")), "[3 2]"},
		"DestroyedSecrets": {serials(s.DestroyedSecrets(ring, "a")), "[1]"},
	} {
		if c[0] != c[1] {
			t.Errorf("%s = %s, want %s", what, c[0], c[1])
		}
	}

	erase := &EraseSecret{Key: ring, Serial: 1, EraseAt: now0 + day}
	l.refused(erase, now0+day-1, Conflict, "the erasure is not due")
	l.refused(erase, now0+3*day, Conflict, "region time has jumped; nothing is destroyed for a day")
	l.refused(&EraseSecret{Key: ring, Serial: 2, EraseAt: now0}, now0, Conflict, "the erasure has another date, or none")
	l.refused(&EraseSecret{ring, 1, 9, now0 + day}, now0+day, Conflict, "the version does not exist")
	if r := l.do(erase, now0+day); r.Code != OK || l.state().SecretAt(ring, 1) != nil {
		t.Errorf("EraseSecret when it is due = %+v, want the secret gone", r)
	}
	checkInvariants(t, l.state())
}

// TestSecretsEndInBatches: no command removes more than about PurgeBatch rows, and in the end nothing is left.
func TestSecretsEndInBatches(t *testing.T) {
	l, ring := newRegion(t), ref1(1)
	before := l.state().StoredBytes(account1)
	l.ok(newKey(account1, 1))
	for _, id := range []string{"a", "b"} {
		l.ok(putSecrets(newSecret(1, id, "n")))
		for range 3 {
			l.ok(putSecrets(nextVersions(l.state().Secret(ring, id), 200)))
		}
	}
	l.ok(putSecrets(erasedAt(l.state().Secret(ring, "a"), now0)))
	l.ok(&EraseSecret{Key: ring, Serial: 1, EraseAt: now0})
	l.refused(putSecrets(erasedAt(l.state().SecretAt(ring, 1), 0)), now0, Stale, "the secret has changed") // half of it is gone
	l.refused(&PurgeSecrets{ring}, now0, Conflict, "no secrets of a deleted key are left")
	l.ok(&ScheduleDeletion{ring, now0, 7})
	l.ok(&DeleteKey{ring, now0})
	l.refused(newKey(account1, 1), now0, Stale, "secrets of a deleted key with this id are still being removed")
	n := 0
	for ; len(slices.Collect(l.state().DeletedKeyrings())) > 0; n++ {
		l.ok(&PurgeSecrets{ring})
		checkInvariants(t, l.state())
	}
	if got := l.state().StoredBytes(account1); n != 2 || got != before {
		t.Errorf("%d purges leave %d bytes, want 2 and %d", n, got, before)
	}
}

func TestSecretsInAFullAccount(t *testing.T) {
	l, ring := newRegion(t), ref1(1)
	l.ok(newKey(account1, 1))
	l.ok(putSecrets(newSecret(1, "a", "n")))
	if s := l.state().Secret(ring, "a"); s.size() != 802 || l.state().SecretVersion(s, 1).size() != 262 {
		t.Errorf("a secret counts as %d bytes and its version as %d, want 802 and 262", s.size(), l.state().SecretVersion(s, 1).size())
	}
	l.ok(&SetStorageLimit{StorageOfAccounts, 1})
	l.fill(account1, AccountFull)
	l.refused(putSecrets(newSecret(1, "b")), now0, Full, AccountFull)
	l.refused(putSecrets(nextVersions(l.state().Secret(ring, "a"), 2)), now0, Full, AccountFull)
	revoked := SecretChange{Secret: *l.state().Secret(ring, "a")}
	revoked.Secret.Attributes = []SecretAttribute{{"Revocation Reason", "Text", fmt.Sprintf("%500s", "stolen")}}
	l.refused(putSecrets(revoked), now0, Full, AccountFull)
	revoked.Secret.State = SecretCompromised
	l.ok(putSecrets(revoked))
	l.ok(putSecrets(erasedAt(l.state().Secret(ring, "a"), now0+day)))
	l.ok(putSecrets(erasedAt(l.state().SecretAt(ring, 1), 0)))
}

// TestSecretsByChance: whatever happens, the indexes agree with the rows, also after a snapshot.
func TestSecretsByChance(t *testing.T) {
	l, r := newRegion(t), rand.New(rand.NewPCG(1, 2))
	l.ok(newKey(account1, 1))
	l.ok(newKey(account1, 2))
	name := func() string { return fmt.Sprint("n", r.IntN(8)) }
	for range 600 {
		key := 1 + r.IntN(2)
		var body Body = putSecrets(newSecret(key, name(), name()))
		if all := slices.Collect(l.state().Secrets(ref1(key), 0)); len(all) > 0 {
			s := all[r.IntN(len(all))]
			renamed, number := *s, 1+r.Int64N(s.Current)
			renamed.Names = slices.Compact([]string{name(), name()})
			body = []Body{
				body, putSecrets(nextVersions(s, 1)), putSecrets(erasedAt(s, now0)), putSecrets(erasedAt(s, 0)),
				putSecrets(SecretChange{Secret: renamed}), putSecrets(SecretChange{Secret: *s, Marks: []VersionMark{{number, 0, now0}}}), nil,
			}[r.IntN(7)]
		}
		for due := range l.state().DueErasures(now0) {
			if body == nil {
				body = due
			}
		}
		if body != nil {
			l.do(body, now0)
			checkSecrets(t, l.state())
		}
	}
	checkInvariants(t, restoredLab(t, l.state()).state())
	again := newLab(t)
	if again.fsm.ApplyBatch(l.log); Hash(again.state()) != Hash(l.state()) {
		t.Error("the log gives another state when it is applied as one batch")
	}
}

// BenchmarkSecretsNamed shows that finding a name hardly depends on the number of secrets.
func BenchmarkSecretsNamed(b *testing.B) {
	for _, n := range []int{100, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			l := newRegion(b)
			l.ok(newKey(account1, 1))
			for i := range n {
				l.ok(putSecrets(newSecret(1, fmt.Sprint(i), fmt.Sprint("name-", i))))
			}
			s, ring := l.state(), ref1(1)
			for b.Loop() {
				for range s.SecretsNamed(ring, "name-50", 0) {
				}
			}
		})
	}
}
