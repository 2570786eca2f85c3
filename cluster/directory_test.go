package cluster

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// element is one of a page that a test lays out. In a branch page, number is the page below; in a leaf, the flags.
type element struct {
	number     uint32
	key, value string
}

func pageOf(flags uint16, all ...element) []byte {
	b := make([]byte, pageHeader+len(all)*pageElement)
	native.PutUint16(b[8:], flags)
	native.PutUint16(b[10:], uint16(len(all)))
	for i, e := range all {
		at := pageHeader + i*pageElement
		pos, size := uint32(len(b)-at), uint32(len(e.key))
		if flags == branchPage {
			copy(b[at:], native.AppendUint64(native.AppendUint32(native.AppendUint32(nil, pos), size), uint64(e.number)))
		} else {
			_, _ = binary.Encode(b[at:], native, []uint32{e.number, pos, size, uint32(len(e.value))})
		}
		b = append(b, e.key+e.value...)
	}
	return b
}

// fileOf is a log file after some transactions, with pages of 256 bytes. The first one given is page 2, the root.
func fileOf(last uint64, all ...[]byte) []byte {
	const size = 256
	b := make([]byte, (2+len(all))*size)
	for i := range 2 {
		m, sum := b[i*size+pageHeader:], fnv.New64a()
		native.PutUint32(m[8:], size)
		_, _ = binary.Encode(m[16:], native, []uint64{2, 0, 0, uint64(2 + len(all)), last - uint64(i)})
		sum.Write(m[:56])
		native.PutUint64(m[56:], sum.Sum64())
	}
	for i, p := range all {
		copy(b[(2+i)*size:], p)
		native.PutUint64(b[(2+i)*size:], uint64(2+i))
	}
	return b
}

// Each file breaks one rule of the format, so that no other check stands in for that rule's.
func TestDamageOfTheLogFileIsNamed(t *testing.T) {
	leaf := func(all ...element) []byte { return pageOf(leafPage, all...) }
	bucket := func(name string, root uint64, inline []byte) element {
		return element{bucketEntry, name, string(slices.Concat(native.AppendUint64(nil, root), make([]byte, 8), inline))}
	}
	at := func(index uint64, number uint32) element {
		return element{number: number, key: string(binary.BigEndian.AppendUint64(nil, index))}
	}
	conf, logs := bucket(bucketConf, 0, leaf()), bucket(bucketLogs, 3, nil)
	log := func(all ...[]byte) []byte { return fileOf(2, append([][]byte{leaf(conf, logs)}, all...)...) }
	values := func(page []byte) []byte { return fileOf(2, leaf(bucket(bucketConf, 0, page), logs), leaf()) }
	fork, long := pageOf(branchPage, at(2, 4), at(5, 5)), leaf()
	native.PutUint32(long[12:], 1)
	inspected := func(file []byte, lost int) ([]stretch, error) {
		return inspectPages(bytes.NewReader(file[:len(file)-lost]), int64(len(file)))
	}
	good := log(fork, leaf(at(2, 0), at(4, 0)), leaf(at(5, 0)))
	if got, err := inspected(good, 0); err != nil || !slices.Equal(got, []stretch{{2, 2}, {4, 5}}) {
		t.Errorf("%v, %v", got, err)
	}
	succeed(t, testutil.ErrOf(inspected(fileOf(1, leaf()), 0)))
	for want, files := range map[string][][]byte{
		"the buckets are missing":    {fileOf(2, leaf())},
		"a bucket is missing":        {fileOf(2, leaf(conf))},
		"has something called":       {fileOf(2, leaf(bucket("x", 3, nil))), fileOf(2, leaf(element{0, conf.key, conf.value})), fileOf(2, leaf(element{bucketEntry, bucketConf, ""}))},
		`there is a value "x"`:       {values(leaf(element{key: "x"}))},
		"does not have its checksum": {values(leaf(element{key: keySealed}))},
		"a page has 15 bytes":        {values(leaf()[:15])},
		"a page has 1 elements":      {values(leaf(at(1, 0))[:31])},
		"not where it should be":     {values(leaf(at(1, 0))[:39]), log(leaf(element{}))},
		"a key of 1 bytes":           {log(leaf(element{key: "x"}))},
		"something has flags 1":      {log(leaf(at(1, 1)))},
		"there is no page":           {log(), log(pageOf(branchPage, at(1, 1)))},
		"with 1 more":                {log(long)},
		"used twice":                 {log(pageOf(branchPage, at(1, 3)))},
		"and 0 elements":             {log(pageOf(branchPage)), log(pageOf(4)), log(fork, leaf())},
		"out of order":               {log(leaf(at(1, 0), at(1, 0))), log(fork, leaf(at(1, 0))), log(fork, leaf(at(5, 0)))},
		"should have 6 pages":        {good[:len(good)-1]},
		"meta page 0 cannot be read": {good[:20]},
	} {
		for _, file := range files {
			failsWith(t, testutil.ErrOf(inspected(file, 0)), ErrDamaged, want)
		}
	}
	failsWith(t, testutil.ErrOf(inspected(good, 1)), "page 5 cannot be read")
	failsWith(t, testutil.ErrOf(inspected(log(long, nil), 1)), "page 3 cannot be read")
}

