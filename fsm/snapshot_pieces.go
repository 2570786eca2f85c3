package fsm

import (
	"bytes"
	"fmt"
)

// piece is a run of rows of a snapshot. Decoding takes most of the time of a restore, so the pieces that come next are
// decoded on other processors while the rows of one are taken into the state, in the order of the stream.
type piece struct {
	data    []byte
	ends    []int // of the rows in data
	rows    []any
	err     error         // why the row after the last one of rows could not be decoded
	decoded chan struct{} // closed when rows and err are there
}

const (
	pieceSize   = 64 << 10 // of the data, but for a last row that is larger
	piecesAhead = 8
)

// read takes rows from the stream until the piece is full or the section ends.
func (p *piece) read(sr *streamReader) (more bool, err error) {
	p.data, p.ends = p.data[:0], p.ends[:0]
	for len(p.data) < pieceSize {
		before := len(p.data)
		if p.data, err = sr.item(p.data); err != nil || len(p.data) == before {
			return false, err
		}
		p.ends = append(p.ends, len(p.data))
	}
	return true, nil
}

func (p *piece) decode(s *section) {
	defer close(p.decoded)
	var row any
	start := 0
	for _, end := range p.ends {
		if row, p.err = s.decode(p.data[start:end], row); p.err != nil {
			return
		}
		p.rows, start = append(p.rows, row), end
	}
}

// section reads one section up to and including the number of its rows.
func (l *loader) section(sr *streamReader, s *section) error {
	var (
		ahead       [piecesAhead]piece
		first, next int // of the pieces that were read and not taken yet, and behind them
		rows        uint64
		last        []byte
		err         error
	)
	for more := true; more || first < next; {
		if more && next-first < piecesAhead {
			p := &ahead[next%piecesAhead]
			if more, err = p.read(sr); err != nil {
				return err
			}
			p.rows, p.decoded = p.rows[:0], make(chan struct{})
			go p.decode(s)
			next++
			continue
		}
		p := &ahead[first%piecesAhead]
		first++
		<-p.decoded
		for _, row := range p.rows {
			rows++
			key, err := s.take(l, row)
			if err != nil {
				return fmt.Errorf("row %d: %w", rows, err)
			}
			if key != nil && last != nil && bytes.Compare(key, last) <= 0 {
				return fmt.Errorf("row %d is out of order", rows)
			}
			last = key
		}
		if p.err != nil {
			return fmt.Errorf("row %d: %w", rows+1, p.err)
		}
	}
	count, err := sr.count()
	if err != nil {
		return err
	}
	if count != rows {
		return fmt.Errorf("%d rows instead of %d", rows, count)
	}
	return nil
}
