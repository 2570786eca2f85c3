package audit

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"
)

// packedSuffix is what a compressed segment has after its name. Such a file is in the blocked gzip format of the SAM/BAM
// specification (BGZF): every gzip tool reads it, and each of its members can be read without those before.
const packedSuffix = ".gz"

// forms are what a segment's file can have after the segment's name, in the order in which they are looked for.
var forms = []string{"", packedSuffix, zstdSuffix}

// inAnyForm calls try with the names that a segment's file can have, until one exists. It returns that name.
func inAnyForm[T any](name string, try func(string) (T, error)) (v T, found string, err error) {
	for _, suffix := range forms {
		if v, err = try(name + suffix); !errors.Is(err, fs.ErrNotExist) {
			return v, name + suffix, err
		}
	}
	return v, name, err
}

// segmentFile is a segment opened for reading, compressed or not. It must not be used concurrently.
type segmentFile struct {
	src    io.ReaderAt
	close  func() error
	name   string
	packed []member // nil for a plain file
	size   int64    // of the segment; of a plain file when it was opened

	text []byte // of the member that was read last
	at   int    // its number
	held *frame // keeps a frame's text from the collector, for other readers too
}

// member is a part of a compressed segment.
type member struct {
	from   int64 // in the segment
	offset int64 // in the file
	size   int   // in the file
}

// openSegment opens a segment by its name, whether it is compressed or not.
func openSegment(dir, name string) (*segmentFile, error) {
	f, name, err := inAnyForm(name, func(name string) (*os.File, error) { return os.Open(filepath.Join(dir, name)) })
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return newSegmentFile(f, f.Close, name, info.Size())
}

// newSegmentFile takes over an open file.
func newSegmentFile(src io.ReaderAt, closer func() error, name string, size int64) (*segmentFile, error) {
	s := &segmentFile{src: src, close: closer, name: name, size: size, at: -1}
	var err error
	if s.isZstd() {
		err = s.frames(size)
	} else if strings.HasSuffix(name, packedSuffix) {
		err = s.members(size)
	}
	if err != nil {
		return nil, errors.Join(err, closer())
	}
	return s, nil
}

func (s *segmentFile) isZstd() bool { return strings.HasSuffix(s.name, zstdSuffix) }

// Close closes the file.
func (s *segmentFile) Close() error { return s.close() }

const (
	packHeader = 18
	packInput  = 0xff00 // bytes in a member at most, so that an incompressible one still fits
)

// packEnd is the empty member at the end of every file.
var packEnd = []byte("\x1f\x8b\x08\x04\x00\x00\x00\x00\x00\xff\x06\x00BC\x02\x00\x1b\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00")

// members finds the members of a compressed segment from their sizes.
func (s *segmentFile) members(size int64) error {
	s.packed, s.size = []member{}, 0
	var h [packHeader]byte
	var tail [4]byte
	for offset := int64(0); offset < size; {
		if _, err := s.src.ReadAt(h[:], offset); err != nil {
			return fmt.Errorf("audit: reading %s at byte %d: %w", s.name, offset, err)
		}
		if string(h[:4]) != "\x1f\x8b\x08\x04" || string(h[12:14]) != "BC" {
			return fmt.Errorf("audit: %s is not a segment that Trent compressed, or it is damaged at byte %d", s.name, offset)
		}
		n := int(binary.LittleEndian.Uint16(h[16:])) + 1
		if _, err := s.src.ReadAt(tail[:], offset+int64(n)-4); err != nil {
			return fmt.Errorf("audit: %s ends early: %w", s.name, err)
		}
		text := binary.LittleEndian.Uint32(tail[:])
		if n < len(packEnd) || text > 1<<16 { // the format's smallest member, and its largest text
			return fmt.Errorf("audit: %s is damaged at byte %d", s.name, offset)
		}
		if text > 0 {
			s.packed = append(s.packed, member{s.size, offset, n})
			s.size += int64(text)
		}
		offset += int64(n)
	}
	return nil
}

// ReadAt reads at an offset of the segment as it was before compression.
func (s *segmentFile) ReadAt(p []byte, offset int64) (n int, err error) {
	if s.packed == nil {
		return s.src.ReadAt(p, offset)
	}
	for n < len(p) {
		if offset >= s.size {
			return n, io.EOF
		}
		i := sort.Search(len(s.packed), func(i int) bool { return s.packed[i].from > offset }) - 1
		if err := s.unpack(i); err != nil {
			return n, err
		}
		c := copy(p[n:], s.text[offset-s.packed[i].from:])
		n, offset = n+c, offset+int64(c)
	}
	return n, nil
}

func (s *segmentFile) unpack(i int) error {
	if s.at == i {
		return nil
	}
	m := s.packed[i]
	raw := make([]byte, m.size)
	if _, err := s.src.ReadAt(raw, m.offset); err != nil {
		return err
	}
	want := s.size - m.from
	if i+1 < len(s.packed) {
		want = s.packed[i+1].from - m.from
	}
	if s.isZstd() {
		if s.held = decodeFrame(raw, want); s.held == nil {
			return fmt.Errorf("audit: %s is damaged at byte %d", s.name, m.offset)
		}
		s.text, s.at = s.held.text, i
		return nil
	}
	text := make([]byte, want)
	_, err := io.ReadFull(flate.NewReader(bytes.NewReader(raw[packHeader:])), text)
	if err != nil || crc32.ChecksumIEEE(text) != binary.LittleEndian.Uint32(raw[m.size-8:]) {
		return fmt.Errorf("audit: %s is damaged at byte %d", s.name, m.offset)
	}
	s.text, s.at = text, i
	return nil
}

// pack writes a compressed copy of src. pause is called between its parts.
func pack(to io.Writer, src io.Reader, pause func() error) error {
	in := make([]byte, packInput)
	var out bytes.Buffer
	z, err := flate.NewWriter(&out, flate.DefaultCompression)
	if err != nil {
		return err
	}
	for {
		n, err := io.ReadFull(src, in)
		if n == 0 && errors.Is(err, io.EOF) {
			_, err := to.Write(packEnd)
			return err
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		out.Reset()
		out.Write(packEnd[:packHeader])
		z.Reset(&out)
		if _, err := z.Write(in[:n]); err != nil {
			return err
		}
		if err := z.Close(); err != nil {
			return err
		}
		b := binary.LittleEndian.AppendUint32(out.Bytes(), crc32.ChecksumIEEE(in[:n]))
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
		binary.LittleEndian.PutUint16(b[16:], uint16(len(b)-1))
		if _, err := to.Write(b); err != nil {
			return err
		}
		if err := pause(); err != nil {
			return err
		}
	}
}
