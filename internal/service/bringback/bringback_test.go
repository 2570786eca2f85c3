package bringback

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/regiontest"
	"github.com/trentkms/trent/region/shape"
)

// TestEveryKey brings back a key of each spec and usage across a rotation of the domain key, and
// none after its destruction.
func TestEveryKey(t *testing.T) {
	twoNodes(t, func(l *lab) {
		var keys []*fsm.Key
		for _, spec := range keyspec.Specs() {
			row, _ := keyspec.Lookup(spec)
			slow := row.HSM.ModulusBits() > 2048 && l.Name() != "TestEveryKey/embedded" // seconds in a token
			for _, usage := range row.Usages() {
				if !slow && l.service.HSM().Capabilities().Can(row.HSM, keyspec.HSMUsage(spec, usage)) {
					keys = append(keys, l.create(l.key(spec, usage)))
				}
			}
		}
		ring, gone := l.create(l.symmetric()), l.create(l.symmetric())
		first := l.seal(ring, "a", 1, 5)
		l.rotate(ring)
		second := l.seal(ring, "a", 2, 6)
		keys = append(keys, ring)
		old := l.state()
		for _, k := range append(keys, gone) {
			l.remove(k)
		}
		l.beginRotation(false)
		l.finishRotation()
		for _, k := range keys {
			l.bringBack(old, k, Secrets{})
			if now := l.now(k); now.Enabled || now.Materials[0].Domain != 2 || now.Materials[0].Public != k.Materials[0].Public {
				l.Errorf("%s returns as %+v, want it disabled, under version 2 and with its public key", k.Spec, now)
			}
		}
		l.beginRotation(true)
		l.finishRotation()
		for _, k := range keys {
			l.loads(k)
		}
		l.opens(ring, "a", &first, 5)
		l.opens(ring, "a", &second, 6)
		l.refused(old, gone, Secrets{}, "--destroy-old")
	})
}

// TestWhileDestroying: a key returns until the region drops the old version, and then survives it.
func TestWhileDestroying(t *testing.T) {
	l := newLab(t)
	spreading, rewrapping := l.create(l.symmetric()), l.create(l.symmetric())
	late := l.create(l.symmetric())
	old := l.state()
	l.remove(spreading)
	l.remove(rewrapping)
	l.beginRotation(true)
	l.bringBack(old, spreading, Secrets{})
	l.do(&fsm.AdvanceRotation{To: 2, Phase: fsm.RotationRewrapping})
	mixed := l.remove(late) // version 2 is active, and the material is under 1
	l.bringBack(old, rewrapping, Secrets{})
	must(t, l.service.RewrapAll(t.Context(), l.state().ActiveDomainKey()))
	l.do(&fsm.AdvanceRotation{To: 2, Phase: fsm.RotationDestroying})
	l.refused(mixed, late, Secrets{}, "version 1 of the backup") // whether or not the HSM still has it
	l.finishRotation()
	l.loads(spreading)
	l.loads(rewrapping)
}

func TestLostRotation(t *testing.T) {
	l := newLab(t)
	k := l.create(l.symmetric())
	early := l.state()
	l.rotate(k)
	sealed := l.seal(k, "a", 1, 5)
	l.put(k, &fsm.Secret{ID: "a", Type: secrets.TypeKeyValue}, 5)
	late := l.remove(k)
	l.refused(late, k, Secrets{ID: "a"}, "no keyring")
	l.bringBack(early, k, Secrets{})
	l.do(&fsm.SetEnabled{Key: ref(k), Enabled: true})
	l.rotate(k)
	l.refused(late, k, Secrets{ID: "a"}, "under a rotation that key")

	before := l.now(k)
	report := l.bringBack(late, k, Secrets{})
	if now := l.now(k); len(report.Rotations) != 1 || !now.Enabled || now.Current != before.Current || len(now.Materials) != 3 {
		t.Errorf("the report is %+v and the key %+v, want one more material and nothing else changed", report, now)
	}
	l.opens(k, "a", &sealed, 5)
	l.bringBack(late, k, Secrets{ID: "a"})
}

