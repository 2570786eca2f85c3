package cluster

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// nthStorage is Storage of which one call fails, counted from 1.
type nthStorage struct {
	Storage
	at    int64
	calls atomic.Int64
}

var errNth = errors.New("input/output error")

func (s *nthStorage) next() error {
	if s.calls.Add(1) == s.at {
		return errNth
	}
	return nil
}

func (s *nthStorage) FirstIndex() (uint64, error) {
	if err := s.next(); err != nil {
		return 0, err
	}
	return s.Storage.FirstIndex()
}

func (s *nthStorage) LastIndex() (uint64, error) {
	if err := s.next(); err != nil {
		return 0, err
	}
	return s.Storage.LastIndex()
}

func (s *nthStorage) GetLog(i uint64, l *raft.Log) error {
	if err := s.next(); err != nil {
		return err
	}
	return s.Storage.GetLog(i, l)
}

func (s *nthStorage) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *nthStorage) StoreLogs(l []*raft.Log) error {
	if err := s.next(); err != nil {
		return err
	}
	return s.Storage.StoreLogs(l)
}

func (s *nthStorage) DeleteRange(from, to uint64) error {
	if err := s.next(); err != nil {
		return err
	}
	return s.Storage.DeleteRange(from, to)
}

func (s *nthStorage) Set(k, v []byte) error {
	if err := s.next(); err != nil {
		return err
	}
	return s.Storage.Set(k, v)
}

func (s *nthStorage) Get(k []byte) ([]byte, error) {
	if err := s.next(); err != nil {
		return nil, err
	}
	return s.Storage.Get(k)
}

func (s *nthStorage) SetUint64(k []byte, v uint64) error {
	if err := s.next(); err != nil {
		return err
	}
	return s.Storage.SetUint64(k, v)
}

func (s *nthStorage) GetUint64(k []byte) (uint64, error) {
	if err := s.next(); err != nil {
		return 0, err
	}
	return s.Storage.GetUint64(k)
}

// eachFails runs something with the first call of its storage failing, then with the second, until there are no more. It must return that
// failure each time.
func eachFails(t *testing.T, what string, run func(s *nthStorage) error) {
	t.Helper()
	for n := int64(1); ; n++ {
		s := &nthStorage{Storage: &inmemStorage{raft.NewInmemStore()}, at: n}
		err := run(s)
		if s.calls.Load() < n {
			if err != nil || n == 1 {
				t.Errorf("%s: %d calls, %v", what, n-1, err)
			}
			return
		}
		if !errors.Is(err, errNth) {
			t.Errorf("%s: call %d of the storage fails, and it returns %v", what, n, err)
		}
	}
}

