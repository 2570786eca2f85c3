package audit

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"weak"

	"github.com/klauspost/compress/zstd"

	"github.com/trentkms/trent/internal/base/fair"
)

// zstdSuffix is what a segment that is compressed with Zstandard has after its name. Such a file is in the
// seekable format of the zstd project: ordinary frames, then a table of their sizes in a frame that other
// programs skip.
const zstdSuffix = ".zst"

// frameSize is the text in a frame at most. It is a whole segment of the default size, because the IDs of
// a key or a session are cheap only when they come again within a frame: with 8 MiB, records take a
// fifth more.
const frameSize = 64 << 20

// frameSizeFor is the text in the frames that a process writes, given its memory limit. A compression and
// a search together hold three frames, which may take an eighth of it.
func frameSizeFor(memory int64) int64 {
	size := int64(frameSize)
	for size > frameSize/8 && 3*size > memory/8 {
		size /= 2
	}
	return size
}

// ownFrameSize is frameSizeFor this process.
func ownFrameSize() int64 { return frameSizeFor(debug.SetMemoryLimit(-1)) }

// Numbers and sizes of the seek table.
const (
	skippableMagic = 0x184d2a5e
	seekableMagic  = 0x8f92eab1
	seekEntry      = 8 // sizes of a frame and of its text
	seekFooter     = 9 // number of frames, flags, magic number
)

// denseRecord is the size of a compressed record above which the slower level is worth its time. It takes
// four times as long, and finds repeats among tens of thousands of keys.
const denseRecord = 130

// packZstd writes a compressed copy of src, in frames of step bytes. pause is called between its parts.
func packZstd(to io.Writer, src io.ReaderAt, size, step int64, pause func() error) error {
	var table []byte
	for at := int64(0); at < size; at += step {
		text := io.NewSectionReader(src, at, min(step, size-at))
		frame, records, err := encodeFrame(text, zstd.SpeedDefault, pause)
		if err == nil && len(frame) > records*denseRecord {
			frame, _, err = encodeFrame(text, zstd.SpeedBetterCompression, pause)
		}
		if err == nil {
			_, err = to.Write(frame)
		}
		if err != nil {
			return err
		}
		table = appendSize(appendSize(table, int64(len(frame))), text.Size())
	}
	end := appendSize(appendSize(nil, skippableMagic), int64(len(table)+seekFooter))
	end = append(appendSize(append(end, table...), int64(len(table)/seekEntry)), 0)
	_, err := to.Write(appendSize(end, seekableMagic))
	return err
}

func appendSize(b []byte, n int64) []byte {
	return binary.LittleEndian.AppendUint32(b, uint32(n&(1<<32-1)))
}

func sizeAt(b []byte) int64 { return int64(binary.LittleEndian.Uint32(b)) }

// encodeFrame compresses a text and counts its lines.
func encodeFrame(text *io.SectionReader, level zstd.EncoderLevel, pause func() error) (frame []byte, lines int, err error) {
	window := zstd.MinWindowSize
	for int64(window) < text.Size() {
		window *= 2
	}
	var out bytes.Buffer
	z, err := zstd.NewWriter(&out, zstd.WithEncoderLevel(level), zstd.WithWindowSize(window), zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, 0, err
	}
	buf := make([]byte, min(text.Size(), 1<<20))
	for at := int64(0); at < text.Size(); at += int64(len(buf)) {
		part := buf[:min(int64(len(buf)), text.Size()-at)]
		if n, err := text.ReadAt(part, at); n < len(part) {
			return nil, 0, err
		}
		lines += bytes.Count(part, []byte{'\n'})
		if _, err := z.Write(part); err != nil {
			return nil, 0, err
		}
		if err := pause(); err != nil {
			return nil, 0, err
		}
	}
	err = z.Close()
	return out.Bytes(), lines, err
}

// frames finds the frames of a file in its seek table.
func (s *segmentFile) frames(size int64) error {
	s.packed, s.size = []member{}, 0
	damaged := fmt.Errorf("audit: %s is not a segment that Trent compressed, or it is damaged at its end", s.name)
	var footer [seekFooter]byte
	if n, _ := s.src.ReadAt(footer[:], max(size-seekFooter, 0)); n < seekFooter || footer[4] != 0 || sizeAt(footer[5:]) != seekableMagic {
		return damaged
	}
	length := 8 + sizeAt(footer[:])*seekEntry
	if length > min(size-seekFooter, 1<<20) {
		return damaged
	}
	table, end := make([]byte, length), size-seekFooter-length
	if _, err := s.src.ReadAt(table, end); err != nil {
		return fmt.Errorf("audit: reading %s: %w", s.name, err)
	}
	if sizeAt(table) != skippableMagic || sizeAt(table[4:]) != length-8+seekFooter {
		return damaged
	}
	offset := int64(0)
	for table = table[8:]; len(table) > 0; table = table[seekEntry:] {
		n, text := sizeAt(table), sizeAt(table[4:])
		if n > 2*frameSize || text == 0 || text > frameSize {
			return damaged
		}
		s.packed = append(s.packed, member{s.size, offset, int(n)})
		offset, s.size = offset+n, s.size+text
	}
	if offset != end {
		return damaged
	}
	return nil
}

// frame is a frame with its text.
type frame struct{ raw, text []byte }

// lastFrame is the frame that was decoded last, until the collector takes it: the pages of a search
// follow each other quickly, and most are in the same one.
var lastFrame struct {
	sync.Mutex
	weak.Pointer[frame]
}

// decodeFrame returns the text of a frame, which has to be size bytes long; nil if it is damaged.
func decodeFrame(raw []byte, size int64) *frame {
	lastFrame.Lock()
	f := lastFrame.Value()
	lastFrame.Unlock()
	if f != nil && int64(len(f.text)) == size && bytes.Equal(f.raw, raw) {
		return f
	}
	z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(frameSize))
	if err != nil {
		return nil
	}
	defer z.Close()
	const slack = 64 // the decoder copies in words
	text, err := z.DecodeAll(raw, make([]byte, 0, size+slack))
	if err != nil || int64(len(text)) != size {
		return nil
	}
	f = &frame{raw, text}
	lastFrame.Lock()
	defer lastFrame.Unlock()
	lastFrame.Pointer = weak.Make(f)
	return f
}

// frameSlots bounds the frames that searches and compression hold in memory, however many there are.
// Accounts take turns in frameLine.
var frameSlots, frameLine = make(chan struct{}, 2), fair.NewLine()

// openToSearch is openSegment for readers that callers can start at will, and that end by themselves.
func openToSearch(ctx context.Context, account, dir, name string) (*segmentFile, error) {
	f, err := openSegment(dir, name)
	if err != nil || !f.isZstd() {
		return f, err
	}
	if err := frameLine.Take(ctx, account, frameSlots); err != nil {
		_ = f.Close()
		return nil, err
	}
	closeFile := f.close
	f.close = func() error {
		<-frameSlots
		return closeFile()
	}
	return f, nil
}