// stateWith returns a copy of the region's state in which more has happened.
func (l *lab) stateWith(bodies ...fsm.Body) *fsm.State {
	l.Helper()
	var snapshot bytes.Buffer
	must(l.T, fsm.WriteSnapshot(&snapshot, l.state()))
	machine := testutil.Must(fsm.Resume(testutil.Must(fsm.ReadSnapshot(&snapshot))(l.T), fsm.Options{Fatal: func(error) {}}))(l.T)
	for _, body := range bodies {
		data := testutil.Must(fsm.Encode(fsm.Command{Attempt: 1, Body: body}))(l.T)
		if res := machine.Apply(&raft.Log{Index: machine.State().Index() + 1, Data: data}).(fsm.Result); res.Code != fsm.OK {
			l.Fatalf("%T = %+v, want it to take effect", body, res)
		}
	}
	return machine.State()
}

func TestRefusals(t *testing.T) {
	l := newLab(t)
	reasons := map[shape.OriginType]string{
		shape.OriginAWSKMS: "", shape.OriginExternal: "imported material",
		shape.OriginAWSCloudHSM: "custom key store", shape.OriginExternalKeyStore: "custom key store",
	}
	for _, origin := range shape.OriginType("").Enum() {
		k := l.symmetric()
		k.Origin = origin
		switch want, known := reasons[shape.OriginType(origin)]; {
		case !known:
			t.Errorf("decide whether keys of the origin %s can return", origin)
		case want == "":
			l.bringBack(l.stateWith(&fsm.CreateKey{Key: *k}), k, Secrets{})
		default:
			l.refused(l.stateWith(&fsm.CreateKey{Key: *k}), k, Secrets{}, want)
		}
	}
	variant := func(change func(*fsm.Key), before ...fsm.Body) (*fsm.State, *fsm.Key) {
		k := l.symmetric()
		change(k)
		return l.stateWith(append(before, &fsm.CreateKey{Key: *k})...), k
	}
	old, k := variant(func(k *fsm.Key) { k.Manager = "AWS" })
	l.refused(old, k, Secrets{}, "AWS managed")
	old, k = variant(func(k *fsm.Key) { k.Account = "444455556666" }, &fsm.PutAccount{Account: fsm.Account{ID: "444455556666"}})
	l.refused(old, k, Secrets{}, "no account 444455556666")
	old, k = variant(func(k *fsm.Key) { k.Materials[0].Blob[9] ^= 1 })
	l.refused(old, k, Secrets{}, "the HSM does not load")
	old, k = variant(func(*fsm.Key) {})
	l.refused(l.state(), k, Secrets{}, "does not have key")
	l.refused(old, k, Secrets{All: true, ID: "a"}, "not both")
	l.refused(old, k, Secrets{Version: 1}, "needs the ID")
	l.refused(old, &fsm.Key{ID: "alias/a"}, Secrets{}, "not an alias")
	other := l.symmetric()
	other.ID = k.ID
	l.create(other)
	l.refused(old, k, Secrets{}, "is taken")

	for name, want := range map[string]string{"eu-west-1": "a backup of region eu-west-1", "us-east-1": "does not have domain key version 1"} {
		foreign := labOf(t, regiontest.NewRegion(t, name, "cluster-2"))
		foreign.keys = 99
		k := foreign.create(foreign.symmetric())
		l.refused(foreign.state(), k, Secrets{}, want)
	}

	old, k = variant(func(k *fsm.Key) { k.MultiRegion = true })
	l.bringBack(old, k, Secrets{})
	l.remove(k)
	l.do(&fsm.PutOtherRegion{Region: fsm.OtherRegion{
		Name: "eu-west-1", ClusterID: "c", Incarnation: 7, CA: []byte{1}, Transport: []byte{1}, Mechanism: 4, Signing: []byte{1},
		State: fsm.RegionFederated,
	}})
	l.refused(old, k, Secrets{}, "multi-Region")

	quotas := l.state().Quotas()
	old, k = variant(func(*fsm.Key) {})
	quotas.KeysPerAccount = l.state().Account(account).KeyCount
	l.do(&fsm.SetQuotas{Quotas: quotas})
	l.refused(old, k, Secrets{}, "quota")
}

