package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
)

// source is what a restore reads. It never writes there: whatever the operator chooses, every file
// stays for another attempt.
type source struct {
	catalog  *continuous.Catalog // nil for a snapshot alone
	snapshot *continuous.File    // nil if Options.File is the snapshot
	home     *continuous.Catalog // that snapshot is in
	left     []target.Object     // by Options.Skip, in either target
	skipped  []string            // a note for each pattern
	region   string
}

// FromTarget reports whether File is a backup target, and not a snapshot.
func (r *Options) FromTarget() bool {
	if target.InS3(r.File) {
		return true
	}
	info, err := os.Stat(r.File)
	return err == nil && info.IsDir()
}

// Find chooses the snapshot of a region and checks its digest. The region "" is whichever the
// backup has; Find returns its name. Run calls Find unless the caller has.
func (r *Options) Find(ctx context.Context, region string) (string, error) {
	if r.source != nil {
		return r.source.region, nil
	}
	s, find := &source{}, r.findFile
	if r.FromTarget() {
		find = r.findInTarget
	}
	if err := find(ctx, s, region); err != nil {
		return "", err
	}
	for _, pattern := range r.Skip {
		n := len(slices.DeleteFunc(slices.Clone(s.left), func(o target.Object) bool { return !names(pattern, o.Name) }))
		if n == 0 {
			return "", exit.Usage(fmt.Errorf("--skip %s matches no file of the backup", pattern))
		}
		s.skipped = append(s.skipped,
			fmt.Sprintf("--skip %s left out %d of the files: changes that only they have are lost", pattern, n))
	}
	r.source = s
	return s.region, nil
}

func (r *Options) findInTarget(ctx context.Context, s *source, region string) error {
	if err := r.list(ctx, s, r.File); err != nil {
		return err
	}
	var err error
	s.snapshot, err = r.chooseSnapshot(s.catalog, region)
	if err != nil {
		return err
	}
	s.region = s.snapshot.Header.Region
	r.step("Checking the snapshot")
	err = s.catalog.Read(ctx, s.snapshot, func(from io.Reader) error {
		_, err := checkDigest(from)
		return err
	})
	if err != nil {
		return continuous.SnapshotError(s.snapshot, err)
	}
	s.home = s.catalog
	if r.Segments == "" {
		return nil
	}
	if err := r.list(ctx, s, r.Segments); err != nil {
		return err
	}
	return r.checkCluster(s.catalog, s.snapshot.Header)
}

func (r *Options) chooseSnapshot(c *continuous.Catalog, region string) (*continuous.File, error) {
	if r.Snapshot != "" {
		for _, in := range c.Clusters {
			i := slices.IndexFunc(in.Snapshots, func(f *continuous.File) bool { return names(r.Snapshot, f.Name) })
			if i >= 0 && cmp.Or(r.Cluster, in.ID) == in.ID {
				return in.Snapshots[i], r.checkCluster(c, in.Snapshots[i].Header)
			}
		}
		return nil, exit.Usage(fmt.Errorf("--snapshot %s: no such snapshot can be read in %s; 'trent operator backup list --verbose' lists them",
			r.Snapshot, c.Target.Locate("")))
	}
	if r.Cluster == "" {
		return c.NewestSnapshot(region, r.Until)
	}
	in, err := c.Cluster(r.Cluster)
	if err != nil {
		return nil, err
	}
	return c.SnapshotOf(in, r.Until)
}

func (r *Options) findFile(ctx context.Context, s *source, _ string) error {
	switch {
	case r.Snapshot != "":
		return exit.Usage(errors.New("--snapshot chooses among those of a backup target: name the target instead of a file"))
	case r.Segments == "" && (!r.Until.IsZero() || len(r.Skip) > 0):
		return exit.Usage(errors.New("--until and --skip need the segments of continuous backup: " +
			"name their target instead of the snapshot, or with --segments"))
	}
	r.step("Checking the snapshot")
	checked, err := CheckDigest(r.File) // before anything in it is believed
	if err != nil {
		return err
	}
	s.region = checked.Region
	if r.Cluster != "" && r.Cluster != checked.ClusterID {
		return exit.Usage(fmt.Errorf("%s is of cluster %s, and not of %s", r.File, checked.ClusterID, r.Cluster))
	}
	if r.Segments == "" {
		return nil
	}
	if err := r.list(ctx, s, r.Segments); err != nil {
		return err
	}
	return r.checkCluster(s.catalog, checked.header)
}

// checkCluster asks before a named snapshot is restored whose cluster may not be the region's last.
func (r *Options) checkCluster(c *continuous.Catalog, h *backup.Header) error {
	if r.Cluster != "" || !r.Until.IsZero() {
		return nil
	}
	return c.IsLast(h)
}

// list reads the catalog of a target, without the files to skip.
func (r *Options) list(ctx context.Context, s *source, location string) (err error) {
	r.step("Listing the backup")
	from := &skipping{Target: target.Directory(location), patterns: r.Skip}
	if r.Open != nil {
		from.Target, err = r.Open(location)
	}
	if err != nil {
		return err
	}
	s.catalog, err = continuous.ReadCatalog(ctx, from)
	s.left = append(s.left, from.left...)
	return err
}

// readSnapshot lets use read the snapshot.
func (r *Options) readSnapshot(ctx context.Context, use func(from io.Reader) error) error {
	if s := r.source; s.snapshot != nil {
		return s.home.Read(ctx, s.snapshot, use)
	}
	from, err := os.Open(r.File)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	return use(from)
}

// snapshotPath returns the path or URL of the snapshot.
func (r *Options) snapshotPath() string {
	if f := r.source.snapshot; f != nil {
		return f.Path
	}
	return r.File
}

// skipping is a target that does not list some files.
type skipping struct {
	target.Target
	patterns []string
	left     []target.Object
}

// List implements target.Target.
func (s *skipping) List(ctx context.Context) ([]target.Object, error) {
	listed, err := s.Target.List(ctx)
	if err != nil {
		return nil, err
	}
	var all []target.Object
	for _, o := range listed {
		if slices.ContainsFunc(s.patterns, func(pattern string) bool { return names(pattern, o.Name) }) {
			s.left = append(s.left, o)
		} else {
			all = append(all, o)
		}
	}
	return all, nil
}

// names reports whether a pattern matches the name of a file, with or without its folders.
func names(pattern, name string) bool {
	whole, _ := path.Match(pattern, name)
	base, _ := path.Match(pattern, path.Base(name))
	return whole || base || pattern == path.Base(name)
}
