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

func decodeEntries(body []byte, h *backup.Header) (entries []entry, err error) {
	mode, err := cbor.DecOptions{MaxArrayElements: maxQueue / entryOverhead}.DecMode()
	if err != nil {
		return nil, err
	}
	if err := mode.Unmarshal(body, &entries); err != nil {
		return nil, err
	}
	if !leads(entries, h.Segment.After, h.Index) {
		return nil, errors.New("its entries do not match its header")
	}
	return entries, nil
}

// segmentName is CHAIN.NUMBER.LAST-INDEX.segment.
func segmentName(h *backup.Header) string {
	return fmt.Sprintf("%s.%08d.%d%s", h.Segment.Chain, h.Segment.Number, h.Index, segmentSuffix)
}

// lastIndexOf returns the last index that a segment's name claims.
func lastIndexOf(name string) (uint64, bool) {
	name = strings.TrimSuffix(name, segmentSuffix)
	index, err := strconv.ParseUint(name[strings.LastIndexByte(name, '.')+1:], 10, 64)
	return index, err == nil
}

// withFile opens a snapshot or a segment for use. Whatever use reads of it also goes to seen.
func withFile(path string, seen io.Writer, use func(*backup.File) error) error {
	from, err := os.Open(path) //nolint:gosec // the operator names the directory
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	f, err := backup.Open(io.TeeReader(from, seen))
	if err != nil {
		return err
	}
	return use(f)
}

// readHeader reads a file's header, which nothing has authenticated yet.
func readHeader(path string, segment bool) (h backup.Header, err error) {
	err = withFile(path, io.Discard, func(f *backup.File) error {
		if h = f.Header; (h.Segment != nil) != segment {
			return errors.New("its contents do not match its file name")
		}
		return nil
	})
	return h, err
}
