package audit

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLinesHaveOneSpelling(t *testing.T) {
	sum := strings.Repeat("f", 64)
	good := `{"a":1,"trent":{"node":"n","seq":7,"prev":"` + sum + `","index":9,"log":"l","more":true,"chain":"` + sum + `"}}`
	long := `"a` + strings.Repeat("a", maxLine-len(good))
	for want, changes := range map[bool][][2]string{
		true: {{`"n"`, `"azAZ09-_.:/"`}, {":7", ":18446744073709551615"}, {`"a`, long}},
		false: {
			{`"a`, long + "a"}, {"{", "["}, {"chain", "chair"}, {"}}", "}]"}, {`f"}}`, `F"}}`}, {`n":"f`, `n":"g`}, {"trent", "trend"}, {`"n"`, `""`}, {`"n"`, `"n n"`},
			{"seq", "sek"}, {":7", ":"}, {":7", ":07"}, {":7", ":18446744073709551616"}, {`v":"f`, `v":"F`}, {`f","i`, `ff,"i`}, {`","index":9,"log":"l","more":true`, ""},
			{`,"index":`, ""}, {":9", ":"}, {":9", ":0"}, {`"l"`, `""`}, {`"l","more":true`, `"l`}, {"true", "false"},
		},
	} {
		for _, c := range changes {
			_, ok := parseLine([]byte(strings.Replace(good, c[0], c[1], 1)))
			equal(t, fmt.Sprintf("%.40q", c), ok, want)
		}
	}
	for text, want := range map[string]int{`1999-09-09T09:09:09Z"`: 20, `1999-09-09T09:09:09Z`: 0, `1999-09-09T09:09:0xZ"`: 0, `1999-09-09T09:09:0/Z"`: 0, `1999909-09T09:09:09Z"`: 0} {
		equal(t, text, len(eventTimeOf([]byte(`"eventTime":"`+text))), want)
	}
	for _, text := range []string{"", "1", "x.0", "1.x", "1.-1", "01.1", "1.+1"} {
		_, err := ParsePosition(text)
		equal(t, text+" is refused", err != nil, true)
	}
}

func TestTextsAndRecordsAreCutAtTheirLimits(t *testing.T) {
	for text, want := range map[string]string{
		"12345678": "12345678", "123456789": "12345678[cut from 9 bytes]", "12\x1f": `12\u001f`, "123\x1f": "123[cut from 4 bytes]", "\r\t": `\r\t`,
		"\x80 \x7f": "\ufffd \x7f", "\ufffd": "\ufffd", "\u2028": `\u2028`, "\u2029": `\u2029`, "\n1234567": `\n123456[cut from 8 bytes]`,
	} {
		equal(t, text, string(appendString([]byte("before"), text, 8)), `before"`+want+`"`)
	}
	r := decryptRecord()
	r.UserAgent += strings.Repeat("x", MaxRecord-len(r.AppendJSON(nil)))
	equal(t, "the largest record", len(r.AppendJSON([]byte("x"))), MaxRecord+1)
	ends(t, "the largest record", CheckRecord(r.AppendJSON(nil)), nil)
	r.RequestParameters = make([]byte, cutParts)
	equal(t, "parts that just fit", len(r.cut().RequestParameters), cutParts)
	uuid, seen := regexp.MustCompile(`^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$`), map[string]bool{}
	for range 8 {
		id := newEventID()
		equal(t, id, uuid.MatchString(id) && !seen[id], true)
		seen[id] = true
	}
}

func indexFrom(t *testing.T, dir string, data []byte) (*index, error) {
	path := filepath.Join(dir, "index")
	ends(t, "removing", os.RemoveAll(path), nil)
	ends(t, "writing", os.WriteFile(path, data, 0o600), nil)
	return openIndex(path)
}

