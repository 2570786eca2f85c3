package continuous

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
)

// maxNotes bounds the notes of a status, which nodes send each other.
const maxNotes = 20

// VerifierConfig configures a Verifier.
type VerifierConfig struct {
	Target target.Target
	Region Region
	// Local returns the node's state without asking other nodes.
	Local func() *fsm.State
	// Open returns a file's key. Its error wraps ErrNoDomainKey unless the file is at fault.
	Open func(ctx context.Context, d *backup.DomainKey, f *backup.File) ([]byte, error)
	// Shipper is nil without continuous backup.
	Shipper *Shipper
}

// Verifier knows up to when a target can be restored. It claims only what it has read from there:
// by a verification, and after that by reading back the segments that continue the verified chain.
type Verifier struct {
	cfg VerifierConfig
	// turn is the older generation that was replayed last. faults are those found in such replays.
	// Both go by the name of the snapshot, and belong to Verify.
	turn   string
	faults map[string]string

	mu      sync.Mutex
	status  operator.BackupStatus
	era     uint32 // in which the times of status were taken
	basis   string // with which the verified snapshot opens
	reached uint64 // the index that a restore reaches
	// damaged counts the segments that were damaged before their upload or have lost their snapshot,
	// examined those of them that a verification has seen.
	damaged, examined int
	// meanwhile are the segments that were read back during a verification; nil if none runs.
	meanwhile []backup.Header
	// refused says that the last upload failed, recovered that one has succeeded after such a failure.
	refused, recovered bool
}

// NewVerifier returns a verifier that knows nothing yet.
func NewVerifier(cfg VerifierConfig) *Verifier {
	status := operator.BackupStatus{Target: cfg.Target.Locate(""), State: operator.BackupPending}
	return &Verifier{cfg: cfg, faults: map[string]string{}, status: status}
}

// Verify verifies the target and updates Status. shipped is the index of the last snapshot that the
// node has shipped, or 0. One goroutine at a time may call it.
func (v *Verifier) Verify(ctx context.Context, shipped uint64) *Verification {
	v.mu.Lock()
	v.meanwhile = []backup.Header{}
	damaged := v.damaged
	v.mu.Unlock()
	out := v.verify(ctx, shipped)
	v.mu.Lock()
	defer v.mu.Unlock()
	if out.cause != notBegun {
		v.learn(out)
		v.examined = damaged
	}
	for i := range v.meanwhile {
		v.extend(&v.meanwhile[i])
	}
	v.meanwhile, v.recovered = nil, false
	out.Status = v.current()
	return out
}

func (v *Verifier) learn(out *Verification) {
	v.status = v.current()
	v.era, v.basis = out.era, out.basis
	s, now := &v.status, v.cfg.Region.Now().UTC()
	if len(out.notes) > maxNotes {
		out.notes = append(out.notes[:maxNotes], fmt.Sprintf("%d more notes are left out", len(out.notes)-maxNotes))
	}
	switch out.cause {
	case passed:
		*s = operator.BackupStatus{
			Target: s.Target, State: operator.BackupVerified, RestorableUpTo: out.upTo.UTC(), VerifiedAt: now,
			Snapshot: out.Snapshot, Destroyed: out.destroyed, Notes: out.notes,
		}
		v.reached = out.reached
		return
	case denied:
		*s = operator.BackupStatus{Target: s.Target, State: operator.BackupUnknown, Notes: []string{out.Err.Error()}}
		return
	case short:
		if out.reached < v.reached || s.RestorableUpTo.Before(out.upTo) {
			s.RestorableUpTo, v.reached = out.upTo.UTC(), out.reached
		}
	case unrestorable:
		s.RestorableUpTo = time.Time{}
	}
	s.State = operator.BackupFailing
	s.Error, s.ErrorAt = out.Err.Error(), now
}

// extend moves the restorable time on to a segment that was read back, if it continues the chain.
func (v *Verifier) extend(h *backup.Header) {
	if v.status.State != operator.BackupVerified || h.Segment.After > v.reached || h.Index < v.reached {
		return
	}
	if v.overtaken() {
		return
	}
	v.reached = h.Index
	if covers := time.UnixMilli(h.Segment.Covers); covers.After(v.status.RestorableUpTo) && !covers.After(v.cfg.Region.Now()) {
		v.status.RestorableUpTo = covers.UTC()
	}
}

