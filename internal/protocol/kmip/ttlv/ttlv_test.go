package ttlv

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"strings"
	"testing"
)

func unhex(s string) []byte {
	b, _ := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	return b
}

func encode(it Item) []byte {
	var w Writer
	w.Add(it)
	return w.B
}

// examples are those of section 9.1.2 of the KMIP specification, version 1.4.
var examples = []struct {
	encoded string
	item    Item
	number  int64
}{
	{"420020 02 00000004 00000008 00000000", Number(0x420020, Integer, 8), 8},
	{"420020 03 00000008 01B69B4BA5749200", Number(0x420020, LongInteger, 123456789000000000), 123456789000000000},
	{"420020 04 00000010 0000000003FD35EB6BC2DF4618080000", Item{0x420020, BigInteger, unhex("0000000003FD35EB6BC2DF4618080000")}, 0},
	{"420020 05 00000004 000000FF 00000000", Number(0x420020, Enumeration, 255), 255},
	{"420020 06 00000008 0000000000000001", Number(0x420020, Boolean, 1), 1},
	{"420020 07 0000000B 48656C6C6F20576F726C64 0000000000", String(0x420020, "Hello World"), 0},
	{"420020 08 00000003 010203 0000000000", Item{0x420020, Bytes, []byte{1, 2, 3}}, 0},
	{"420020 09 00000008 0000000047DA67F8", Number(0x420020, DateTime, 1205495800), 1205495800},
	{"420020 0A 00000004 000D2F00 00000000", Number(0x420020, Interval, 864000), 864000},
	{"420020 01 00000020 420004 05 00000004 000000FE00000000 420005 02 00000004 000000FF00000000",
		Struct(0x420020, Number(0x420004, Enumeration, 254), Item{}, Number(0x420005, Integer, 255)), 0},
}

func TestExamples(t *testing.T) {
	for _, c := range examples {
		it, err := Parse(unhex(c.encoded))
		if want := unhex(c.encoded); err != nil || !bytes.Equal(encode(it), want) || !bytes.Equal(encode(c.item), want) || it.Int() != c.number {
			t.Errorf("Parse(%s) = %v with the number %d, %v, and it is written as %X", c.encoded, it, it.Int(), err, encode(c.item))
		}
	}
	if n := Number(1, Integer, -2).Int(); n != -2 {
		t.Errorf("the integer -2 is read as %d", n)
	}
}

func TestRefusals(t *testing.T) {
	deep := Struct(1)
	for range MaxDepth {
		deep = Struct(1, deep)
	}
	for want, b := range map[string][]byte{
		"first item":     unhex("420020 08 FFFFFFFF 0000000000000000"),
		"unknown type":   unhex("420020 0B 00000000"),
		"does not allow": unhex("420020 02 00000008 0000000000000000"),
		"cut off":        unhex("420020 01 00000008 420004 05 00000004"),
		"nested":         encode(deep),
		"items":          encode(Item{1, Structure, bytes.Repeat(encode(Struct(1)), MaxItems)}),
	} {
		if _, err := Parse(b); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%.24X) = %v, want an error with %q", b, err, want)
		}
	}
	for text, want := range map[string]error{
		"420078 01 00100000": ErrFraming, "474554 20 2F204854": ErrFraming, "420078 01 000F0000 00": io.ErrUnexpectedEOF, "": io.EOF,
	} {
		var w Writer
		if err := w.Read(bytes.NewReader(unhex(text)), 0x420078, 1<<20); !errors.Is(err, want) || cap(w.B) > 8<<10 {
			t.Errorf("Read(%s) = %v and takes %d bytes, want %v and few", text, err, cap(w.B), want)
		}
	}
}

func TestWriterLeavesNoCopy(t *testing.T) {
	var w Writer
	w.Add(String(1, "secret"))
	old := w.B
	if w.Add(Item{1, Bytes, make([]byte, 1000)}); bytes.Contains(old, []byte("secret")) || !bytes.Contains(w.B, []byte("secret")) {
		t.Errorf("after growing the old buffer is %q, want it wiped and its content moved", old)
	}
}

// FuzzParse: what is accepted is written again at the same length, and then stays the same.
func FuzzParse(f *testing.F) {
	for _, c := range examples {
		f.Add(unhex(c.encoded))
	}
	var rewrite func(w *Writer, it Item)
	rewrite = func(w *Writer, it Item) {
		if it.Type != Structure {
			w.Add(it)
			return
		}
		w.Struct(it.Tag, func() {
			for member := range it.Members() {
				rewrite(w, member)
			}
		})
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		it, err := Parse(b)
		if err != nil {
			return
		}
		var once, twice Writer
		rewrite(&once, it)
		again, err := Parse(once.B)
		if rewrite(&twice, again); err != nil || len(once.B) != len(b) || !bytes.Equal(once.B, twice.B) || again.Int() != it.Int() {
			t.Errorf("%X is written as %X, and then as %X, %v", b, once.B, twice.B, err)
		}
	})
}
