// Package target is where backups are kept: a place off the node that stores files by name.
package target

import (
	"context"
	"io"
)

// Target stores files. Names are relative and separated by slashes. Errors wrap fs.ErrNotExist for
// a missing file, and fs.ErrPermission for what the credentials do not allow. It is safe for
// concurrent use.
type Target interface {
	// Put stores a file whole or not at all, in place of one of that name.
	Put(ctx context.Context, name string, body io.ReadSeeker) error
	// Get opens a file. The caller may close it before its end.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns all files, also those in folders, in the order of their names.
	List(ctx context.Context) ([]Object, error)
	// Delete removes a file, and never its older versions. A missing file is no error.
	Delete(ctx context.Context, name string) error
	// Versioning reports whether files that are deleted or replaced are kept.
	Versioning(ctx context.Context) (bool, error)
	// Locate returns the path or URL of a file, for messages. The name "" is the target itself.
	Locate(name string) string
}

// Object is a file in a target.
type Object struct {
	Name string
	Size int64
}
