package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Nothing reads a snapshot until a node joins or this one starts, and then it is too late to learn
// that it is damaged. As long as the node runs, its state in memory can replace it.

const (
	// checkEvery is the time between two checks of the newest snapshot that nothing has prompted.
	checkEvery = time.Hour
	// checkPause is the least time between two checks.
	checkPause = 5 * time.Second
)

// watchSnapshots replaces a damaged snapshot when a reader has met it, and looks for one now and then.
func (n *Node) watchSnapshots() {
	if n.snaps.dir == "" {
		return
	}
	for {
		select {
		case <-n.snaps.suspect:
		case <-time.After(checkEvery):
		case <-n.alive.Done():
			return
		}
		if n.mendSnapshot(n.alive) != nil {
			n.snaps.suspect.Wake()
		}
		select {
		case <-time.After(checkPause):
		case <-n.alive.Done():
			return
		}
	}
}

// mendSnapshot writes a new snapshot if the newest one is damaged, and then removes that one.
func (n *Node) mendSnapshot(ctx context.Context) error {
	first, err := n.store.inner.FirstIndex()
	if err != nil {
		return err
	}
	id, damage := n.snaps.check(first)
	if damage == nil {
		return nil
	}
	n.snaps.damaged.Add(1)
	n.cfg.Logger.Error("cluster: the newest snapshot is damaged, and is being rewritten; check the disk", "snapshot", id, "error", damage)
	err = n.await(ctx, futureFunc(func() error { return n.raft.Snapshot().Error() }))
	if err == nil && id != "" && id != n.snaps.latest().id {
		err = os.RemoveAll(filepath.Join(n.snaps.dir, id))
	}
	if err != nil {
		n.cfg.Logger.Error("cluster: the damaged snapshot was not replaced; this node may be unable to start again", "error", err)
	}
	return err
}

// check reads the newest snapshot, and says what is wrong with it. The log begins at first.
func (s *snapshots) check(first uint64) (id string, damage error) {
	s.mu.Lock() // no newer one takes its place meanwhile
	defer s.mu.Unlock()
	newest := s.latest()
	switch {
	case first > newest.index+1:
		return "", fmt.Errorf("the log starts at entry %d, and no snapshot reaches that far", first)
	case newest.id == "":
		return "", nil
	case !s.sealed(newest.id):
		return newest.id, errors.New("its meta file does not have its checksum")
	}
	_, r, err := s.inner.Open(newest.id) // which compares the state with its checksum
	if err == nil {
		_ = r.Close()
	}
	return newest.id, err
}

// snapshotName is what the name of a snapshot's directory says.
type snapshotName struct {
	id        string
	index, at uint64
}

// latest is the newest snapshot, good or damaged; the zero value if there is none.
func (s *snapshots) latest() (top snapshotName) {
	entries, _ := os.ReadDir(s.dir) // openSnapshots has read it
	for _, e := range entries {
		var term uint64
		name := snapshotName{id: e.Name()}
		if n, _ := fmt.Sscanf(name.id, "%d-%d-%d", &term, &name.index, &name.at); n == 3 && filepath.Ext(name.id) != unfinished &&
			cmp.Or(cmp.Compare(name.index, top.index), cmp.Compare(name.at, top.at)) > 0 {
			top = name
		}
	}
	return top
}
