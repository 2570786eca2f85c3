//go:build cgo

package region_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/regiontest"
)

// migration is a region with a key of every spec that its HSM has.
type migration struct {
	*regiontest.Lab
	first *regiontest.Node
	keys  []*fsm.Key
}

func TestJoinAndRestoreBetweenKindsOfHSM(t *testing.T) {
	tokens := region.Tokens(t, false, false, false)
	key, err := recovery.Generate()
	if err != nil {
		t.Fatal(err)
	}
	for from, module := range map[string]hsm.Module{"embedded": region.Embedded(t, true), "pkcs11": tokens[0]} {
		t.Run("from "+from, func(t *testing.T) {
			m := &migration{Lab: regiontest.NewRegionOn(t, "us-east-1", cluster.Config{ClusterID: from + "-0123456789abcdef"}, module)}
			m.first = m.Nodes[0]
			m.keys = region.EveryKey(t, m.first.Service)
			t.Run("restore to embedded", func(t *testing.T) { m.restore(t, key, region.Embedded(t, false)) })
			t.Run("restore to pkcs11", func(t *testing.T) { m.restore(t, key, tokens[1]) })
			if from == "pkcs11" {
				j := m.Joining(m.Prepare("strict", region.Embedded(t, false)), m.first)
				j.AllowMixed = true
				if _, err := membership.JoinRegion(m.Ctx(), j); err == nil || !strings.Contains(err.Error(), "allow_oaep_sha1_transport") ||
					m.first.Node.State().Node("strict") != nil {
					t.Errorf("JoinRegion(a node that does not allow SHA-1) = %v, want it refused before it is admitted", err)
				}
			}
			same, other := region.Embedded(t, true), tokens[2]
			if from == "pkcs11" {
				same, other = other, same
			}
			second := m.join(t, "n2", other)
			m.rotate(t, second, m.first)
			m.rotate(t, m.first, second)
			if from == "embedded" {
				err := second.Members.Remove(m.Ctx(), m.first.Id)
				m.named(t, "Remove(the last embedded node)", fmt.Sprint(err), m.stranded(other))
				m.admitAbsent(t)
				err = second.Members.MayRemove(m.Ctx(), m.first.Id)
				m.named(t, "MayRemove(the last embedded node that answers)", fmt.Sprint(err), m.stranded(other))
				same = region.Embedded(t, false)
			}
			third := m.join(t, "n3", same)
			if from == "embedded" {
				m.Until("the token's node leads", func() bool {
					_, _ = m.first.Node.StepDown(m.Ctx()), third.Node.StepDown(m.Ctx()) // they may not lead
					_, leads := second.Node.Leading()
					return leads
				})
				plan, err := second.Members.RotateDomainKey(m.Ctx(), membership.RotationRequest{DryRun: true})
				if !strings.Contains(fmt.Sprint(plan.Blocked), "allow_oaep_sha1_transport on n3") {
					t.Errorf("RotateDomainKey(a node does not allow SHA-1) = %v, %v; want it blocked by that node", plan.Blocked, err)
				}
			}
		})
	}
}

// admitAbsent adds a member without a vote that never answers.
func (m *migration) admitAbsent(t *testing.T) {
	n := m.Prepare("absent", region.Embedded(t, true))
	j := m.Joining(n, m.first)
	j.AllowMixed = true
	n.Wire.Close()
	if _, err := membership.JoinRegion(m.Ctx(), j); err != nil {
		t.Fatal(err)
	}
}

