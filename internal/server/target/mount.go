package target

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// A system call on a network mount can block until the server returns, and no context ends it. So
// each call runs in a goroutine that its caller can leave behind.

const (
	// grace lets a call on a healthy disk finish or clean up after its context has ended.
	grace = time.Second
	// maxHanging bounds the calls that were left behind. Each holds a thread, and a node that retries
	// for a week would otherwise exceed Go's limit on threads and crash.
	maxHanging = 100
)

// hanging counts those calls in the whole process.
var hanging atomic.Int32

// attempt is await for a call that need not begin.
func attempt[T any](ctx context.Context, d Directory, call func() (T, error)) (none T, _ error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	if hanging.Load() >= maxHanging {
		return none, fmt.Errorf("%s has not answered earlier calls; check its mount, "+
			"and restart the node if the mount works again", d)
	}
	return await(ctx, d, call)
}

// await returns the result of a call, or an error soon after the context has ended.
func await[T any](ctx context.Context, d Directory, call func() (T, error)) (none T, _ error) {
	var result T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = call()
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
	}
	select {
	case <-done:
		return result, err
	case <-time.After(grace):
	}
	hanging.Add(1)
	go func() {
		<-done
		hanging.Add(-1)
	}()
	return none, fmt.Errorf("%s does not answer; check its mount: %w", d, ctx.Err())
}

// mountedFile is an open file of a Directory.
type mountedFile struct {
	ctx  context.Context
	dir  Directory
	file *os.File
	// buffer takes the place of the caller's, into which a read that was left behind must not write.
	buffer []byte
}

func (f *mountedFile) Read(p []byte) (int, error) {
	if len(f.buffer) < len(p) {
		f.buffer = make([]byte, len(p))
	}
	buffer := f.buffer[:len(p)]
	n, err := attempt(f.ctx, f.dir, func() (int, error) { return f.file.Read(buffer) })
	return copy(p, buffer[:n]), err
}

func (f *mountedFile) Close() error {
	_, err := await(f.ctx, f.dir, func() (any, error) { return nil, f.file.Close() })
	return err
}

// cancelable is a reader that ends with its context.
type cancelable struct {
	ctx context.Context
	io.Reader
}

func (c cancelable) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.Reader.Read(p)
}
