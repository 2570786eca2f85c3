package backup

import (
	"io"
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestFileKeyIsBoundToEveryFieldOfTheHeader(t *testing.T) {
	t.Parallel()
	fieldtest.Covers(t, func(h *Header) (bound string) {
		seal := func(binding, _ []byte) ([]byte, error) {
			bound = string(binding)
			return nil, nil
		}
		if err := Write(io.Discard, h, make([]byte, KeySize), seal, func(io.Writer) error { return nil }); err != nil {
			t.Fatal(err)
		}
		return bound
	})
}
