package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func program(statements ...string) []byte {
	return []byte("package p\n\nfunc f() {\n" + strings.Join(statements, "\n") + "\n}\n")
}

func TestRules(t *testing.T) {
	fill := func(n int) string { return strings.Repeat("ä", n) }
	for _, c := range []struct{ code, want string }{
		{"if own.refused = !l.take(n); !own.refused {}", sideEffect},
		{"if err = g(); err != nil {}", sideEffect},
		{"if a {} else if n++; n > 3 {}", sideEffect},
		{"if g(); a {}", sideEffect},
		{"if c <- 1; a {}", sideEffect},
		{"switch n += 2; n {}", sideEffect},
		{"switch x = g(); x.(type) {}", sideEffect},
		{"if v, err := g(); err != nil {}", ""},
		{"switch v := x.(type) {}", ""},
		{"for n = 0; n < 3; n++ {}", ""},

		{"a, b, c = x, y, z", manyValues},
		{"a, b, c := x,\ny, z", manyValues},
		{"var a, b, c = x, y, z", manyValues},
		{"if a, b, c := x, y, z; a {}", manyValues},
		{"a, b = b, a", ""},
		{"a, b, err := g()", ""},
		{"var a, b, c int", ""},

		{"\t// " + fill(96), ""},
		{"\t// " + fill(97), longComment},
		{"/*\n" + fill(101) + "\n*/", longComment},
		{"// See https://example.com/" + fill(100), longComment},
		{"// https://example.com/" + fill(100), ""},
		{"//go:generate " + fill(100), ""},
		{"//nolint:gosec // " + fill(100), ""},
		{"g() // " + fill(100), ""},
		{"s := `\n// " + fill(100) + "\n`", ""},
	} {
		found, err := check("p.go", program(c.code))
		var got string
		for _, f := range found {
			got += f.rule
		}
		if err != nil || got != c.want {
			t.Errorf("check(%q) = %q, %v, want %q", c.code, got, err, c.want)
		}
	}
}

func TestOnlyNewCodeCounts(t *testing.T) {
	// A hook of git that runs the tests passes its own repository in the environment.
	for _, name := range []string{"GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"} {
		t.Setenv(name, "")
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	root := t.TempDir()
	run := func(args ...string) {
		t.Helper()
		if _, err := git(root, append([]string{"-c", "user.name=t", "-c", "user.email=t@example.com"}, args...)...); err != nil {
			t.Fatal(err)
		}
	}
	write := func(name string, statements ...string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(root, name), program(statements...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	bad := func(n int) string { return fmt.Sprintf("a, b, c = 0, 0, %d", n) }
	commit := func() {
		t.Helper()
		run("add", ".")
		run("commit", "-m", "step")
	}
	run("init")
	write("untouched.go", bad(1))
	write("renamed.go", bad(2))
	write("split.go", bad(3), bad(4))
	write("edited.go", bad(5), "if a = 1; a > 0 {}")
	commit()
	run("tag", "base")
	run("mv", "renamed.go", "elsewhere.go")
	write("committed_test.go", bad(6))
	commit()
	write("split.go", "g()", bad(3))
	write("half.go", "{", "\t"+bad(4), "}")
	write("edited.go", bad(5), "if a = 1; a > 1 {}")
	write("a copy.go", bad(5))

	found, err := since(root, "base")
	var got []string
	for _, f := range found {
		got = append(got, fmt.Sprint(f.file, ":", f.line))
	}
	want := []string{"a copy.go:4", "committed_test.go:4", "edited.go:5"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("since(base) = %q, %v, want %q", got, err, want)
	}
	if _, err := since(root, "missing"); err == nil {
		t.Error("since(a missing commit) succeeded, want an error")
	}
}
