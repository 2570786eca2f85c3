package fair

import (
	"context"
	"time"
)

// Line lets tenants take turns at a semaphore, however many waiters each has. It is safe for
// concurrent use.
type Line struct{ head *Queue }

// NewLine makes a line in which nobody waits.
func NewLine() Line { return Line{NewPlaces(1)} }

// Take sends to the semaphore places, or returns the error of ctx. Only the head of the line waits
// at the channel, which would serve all in the order of their arrival.
func (l Line) Take(ctx context.Context, tenant string, places chan<- struct{}) error {
	select {
	case places <- struct{}{}:
		return nil
	default:
	}
	turn, err := l.head.Wait(ctx, tenant)
	if err != nil {
		return err
	}
	defer turn.Done()
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Waiting is how many wait behind the head of the line.
func (l Line) Waiting() int { return l.head.Waiting() }

// Log shares the replicated log among accounts. It is safe for concurrent use.
type Log struct {
	places *Queue
	large  Line
	bytes  bucket // belongs to the head of large
}

const (
	// logPlaces is how many entries are under way. One account gets two of Raft's batches, so that the
	// next one is full when the first is written, and a newcomer waits for no more. It never gets all,
	// since its entries may wait for seconds for a key that it holds.
	logPlaces = 160
	// smallEntry is how many bytes of an entry are free. The rest counts for logBurst and logRate.
	smallEntry        = 8 << 10
	logBurst, logRate = 32 << 20, 4 << 20
)

// NewLog makes the shares of an idle log.
func NewLog() *Log {
	return &Log{places: NewPlaces(logPlaces), large: NewLine()}
}

// Enter waits until an account may append an entry, or returns the error of ctx. The turn lasts
// while the entry is under way.
func (l *Log) Enter(ctx context.Context, account string, bytes int) (*Turn, error) {
	if bytes > smallEntry {
		if err := l.pay(ctx, account, bytes-smallEntry); err != nil {
			return nil, err
		}
	}
	return l.places.Wait(ctx, account)
}

// Waiting is about how many entries wait.
func (l *Log) Waiting() int { return l.places.Waiting() + l.large.Waiting() }

// pay keeps its turn until the bytes are earned, so accounts that get equal time get equal bytes.
func (l *Log) pay(ctx context.Context, account string, bytes int) error {
	turn, err := l.large.head.Wait(ctx, account)
	if err != nil {
		return err
	}
	defer turn.Done()
	l.bytes.spend(time.Now(), limit{logBurst, logRate}, float64(bytes))
	debt := l.bytes.spent - logBurst
	time.Sleep(time.Duration(debt / logRate * float64(time.Second))) // 1/8 s for the largest entry
	return nil
}
