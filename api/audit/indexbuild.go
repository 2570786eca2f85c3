package audit

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"
)

// blockSize is what a block of a segment holds at least, in bytes: lines that the index tells apart only together. A
// smaller one makes the index larger, a larger one a search read more.
const blockSize = 64 << 10

// indexer makes the index of one segment.
type indexer struct {
	blockSize int64
	starts    []int64 // where each block begins
	end       int64
	terms     [termKinds]map[string]*posting
	ids       []entry // eventIDs, one per record
	uses      map[useKey]*useCount
	r         traitReader
	noted     uint32 // the block for which the terms in r were added last

	// recent has the term that was found last at each place of traits.each: most records share theirs with the one before.
	recent [16]struct {
		term
		*posting
	}
	// latest is the use that was counted last, with the ARN of its caller and the account of its record.
	latest struct {
		useKey
		caller, owner string
		*useCount
	}
}

// entry is one run of blocks in which a term occurs.
type entry struct {
	hash        uint32
	first, more uint32 // the first block, and how many follow it without a gap
}

// order sorts entries by hash, then by their first block.
func (e entry) order() uint64 { return uint64(e.hash)<<32 | uint64(e.first) }

// posting are the runs of one term, in the order of the segment.
type posting struct{ runs []entry }

func newIndexer() *indexer {
	x := &indexer{blockSize: blockSize, uses: make(map[useKey]*useCount)}
	for i := range x.terms {
		x.terms[i] = make(map[string]*posting)
	}
	return x
}

// line takes the next line of the segment. Lines that are no records only take their place.
func (x *indexer) line(l oneLine) {
	if n := len(x.starts); n == 0 || l.offset-x.starts[n-1] >= x.blockSize {
		x.starts = append(x.starts, l.offset)
	}
	x.end = l.end
	if l.long {
		return
	}
	t, ok := parseLine(l.text)
	if !ok || !x.r.read(l.text) {
		return
	}
	block := uint32(len(x.starts) - 1)
	if len(x.r.eventID) > 0 {
		x.ids = append(x.ids, entry{hash: hashOf(termEventID, x.r.eventID), first: block})
	}
	if !x.r.repeated || block != x.noted {
		x.addTerms(block)
	}
	x.use(eventTimeOf(l.text[:t.record]), t.index > 0)
}

// addTerms notes that a block has the terms of the record in x.r.
func (x *indexer) addTerms(block uint32) {
	x.noted = block
	place := 0
	x.r.each(func(kind termKind, value []byte) {
		last := &x.recent[place%len(x.recent)]
		place++
		if len(value) == 0 {
			return
		}
		if last.kind != kind || last.value != string(value) {
			last.kind, last.value = kind, string(value)
			if last.posting = x.terms[kind][last.value]; last.posting == nil {
				last.posting = new(posting)
				x.terms[kind][last.value] = last.posting
			}
		}
		last.add(block)
	})
}

func (p *posting) add(block uint32) {
	if n := len(p.runs); n > 0 {
		last := &p.runs[n-1]
		if end := last.first + last.more; end == block {
			return
		} else if end+1 == block {
			last.more++
			return
		}
	}
	p.runs = append(p.runs, entry{first: block})
}

// Index files (all numbers are unsigned varints unless their width is given):
//
//	indexMagic | 4 bytes: size of the head | 4 bytes: CRC-32C of the head | head | buckets of terms | of uses | of names
//	head: size of the segment, number of blocks, size of each block but the last, then for each of the three tables:
//	  bits of the bucket's number, and for each bucket its size and 4 bytes of CRC-32C
//	a bucket of terms: for each run its fingerprint less the one before, then, unless there is only one block:
//	  first block << 1 | long, if long: how many blocks follow without a gap
//
// A term's bucket are the highest bits of its fingerprint. So a question reads the head and one bucket.
// An index of another version counts as damaged.
const (
	indexMagic  = "trent audit index 2\n"
	indexPrefix = len(indexMagic) + 8
	bucketSize  = 4 << 10 // aimed at
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encode returns the index file.
func (x *indexer) encode() []byte {
	entries := x.ids
	for kind, terms := range x.terms {
		for value, p := range terms {
			h := term{termKind(kind), value}.hash()
			for _, run := range p.runs {
				run.hash = h
				entries = append(entries, run)
			}
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.order(), b.order()) })
	head := binary.AppendUvarint(nil, uint64(x.end))
	head = binary.AppendUvarint(head, uint64(len(x.starts)))
	for i := 1; i < len(x.starts); i++ {
		head = binary.AppendUvarint(head, uint64(x.starts[i]-x.starts[i-1]))
	}
	var terms, uses, names buckets
	terms.begin(len(entries) * 4)
	before := uint32(0)
	for _, e := range entries {
		b := terms.at(e.hash)
		if len(*b) == 0 {
			before = 0
		}
		*b, before = binary.AppendUvarint(*b, uint64(e.hash-before)), e.hash
		if len(x.starts) == 1 {
			continue
		}
		if e.more == 0 {
			*b = binary.AppendUvarint(*b, uint64(e.first)<<1)
			continue
		}
		*b = binary.AppendUvarint(*b, uint64(e.first)<<1|1)
		*b = binary.AppendUvarint(*b, uint64(e.more))
	}
	x.encodeUses(&uses, &names)
	head = names.head(uses.head(terms.head(head)))
	out := append(make([]byte, 0, indexPrefix+len(head)+terms.size()+uses.size()+names.size()), indexMagic...)
	out = binary.BigEndian.AppendUint32(out, uint32(len(head)))
	out = binary.BigEndian.AppendUint32(out, crc32.Checksum(head, castagnoli))
	out = append(out, head...)
	for _, b := range slices.Concat(terms.list, uses.list, names.list) {
		out = append(out, b...)
	}
	return out
}

// buckets are a table under construction.
type buckets struct {
	bits int
	list [][]byte
}

// begin makes buckets for about size bytes in all.
func (t *buckets) begin(size int) {
	for t.bits = 0; size>>t.bits > bucketSize && t.bits < 20; t.bits++ {
	}
	t.list = make([][]byte, 1<<t.bits)
}

func (t *buckets) at(hash uint32) *[]byte { return &t.list[uint64(hash)>>(32-t.bits)] }

func (t *buckets) head(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(t.bits))
	for _, bucket := range t.list {
		b = binary.AppendUvarint(b, uint64(len(bucket)))
		b = binary.BigEndian.AppendUint32(b, crc32.Checksum(bucket, castagnoli))
	}
	return b
}

func (t *buckets) size() (n int) {
	for _, b := range t.list {
		n += len(b)
	}
	return n
}

// read takes all lines of a segment. pause is called after every MiB.
func (x *indexer) read(src io.ReaderAt, size int64, pause func() error) error {
	r := newLineReader(io.NewSectionReader(src, 0, size), 0)
	paused := int64(0)
	for {
		line, err := r.read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if bytes.IndexByte(line.text, 0) >= 0 {
			line.long = true // a hole; no record can be read there
		}
		x.line(line)
		if line.end-paused >= 1<<20 {
			paused = line.end
			if err := pause(); err != nil {
				return err
			}
		}
	}
}
