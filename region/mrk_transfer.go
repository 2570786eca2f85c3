package region

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/multiregion"
)

// transferPurpose separates the region's signatures of bundles of material from its other ones.
const transferPurpose = "trent/material-transfer/1"

// messageBinding is what the key of one bundle is bound to in each of the two regions, for as long as the bundle takes.
var messageBinding = []byte("trent/material-transfer/2")

// maxTransfers is how many materials are wrapped or unwrapped at once: clients' calls need the HSM too.
const maxTransfers = 4

// inParallel calls f for 0 to n-1, a few at a time.
func inParallel(n int, f func(i int)) {
	var work sync.WaitGroup
	var next atomic.Int64
	for range min(n, runtime.GOMAXPROCS(0), runtime.NumCPU(), maxTransfers) {
		work.Go(func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				f(int(i))
			}
		})
	}
	work.Wait()
}

// passing reports whether an error comes from the HSM or the caller and not from the one material. Then nothing more should be tried now.
func passing(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.Is(err, hsm.ErrUnavailable) || errors.Is(err, hsm.ErrClosed))
}

// HandOut implements multiregion.Materials. A material that alone cannot be handed out does not hold up the others.
func (s *Service) HandOut(ctx context.Context, st *fsm.State, to *fsm.OtherRegion, nonce []byte, wanted []multiregion.Wanted, shared bool) (*multiregion.Bundle, error) {
	b := &multiregion.Bundle{}
	target := s.transportOf(ctx, to)
	wrap := func(m hsm.Material) ([]byte, error) { return s.cfg.HSM.Export(ctx, m, target) }
	// A single material costs the same RSA operation without a bundle key, and saves the other steps.
	if shared && len(wanted) > 1 && s.cfg.HSM.Capabilities().Can(hsm.AES256, hsm.UseWrap) {
		key, wrapped, err := s.messageKey(ctx, st, target)
		if err != nil {
			return nil, err
		}
		defer key.Destroy()
		b.Key = wrapped
		wrap = func(m hsm.Material) ([]byte, error) { return s.cfg.HSM.ExportUnder(ctx, key, m) }
	}
	items, errs := make([]*multiregion.Item, len(wanted)), make([]error, len(wanted))
	inParallel(len(wanted), func(i int) { items[i], errs[i] = s.handOut(st, to.Name, &wanted[i], wrap) })
	for i := range items {
		switch {
		case passing(ctx, errs[i]):
			return nil, errs[i]
		case errs[i] != nil:
			s.log.Warn("multi-Region keys: a region requests material that the HSM does not export", "region", to.Name, "key", wanted[i].ID, "error", errs[i])
		case items[i] != nil:
			b.Items = append(b.Items, *items[i])
		}
	}
	digest := multiregion.Statement(s.handingOut(st, to, nonce), b)
	var err error
	if b.Signature, err = s.SignRegion(ctx, st, transferPurpose, digest[:]); err != nil {
		return nil, err
	}
	if keys := s.handedOut(b); len(keys) > 0 {
		err = s.recordHandOut(ctx, st, "HandOutKeyMaterial", to, keys)
	}
	if err != nil {
		return nil, err
	}
	return b, nil
}

// handedOut returns the keys whose material is in a bundle. Materials of one key are next to each other, in the order of the request.
func (s *Service) handedOut(b *multiregion.Bundle) (keys []Resource) {
	for i := range b.Items {
		arn := s.names.Key(b.Items[i].Account, b.Items[i].ID)
		if len(keys) == 0 || keys[len(keys)-1].ARN != arn {
			keys = append(keys, Resource{Account: b.Items[i].Account, ARN: arn})
		}
	}
	return keys
}

// recordHandOut commits the record of handing a secret to another region. The region gets the secret only after that.
func (s *Service) recordHandOut(ctx context.Context, st *fsm.State, event string, to *fsm.OtherRegion, keys []Resource) error {
	err := s.ProposeOperator(ctx, st, &fsm.OperatorEvent{Name: event}, OperatorEvent{
		Name: event, At: s.Now(), Internal: true, Resources: keys,
		Details: []Note{{"region", to.Name}, {"incarnation", strconv.FormatUint(to.Incarnation, 10)}},
	})
	if err != nil {
		return fmt.Errorf("record what region %s gets: %w", to.Name, err)
	}
	return nil
}

// messageKey makes the key of one bundle: loaded, to wrap with, and wrapped for another region. The caller destroys the loaded one.
func (s *Service) messageKey(ctx context.Context, st *fsm.State, target hsm.TransportKey) (key hsm.Key, wrapped []byte, err error) {
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, nil, errNoDomainKey
	}
	m := hsm.Material{Domain: hsm.DomainID(d.ID), Type: hsm.AES256, Usage: hsm.UseWrap, Binding: messageBinding}
	if m.Wrapped, err = s.cfg.HSM.Generate(ctx, m.Domain, m.Type, m.Usage, m.Binding); err != nil {
		return nil, nil, err
	}
	if wrapped, err = s.cfg.HSM.Export(ctx, m, target); err != nil {
		return nil, nil, err
	}
	key, err = s.cfg.HSM.Load(ctx, m)
	return key, wrapped, err
}