// put adds versions of some sizes to a secret, and returns it.
func (l *lab) put(k *fsm.Key, s *fsm.Secret, sizes ...int) *fsm.Secret {
	l.Helper()
	for _, size := range sizes {
		next := *s
		next.Account, next.KeyID = k.Account, k.ID
		next.State = fsm.SecretActive
		next.Current++
		l.do(&fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: next, Add: []fsm.SecretVersion{l.seal(k, s.ID, next.Current, size)}}}})
		s = l.state().Secret(ref(k), s.ID)
	}
	return s
}

func (l *lab) setErasure(k *fsm.Key, serial, at int64) {
	l.Helper()
	s := *l.state().SecretAt(ref(k), serial)
	s.EraseAt = at
	l.do(&fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: s}}})
}

// erase erases a secret, and returns the last state that had it.
func (l *lab) erase(k *fsm.Key, serial int64) *fsm.State {
	l.setErasure(k, serial, 1)
	last := l.state()
	l.do(&fsm.EraseSecret{Key: ref(k), Serial: serial, EraseAt: 1})
	return last
}

// has checks that a secret's versions have values of some sizes.
func (l *lab) has(k *fsm.Key, serial int64, sizes ...int) {
	l.Helper()
	s := l.state().SecretAt(ref(k), serial)
	versions := slices.Collect(l.state().SecretVersions(s))
	if len(versions) != len(sizes) {
		l.Fatalf("secret %s has %d versions, want %d", s.ID, len(versions), len(sizes))
	}
	for i, v := range versions {
		l.opens(k, s.ID, v, sizes[i])
	}
}

func TestEveryTypeOfSecret(t *testing.T) {
	l := newLab(t)
	k := l.create(l.symmetric())
	for _, kind := range secrets.Types() {
		s := l.put(k, &fsm.Secret{ID: kind, Type: kind, Names: []string{kind}}, 3, 4)
		back := l.bringBack(l.erase(k, s.Serial), k, Secrets{ID: kind}).Secrets[0]
		if l.state().Secret(ref(k), kind) != nil || !back.EraseAt.After(l.service.Now().AddDate(0, 0, 29)) {
			t.Errorf("%s returns as %+v, want it destroyed for 30 days", kind, back)
		}
		l.setErasure(k, back.Serial, 0)
		l.has(k, back.Serial, 3, 4)
	}
	old := l.remove(k)
	if alone := testutil.Must(l.try(old, k, Secrets{}, true))(t); alone.Key.Secrets != int64(len(secrets.Types())) {
		t.Errorf("the keyring alone returns as %+v, want its secrets counted", alone.Key)
	}
	report := l.bringBack(old, k, Secrets{All: true})
	if ring := l.state().Keyring(ref(k)); report.Key == nil || ring.Secrets != 0 || int(ring.Destroyed) != len(secrets.Types()) || !ring.Guarded {
		t.Errorf("the keyring returns as %+v, want it guarded and all its secrets destroyed", ring)
	}
}

