package continuous

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// Verification is the result of one verification.
type Verification struct {
	// Err is nil if the verification passed.
	Err error
	// Catalog is nil if the target was not listed.
	Catalog *Catalog
	// Snapshot is the name of the file that a restore begins with, empty if there is none.
	Snapshot string
	// Heals says that a new snapshot is to follow.
	Heals bool
	// Status is the verifier's right after the verification.
	Status operator.BackupStatus

	cause     cause
	era       uint32 // of the region's state
	basis     string // of the region's state
	reached   uint64 // the index that a restore reaches
	upTo      time.Time
	destroyed []operator.DestroyedFiles
	notes     []string
}

// cause is the kind of a verification's failure.
type cause int

const (
	passed cause = iota
	// notBegun says that the node could not read the region's state.
	notBegun
	// interrupted says that the target or the HSM failed, which tells nothing about the files.
	interrupted
	// denied says that the node may not read the target.
	denied
	// short says that a restore works, and lacks changes that the target should have.
	short
	// unrestorable says that a restore fails, or makes a state that the region never had.
	unrestorable
)

// fail records an error that came from reading the target.
func (v *Verification) fail(err error) {
	v.Err = err
	if a, ok := errors.AsType[advised](err); ok {
		v.Err = a.fault
	}
	switch {
	case errors.Is(err, ErrTarget) && errors.Is(err, fs.ErrPermission):
		v.cause = denied
	case errors.Is(err, ErrTarget), errors.Is(err, ErrNoDomainKey),
		errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		v.cause = interrupted
	default:
		v.cause, v.Heals = unrestorable, true
	}
}

func (v *Verification) note(format string, a ...any) {
	v.notes = append(v.notes, fmt.Sprintf(format, a...))
}

// reference is what a verification keeps of the region's state at one index. To keep the state
// itself would keep every row that has changed since.
type reference struct {
	header   *backup.Header
	hash     [sha256.Size]byte
	recovery []fsm.RecoveryKey
	era      uint32
	basis    string
	// covers is a time before which every acknowledged change is in the state.
	covers time.Time
	// eraBegan is a time before every change of this era.
	eraBegan time.Time
}

func (v *Verifier) reference(ctx context.Context) (*reference, error) {
	st, covers, err := view(ctx, v.cfg.Region)
	if err != nil {
		return nil, err
	}
	if st.Region() == nil || st.ActiveDomainKey() == nil {
		return nil, errors.New("the region is not initialized")
	}
	ref := &reference{
		header: region.BackupHeader(st), hash: fsm.Hash(st), era: st.Era(), basis: basis(st),
		covers: covers, eraBegan: eraBegan(st),
	}
	for k := range st.RecoveryKeys() {
		ref.recovery = append(ref.recovery, *k)
	}
	return ref, nil
}

// eraBegan returns the earliest time that region time was set back to.
func eraBegan(st *fsm.State) time.Time {
	if r := st.Region(); r != nil && r.SetBack != nil {
		return time.UnixMilli(r.SetBack.To)
	}
	return time.Time{}
}

// destroyed reports whether the region has destroyed a version of the domain key.
func (ref *reference) destroyed(version uint32) bool {
	return version < ref.header.DomainKeys[0].Version
}

// verify restores from the target in memory, and compares the result with the region. shipped is
// the index of the last snapshot that the node has shipped.
func (v *Verifier) verify(ctx context.Context, shipped uint64) *Verification {
	// Another node can ship a snapshot between the read round and the listing. A replay from that
	// snapshot would never pass the reference.
	const attempts = 3
	for attempt := 1; ; attempt++ {
		ref, err := v.reference(ctx)
		if err != nil {
			return &Verification{Err: err, cause: notBegun}
		}
		out := &Verification{era: ref.era, basis: ref.basis}
		var unshipped error
		if v.cfg.Shipper != nil {
			unshipped = v.cfg.Shipper.Flush(ctx)
		}
		snapshot, err := v.list(ctx, ref, out)
		if err == nil && snapshot.Index > ref.header.Index {
			if attempt < attempts {
				continue
			}
			err = fmt.Errorf("snapshot %s has index %d, but the region is at %d: it is damaged, or of a history that the region has left",
				snapshot.Path, snapshot.Index, ref.header.Index)
		}
		if err == nil {
			out.Snapshot, out.Heals = snapshot.Name, snapshot.Index < shipped
			err = v.restore(ctx, ref, snapshot, out)
		}
		switch {
		case err != nil:
			out.fail(err)
		case v.cfg.Shipper != nil && out.reached < ref.header.Index:
			out.cause = short
			out.Heals = out.Heals || unshipped == nil // segments that wait will arrive by themselves
			out.Err = errors.Join(fmt.Errorf("the backup ends at index %d, and the region is at %d", out.reached, ref.header.Index), unshipped)
		case out.reached < shipped:
			out.cause = short
			out.Err = fmt.Errorf("this node's newest snapshot is missing from the target or damaged; a restore takes %s", snapshot.Path)
		default:
			v.survey(ctx, ref, snapshot, out)
		}
		return out
	}
}

