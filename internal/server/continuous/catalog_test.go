package continuous_test

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func catalogOf(t testing.TB, dir string) *continuous.Catalog {
	t.Helper()
	return testutil.Must(continuous.ReadCatalog(t.Context(), target.Directory(dir)))(t)
}

// flaky counts the files that are opened, and breaks off their bodies if it is broken.
type flaky struct {
	target.Directory
	opened atomic.Int64
	broken bool
}

func (f *flaky) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	f.opened.Add(1)
	if f.broken {
		return io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF)), nil
	}
	return f.Directory.Get(ctx, name)
}

func TestCatalog(t *testing.T) {
	run(t, func(l *lab) {
		l.add("a")
		l.change(10, settle)
		all := l.segments("a")
		l.ok(os.WriteFile(all[0], []byte("damaged"), 0o600))
		from := &flaky{Directory: target.Directory(l.target)}
		c := testutil.Must(continuous.ReadCatalog(l.Context(), from))(l)
		if len(c.Clusters) != 1 || len(c.Clusters[0].Segments) != len(all) || c.Clusters[0].Segments[0].Err == nil {
			l.Fatalf("ReadCatalog has the clusters %+v, want one with %d segments, the first damaged", c.Clusters, len(all))
		}
		if got := from.opened.Load(); got != 3 {
			l.Errorf("ReadCatalog opens %d of %d segments, want both ends and the one after the damaged", got, len(all))
		}
		l.ok(os.Link(all[3], strings.TrimSuffix(all[3], ".segment")+" (1).segment"))
		if first := catalogOf(l, l.target).Clusters[0].Segments[0]; first.Path != all[0] {
			l.Errorf("the cluster begins with %s at index %d, want a copy to count by its header", first.Path, first.Index)
		}
		from.broken = true
		if _, err := continuous.ReadCatalog(l.Context(), from); !errors.Is(err, continuous.ErrTarget) {
			l.Errorf("ReadCatalog(broken connection) = %v, want ErrTarget and no file called damaged", err)
		}
	})
}
