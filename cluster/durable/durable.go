// Package durable writes files so that after a crash they are there whole or not at all, and stay once the call has returned.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// WriteFile makes data the content of a file that only its owner may read. After an error the file holds the old content or the new one.
func WriteFile(path string, data []byte) error { return Replace(path, Bytes(data)) }

// Bytes is the content of a file that is at hand already.
func Bytes(data []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(data)
		return err
	}
}

// Replace is WriteFile for what fill writes. fill is not called if the file cannot be begun.
func Replace(path string, fill func(*os.File) error) error { return write(path, fill, os.Rename) }

// Create is Replace for a file that must not exist yet (fs.ErrExist).
func Create(path string, fill func(*os.File) error) error {
	if err := Absent(path); err != nil {
		return err
	}
	return write(path, fill, func(from, to string) error {
		if os.Link(from, to) == nil { // unlike a rename it fails if the name is taken by now
			return os.Remove(from)
		}
		if err := Absent(to); err != nil {
			return err
		}
		return os.Rename(from, to) // the file system of a USB stick has no links
	})
}

// Absent is fs.ErrExist if a name is taken.
func Absent(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return &fs.PathError{Op: "create", Path: path, Err: fs.ErrExist}
	}
	return nil
}

// Unfinished is the pattern of what a crash leaves of files whose paths match a pattern.
func Unfinished(pattern string) string { return pattern + ".tmp-*" }

func write(path string, fill func(*os.File) error, name func(from, to string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), Unfinished(filepath.Base(path))) // two processes may write the same file
	if err != nil {
		return err
	}
	if err = errors.Join(fill(f), f.Sync(), f.Close()); err == nil {
		err = name(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDir(filepath.Dir(path))
}

// Rename renames a file or a directory whose content is synced already.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}

// SyncDir makes durable which names a directory has.
func SyncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
