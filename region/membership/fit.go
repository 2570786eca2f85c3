package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// listedKeys is how many keys a refusal names, so that it fits into the answer to a join.
const listedKeys = 200

// abilities is what a node's HSM can do. Release 0.2.0 does not send it.
type abilities struct {
	Keys      []keyAbility        `json:"keys"`
	Transport []hsm.WrapMechanism `json:"transport"`
}

type keyAbility struct {
	hsm.KeyUse
	Algorithms []hsm.Algorithm
}

func abilitiesOf(module hsm.Module) *abilities {
	caps := module.Capabilities()
	a := &abilities{Transport: caps.Transport}
	for use, algorithms := range caps.Keys {
		a.Keys = append(a.Keys, keyAbility{use, algorithms})
	}
	return a
}

func (a *abilities) capabilities() hsm.Capabilities {
	c := hsm.Capabilities{Keys: map[hsm.KeyUse][]hsm.Algorithm{}, Transport: a.Transport}
	for _, k := range a.Keys {
		c.Keys[k.KeyUse] = k.Algorithms
	}
	return c
}

// methodAbilities asks any node for its abilities.
const methodAbilities = "hsm-abilities"

func (m *Members) serveAbilities(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(abilitiesOf(m.service.HSM()))
}

// askAbilities returns what the HSMs can do of the nodes that answer.
func (m *Members) askAbilities(ctx context.Context) map[string]hsm.Capabilities {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	of := map[string]hsm.Capabilities{}
	for _, member := range m.node.Members(ctx) {
		if !member.Reachable {
			continue
		}
		var a abilities
		if b, err := m.AskNode(ctx, member.ID, methodAbilities, []byte("{}")); err == nil && json.Unmarshal(b, &a) == nil {
			of[member.ID] = a.capabilities()
		}
	}
	return of
}