// list reads the catalog, and returns the snapshot that a restore of this cluster takes.
func (v *Verifier) list(ctx context.Context, ref *reference, out *Verification) (*File, error) {
	c, err := ReadCatalog(ctx, v.cfg.Target)
	if errors.Is(err, fs.ErrNotExist) { // the bucket is gone, and so is every file
		return nil, err
	}
	if err != nil && !errors.Is(err, ErrTarget) {
		err = fmt.Errorf("%w: %w", ErrTarget, err)
	}
	if err != nil {
		return nil, err
	}
	out.Catalog = c
	own, err := c.Cluster(ref.header.ClusterID)
	if err != nil {
		return nil, fmt.Errorf("%s has no snapshot of cluster %s", c.Target.Locate(""), ref.header.ClusterID)
	}
	switch chosen, err := c.Choose(own.Region, time.Time{}); {
	case err != nil && len(own.Snapshots) > 0:
		out.note("the target has another cluster of this region, so a restore needs --cluster %s", own.ID)
	case err == nil && chosen != own: // after a new snapshot, a restore asks which cluster to take
		return nil, fmt.Errorf("a restore without --cluster %s would take cluster %s, whose files are newer", own.ID, chosen.ID)
	}
	return c.SnapshotOf(own, time.Time{})
}

// restore replays the newest generation, and notes in out how far it leads.
func (v *Verifier) restore(ctx context.Context, ref *reference, snapshot *File, out *Verification) error {
	if err := ref.opens(snapshot.Header); err != nil {
		return fmt.Errorf("snapshot %s: %w", snapshot.Path, err)
	}
	r, err := v.replay(ctx, out.Catalog, snapshot, ref.header.Index)
	if err != nil {
		return err
	}
	out.reached, out.notes = r.Latest.Index(), append(out.notes, r.Notes...)
	if out.reached < ref.header.Index {
		// The time of the last change, unlike a segment's, cannot be from a clock that was corrected
		// without the region's knowledge.
		out.upTo = time.UnixMilli(r.Latest.Now())
		if r.Latest.Era() != ref.era {
			out.upTo = earliest(out.upTo, ref.eraBegan)
		}
		out.note("the snapshot was not compared with the region's state, which has changed since")
		return nil
	}
	if r.hashAtMark != ref.hash {
		return fmt.Errorf("snapshot %s and the segments after it do not lead to this node's state at index %d: "+
			"they are of a history that the region has left, as after a disk rollback", snapshot.Path, ref.header.Index)
	}
	out.upTo = ref.covers
	return nil
}

// opens checks that a snapshot opens with what a restore would have: each of the region's recovery
// keys, and no domain key that is destroyed. Later versions are part of the state that is compared.
func (ref *reference) opens(h *backup.Header) error {
	for _, d := range h.DomainKeys {
		if ref.destroyed(d.Version) {
			return fmt.Errorf("it needs domain key version %d, which is destroyed, and no newer snapshot has arrived", d.Version)
		}
		for _, k := range ref.recovery {
			// During --destroy-old, the old and the new recovery key have different versions.
			if wrappedFor(ref.header, d.Version, &k) && !wrappedFor(h, d.Version, &k) {
				return fmt.Errorf("it lacks domain key version %d for recovery key %s", d.Version, k.Name)
			}
		}
	}
	return nil
}

func wrappedFor(h *backup.Header, version uint32, k *fsm.RecoveryKey) bool {
	public := sha256.Sum256(k.Public)
	return slices.ContainsFunc(h.DomainKeys, func(d backup.DomainKey) bool {
		return d.Version == version && slices.ContainsFunc(d.Wrapped, func(w backup.Wrapped) bool { return bytes.Equal(w.Public, public[:]) })
	})
}

// replay reads a snapshot and applies the catalog's segments, as a restore does.
func (v *Verifier) replay(ctx context.Context, c *Catalog, snapshot *File, mark uint64) (*replay, error) {
	open := func(d *backup.DomainKey, f *backup.File) ([]byte, error) { return v.cfg.Open(ctx, d, f) }
	h, st, err := c.readSnapshot(ctx, snapshot, open)
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", snapshot.Path, err)
	}
	r := newReplay(c, st, time.Time{}, open)
	r.mark = mark
	return r, r.run(ctx, h)
}
