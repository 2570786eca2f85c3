package audit

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"strings"
)

// indexSuffix is the ending of index files. They are made of closed segments, and are never the truth: what they name
// is read and compared, and where one is missing or damaged the segment is read as a whole.
const indexSuffix = ".index"

func indexName(segment string) string {
	return strings.TrimSuffix(segment, segmentSuffix) + indexSuffix
}

var errBadIndex = errors.New("audit: the index is damaged")

// index is an index file, opened for questions.
type index struct {
	f                  *os.File
	size               int64   // of the segment
	starts             []int64 // of its blocks
	terms, uses, names indexTable
}

// indexTable tells where the buckets of a table are.
type indexTable struct {
	bits uint64
	at   []int64 // of each bucket, and the end of the last
	sums []uint32
}

// openIndex opens the index of a segment and checks its head.
func openIndex(path string) (*index, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	x := &index{f: f}
	if err := x.readHead(); err != nil {
		f.Close()
		return nil, err
	}
	return x, nil
}

func (x *index) close() { x.f.Close() }

func (x *index) readHead() error {
	buf := make([]byte, 8<<10)
	n, err := x.f.ReadAt(buf, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if buf = buf[:n]; n < indexPrefix || string(buf[:len(indexMagic)]) != indexMagic {
		return errBadIndex
	}
	size := int(binary.BigEndian.Uint32(buf[len(indexMagic):]))
	sum := binary.BigEndian.Uint32(buf[len(indexMagic)+4:])
	if size > 64<<20 {
		return errBadIndex
	}
	head := buf[indexPrefix:]
	if size > len(head) {
		head = make([]byte, size)
		if _, err := x.f.ReadAt(head, int64(indexPrefix)); err != nil {
			return errBadIndex
		}
	}
	if head = head[:size]; crc32.Checksum(head, castagnoli) != sum {
		return errBadIndex
	}
	n2 := numbers{b: head}
	x.size = int64(n2.next())
	x.starts = make([]int64, min(n2.next(), uint64(size)+1))
	for i := 1; i < len(x.starts); i++ {
		x.starts[i] = x.starts[i-1] + int64(n2.next())
	}
	at := x.terms.read(&n2, int64(indexPrefix+size))
	x.names.read(&n2, x.uses.read(&n2, at))
	if n2.bad {
		return errBadIndex
	}
	return nil
}

// read reads where the buckets of a table are that begins at an offset. It returns the offset behind the table.
func (t *indexTable) read(n *numbers, at int64) int64 {
	if t.bits = n.next(); t.bits > 20 {
		n.bad = true
		return at
	}
	t.at = append(t.at, at)
	for range 1 << t.bits {
		at += int64(n.next())
		t.at = append(t.at, at)
		t.sums = append(t.sums, n.word())
	}
	return at
}

// bucket reads the bucket of a fingerprint.
func (x *index) bucket(t *indexTable, hash uint32) ([]byte, error) {
	return x.numbered(t, int(uint64(hash)>>(32-t.bits)))
}

func (x *index) numbered(t *indexTable, i int) ([]byte, error) {
	b := make([]byte, t.at[i+1]-t.at[i])
	if _, err := x.f.ReadAt(b, t.at[i]); err != nil && len(b) > 0 {
		return nil, errBadIndex
	}
	if crc32.Checksum(b, castagnoli) != t.sums[i] {
		return nil, errBadIndex
	}
	return b, nil
}

// check reads the whole index.
func (x *index) check() error {
	for _, t := range []*indexTable{&x.terms, &x.uses, &x.names} {
		for i := range t.sums {
			if _, err := x.numbered(t, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// blocks returns the blocks, in order, that can hold records with all the terms.
func (x *index) blocks(terms []term) ([]uint32, error) {
	var all []uint32
	for i, t := range terms {
		found, err := x.blocksOf(t)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			all = found
			continue
		}
		all = slices.DeleteFunc(all, func(b uint32) bool {
			_, ok := slices.BinarySearch(found, b)
			return !ok
		})
	}
	return all, nil
}

func (x *index) blocksOf(t term) (found []uint32, err error) {
	hash := t.hash()
	b, err := x.bucket(&x.terms, hash)
	if err != nil {
		return nil, err
	}
	n := numbers{b: b}
	for h := uint64(0); len(n.b) > 0 && !n.bad; {
		var first, more uint64
		if h += n.next(); len(x.starts) > 1 {
			first = n.next()
		}
		if first&1 == 1 {
			more = n.next()
		}
		if h != uint64(hash) {
			continue
		}
		for i := first >> 1; i <= first>>1+more && i < uint64(len(x.starts)); i++ {
			found = append(found, uint32(i))
		}
	}
	if n.bad {
		return nil, errBadIndex
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// end returns where a block ends.
func (x *index) end(block uint32) int64 {
	if int(block)+1 < len(x.starts) {
		return x.starts[block+1]
	}
	return x.size
}

// numbers reads the numbers and texts of an index.
type numbers struct {
	b   []byte
	bad bool
}

func (n *numbers) next() uint64 {
	v, size := binary.Uvarint(n.b)
	if size <= 0 {
		n.bad, n.b = true, nil
		return 0
	}
	n.b = n.b[size:]
	return v
}

func (n *numbers) word() uint32 {
	if len(n.b) < 4 {
		n.bad, n.b = true, nil
		return 0
	}
	v := binary.BigEndian.Uint32(n.b)
	n.b = n.b[4:]
	return v
}

func (n *numbers) text() string {
	size := n.next()
	if size > uint64(len(n.b)) {
		n.bad, n.b = true, nil
		return ""
	}
	s := string(n.b[:size])
	n.b = n.b[size:]
	return s
}
