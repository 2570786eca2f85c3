package region

import (
	"context"
	"errors"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// DomainID names a domain key version inside every module of the region.
func DomainID(clusterID string, version uint32) string {
	return fmt.Sprintf("trent-%s-domain-%d", clusterID[:min(len(clusterID), 16)], version)
}

// Probe is a tag by which a node recognizes that its module has the right version of the domain key.
func (s *Service) Probe(ctx context.Context, d *fsm.DomainKey) ([]byte, error) {
	tag, err := s.cfg.HSM.DomainPRF(ctx, hsm.DomainID(d.ID), probeLabel, []byte(d.ID))
	if err != nil {
		return nil, fmt.Errorf("probe domain key %s: %w", d.ID, err)
	}
	return tag[:], nil
}

// DomainPRF is the authentication key of a domain key version as package envelope sees it.
func (s *Service) DomainPRF(d *fsm.DomainKey) envelope.PRF {
	return func(ctx context.Context, label string, input []byte) ([32]byte, error) {
		return s.cfg.HSM.DomainPRF(ctx, hsm.DomainID(d.ID), label, input)
	}
}

// ModulePRF is the authentication key of a domain key version that a module holds.
func ModulePRF(module hsm.Module, domain string) envelope.PRF {
	return func(ctx context.Context, label string, input []byte) ([32]byte, error) {
		return module.DomainPRF(ctx, hsm.DomainID(domain), label, input)
	}
}

// TransportKey is the HSM's transport key; it is empty where the module has none and the nodes share a partition.
func TransportKey(ctx context.Context, module hsm.Module) (hsm.TransportKey, error) {
	key, err := module.Transport(ctx)
	if errors.Is(err, hsm.ErrUnsupported) {
		return hsm.TransportKey{}, nil
	}
	return key, err
}

// NewAccessKey makes an access key of an account: the root user's, unless the caller changes the row. The caller wipes the secret.
func (s *Service) NewAccessKey(ctx context.Context, d *fsm.DomainKey, account string, now int64) (*fsm.AccessKey, shape.Secret, error) {
	id, secret, err := s.newCredentials(ctx, "AKIA")
	if err != nil {
		return nil, shape.Secret{}, err
	}
	row, err := s.sealAccessKey(ctx, d, account, id, secret, now)
	if err != nil {
		secret.Wipe()
		return nil, shape.Secret{}, hsmFault(err)
	}
	return row, secret, nil
}

// sealAccessKey seals a secret access key under the domain key, bound to its id and account.
func (s *Service) sealAccessKey(ctx context.Context, d *fsm.DomainKey, account, id string, secret shape.Secret, now int64) (*fsm.AccessKey, error) {
	sealed, err := envelope.SealSecret(ctx, s.DomainPRF(d), accessKeyBinding(account, id), secret.Bytes())
	if err != nil {
		return nil, fmt.Errorf("seal access key %s: %w", id, err)
	}
	return &fsm.AccessKey{
		ID: id, Account: account, Principal: RootPrincipal, Domain: d.Version, Secret: sealed, Active: true, CreatedAt: now,
	}, nil
}

// AccessSecret opens the secret of an access key. The caller wipes it. If the domain key version that it is sealed under in the
// state is destroyed meanwhile, it is opened as the newest state has it.
func (s *Service) AccessSecret(ctx context.Context, st *fsm.State, ak *fsm.AccessKey) (shape.Secret, error) {
	secret, err := s.accessSecret(ctx, st, ak)
	if errors.Is(err, hsm.ErrNoDomain) {
		newest := s.cfg.Cluster.State()
		again := newest.AccessKey(ak.ID)
		if o := newest.OperatorKey(ak.ID); o != nil && o.AccessKey.Principal == ak.Principal {
			again = &o.AccessKey
		}
		if again != nil && again.Version == ak.Version && again.Domain != ak.Domain {
			return s.accessSecret(ctx, newest, again)
		}
	}
	return secret, err
}

func (s *Service) accessSecret(ctx context.Context, st *fsm.State, ak *fsm.AccessKey) (shape.Secret, error) {
	d := st.DomainKey(ak.Domain)
	if d == nil {
		return shape.Secret{}, fault.Internal(fmt.Errorf("access key %s is sealed under domain key version %d, which the region does not have", ak.ID, ak.Domain))
	}
	b, err := envelope.OpenSecret(ctx, s.DomainPRF(d), accessKeyBinding(ak.Account, ak.ID), ak.Secret)
	if errors.Is(err, envelope.ErrInvalid) {
		return shape.Secret{}, fault.Internal(fmt.Errorf("access key %s does not open under domain key %s: the state or the HSM is damaged", ak.ID, d.ID))
	}
	if err != nil {
		return shape.Secret{}, hsmFault(err)
	}
	return shape.NewSecret(b), nil
}

func accessKeyBinding(account, id string) []byte {
	return []byte("access-key\x00" + account + "\x00" + id)
}

// AuthorityBinding is what the authority's sealed key is bound to.
func AuthorityBinding(version uint32) []byte {
	return fmt.Appendf(nil, "cluster-authority\x00%d", version)
}

// KMIPCertificateBinding is what the sealed key of a KMIP certificate, DER, is bound to.
func KMIPCertificateBinding(cert []byte) []byte {
	return append([]byte("kmip-certificate\x00"), cert...)
}
