package answer

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"
)

// room is a Memory and a Budget of so many bytes.
type room int

func (r *room) Reserve(size int) bool { return size <= int(*r) }

func (r *room) Fits(bytes int) bool {
	*r -= room(bytes)
	return *r >= 0
}

func TestGrow(t *testing.T) {
	old := []byte("secret")
	if b, ok := Grow(new(room(99)), old, 100); ok || string(b) != "secret" {
		t.Errorf("Grow(beyond the room) = %q, %t, want the same bytes and false", b, ok)
	}
	if b, ok := Grow(new(room(200)), old, 100); !ok || string(b) != "secret" || cap(b) < 106 || !bytes.Equal(old, make([]byte, 6)) {
		t.Errorf("Grow = %q, %t and leaves %q, want the bytes moved and wiped", b, ok, old)
	}
}

func TestAdd(t *testing.T) {
	for size, want := range map[room]int{0: 1, 250: 2} {
		var list []string
		for Add(&size, &list, strings.Repeat("x", 100)) {
		}
		if len(list) != want {
			t.Errorf("Add takes %d items, want %d", len(list), want)
		}
	}
}

type flat struct {
	Text   string    `json:"text"`
	Blob   []byte    `json:"blob"`
	At     time.Time `json:"at"`
	Hidden []string  `json:"-"`
	cycle  *flat
}

func TestSize(t *testing.T) {
	item := flat{Text: strings.Repeat("<a\x00", 100), Blob: make([]byte, 300), Hidden: make([]string, 1000)}
	item.cycle = &item
	for _, value := range []any{&item, []flat{item, item}, map[string]any{"a": []any{item.Text, &item}}, map[string]*flat{"a": &item}} {
		text, err := json.Marshal(value)
		if got := Size(value); err != nil || got < len(text)*9/10 || got > len(text)*11/10 {
			t.Errorf("Size(%T) = %d, want about %d (%v)", value, got, len(text), err)
		}
	}
	if HasList(reflect.TypeOf(&item)) || HasList(nil) || !HasList(reflect.TypeFor[*struct{ In struct{ L []flat } }]()) {
		t.Error("HasList is wrong about a flat type, nil or a nested list")
	}
	if n := testing.AllocsPerRun(10, func() { HasList(reflect.TypeOf(&item)) }); n > 0 {
		t.Errorf("HasList allocates %v times, want never: every request calls it", n)
	}
}
