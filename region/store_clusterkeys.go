package region

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// Keys in HSM clusters. All their cryptography happens there.

// backingKey is the id that a key has in its cluster (CKA_ID).
func backingKey(k *fsm.Key) ([]byte, error) {
	id, err := hex.DecodeString(k.External)
	if err != nil {
		return nil, fault.Internal(fmt.Errorf("key %s: its id in the HSM cluster is damaged: %w", k.ID, err))
	}
	return id, nil
}

// backingNote describes the key in the cluster for records. PKCS #11 has no handle that outlives a session: the attribute CKA_ID is what finds it.
func backingNote(id string) string { return `{"keyHandle":"` + id + `","backingKeyId":"` + id + `"}` }

// createClusterKey makes a key in the HSM cluster of its store, then the KMS key. If the second step fails, the key in the cluster is removed again.
func (s *Service) createClusterKey(ctx context.Context, c *Call, in *CreateKeyInput, k *fsm.Key) (*CreateKeyOutput, error) {
	id := make([]byte, envelope.MaterialIDSize)
	if err := s.cfg.HSM.Random(ctx, id); err != nil {
		return nil, hsmFault(err)
	}
	k.External = hex.EncodeToString(id)
	session, err := s.login(KeyStore(c.State, k))
	if err == nil {
		err = session.Generate(ctx, id, s.KeyARN(k))
	}
	if err != nil {
		err = clusterFault(err)
		if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == fault.KMSInvalidStateException {
			return nil, fault.Wrap(fault.CustomKeyStoreInvalidStateException, err, "%s", f.Message) // what CreateKey can answer
		}
		return nil, err
	}
	c.Note("backingKey", backingNote(k.External))
	out, err := s.proposeKey(ctx, c, in, k, &fsm.CreateClusterKey{Key: *k})
	if c.Proposed() { // it exists, or may exist
		return out, err
	}
	session.Discard(context.WithoutCancel(ctx), id, s.KeyARN(k))
	return out, err
}

// session is this node's login for a call that was decided on a connected store.
func (s *Service) session(c *Call, k *fsm.Key) (*store.Session, error) {
	row := KeyStore(c.State, k)
	if row == nil || row.Connection != fsm.StoreConnected {
		return nil, fault.KeyStoreDisconnected(s.KeyARN(k))
	}
	return s.login(row)
}

// clusterRandom returns random bytes of the HSM cluster of a connected store.
func (s *Service) clusterRandom(ctx context.Context, row *fsm.KeyStore, n int) ([]byte, error) {
	session, err := s.login(row)
	if err != nil {
		return nil, clusterFault(err)
	}
	b, err := session.Random(ctx, n)
	return b, clusterFault(err)
}

// sealInCluster encrypts in the HSM cluster.
func (s *Service) sealInCluster(ctx context.Context, c *Call, k *fsm.Key, ec shape.EncryptionContext, plaintext []byte) ([]byte, error) {
	id, h, aad, err := clusterMessage(k, ec)
	if err != nil || c.DryRun {
		return nil, err
	}
	session, err := s.session(c, k)
	if err != nil {
		return nil, clusterFault(err)
	}
	iv, sealed, err := session.Encrypt(ctx, id, aad, plaintext)
	if err != nil {
		return nil, clusterFault(err)
	}
	return envelope.AppendClustered(nil, h, iv, sealed), nil
}

// openInCluster decrypts in the HSM cluster what sealInCluster made.
func (s *Service) openInCluster(ctx context.Context, c *Call, k *fsm.Key, ec shape.EncryptionContext, blob []byte) (pt shape.Secret, err error) {
	id, h, aad, err := clusterMessage(k, ec)
	if err != nil {
		return pt, err
	}
	named, iv, sealed, err := envelope.ParseClustered(blob)
	if err != nil || named != h {
		return pt, fault.InvalidCiphertext()
	}
	if c.DryRun {
		return shape.NewSecret([]byte{0}), nil // a dry run asks nobody and discards the result
	}
	session, err := s.session(c, k)
	if err != nil {
		return pt, clusterFault(err)
	}
	b, err := session.Decrypt(ctx, id, aad, iv, sealed)
	return shape.NewSecret(b), clusterFault(err)
}

// clusterMessage is what every message of a key in an HSM cluster has in common.
func clusterMessage(k *fsm.Key, ec shape.EncryptionContext) (id []byte, h envelope.Header, aad []byte, err error) {
	if id, err = backingKey(k); err != nil {
		return nil, h, nil, err
	}
	if h, err = envelope.NewHeader(k.Account, k.ID, id); err != nil {
		return nil, h, nil, fault.Internal(err)
	}
	if aad, err = envelope.ClusterAAD(h, ec); err != nil {
		return nil, h, nil, fault.InvalidCiphertext()
	}
	return id, h, aad, nil
}

// noteBacking adds to the record of a deletion what is to be deleted in the HSM cluster.
func (c *Call) noteBacking(k *fsm.Key) {
	row := KeyStore(c.State, k)
	if !k.InCluster() || row == nil {
		return
	}
	c.Note("customKeyStoreId", row.ID)
	c.Note("clusterId", row.Cluster.Cluster)
	c.Note("backingKeys", "["+backingNote(k.External)+"]")
}
