// Package continuous is continuous backup: it ships the entries that a node applies as encrypted
// segments, and replays them onto a snapshot. Only committed entries are shipped, shipping never
// holds up a write, and a replay either accounts for every entry or names the segment at fault.
//
// A segment is a file of package backup whose header has a [backup.Segment] and whose body is a CBOR
// array of entries. Its key is sealed under the domain key version that was active before its first
// entry. A replay therefore knows that version from the state it has reached, and never takes a key
// from the segment itself: anybody who has a recovery key's public half could supply one.
//
// Each node writes chains of its own. A chain's segments are numbered from 1, and each has the
// SHA-256 of the file before it. Different chains are joined by the indexes of their entries.
package continuous

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
)

const (
	segmentSuffix  = ".segment"
	snapshotSuffix = ".snapshot"
)

// entry is an entry of the Raft log that the state machine has applied.
type entry struct {
	_ struct{} `cbor:",toarray"`
	// After is the index of the state that it was applied to. Raft keeps some entries to itself, so
	// indexes alone do not show that one is missing.
	After uint64
	Index uint64
	Type  raft.LogType
	Data  []byte
}

// fingerprint is what overlapping segments must agree on.
func (e *entry) fingerprint() [sha256.Size]byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 17+len(e.Data)), e.After)
	b = append(binary.BigEndian.AppendUint64(b, e.Index), byte(e.Type))
	return sha256.Sum256(append(b, e.Data...))
}

// leads reports whether entries lead from one index to another without a gap.
func leads(entries []entry, from, to uint64) bool {
	for i := range entries {
		if entries[i].After != from || entries[i].Index <= from {
			return false
		}
		from = entries[i].Index
	}
	return from == to
}

// batchSize is how many bytes of entries are decoded at a time. A segment can be larger than the
// state.
const batchSize = 256 << 10

// decodeEntries hands the entries of a segment's body to use, in batches. They are complete only if
// it returns nil.
func decodeEntries(body io.Reader, h *backup.Header, use func([]entry) error) error {
	mismatch := errors.New("its entries do not match its header")
	decoder, count, err := openArray(body)
	if err != nil {
		return err
	}
	at := h.Segment.After
	for count > 0 {
		var batch []entry
		for size := 0; count > 0 && size < batchSize; count-- {
			var e entry
			if err := decoder.Decode(&e); err != nil {
				return err
			}
			batch = append(batch, e)
			size += len(e.Data) + entryOverhead
		}
		last := batch[len(batch)-1].Index
		if !leads(batch, at, last) || last > h.Index {
			return mismatch
		}
		if err := use(batch); err != nil {
			return err
		}
		at = last
	}
	switch err := decoder.Skip(); {
	case err != nil && !errors.Is(err, io.EOF):
		return err
	case err == nil, at != h.Index:
		return mismatch
	}
	return nil
}

// openArray reads the head of a CBOR array, and returns a decoder of its elements and their number.
func openArray(from io.Reader) (decoder *cbor.Decoder, count uint64, err error) {
	const (
		null      = 0xf6
		majorType = 0xe0
		array     = 0x80
	)
	head := make([]byte, 1)
	if _, err := io.ReadFull(from, head); err != nil {
		return nil, 0, err
	}
	if head[0] == null { // a heartbeat
		return cbor.NewDecoder(from), 0, nil
	}
	if head[0]&majorType != array {
		return nil, 0, errors.New("it has no list of entries")
	}
	head[0] &^= majorType // the length is then an unsigned integer
	decoder = cbor.NewDecoder(io.MultiReader(bytes.NewReader(head), from))
	err = decoder.Decode(&count)
	return decoder, count, err
}

// segmentName is CHAIN.NUMBER.LAST-INDEX.segment.
func segmentName(h *backup.Header) string {
	return fmt.Sprintf("%s.%08d.%d%s", h.Segment.Chain, h.Segment.Number, h.Index, segmentSuffix)
}

// parseName sets what the name of a segment claims, and reports whether the name has that form.
func (f *File) parseName(name string) bool {
	parts := strings.Split(strings.TrimSuffix(name, segmentSuffix), ".")
	chain := len(parts) - 2
	if chain < 1 {
		return false
	}
	number, numberErr := strconv.ParseUint(parts[chain], 10, 64)
	index, indexErr := strconv.ParseUint(parts[chain+1], 10, 64)
	if numberErr != nil || indexErr != nil {
		return false
	}
	f.Chain = strings.Join(parts[:chain], ".")
	f.Number, f.Index = number, index
	return f.Chain != ""
}

// headerOf reads a file's header, which nothing has authenticated yet.
func headerOf(from io.Reader, segment bool) (*backup.Header, error) {
	f, err := backup.Open(from)
	if err != nil {
		return nil, err
	}
	h := f.Header // a copy, so that the file's buffer is not kept
	if (h.Segment != nil) != segment {
		return nil, errors.New("its contents do not match its file name")
	}
	return &h, nil
}

// readHeader reads the header of a file on this machine.
func readHeader(path string, segment bool) (backup.Header, error) {
	from, err := os.Open(path) //nolint:gosec // the operator names the directory
	if err != nil {
		return backup.Header{}, err
	}
	defer func() { _ = from.Close() }()
	h, err := headerOf(from, segment)
	if err != nil {
		return backup.Header{}, err
	}
	return *h, nil
}