func TestDamageOfValuesAndEntriesIsNamed(t *testing.T) {
	s := &logStore{Storage: inmemStorage{raft.NewInmemStore()}}
	succeed(t, s.Set([]byte(keyNodeID), []byte("n")), s.prepare(true), s.Set([]byte("k"), nil), s.StoreLogs(nil))
	id, err := s.Get([]byte(keyNodeID))
	succeed(t, err)
	same(t, "a value that got its checksum before a crash", string(id), "n")
	failsWith(t, testutil.ErrOf(s.GetUint64([]byte("k"))), ErrDamaged, "has 0 bytes")
	failsWith(t, s.prepare(false), ErrDamaged, "the log is empty")
	failsWith(t, survive(func() error { panic("a page") }), ErrDamaged, "a page")
	for _, l := range []*raft.Log{sealEntry(&raft.Log{Index: 2}), {Index: 1}, {Index: 1, Extensions: make([]byte, sealSize)}} {
		failsWith(t, openEntry(1, l), ErrDamaged, "or has no checksum")
	}
	entry := func() *raft.Log { return sealEntry(&raft.Log{Index: 1, Data: []byte("ab")}) }
	for _, change := range []func(*raft.Log){
		func(l *raft.Log) { l.Index++ }, func(l *raft.Log) { l.Term++ }, func(l *raft.Log) { l.Type++ },
		func(l *raft.Log) { l.Data, l.Extensions = l.Data[:1], append([]byte("b"), l.Extensions...) },
	} {
		l := entry()
		change(l)
		failsWith(t, openEntry(l.Index, l), ErrDamaged, "does not have its checksum")
	}
	if l := entry(); openEntry(1, l) != nil || l.Extensions != nil {
		t.Errorf("read as %+v", l)
	}
}

// A start that fails says why, and leaves the log unlocked for the next one.
func TestWhatIsInTheWayOfAStart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir, id := filepath.Join(t.TempDir(), "data"), Identity{"f", "c"}
		in := func(name string) string { return filepath.Join(dir, name) }
		open := func(dir string) error {
			n, err := Open(diskConfig(t, dir))
			if err == nil {
				n.Close()
			}
			return err
		}
		load := func() error { return testutil.ErrOf(Load(dir, new(recorder))) }
		succeed(t, os.MkdirAll(in(newLogFile+"/x"), 0o700))
		failsWith(t, Create(dir, id), "remove ")
		succeed(t, os.RemoveAll(in(newLogFile)), os.Symlink(logFile, in(logFile)))
		failsWith(t, open(dir), syscall.ELOOP)
		succeed(t, os.Remove(in(logFile)), os.Mkdir(in(idFile), 0o700))
		failsWith(t, open(dir), ErrDiskLost)
		_, _, err := makeLog(&Config{Dir: dir}, in("none/log"))
		failsWith(t, err, fs.ErrNotExist, "rename")
		_, _, err = makeLog(&Config{Dir: in("none")}, in(logFile))
		failsWith(t, err, fs.ErrNotExist, "cluster: open")
		_, _, err = makeLog(&Config{Dir: dir}, in(logFile))
		failsWith(t, err, "write the node id")
		failsWith(t, open(dir), "read the node id")
		succeed(t, os.Remove(in(idFile)), os.WriteFile(in(snapshotDir), nil, 0o600))
		failsWith(t, open(dir), syscall.ENOTDIR, "cluster: open "+dir)
		failsWith(t, load(), "open the snapshots")
		succeed(t, os.Remove(in(snapshotDir)), os.Symlink("none/x", in(snapshotDir)))
		failsWith(t, open(dir), "open the snapshots")
		succeed(t, os.Remove(in(snapshotDir)), load())

		cfg := diskConfig(t, dir)
		_, trans := raft.NewInmemTransport("f")
		trans.Connect("f", trans)
		cfg.LeaseTimeout, cfg.SnapshotRetain, cfg.Transport = time.Hour, 2, func(Identity) (raft.Transport, error) { return trans, nil }
		failsWith(t, testutil.ErrOf(Open(cfg)), "start Raft")
		failsWith(t, trans.TimeoutNow("f", "f", nil, nil), "failed to connect") // it was closed

		s := openStore(t, in(logFile))
		same(t, "the wait for the lock", took(func() { failsWith(t, load(), "in use by another process") }).Round(time.Second), lockTimeout)
		made, err := storedIdentity(s)
		uuids := regexp.MustCompile(`^([0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}){2}$`)
		if made.NodeID == made.ClusterID || !uuids.MatchString(made.NodeID+made.ClusterID) {
			t.Errorf("random ids: %+v", made)
		}
		succeed(t, err, s.StoreLogs([]*raft.Log{someEntry(1), someEntry(3)}), s.Close())
		failsWith(t, load(), "read log entry 2")
		s = openStore(t, in(logFile))
		succeed(t, s.Set([]byte(keyCurrentTerm), nil), s.Close())
		failsWith(t, load(), "read the term")
		succeed(t, os.Remove(in(logFile)), openStore(t, in(logFile)).Close())
		failsWith(t, load(), "read the node id from the log")
		failsWith(t, open(dir), "read the node id from the log")

		m := newFSM(t)
		m.StoreConfiguration(1, groupOf("f"))
		for _, err := range []error{open(in(logFile)), Create(in(logFile), id), Seed(in(logFile), id, m.State())} {
			failsWith(t, err, "make the data directory")
		}
		failsWith(t, open(""), "Config.Dir is empty")
		failsWith(t, Seed(dir, Identity{NodeID: "f"}, m.State()), "needs a node id and a cluster id")
		succeed(t, Seed(t.TempDir(), id, m.State()))
		m.ApplyBatch(entries(t, 2, 2, 1))
		failsWith(t, Seed(dir, id, m.State()), "can begin with")
		m.StoreConfiguration(3, groupOf("f", "g"))
		failsWith(t, Seed(dir, id, m.State()), "can begin with")
	})
}
