package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestZstdSegments: a log with plain, gzip and zstd segments verifies and is searched as one, the zstd
// program reads its files, and retention removes them.
func TestZstdSegments(t *testing.T) {
	r := newRig(t, func(c *Config) { c.SegmentSize, c.Reserve, c.Compress = 1<<20, 1<<18, true })
	fill := func(from int) {
		for i := range 300 {
			r.append(numbered(from + i))
		}
	}
	fill(0)
	r.rotate()
	eventually(t, "a gzip segment", func() bool { return len(r.files(packedSuffix)) == 1 && len(r.segments()) == 1 })
	fill(300)
	plain := r.readAll(r.segments()[0])
	r.cfg.Compress = false
	r.close()
	r.cfg.Zstd = true
	r.open()
	eventually(t, "a zstd segment", func() bool { return len(r.files(zstdSuffix)) == 1 && len(r.segments()) == 1 })
	fill(600)
	if rep := r.verifyWith(VerifyOptions{}); !rep.OK() || rep.Records != 900 {
		t.Errorf("Verify = %+v, want 900 intact records", rep)
	}
	for _, f := range []Filter{{Key: testKeyARN, Limit: 1000}, {EventName: "DECRYPT", AnyCase: true, Limit: 1000}} {
		if page, err := Search(t.Context(), r.dir, f); err != nil || len(page.Entries) != 900 {
			t.Errorf("Search(%+v) = %d records, %v; want 900", f, len(page.Entries), err)
		}
	}
	if all, _, _, err := After(t.Context(), r.dir, Position{}, Filter{}, 1<<30); err != nil || len(all) != 900 {
		t.Errorf("After = %d records, %v; want 900", len(all), err)
	}
	searchWaitsForFrames(t, r.dir)
	if _, err := exec.LookPath("zstd"); err != nil {
		t.Log("the zstd program is not installed; .ci/tools installs it")
	} else if text, err := exec.CommandContext(t.Context(), "zstd", "-dc", r.files(zstdSuffix)[0]).Output(); err != nil || !bytes.Equal(text, plain) {
		t.Errorf("zstd -dc = %d bytes, %v; want the segment's %d", len(text), err, len(plain))
	}
	r.close()
	r.cfg.KeepSize = 1
	r.open()
	eventually(t, "retention", func() bool { return len(r.files(zstdSuffix))+len(r.files(packedSuffix)) == 0 })
	if gaps, err := Gaps(r.dir); err != nil || len(gaps) != 1 || gaps[0].Reason != GapExpired || !gaps[0].From.IsZero() {
		t.Errorf("Gaps = %v, %v; want the beginning", gaps, err)
	}
}

// searchWaitsForFrames: while the most frames are unpacked, a search waits until its deadline.
func searchWaitsForFrames(t *testing.T, dir string) {
	t.Helper()
	for range cap(frameSlots) {
		frameSlots <- struct{}{}
		defer func() { <-frameSlots }()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if page, err := Search(ctx, dir, Filter{Key: testKeyARN, Limit: 1000}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Search without room for a frame = %d records, %v; want its deadline", len(page.Entries), err)
	}
}

func TestSmallNodesWriteSmallFrames(t *testing.T) {
	for memory, want := range map[int64]int64{math.MaxInt64: 64 << 20, 1536 << 20: 64 << 20, 768 << 20: 32 << 20, 700 << 20: 16 << 20, 1: 8 << 20} {
		if got := frameSizeFor(memory); got != want {
			t.Errorf("frameSizeFor(%d) = %d, want %d", memory, got, want)
		}
	}
	text := strings.Repeat("a line of text\n", 300)
	var packed bytes.Buffer
	if err := packZstd(&packed, strings.NewReader(text), int64(len(text)), 1024, noPause); err != nil {
		t.Fatal(err)
	}
	s, err := newSegmentFile(bytes.NewReader(packed.Bytes()), noPause, "f.zst", int64(packed.Len()))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(io.NewSectionReader(s, 0, s.size)); err != nil || string(got) != text || len(s.packed) != 5 {
		t.Errorf("reading a segment = %d bytes in %d frames, %v; want its %d bytes in 5", len(got), len(s.packed), err, len(text))
	}
}

// FuzzZstdSegment: whatever a file holds, it is read as the text that was compressed, or is an error that names it.
func FuzzZstdSegment(f *testing.F) {
	text := strings.Repeat("a line of text\n", 20)
	var good bytes.Buffer
	if err := packZstd(&good, strings.NewReader(text), int64(len(text)), frameSize, noPause); err != nil {
		f.Fatal(err)
	}
	f.Add(good.Bytes())
	for i := range good.Len() {
		bad := bytes.Clone(good.Bytes())
		bad[i] ^= 0x04
		f.Add(bad)
		f.Add(bad[:i])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := newSegmentFile(bytes.NewReader(data), noPause, "f.zst", int64(len(data)))
		var got []byte
		if err == nil {
			got, err = io.ReadAll(io.NewSectionReader(s, 0, s.size))
		}
		if err != nil && (!strings.Contains(err.Error(), "f.zst") || bytes.Equal(data, good.Bytes())) ||
			err == nil && len(data) == good.Len() && len(got) == len(text) && string(got) != text {
			t.Errorf("reading %x = %q, %v", data, got, err)
		}
	})
}

// TestIndexOfEarlierReleaseIsRebuilt: until then, searches read the segment.
func TestIndexOfEarlierReleaseIsRebuilt(t *testing.T) {
	r := searchRig(t)
	r.close()
	name := filepath.Join(r.dir, indexName(filepath.Base(r.segments()[0])))
	const old = "trent audit index 1\n\x00\x00\x00\x00\x00\x00\x00\x00"
	ends(t, "writing", os.WriteFile(name, []byte(old), 0o600), nil)
	page, err := Search(t.Context(), r.dir, Filter{EventID: "event-000000"})
	equal(t, "records", fmt.Sprint(len(page.Entries), err), "1 <nil>")
	r.open()
	eventually(t, "a new index", func() bool { return bytes.HasPrefix(r.readAll(name), []byte(indexMagic)) })
}
