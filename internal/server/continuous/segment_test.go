package continuous

import (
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

func FuzzDecodeEntries(f *testing.F) {
	f.Add(testutil.Must(cbor.Marshal([]entry{{After: 4, Index: 6, Data: []byte("x")}, {After: 6, Index: 7}}))(f))
	f.Fuzz(func(t *testing.T, body []byte) {
		entries, err := decodeEntries(body, &backup.Header{Index: 7, Segment: &backup.Segment{After: 4}})
		if err == nil && (len(entries) == 0 || entries[0].After != 4 || entries[len(entries)-1].Index != 7) {
			t.Errorf("decodeEntries(%x) = %v, want entries from 4 to 7", body, entries)
		}
	})
}
