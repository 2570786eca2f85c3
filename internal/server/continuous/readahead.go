package continuous

import (
	"context"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"
)

// The most that is fetched before it is needed.
const (
	aheadFiles = 256
	aheadBytes = 8 << 20
)

// readAhead fetches the segments of a replay in batches: a generation has thousands of small ones,
// and each costs a round trip.
type readAhead struct {
	next    []*File // in the order in which they will be read
	fetched map[*File][]byte
}

// take returns a file's contents if it was fetched ahead, or begins the next batch. A file that is
// too large or has failed is left to the caller, who then gets the target's own error.
func (a *readAhead) take(ctx context.Context, c *Catalog, f *File) (body []byte, ok bool) {
	if a.fetched[f] == nil {
		if i := slices.Index(a.next, f); i >= 0 { // a replay may have passed over some
			a.next = a.next[i:]
			a.fetchBatch(ctx, c)
		}
	}
	body, ok = a.fetched[f]
	if ok {
		delete(a.fetched, f)
	}
	return body, ok
}

func (a *readAhead) fetchBatch(ctx context.Context, c *Catalog) {
	n, size := 0, int64(0)
	for n < min(len(a.next), aheadFiles) && size+a.next[n].Size <= aheadBytes {
		size += a.next[n].Size
		n++
	}
	batch, bodies := a.next[:n], make([][]byte, n)
	a.next = a.next[max(n, 1):]
	group, ctx := errgroup.WithContext(ctx) // else a target that is down costs a timeout a file
	group.SetLimit(parallelReads)
	for i, f := range batch {
		group.Go(func() error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return c.fetch(ctx, f, func(from io.Reader) error {
				body, err := io.ReadAll(io.LimitReader(from, f.Size+1))
				if err == nil && int64(len(body)) == f.Size {
					bodies[i] = body
				}
				return err
			})
		})
	}
	_ = group.Wait() // see take
	a.fetched = make(map[*File][]byte, n)
	for i, f := range batch {
		if bodies[i] != nil {
			a.fetched[f] = bodies[i]
		}
	}
}
