package region

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/pem"
	"errors"
	"fmt"
	"sync"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// HSMCluster is a tenant's HSM cluster, as operators have registered it on this node.
type HSMCluster struct {
	*store.Cluster
	// Account may have a custom key store in the cluster.
	Account string
	// TrustAnchor is the certificate, in PEM, that CreateCustomKeyStore must present.
	TrustAnchor []byte
	// Certificate is the cluster's own, in PEM: copies of a cluster have the same. Nil where none is registered.
	Certificate []byte
}

// certificateSum identifies a certificate however its PEM is written. Text that is not PEM is hashed as it is.
func certificateSum(text []byte) [sha256.Size]byte {
	if block, _ := pem.Decode(text); block != nil {
		return sha256.Sum256(block.Bytes)
	}
	return sha256.Sum256(bytes.TrimSpace(text))
}

// related reports whether two clusters are the same, or copies of each other with the same keys.
func (h *HSMCluster) related(other *HSMCluster) bool {
	return h == other || h != nil && other != nil && h.Certificate != nil && certificateSum(h.Certificate) == certificateSum(other.Certificate)
}

// cluster returns the cluster of that id if the account may use it, else nil.
func (s *Service) cluster(account, id string) *HSMCluster {
	if h := s.cfg.Clusters[id]; h != nil && h.Account == account {
		return h
	}
	return nil
}

// logins are the sessions in HSM clusters that this node has opened, one for each connected store.
type logins struct {
	mu     sync.Mutex
	open   map[string]*login // by store id; guarded by mu
	closed bool              // guarded by mu
	// ending are the sessions that are being closed. A node waits for them: service managers kill what outlives it.
	ending sync.WaitGroup
}

type login struct {
	*store.Session
	cluster string
	number  uint64 // ClusterStore.Login
}

// goodFor reports whether a login is what a row asks for.
func (l *login) goodFor(row *fsm.KeyStore) bool {
	return row != nil && row.Connection == fsm.StoreConnected && row.Cluster != nil && row.Cluster.Cluster == l.cluster && row.Cluster.Login == l.number
}

// login is this node's session in the cluster of a connected store. The newest state counts, not the caller's: once this node knows that a
// store is disconnected, it never logs in again.
func (s *Service) login(row *fsm.KeyStore) (*store.Session, error) {
	s.logins.mu.Lock()
	defer s.logins.mu.Unlock()
	now := s.State().KeyStore(row.Account, row.ID)
	if s.logins.closed || now == nil || now.Connection != fsm.StoreConnected || now.Cluster == nil {
		return nil, &RetryError{Detail: "the key store is not connected any more"}
	}
	if l := s.logins.open[row.ID]; l != nil && l.goodFor(now) {
		return l.Session, nil
	}
	h := s.cluster(now.Account, now.Cluster.Cluster)
	if h == nil {
		return nil, &store.Error{Cause: store.Unreachable, Detail: "cluster " + now.Cluster.Cluster + " is not in the configuration of this node"}
	}
	account, id, number := now.Account, now.ID, now.Cluster.Login
	l := &login{cluster: now.Cluster.Cluster, number: number, Session: h.Open(func(ctx context.Context) ([]byte, error) {
		st := s.State()
		row := st.KeyStore(account, id)
		if row == nil || row.Cluster == nil || row.Cluster.Login != number {
			return nil, errors.New("the key store has changed")
		}
		password, next, err := s.passwords(ctx, st, row)
		clear(next)
		return password, err
	})}
	if s.logins.open == nil {
		s.logins.open = make(map[string]*login)
	}
	s.logins.open[row.ID] = l
	return l.Session, nil
}

