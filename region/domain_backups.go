package region

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/shape"
)

// backupBinding is what a snapshot's file key is bound to, with the digest of the file's header.
func backupBinding(digest []byte) []byte { return append([]byte("backup\x00"), digest...) }

// Backup writes the region's state, as one read round shows it, into an encrypted file. program is the version of this program.
func (s *Service) Backup(ctx context.Context, w io.Writer, program string) (*backup.Header, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errors.New("the region is not initialized")
	}
	h := BackupHeader(st)
	h.CreatedAt, h.Program = s.Now().UnixMilli(), program
	return h, s.SealBackup(ctx, w, h, d, func(w io.Writer) error { return fsm.WriteSnapshot(w, st) })
}

// SealBackup writes a snapshot or a segment, encrypted under a new file key that is sealed under d.
func (s *Service) SealBackup(ctx context.Context, w io.Writer, h *backup.Header, d *fsm.DomainKey, body func(io.Writer) error) error {
	key := make([]byte, backup.KeySize)
	defer clear(key)
	if err := s.cfg.HSM.Random(ctx, key); err != nil {
		return err
	}
	seal := func(binding, key []byte) ([]byte, error) {
		return envelope.SealSecret(ctx, s.DomainPRF(d), backupBinding(binding), key)
	}
	return backup.Write(w, h, key, seal, body)
}

// BackupHeader returns the header of a snapshot of an initialized region's state.
func BackupHeader(st *fsm.State) *backup.Header {
	r := st.Region()
	h := &backup.Header{
		Region: r.Name, Partition: r.Partition, ClusterID: r.ClusterID, Index: st.Index(), RegionTime: st.Now(), SealedUnder: st.ActiveDomainKey().Version,
	}
	for d := range st.DomainKeys() {
		row := backup.DomainKey{Version: d.Version, ID: d.ID, Probe: d.Probe}
		for _, w := range d.Wrapped {
			var public []byte
			if n := st.Node(w.NodeID); n != nil {
				public = n.Transport
			} else if k := st.RecoveryKey(w.NodeID); k != nil {
				public = k.Public
			}
			digest := sha256.Sum256(public)
			row.Wrapped = append(row.Wrapped, backup.Wrapped{Name: w.NodeID, Public: digest[:], Blob: w.Blob})
		}
		h.DomainKeys = append(h.DomainKeys, row)
	}
	return h
}

// OpenBackupKey opens the file key of a snapshot in an HSM that holds the domain key version id. The caller wipes it.
func OpenBackupKey(ctx context.Context, module hsm.Module, id string, binding, sealed []byte) ([]byte, error) {
	if err := hsm.DomainID(id).Check(); err != nil {
		return nil, err
	}
	key, err := envelope.OpenSecret(ctx, ModulePRF(module, id), backupBinding(binding), sealed)
	if errors.Is(err, envelope.ErrInvalid) {
		err = errors.New("the file key cannot be decrypted: the header was changed, or this is another region's snapshot")
	}
	if errors.Is(err, hsm.ErrNoDomain) {
		err = fmt.Errorf("%w; the snapshot is sealed under it: use an HSM that holds it or a recovery key, unless rotate-domain-key --destroy-old has destroyed it", err)
	}
	return key, err
}

// OpenBackupOffline opens the file key of a snapshot with a recovery key. The caller wipes it.
func OpenBackupOffline(ctx context.Context, f *backup.File, key *recovery.Key) ([]byte, error) {
	for i := range f.Header.DomainKeys {
		if d := &f.Header.DomainKeys[i]; d.Version == f.Header.SealedUnder {
			domain, err := OpenBackupDomain(key, d)
			if err != nil {
				return nil, err
			}
			defer domain.Wipe()
			return OpenBackupWith(ctx, domain, f)
		}
	}
	return nil, fmt.Errorf("%w: it does not name the domain key version that it is sealed under", backup.ErrFile)
}

// OpenBackupWith opens a file key with the domain key version that it is sealed under. The caller wipes it.
func OpenBackupWith(ctx context.Context, domain *recovery.Domain, f *backup.File) ([]byte, error) {
	binding, sealed := f.SealedKey()
	key, err := envelope.OpenSecret(ctx, domain.PRF, backupBinding(binding), sealed)
	if errors.Is(err, envelope.ErrInvalid) {
		err = fmt.Errorf("the file key cannot be decrypted: the header was changed, or the file is another region's (%w)", err)
	}
	return key, err
}

