package bringback

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/hsm/pkcs11"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/regiontest"
	"github.com/trentkms/trent/region/shape"
)

const account = "111122223333"

// lab is a region whose earlier states stand for its backups.
type lab struct {
	*testing.T
	region  *regiontest.Lab
	service *region.Service // of the first node
	keys    int
}

func labOf(t *testing.T, r *regiontest.Lab) *lab {
	l := &lab{T: t, region: r, service: r.Nodes[0].Service}
	l.region.Until("the nodes announce their level", func() bool { return l.state().FeatureLevel() >= fsm.LevelBringBack })
	return l
}

func newLab(t *testing.T) *lab {
	t.Parallel()
	return labOf(t, regiontest.New(t))
}

// twoNodes runs a test in a region of two nodes, for each kind of HSM.
func twoNodes(t *testing.T, test func(*lab)) {
	for name, open := range map[string]func(*testing.T) [2]hsm.Module{"embedded": embedded, "SoftHSM2": tokens} {
		t.Run(name, func(t *testing.T) {
			modules := open(t)
			r := regiontest.NewRegionOn(t, "us-east-1", cluster.Config{ClusterID: "cluster-1"}, modules[0])
			r.Join("n2", r.Nodes[0], modules[1])
			test(labOf(t, r))
		})
	}
}

func embedded(t *testing.T) [2]hsm.Module {
	r := &regiontest.Lab{T: t}
	return [2]hsm.Module{r.Token("n1"), r.Token("n2")}
}

func tokens(t *testing.T) (modules [2]hsm.Module) {
	testutil.NotQuick(t)
	conf := filepath.Join(t.TempDir(), "softhsm2.conf")
	must(t, softhsm.Configure(conf, t.TempDir()))
	t.Setenv("SOFTHSM2_CONF", conf)
	for i := range modules {
		must(t, softhsm.Init(t.Context(), conf, fmt.Sprint("token", i), "1234", "5678"))
	}
	library := testutil.Must(pkcs11.Load(testutil.Must(softhsm.Module())(t), nil))(t)
	t.Cleanup(func() { _ = library.Close() })
	for i := range modules {
		modules[i] = testutil.Must(library.Open(pkcs11.Config{
			TokenLabel: fmt.Sprint("token", i), PIN: func() ([]byte, error) { return []byte("1234"), nil }, AllowOAEPSHA1Transport: true,
		}))(t)
		t.Cleanup(func() { _ = modules[i].Close() })
	}
	return modules
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l *lab) state() *fsm.State { return testutil.Must(l.service.View(l.Context()))(l.T) }

func (l *lab) do(body fsm.Body) {
	l.Helper()
	must(l.T, l.service.ProposeSetup(l.Context(), body))
}

func ref(k *fsm.Key) fsm.KeyRef { return fsm.KeyRef{Account: k.Account, ID: k.ID} }

// key returns a key with generated material, which the region does not have yet.
func (l *lab) key(spec shape.KeySpec, usage shape.KeyUsageType) *fsm.Key {
	l.keys++
	k := &fsm.Key{
		Account: account, ID: fmt.Sprintf("1234abcd-12ab-34cd-56ef-%012d", l.keys), Spec: string(spec), Usage: string(usage),
		Origin: "AWS_KMS", Manager: "CUSTOMER", CreatedAt: 1, Enabled: true, Policy: "{}",
	}
	k.Materials = []fsm.Material{testutil.Must(l.service.NewMaterial(l.Context(), l.state(), k))(l.T)}
	return k
}

func (l *lab) symmetric() *fsm.Key {
	return l.key(shape.KeySpecSymmetricDefault, shape.KeyUsageEncryptDecrypt)
}

func (l *lab) create(k *fsm.Key) *fsm.Key {
	l.Helper()
	l.do(&fsm.CreateKey{Key: *k})
	return k
}

func (l *lab) now(k *fsm.Key) *fsm.Key { return l.state().Key(k.Account, k.ID) }

func (l *lab) rotate(k *fsm.Key) {
	k = l.now(k)
	m := testutil.Must(l.service.NewMaterial(l.Context(), l.state(), k))(l.T)
	l.do(&fsm.RotateKey{Key: ref(k), From: k.Materials[k.Current].ID, Material: m, Type: fsm.RotationOnDemand})
}