func TestIndexNamesOnlyTheBlocksOfItsTerms(t *testing.T) {
	x, dir := newIndexer(), t.TempDir()
	for i, name := range "aaabab" {
		rec := fmt.Appendf(nil, `{"eventID":"%d","eventName":"%c","readOnly":%v}`, i, name, i > 1)
		line, _ := newHasher().appendLine(nil, rec, trailer{node: []byte("n"), seq: 1}, chainSum{})
		for half := range int64(2) {
			at := int64(i)*blockSize + half*blockSize/2
			x.line(oneLine{text: line[:len(line)-1], offset: at, end: at + blockSize/2, long: i == 5})
		}
	}
	equal(t, "runs", x.terms[termEventName]["a"].runs, []entry{{0, 0, 2}, {0, 4, 0}})
	equal(t, "empty values", len(x.terms[termErrorCode]), 0)
	data, yes := x.encode(), true
	good, err := indexFrom(t, dir, data)
	ends(t, "opening", err, nil)
	defer good.close()
	ends(t, "checking", good.check(), nil)
	equal(t, "ends", []int64{good.end(0), good.end(4), good.end(5)}, []int64{blockSize, 5 * blockSize, 6 * blockSize})
	for want, f := range map[string]Filter{"[0 1 2 4]": {EventName: "a"}, "[3]": {EventName: "b"}, "[2 4]": {EventName: "a", ReadOnly: &yes}, "[1]": {EventID: "1"}, "[]": {EventSource: "a"}} {
		got, err := good.blocks(f.terms())
		ends(t, want, err, nil)
		equal(t, "blocks", fmt.Sprint(got), want)
	}
	for i := range data {
		changed := bytes.Clone(data)
		changed[i] ^= 0x10
		for _, bad := range [][]byte{changed, data[:i]} {
			x, err := indexFrom(t, dir, bad)
			if err == nil {
				ends(t, "checking", x.check(), errBadIndex)
				_, err = x.blocks([]term{{termEventName, "a"}})
				x.close()
			}
			ends(t, fmt.Sprint("damage at byte ", i), err, errBadIndex)
		}
	}
}

// Right checksums do not make an index well-formed.
func TestMalformedIndexes(t *testing.T) {
	dir := t.TempDir()
	open := func(head []byte, rest string) (*index, error) {
		b := binary.BigEndian.AppendUint32([]byte(indexMagic), uint32(len(head)))
		return indexFrom(t, dir, slices.Concat(binary.BigEndian.AppendUint32(b, crc32.Checksum(head, castagnoli)), head, []byte(rest)))
	}
	for _, bucket := range []string{"abc", "abcde", "abcd\x01", "\x01a"} {
		table := buckets{list: [][]byte{[]byte(bucket)}}
		// The head of a large segment is longer than the first reading.
		head := table.head(table.head(table.head(append(binary.AppendUvarint([]byte{1}, 9001), make([]byte, 9000)...))))
		x, err := open(head, bucket+bucket+bucket)
		ends(t, "a long head", err, nil)
		_, err = x.blocksOf(term{})
		ends(t, "terms", err, errBadIndex)
		_, err = x.usesOf("k")
		ends(t, "uses", err, errBadIndex)
		x.close()
		_, err = x.usesOf("k")
		ends(t, "unreadable uses", err, errBadIndex)
	}
	for _, head := range [][]byte{nil, {1, 1, 64, 64}, {1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}} {
		_, err := open(head, "")
		ends(t, fmt.Sprint(head), err, errBadIndex)
	}
	for size, want := range map[int]int{bucketSize: 1, bucketSize + 1: 2, 4 * bucketSize: 4} {
		var b buckets
		b.begin(size)
		equal(t, "buckets", len(b.list), want)
	}
	// Fingerprints stand in files: to change them, change indexMagic.
	equal(t, "fingerprint", term{termEventName, "Decrypt"}.hash(), 0xbc890d87)
}

func TestLongWorkPausesAndCanBeEnded(t *testing.T) {
	text, pauses := strings.NewReader(strings.Repeat(strings.Repeat("x", 1023)+"\n", 2048)), 0
	err := newIndexer().read(text, text.Size(), func() error { pauses++; return nil })
	ends(t, "indexing", err, nil)
	equal(t, "pauses", pauses, 2)
	stop := func() error { return errEnough }
	err = newIndexer().read(text, text.Size(), stop)
	ends(t, "indexing", err, errEnough)
	ends(t, "compressing", pack(io.Discard, text, stop), errEnough)

	f, err := dirFS{t.TempDir()}.create("f.gz")
	ends(t, "creating", err, nil)
	defer f.close()
	ends(t, "compressing", pack(io.NewOffsetWriter(f, 0), strings.NewReader("abc"), noPause), nil)
	for text, want := range map[string]string{"abc": errEnough.Error(), "abd": "the compressed copy differs", "ab": "the compressed copy has 3 bytes of 2"} {
		equal(t, text, fmt.Sprint(same(&segmentFile{src: strings.NewReader(text), size: int64(len(text))}, f, "f.gz", stop)), want)
	}
}

