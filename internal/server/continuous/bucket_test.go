package continuous_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/trentkms/trent/internal/server/target"
)

// condition is how a bucket treats requests.
type condition string

const (
	works       condition = ""
	full        condition = "is full"
	readOnly    condition = "is read-only"
	writeOnly   condition = "is write-only"
	unreachable condition = "is unreachable"
	drops       condition = "drops uploads"
	truncates   condition = "truncates uploads"
	forgets     condition = "lists nothing"
)

// bucket is a target in memory.
type bucket struct {
	mu        sync.Mutex
	files     map[string][]byte
	condition condition
	puts      int
}

func newBucket() *bucket { return &bucket{files: map[string][]byte{}} }

func (b *bucket) set(c condition) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.condition = c
}

func (b *bucket) clone() *bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	return &bucket{files: maps.Clone(b.files)}
}

func (b *bucket) names() []string { return slices.Sorted(maps.Keys(b.clone().files)) }

func (b *bucket) file(name string) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.files[name]
}

// store changes a file behind Trent's back. nil removes it.
func (b *bucket) store(name string, content []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files[name] = content
	if content == nil {
		delete(b.files, name)
	}
}

func (b *bucket) Put(_ context.Context, name string, body io.ReadSeeker) error {
	content, err := io.ReadAll(body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.puts++
	switch b.condition {
	case full, unreachable:
		return errors.New("the bucket " + string(b.condition))
	case readOnly:
		return fs.ErrPermission
	case truncates:
		b.files[name] = content[:len(content)-40]
	case drops:
	default:
		b.files[name] = content
	}
	return err
}

func (b *bucket) readable() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch b.condition {
	case unreachable:
		return errors.New("the bucket is unreachable")
	case writeOnly:
		return fs.ErrPermission
	}
	return nil
}

func (b *bucket) Get(_ context.Context, name string) (io.ReadCloser, error) {
	if err := b.readable(); err != nil {
		return nil, err
	}
	content := b.file(name)
	if content == nil {
		return nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (b *bucket) List(context.Context) (all []target.Object, err error) {
	if err := b.readable(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.condition == forgets {
		clear(b.files)
	}
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		all = append(all, target.Object{Name: name, Size: int64(len(b.files[name]))})
	}
	return all, nil
}

func (b *bucket) Delete(_ context.Context, name string) error {
	b.store(name, nil)
	return nil
}

func (*bucket) Versioning(context.Context) (bool, error) { return false, nil }

func (*bucket) Locate(name string) string { return "s3://bucket/" + name }
