package audit

import (
	"context"
	"errors"
)

// patience is how many times its budget After reads before it gives up without a record.
const patience = 64

// errEnough ends a reading at its budget.
var errEnough = errors.New("audit: enough")

// After returns the records from a position on that f selects, oldest first, and the position behind them, without waiting for more. It stops once
// the records make up budget bytes, or once it has read many times as much without finding any. more then says that the log continues.
// Limit, Cursor and Budget of the filter are ignored. The zero Position is the oldest record there, [End] the end. Like [Tail] it verifies
// nothing.
func After(ctx context.Context, dir string, from Position, f Filter, budget int64) (found []Entry, next Position, more bool, err error) {
	m := newMatcher(f)
	t := &tail{ctx: ctx, dir: dir, at: from}
	read, most := int64(0), patience*budget
	t.deliver = func(e Entry) error {
		read += int64(len(e.Line))
		if match, ok := m.match(e.Line); ok {
			match.Segment, match.Cursor, match.Next = e.Segment, e.Cursor, e.Next
			match.Line = append([]byte(nil), e.Line...)
			found = append(found, match)
			if budget -= int64(len(match.Line)); budget <= 0 {
				return errEnough
			}
		}
		if m.cost(read) > most {
			return errEnough
		}
		return nil
	}
	for {
		another, err := t.rest()
		switch {
		case errors.Is(err, errEnough):
			return found, t.at, true, nil
		case err != nil || !another:
			return found, t.at, false, err
		}
	}
}

// rest delivers what the segment at t.at has now; more says that there is a next one, to which t.at has moved.
func (t *tail) rest() (more bool, err error) {
	name, next, err := t.find()
	if err != nil || name == "" {
		return false, err
	}
	f, err := openToSearch(t.ctx, "", t.dir, name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	t.at.Offset = min(t.at.Offset, f.size) // a recovery may have taken lines back
	if _, err := t.drain(newLineReader(f, t.at.Offset)); err != nil || next == 0 {
		return false, err
	}
	t.at = Position{Segment: next}
	return true, nil
}

// Trim shortens a page to records of at most limit bytes in all, but keeps at least one. Its Next then continues after them.
func (p *Page) Trim(limit int) {
	for i := range p.Entries {
		if limit -= len(p.Entries[i].Line); limit < 0 && i > 0 {
			p.Next = cursorAfter(*p, i)
			p.Entries = p.Entries[:i]
			return
		}
	}
}
