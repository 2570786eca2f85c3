package inject

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
)

// faultyStorage is the log store with failpoints.
type faultyStorage struct {
	cluster.Storage
	points *failpoints
}

// around runs one write between its two points.
func (s *faultyStorage) around(point string, f func() error) error {
	if err := s.points.pass(context.Background(), point+".before"); err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	return s.points.pass(context.Background(), point+".after")
}

func (s *faultyStorage) StoreLogs(logs []*raft.Log) error {
	return s.around("store", func() error { return s.Storage.StoreLogs(logs) })
}

func (s *faultyStorage) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

func (s *faultyStorage) DeleteRange(from, to uint64) error {
	if err := s.points.pass(context.Background(), "truncate.before"); err != nil {
		return err
	}
	return s.Storage.DeleteRange(from, to)
}

func (s *faultyStorage) Set(key, val []byte) error {
	return s.around("stable", func() error { return s.Storage.Set(key, val) })
}

func (s *faultyStorage) SetUint64(key []byte, val uint64) error {
	return s.around("stable", func() error { return s.Storage.SetUint64(key, val) })
}
