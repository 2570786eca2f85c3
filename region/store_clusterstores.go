package region

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// resolveCluster adds the further permissions that a store in an HSM cluster needs.
func resolveCluster(r *Resolver) {
	r.Call.Targets = append(r.Call.Targets, Target{Permission: "cloudhsm:DescribeClusters", Account: r.Call.Caller.Account, ARN: "*"})
	r.ownRole(keyStoreService)
}

func clusterNotFound(id string) error {
	return fault.New(fault.CloudHsmClusterNotFoundException, "The AWS CloudHSM cluster %s is not found in this account and Region.", id)
}

// createClusterStore makes a key store in an HSM cluster. The password is tried when it is connected.
func (s *Service) createClusterStore(ctx context.Context, c *Call, in *CreateCustomKeyStoreInput, row *fsm.KeyStore) (*CreateCustomKeyStoreOutput, error) {
	row.Cluster = &fsm.ClusterStore{Cluster: in.CloudHsmClusterID.Value, TrustAnchor: in.TrustAnchorCertificate.Value, Login: 1}
	h := s.cluster(row.Account, row.Cluster.Cluster)
	if h == nil || c.State.FeatureLevel() < fsm.LevelClusterStores {
		return nil, clusterNotFound(row.Cluster.Cluster)
	}
	if same, err := s.sameStore(ctx, c, row, in.KeyStorePassword); same != "" || err != nil {
		return &CreateCustomKeyStoreOutput{ID: same}, err
	}
	if err := checkStoreQuota(c.State, row.Account); err != nil {
		return nil, err
	}
	if certificateSum([]byte(row.Cluster.TrustAnchor)) != certificateSum(h.TrustAnchor) {
		return nil, fault.New(fault.IncorrectTrustAnchorException, "The TrustAnchorCertificate is not the trust anchor certificate of the AWS CloudHSM cluster %s.", h.ID)
	}
	if err := s.checkCluster(ctx, c, row, h); err != nil {
		return nil, err
	}
	row, err := s.setPasswords(ctx, c.State, row, in.KeyStorePassword.Bytes(), nil)
	if err != nil {
		return nil, err
	}
	return s.proposeStore(ctx, c, in, row)
}

// sameStore finds a disconnected store that is equal in all values: asking for it twice makes one.
func (s *Service) sameStore(ctx context.Context, c *Call, row *fsm.KeyStore, password shape.Secret) (id string, err error) {
	for other := range c.State.KeyStores(row.Account, "") {
		if other.Name != row.Name || other.Cluster == nil || other.Cluster.Cluster != row.Cluster.Cluster || other.Connection != fsm.StoreDisconnected ||
			certificateSum([]byte(other.Cluster.TrustAnchor)) != certificateSum([]byte(row.Cluster.TrustAnchor)) {
			continue
		}
		known, next, err := s.passwords(ctx, c.State, other)
		defer clear(known)
		defer clear(next)
		if err != nil {
			return "", err
		}
		if next == nil && subtle.ConstantTimeCompare(known, password.Bytes()) == 1 {
			return other.ID, nil
		}
	}
	return "", nil
}

// checkCluster checks that a cluster can have a store: no other store uses it, and two of its HSMs answer.
func (s *Service) checkCluster(ctx context.Context, c *Call, row *fsm.KeyStore, h *HSMCluster) error {
	if nameTaken(c.State, row) {
		return clashFault(fsm.ClashName)
	}
	for other := range c.State.KeyStores(row.Account, "") {
		if other.ID != row.ID && other.Cluster != nil && (other.Cluster.Cluster == h.ID || h.related(s.cluster(row.Account, other.Cluster.Cluster))) {
			return clashFault(fsm.ClashCluster)
		}
	}
	active, err := h.Probe(ctx)
	switch {
	case active.HSMs == 0:
		return fault.Wrap(fault.CloudHsmClusterNotActiveException, err, "The AWS CloudHSM cluster %s is not active.", h.ID)
	case active.Zones < 2:
		return tooFewHSMs(err)
	}
	return nil
}

// updateClusterStore changes a store in an HSM cluster, all or nothing.
func (s *Service) updateClusterStore(ctx context.Context, c *Call, in *UpdateCustomKeyStoreInput, row *fsm.KeyStore) (*EmptyOutput, error) {
	if in.Endpoint.Set || in.Path.Set || in.Service.Set || in.ServiceOwner.Set || in.Credential != nil || in.Connectivity.Set {
		return nil, fault.New(fault.ValidationException, "Parameters of an external key store are not valid for the CustomKeyStoreType AWS_CLOUDHSM.")
	}
	if err := checkSettled(row); err != nil {
		return nil, err
	}
	if row.Connection != fsm.StoreDisconnected && (in.KeyStorePassword.IsSet() || in.CloudHsmClusterID.Set) {
		return nil, storeState(row, "Custom key store %s is %s. Disconnect it before you change its password or cluster.")
	}
	next, cluster := *row, *row.Cluster
	next.Cluster, next.Name = &cluster, in.NewName.Or(row.Name)
	if nameTaken(c.State, &next) {
		return nil, clashFault(fsm.ClashName)
	}
	if id, ok := in.CloudHsmClusterID.Get(); ok {
		h := s.cluster(row.Account, id)
		if h == nil {
			return nil, clusterNotFound(id)
		}
		if id != cluster.Cluster && !h.related(s.cluster(row.Account, cluster.Cluster)) {
			return nil, fault.New(fault.CloudHsmClusterNotRelatedException, "The AWS CloudHSM cluster %s does not have the cluster certificate of the original cluster.", id)
		}
		if err := s.checkCluster(ctx, c, &next, h); err != nil {
			return nil, err
		}
		cluster.Cluster = id
	}
	changed := &next
	if in.KeyStorePassword.IsSet() {
		cluster.Login++
		var err error
		if changed, err = s.setPasswords(ctx, c.State, &next, in.KeyStorePassword.Bytes(), nil); err != nil {
			return nil, err
		}
	}
	return s.putStore(ctx, c, changed, row.Version)
}

