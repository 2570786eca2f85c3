package region

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

var errNoDomain = errors.New("the region has no domain key; initialize it first")

// proxies are this node's clients of external key stores, each with the row that it was made from. A changed row gets a new client.
type proxies struct {
	mu   sync.RWMutex
	open map[string]openProxy // by store id; guarded by mu
}

type openProxy struct {
	row *fsm.KeyStore
	*xks.Proxy
}

func keyStoreBinding(account, id string) []byte {
	return []byte("key-store\x00" + account + "\x00" + id)
}

// proxy is the client of a store's proxy.
func (s *Service) proxy(ctx context.Context, st *fsm.State, row *fsm.KeyStore) (*xks.Proxy, error) {
	s.proxies.mu.RLock()
	known := s.proxies.open[row.ID]
	s.proxies.mu.RUnlock()
	if known.row == row {
		return known.Proxy, nil
	}
	p, err := s.tryProxy(ctx, st, row, nil)
	if err != nil {
		return nil, err
	}
	p.Account, p.Store = row.Account, row.ID
	s.proxies.mu.Lock()
	defer s.proxies.mu.Unlock()
	if s.proxies.open == nil {
		s.proxies.open = make(map[string]openProxy)
	}
	s.proxies.open[row.ID] = openProxy{row, p}
	return p, nil
}

// tryProxy returns a client that keeps no connections. by is a credential that is not in the row yet, nil for the row's.
func (s *Service) tryProxy(ctx context.Context, st *fsm.State, row *fsm.KeyStore, by *XksCredential) (*xks.Proxy, error) {
	if !s.routeOf(row).Admits(row.Account) { // the store was connected before the route named its accounts
		return nil, fault.New(fault.KMSInvalidStateException, "The proxy of custom key store %s cannot be reached from this account.", row.ID)
	}
	x := row.External
	var secret []byte
	if by != nil {
		secret = append(secret, by.RawSecretAccess.Bytes()...) // the signer keeps it, and the request's is wiped
	} else {
		var err error
		if secret, err = s.storeSecret(ctx, st, row); err != nil {
			return nil, err
		}
	}
	signer, err := s.cfg.ExternalStores.Signer(x.AccessKeyID, secret)
	if err != nil {
		return nil, fault.Internal(err)
	}
	return &xks.Proxy{Endpoint: x.Endpoint, Path: x.Path, Signer: signer}, nil
}

// storeSecret opens the secret of a store, a credential or passwords; if the domain key has been rotated meanwhile, as the newest state has it.
func (s *Service) storeSecret(ctx context.Context, st *fsm.State, row *fsm.KeyStore) ([]byte, error) {
	open := func(st *fsm.State, row *fsm.KeyStore) ([]byte, error) {
		version, secret := row.Sealed()
		d := st.DomainKey(version)
		if d == nil {
			return nil, hsm.ErrNoDomain
		}
		return envelope.OpenSecret(ctx, s.DomainPRF(d), keyStoreBinding(row.Account, row.ID), secret)
	}
	secret, err := open(st, row)
	if errors.Is(err, hsm.ErrNoDomain) {
		newest := s.State()
		if again := newest.KeyStore(row.Account, row.ID); again != nil && again.Version == row.Version {
			secret, err = open(newest, again)
		}
	}
	if errors.Is(err, envelope.ErrInvalid) {
		return nil, fault.Internal(fmt.Errorf("the secret of key store %s does not open: the state or the HSM is damaged", row.ID))
	}
	return secret, hsmFault(err)
}

// resealed returns a row with its secret sealed under the active version of the domain key. While the region wraps everything again, the state
// takes no other, and disconnecting a store must not wait for that.
func (s *Service) resealed(ctx context.Context, st *fsm.State, row *fsm.KeyStore) (*fsm.KeyStore, error) {
	version, _ := row.Sealed()
	if d := st.ActiveDomainKey(); d == nil || d.Version == version {
		return row, nil
	}
	secret, err := s.storeSecret(ctx, st, row)
	if err != nil {
		return nil, err
	}
	defer clear(secret)
	domain, sealed, err := s.sealStoreSecret(ctx, st, row, secret)
	if err != nil {
		return nil, err
	}
	return row.Resealed(domain, sealed), nil
}

