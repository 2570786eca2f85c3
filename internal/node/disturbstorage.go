//go:build chaos

package node

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
)

// disturbedStorage is the log store with failpoints.
type disturbedStorage struct {
	cluster.Storage
	points *failpoints
}

// around runs one write between its two points.
func (s *disturbedStorage) around(point string, f func() error) error {
	if err := s.points.pass(context.Background(), point+".before"); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	return s.points.pass(context.Background(), point+".after")
}

func (s *disturbedStorage) StoreLogs(logs []*raft.Log) error {
	return s.around("store", func() error { return s.Storage.StoreLogs(logs) })
}

func (s *disturbedStorage) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *disturbedStorage) DeleteRange(from, to uint64) error {
	if err := s.points.pass(context.Background(), "truncate.before"); err != nil {
		return err
	}
	return s.Storage.DeleteRange(from, to)
}

func (s *disturbedStorage) Set(key, val []byte) error {
	return s.around("stable", func() error { return s.Storage.Set(key, val) })
}

func (s *disturbedStorage) SetUint64(key []byte, val uint64) error {
	return s.around("stable", func() error { return s.Storage.SetUint64(key, val) })
}
