package pipeline

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/trentkms/trent/region/fault"
)

// TestBodyMemory: large bodies share a bounded memory, and however reading ends, the body is wiped and its
// part given back.
func TestBodyMemory(t *testing.T) {
	const limit = 1 << 20
	text := func(n int) io.Reader { return strings.NewReader(strings.Repeat("x", n)) }
	for i, c := range []struct {
		body  io.Reader
		taken int64
		want  error
	}{
		{text(limit), 0, nil},
		{text(limit + 1), 0, fault.RequestEntityTooLargeException},
		{text(maxKept / 4), maxBodyMemory, nil},
		{text(maxKept + 1), maxBodyMemory, fault.ServiceUnavailable},
		{iotest.TimeoutReader(text(9)), 0, fault.RequestAbortedException},
	} {
		r := &Request{p: new(Pipeline)}
		r.p.bodyMemory.Store(c.taken)
		err := r.ReadBody(c.body, limit)
		body := *r.buf
		r.dropBody()
		r.dropBody()
		if !errors.Is(err, c.want) || r.p.bodyMemory.Load() != c.taken || bytes.Contains(body, []byte("x")) {
			t.Errorf("ReadBody(body %d) = %v and leaves %d bytes taken, want %v, %d and a wiped body",
				i, err, r.p.bodyMemory.Load(), c.want, c.taken)
		}
	}
	small := []byte("xxxx")
	if r := (&Request{buf: new(small)}); r.grow(9) != nil || string(*r.buf) != "xxxx" || small[0] != 0 {
		t.Errorf("grow leaves %q and %q in the old buffer, want xxxx and zeros", *r.buf, small)
	}
}

// counting notes the stages at which it is throttled.
type counting struct {
	Operation
	stages []Stage
}

func (c *counting) Throttle(_ context.Context, _ *Request, stage Stage) error {
	c.stages = append(c.stages, stage)
	return nil
}

// TestQuotasCountOnce: a change that is decided again is not counted again.
func TestQuotasCountOnce(t *testing.T) {
	op := new(counting)
	r := &Request{op: op}
	for _, stage := range []Stage{CallerQuotas, CallerQuotas, TargetQuotas, CallerQuotas, TargetQuotas} {
		_ = r.throttle(t.Context(), stage)
	}
	if want := []Stage{CallerQuotas, TargetQuotas}; !slices.Equal(op.stages, want) {
		t.Errorf("three attempts are throttled at %v, want %v", op.stages, want)
	}
}