// stranded returns the keys that a module has no use for.
func (m *migration) stranded(to hsm.Module) (ids []string) {
	for _, k := range m.keys {
		if to.Info().Kind == "pkcs11" && region.BeyondSoftHSM(k) {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

// named checks that a refusal names the wanted keys and no others.
func (m *migration) named(t *testing.T, call, text string, want []string) {
	t.Helper()
	for _, k := range m.keys {
		if got := strings.Contains(text, k.ID); got != slices.Contains(want, k.ID) {
			t.Errorf("%s names the %s key for %s: %v, want %v; it says %q", call, k.Spec, k.Usage, got, !got, text)
		}
	}
}

func (m *migration) works(t *testing.T, to hsm.Module, st *fsm.State) {
	t.Helper()
	for _, k := range m.keys {
		if !slices.Contains(m.stranded(to), k.ID) {
			region.SameKey(t, k.ID, m.first.Module, m.first.Node.State(), to, st)
		}
	}
}

func (m *migration) restore(t *testing.T, key *recovery.Key, to hsm.Module) {
	public, err := key.Public()
	if err == nil {
		_, err = m.first.Members.AddRecoveryKey(t.Context(), public)
	}
	if err != nil {
		t.Fatal(err)
	}
	h, err := m.first.Service.Backup(t.Context(), new(bytes.Buffer), "test")
	if err != nil {
		t.Fatal(err)
	}
	st := m.first.Node.State()
	for _, when := range []string{"in a dry run", "with the domain key"} {
		keys, err := region.UnloadableKeys(t.Context(), to, st)
		if err != nil {
			t.Fatalf("UnloadableKeys(%s): %v", when, err)
		}
		m.named(t, "UnloadableKeys "+when, region.ListUnusable(keys, len(keys)), m.stranded(to))
		if err := region.TakeDomains(t.Context(), to, h, key); err != nil {
			t.Fatal(err)
		}
	}
	m.works(t, to, st)
	partly, err := region.PartlyUsableKeys(to.Capabilities(), st)
	if err != nil {
		t.Fatal(err)
	}
	m.named(t, "PartlyUsableKeys", region.ListUnusable(partly, len(partly)), m.withoutOAEP256(to))
}

func (m *migration) withoutOAEP256(to hsm.Module) (ids []string) {
	for _, k := range m.keys {
		if to.Info().Kind == "pkcs11" && strings.HasPrefix(k.Spec, "RSA") && k.Usage == "ENCRYPT_DECRYPT" {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

func (m *migration) join(t *testing.T, id string, to hsm.Module) *regiontest.Node {
	n := m.Prepare(id, to)
	j := m.Joining(n, m.first)
	j.AllowMixed = true
	if want := m.stranded(to); len(want) > 0 {
		_, err := membership.JoinRegion(m.Ctx(), j)
		if err == nil || m.first.Node.State().Node(id) != nil {
			t.Fatalf("JoinRegion(an HSM that lacks keys) = %v, want it refused before it is admitted", err)
		}
		m.named(t, "JoinRegion", err.Error(), append(want, m.withoutOAEP256(to)...))
		j.AcceptUnusable = true // with the same token
	}
	m.JoinWith(n, j)
	m.works(t, to, n.Node.State())
	return n
}

// rotate rotates the domain key while leader leads, and uses the keys on the other node.
func (m *migration) rotate(t *testing.T, leader, other *regiontest.Node) {
	m.Until(leader.Id+" leads", func() bool {
		_ = other.Node.StepDown(m.Ctx()) // it may not lead, or not yet
		_, leads := leader.Node.Leading()
		return leads
	})
	plan, err := leader.Members.RotateDomainKey(m.Ctx(), membership.RotationRequest{})
	want := m.stranded(leader.Module)
	if err != nil || plan.Started != (len(want) == 0) {
		t.Fatalf("RotateDomainKey(led by %s) = %+v, %v; want it to start unless keys are stranded", leader.Module.Info().Kind, plan, err)
	}
	m.named(t, "RotateDomainKey", strings.Join(plan.Blocked, "\n"), want)
	if !plan.Started {
		return
	}
	ctx, stop := context.WithCancel(m.Ctx())
	var rotating sync.WaitGroup
	rotating.Go(func() { leader.Members.Rotate(ctx) })
	m.Until("the rotation is done", func() bool {
		r := other.Node.State().DomainRotation()
		return r != nil && r.To == plan.To && !r.Active()
	})
	stop()
	rotating.Wait()
	m.works(t, other.Module, other.Node.State())
}