// overtaken reports whether the last verification says nothing about the segments that follow:
// region time was set back, its snapshot may not open with today's keys, or a segment is damaged.
func (v *Verifier) overtaken() bool {
	st := v.cfg.Local()
	return st.Era() != v.era || basis(st) != v.basis || v.damaged != v.examined
}

// Status never waits for a disk, a target or an HSM.
func (v *Verifier) Status() operator.BackupStatus {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current()
}

// current returns the status without times from before region time was set back. Those lie ahead
// of changes that the target may lack.
func (v *Verifier) current() operator.BackupStatus {
	s := v.status
	if st := v.cfg.Local(); st.Era() != v.era {
		for _, t := range []*time.Time{&s.RestorableUpTo, &s.VerifiedAt, &s.ErrorAt} {
			if began := eraBegan(st); t.After(began) {
				*t = began.UTC()
			}
		}
	}
	return s
}

// outdated reports whether a verification should come before its time: the last one is overtaken,
// or a target that failed takes files again.
func (v *Verifier) outdated() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch v.status.State {
	case operator.BackupVerified:
		return v.overtaken()
	case operator.BackupFailing:
		return v.recovered
	}
	return false
}

// errReadBack marks a file that the target has accepted and does not give back.
var errReadBack = errors.New("the target accepted the file, but does not return it")

// Upload hands a file to put, and reads it back. A file that does not come back whole counts as not
// uploaded, unless the node may only write.
func (v *Verifier) Upload(ctx context.Context, path string, put func(context.Context, string) error) error {
	err := put(ctx, path)
	if err == nil && v.Status().State != operator.BackupUnknown {
		err = v.readBack(ctx, path)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.recovered = v.recovered || v.refused && err == nil
	v.refused = err != nil
	return err
}

func (v *Verifier) readBack(ctx context.Context, path string) error {
	want, err := digestOf(os.Open(path)) //nolint:gosec // the operator names the directory
	if err != nil {
		return err
	}
	got, err := digestOf(v.cfg.Target.Get(ctx, filepath.Base(path)))
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil
	case err != nil:
		return fmt.Errorf("%w: %w", errReadBack, err)
	case got != want:
		return fmt.Errorf("%w: %s has another content", errReadBack, v.cfg.Target.Locate(filepath.Base(path)))
	case !strings.HasSuffix(path, segmentSuffix):
		return nil // a verification follows each snapshot
	}
	h, err := checkSegment(path)
	gone := v.snapshotGone(ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	if gone {
		v.damaged++
	}
	if errors.Is(err, backup.ErrFile) { // to upload it again would only hold up all later segments
		v.damaged++
		return nil
	}
	if err != nil {
		return err
	}
	if v.meanwhile != nil {
		v.meanwhile = append(v.meanwhile, h)
	}
	v.extend(&h)
	return nil
}

// snapshotGone reports whether the target has lost the verified snapshot, as one does that was
// emptied. It would go on taking segments that nothing can be restored from.
func (v *Verifier) snapshotGone(ctx context.Context) bool {
	s := v.Status()
	if s.State != operator.BackupVerified {
		return false
	}
	body, err := v.cfg.Target.Get(ctx, s.Snapshot)
	if err == nil {
		_ = body.Close()
	}
	return errors.Is(err, fs.ErrNotExist)
}

// checkSegment returns the header of a segment in the spool, if the file's digest matches.
func checkSegment(path string) (h backup.Header, _ error) {
	from, err := os.Open(path) //nolint:gosec // the operator names the directory
	if err != nil {
		return h, err
	}
	defer func() { _ = from.Close() }()
	f, err := backup.Open(from)
	if err != nil {
		return h, err
	}
	return f.Header, f.Check()
}

// digestOf returns the SHA-256 of a file that was just opened, and closes it.
func digestOf(from io.ReadCloser, err error) (digest [sha256.Size]byte, _ error) {
	if err != nil {
		return digest, err
	}
	defer func() { _ = from.Close() }()
	hash := sha256.New()
	_, err = io.Copy(hash, from)
	hash.Sum(digest[:0])
	return digest, err
}
