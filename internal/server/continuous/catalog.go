package continuous

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/internal/server/target"
)

// parallelReads is how many files are read at a time.
const parallelReads = 16

// Catalog is what a target holds, by names and headers. Nothing in it is authenticated. It is not
// safe for concurrent use.
type Catalog struct {
	Target target.Target
	// Clusters are in the order of their lowest indexes, so a restored cluster follows its source.
	Clusters []*Cluster
	// Strays have the suffix of a snapshot or segment, and no header tells their cluster.
	Strays []*File

	ahead readAhead
}

// Cluster has the files of one cluster, in the order of their indexes.
type Cluster struct {
	ID, Region, Partition string
	Snapshots, Segments   []*File
}

// File is a snapshot or a segment in a target.
type File struct {
	target.Object
	// Path is the file's path or URL, for messages.
	Path string
	// Index is the last one that a segment's name claims, or else that of the header.
	Index uint64
	// Chain and Number are what a segment's name claims.
	Chain  string
	Number uint64
	// Header is nil until it is read, and if Err says that the file is damaged or gone.
	Header *backup.Header
	Err    error
}

// IsSegment tells a segment from a snapshot.
func (f *File) IsSegment() bool { return strings.HasSuffix(f.Name, segmentSuffix) }

// ReadCatalog lists a target. It reads the header of each snapshot, but of a chain only the first
// and the last: a month has hundreds of thousands of segments.
func ReadCatalog(ctx context.Context, t target.Target) (*Catalog, error) {
	objects, err := t.List(ctx)
	if err != nil {
		return nil, err
	}
	c := &Catalog{Target: t}
	var files, first []*File
	chains := map[string][]*File{}
	for _, o := range objects {
		f := &File{Object: o, Path: t.Locate(o.Name)}
		if !f.IsSegment() && !strings.HasSuffix(o.Name, snapshotSuffix) {
			continue
		}
		files = append(files, f)
		if f.IsSegment() && f.parseName(path.Base(o.Name)) {
			chains[f.Chain] = append(chains[f.Chain], f)
		} else {
			first = append(first, f)
		}
	}
	for _, chain := range chains {
		slices.SortStableFunc(chain, func(a, b *File) int { return cmp.Compare(a.Number, b.Number) })
		first = append(first, slices.Compact([]*File{chain[0], chain[len(chain)-1]})...)
	}
	if err := c.ReadHeaders(ctx, first); err != nil {
		return nil, err
	}
	owners := map[string]*backup.Header{} // by chain
	for name, chain := range chains {
		owner, err := c.ownerOf(ctx, chain)
		if err != nil {
			return nil, err
		}
		owners[name] = owner
	}
	c.group(files, owners)
	return c, nil
}

// ownerOf returns a header that names the cluster of a chain, or nil if none can be read.
func (c *Catalog) ownerOf(ctx context.Context, chain []*File) (*backup.Header, error) {
	for _, f := range chain {
		if err := c.ReadHeaders(ctx, []*File{f}); err != nil || f.Header != nil {
			return f.Header, err
		}
	}
	return nil, nil
}

// group gives each file to the cluster of its own header, or else of its chain.
func (c *Catalog) group(files []*File, owners map[string]*backup.Header) {
	clusters := map[[3]string]*Cluster{}
	lowest := map[*Cluster]uint64{}
	for _, f := range files {
		if f.Header != nil && f.Chain == "" { // a snapshot, or a segment under another name
			f.Index = f.Header.Index
		}
	}
	slices.SortStableFunc(files, func(a, b *File) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Number, b.Number))
	})
	for _, f := range files {
		h := cmp.Or(f.Header, owners[f.Chain])
		if h == nil {
			c.Strays = append(c.Strays, f)
			continue
		}
		key := [3]string{h.ClusterID, h.Region, h.Partition}
		in := clusters[key]
		if in == nil {
			in = &Cluster{ID: h.ClusterID, Region: h.Region, Partition: h.Partition}
			clusters[key] = in
			lowest[in] = f.Index
		}
		if f.IsSegment() {
			in.Segments = append(in.Segments, f)
		} else {
			in.Snapshots = append(in.Snapshots, f)
		}
	}
	c.Clusters = slices.SortedFunc(maps.Values(clusters), func(a, b *Cluster) int {
		return cmp.Or(cmp.Compare(lowest[a], lowest[b]), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Region, b.Region))
	})
}

// Files returns the snapshots and segments of all clusters, and the strays.
func (c *Catalog) Files() []*File {
	var all []*File
	for _, in := range c.Clusters {
		all = append(append(all, in.Snapshots...), in.Segments...)
	}
	return append(all, c.Strays...)
}

// ReadHeaders sets Header or Err of the files that have neither. Its error is the target's: a file
// that could not be fetched does not count as damaged.
func (c *Catalog) ReadHeaders(ctx context.Context, files []*File) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for _, f := range files {
		if f.Header != nil || f.Err != nil {
			continue
		}
		group.Go(func() error {
			err := c.fetch(ctx, f, func(from io.Reader) (err error) {
				f.Header, err = headerOf(from, f.IsSegment())
				return err
			})
			if errors.Is(err, ErrTarget) {
				return err
			}
			f.Err = err
			return nil
		})
	}
	return group.Wait()
}

// ErrTarget marks a failure to fetch a file, which may be good.
var ErrTarget = errors.New("the backup target cannot be read")

// Read lets use read a file. If the target fails meanwhile, that is the error, whatever use makes
// of it.
func (c *Catalog) Read(ctx context.Context, f *File, use func(io.Reader) error) error {
	if body, ok := c.ahead.take(ctx, c, f); ok {
		return use(bytes.NewReader(body))
	}
	return c.fetch(ctx, f, use)
}

func (c *Catalog) fetch(ctx context.Context, f *File, use func(io.Reader) error) error {
	body, err := c.Target.Get(ctx, f.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrTarget, err)
	}
	defer func() { _ = body.Close() }()
	from := &watched{Reader: body}
	err = use(from)
	if err != nil && from.err != nil {
		return fmt.Errorf("%w: %s: %w", ErrTarget, f.Path, from.err)
	}
	return err
}

// watched remembers why a reader has failed.
type watched struct {
	io.Reader
	err error
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.err = err
	}
	return n, err
}
