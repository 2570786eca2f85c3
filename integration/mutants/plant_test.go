package main

import (
	"go/constant"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/mutants/mutant"
)

func has(text, number string) bool {
	return strings.Contains(text, "mutant.Is("+number+")") || strings.Contains(text, "mutant.Compare("+number+",")
}

// TestTies: with equal values a planted comparison gives the result of the swapped operator, and with others its own.
func TestTies(t *testing.T) {
	holds := func(x int, op token.Token, y int) bool {
		return constant.Compare(constant.MakeInt64(int64(x)), op, constant.MakeInt64(int64(y)))
	}
	const active, other = 0, 1 // without the variable, change 0 is in force
	for op, tie := range ties {
		for x := range 3 {
			if holds(mutant.Compare(active, x, 1, tie), op, 0) != holds(x, swapped[op], 1) || holds(mutant.Compare(other, x, 1, tie), op, 0) != holds(x, op, 1) {
				t.Errorf("%d %v 1", x, op)
			}
		}
	}
}

// TestHarmlessChangesExist: each reason is about one change of today's program.
func TestHarmlessChangesExist(t *testing.T) {
	const root = "../.."
	reasons, err := readHarmless(root)
	if err != nil {
		t.Fatal(err)
	}
	for key := range reasons {
		file, _, _ := strings.Cut(key, ":")
		all, err := changesIn(root, file)
		if err != nil || !slices.ContainsFunc(all, func(c *change) bool { return c.key() == key }) {
			t.Errorf("harmless.txt names a change that does not exist (%v):\n%s", err, key)
		}
	}
}

// TestPlanted: each change can be planted alone, and all that do not overlap together; the program still parses.
func TestPlanted(t *testing.T) {
	root := t.TempDir()
	const source = `package p

const most = 1 << 3

func f(a, b int) (n int) {
	if x := a; x < b && a != 7%5 {
		n++
	}
	for i := 0; i < b; i++ {
		n += i
	}
	switch {
	case a == b:
		g("%d")
	}
	return n
}

func g(string) {}
`
	if err := os.WriteFile(filepath.Join(root, "p.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	all, err := changesIn(root, "p.go")
	if err != nil {
		t.Fatal(err)
	}
	what := map[string]int{}
	for i, c := range all {
		what[c.What]++
		for j, o := range all {
			if i == j || c.overlaps(o) {
				continue
			}
			text, err := planted(root, "p.go", []*change{c, o})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := parser.ParseFile(token.NewFileSet(), "p.go", text, 0); err != nil {
				t.Errorf("%v and %v: %v\n%s", c, o, err, text)
			}
			if !has(text, "1") || !has(text, "2") || strings.Count(text, "\n") != strings.Count(source, "\n") {
				t.Errorf("%v and %v:\n%s", c, o, text)
			}
		}
	}
	if what["is left out"] != 3 || what["is never so"] != 1 || what["&& becomes ||"] != 1 || what["< becomes <="] != 2 || what["== becomes !="] != 1 {
		t.Errorf("found %v", what)
	}
}
