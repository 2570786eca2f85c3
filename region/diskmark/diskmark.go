// Package diskmark has a node's HSM remember how far the node's log was. A data directory that was put back from a snapshot of the machine or
// a backup of its files is whole and older, and the only node of a region has nobody else who could tell.
//
// The package guarantees:
//   - a mark never says more than the node has applied, so that a disk that is as it was never counts as older;
//   - the token is written at most once in ten minutes, and when the node stops.
package diskmark

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"log/slog"
	"time"

	"github.com/trentkms/trent/hsm"
)

const (
	// every is the least time between two marks. Some tokens bear a million writes, and nodes run for years.
	every = 10 * time.Minute
	// look is how soon a change is marked after a time without any.
	look = 10 * time.Second
	// farewell bounds the last mark of a node that stops.
	farewell = 3 * time.Second
)

// Keeper keeps the marks of one node of one cluster.
type Keeper struct {
	token hsm.Marker
	node  string
	group [8]byte // of the cluster's id: the node's log starts over in another one
	log   *slog.Logger
	last  uint64 // marked
}

// New returns the keeper for a node, nil if its HSM keeps no marks.
func New(m hsm.Module, node, cluster string, log *slog.Logger) *Keeper {
	token, ok := hsm.Unobserved(m).(hsm.Marker)
	if !ok {
		return nil
	}
	sum := sha256.Sum256([]byte(cluster))
	return &Keeper{token: token, node: node, group: [8]byte(sum[:8]), log: log}
}

// Last is the index that the node's log has reached for certain, 0 if there is no mark of this cluster.
func (k *Keeper) Last(ctx context.Context) (uint64, error) {
	if k == nil {
		return 0, nil
	}
	marks, err := k.token.Marks(ctx, k.node)
	if errors.Is(err, hsm.ErrUnsupported) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	for _, m := range marks {
		if len(m) == hsm.MaxMark && [8]byte(m[8:]) == k.group {
			k.last = max(k.last, binary.BigEndian.Uint64(m))
		}
	}
	return k.last, nil
}

// Run marks what applied returns, the index of the state that the node has on its disk, until ctx ends, and then once more.
func (k *Keeper) Run(ctx context.Context, applied func() uint64) {
	if k == nil {
		return
	}
	tick := time.NewTicker(look)
	defer tick.Stop()
	var marked time.Time
	for {
		select {
		case <-tick.C:
			if time.Since(marked) >= every && k.mark(ctx, applied()) {
				marked = time.Now()
			}
		case <-ctx.Done():
			end, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewell)
			defer cancel()
			k.mark(end, applied())
			return
		}
	}
}

// mark reports whether it has written.
func (k *Keeper) mark(ctx context.Context, index uint64) bool {
	if index <= k.last {
		return false
	}
	value := binary.BigEndian.AppendUint64(nil, index)
	if err := k.token.SetMark(ctx, k.node, append(value, k.group[:]...)); err != nil {
		k.log.Warn("the HSM could not store this node's log position; a rolled-back disk would not be detected", "error", err)
		return true // not again at once
	}
	k.last = index
	return true
}
