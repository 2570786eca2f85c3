package continuous

import (
	"bytes"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/internal/testing/fieldtest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestFingerprintCoversEveryField(t *testing.T) {
	t.Parallel()
	fieldtest.Covers(t, (*entry).fingerprint)
}

func TestQueueIsBounded(t *testing.T) {
	t.Parallel()
	var q queue
	data := make([]byte, maxQueue/4)
	q.add(0, &raft.Log{Index: 1, Data: data})
	first := q.oldest()
	for i := uint64(2); i <= 5; i++ {
		q.add(i-1, &raft.Log{Index: i, Data: data})
	}
	if entries, size := q.upTo(5); size > maxQueue || leads(entries, 0, 5) || !q.oldest().Equal(first) {
		t.Errorf("an overfull queue has %d bytes since %v, want a gap and the time %v", size, q.oldest(), first)
	}
}

func TestEntriesAreDecodedInBatches(t *testing.T) {
	t.Parallel()
	var entries []entry
	for i := range uint64(300) {
		entries = append(entries, entry{After: i, Index: i + 1, Data: make([]byte, batchSize/100)})
	}
	body := testutil.Must(cbor.Marshal(entries))(t)
	h := &backup.Header{Index: 300, Segment: &backup.Segment{}}
	var sizes []int
	err := decodeEntries(bytes.NewReader(body), h, func(batch []entry) error {
		sizes = append(sizes, len(batch))
		return nil
	})
	if want := []int{96, 96, 96, 12}; err != nil || !slices.Equal(sizes, want) {
		t.Errorf("decodeEntries = %v with batches of %v, want %v", err, sizes, want)
	}
	for what, bad := range map[string][]byte{
		"a byte more":   append(bytes.Clone(body), 0),
		"a byte less":   body[:len(body)-1],
		"an entry less": testutil.Must(cbor.Marshal(entries[:299]))(t),
		"a gap":         testutil.Must(cbor.Marshal(slices.Concat(entries[:96], entries[97:])))(t),
		"no entries":    testutil.Must(cbor.Marshal([]entry(nil)))(t),
	} {
		if decodeEntries(bytes.NewReader(bad), h, func([]entry) error { return nil }) == nil {
			t.Errorf("decodeEntries(%s) = nil, want an error", what)
		}
	}
}

func FuzzDecodeEntries(f *testing.F) {
	f.Add(testutil.Must(cbor.Marshal([]entry{{After: 4, Index: 6, Data: []byte("x")}, {After: 6, Index: 7}}))(f))
	f.Fuzz(func(t *testing.T, body []byte) {
		var entries []entry
		err := decodeEntries(bytes.NewReader(body), &backup.Header{Index: 7, Segment: &backup.Segment{After: 4}}, func(batch []entry) error {
			entries = append(entries, batch...)
			return nil
		})
		if err == nil && (len(entries) == 0 || entries[0].After != 4 || entries[len(entries)-1].Index != 7) {
			t.Errorf("decodeEntries(%x) = %v, want entries from 4 to 7", body, entries)
		}
	})
}
