package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/trentkms/trent/cluster/durable"
)

// Directory is a target in the file system, such as a mount of another machine's disk. Put does not
// create the directory: a missing one may be a mount that has failed. Calls end with their context,
// also while the mount hangs.
type Directory string

// Put implements Target.
func (d Directory) Put(ctx context.Context, name string, body io.ReadSeeker) error {
	if err := check(ctx, name); err != nil {
		return err
	}
	_, err := attempt(ctx, d, func() (any, error) {
		return nil, durable.Replace(d.Locate(name), func(to *os.File) error {
			_, err := io.Copy(to, cancelable{ctx, body})
			return err
		})
	})
	return err
}

// Get implements Target.
func (d Directory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := check(ctx, name); err != nil {
		return nil, err
	}
	// The garbage collector closes a file that opens too late.
	f, err := attempt(ctx, d, func() (*os.File, error) { return os.Open(d.Locate(name)) })
	if err != nil {
		return nil, err
	}
	return &mountedFile{ctx: ctx, dir: d, file: f}, nil
}

// List implements Target.
func (d Directory) List(ctx context.Context) ([]Object, error) {
	return attempt(ctx, d, func() ([]Object, error) { return d.walk(ctx) })
}

func (d Directory) walk(ctx context.Context) ([]Object, error) {
	var all []Object
	err := fs.WalkDir(os.DirFS(string(d)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil && name == "lost+found" { // of a file system that is mounted here; only root may read it
			return fs.SkipDir
		}
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := os.Stat(d.Locate(name))
		if errors.Is(err, fs.ErrNotExist) { // renamed or pruned meanwhile
			return nil
		}
		if err != nil {
			return err
		}
		if info.Mode().IsRegular() {
			all = append(all, Object{Name: name, Size: info.Size()})
		}
		return ctx.Err()
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d, err)
	}
	slices.SortFunc(all, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// Delete implements Target.
func (d Directory) Delete(ctx context.Context, name string) error {
	if err := check(ctx, name); err != nil {
		return err
	}
	_, err := attempt(ctx, d, func() (any, error) { return nil, os.Remove(d.Locate(name)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Versioning implements Target. Snapshots of the file system are out of Trent's sight.
func (Directory) Versioning(context.Context) (bool, error) { return false, nil }

// Locate implements Target.
func (d Directory) Locate(name string) string {
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// check refuses a name that leads out of the directory.
func check(ctx context.Context, name string) error {
	if !filepath.IsLocal(filepath.FromSlash(name)) {
		return fmt.Errorf("%q is no name of a file in a backup target", name)
	}
	return ctx.Err()
}