func TestDamageOfCompressedSegmentsIsNamed(t *testing.T) {
	var b bytes.Buffer
	ends(t, "compressing", pack(&b, strings.NewReader("abc"), noPause), nil)
	end := b.Len() - len(packEnd)
	for at, want := range map[int]string{0: "not a segment", 12: "not a segment", 17: "ends early", end - 8: "is damaged at byte 0", end - 4: "is damaged at byte 0"} {
		data := bytes.Clone(b.Bytes())
		data[at]++
		f, err := newSegmentFile(bytes.NewReader(data), noPause, "f.gz", int64(len(data)))
		if err == nil {
			_, err = f.ReadAt(make([]byte, 3), 0)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("byte %d: %v", at, err)
		}
	}
}

// chained returns lines by their description: a digit is that record of one chain, of which 1 and 5 begin segments, a letter from a on the
// same record changed, and anything else no record.
func chained(lines string) (text string) {
	var all []string
	sum := genesis("n")
	for seq := uint64(1); seq <= 9; seq++ {
		var line []byte
		line, sum = newHasher().appendLine(nil, []byte(`{"x":1}`), trailer{node: []byte("n"), seq: seq, index: seq, first: seq == 1 || seq == 5}, sum)
		all = append(all, string(line))
	}
	for _, c := range lines {
		switch {
		case c >= 'a':
			text += strings.Replace(all[c-'a'], "x", "y", 1)
		case c >= '1':
			text += all[c-'1']
		default:
			text += string(c) + "\n"
		}
	}
	return text
}

func TestWhereADamagedSegmentGoesOn(t *testing.T) {
	for _, c := range []struct {
		lines                 string
		known                 bool
		kept, records, damage int
	}{
		{"123", true, 3, 3, 0}, {"12c", true, 2, 2, 0}, {"1bc4", true, 4, 4, 2}, {"1b3d5", true, 5, 5, 2}, {"1-2", true, 1, 1, 0}, {"1-23", true, 4, 3, 2},
		{"1223", true, 2, 2, 0}, {"134", true, 3, 4, 2}, {"1\x0023", true, 1, 1, 0}, {"15", true, 1, 1, 0},
		{"56", true, 2, 2, 1}, {"56", false, 2, 2, 0}, {"e", false, 0, 0, 0}, {"6", false, 0, 0, 0},
	} {
		l := &Log{cfg: Config{NodeID: "n"}, hash: newHasher(), at: place{chain: genesis("n")}}
		src := strings.NewReader(chained(c.lines))
		got, err := l.scan(src, src.Size(), c.known)
		ends(t, c.lines, err, nil)
		equal(t, c.lines, fmt.Sprint(got.good.off, got.good.records, got.damage, got.incomplete),
			fmt.Sprint(len(chained(c.lines[:c.kept])), c.records, c.damage, c.kept == len(c.lines)))
	}
}

func TestOpenTellsOfDamagedClosedSegments(t *testing.T) {
	for _, c := range []struct {
		lines, want string
		packed      bool
		heads       int
	}{
		{"1234", "[]", false, 1}, {"1234", "[]", true, 1}, {"1b34", "at line 2", false, 1}, {"1234-", "has 2 bytes after", false, 1},
		{"1b34", "the compressed segment", true, 1}, {"1234-", "the compressed segment", true, 1}, {"123", "at line 1", false, 1}, {"", "at line 1", false, 0},
	} {
		r := newRig(t, func(cfg *Config) {
			cfg.NodeID = "n"
			for i, lines := range []string{c.lines, "56"} {
				ends(t, "writing", os.WriteFile(filepath.Join(cfg.Dir, segmentName(uint64(i+1), testTime)), []byte(chained(lines)), 0o600), nil)
			}
			if c.packed {
				packSegment(t, filepath.Join(cfg.Dir, segmentName(1, testTime)))
			}
		})
		r.close()
		if got := "[" + r.log.st.damaged + "]"; !strings.Contains(got, c.want) || len(r.heads.all()) != c.heads+1 {
			t.Errorf("%+v: %s, %d heads", c, got, len(r.heads.all()))
		}
	}
}