// checkConnect refuses a connection attempt that cannot succeed.
func (s *Service) checkConnect(ctx context.Context, row *fsm.KeyStore) error {
	if row.Cluster == nil {
		return nil
	}
	h := s.cluster(row.Account, row.Cluster.Cluster)
	if h == nil {
		return nil // the attempt will say so
	}
	if active, err := h.Probe(ctx); active.HSMs == 0 {
		return fault.Wrap(fault.CloudHsmClusterInvalidConfigurationException, err, "The AWS CloudHSM cluster %s has no active HSM.", h.ID)
	}
	return nil
}

// connectCluster makes one attempt to connect a store in an HSM cluster: it gives the cluster's user a password that nobody else knows.
//
// The next password is in the state before the cluster has it. So one of the two is right, wherever the attempt ends and whichever node resumes it.
func (s *Service) connectCluster(ctx context.Context, st *fsm.State, row *fsm.KeyStore) error {
	h := s.cluster(row.Account, row.Cluster.Cluster)
	if h == nil {
		return errNoCluster
	}
	password, next, err := s.passwords(ctx, st, row)
	if err != nil {
		return err
	}
	defer clear(password)
	defer func() { clear(next) }()
	doubt := next != nil
	if !doubt {
		active, err := h.Probe(ctx)
		if active.HSMs == 0 {
			return err
		}
		if next, err = s.newPassword(ctx, active.LongestPassword); err != nil {
			return err
		}
		if row, err = s.keepPasswords(ctx, row, password, next); err != nil {
			return err
		}
	}
	doubt, err = h.ChangePassword(ctx, password, next, doubt)
	if err != nil {
		if !doubt && ctx.Err() == nil {
			if row, failed := s.keepPasswords(ctx, row, password, nil); failed == nil {
				return connectFailure{err, row}
			}
		}
		return connectFailure{err, row}
	}
	connected, err := s.setPasswords(ctx, s.State(), row, next, nil)
	if err != nil {
		return err
	}
	connected.Cluster.Login++
	s.settleStore(ctx, connected, fsm.StoreConnected, "")
	return nil
}

var errNoCluster = errors.New("the HSM cluster is not in the configuration of the node that leads the region")

// connectFailure is a failed attempt with the row as the attempt has left it.
type connectFailure struct {
	error
	row *fsm.KeyStore
}

func (f connectFailure) Unwrap() error { return f.error }

// keepPasswords commits the passwords of a store that is being connected, and returns the row that has them.
func (s *Service) keepPasswords(ctx context.Context, row *fsm.KeyStore, password, next []byte) (*fsm.KeyStore, error) {
	changed, err := s.setPasswords(ctx, s.State(), row, password, next)
	if err != nil {
		return nil, err
	}
	if err := s.ProposeSetup(ctx, putStoreCommand(changed, row.Version)); err != nil {
		return nil, err
	}
	kept := s.State().KeyStore(row.Account, row.ID)
	if kept == nil || kept.Connection != fsm.StoreConnecting {
		return nil, errors.New("the key store has changed meanwhile")
	}
	return kept, nil
}

// removeBacking tries once to remove what a deleted key has left in its HSM cluster, and records the deletion with the outcome.
func (s *Service) removeBacking(ctx context.Context, st *fsm.State, b *fsm.BackingKey) error {
	k := &fsm.Key{Account: b.Account, ID: b.KeyID, Origin: fsm.OriginCluster, Store: b.Store, External: b.ID}
	status, clusterID := "SUCCESS", ""
	row := st.KeyStore(b.Account, b.Store)
	if row != nil {
		clusterID = row.Cluster.Cluster
	}
	err := s.destroyBacking(ctx, row, k)
	if _, again := errors.AsType[*RetryError](clusterFault(err)); again || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), err) // the next attempt, or leader, finds the store as it is then
	}
	if err != nil {
		status = "FAILURE"
	}
	if err != nil && !s.Rehearsal() { // production may still use the key that a rehearsal deletes
		s.log.Warn("the key of a deleted KMS key was left in an HSM cluster; delete it there by its CKA_ID",
			"account", b.Account, "store", b.Store, "key", s.KeyARN(k), "cka_id", b.ID, "error", err)
	}
	note := backingNote(b.ID)
	return s.proposeInternal(ctx, &fsm.EndBackingKey{Account: b.Account, KeyID: b.KeyID}, InternalEvent{
		Name: "DeleteKey", Key: k, KeyARN: s.KeyARN(k), At: Millis(b.DeletedAt), Also: []Note{
			{"customKeyStoreId", b.Store}, {"clusterId", clusterID}, {"backingKeys", "[" + note + "]"},
			{"backingKeysDeletionStatus", "[" + note[:len(note)-1] + `,"deletionStatus":"` + status + `"}]`},
		},
	})
}

func (s *Service) destroyBacking(ctx context.Context, row *fsm.KeyStore, k *fsm.Key) error {
	if row == nil || row.Connection != fsm.StoreConnected {
		return errors.New("its key store is not connected")
	}
	id, err := backingKey(k)
	if err != nil {
		return err
	}
	session, err := s.login(row)
	if err != nil {
		return err
	}
	return session.Destroy(ctx, id)
}
