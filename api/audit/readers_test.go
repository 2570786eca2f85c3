package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// dirReaders read a log's directory up to the event with a number.
var dirReaders = map[string]func(ctx context.Context, dir string, last int) error{
	"Verify": func(ctx context.Context, dir string, _ int) error {
		_, err := Verify(ctx, dir, VerifyOptions{})
		return err
	},
	"Search": func(ctx context.Context, dir string, _ int) error {
		_, err := Search(ctx, dir, Filter{EventID: "none"})
		return err
	},
	"Uses": func(ctx context.Context, dir string, _ int) error {
		_, err := Uses(ctx, dir, testKeyID, time.Time{}, time.Time{})
		return err
	},
	"After": func(ctx context.Context, dir string, _ int) error {
		_, _, _, err := After(ctx, dir, Position{}, Filter{}, 1<<30)
		return err
	},
	"Tail": func(ctx context.Context, dir string, last int) error {
		err := Tail(ctx, dir, Position{}, func(e Entry) error {
			if eventNumber(string(e.Line)) == last {
				return errEnough
			}
			return nil
		})
		if errors.Is(err, errEnough) {
			return nil
		}
		return err
	},
}

// endingContext ends when it was asked a number of times.
type endingContext struct {
	context.Context
	left atomic.Int64
}

