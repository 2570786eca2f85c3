package fsm

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// boundsFile says what each command accepts of each of its fields. Its lines are never changed: a node that accepts less cannot replay a log
// that exists, and one that accepts more proposes what others stop at.
const boundsFile = "testdata/bounds.txt"

// TestGoldenBounds holds the bounds of every field of every command.
func TestGoldenBounds(t *testing.T) {
	testutil.OnlyComputes(t)
	text, err := os.ReadFile(boundsFile)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	known, added := map[string]string{}, strings.Builder{}
	for line := range strings.Lines(string(text)) {
		field, bounds, _ := strings.Cut(strings.TrimSpace(line), ": ")
		known[field] = bounds
	}
	probe := func(name string, v reflect.Value, check func() bool) {
		p := &prober{check: check, found: func(field, bounds string) {
			switch want, ok := known[field]; {
			case !ok && *writeMissing:
				fmt.Fprintf(&added, "%s: %s\n", field, bounds)
			case !ok:
				t.Errorf("%s has no line in %s; -write-missing-golden writes it", field, boundsFile)
			case bounds != want:
				t.Errorf("%s: %s is accepted, in existing logs %s", field, bounds, want)
			}
		}}
		if !check() {
			t.Fatalf("%s is refused", name)
		}
		p.probe(name, v)
	}
	commands := goldenCommands()
	probe("Command", reflect.ValueOf(&commands[0]).Elem(), func() bool { _, _, err := checkCommand(&commands[0]); return err == nil })
	for _, c := range commands {
		probe(c.Body.Kind().String(), reflect.ValueOf(c.Body).Elem(), func() bool { return c.Body.(interface{ check() error }).check() == nil })
	}
	if added.Len() > 0 {
		if err := os.WriteFile(boundsFile, []byte(string(text)+added.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// prober changes one field after the other of a command that is accepted.
type prober struct {
	check func() bool
	found func(field, bounds string)
}

// Longer texts and lists count as unbounded.
const (
	longText = 1 << 19
	longList = 1 << 13
)

// with reports whether the command is accepted with another value of a field.
func (p *prober) with(v, other reflect.Value) bool {
	old := reflect.New(v.Type()).Elem()
	old.Set(v)
	defer v.Set(old)
	v.Set(other.Convert(v.Type()))
	return p.check()
}

func (p *prober) probe(field string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				p.probe(field+"."+v.Type().Field(i).Name, v.Field(i))
			}
		}
	case reflect.Pointer:
		if !v.IsNil() {
			p.found(field, fmt.Sprint("nil ", p.with(v, reflect.Zero(v.Type()))))
			p.probe(field, v.Elem())
		}
	case reflect.Bool:
		p.found(field, fmt.Sprintf("%t %t", !v.Bool(), p.with(v, reflect.ValueOf(!v.Bool()))))
	case reflect.Int, reflect.Int64, reflect.Int32, reflect.Int16, reflect.Int8:
		p.found(field, span(int(v.Int()), math.MinInt>>(64-v.Type().Bits()), math.MaxInt>>(64-v.Type().Bits()), func(n int) bool { return p.with(v, reflect.ValueOf(n)) }))
	case reflect.Uint, reflect.Uint64, reflect.Uint32, reflect.Uint16, reflect.Uint8:
		p.found(field, span(int(v.Uint()), 0, int(min(math.MaxInt, uint64(math.MaxUint64)>>(64-v.Type().Bits()))), func(n int) bool { return p.with(v, reflect.ValueOf(n)) }))
	case reflect.String:
		bounds := span(v.Len(), 0, longText, func(n int) bool { return p.with(v, reflect.ValueOf(extended(v.String(), n))) })
		if v.Type() == reflect.TypeFor[Bytes]() {
			p.found(field, bounds)
			return
		}
		for _, odd := range []string{" ", "\x00", "é"} {
			if last := max(0, v.Len()-1); p.with(v, reflect.ValueOf(v.String()[:last]+odd)) {
				bounds += fmt.Sprintf(" %q", odd)
			}
		}
		p.found(field, bounds)
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			p.found(field, span(v.Len(), 0, longText, func(n int) bool { return p.with(v, reflect.ValueOf([]byte(extended(string(v.Bytes()), n)))) }))
			return
		}
		if v.Len() > 0 {
			p.found(field, p.count(v))
			p.probe(field+"[0]", v.Index(0))
		}
	}
}

// extended is a text cut or continued to a length.
func extended(s string, n int) string {
	if n <= len(s) {
		return s[:n]
	}
	last := "a"
	if s != "" {
		last = s[len(s)-1:]
	}
	return s + strings.Repeat(last, n-len(s))
}

// span finds the least and the greatest number that is accepted, given one that is.
func span(accepted, least, most int, ok func(int) bool) string {
	edge := func(good, bad int) int {
		sign, left := 1, uint(bad)-uint(good)
		if bad < good {
			sign, left = -1, uint(good)-uint(bad)
		}
		growing := true // ever longer steps until one is refused, then ever shorter ones
		for step := uint(1); left > 0; {
			n := min(step, left)
			if next := good + sign*int(n); ok(next) {
				good, left = next, left-n
			} else {
				left, growing = n-1, false
			}
			if step *= 2; !growing {
				step = left/2 + 1
			}
		}
		return good
	}
	text := func(n int) string {
		if n == most || n == least && n != 0 {
			return "any"
		}
		return fmt.Sprint(n)
	}
	return text(edge(accepted, least)) + ".." + text(edge(accepted, most))
}

// count finds how many elements a list can have. If no two may be the same, they differ in the first field in which they can.
func (p *prober) count(v reflect.Value) string {
	all, made := reflect.MakeSlice(v.Type(), longList, longList), 0
	differ := -1
	accepted := func(n int) bool {
		for ; made < n; made++ {
			e := all.Index(made)
			e.Set(v.Index(0))
			if made > 0 && differ >= 0 {
				number(leaves(e)[differ/2], made, differ%2 == 0)
			}
		}
		return p.with(v, all.Slice(0, n))
	}
	kind := ""
	if !accepted(2) {
		for differ = 2*len(leaves(v.Index(0))) - 1; differ >= 0; differ-- {
			if made = 0; accepted(2) {
				kind = ", all different"
				break
			}
		}
	}
	return span(v.Len(), 0, longList, accepted) + kind
}

// number makes a value different for each number, in rising order. A text gets longer, or its end is replaced.
func number(v reflect.Value, n int, longer bool) {
	text := func(s string) string {
		if longer {
			return s + fmt.Sprintf("%05d", n)
		}
		return s[:max(0, len(s)-5)] + fmt.Sprintf("f%04x", n)
	}
	switch {
	case v.Kind() == reflect.String:
		v.SetString(text(v.String()))
	case v.Kind() == reflect.Slice:
		v.SetBytes([]byte(text(string(v.Bytes()))))
	case v.CanInt():
		v.SetInt(v.Int() + int64(n))
	default:
		v.SetUint(v.Uint() + uint64(n))
	}
}

// leaves are the fields of a value that are no structs, at any depth; not behind pointers, since elements share what is there.
func leaves(v reflect.Value) (all []reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			all = append(all, leaves(v.Field(i))...)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			all = append(all, v)
		}
	case reflect.String, reflect.Int, reflect.Int64, reflect.Uint64:
		all = append(all, v)
	}
	return all
}
