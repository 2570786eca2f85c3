package continuous

import "context"

// Turn is the right to hold a copy of the state that was read from a backup. Verifications and
// searches share one, so that a node needs the memory of one such copy. A nil Turn is always free.
type Turn chan struct{}

// NewTurn returns a Turn that is free.
func NewTurn() Turn { return make(Turn, 1) }

// Take waits for the turn, behind those who wait already.
func (t Turn) Take(ctx context.Context) (release func(), err error) {
	if t == nil {
		return func() {}, nil
	}
	select {
	case t <- struct{}{}:
		return func() { <-t }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
