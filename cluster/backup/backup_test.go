package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

func write(t testing.TB, key, state []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	h := &Header{Region: "us-east-1", ClusterID: "c", Index: 7, SealedUnder: 2, DomainKeys: []DomainKey{{2, "d", []byte{1}, []Wrapped{{"n", []byte{2}, []byte{3}}}}}}
	seal := func(binding, key []byte) ([]byte, error) { return slices.Concat(binding, key), nil }
	if err := Write(&out, h, key, seal, func(w io.Writer) error {
		for part := range slices.Chunk(state, 1000) {
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func read(file, key []byte) ([]byte, error) {
	f, err := Open(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	body, err := f.Body(key)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(body)
}

func check(file []byte) error {
	f, err := Open(bytes.NewReader(file))
	if err != nil {
		return err
	}
	return f.Check()
}

func TestRoundTrip(t *testing.T) {
	key := bytes.Repeat([]byte{9}, KeySize)
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 3*chunkSize + 5} {
		state := bytes.Repeat([]byte("s"), size)
		file := write(t, key, state)
		if got, err := read(file, key); err != nil || !bytes.Equal(got, state) {
			t.Errorf("%d bytes: %d, %v", size, len(got), err)
		}
		if err := check(file); err != nil {
			t.Errorf("%d bytes: %v", size, err)
		}
		if size > 100 && bytes.Contains(file, state[:100]) {
			t.Error("the state is in the clear")
		}
		f, err := Open(bytes.NewReader(file))
		if err != nil || f.Header.Index != 7 || f.Header.DomainKeys[0].Wrapped[0].Name != "n" {
			t.Errorf("%+v, %v", f, err)
		}
	}
	if _, err := read(write(t, key, []byte("state")), bytes.Repeat([]byte{8}, KeySize)); !errors.Is(err, ErrFile) {
		t.Errorf("another key: %v", err)
	}
}

// Whatever is changed, cut off, left out or moved is found: without the key by the digest, and with the key even if the digest was computed
// again.
func TestDamage(t *testing.T) {
	key := bytes.Repeat([]byte{9}, KeySize)
	state := bytes.Repeat([]byte("abcdefgh"), chunkSize/8*3+1)
	file := write(t, key, state)
	for at := 0; at < len(file); at += 997 {
		bad := bytes.Clone(file)
		bad[at] ^= 1
		if err := check(bad); !errors.Is(err, ErrFile) {
			t.Errorf("byte %d changed: %v", at, err)
		}
		if _, err := read(bad, key); !errors.Is(err, ErrFile) {
			t.Errorf("byte %d changed, with the key: %v", at, err)
		}
		if _, err := read(file[:at], key); !errors.Is(err, ErrFile) {
			t.Errorf("cut off at %d: %v", at, err)
		}
	}
	head := len(file) - 32 - 4 - 3*(4+chunkSize+overhead) - (4 + 8 + overhead)
	chunk := func(i int) []byte { return file[head+i*(4+chunkSize+overhead):][:4+chunkSize+overhead] }
	for name, chunks := range map[string][][]byte{
		"the last chunk left out": {chunk(0), chunk(1), chunk(2)},
		"a chunk left out":        {chunk(0), chunk(2)},
		"two chunks exchanged":    {chunk(1), chunk(0), chunk(2)},
		"none":                    nil,
	} {
		forged := sealDigest(slices.Concat(append([][]byte{file[:head]}, append(chunks, make([]byte, 4))...)...))
		if err := check(forged); err != nil {
			t.Fatalf("%s: the test is wrong: %v", name, err)
		}
		if got, err := read(forged, key); !errors.Is(err, ErrFile) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}

func FuzzOpen(f *testing.F) {
	key := bytes.Repeat([]byte{9}, KeySize)
	f.Add(write(f, key, []byte("state")))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := read(file, key); err == nil && check(file) != nil {
			t.Errorf("%d bytes are read from a file that does not check", len(got))
		}
	})
}

func sealDigest(b []byte) []byte {
	sum := sha256.Sum256(b)
	return append(b, sum[:]...)
}

// stops takes some bytes and then fails.
type stops struct{ left int }

var errStopped = errors.New("no space left")

func (s *stops) Write(p []byte) (int, error) {
	if s.left -= len(p); s.left < 0 {
		return 0, errStopped
	}
	return len(p), nil
}

// TestWriteFails: whatever fails while a file is written is the error, up to its last byte.
func TestWriteFails(t *testing.T) {
	key := bytes.Repeat([]byte{9}, KeySize)
	seal := func(binding, key []byte) ([]byte, error) { return slices.Concat(binding, key), nil }
	state := func(w io.Writer) error {
		_, err := w.Write(make([]byte, 3*chunkSize))
		return err
	}
	var whole bytes.Buffer
	if err := Write(&whole, &Header{}, key, seal, state); err != nil {
		t.Fatal(err)
	}
	size := whole.Len()
	for _, room := range []int{0, 1, chunkSize, 2*chunkSize + 1, size - 33, size - 32, size - 1} {
		if err := Write(&stops{room}, &Header{}, key, seal, state); !errors.Is(err, errStopped) {
			t.Errorf("with room for %d of %d bytes: %v", room, size, err)
		}
	}
	if err := Write(&stops{size}, &Header{}, key, seal, state); err != nil {
		t.Errorf("with room for all: %v", err)
	}
	no := func([]byte, []byte) ([]byte, error) { return nil, errStopped }
	if err := Write(io.Discard, &Header{}, key, no, state); !errors.Is(err, errStopped) {
		t.Errorf("the file key is not sealed: %v", err)
	}
	if err := Write(io.Discard, &Header{}, key, seal, func(io.Writer) error { return errStopped }); !errors.Is(err, errStopped) {
		t.Errorf("there is no state: %v", err)
	}
	if Write(io.Discard, &Header{}, key[1:], seal, state) == nil || Write(io.Discard, &Header{Program: string(make([]byte, maxHeader))}, key, seal, state) == nil {
		t.Error("a short key, or a header that nobody reads, was written")
	}
}

// TestCutOff: a file is whole or refused, wherever it is cut, and whatever comes after it.
func TestCutOff(t *testing.T) {
	key := bytes.Repeat([]byte{9}, KeySize)
	file := write(t, key, []byte("state"))
	for n := range file {
		if _, err := read(file[:n], key); !errors.Is(err, ErrFile) {
			t.Errorf("%d of %d bytes are read: %v", n, len(file), err)
		}
		if err := check(file[:n]); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), "cut off") {
			t.Errorf("%d of %d bytes check: %v", n, len(file), err)
		}
	}
	if err := check(append(bytes.Clone(file), 0)); !errors.Is(err, ErrFile) {
		t.Errorf("a byte too many: %v", err)
	}
	f, err := Open(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	binding, sealed := f.SealedKey()
	if !bytes.Equal(sealed, slices.Concat(binding, key)) {
		t.Error("the sealed key is another one, or bound to something else")
	}
	if _, err := f.Body(key[1:]); err == nil || errors.Is(err, ErrFile) {
		t.Errorf("a short key: %v", err)
	}
}

// TestLimits: lengths beyond the format's are refused before anything of that length is read.
func TestLimits(t *testing.T) {
	start := func(version byte, header uint32, rest ...byte) []byte {
		return append(binary.BigEndian.AppendUint32(append([]byte(magic), version), header), rest...)
	}
	for what, file := range map[string][]byte{
		"unknown version 2":                          start(2, 1, 0xa0),
		fmt.Sprintf("header of %d", maxHeader+1):     start(1, maxHeader+1),
		"header: ":                                   start(1, 1, 0xff),
		fmt.Sprintf("sealed key of %d", maxSealed+1): start(1, 1, 0xa0, maxSealed>>8, 1),
		fmt.Sprintf("chunk of %d", chunkSize+29):     start(1, 1, 0xa0, 0, 0, 0, 1, 0, 29),
		fmt.Sprintf("chunk of %d", overhead-1):       start(1, 1, 0xa0, 0, 0, 0, 0, 0, overhead-1),
		"not a snapshot of a region":                 make([]byte, 20),
		"file: cut off":                              start(1, maxHeader),
		": cut off":                                  start(1, 1, 0xa0, maxSealed>>8, 0),
		"cut off":                                    start(1, 1, 0xa0, 0, 0, 0, 1, 0, 28),
	} {
		if err := check(file); !errors.Is(err, ErrFile) || !strings.Contains(err.Error(), what) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