// OpenBackupDomain opens a domain key version with a recovery key. The caller wipes it.
func OpenBackupDomain(key *recovery.Key, d *backup.DomainKey) (*recovery.Domain, error) {
	spki, err := key.Public()
	if err != nil {
		return nil, err
	}
	digest := sha256.Sum256(spki)
	for _, w := range d.Wrapped {
		if subtle.ConstantTimeCompare(w.Public, digest[:]) == 1 {
			return key.Open(hsm.DomainID(d.ID), w.Blob)
		}
	}
	return nil, fmt.Errorf("domain key version %d is not wrapped for this recovery key; it was registered later, or with another region", d.Version)
}

// TakeDomains brings the domain key versions that a snapshot needs into an HSM. Versions that the HSM lacks come from the snapshot, which
// has them wrapped for the HSM's transport key or for the recovery key, if there is one. TakeDomains checks that they are the right ones.
func TakeDomains(ctx context.Context, module hsm.Module, h *backup.Header, key *recovery.Key) error {
	for i := range h.DomainKeys {
		d := &h.DomainKeys[i]
		has, err := module.HasDomain(ctx, hsm.DomainID(d.ID))
		if err != nil {
			return fmt.Errorf("look for domain key %s in the HSM: %w", d.ID, err)
		}
		if !has {
			if err := takeDomain(ctx, module, d, key); err != nil {
				return err
			}
		}
		tag, err := module.DomainPRF(ctx, hsm.DomainID(d.ID), probeLabel, []byte(d.ID))
		if err != nil {
			return fmt.Errorf("probe domain key %s: %w", d.ID, err)
		}
		if subtle.ConstantTimeCompare(tag[:], d.Probe) != 1 {
			return fmt.Errorf("the HSM's domain key %s is not the snapshot's", d.ID)
		}
	}
	return nil
}

// TakeDomainsOf is TakeDomains for a state that is at hand.
func TakeDomainsOf(ctx context.Context, module hsm.Module, st *fsm.State, key *recovery.Key) error {
	return TakeDomains(ctx, module, BackupHeader(st), key)
}

func takeDomain(ctx context.Context, module hsm.Module, d *backup.DomainKey, key *recovery.Key) error {
	to, err := TransportKey(ctx, module)
	if err != nil {
		return fmt.Errorf("transport key of the HSM: %w", err)
	}
	if len(to.SPKI) == 0 {
		return fmt.Errorf("the HSM does not hold domain key %s and has no transport key to import it with: use a token that holds the key, or allow a transport key (allow_oaep_sha1_transport)", d.ID)
	}
	digest := sha256.Sum256(to.SPKI)
	for _, w := range d.Wrapped {
		if subtle.ConstantTimeCompare(w.Public, digest[:]) == 1 {
			if err := module.ImportDomain(ctx, hsm.DomainID(d.ID), w.Blob); err == nil || key == nil {
				return err
			}
		}
	}
	if key == nil {
		return fmt.Errorf("the HSM does not hold domain key %s, and the snapshot holds none wrapped for it: give the recovery key, or use an HSM of the region", d.ID)
	}
	domain, err := OpenBackupDomain(key, d)
	if err != nil {
		return err
	}
	defer domain.Wipe()
	export, err := domain.ExportTo(to)
	if err != nil {
		return err
	}
	if err := module.ImportDomain(ctx, hsm.DomainID(d.ID), export); err != nil {
		return fmt.Errorf("import domain key %s: %w", d.ID, err)
	}
	return nil
}

// RecoverRoot makes an access key of an account's root user, and deletes the others if revokeOld is set. It returns the ids of those.
func (s *Service) RecoverRoot(ctx context.Context, account, id string, secret shape.Secret, revokeOld bool) (deleted []string, err error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	d := st.ActiveDomainKey()
	if d == nil || st.Account(account) == nil {
		return nil, fmt.Errorf("the region has no account %q", account)
	}
	ak, err := s.sealAccessKey(ctx, d, account, id, secret, s.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	event := func(access string) OperatorEvent {
		return OperatorEvent{Name: "RecoverRootCredentials", At: s.Now(), Details: []Note{{"account", account}, {"accessKeyId", access}}}
	}
	if err := s.ProposeOperator(ctx, st, &fsm.PutAccessKey{AccessKey: *ak}, event(id)); err != nil || !revokeOld {
		return nil, err
	}
	for old := range st.AccessKeys(account, "") {
		if old.Principal != RootPrincipal || old.ID == id {
			continue
		}
		ev := event(old.ID)
		ev.Name = "DeleteRootAccessKey"
		if err := s.ProposeOperator(ctx, st, &fsm.DeleteAccessKey{ID: old.ID}, ev); err != nil {
			return deleted, err
		}
		deleted = append(deleted, old.ID)
	}
	return deleted, nil
}
