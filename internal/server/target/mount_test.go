package target_test

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// stuck blocks an upload, as a mount does whose server is gone, until the channel is closed.
type stuck struct {
	io.ReadSeeker
	until chan struct{}
}

func (s stuck) Read(p []byte) (int, error) {
	<-s.until
	return s.ReadSeeker.Read(p)
}

// TestHangingUploads is not parallel, since it uses up the hanging calls of the process.
func TestHangingUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to, back := target.Directory(t.TempDir()), make(chan struct{})
		for range target.MaxHanging {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err := to.Put(ctx, "late", stuck{strings.NewReader("late"), back})
			cancel()
			wantError(t, "Put that hangs", err, "does not answer", nil)
		}
		_, err := to.List(t.Context())
		wantError(t, "List after many calls that hang", err, "has not answered earlier calls", nil)
		close(back)
		synctest.Wait()
		if left, err := to.List(t.Context()); len(left) != 0 || err != nil {
			t.Errorf("List once the mount is back = %v, %v; want nothing of the failed uploads", left, err)
		}
	})
}

// TestHangingDownload uses a named pipe. To open it blocks without a writer, to read it with one.
func TestHangingDownload(t *testing.T) {
	testutil.NotQuick(t)
	t.Parallel()
	from := target.Directory(t.TempDir())
	if err := syscall.Mkfifo(from.Locate("pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, call := range []string{"Get", "Read"} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		_, err := get(ctx, from, "pipe")
		cancel()
		wantError(t, call+" that hangs", err, context.DeadlineExceeded.Error(), nil)
		writer := testutil.Must(os.OpenFile(from.Locate("pipe"), os.O_RDWR, 0))(t)
		t.Cleanup(func() { _ = writer.Close() })
	}
}
