package audit

import (
	"context"
	"errors"
	"fmt"
)

// AppendAdmin writes the record of a call on the node's admin socket. Where Append is refused it
// uses Config.AdminReserve, as long as leave bytes of that remain; what committed records can use
// stays as it is. A nil record only asks whether leave bytes could be written now.
//
// Unlike Append it returns when ctx ends even if the disk is stalled. The record may then still be
// written, so the caller must not reuse it.
func (l *Log) AppendAdmin(ctx context.Context, rec []byte, leave int64) error {
	if rec != nil {
		if err := CheckRecord(rec); err != nil {
			return err
		}
	}
	select {
	case l.admin <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("audit: not written: %w", ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-l.admin }()
		err := l.writeAdmin(rec, leave)
		if err == nil && rec != nil && l.cfg.Fsync == FsyncAlways {
			_, err = l.syncNow()
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("audit: it is unknown whether the record was written: %w", ctx.Err())
	}
}

func (l *Log) writeAdmin(rec []byte, leave int64) error {
	l.w.Lock()
	defer l.w.Unlock()
	if l.isClosed() {
		return ErrClosed
	}
	var recs [][]byte
	if rec != nil {
		recs = append(recs, rec)
	}
	n, inReserve := need(recs), false
	if rec == nil {
		n, leave = leave, 0
	}
	if !l.fits(n, false) {
		err := l.nextSegment()
		inReserve = errors.Is(err, ErrNoSpace) && l.seg != nil && l.seg.adminUsed.Load()+n+leave <= l.seg.admin
		if err != nil && !inReserve {
			return err
		}
	}
	before := l.at.off
	l.encode(recs, 0)
	err := l.flush()
	if inReserve {
		l.seg.adminUsed.Add(l.at.off - before)
	}
	return err
}

// committedEnd is the end of the space that committed records may use. Records in the admin reserve
// stand between them, and so move it.
func (s *segment) committedEnd() int64 { return s.hard + s.adminUsed.Load() }

// allocated is the space of a segment with its reserves.
func (c *Config) allocated() int64 { return c.SegmentSize + c.Reserve + c.AdminReserve }