// TestFailuresOfStorageAreReturned: whatever reads or writes the log's file passes on that it could not.
func TestFailuresOfStorageAreReturned(t *testing.T) {
	id := Identity{"n", "c"}
	eachFails(t, "the first log", func(s *nthStorage) error { return seed(s, id, &Config{Bootstrap: true}) })
	eachFails(t, "the identity", func(s *nthStorage) error {
		if err := seed(s.Storage, id, &Config{}); err != nil {
			return err
		}
		got, err := storedIdentity(s)
		if err == nil && got != id {
			t.Errorf("%+v", got)
		}
		return err
	})
	eachFails(t, "the past", func(s *nthStorage) error { _, err := readPast(s, 0); return err })
	eachFails(t, "the guard", func(s *nthStorage) error { _, err := newGuard(s, newLifeline(nil), new(pace)); return err })

	// logged prepares a store as of a file with some entries, which has had checksums or not.
	logged := func(s *nthStorage, sealed bool) *logStore {
		t.Helper()
		plain := s.Storage
		err := errors.Join(plain.SetUint64([]byte(keyCurrentTerm), 5), plain.StoreLogs(someEntries(1, 9)))
		l := &logStore{Storage: plain}
		if sealed {
			err = errors.Join(err, l.prepare(true), l.StoreLogs(someEntries(10, 12)))
		}
		if err != nil {
			t.Fatal(err)
		}
		l.Storage = s
		return l
	}
	// agrees checks that the store knows what is written.
	agrees := func(l *logStore, s *nthStorage, err error) error {
		t.Helper()
		l.Storage = s.Storage
		for key, have := range map[string]uint64{keySealed: l.sealed.Load(), keyBlank: map[bool]uint64{true: 1}[l.blank]} {
			if written, unread := l.GetUint64([]byte(key)); unread == nil && written != have && have != 0 {
				t.Errorf("after %v %s is %d, and the store takes it for %d", err, key, written, have)
			}
		}
		return err
	}
	eachFails(t, "a file from before there were checksums", func(s *nthStorage) error {
		l := logged(s, false)
		return agrees(l, s, l.prepare(true))
	})
	eachFails(t, "a file with checksums", func(s *nthStorage) error {
		l := logged(s, true)
		return agrees(l, s, l.prepare(true))
	})
	eachFails(t, "the end of a log, all of it, and another one", func(s *nthStorage) error {
		l := logged(s, true)
		err := l.DeleteRange(8, 12)
		if err == nil {
			err = l.StoreLogs(someEntries(8, 9)) // from here on with checksums
		}
		if err == nil {
			err = l.DeleteRange(1, 9)
		}
		if err == nil && !l.blank {
			t.Error("an empty log is not expected")
		}
		if err == nil {
			err = l.StoreLogs(someEntries(1, 2))
		}
		if err == nil && (l.blank || l.sealed.Load() != 1) {
			t.Errorf("an empty log is expected: %v, checksums from %d", l.blank, l.sealed.Load())
		}
		return agrees(l, s, err)
	})
	eachFails(t, "reading everything", func(s *nthStorage) error {
		l := logged(s, true)
		if err := l.check([]stretch{{1, 4}, {7, 12}}); errors.Is(err, ErrDamaged) {
			return errNth
		}
		if l.gap != 6 {
			t.Errorf("the gap ends at %d", l.gap)
		}
		return nil
	})
}

// TestNodeEndsWithItsStorage: whichever call of its storage fails, from the start on, a node ends with that failure, and has
// acknowledged nothing that is not stored.
func TestNodeEndsWithItsStorage(t *testing.T) {
	for n := int64(1); ; n++ {
		var s *nthStorage
		inBubble(t, func(t *testing.T) {
			disk, snaps := &inmemStorage{raft.NewInmemStore()}, newSimSnaps()
			if err := bootstrapStorage(disk, groupOf("n")); err != nil {
				t.Fatal(err)
			}
			open := func(s Storage, fatal func(error)) (*Node, error) {
				cfg := Config{FSM: newFSM(t), Fatal: fatal, MinFree: -1, Ballast: -1}
				cfg.storage = func(*Config) (Storage, raft.SnapshotStore, Identity, error) { return s, snaps, Identity{"n", "c"}, nil }
				return Open(cfg)
			}
			s = &nthStorage{Storage: disk, at: n}
			var reported atomic.Pointer[error]
			var refused error
			node, err := open(s, func(err error) { reported.Store(&err) })
			if err == nil {
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				var res fsm.Result
				res, refused = node.Propose(ctx, simCommand("x"))
				cancel()
				if last, _ := disk.LastIndex(); refused == nil && last < res.Index {
					t.Errorf("call %d: entry %d is acknowledged, and the log ends at %d", n, res.Index, last)
				}
				err = node.Close()
			}
			if failed := s.calls.Load() >= n; failed != errors.Is(err, errNth) || !failed && refused != nil {
				t.Errorf("call %d: %v; the write: %v", n, err, refused)
			}
			if p := reported.Load(); p != nil && !errors.Is(*p, errNth) {
				t.Errorf("call %d is reported as %v", n, *p)
			}
			time.Sleep(time.Minute)
		})
		if s.calls.Load() < n || t.Failed() {
			if n < 10 {
				t.Errorf("%d calls: the test proves nothing", n-1)
			}
			return
		}
	}
}