// After archived segments and without heads, only the lines say where the chain begins.
func TestVerifyByTheChainAlone(t *testing.T) {
	for lines, want := range map[string]string{
		"567": "", "67": "", "e67": "changed 1 5-5;", "-67": "changed 1 5-5;", "-12": "inserted 1 0-0;", "567-": "inserted 4 0-0;",
		"56-58": "inserted 3 0-0;inserted 4 5-5;removed 5 7-7;", "1452": "removed 2 3-3;reordered 4 2-2;", "1453": "removed 2 2-2;reordered 4 3-3;",
		"1341": "removed 2 2-2;inserted 4 1-1;", "1343": "removed 2 2-2;inserted 4 3-3;", "1b334": "changed 2 2-2;inserted 4 3-3;", "1bb3": "changed 2 2-2;inserted 3 2-2;",
		"122c": "inserted 3 2-2;changed 4 3-3;", "1-4": "changed 2 2-2;removed 3 3-3;",
	} {
		r := &rig{t: t, dir: t.TempDir()}
		ends(t, "writing", os.WriteFile(filepath.Join(r.dir, segmentName(2, testTime)), []byte(chained(lines)), 0o600), nil)
		rep, got := r.verifyWith(VerifyOptions{PrunedThrough: 1}), ""
		for _, f := range rep.Findings {
			got += fmt.Sprintf("%s %d %d-%d;", f.Kind, f.Line, f.FirstSeq, f.LastSeq)
		}
		equal(t, lines, got, want)
		equal(t, lines+": last index", rep.LastIndex, rep.LastSeq)
		equal(t, lines+": truncated", r.verifyWith(VerifyOptions{PrunedThrough: 1, MaxFindings: 1}).Truncated, len(rep.Findings) > 1)
	}
}

func TestReadingStopsAtItsBudget(t *testing.T) {
	dir, first := t.TempDir(), int64(len(chained("1")))
	size := int64(len(chained("12")))
	ends(t, "writing", os.WriteFile(filepath.Join(dir, segmentName(3, testTime)), []byte(chained("12")), 0o600), nil)
	ends(t, "writing", os.WriteFile(filepath.Join(dir, headName(segmentName(4, testTime))), nil, 0o600), nil)
	got, next, more, err := After(t.Context(), dir, Position{1, 77}, Filter{}, first-1)
	equal(t, "one record's worth", []any{got, next, more, err}, []any{[]Entry{{
		Line: []byte(chained("1")[:first-1]), Node: "n", Segment: 3, Seq: 1, Index: 1, Cursor: "3.0", Next: Position{3, first}, record: 6,
	}}, Position{3, first}, true, nil})
	_, next, more, err = After(t.Context(), dir, Position{3, 9999}, Filter{}, 1)
	equal(t, "behind the end", []any{next, more, err}, []any{Position{3, size}, false, nil})
	next, err = End(dir)
	equal(t, "the end", []any{next, err}, []any{Position{3, size}, nil})
	last := size - first
	for _, f := range []Filter{{Budget: last + decodeCost*(last-1)}, {Budget: last, EventName: "none"}, {Budget: last, Key: "none"}, {Budget: last, To: testTime}} {
		for _, want := range []int64{first, 0} {
			f.Cursor = "3.9999"
			page, err := Search(t.Context(), dir, f)
			equal(t, "page", []any{page.From, page.Next, page.Read, err}, []any{f.Cursor, Position{3, want}.String(), size - want, nil})
			f.Budget++
		}
	}
	for name, read := range dirReaders {
		ends(t, name, read(t.Context(), filepath.Join(dir, "none"), 0), os.ErrNotExist)
	}
	_, err = End(filepath.Join(dir, "none"))
	ends(t, "End", err, os.ErrNotExist)
}

func TestUsesOfNodesAreMerged(t *testing.T) {
	use := func(committed bool, count, failed uint64, first, last int64) Use {
		return Use{Committed: committed, Count: count, Failed: failed, First: time.Unix(first, 0), Last: time.Unix(last, 0)}
	}
	all := []Use{use(true, 3, 1, 2, 3), use(true, 4, 2, 1, 4), use(false, 3, 1, 1, 9), use(false, 4, 2, 2, 8)}
	equal(t, "nodes", MergeUses(all, true), []Use{use(false, 7, 3, 1, 9), use(true, 4, 2, 1, 4)})
	equal(t, "segments", MergeUses(all, false), []Use{use(false, 7, 3, 1, 9), use(true, 7, 3, 1, 4)})
}

func TestTailWaitsForWhatComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, seen, ended := t.TempDir(), make(chan uint64, 20), make(chan error, 1)
		go func() { ended <- Tail(t.Context(), dir, Position{}, func(e Entry) error { seen <- e.Seq; return nil }) }()
		path := filepath.Join(dir, segmentName(1, testTime))
		for _, c := range []struct {
			lines, want string
			replaced    bool
		}{{"1-23", "123", false}, {"1", "", false}, {"14", "4", false}, {"146", "6", true}} {
			if synctest.Wait(); c.replaced {
				ends(t, "removing", os.Remove(path), nil)
			}
			ends(t, "writing", os.WriteFile(path, []byte(chained(c.lines)), 0o600), nil)
			time.Sleep(tailEvery)
			got := ""
			for synctest.Wait(); len(seen) > 0; {
				got += fmt.Sprint(<-seen)
			}
			equal(t, c.lines, got, c.want)
		}
		ends(t, "removing", os.RemoveAll(dir), nil)
		ends(t, "without its directory", <-ended, os.ErrNotExist)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ends(t, "without a segment", Tail(ctx, t.TempDir(), Position{}, nil), context.DeadlineExceeded)
	})
}

func TestFieldsOfOtherTypesArePassedOver(t *testing.T) {
	var r traitReader
	equal(t, "read", r.read([]byte(`{"resources":null,"eventName":[1],"eventID":"e"}`)), true)
	equal(t, "fields", r.traits, traits{eventID: []byte("e")})
	for _, text := range []string{`{"eventID":"\x"}`, `{"resources":[{}}`, `{"a" 1}`} {
		equal(t, text, r.read([]byte(text)), false)
	}
	equal(t, "account of half an ARN", accountOf([]byte("arn:aws:iam::1")), nil)
}

func TestOnlyItsOwnHeadSpeaksForASegment(t *testing.T) {
	dir, name, at := t.TempDir(), segmentName(1, testTime), place{records: 1, seq: 1}
	s := slot{number: 1, heads: []string{headName(name)}}
	for i, h := range []Head{at.head("n", "", 1, name, false), at.head("n", "", 2, name, false), at.head("n", "", 1, "other", false), at.head("n", "", 1, name, true)} {
		ends(t, "writing", os.WriteFile(filepath.Join(dir, s.head()), h.encode(), 0o600), nil)
		l := &Log{fs: dirFS{dir}, cfg: Config{NodeID: "n", Logger: slog.New(slog.DiscardHandler)}}
		item, err := l.recoverSlot(s, true, true)
		ends(t, "recovering", err, nil)
		side := (&verifier{dir: dir, good: map[uint64]bool{}}).sideHead(s)
		equal(t, fmt.Sprint("head ", i), []bool{item != nil, l.st.damaged == "", side != nil}, []bool{i == 0, i == 0, i == 0})
		equal(t, "a segment without times is skipped", (&searcher{dir: dir, f: Filter{To: testTime}}).skips(s), h.Segment == 1)
	}
}

func TestMergeKeepsRecordsWithoutID(t *testing.T) {
	if entries, next := Merge(1, []Page{{Entries: []Entry{{Cursor: "a"}, {Cursor: "b"}}}}); len(entries) != 1 || next[0] != "a" {
		t.Errorf("%d entries, then %q: the second record is skipped", len(entries), next)
	}
}

// A damaged size in a compressed segment must neither allocate gigabytes nor reach outside its member.
func TestImpossibleSizesOfMembers(t *testing.T) {
	for name, damage := range map[string]func([]byte){
		"text":   func(b []byte) { b[len(b)-len(packEnd)-1] = 255 },
		"member": func(b []byte) { b[16], b[17] = 7, 0 },
	} {
		var b bytes.Buffer
		if err := pack(&b, strings.NewReader("abc"), noPause); err != nil {
			t.Fatal(err)
		}
		damage(b.Bytes())
		if _, err := newSegmentFile(bytes.NewReader(b.Bytes()), noPause, "f.gz", int64(b.Len())); err == nil || !strings.Contains(err.Error(), "damaged at byte 0") {
			t.Errorf("size of the %s: %v", name, err)
		}
	}
}