// dropProxy drops the client of a store that has changed, with its connections.
func (s *Service) dropProxy(id string) {
	s.proxies.mu.Lock()
	delete(s.proxies.open, id)
	s.proxies.mu.Unlock()
	if s.cfg.ExternalStores != nil {
		s.cfg.ExternalStores.Drop(id)
	}
	s.storesChanged.Wake()
}

// dropProxies drops the clients of all stores.
func (s *Service) dropProxies() {
	s.proxies.mu.Lock()
	s.proxies.open = nil
	s.proxies.mu.Unlock()
	if s.cfg.ExternalStores != nil {
		s.cfg.ExternalStores.Close()
	}
}

// storeSettles is how long after a store began to disconnect a request that was decided before may still be sent to its proxy.
const storeSettles = 2 * time.Second

// KeyStore is the custom key store that a key is in, nil for none.
func KeyStore(st *fsm.State, k *fsm.Key) *fsm.KeyStore {
	if k.Store == "" {
		return nil
	}
	return st.KeyStore(k.Account, k.Store)
}

// KeyStoreARN names the custom key store that a key is in, in the form of an ARN: quotas count by it. AWS has none.
func (s *Service) KeyStoreARN(k *fsm.Key) string {
	return arn.ARN{Partition: s.cfg.Partition, Service: "kms", Region: s.cfg.Region, Account: k.Account, Resource: "custom-key-store/" + k.Store}.String()
}

// unavailable reports whether the key's custom key store is not connected.
func unavailable(st *fsm.State, k *fsm.Key) bool {
	store := KeyStore(st, k)
	return k.Store != "" && (store == nil || store.Connection != fsm.StoreConnected)
}

// manager returns the proxy of a key, and what the proxy is told about the call.
func (s *Service) manager(ctx context.Context, c *Call, k *fsm.Key) (*xks.Proxy, *xks.RequestMetadata, error) {
	row := KeyStore(c.State, k)
	if row == nil || row.Connection != fsm.StoreConnected {
		return nil, nil, fault.KeyStoreDisconnected(s.KeyARN(k))
	}
	if s.Now().Sub(c.Now) > storeSettles/2 {
		return nil, nil, &RetryError{Detail: "the key store may have been disconnected meanwhile"}
	}
	p, err := s.proxy(ctx, c.State, row)
	if err != nil {
		return nil, nil, err
	}
	m := c.proxyMetadata()
	m.KMSKeyARN = s.KeyARN(k)
	if k.Account != c.Caller.Account { // the owner must not learn how a foreign caller is connected
		m.AWSSourceVpc, m.AWSSourceVpce = "", ""
	}
	return p, m, nil
}

// proxyMetadata returns what proxies are told about a call.
func (c *Call) proxyMetadata() *xks.RequestMetadata {
	m := &xks.RequestMetadata{
		AWSPrincipalARN: c.Caller.ARN, AWSSourceVpc: c.SourceVpc, AWSSourceVpce: c.SourceVpce, KMSOperation: c.Operation, KMSRequestID: c.RequestID,
	}
	if c.Caller.Kind == PrincipalService && len(c.Caller.ServiceNames) > 0 {
		m.AWSPrincipalARN = c.Caller.ServiceNames[0]
	}
	if c.Service != nil {
		m.KMSViaService = c.Service.Via
	}
	return m
}