func (c *endingContext) Err() error {
	if c.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// A reader that learned that its context has ended says so, wherever it is.
func TestReadersEndWithTheirContext(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	r := newRig(t, func(c *Config) { c.SegmentSize = 4 << 20 })
	var recs [][]byte
	for i := range 1100 {
		recs = append(recs, numbered(i))
	}
	r.append(recs...)
	for name, read := range dirReaders {
		for n := int64(0); ; n = 2*n + 1 {
			ctx := &endingContext{Context: t.Context()}
			ctx.left.Store(n)
			err := read(ctx, r.dir, 1099)
			if ended := ctx.left.Load() < 0; ended != errors.Is(err, context.Canceled) {
				t.Errorf("%s, asking its context more than %d times: %v; it returned %v", name, n, ended, err)
			} else if ended {
				continue
			}
			break
		}
	}
}

// failingReader fails at its nth reading, counted from 0.
type failingReader struct {
	io.ReaderAt
	left int
}

func (f *failingReader) ReadAt(p []byte, off int64) (int, error) {
	if f.left--; f.left == -1 {
		return 0, errDisk
	}
	return f.ReaderAt.ReadAt(p, off)
}

// Lines of every length around the readers' limits come whole from both ends, and a failure to read is never an end.
func TestLinesFromBothEnds(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	rnd := rand.New(rand.NewPCG(3, 4))
	lengths := []int{0, 1, 1000, 50_000, readChunk - 1, readChunk, maxLine - 1, maxLine, maxLine + 1, 3 * maxLine}
	var text strings.Builder
	var want []string
	for _, i := range append(rnd.Perm(len(lengths)), rnd.Perm(len(lengths))...) {
		line := fmt.Sprintf("%.*s", lengths[i], strings.Repeat(fmt.Sprintf("%d,", rnd.IntN(1e9)), 1+lengths[i]/2))
		text.WriteString(line + "\n")
		if len(line) > maxLine {
			line = "long"
		}
		want = append(want, line)
	}
	size := int64(text.Len())
	text.WriteString("no line break")
	src := strings.NewReader(text.String())
	all := func(read func() (oneLine, error)) (got []string, err error) {
		for {
			line, err := read()
			if err != nil {
				return got, err
			}
			s := string(line.text)
			if line.long {
				s = "long"
			} else if s != text.String()[line.offset:line.end-1] {
				t.Fatalf("a line of %d bytes stands elsewhere than at %d to %d", len(s), line.offset, line.end)
			}
			got = append(got, s)
		}
	}
	for n := 0; ; n++ {
		f := &failingReader{src, n}
		forward, err := all(newLineReader(f, 0).read)
		b := &failingReader{src, n}
		backward, err2 := all(newBackReader(b, size).read)
		slices.Reverse(backward)
		if f.left >= 0 && b.left >= 0 {
			if !slices.Equal(forward, want) || !slices.Equal(backward, want) || err != io.EOF || err2 != io.EOF {
				t.Errorf("%d and %d of %d lines, %v, %v", len(forward), len(backward), len(want), err, err2)
			}
			break
		}
		if f.left < 0 && !errors.Is(err, errDisk) || b.left < 0 && !errors.Is(err2, errDisk) {
			t.Fatalf("reading %d failed: forwards %v, backwards %v", n, err, err2)
		}
	}
	if _, err := lastBreak(&failingReader{src, 0}, size); !errors.Is(err, errDisk) {
		t.Errorf("lastBreak: %v", err)
	}
}

// The walker reads JSON as encoding/json does, and no part of a text passes for the whole.
func TestWalkerAgreesWithJSON(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	rnd := rand.New(rand.NewPCG(5, 6))
	texts := []string{"", "a", `\`, `"`, `\"`, `"x`, "ü\n", `x\\`, "{", "]", ",:", "<&>"}
	var value func(depth int) any
	value = func(depth int) any {
		switch n := rnd.IntN(8); {
		case n < 4 || depth == 0:
			return texts[rnd.IntN(len(texts))]
		case n == 4:
			return []any{nil, true, -1.5}[rnd.IntN(3)]
		case n == 5:
			list := []any{}
			for range rnd.IntN(4) {
				list = append(list, value(depth-1))
			}
			return list
		}
		m := map[string]any{}
		for i := range rnd.IntN(4) {
			m[fmt.Sprint("k", i)] = value(depth - 1)
		}
		return m
	}
	var read func(w *walker) any
	read = func(w *walker) any { // what a walker can tell: texts, and the objects and arrays around them
		w.next(0) // blanks
		if w.at == len(w.b) {
			w.bad = true
			return nil
		}
		switch w.b[w.at] {
		case '"':
			return string(w.text())
		case '{':
			m := map[string]any{}
			w.object(func(key []byte) { m[string(key)] = read(w) })
			return m
		case '[':
			list := []any{}
			w.array(func() { list = append(list, read(w)) })
			return list
		}
		w.skip()
		return "other"
	}
	for range 300 {
		v := map[string]any{"a": value(3), "b": value(2)}
		data, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		spaced := strings.NewReplacer(`":`, `": `, `},`, "}\t, ").Replace(string(data))
		if !json.Valid([]byte(spaced)) || rnd.IntN(2) == 0 {
			spaced = string(data)
		}
		var plain any
		if err := json.Unmarshal([]byte(spaced), &plain); err != nil {
			t.Fatal(err)
		}
		w := &walker{b: []byte(spaced)}
		if got, want := fmt.Sprintf("%q", read(w)), fmt.Sprintf("%q", othersIn(plain)); got != want || w.bad || w.at < len(w.b) {
			t.Fatalf("%s was read as\n%s, want\n%s; bad %v, rest %q", spaced, got, want, w.bad, w.b[w.at:])
		}
		w = &walker{b: []byte(spaced)}
		if w.skip(); w.bad || w.at < len(w.b) {
			t.Fatalf("%s was not passed over: %q", spaced, w.b[w.at:])
		}
		for n := range spaced {
			w := &walker{b: []byte(spaced[:n])}
			if w.object(func([]byte) { w.skip() }); !w.bad {
				t.Fatalf("%s passes for an object", spaced[:n])
			}
		}
	}
}

// othersIn replaces what is no text, object or array.
func othersIn(v any) any {
	switch v := v.(type) {
	case string:
		return v
	case []any:
		for i := range v {
			v[i] = othersIn(v[i])
		}
		return v
	case map[string]any:
		for k := range v {
			v[k] = othersIn(v[k])
		}
		return v
	}
	return "other"
}
