package usage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// Config describes a [Store].
type Config struct {
	Path string
	// Served says that the node has served calls before, which a new file then lacks.
	Served bool
	// MaxBytes is the size above which the oldest days are removed early. The default is 2 GiB.
	MaxBytes int64
	Logger   *slog.Logger
}

// Store holds the counts of one node. It is safe for concurrent use.
type Store struct {
	cfg Config

	// file is held for writing while counts move from memory to the file, so that a report sees
	// each call once. It is taken before mu.
	file sync.RWMutex
	db   *bolt.DB
	meta meta

	mu      sync.Mutex
	pending map[slot]*minute
	entries int // callers of keys, and rows, in pending

	full chan struct{}
	stop context.CancelFunc
	done sync.WaitGroup
}

// slot names a minute of an account, by its first second.
type slot struct {
	account string
	unix    int64
}

// minute are the calls of a slot that are not in the file yet.
type minute struct {
	row
	keys    map[string]*row
	series  map[Series]Samples
	entries int
}

const (
	// maxEntries bounds the memory of pending counts, at about 40 MB.
	maxEntries = 400_000
	// rowEntries is what a new key or series counts for.
	rowEntries = 4
	// flushDelay lets the calls of a minute end before it is written.
	flushDelay = 2 * time.Second
)

// Open opens the file or makes it. A damaged one is replaced: counts are no reason not to serve.
func Open(cfg Config) (*Store, error) {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 2<<30)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Store{cfg: cfg, pending: make(map[slot]*minute), full: make(chan struct{}, 1)}
	err := guarded(s.open)
	if _, system := errors.AsType[*fs.PathError](err); err != nil && !system && !errors.Is(err, bolterrors.ErrTimeout) {
		err = s.replace(err)
	}
	if err != nil {
		return nil, fmt.Errorf("usage counts in %s: %w", cfg.Path, err)
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.done.Go(func() { s.run(ctx) })
	return s, nil
}

var errDamaged = errors.New("the file is damaged")

// guarded turns the panics by which bbolt meets a damaged page into errDamaged.
func guarded(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", errDamaged, p)
		}
	}()
	return f()
}

// replace begins a new file in place of a damaged one.
func (s *Store) replace(cause error) error {
	s.cfg.Logger.Warn("the usage counts cannot be read and are reset", "file", s.cfg.Path, "error", cause)
	if s.db != nil {
		_ = s.db.Close()
	}
	if err := os.Remove(s.cfg.Path); err != nil {
		return err
	}
	s.cfg.Served = true
	return s.open()
}

// Count counts a call for its account, and for the keys of that account that it has used.
func (s *Store) Count(c *Call, keys ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.minuteAt(c.Account, c.At)
	m.count(c, maxRanked)
	for _, id := range keys {
		r := m.keys[id]
		if r == nil {
			r = new(row)
			m.keys[id] = r
		}
		before := len(r.Callers)
		if r.count(c, keyCallers); len(r.Callers) == before {
			continue
		}
		added := 1
		if before == 0 {
			added = rowEntries
		}
		s.grew(m, added)
	}
}

// minuteAt returns the pending minute that has a time. The caller holds mu.
func (s *Store) minuteAt(account string, t time.Time) *minute {
	unix := t.Unix()
	at := slot{account, unix - unix%minuteLength}
	m := s.pending[at]
	if m == nil {
		m = &minute{keys: make(map[string]*row)}
		s.pending[at] = m
	}
	return m
}

// grew notes new entries of a minute, and has it written early if memory is full. The caller holds mu.
func (s *Store) grew(m *minute, entries int) {
	m.entries += entries
	if s.entries += entries; s.entries >= maxEntries {
		select {
		case s.full <- struct{}{}:
		default:
		}
	}
}

// run writes each minute when it has passed, and earlier if memory is full.
func (s *Store) run(ctx context.Context) {
	for {
		next := time.Now().Add(-flushDelay).Truncate(time.Minute).Add(time.Minute)
		all := false
		select {
		case <-ctx.Done():
			return
		case <-s.full:
			all = true
		case <-time.After(time.Until(next) + flushDelay):
		}
		if err := s.flush(all, false); err != nil {
			s.cfg.Logger.Warn("usage counts could not be written and are lost", "file", s.cfg.Path, "error", err)
		}
	}
}

// flush moves the minutes that have passed, or all, to the file.
func (s *Store) flush(all, closing bool) error {
	s.file.Lock()
	defer s.file.Unlock()
	now := time.Now().Unix()
	due := make(map[slot]*minute)
	s.mu.Lock()
	for at, m := range s.pending {
		if all || at.unix != now-now%minuteLength {
			due[at], s.entries = m, s.entries-m.entries
			delete(s.pending, at)
		}
	}
	select {
	case <-s.full:
	default:
	}
	s.mu.Unlock()
	order := slices.SortedFunc(maps.Keys(due), func(a, b slot) int {
		return cmp.Or(cmp.Compare(a.unix, b.unix), cmp.Compare(a.account, b.account))
	})
	next := s.meta
	next.Written, next.Running = now-now%minuteLength, !closing
	err := guarded(func() error {
		return s.db.Update(func(tx *bolt.Tx) error {
			for _, at := range order {
				if err := write(tx, at, due[at]); err != nil {
					return err
				}
			}
			return errors.Join(s.expire(tx, &next, now), putMeta(tx, &next))
		})
	})
	switch {
	case err == nil:
		s.meta = next
	case errors.Is(err, errDamaged) && !closing:
		return s.replace(err)
	case len(order) > 0:
		s.meta.lose(order[0].unix, now+1)
		// For open, if this process ends before it can write again. A full disk still takes a time.
		_ = os.Chtimes(s.cfg.Path, time.Time{}, time.Unix(now, 0))
	}
	return err
}

// Close writes what is in memory. Calls that are counted afterwards are lost.
func (s *Store) Close() error {
	s.stop()
	s.done.Wait()
	return errors.Join(s.flush(true, true), s.db.Close())
}
