package retention

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
)

const (
	parallelDeletes = 8
	// recordTimeout bounds the audit record of a prune, which is also due after an interruption.
	recordTimeout = 30 * time.Second
)

// Node is a running node of the region, in this process or behind the operator API.
type Node interface {
	// PruneBasis fails while nothing may be pruned. It also checks a snapshot, if one is named.
	PruneBasis(ctx context.Context, snapshot string) (operator.PruneBasis, error)
	RecordPrune(ctx context.Context, p operator.Pruned) error
}

// Pruner prunes a target, with credentials that need not be the node's.
type Pruner struct {
	Target target.Target
	Node   Node
}

// view is the target beside what the node says of it.
type view struct {
	*continuous.Catalog
	now      time.Time
	own      *continuous.Cluster
	verified *continuous.File
}

func (r Pruner) look(ctx context.Context) (*view, error) {
	basis, err := r.Node.PruneBasis(ctx, "")
	if err != nil {
		return nil, err
	}
	c, err := continuous.ReadCatalog(ctx, r.Target)
	if err != nil {
		return nil, err
	}
	own, verified, err := running(c, &basis)
	return &view{Catalog: c, now: basis.Now, own: own, verified: verified}, err
}

// Expired plans to delete the running cluster's generations that the period does not need.
func (r Pruner) Expired(ctx context.Context, period time.Duration) (*Plan, error) {
	if period <= 0 {
		return nil, errors.New("the retention period must be positive")
	}
	v, err := r.look(ctx)
	if err != nil {
		return nil, err
	}
	var highest uint64
	for _, f := range bases(v.own, v.verified, v.now, period) {
		highest = max(highest, f.Index)
	}
	old := slices.DeleteFunc(slices.Clone(v.own.Segments), func(f *continuous.File) bool { return f.Index >= highest })
	if err := v.ReadHeaders(ctx, old); err != nil {
		return nil, err
	}
	notes := leftAlone(v.Catalog, v.own, v.own)
	// The headers that are read now can rule out more.
	for _, base := range bases(v.own, v.verified, v.now, period) {
		p := below(v.own, base)
		if p.Files() == 0 {
			continue
		}
		damage, err := r.check(ctx, v.Catalog, base)
		if err != nil {
			return nil, err
		}
		if damage == "" {
			p.Notes = notes
			return p, nil
		}
		notes = append(notes, fmt.Sprintf("the generation before %s stays, since that snapshot is unfit: %s", base.Name, damage))
	}
	p := emptyPlan(v.own.ID)
	p.Notes = notes
	return p, nil
}

// check says what is wrong with a base. Only the node can authenticate it, and the node's file must
// be the one that is in this target and was planned with.
func (r Pruner) check(ctx context.Context, c *continuous.Catalog, base *continuous.File) (damage string, err error) {
	basis, err := r.Node.PruneBasis(ctx, base.Name)
	if err != nil || basis.Damage != "" {
		return basis.Damage, err
	}
	h, digest, err := ReadWhole(ctx, c.Target, base.Name, (*backup.File).Check)
	switch {
	case errors.Is(err, continuous.ErrTarget):
		return "", err
	case err != nil:
		return err.Error(), nil
	case !bytes.Equal(digest, basis.Digest) || h.Index != base.Index || h.RegionTime != base.Header.RegionTime ||
		h.SealedUnder != base.Header.SealedUnder || h.ClusterID != basis.Cluster:
		return "it is not the file that the node has read", nil
	}
	return "", nil
}

// ReadWhole lets check read a snapshot to its end, and returns its header and its SHA-256.
func ReadWhole(ctx context.Context, t target.Target, name string, check func(*backup.File) error) (h backup.Header, digest []byte, err error) {
	hash := sha256.New()
	file := &continuous.File{Object: target.Object{Name: name}, Path: t.Locate(name)}
	err = (&continuous.Catalog{Target: t}).Read(ctx, file, func(from io.Reader) error {
		f, err := backup.Open(io.TeeReader(from, hash))
		if err != nil {
			return err
		}
		h = f.Header
		if h.Segment != nil {
			return errors.New("it is a segment")
		}
		return check(f)
	})
	return h, hash.Sum(nil), err
}

// Cluster plans to delete all files of another cluster.
func (r Pruner) Cluster(ctx context.Context, id string) (*Plan, error) {
	v, err := r.look(ctx)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(v.Clusters, func(in *continuous.Cluster) bool { return in.ID == id })
	if at < 0 {
		return nil, fmt.Errorf("%s has no cluster %q: 'trent operator backup list' shows those that it has", r.Target.Locate(""), id)
	}
	other := v.Clusters[at]
	if other != v.own {
		if err := v.ReadHeaders(ctx, other.Segments); err != nil {
			return nil, err
		}
	}
	p, err := whole(other, v.own, v.now)
	if err != nil {
		return nil, err
	}
	// The last verification may be an hour old, and its snapshot is about to be the only way.
	damage, err := r.check(ctx, v.Catalog, v.verified)
	if err != nil {
		return nil, err
	}
	if damage != "" {
		return nil, fmt.Errorf("the running cluster's snapshot %s is unfit: %s", v.verified.Name, damage)
	}
	p.Notes = leftAlone(v.Catalog, other, v.own)
	return p, nil
}

// Delete carries out a plan, stops at the first failure, and has the node audit what is gone.
func (r Pruner) Delete(ctx context.Context, p *Plan) (operator.Pruned, error) {
	done := operator.Pruned{Target: r.Target.Locate(""), Cluster: p.Cluster, Base: p.Base}
	if p.Files() == 0 {
		return done, nil
	}
	// A person may have thought about the plan for long.
	if _, err := r.Node.PruneBasis(ctx, ""); err != nil {
		return done, err
	}
	snapshots := func() error { return r.deleteAll(ctx, p.Snapshots, 1, &done.Snapshots) }
	segments := func() error { return r.deleteAll(ctx, p.Segments, parallelDeletes, &done.Segments) }
	// Snapshots go first, so that none is left with a hole behind it. Those of a whole cluster go
	// last: a second attempt needs them to tell whose the cluster is.
	first, second := snapshots, segments
	if p.Base == "" {
		first, second = segments, snapshots
	}
	err := first()
	if err == nil {
		err = second()
	}
	if done.Snapshots+done.Segments == 0 {
		return done, err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if unrecorded := r.Node.RecordPrune(ctx, done); unrecorded != nil {
		err = errors.Join(err, fmt.Errorf("the deletion is not in the audit log: %w", unrecorded))
	}
	return done, err
}

func (r Pruner) deleteAll(ctx context.Context, names []string, atOnce int, count *int) error {
	var mu sync.Mutex
	group, failed := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for _, name := range names {
		group.Go(func() error {
			if err := failed.Err(); err != nil {
				return err
			}
			if err := r.Target.Delete(ctx, name); err != nil {
				return fmt.Errorf("delete %s: %w", r.Target.Locate(name), err)
			}
			mu.Lock()
			defer mu.Unlock()
			*count++
			return nil
		})
	}
	return group.Wait()
}