// remove deletes a key, and returns the last state that had it.
func (l *lab) remove(k *fsm.Key) *fsm.State {
	l.Helper()
	l.do(&fsm.ScheduleDeletion{Key: ref(k), DeletionAt: 1, WindowDays: 7})
	last := l.state()
	l.do(&fsm.DeleteKey{Key: ref(k), DeletionAt: 1})
	for l.state().Keyring(ref(k)) != nil {
		l.do(&fsm.PurgeSecrets{Key: ref(k)})
	}
	return last
}

func (l *lab) try(old *fsm.State, k *fsm.Key, secrets Secrets, dryRun bool) (*Report, error) {
	x, err := Select(l.Context(), l.service, k.ID, secrets)
	if err != nil {
		return nil, err
	}
	return x.From(l.Context(), old, dryRun)
}

// bringBack also checks that a dry run changes nothing, and that a repeat finds nothing to do.
func (l *lab) bringBack(old *fsm.State, k *fsm.Key, secrets Secrets) *Report {
	l.Helper()
	key, ring := l.now(k), l.state().Keyring(ref(k))
	dry := testutil.Must(l.try(old, k, secrets, true))(l.T)
	if dry.Empty() || l.now(k) != key || l.state().Keyring(ref(k)) != ring {
		l.Fatalf("a dry run for %s = %+v; want something to return, and no change", k.Spec, dry)
	}
	report := testutil.Must(l.try(old, k, secrets, false))(l.T)
	if again, err := l.try(old, k, secrets, false); err != nil || !again.Empty() {
		l.Fatalf("a repeat for %s = %+v, %v, want nothing to do", k.Spec, again, err)
	}
	return report
}

func (l *lab) refused(old *fsm.State, k *fsm.Key, secrets Secrets, want string) {
	l.Helper()
	for _, dryRun := range []bool{true, false} {
		if _, err := l.try(old, k, secrets, dryRun); err == nil || !strings.Contains(err.Error(), want) {
			l.Errorf("bringing back %s (dry run: %t) = %v, want an error with %q", k.ID, dryRun, err, want)
		}
	}
}

// seal encrypts a version under a key's current material. Its value is its size in bytes.
func (l *lab) seal(k *fsm.Key, id string, number int64, size int) fsm.SecretVersion {
	value := shape.NewSecret(bytes.Repeat([]byte{'v'}, size))
	sealed := testutil.Must(l.service.SealValue(l.Context(), &region.Call{State: l.state()}, l.now(k), id, number, value))(l.T)
	return fsm.SecretVersion{Number: number, CreatedAt: 1, Ciphertext: sealed}
}

// opens checks that every node decrypts a version.
func (l *lab) opens(k *fsm.Key, id string, v *fsm.SecretVersion, size int) {
	l.Helper()
	for _, n := range l.region.Nodes {
		st := testutil.Must(n.Service.View(l.Context()))(l.T)
		value, err := n.Service.OpenValue(l.Context(), &region.Call{State: st}, st.Key(k.Account, k.ID), id, v)
		if err != nil || value.Len() != size {
			l.Errorf("%s decrypts version %d of %s to %d bytes, %v; want %d", n.Id, v.Number, id, value.Len(), err, size)
		}
	}
}

// loads checks that every node's HSM loads all materials of a key, past its cache.
func (l *lab) loads(k *fsm.Key) {
	l.Helper()
	for _, n := range l.region.Nodes {
		st := testutil.Must(n.Service.View(l.Context()))(l.T)
		row := st.Key(k.Account, k.ID)
		for i := range row.Materials {
			testutil.Must(n.Service.LoadMaterial(l.Context(), st, row, &row.Materials[i]))(l.T).Destroy()
		}
	}
}

// beginRotation begins a rotation of the domain key that nobody continues.
func (l *lab) beginRotation(destroy bool) {
	plan, err := l.region.Nodes[0].Members.RotateDomainKey(l.Context(), membership.RotationRequest{DestroyOld: destroy})
	if err != nil || !plan.Started {
		l.Fatalf("RotateDomainKey = %+v, %v, want it to start", plan, err)
	}
}

func (l *lab) finishRotation() {
	ctx, cancel := context.WithCancel(l.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.region.Nodes[0].Members.Rotate(ctx)
	}()
	defer func() { cancel(); <-ended }()
	l.region.Until("the rotation is done", func() bool { return !l.state().DomainRotation().Active() })
}
