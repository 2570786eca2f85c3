package continuous_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/retention"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// prunedLab is a lab whose target has snapshots too, and the node that a prune asks.
type prunedLab struct {
	*lab
	verified string
}

func (l *prunedLab) PruneBasis(ctx context.Context, snapshot string) (operator.PruneBasis, error) {
	r := l.base.Region()
	b := operator.PruneBasis{Region: r.Name, Cluster: r.ClusterID, Now: time.Now(), Verified: l.verified}
	if snapshot == "" {
		return b, nil
	}
	_, digest, err := retention.ReadWhole(ctx, target.Directory(l.target), snapshot, (*backup.File).Check)
	b.Digest = digest
	if err != nil {
		b.Damage = err.Error()
	}
	return b, nil
}

func (*prunedLab) RecordPrune(context.Context, operator.Pruned) error { return nil }

// save puts a node's snapshot into the target, and returns its path.
func (l *prunedLab) save(m *member) string {
	st := m.machine.State()
	path := filepath.Join(l.target, fmt.Sprintf("%s-%d.snapshot", m.name, st.Index()))
	file := testutil.Must(os.Create(path))(l)
	h := region.BackupHeader(st)
	h.CreatedAt = time.Now().UnixMilli()
	err := m.SealBackup(l.Context(), file, h, nil, func(w io.Writer) error { return fsm.WriteSnapshot(w, st) })
	if err := errors.Join(err, file.Close()); err != nil {
		l.Fatal(err)
	}
	return path
}

// restorable returns the digest of the state that some snapshot leads to at a time, or "". The
// digest covers every key.
func (l *prunedLab) restorable(c *continuous.Catalog, until time.Time) string {
	open := func(f *backup.File) ([]byte, error) { return fileKey(f.SealedKey()) }
	snapshots := c.Clusters[0].Snapshots
	for i := len(snapshots) - 1; i >= 0; i-- {
		if snapshots[i].Header.RegionTime >= until.UnixMilli() {
			continue
		}
		file := testutil.Must(os.Open(snapshots[i].Path))(l)
		h, st, err := continuous.ReadSnapshot(file, file.Name(), open)
		_ = file.Close()
		if err != nil {
			continue
		}
		got, err := continuous.Replay(l.Context(), c, h, st, until, func(_ *backup.DomainKey, f *backup.File) ([]byte, error) { return open(f) })
		if err == nil {
			return fmt.Sprintf("%x", fsm.Hash(got.State))
		}
	}
	return ""
}

// interrupted is a target that fails after some deletions.
type interrupted struct {
	target.Target
	left atomic.Int64
}

func (t *interrupted) Delete(ctx context.Context, name string) error {
	if t.left.Add(-1) < 0 {
		return errors.New("interrupted")
	}
	return t.Target.Delete(ctx, name)
}

// TestPruningKeepsThePeriod: whatever is damaged or missing, and wherever two prunes at once stop,
// every time in the period restores to the same state as before.
func TestPruningKeepsThePeriod(t *testing.T) {
	t.Parallel()
	testutil.Seeds(t, 12, func(t *testing.T, random *rand.Rand) {
		run(t, func(base *lab) {
			l, began := &prunedLab{lab: base}, time.Now()
			l.save(l.add("a"))
			time.Sleep(time.Duration(random.IntN(9)) * time.Second) // so that the chains are cut at other entries
			l.add("b")
			var times []time.Time
			for range 24 {
				l.change(1, testutil.OneOf(random, time.Second, 4*time.Second, 11*time.Second, 70*time.Second))
				times = append(times, time.Now())
				if random.IntN(3) > 0 {
					continue
				}
				if path := l.save(testutil.OneOf(random, l.nodes...)); random.IntN(3) == 0 {
					l.ok(os.Truncate(path, testutil.Must(os.Stat(path))(l).Size()-100))
				}
			}
			l.verified = filepath.Base(l.save(l.nodes[0]))
			for _, m := range l.nodes {
				m.kill()
			}
			for _, path := range testutil.Must(filepath.Glob(filepath.Join(l.target, "*.segment")))(l) {
				if random.IntN(10) == 0 {
					l.ok(os.Remove(path))
				}
			}
			for _, share := range []float64{0.5 + random.Float64()/2, random.Float64() / 2, 0.000001} {
				l.prune(random, time.Duration(share*float64(time.Since(began))), times)
			}
			if left := catalogOf(l, l.target).Clusters[0].Snapshots; left[0].Index != l.nodes[0].machine.State().Index() {
				l.Errorf("the shortest period leaves %s, want the verified generation alone", left[0].Name)
			}
		})
	})
}

// prune runs two prunes at once that are interrupted, and then one to its end.
func (l *prunedLab) prune(random *rand.Rand, period time.Duration, times []time.Time) {
	start := time.Now().Add(-period)
	before, c := map[time.Time]string{}, catalogOf(l, l.target)
	for _, at := range append([]time.Time{start}, times...) {
		if !at.Before(start) {
			before[at] = l.restorable(c, at)
		}
	}
	for _, deletions := range [][]int64{{random.Int64N(4), random.Int64N(12)}, {1 << 30}} {
		var running sync.WaitGroup
		for _, n := range deletions {
			to := &interrupted{Target: target.Directory(l.target)}
			to.left.Store(n)
			running.Go(func() {
				pruner := retention.Pruner{Target: to, Node: l}
				plan, err := pruner.Expired(l.Context(), period)
				if err == nil {
					_, err = pruner.Delete(l.Context(), plan)
				}
				if err != nil && to.left.Load() >= 0 {
					l.Errorf("a prune of %v = %v, want no error", period, err)
				}
			})
		}
		running.Wait()
		c = catalogOf(l, l.target)
		for at, want := range before {
			if got := l.restorable(c, at); got != want && want != "" {
				l.Fatalf("after a prune of %v, a restore to %v gives the state %q, want %q as before", period, at, got, want)
			}
		}
	}
}
