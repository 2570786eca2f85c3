package membership_test

import (
	"context"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/regiontest"
)

// hsmMethods are those that the membership of a region uses.
var hsmMethods = []string{"Random", "Transport", "HasDomain", "CreateDomain", "ImportDomain", "ExportDomain", "DomainPRF", "Generate", "Load"}

// failEach calls do as it is, and then again for each call of an HSM that it makes, which fails. Every failure has to be passed on, but for those
// named.
func failEach(t *testing.T, module *hsmtest.Faulty, what string, do func() error, but ...string) {
	t.Helper()
	calls := map[string]int{}
	for _, m := range hsmMethods {
		calls[m] = -module.Calls(m)
	}
	if err := do(); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	for _, m := range hsmMethods {
		calls[m] += module.Calls(m)
	}
	failed := 0
	for _, m := range hsmMethods {
		for n := range calls[m] {
			if slices.Contains(but, fmt.Sprint(m, " ", n+1)) {
				continue
			}
			var err error
			for range 2 { // the first failure may have met the upkeep of the node
				module.Inject(hsmtest.Fault{Method: m, Skip: n, Times: 1})
				err = do()
				if module.Heal(); err != nil {
					break
				}
			}
			if failed++; err == nil {
				t.Errorf("%s: nothing is said of the failure of %s, call %d", what, m, n+1)
			}
		}
	}
	if failed == 0 {
		t.Errorf("%s needs no HSM", what)
	}
}

// TestFailuresOfTheHSM: whatever the region's membership needs of an HSM can fail. Then nothing is given out, and nothing stays half done.
func TestFailuresOfTheHSM(t *testing.T) {
	t.Parallel()
	l := regiontest.New(t)
	first := l.Nodes[0]
	module, ctx := first.Module.(*hsmtest.Faulty), l.Ctx()
	failEach(t, module, "a join token", func() error {
		_, _, err := first.Members.NewToken(ctx, 0)
		return err
	})
	failEach(t, module, "a listener's certificate", func() error {
		c, err := first.Members.ListenerCertificate(ctx, []string{"kms.example.org"})
		if err == nil && c.Leaf.VerifyHostname("kms.example.org") != nil {
			t.Errorf("the certificate is for %v", c.Leaf.DNSNames)
		}
		return err
	})
	failEach(t, module, "a recovery key", func() error {
		key, err := publishedrsa.Generate(3072)
		if err != nil {
			t.Fatal(err)
		}
		spki, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
		if err != nil {
			t.Fatal(err)
		}
		info, err := first.Members.AddRecoveryKey(ctx, spki)
		if name, _ := membership.RecoveryKeyName(spki); (first.Node.State().RecoveryKey(name) != nil) != (err == nil) {
			t.Errorf("registered: %+v, %v", info, err)
		}
		if err == nil {
			err = first.Members.RemoveRecoveryKey(ctx, info.Name)
		}
		return err
	})

	failEach(t, module, "looking for domain keys", func() error { return first.Members.ImportDomains(ctx) })
	failEach(t, module, "what a node keeps", func() error {
		c := first.Wire.Credentials()
		file, err := membership.SealNode(ctx, module, first.Members.ActiveDomain(), c, c.Key())
		if err != nil {
			return err
		}
		opened, err := membership.OpenNode(ctx, module, "n1", file)
		if err == nil && !opened.Leaf().Equal(c.Leaf()) {
			t.Error("another certificate is opened than was sealed")
		}
		return err
	})

	// A node that joins: the region's HSM wraps the domain key, the node's own takes it in. The same request works once all is well.
	n := l.Prepare("n2", l.Token("n2"))
	j := l.Joining(n, first)
	join := func() error {
		joined, err := membership.JoinRegion(ctx, j)
		if err == nil && (joined.ClusterID != "cluster-1" || joined.Domain != first.Node.State().ActiveDomainKey().ID || joined.Credentials.NodeID != "n2") {
			t.Errorf("joined as %+v", joined)
		}
		return err
	}
	module.Inject(hsmtest.Fault{Method: "ExportDomain"})
	if err := join(); err == nil || !strings.Contains(err.Error(), "wrap domain key") {
		t.Errorf("a node joins without the domain key: %v", err)
	}
	module.Heal()
	own := n.Module.(*hsmtest.Faulty)
	own.Inject(hsmtest.Fault{Method: "ImportDomain"})
	if err := join(); err == nil || !strings.Contains(err.Error(), "import domain key") {
		t.Errorf("a node joins whose HSM takes nothing in: %v", err)
	}
	own.Heal()
	failEach(t, own, "joining", join, "ImportDomain 1") // it has it by now

	// A rotation that cannot begin leaves nothing behind. The first one that can is the last: it goes on by itself.
	before, made, destroyed := fsm.Hash(first.Node.State()), module.Calls("CreateDomain"), module.Calls("DestroyDomain")
	for _, fault := range []hsmtest.Fault{{Method: "Random"}, {Method: "CreateDomain"}, {Method: "DomainPRF"}, {Method: "ExportDomain"}, {Method: "ExportDomain", Skip: 1}} {
		module.Inject(fault)
		plan, err := first.Members.RotateDomainKey(ctx, membership.RotationRequest{})
		module.Heal()
		if err == nil || plan.Started {
			t.Errorf("a rotation begins although %s fails: %+v, %v", fault.Method, plan, err)
		}
	}
	if made, destroyed = module.Calls("CreateDomain")-made, module.Calls("DestroyDomain")-destroyed; made != 4 || destroyed < 3 || fsm.Hash(first.Node.State()) != before {
		t.Errorf("of %d new versions %d were destroyed", made, destroyed)
	}
}