// handOut wraps one material, nil if this region does not have it or the other one is not in the key's set: only generated material travels.
func (s *Service) handOut(st *fsm.State, to string, w *multiregion.Wanted, wrap func(hsm.Material) ([]byte, error)) (*multiregion.Item, error) {
	k := st.Key(w.Account, w.ID)
	if k == nil || !st.Shares(k, to) || k.Origin != "AWS_KMS" {
		return nil, nil
	}
	m := findMaterial(k, w.Material)
	if m == nil || !m.Present() {
		return nil, nil
	}
	d := st.DomainKey(m.Domain)
	t, u, err := hsmUse(k)
	if err != nil || d == nil {
		return nil, errors.Join(err, errNoDomainKey)
	}
	wrapped, err := wrap(hsm.Material{
		Domain: hsm.DomainID(d.ID), Type: t, Usage: u, Binding: binding(k, m.ID), Wrapped: hsm.Wrapped{Blob: m.Blob, Public: []byte(m.Public)},
	})
	if err != nil {
		return nil, err
	}
	return &multiregion.Item{
		Account: k.Account, ID: k.ID, Material: m.ID, Version: k.Set.Version, Spec: k.Spec, Usage: k.Usage, Origin: k.Origin,
		Wrapped: wrapped, Public: []byte(m.Public),
	}, nil
}

var errNoDomainKey = errors.New("region: the domain key version is not there")

// withTransportKey runs f with the region's own transport key loaded. The handle is cached and shared, since many bundles arrive in a
// row.
func (s *Service) withTransportKey(ctx context.Context, st *fsm.State, keys *fsm.RegionKeys, f func(hsm.Key) error) error {
	// The name cannot be a KMS key's, and a replaced pair has another public key.
	ref, err := s.keys.Acquire(ctx, cacheID("region "+string(RegionTransport), keys.Transport.Public), st.Index(), func(ctx context.Context) (hsm.Key, error) {
		return s.LoadRegionKey(ctx, st, RegionTransport)
	})
	if err != nil {
		return err
	}
	defer ref.Release()
	return f(ref.Key())
}

// TakesShared implements multiregion.Materials. It checks that the HSM can also unwrap under a bundle's key what it unwraps one by one.
func (s *Service) TakesShared(st *fsm.State) bool {
	accepted := s.Accepts(st)
	if len(accepted) == 0 {
		return false
	}
	caps := s.cfg.HSM.Capabilities()
	alone, under := caps.Import[hsm.WrapMechanism(accepted[0])], caps.Import[hsm.WrapAESKWP]
	onlyAlone := func(t hsm.KeyType) bool {
		return t != hsm.AES256 && !caps.Can(t, hsm.UseOpen) && !slices.Contains(under, t) // moved keys stay in their region
	}
	return caps.Can(hsm.AES256, hsm.UseUnwrap) && slices.Contains(alone, hsm.AES256) && !slices.ContainsFunc(alone, onlyAlone)
}

// TakeIn implements multiregion.Materials. The signature is checked before the HSM sees anything of the bundle.
func (s *Service) TakeIn(ctx context.Context, st *fsm.State, from *fsm.OtherRegion, nonce []byte, b *multiregion.Bundle) (out []multiregion.Taken, err error) {
	digest := multiregion.Statement(s.takingIn(st, from, nonce), b)
	if err := VerifyRegion(from.Signing, transferPurpose, digest[:], b.Signature); err != nil {
		return nil, fmt.Errorf("key material from region %s: %w", from.Name, err)
	}
	keys, active := st.RegionKeys(), st.ActiveDomainKey()
	if keys == nil || active == nil {
		return nil, errNoDomainKey
	}
	err = s.withTransportKey(ctx, st, keys, func(key hsm.Key) error {
		if len(b.Key) > 0 {
			message, err := s.takeInMessageKey(ctx, st, key, active, b.Key)
			if err != nil {
				return fmt.Errorf("key of a bundle from region %s: %w", from.Name, err)
			}
			defer message.Destroy()
			key = message
		}
		out = make([]multiregion.Taken, len(b.Items))
		inParallel(len(b.Items), func(i int) { out[i] = s.takeIn(ctx, st, key, active, &b.Items[i]) })
		for i := range out {
			if passing(ctx, out[i].Err) {
				return out[i].Err
			}
		}
		return nil
	})
	return out, err
}

// takeInMessageKey loads the key of one bundle. The caller destroys it.
func (s *Service) takeInMessageKey(ctx context.Context, st *fsm.State, transport hsm.Key, d *fsm.DomainKey, wrapped []byte) (hsm.Key, error) {
	m := hsm.Material{Domain: hsm.DomainID(d.ID), Type: hsm.AES256, Usage: hsm.UseUnwrap, Binding: messageBinding}
	var err error
	if m.Wrapped, err = s.importSent(ctx, st, transport, wrapped, m); err != nil {
		return nil, err
	}
	return s.cfg.HSM.Load(ctx, m)
}

func (s *Service) takeIn(ctx context.Context, st *fsm.State, key hsm.Key, d *fsm.DomainKey, it *multiregion.Item) multiregion.Taken {
	fail := func(err error) multiregion.Taken { return multiregion.Taken{Err: fmt.Errorf("key %s: %w", it.ID, err)} }
	k := &fsm.Key{Account: it.Account, ID: it.ID, Spec: it.Spec, Usage: it.Usage, Origin: it.Origin}
	t, u, err := hsmUse(k)
	if err != nil {
		return fail(err)
	}
	w, err := s.importSent(ctx, st, key, it.Wrapped, hsm.Material{Domain: hsm.DomainID(d.ID), Type: t, Usage: u, Binding: binding(k, it.Material)})
	if err != nil {
		return fail(err)
	}
	if !bytes.Equal(w.Public, it.Public) {
		return fail(errors.New("the public key is not that of the private key"))
	}
	return multiregion.Taken{Material: fsm.Material{ID: it.Material, Domain: d.Version, Blob: w.Blob, Public: fsm.Bytes(w.Public)}}
}
