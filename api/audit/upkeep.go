package audit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// upkeep is what is done for closed segments in the background: index, compression, retention.
type upkeep struct {
	wake    chan struct{}
	checked map[uint64]bool // segments whose index was read as a whole since began
	began   time.Time
	ending  []*headItem // of finished segments, from before they are queued until they are done; under Log.w
}

func (u *upkeep) signal() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

const (
	upkeepEvery = time.Minute
	// indexCheckEvery is the time between readings of an index as a whole, which find damage.
	indexCheckEvery = 24 * time.Hour
	// restFactor is how many times longer than it works the task rests, so that requests do not feel it.
	restFactor = 9
)

func (l *Log) upkeepTask(ctx context.Context) {
	tick := time.NewTicker(upkeepEvery)
	defer tick.Stop()
	for {
		if err := l.keepUp(ctx); err != nil && ctx.Err() == nil {
			l.warn("maintaining closed audit segments", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-l.upkeep.wake:
		case <-tick.C:
		}
	}
}

// keepUp goes through the closed segments, newest first, because those are asked for most.
func (l *Log) keepUp(ctx context.Context) error {
	select {
	case <-l.upkeep.wake: // this round will see that segment
	default:
	}
	unsealed := l.firstUnsealed() // before the listing, which then has the heads of all earlier segments
	names, err := l.fs.names()
	if err != nil {
		return err
	}
	slices.Sort(names)
	if u := &l.upkeep; time.Since(u.began) >= indexCheckEvery {
		u.checked, u.began = make(map[uint64]bool), time.Now()
	}
	closed := l.closedSlots(list(names).slots)
	gone, err := l.retire(ctx, slices.DeleteFunc(slices.Clone(closed), func(s slot) bool { return s.number >= unsealed }))
	if err != nil {
		return err
	}
	closed = closed[gone:]
	// A segment that closes meanwhile ends the rests, or a busy node would fall behind. Then the round
	// begins again, so that a backlog holds up neither new segments nor retention.
	behind := func() bool { return len(l.upkeep.wake) > 0 }
	pause, worked := rests(ctx, behind), false
	for _, s := range slices.Backward(closed) {
		if worked && behind() {
			return nil
		}
		name := s.segment()
		_, plain := slices.BinarySearch(names, name)
		_, indexed := slices.BinarySearch(names, indexName(name))
		if !indexed || plain && l.cfg.Zstd || !l.upkeep.checked[s.number] && l.badIndex(name) {
			worked = true
			if err := l.makeIndex(name, pause); err != nil {
				return fmt.Errorf("indexing %s: %w", name, err)
			}
		}
		l.upkeep.checked[s.number] = true
		if plain && (l.cfg.Compress || l.cfg.Zstd) {
			worked = true
			if err := l.compress(name, pause); err != nil {
				return fmt.Errorf("compressing %s: %w", name, err)
			}
		}
	}
	return nil
}

// firstUnsealed returns the first segment that is open or waits for its head. Heads can be done in any order, but retention must not leave a
// gap, which would look like tampering.
func (l *Log) firstUnsealed() uint64 {
	l.w.Lock()
	defer l.w.Unlock()
	first := l.number
	if l.seg == nil {
		first++
	}
	l.upkeep.ending = slices.DeleteFunc(l.upkeep.ending, func(item *headItem) bool {
		select {
		case <-item.done:
			return true
		default:
			return false
		}
	})
	for _, item := range append(l.heads.all(), l.upkeep.ending...) {
		first = min(first, item.segment)
	}
	return first
}

// closedSlots returns the slots whose segments are there, closed, and have nothing left to do with their heads.
func (l *Log) closedSlots(slots []slot) []slot {
	l.w.Lock()
	newest := l.number
	if l.seg == nil {
		newest++
	}
	l.w.Unlock()
	pending := l.heads.all()
	return slices.DeleteFunc(slots, func(s slot) bool {
		return s.number >= newest || s.segment() == "" || s.head() == "" ||
			slices.ContainsFunc(pending, func(i *headItem) bool { return i.segment == s.number })
	})
}

// rests returns a pause that keeps the caller's share of a processor small, unless it is behind.
func rests(ctx context.Context, behind func() bool) func() error {
	began := time.Now()
	return func() error {
		if behind() {
			began = time.Now()
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(restFactor * time.Since(began)):
		}
		began = time.Now()
		return nil
	}
}

// openSegment opens a closed segment of the log.
func (l *Log) openSegment(name string) (*segmentFile, error) {
	f, name, err := inAnyForm(name, l.fs.open)
	if err != nil {
		return nil, err
	}
	id, err := f.id()
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	return newSegmentFile(f, f.close, name, id.size)
}

func (l *Log) badIndex(segment string) bool {
	if l.cfg.Dir == "" {
		return false
	}
	x, err := openIndex(dirFS{l.cfg.Dir}.path(indexName(segment)))
	if err != nil {
		return true
	}
	defer x.close()
	return x.check() != nil
}

func (l *Log) makeIndex(name string, pause func() error) error {
	f, err := l.openSegment(name)
	if err != nil {
		return err
	}
	defer f.Close()
	x := newIndexer()
	if f.isZstd() || f.packed == nil && l.cfg.Zstd {
		x.blockSize = ownFrameSize() // less cannot be read
	}
	if err := x.read(f, f.size, pause); err != nil {
		return err
	}
	return writeFile(l.fs, indexName(name), x.encode())
}

// compress replaces a segment by a compressed one. The plain file goes once the other is on the disk and has been read.
func (l *Log) compress(name string, pause func() error) error {
	f, err := l.openSegment(name)
	if err != nil {
		return err
	}
	defer f.Close()
	packed := name + packedSuffix
	if l.cfg.Zstd {
		packed = name + zstdSuffix
		frameSlots <- struct{}{} // searches end by themselves
		defer func() { <-frameSlots }()
	}
	if err := l.fs.remove(packed + tmpSuffix); err != nil {
		return err
	}
	to, err := l.fs.create(packed + tmpSuffix)
	if err != nil {
		return err
	}
	if l.cfg.Zstd {
		err = packZstd(io.NewOffsetWriter(to, 0), f, f.size, ownFrameSize(), pause)
	} else {
		err = pack(io.NewOffsetWriter(to, 0), io.NewSectionReader(f, 0, f.size), pause)
	}
	if err == nil {
		err = to.sync()
	}
	if err == nil {
		err = same(f, to, packed, pause)
	}
	if err = errors.Join(err, to.close()); err != nil {
		return errors.Join(err, l.fs.remove(packed+tmpSuffix))
	}
	if err := l.fs.rename(packed+tmpSuffix, packed); err != nil {
		return err
	}
	if err := l.fs.syncDir(); err != nil {
		return err
	}
	return errors.Join(l.fs.remove(name), l.fs.syncDir())
}

// same compares a segment with its compressed copy.
func same(f *segmentFile, to file, name string, pause func() error) error {
	id, err := to.id()
	if err != nil {
		return err
	}
	p, err := newSegmentFile(to, func() error { return nil }, name, id.size)
	if err != nil {
		return err
	}
	if p.size != f.size {
		return fmt.Errorf("the compressed copy has %d bytes of %d", p.size, f.size)
	}
	a, b := make([]byte, 1<<20), make([]byte, 1<<20)
	for at := int64(0); at < f.size; at += int64(len(a)) {
		n := min(int64(len(a)), f.size-at)
		if _, err := f.ReadAt(a[:n], at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if _, err := p.ReadAt(b[:n], at); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if string(a[:n]) != string(b[:n]) {
			return errors.New("the compressed copy differs")
		}
		if err := pause(); err != nil {
			return err
		}
	}
	return nil
}