// sealOuter lets the external key manager encrypt one of the region's ciphertexts.
func (s *Service) sealOuter(ctx context.Context, c *Call, k *fsm.Key, m *fsm.Material, ec shape.EncryptionContext, inner []byte) ([]byte, error) {
	if c.DryRun {
		return inner, nil // a dry run discards it
	}
	h, err := header(k, m)
	if err != nil {
		return nil, err
	}
	p, about, err := s.manager(ctx, c, k)
	if err != nil {
		return nil, err
	}
	aad, err := envelope.OuterAAD(h, ec)
	if err != nil {
		return nil, fault.Internal(err)
	}
	ct, err := s.cfg.ExternalStores.Encrypt(ctx, p, k.External, about, aad, inner)
	if err != nil {
		return nil, proxyFault(err, forCrypto)
	}
	blob := envelope.AppendOuter(nil, h, &envelope.Outer{IV: ct.IV, Metadata: ct.Metadata, Tag: ct.Tag, Ciphertext: ct.Ciphertext})
	if blob == nil {
		return nil, fault.Internal(errors.New("the proxy's answer passed its check and does not fit a ciphertext"))
	}
	return blob, nil
}

// openOuter lets the external key manager decrypt what sealOuter made. The result must be one of the region's ciphertexts.
func (s *Service) openOuter(ctx context.Context, c *Call, k *fsm.Key, h envelope.Header, ec shape.EncryptionContext, o *envelope.Outer) ([]byte, error) {
	p, m, err := s.manager(ctx, c, k)
	if err != nil {
		return nil, err
	}
	aad, err := envelope.OuterAAD(h, ec)
	if err != nil {
		return nil, fault.InvalidCiphertext()
	}
	inner, err := s.cfg.ExternalStores.Decrypt(ctx, p, k.External, m, aad, &xks.Ciphertext{Ciphertext: o.Ciphertext, Metadata: o.Metadata, IV: o.IV, Tag: o.Tag})
	return inner, proxyFault(err, forCrypto)
}

// falsePlaintext is the error if a proxy returns something other than what it had encrypted.
func falsePlaintext() error {
	return fault.New(fault.KMSInvalidStateException,
		"The ciphertext that the external key store proxy submitted for decryption, or the encryption context, is corrupted, missing, or otherwise invalid.")
}

// NoteStores adds the custom key stores and external keys that a cryptographic operation uses, for the record.
func (c *Call) NoteStores() {
	store, key := "customKeyStoreId", "xksKeyId"
	for i := range c.Targets {
		if k := c.Targets[i].Key; k != nil && k.Store != "" {
			c.Note(store, k.Store)
			if !k.InCluster() {
				c.Note(key, k.External)
			}
			store, key = "destinationCustomKeyStoreId", "destinationXksKeyId" // of ReEncrypt between two
		}
	}
}

// checkStoreKey checks that a new key can be in the requested store.
func (s *Service) checkStoreKey(ctx context.Context, c *Call, in *CreateKeyInput) error {
	row := c.State.KeyStore(c.Caller.Account, in.CustomKeyStoreID.Value)
	switch {
	case row == nil:
		return storeNotFound(in.CustomKeyStoreID.Value)
	case (in.Origin == shape.OriginAWSCloudHSM) != (row.Cluster != nil):
		return fault.New(fault.ValidationException, "The Origin %s does not fit the type of custom key store %s.", in.Origin, row.ID)
	case row.Connection != fsm.StoreConnected:
		return storeState(row, "Custom key store %s is %s. Connect it before you create a KMS key in it.")
	case row.Cluster != nil:
		return nil // makeClusterKey asks the cluster
	case c.State.StoreKey(row.Account, row.ID, in.XksKeyID.Value) != nil:
		return fault.New(fault.XksKeyAlreadyInUseException, "The external key %s is associated with another KMS key in custom key store %s.", in.XksKeyID.Value, row.ID)
	case len(row.External.Endpoint)+len(row.External.Path)+len("/keys//metadata")+len(in.XksKeyID.Value) > 256:
		return fault.New(fault.ValidationException, "The URI of the external key would be longer than 256 characters.")
	}
	p, err := s.proxy(ctx, c.State, row)
	if err != nil {
		return err
	}
	m, err := s.cfg.ExternalStores.KeyMetadata(ctx, p, in.XksKeyID.Value, c.proxyMetadata())
	if err != nil {
		return proxyFault(err, forKey)
	}
	return checkExternalMetadata(m)
}
