package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// testdata/log-v1.bin is a log as it was written once, testdata/snapshot-v1.bin what that version made of it. Every
// later version makes the same of it, bit for bit, or nodes of two versions would differ.
func TestOldLogGivesOldState(t *testing.T) {
	logFile, snapshotFile := filepath.Join("testdata", "log-v1.bin"), filepath.Join("testdata", "snapshot-v1.bin")
	if _, err := os.Stat(logFile); os.IsNotExist(err) && *writeMissing {
		writeOldLog(t, logFile, snapshotFile)
	}
	data, err := os.ReadFile(logFile)
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(snapshotFile)
	if err != nil {
		t.Fatal(err)
	}
	l := newLab(t)
	for len(data) > 0 {
		index, kind, n := binary.BigEndian.Uint64(data), raft.LogType(data[8]), binary.BigEndian.Uint32(data[9:])
		response := l.fsm.Apply(&raft.Log{Index: index, Type: kind, Data: data[13 : 13+n]})
		if err, failed := response.(error); failed {
			t.Fatalf("entry %d: %v", index, err)
		}
		data = data[13+n:]
	}
	if !bytes.Equal(snapshotOf(t, l.state()), want) {
		t.Error("an old log gives another state than it did")
	}
	s, err := ReadSnapshot(reader(want))
	if err != nil {
		t.Fatal(err)
	}
	if Hash(s) != Hash(l.state()) {
		t.Error("an old snapshot gives another state than its log")
	}
	checkInvariants(t, s)
}

func writeOldLog(t *testing.T, logFile, snapshotFile string) {
	t.Helper()
	l, _ := randomLog(t, 1, 250, false)
	var out []byte
	for _, e := range l.log {
		out = binary.BigEndian.AppendUint64(out, e.Index)
		out = append(out, byte(e.Type))
		out = binary.BigEndian.AppendUint32(out, uint32(len(e.Data)))
		out = append(out, e.Data...)
	}
	for file, data := range map[string][]byte{logFile: out, snapshotFile: snapshotOf(t, l.state())} {
		if err := os.WriteFile(file, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// The files of testdata/histories hold logs that regions had, with what each entry gave when the file was written. What apply does is part of
// the log's format, so every later version makes the same of them, and a file that is there is never changed. A new command gets a new file:
//
//	go test ./fsm -run 'TestOfTheCommand|TestOfItsNeighbours' -write-history level-14
//
// writes the logs of all regions in these tests.
var writeHistory = flag.String("write-history", "", "write the logs of the tests that run into a new file of this name in testdata/histories")

// labs are the regions whose logs are to be written.
var labs []*lab

func TestMain(m *testing.M) {
	code := m.Run()
	if *writeHistory != "" {
		if err := write(*writeHistory, labs); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// episode is one entry of a history.
type episode struct {
	First bool         `json:"first,omitempty"` // of its region
	Index uint64       `json:"index"`
	Type  raft.LogType `json:"type,omitempty"`
	Data  []byte       `json:"data"`
	Gave  string       `json:"gave"`
	Told  []string     `json:"told,omitempty"`  // to caches; later versions may tell them more
	State []byte       `json:"state,omitempty"` // the digest of the state that it led to
}

// hashEvery is how many entries lie between two digests of the state.
const hashEvery = 16

// relive applies a region's log and calls a function with what each entry gives, until it returns false.
func relive(log []*raft.Log, yield func(episode) bool) {
	var events []Event
	f, err := New(Options{OnEvent: func(e Event) { events = append(events, e) }, Fatal: func(error) {}})
	if err != nil {
		panic(err)
	}
	for i, e := range log {
		events = events[:0]
		now := episode{First: i == 0, Index: e.Index, Type: e.Type, Data: e.Data}
		if e.Type == snapshotEntry {
			now.Gave = fmt.Sprint(f.Restore(reader(e.Data)))
		} else if r, ok := f.Apply(e).(Result); ok {
			now.Gave = fmt.Sprintf("code %d, index %d, objects %q, repeat %t, %s", r.Code, r.Index, r.Objects, r.Repeat, r.Detail)
		}
		for _, e := range events {
			now.Told = append(now.Told, fmt.Sprintf("%d at %d: %s %s %x", e.Kind, e.Index, e.Account, e.ID, e.MaterialID))
		}
		if i%hashEvery == 0 || i == len(log)-1 {
			sum := Hash(f.State())
			now.State = sum[:]
		}
		if !yield(now) {
			return
		}
	}
}

func write(name string, labs []*lab) error {
	file, err := os.OpenFile(filepath.Join("testdata", "histories", name+".json.gz"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	z := gzip.NewWriter(file)
	lines := json.NewEncoder(z)
	for _, l := range labs {
		relive(l.log, func(e episode) bool {
			err = errors.Join(err, lines.Encode(e))
			return true
		})
	}
	return errors.Join(err, z.Close(), file.Close())
}

// reworded are details of refusals whose words have changed. Details are for people, and in no state.
var reworded = strings.NewReplacer("empty its data directory and join", "move its data directory aside, keep it, and join")

// TestHistories: what every entry of an old log gave, it gives today.
func TestHistories(t *testing.T) {
	files, err := filepath.Glob(filepath.Join("testdata", "histories", "*.json.gz"))
	if err != nil || len(files) == 0 {
		t.Fatalf("%d histories, %v", len(files), err)
	}
	taken := map[Kind]bool{}
	for _, file := range files {
		for _, was := range readHistory(t, file) {
			var log []*raft.Log
			for _, e := range was {
				log = append(log, &raft.Log{Index: e.Index, Type: e.Type, Data: e.Data})
				if c, err := Decode(e.Data); err == nil && strings.HasPrefix(e.Gave, "code 0,") {
					taken[c.Body.Kind()] = true
				}
			}
			i := 0
			relive(log, func(now episode) bool {
				if now.Gave != reworded.Replace(was[i].Gave) {
					c, _ := Decode(now.Data)
					t.Errorf("%s: entry %d, %T, gives\n%s\nand gave\n%s", file, now.Index, c.Body, now.Gave, was[i].Gave)
				} else if slices.ContainsFunc(was[i].Told, func(event string) bool { return !slices.Contains(now.Told, event) }) {
					t.Errorf("%s: entry %d tells caches %v, and told them %v", file, now.Index, now.Told, was[i].Told)
				} else if !bytes.Equal(now.State, was[i].State) {
					t.Errorf("%s: the state at %d is not what it was: one of the last %d entries does something else", file, now.Index, hashEvery)
				}
				i++
				return !t.Failed()
			})
		}
	}
	rows, _ := table()
	for _, row := range rows {
		if row != nil && !taken[row.kind] && row.kind != KindPurgeGrants { // it takes more than PurgeBatch grants: TestGrantsOfADeletedKey
			t.Errorf("%s took effect in no history: write one (-write-history)", row.name)
		}
	}
}

// readHistory reads a file, region by region.
func readHistory(t *testing.T, name string) (regions [][]episode) {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	z, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for lines := json.NewDecoder(z); ; {
		var e episode
		if err := lines.Decode(&e); errors.Is(err, io.EOF) {
			return regions
		} else if err != nil {
			t.Fatal(err)
		}
		if e.First {
			regions = append(regions, nil)
		}
		regions[len(regions)-1] = append(regions[len(regions)-1], e)
	}
}
