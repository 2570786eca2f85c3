package audit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// files returns the paths of the files with a suffix, oldest first.
func (r *rig) files(suffix string) []string {
	r.t.Helper()
	paths, err := filepath.Glob(filepath.Join(r.dir, "audit-*"+suffix))
	if err != nil {
		r.t.Fatal(err)
	}
	return paths
}

// indexed waits until every closed segment has its index.
func (r *rig) indexed() {
	r.t.Helper()
	eventually(r.t, "every closed segment has an index", func() bool {
		heads := r.files(headSuffix)
		return len(heads) > 0 && len(heads) == len(r.files(indexSuffix))
	})
}

// spread is a log of one segment with 3000 records, of which one in a thousand is of a key of its own.
func spread(t *testing.T) *rig {
	r := newRig(t, func(c *Config) { c.SegmentSize, c.Reserve = 4<<20, 1<<20 })
	for i := range 3000 {
		rec := decryptRecord()
		rec.EventID, rec.EventTime = fmt.Sprintf("event-%06d", i), testTime.Add(time.Duration(i)*time.Second)
		if i%1000 == 500 {
			rec.Resources[0].ARN = "arn:aws:kms:us-west-2:111122223333:key/rare"
		}
		r.append(rec.AppendJSON(nil))
	}
	r.rotate()
	r.indexed()
	return r
}

func TestIndexSparesReading(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long under the race detector and has no concurrency of its own; make test runs it")
	}
	r := spread(t)
	for _, c := range []struct {
		f    Filter
		want []int
		read int64
	}{
		{Filter{Key: "rare"}, []int{2500, 1500, 500}, 3*(blockSize+2<<10) + 2*indexRead},
		{Filter{EventID: "event-001234"}, []int{1234}, blockSize + 2<<10 + 2*indexRead},
		{Filter{Key: "rare", EventID: "event-000500"}, []int{500}, blockSize + 2<<10 + 2*indexRead},
		{Filter{Key: "none"}, nil, 2 * indexRead},
	} {
		p, err := Search(context.Background(), r.dir, c.f)
		if err != nil {
			t.Fatal(err)
		}
		if got := found(p.Entries); !slices.Equal(got, c.want) || p.Read > c.read {
			t.Errorf("%+v: found %v after %d bytes, want %v after at most %d", c.f, got, p.Read, c.want, c.read)
		}
	}
	segment, index := r.files(segmentSuffix)[0], r.files(indexSuffix)[0]
	a, errA := os.Stat(segment)
	b, errB := os.Stat(index)
	if errA != nil || errB != nil || b.Size() > a.Size()/50 {
		t.Errorf("an index of %d bytes for a segment of %d", b.Size(), a.Size())
	}
}

// Whatever happens to an index, searches find the same, and the next start mends it.
func TestDamagedIndex(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long under the race detector and has no concurrency of its own; make test runs it")
	}
	r := spread(t)
	path := r.files(indexSuffix)[0]
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	check := func(what string) {
		p, err := Search(context.Background(), r.dir, Filter{Key: "rare"})
		if got := found(p.Entries); err != nil || !slices.Equal(got, []int{2500, 1500, 500}) {
			t.Fatalf("%s: found %v, %v", what, got, err)
		}
	}
	for at := 0; at < len(good); at += 97 {
		bad := slices.Clone(good)
		bad[at] ^= 0x21
		if err := os.WriteFile(path, bad, 0o640); err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprintf("byte %d changed", at))
	}
	if err := os.WriteFile(path, good[:len(good)/2], 0o640); err != nil {
		t.Fatal(err)
	}
	check("cut")
	r.close()
	r.open()
	eventually(t, "the index is made again", func() bool {
		now, err := os.ReadFile(path)
		return err == nil && string(now) == string(good)
	})
}

func TestUses(t *testing.T) {
	r := searchRig(t)
	r.append(decryptRecord().AppendJSON(nil)) // in the open segment
	r.commit(7, numbered(3))
	all := func(from, to time.Time) []Use {
		t.Helper()
		list, err := Uses(context.Background(), r.dir, testKeyID, from, to)
		if err != nil {
			t.Fatal(err)
		}
		return list
	}
	plain := all(time.Time{}, time.Time{})
	alice := Use{testKeyARN, "arn:aws:iam::111122223333:user/Alice", "111122223333", "Decrypt", false, 43, 0, testTime, testTime.Add(59 * time.Second)}
	role := Use{testKeyARN, "arn:aws:iam::2:role/R", "2", "CreateKey", false, 6, 0, testTime.Add(time.Second), testTime.Add(51 * time.Second)}
	committed := Use{testKeyARN, alice.Principal, alice.Account, "Decrypt", true, 1, 0, testTime.Add(3 * time.Second), testTime.Add(3 * time.Second)}
	if want := []Use{alice, role, committed}; !slices.Equal(plain, want) {
		t.Errorf("uses are %v\nwant %v", plain, want)
	}
	r.rotate()
	r.indexed()
	if got := all(time.Time{}, time.Time{}); !slices.Equal(got, plain) {
		t.Errorf("by the index %v\nwant %v", got, plain)
	}
	part := all(testTime.Add(10*time.Second), testTime.Add(12*time.Second))
	if len(part) != 2 || part[0].Count != 1 || part[1].Count != 1 {
		t.Errorf("uses of two seconds are %v", part)
	}
	twice := MergeUses(slices.Concat(plain, plain), true)
	if twice[0].Count != 2*alice.Count || twice[2].Count != 1 {
		t.Errorf("two nodes have %v", twice)
	}
}

func BenchmarkIndexSegment(b *testing.B) {
	r := newIndexer()
	t := trailer{node: []byte("n1"), seq: 1}
	line, _ := newHasher().appendLine(nil, decryptRecord().AppendJSON(nil), t, chainSum{})
	b.SetBytes(int64(len(line)))
	b.ReportAllocs()
	at := int64(0)
	for b.Loop() {
		r.line(oneLine{text: line[:len(line)-1], offset: at, end: at + int64(len(line))})
		at += int64(len(line))
	}
}