// followCluster logs this node in to the cluster of a connected store, and out of that of a disconnected one.
func (s *Service) followCluster(account, id string) {
	row := s.State().KeyStore(account, id)
	s.logins.mu.Lock()
	l := s.logins.open[id]
	if l != nil && !l.goodFor(row) {
		delete(s.logins.open, id)
		s.logins.ending.Go(l.Close) // it waits for the workers
	}
	s.logins.mu.Unlock()
	if row != nil && row.Cluster != nil && row.Connection == fsm.StoreConnected {
		_, _ = s.login(row) // so that the first request need not wait; it will see any failure itself
	}
}

// LogIn logs a node that starts in to the clusters of all connected stores, so that its first requests need not wait. The node must have read
// the region's state before: a password from an old state would be refused.
func (s *Service) LogIn() {
	for row := range s.State().AllKeyStores() {
		s.followCluster(row.Account, row.ID)
	}
}

// ReachedHSMs reports of each HSM, by store and name, whether this node is logged in to it. It has no stores that are not connected.
func (s *Service) ReachedHSMs() map[string]map[string]bool {
	s.logins.mu.Lock()
	defer s.logins.mu.Unlock()
	all := make(map[string]map[string]bool, len(s.logins.open))
	for id, l := range s.logins.open {
		all[id] = l.Reached()
	}
	return all
}

// closeLogins logs out everywhere. With end it does so for good, and waits for it.
func (s *Service) closeLogins(end bool) {
	s.logins.mu.Lock()
	for _, l := range s.logins.open {
		s.logins.ending.Go(l.Close)
	}
	s.logins.open, s.logins.closed = nil, s.logins.closed || end
	s.logins.mu.Unlock()
	if end {
		s.logins.ending.Wait()
	}
}

// passwordEnd is between the two passwords of a sealed secret. No password has it.
const passwordEnd = 0

// checkPassword refuses a password that a store cannot keep.
func checkPassword(password shape.Secret) error {
	if bytes.IndexByte(password.Bytes(), passwordEnd) >= 0 {
		return fault.New(fault.ValidationException, "KeyStorePassword must not contain the character U+0000.")
	}
	return nil
}

// passwords opens the secret of a store in an HSM cluster: the password and the one that a connection is changing it to, nil if none is. The
// caller wipes both.
func (s *Service) passwords(ctx context.Context, st *fsm.State, row *fsm.KeyStore) (password, next []byte, err error) {
	both, err := s.storeSecret(ctx, st, row)
	if err != nil {
		return nil, nil, err
	}
	defer clear(both)
	password, next, _ = bytes.Cut(both, []byte{passwordEnd})
	return bytes.Clone(password), bytes.Clone(next), nil
}

// setPasswords seals the password, and the next one unless it is nil, into a copy of a row.
func (s *Service) setPasswords(ctx context.Context, st *fsm.State, row *fsm.KeyStore, password, next []byte) (*fsm.KeyStore, error) {
	both := append(make([]byte, 0, len(password)+1+len(next)), password...)
	if next != nil {
		both = append(append(both, passwordEnd), next...)
	}
	defer clear(both)
	changed, cluster := *row, *row.Cluster
	changed.Cluster = &cluster
	var err error
	if cluster.Domain, cluster.Secret, err = s.sealStoreSecret(ctx, st, row, both); err != nil {
		return nil, err
	}
	return &changed, nil
}

// passwordLetters has 32 letters, so that five random bits choose one.
const passwordLetters = "abcdefghijkmnpqrstuvwxyzABCDEFGH"

// shortestPassword is the shortest length that the API accepts.
const shortestPassword = 7

// newPassword draws a password that only the region knows.
func (s *Service) newPassword(ctx context.Context, longest int) ([]byte, error) {
	if longest < shortestPassword {
		return nil, fmt.Errorf("the token takes passwords of %d bytes at most", longest)
	}
	b := make([]byte, min(longest, 32))
	if err := s.cfg.HSM.Random(ctx, b); err != nil {
		return nil, err
	}
	for i := range b {
		b[i] = passwordLetters[b[i]%32]
	}
	return b, nil
}