// TestBoundsOfMembership: how long a token lives, how strong a recovery key is, and what nodes may ask of each other.
func TestBoundsOfMembership(t *testing.T) {
	t.Parallel()
	l := regiontest.New(t)
	m, ctx := l.Nodes[0].Members, l.Ctx()
	for life, good := range map[time.Duration]bool{time.Second - 1: false, time.Second: true, membership.MaxTokenLife: true, membership.MaxTokenLife + 1: false, 0: true} {
		before := l.Nodes[0].Service.Now()
		_, expires, err := m.NewToken(ctx, life)
		if (err == nil) != good {
			t.Errorf("a token for %v: %v", life, err)
		}
		if life == 0 {
			life = membership.DefaultTokenLife
		}
		if good && (expires.Before(before.Add(life)) || expires.After(before.Add(life+time.Minute))) {
			t.Errorf("a token for %v expires at %v", life, expires)
		}
	}
	for bits, good := range map[int]bool{3071: false, 3072: true} {
		spki, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), bits-1, 1), E: 65537})
		if err != nil {
			t.Fatal(err)
		}
		if name, err := membership.RecoveryKeyName(spki); (err == nil) != good || good != strings.HasPrefix(name, "recovery-") {
			t.Errorf("a recovery key of %d bits: %q, %v", bits, name, err)
		}
	}
	m.ServeAtLeader("leader's", func(_ context.Context, peer string, payload []byte) ([]byte, error) {
		return append([]byte(peer), payload...), nil
	})
	m.ServeAtNode("node's", func(_ context.Context, peer string, payload []byte) ([]byte, error) {
		return append([]byte(peer), payload...), nil
	})
	for _, c := range []struct{ method, payload, want string }{
		{"leader's", "x", "n7x"}, {"node's", "y", "n7y"}, {"nobody's", "{}", `does not know the method "nobody's"`}, {"remove", "{", "malformed request"},
		{"remove", `"n9"`, "no node of this id"}, {"remove-recovery-key", `"none"`, `there is no recovery key "none"`},
	} {
		out, err := m.Call(ctx, "n7", c.method, []byte(c.payload))
		if got := string(out) + fmt.Sprint(err); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", c.method, got, c.want)
		}
	}
	if out, err := m.AskNode(ctx, "n1", "node's", nil); err != nil || string(out) != "n1" {
		t.Errorf("asking itself: %q, %v", out, err)
	}
	if _, err := m.AskNode(ctx, "n9", "node's", nil); !errors.Is(err, cluster.ErrNoSuchMember) {
		t.Errorf("asking nobody: %v", err)
	}
	// What the region does not know yet of a node is announced.
	said := membership.Announcement{Address: l.Nodes[0].Wire.Advertise(), FeatureLevel: fsm.MaxLevel()}
	tk, err := l.Nodes[0].Module.Transport(ctx)
	if err != nil {
		t.Fatal(err)
	}
	said.Transport, said.Mechanism = tk.SPKI, uint8(tk.Mechanism)
	l.Until("all is announced", func() bool { return membership.Settled(m, l.Nodes[0].Node.State(), &said) })
	for what, change := range map[string]func(*membership.Announcement){
		"address": func(a *membership.Announcement) { a.Address = "192.0.2.1:1" }, "level": func(a *membership.Announcement) { a.FeatureLevel-- },
		"transport key": func(a *membership.Announcement) { a.Transport = []byte{1} }, "no transport key": func(a *membership.Announcement) { a.Transport = nil },
		"mechanism": func(a *membership.Announcement) { a.Mechanism++ },
	} {
		other := said
		if change(&other); membership.Settled(m, l.Nodes[0].Node.State(), &other) {
			t.Errorf("another %s is not announced", what)
		}
	}
	if nodes := m.Nodes(); !slices.Equal(nodes, []string{"n1"}) || m.Size() != 1 {
		t.Errorf("nodes %v, %d", nodes, m.Size())
	}
}
