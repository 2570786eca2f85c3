package inject

import (
	"context"
	"fmt"

	"github.com/trentkms/trent/hsm"
)

// faultyModule is the HSM with a failpoint in every call: a module that answers late, with an error, or never.
type faultyModule struct {
	hsm.Module
	points *failpoints
}

func (m *faultyModule) pass(ctx context.Context) error {
	if err := m.points.pass(ctx, "hsm"); err != nil {
		return fmt.Errorf("%w: %w", hsm.ErrUnavailable, err)
	}
	return nil
}

func (m *faultyModule) Health(ctx context.Context) error {
	if err := m.pass(ctx); err != nil {
		return err
	}
	return m.Module.Health(ctx)
}

func (m *faultyModule) Random(ctx context.Context, b []byte) error {
	if err := m.pass(ctx); err != nil {
		return err
	}
	return m.Module.Random(ctx, b)
}

func (m *faultyModule) DomainPRF(ctx context.Context, id hsm.DomainID, label string, input []byte) ([32]byte, error) {
	if err := m.pass(ctx); err != nil {
		return [32]byte{}, err
	}
	return m.Module.DomainPRF(ctx, id, label, input)
}

func (m *faultyModule) Generate(ctx context.Context, id hsm.DomainID, t hsm.KeyType, u hsm.Usage, binding []byte) (hsm.Wrapped, error) {
	if err := m.pass(ctx); err != nil {
		return hsm.Wrapped{}, err
	}
	return m.Module.Generate(ctx, id, t, u, binding)
}

func (m *faultyModule) Load(ctx context.Context, mat hsm.Material) (hsm.Key, error) {
	if err := m.pass(ctx); err != nil {
		return nil, err
	}
	k, err := m.Module.Load(ctx, mat)
	if err != nil {
		return nil, err
	}
	return &faultyKey{k, m}, nil
}

func (m *faultyModule) ExportUnder(ctx context.Context, key hsm.Key, mat hsm.Material) ([]byte, error) {
	if err := m.pass(ctx); err != nil {
		return nil, err
	}
	if k, ok := key.(*faultyKey); ok {
		key = k.Key
	}
	return m.Module.ExportUnder(ctx, key, mat)
}

func (m *faultyModule) Import(ctx context.Context, key hsm.Key, mech hsm.WrapMechanism, encrypted []byte, id hsm.DomainID, t hsm.KeyType, u hsm.Usage, binding []byte) (hsm.Wrapped, error) {
	if err := m.pass(ctx); err != nil {
		return hsm.Wrapped{}, err
	}
	if k, ok := key.(*faultyKey); ok {
		key = k.Key
	}
	return m.Module.Import(ctx, key, mech, encrypted, id, t, u, binding)
}

// faultyKey is a loaded key of a faultyModule.
type faultyKey struct {
	hsm.Key
	m *faultyModule
}

func (k *faultyKey) DeriveKey(ctx context.Context, fixed []byte, out *[32]byte) error {
	if err := k.m.pass(ctx); err != nil {
		return err
	}
	return k.Key.DeriveKey(ctx, fixed, out)
}

func (k *faultyKey) MAC(ctx context.Context, msg []byte) ([]byte, error) {
	if err := k.m.pass(ctx); err != nil {
		return nil, err
	}
	return k.Key.MAC(ctx, msg)
}

func (k *faultyKey) Sign(ctx context.Context, alg hsm.Algorithm, in []byte) ([]byte, error) {
	if err := k.m.pass(ctx); err != nil {
		return nil, err
	}
	return k.Key.Sign(ctx, alg, in)
}