func TestVersions(t *testing.T) {
	l := newLab(t)
	k := l.create(l.symmetric())
	s := l.put(k, &fsm.Secret{ID: "a", Type: secrets.TypeKeyValue}, 1, 2, 3)
	l.do(&fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: *s, Marks: []fsm.VersionMark{{Number: 1, EraseAt: 1}, {Number: 2, EraseAt: 1}}}}})
	early := l.state()
	for number := range int64(2) {
		l.do(&fsm.EraseSecret{Key: ref(k), Serial: s.Serial, Number: number + 1, EraseAt: 1})
	}
	x := testutil.Must(Select(t.Context(), l.service, k.ID, Secrets{ID: "a", Version: 2}))(t)
	if !x.BeforeLoss(early) || x.BeforeLoss(l.state()) {
		t.Error("BeforeLoss does not tell the state with the version from the one without")
	}
	back := l.bringBack(early, k, Secrets{ID: "a", Version: 2}).Secrets[0]
	if v := l.state().SecretVersion(s, 2); fmt.Sprint(back.Versions) != "[2]" || v.EraseAt != back.EraseAt.UnixMilli() {
		t.Errorf("version 2 returns as %+v, to be erased at %d; want it alone, and a new waiting period", back, v.EraseAt)
	}
	l.has(k, s.Serial, 2, 3)

	// A restore loses version 4, and a client writes another.
	s = l.state().Secret(ref(k), "a")
	next := *s
	next.Current++
	lost := l.stateWith(&fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: next, Add: []fsm.SecretVersion{l.seal(k, "a", 4, 4)}}}})
	for _, sizes := range [][]int{nil, {9}} {
		s = l.put(k, s, sizes...)
		back = l.bringBack(lost, k, Secrets{ID: "a"}).Secrets[0]
		if !back.Taken || l.state().Secret(ref(k), "a") != s {
			t.Errorf("the lost version returns as %+v, want a secret beside the live one, which is unchanged", back)
		}
		l.has(k, back.Serial, 2, 3, 4)
		l.erase(k, back.Serial)
	}
}

// failing is a cluster that takes some commands and no more.
type failing struct {
	region.Cluster
	left int
}

func (f *failing) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	f.left--
	if f.left < 0 {
		return fsm.Result{}, errors.New("no leader")
	}
	return f.Cluster.Propose(ctx, cmd)
}

// TestInterrupted fails each command of a keyring whose secret takes three.
func TestInterrupted(t *testing.T) {
	l := newLab(t)
	k, sizes := l.create(l.symmetric()), slices.Repeat([]int{secrets.MaxValue}, 7)
	l.put(k, &fsm.Secret{ID: "a", Type: secrets.TypeSecretData}, sizes...)
	old := l.state()
	for steps := range 4 {
		l.remove(k)
		n := l.region.Nodes[0]
		broken := region.New(region.Config{Partition: "aws", Region: "us-east-1", Cluster: &failing{n.Node, steps}, HSM: n.Module})
		x := testutil.Must(Select(t.Context(), broken, k.ID, Secrets{All: true}))(t)
		if _, err := x.From(t.Context(), old, false); err == nil {
			t.Fatalf("From succeeds with %d commands, want it to need four", steps)
		}
		if part := l.state().SecretAt(ref(k), 1); part != nil && !part.Erasing {
			t.Errorf("after %d commands a part of the secret can be undeleted", steps)
		}
		l.bringBack(old, k, Secrets{All: true})
		l.setErasure(k, 1, 0)
		l.has(k, 1, sizes...)
	}
}

// TestBeforeLoss: a secret is found behind a later one with its ID.
func TestBeforeLoss(t *testing.T) {
	l := newLab(t)
	k := l.create(l.symmetric())
	s := l.put(k, &fsm.Secret{ID: "a", Type: secrets.TypeKeyValue, CreatedAt: 1}, 1)
	first := l.state()
	waiting := l.erase(k, s.Serial)
	l.put(k, &fsm.Secret{ID: "a", Type: secrets.TypeKeyValue, CreatedAt: 2}, 2)
	later := l.state()
	accepted := func() string {
		x := testutil.Must(Select(t.Context(), l.service, k.ID, Secrets{ID: "a"}))(t)
		return fmt.Sprint(x.BeforeLoss(first), x.BeforeLoss(waiting), x.BeforeLoss(later))
	}
	if got := accepted(); got != "true true false" {
		t.Errorf("BeforeLoss of the first secret, its waiting period and the second = %s, want the first two", got)
	}
	l.bringBack(waiting, k, Secrets{ID: "a"})
	if got := accepted(); got != "false true false" {
		t.Errorf("BeforeLoss after the secret's return = %s, want only its waiting period", got)
	}
}
