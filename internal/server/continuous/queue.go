package continuous

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxQueue bounds the queue, and so a segment, in bytes. entryOverhead is added for each entry.
	maxQueue      = 64 << 20
	entryOverhead = 128
)

// queue holds applied entries until they are in the spool. They are not read back from the Raft log,
// where a node that was sent a snapshot may keep entries that were never committed.
type queue struct {
	mu      sync.Mutex
	done    uint64 // entries up to this index are not needed; a restart applies some of them again
	entries []entry
	times   []time.Time // when each was written to the leader's log
	size    int
	lost    time.Time // of the oldest entry that did not fit
}

func (q *queue) add(after uint64, l *raft.Log) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if l.Index <= q.done {
		return
	}
	size := len(l.Data) + entryOverhead
	if q.size+size > maxQueue { // the next cut finds the gap
		q.lost = q.oldestLocked()
		q.entries, q.times, q.size = nil, nil, 0
	}
	q.entries = append(q.entries, entry{After: after, Index: l.Index, Type: l.Type, Data: bytes.Clone(l.Data)})
	q.times = append(q.times, earliest(l.AppendedAt, time.Now()))
	q.size += size
}

// upTo returns the entries up to an index, and their size.
func (q *queue) upTo(index uint64) (entries []entry, size int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := q.count(index)
	return q.entries[:n:n], size
}

func (q *queue) count(index uint64) (n, size int) {
	for ; n < len(q.entries) && q.entries[n].Index <= index; n++ {
		size += len(q.entries[n].Data) + entryOverhead
	}
	return n, size
}

// drop forgets the entries up to an index.
func (q *queue) drop(index uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := q.count(index)
	q.entries, q.times = slices.Clone(q.entries[n:]), slices.Clone(q.times[n:])
	q.done, q.size, q.lost = index, q.size-size, time.Time{}
}

// oldest returns the time of the oldest entry that is not in the spool, zero if there is none.
func (q *queue) oldest() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.oldestLocked()
}

func (q *queue) oldestLocked() time.Time {
	if len(q.times) == 0 {
		return q.lost
	}
	return earliest(q.lost, q.times[0])
}

// notAfter moves later times back to now.
func (q *queue) notAfter(now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lost = notAfter(q.lost, now)
	for i := range q.times {
		q.times[i] = notAfter(q.times[i], now)
	}
}

func notAfter(t, limit time.Time) time.Time {
	if t.After(limit) {
		return limit
	}
	return t
}

// earliest returns the earliest of the times that are not zero.
func earliest(times ...time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}
