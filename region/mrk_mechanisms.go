package region

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/multiregion"
)

// Two regions agree on how keys are wrapped with each request: the receiver lists what it accepts,
// best first, and the sender uses the first that it allows too. So the choice follows a region that
// has moved to another HSM.

// sendsWith returns the mechanisms with which this node's HSM may wrap keys for another region.
func (s *Service) sendsWith() (all []uint8) {
	caps := s.cfg.HSM.Capabilities()
	if caps.CanTransport(hsm.WrapOAEPSHA256) {
		all = append(all, uint8(hsm.WrapRSAAESKWSHA256))
	}
	if caps.CanTransport(hsm.WrapOAEPSHA1) {
		all = append(all, uint8(hsm.WrapRSAAESKWSHA1))
	}
	return all
}

// Accepts implements multiregion.Accepter. SHA-1 is among the mechanisms only if the operator allows
// it, or did when the region's transport key was made.
func (s *Service) Accepts(st *fsm.State) (all []uint8) {
	keys, caps := st.RegionKeys(), s.cfg.HSM.Capabilities()
	if keys == nil {
		return nil
	}
	for _, m := range []hsm.WrapMechanism{hsm.WrapRSAAESKWSHA256, hsm.WrapRSAAESKWSHA1} {
		allowed := m == hsm.WrapRSAAESKWSHA256 || uint8(m) == keys.Mechanism || caps.CanTransport(hsm.WrapOAEPSHA1)
		if allowed && slices.Contains(caps.Import[m], hsm.Symmetric) {
			all = append(all, uint8(m))
		}
	}
	return all
}

// agreed returns the first of the accepted mechanisms that the sender offers, 0 if there is none.
func agreed(accepted, offered []uint8) hsm.WrapMechanism {
	for _, m := range accepted {
		if slices.Contains(offered, m) {
			return hsm.WrapMechanism(m)
		}
	}
	return 0
}

// transportOf returns the key and mechanism with which to wrap for the region whose request ctx
// serves. Without an agreement, as with release 0.2.0, it is the mechanism that the region has named.
func (s *Service) transportOf(ctx context.Context, to *fsm.OtherRegion) hsm.TransportKey {
	m := agreed(multiregion.Accepted(ctx), s.sendsWith())
	if m == 0 {
		m = hsm.WrapMechanism(to.Mechanism)
	}
	return hsm.TransportKey{SPKI: to.Transport, Mechanism: m}
}

// importSent imports what another region has wrapped for this region's transport key, or under the
// key of a bundle. The message does not name its mechanism, so each accepted one is tried.
func (s *Service) importSent(ctx context.Context, st *fsm.State, key hsm.Key, wrapped []byte, m hsm.Material) (w hsm.Wrapped, err error) {
	mechanisms := []uint8{uint8(hsm.WrapAESKWP)}
	if key.Type() != hsm.AES256 {
		mechanisms = s.Accepts(st)
	}
	err = fmt.Errorf("%w: the HSM accepts no key from other regions; %s", hsm.ErrUnsupported, sha1Advice)
	for _, mech := range mechanisms {
		w, err = s.cfg.HSM.Import(hsm.FromModule(ctx), key, hsm.WrapMechanism(mech), wrapped, m.Domain, m.Type, m.Usage, m.Binding)
		if err == nil || passing(ctx, err) || errors.Is(err, hsm.ErrWrongMaterial) {
			break
		}
	}
	return w, err
}

const sha1Advice = "if one of the HSMs has OAEP with SHA-1 only, set allow_oaep_sha1_transport on all nodes of both regions"

// checkTransfer refuses a replica whose material could never arrive. The error is for the client.
func (s *Service) checkTransfer(st *fsm.State, q *Question, t hsm.KeyType) error {
	keys := st.RegionKeys()
	if q.Origin != "AWS_KMS" || keys == nil {
		return nil
	}
	offered := q.Wraps
	if offered == nil {
		offered = []uint8{keys.Mechanism}
	}
	switch m := agreed(s.Accepts(st), offered); {
	case m == 0:
		return noMechanism(q.KeyID, s.cfg.Region)
	case !slices.Contains(s.cfg.HSM.Capabilities().Import[m], t):
		return fault.New(fault.UnsupportedOperationException,
			"Key %s cannot be replicated: the HSM of Region %s cannot import %s keys.", q.KeyID, s.cfg.Region, q.Spec)
	}
	return nil
}

func noMechanism(id, to string) error {
	return fault.New(fault.UnsupportedOperationException,
		"Key %s cannot be replicated to Region %s: the HSMs of the two Regions have no wrapping mechanism that both allow. "+
			"An operator can allow one with allow_oaep_sha1_transport.", id, to)
}