// clusterFaults lists what can go wrong in an HSM cluster, with the ConnectionErrorCode and the text for cryptographic operations, which
// always answer KMSInvalidStateException.
var clusterFaults = map[store.Cause]struct {
	connect shape.ConnectionErrorCodeType
	text    string
}{
	store.Failed:            {shape.ConnectionErrorInternalError, textClusterRefused},
	store.LoginRefused:      {shape.ConnectionErrorInternalError, textClusterRefused},
	store.Unreachable:       {shape.ConnectionErrorNetworkErrors, textNoCluster},
	store.NoToken:           {shape.ConnectionErrorInsufficientHSMs, textNoCluster},
	store.TooFewHSMs:        {shape.ConnectionErrorInsufficientHSMs, textNoCluster},
	store.WrongPassword:     {shape.ConnectionErrorInvalidCredentials, "AWS KMS cannot log in to your AWS CloudHSM cluster because the password of the kmsuser was changed. Disconnect the custom key store, update its password, and connect it again."},
	store.LockedOut:         {shape.ConnectionErrorUserLockedOut, "AWS KMS cannot communicate with your AWS CloudHSM cluster because the kmsuser is locked out. If you see this error repeatedly, disconnect the AWS CloudHSM key store and reset the kmsuser account password. Update the kmsuser password for the custom key store and try the request again."},
	store.LoggedInElsewhere: {shape.ConnectionErrorUserLoggedIn, "AWS KMS cannot log in to your AWS CloudHSM cluster because the kmsuser is logged in elsewhere. Log it out, and connect the custom key store again."},
	store.NoUser:            {shape.ConnectionErrorUserNotFound, "AWS KMS cannot log in to your AWS CloudHSM cluster because it has no kmsuser. Create it, and connect the custom key store again."},
	store.KeyMissing:        {shape.ConnectionErrorInternalError, "The key material of the KMS key is not in the AWS CloudHSM cluster. If it was deleted, restore it from a backup of the cluster."},
}

const textClusterRefused = "The AWS CloudHSM cluster refused the request. Its operator's log has the reason."

const textNoCluster = "AWS KMS cannot communicate with your AWS CloudHSM cluster. This might be a transient network issue. If you see this error repeatedly, verify that the HSMs of the cluster are active and that the network between them and AWS KMS lets them answer."

// clusterFault is the client's error for a failed request to an HSM cluster.
func clusterFault(err error) error {
	failed, ok := errors.AsType[*store.Error](err)
	if !ok {
		if retry, ok := errors.AsType[*RetryError](err); ok {
			return retry
		}
		if err == nil {
			return nil
		}
		return fault.From(err)
	}
	switch failed.Cause {
	case store.Closed:
		return &RetryError{Detail: "the key store was disconnected or reconnected in the meantime"}
	case store.NoSession:
		return fault.Wrap(fault.KMSInternalException, err, "The AWS CloudHSM cluster has no free PKCS #11 session. Try the request again.")
	case store.InvalidCiphertext:
		return fault.InvalidCiphertext()
	case store.TooFewHSMs:
		return tooFewHSMs(err)
	}
	return fault.Wrap(fault.KMSInvalidStateException, err, "%s", clusterFaults[failed.Cause].text)
}

func tooFewHSMs(err error) error {
	return fault.Wrap(fault.CloudHsmClusterInvalidConfigurationException, err, "The AWS CloudHSM cluster must have at least two active HSMs in different Availability Zones.")
}

// clusterConnectionError is the ConnectionErrorCode of a failed attempt to connect.
func clusterConnectionError(err error) shape.ConnectionErrorCodeType {
	if errors.Is(err, errNoCluster) {
		return shape.ConnectionErrorClusterNotFound
	}
	if failed, ok := errors.AsType[*store.Error](err); ok && clusterFaults[failed.Cause].connect != "" {
		return clusterFaults[failed.Cause].connect
	}
	return shape.ConnectionErrorInternalError
}