// checkLastHolder refuses to remove the last node whose HSM has some of the region's keys, such as
// keys made during a migration. A node that does not answer can always be removed, and does not
// count as a holder: a standby node may be away for good.
func (m *Members) checkLastHolder(ctx context.Context, st *fsm.State, id string) error {
	of := m.askAbilities(ctx)
	leaving, ok := of[id]
	delete(of, id)
	if !ok || len(of) == 0 {
		return nil
	}
	keys, err := region.UnusableKeys(st, func(mat hsm.Material) (string, error) {
		for _, staying := range of {
			if staying.Can(mat.Type, mat.Usage) {
				return "", nil
			}
		}
		if leaving.Can(mat.Type, mat.Usage) {
			return "no other HSM has such keys", nil
		}
		return "", nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	return errkind.Conflict.New("of the nodes that answer, %s is the last one that can serve these keys:%s\n"+
		"Start or join a node whose HSM has them first. "+
		"To give them up, stop the node, keep its data directory, and remove it then", id, region.ListUnusable(keys, listedKeys))
}

// refusingSHA1 returns the nodes that answer and would not import what exportDomain wraps for them.
func (m *Members) refusingSHA1(ctx context.Context, st *fsm.State) (ids []string) {
	if m.service.HSM().Capabilities().CanTransport(hsm.WrapOAEPSHA256) {
		return nil
	}
	of := m.askAbilities(ctx)
	for n := range st.Nodes() {
		if caps, ok := of[n.ID]; ok && len(n.Transport) > 0 && hsm.WrapMechanism(n.Mechanism) != hsm.WrapOAEPSHA1 && !caps.CanTransport(hsm.WrapOAEPSHA1) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// checkFit refuses a node whose HSM cannot get the domain key from this one, or cannot do with the
// region's keys what this one can. It changes nothing, so the join token stays valid.
func (m *Members) checkFit(ctx context.Context, st *fsm.State, in *joinRequest) error {
	if in.Abilities == nil {
		return nil
	}
	own, other := m.service.HSM().Capabilities(), in.Abilities.capabilities()
	both := func(mech hsm.WrapMechanism) bool { return own.CanTransport(mech) && other.CanTransport(mech) }
	if len(in.Transport) > 0 && !both(hsm.WrapMechanism(in.Mechanism)) && !both(hsm.WrapOAEPSHA1) {
		return fmt.Errorf("the HSMs have no mechanism for the domain key that both allow (the leader's: %v, the node's: %v); "+
			"if one has OAEP with SHA-1 only like SoftHSM2, %s", own.Transport, other.Transport,
			sha1Advice(!other.CanTransport(hsm.WrapOAEPSHA1), !own.CanTransport(hsm.WrapOAEPSHA1)))
	}
	keys, err := region.UnusableKeys(st, func(mat hsm.Material) (string, error) {
		use := hsm.KeyUse{Type: mat.Type, Usage: mat.Usage}
		lacks := slices.DeleteFunc(slices.Clone(own.Keys[use]), func(a hsm.Algorithm) bool { return other.CanUse(mat.Type, mat.Usage, a) })
		switch {
		case len(lacks) == 0:
			return "", ctx.Err()
		case !other.Can(mat.Type, mat.Usage):
			return region.NoSuchKeys, nil
		}
		return fmt.Sprintf("the HSM lacks %v", lacks), nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	if in.AcceptUnusable {
		m.log.Warn("a node joins whose HSM cannot serve all keys", "node", in.NodeID, "keys", len(keys))
		return nil
	}
	return fmt.Errorf("the node's HSM cannot serve these keys of the region:%s\nUse an HSM that can ('trent operator hsm' says what this one lacks), "+
		"or join with --accept-unusable-keys and keep a node that serves them", region.ListUnusable(keys, listedKeys))
}

// sha1Advice tells the operator of a node that joins which side lacks the setting.
func sha1Advice(joiner, leader bool) string {
	const others = "on the nodes that are in the region already, and restart them"
	where := "on this node"
	switch {
	case joiner && leader:
		where += " and " + others
	case leader:
		where = others + "; this node has it"
	}
	return "set allow_oaep_sha1_transport = true in the hsm block " + where + ". Then join again with the same token"
}

// unwrappable says which keys this node's HSM cannot move to a new domain key version, "" if none.
func (m *Members) unwrappable(ctx context.Context, st *fsm.State) string {
	module := m.service.HSM()
	caps := module.Capabilities()
	keys, err := region.UnusableKeys(st, func(mat hsm.Material) (string, error) {
		if caps.Can(mat.Type, mat.Usage) {
			return "", nil
		}
		// The embedded HSM rewraps even what its FIPS mode does not let it use.
		if _, err := module.Rewrap(ctx, mat, mat.Domain); errors.Is(err, hsm.ErrUnsupported) {
			return region.NoSuchKeys, nil
		}
		return "", nil
	})
	switch {
	case err != nil:
		return err.Error()
	case len(keys) == 0:
		return ""
	}
	return "the leader's HSM cannot wrap these keys under a new version; rotate while a node leads whose HSM can:" + region.ListUnusable(keys, listedKeys)
}

// exportDomain wraps a domain key version for a node or a recovery key, with the mechanism that it
// names. An HSM that lacks that one uses SHA-1 if its operator allows it; the receiver imports the
// result only if its own operator does too.
func (m *Members) exportDomain(ctx context.Context, id string, to hsm.TransportKey) ([]byte, error) {
	to.Mechanism = m.wrapMechanism(to.Mechanism)
	return m.service.HSM().ExportDomain(ctx, hsm.DomainID(id), to)
}

// wrapMechanism returns the wanted mechanism, or OAEP with SHA-1 if the HSM has only that and its
// operator allows it. It makes no call of the HSM, whose failure could be mistaken for a lack.
func (m *Members) wrapMechanism(wanted hsm.WrapMechanism) hsm.WrapMechanism {
	if caps := m.service.HSM().Capabilities(); !caps.CanTransport(wanted) && caps.CanTransport(hsm.WrapOAEPSHA1) {
		return hsm.WrapOAEPSHA1
	}
	return wanted
}
